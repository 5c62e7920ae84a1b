// Lets tests run the examples of the HTTP guides over an unreliable network.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'

/** All examples of a guide in one language, changed to use `url`. */
export function examplesOf(guide: string, language: string, url: string): string[] {
  const text = readFileSync(path.join(import.meta.dirname, '../../../docs', guide), 'utf8')
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))].map(([, code = '']) =>
    code.replaceAll(/http:\/\/(localhost|127\.0\.0\.1):8080/g, url),
  )
}

/** Replaces the response to the first bump of each API key with an error page. `streams` has the open subscriptions. */
export async function startLossyProxy(port: number) {
  const bumped = new Set<unknown>()
  const streams = new Set<ServerResponse>()
  const server = createServer((incoming, outgoing) => {
    const { headers, method, url = '' } = incoming
    const forwarded = request({ host: '127.0.0.1', port, path: url, method, headers, agent: false }, (answer) => {
      if (url.endsWith('/bump') && !bumped.has(headers.authorization)) {
        bumped.add(headers.authorization)
        outgoing.writeHead(502).end('Bad Gateway\n')
        return
      }
      if (url.includes('/subscribe')) streams.add(outgoing)
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 0, answer.headers))
    })
    incoming.pipe(forwarded).on('error', () => outgoing.destroy())
    outgoing.on('close', () => {
      streams.delete(outgoing)
      forwarded.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, streams, stop: () => server.close().closeAllConnections() }
}

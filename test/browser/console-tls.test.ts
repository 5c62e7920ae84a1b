// The console behind a proxy that ends TLS. In test/proxies, a real proxy with a sub-path comes between that and the node.
import { once } from 'node:events'
import { createConnection } from 'node:net'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import type { Server } from 'node:tls'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { makeCertificate } from '../support/certificates.ts'
import { startChosenProxy } from '../support/connections/chosen-proxy.ts'
import type { ReverseProxy } from '../support/connections/reverse-proxy.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let proxy: ReverseProxy
let server: Server
let chromium: Chromium
let insi: InsiClient
let key: string
let url: URL
const cookies: string[] = []
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
  key = await cluster.createKey('shop')
  insi = connect(cluster.publicUrl('node0'), key)
  proxy = await startChosenProxy([cluster.node('node0')], 'privatePort')
  url = new URL(`${proxy.url}/`)
  const port = Number(url.port)
  server = createServer(makeCertificate({ hosts: ['localhost'] }), (socket) => {
    const upstream = createConnection(port, '127.0.0.1')
    upstream.on('data', (chunk) => cookies.push(...(String(chunk).match(/^set-cookie: .*/gim) ?? [])))
    pipeline(socket, upstream, socket, () => undefined)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  Object.assign(url, { protocol: 'https', host: `localhost:${(server.address() as AddressInfo).port}` })
  chromium = await Chromium.start('--allow-insecure-localhost')
})
afterAll(async () => {
  await chromium?.stop()
  server?.close()
  insi?.close()
  await proxy?.stop()
  await cluster?.destroy()
})
beforeEach(() => chromium.forget())

async function opened() {
  await insi.values.set('note', 'the first text')
  const page = await chromium.open(`${url.href}#page=values&key=note`)
  await shows(page, 'Sign in')
  await submit(page, { key })
  await shows(page, 'the first text')
  return page
}

test('a user signs in, sees changes and signs out, and the cookie is only for HTTPS', async () => {
  const page = await opened()
  await insi.values.set('note', 'from elsewhere')
  await shows(page, 'from elsewhere')
  await press(page, 'Sign out')
  await shows(page, 'Sign in')
  expect(cookies).toEqual([expect.stringMatching(/; Secure$/), expect.stringMatching(/Max-Age=0;.*; Secure$/)])
})

test('the code that it offers has an address at which the API is served', async () => {
  const page = await opened()
  const code = String(await page.run("return document.querySelector('.snippets code').textContent"))
  const [address = ''] = /http[^']+/.exec(code) ?? []
  expect(address).toBe(`${cluster.publicUrl('node0')}/db/api/v1/get?key=note`)
})

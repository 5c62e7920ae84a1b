// An overloaded node fails some connections, although it is healthy. The proxy must keep using it.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { startProxy } from '../../support/connections/reverse-proxy.ts'

test('nginx serves a request right after connections to all nodes have failed', async () => {
  const servers = Array.from({ length: 3 }, () =>
    createServer((req, res) =>
      req.url === '/fail' ? req.socket.destroy() : res.setHeader('Connection', 'close').end(),
    ),
  )
  await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')))
  const urls = servers.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const proxy = await startProxy(
    'nginx',
    urls.map((url) => ({ url, readyUrl: url })),
  )
  const statusOf = async (path: string): Promise<number> => {
    const response = await fetch(proxy.url + path, { method: 'POST' })
    await response.arrayBuffer()
    return response.status
  }
  try {
    for (const _ of servers) expect(await statusOf('/fail')).toBe(502)
    expect(await statusOf('/')).toBe(200)
  } finally {
    await proxy.stop()
    for (const server of servers) server.close().closeAllConnections()
  }
})

// Downloads that take so long that something else changes in the meantime.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import http from 'node:http'
import path from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  token = await node.createKey()
})
afterAll(() => node.stop())

const call = (url: string, options: CallOptions): Promise<Answer> => node.call('public', url, { token, ...options })

test('a download ends when its API key is deleted', async () => {
  const sizeBytes = 30_000_000
  await call('/db/api/v1/blob/set?key=long', { body: randomBytes(sizeBytes) })
  const { alias } = (await call('/db/api/v1/alias/set', { body: {} })).json() as { readonly alias: string }
  const options = { port: node.port('public'), path: '/db/api/v1/blob/get?key=long', headers: { Authorization: alias } }
  const [response] = (await once(http.get(options), 'response')) as [http.IncomingMessage]
  let receivedBytes = 0
  response.on('data', (chunk: Buffer) => (receivedBytes += chunk.length))
  await once(response, 'data')
  response.pause()
  expect((await call('/db/api/v1/alias/delete', { body: { alias } })).status).toBe(200)
  response.resume()
  await expect(once(response, 'end')).rejects.toThrow('aborted')
  expect(receivedBytes).toBeLessThan(sizeBytes)
  expect((await call('/db/api/v1/blob/delete', { body: { key: 'long' } })).headers['x-insi-revision']).toMatch(/^\d+$/)
})

test('a download whose blob is replaced before it has opened the file returns the new one', async () => {
  await call('/db/api/v1/blob/set?key=short', { body: randomBytes(500_000) })
  const { blobs } = node.services
  const find = blobs.find.bind(blobs)
  blobs.find = async (...args) => {
    blobs.find = find
    const old = await find(...args)
    await call('/db/api/v1/blob/set?key=short&overwrite=true', { body: randomBytes(400_000) })
    await eventually('the old content is gone', async () => {
      return (await readdir(path.join(node.directory, 'blob-content'))).length === 1 || undefined
    })
    return old
  }
  const { headers, status } = await call('/db/api/v1/blob/get?key=short', {})
  expect([status, headers['content-length']]).toEqual([200, '400000'])
  expect(node.services.blobs.missingCount).toBe(0)
})

// Requests that require that their tenant has not been restored, and still has the same caches.
import { API_PREFIX, GENERATION_HEADER } from '../../src/contract/route.ts'
import { replaceMethod } from '../sim/replace-method.ts'
import { chooseCache } from '../support/nodes/choose-cache.ts'
import { HttpNode } from '../support/nodes/http-node.ts'

let node: HttpNode
let token: string
let generation: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  generation = '*'
  generation = String((await call('/ping')).headers[GENERATION_HEADER.toLowerCase()])
})

const call = (path: string, body?: unknown) =>
  node.call('public', API_PREFIX + path, { token, body, headers: { [GENERATION_HEADER]: generation } })

test('a request is refused once the caches have changed, and for another tenant', async () => {
  const set = { key: 'a', value: '1' }
  expect((await call('/set', set)).status).toBe(200)
  await chooseCache(node.services, token, [2])
  expect((await call('/set', set)).json()).toMatchObject({ error_type: 'GENERATION_CHANGED' })
  token = await node.createKey()
  expect((await call('/set', set)).status).toBe(410)
})

test('the rest of a pipeline is refused', async () => {
  const { replicator } = node
  const undo = replaceMethod(replicator, 'propose', () => async (bytes) => {
    undo()
    const result = await replicator.propose(bytes)
    await chooseCache(node.services, token, [1, 2])
    return result
  })
  const answer = await call('/pipeline', [
    ['SET', 'a', '1'],
    ['SELECT', '2'],
    ['SET', 'b', '1'],
  ])
  expect(answer.json()).toMatchObject([{ result: 'OK' }, {}, { error: expect.stringContaining('was restored') }])
})

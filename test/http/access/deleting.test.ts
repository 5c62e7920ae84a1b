// Deleting an API key also ends the keys that it has replaced.
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { NewKey } from '../../../src/client/keys.ts'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: HttpNode
let owner: string
let insi: InsiClient
const url = (): string => `http://127.0.0.1:${node.port('public')}`
beforeAll(async () => (node = await HttpNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  owner = await node.createKey()
  insi = connect(url(), owner, { retry: { roundsMax: 1 } })
})
afterEach(() => insi.close())

const RIGHTS = { permissions: ['write'], keyPrefixes: ['m1:'] } as const
const work = (...keys: readonly { readonly key: string }[]): Promise<boolean[]> =>
  Promise.all(
    keys.map(async ({ key }) => (await node.call('public', '/db/api/v1/ping', { token: key })).status === 200),
  )

async function rotatedTwice(name = 'm1', more: object = {}): Promise<[NewKey, NewKey, NewKey]> {
  const first = await insi.keys.create(name, { ...RIGHTS, ...more })
  const second = await insi.keys.rotate(first.id)
  return [first, second, await insi.keys.rotate(second.id)]
}

test.each<[string, (key: NewKey) => Promise<unknown>]>([
  ['by its ID', ({ id }) => insi.keys.delete(id)],
  ['by its name', () => run(['--public', url(), 'key', 'delete', 'm1'], { INSI_API_KEY: owner })],
  ['as root', ({ key }) => node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key } })],
])('deleting a key %s ends its predecessors, and no others', async (_name, remove) => {
  const [keys, others] = [await rotatedTwice(), await rotatedTwice('m2')]
  await remove(keys[2])
  expect(await work(...keys, ...others)).toEqual([false, false, false, true, true, true])
})

test('so does deleting an alias', async () => {
  const old = await insi.aliases.add()
  const [successor, other] = [await insi.keys.rotate(old), await insi.aliases.add()]
  await insi.aliases.delete(successor.key)
  expect(await work({ key: old }, successor, { key: other })).toEqual([false, false, true])
})

test('it also ends a predecessor that expires during its overlap', async () => {
  const keys = await rotatedTwice('m1', { ttlMs: 3_600_000 })
  await insi.keys.delete(keys[2].id)
  expect(await work(...keys)).toEqual([false, false, false])
})

test('keys with the same name stay if they have other rights or have not been replaced', async () => {
  const [keys, others] = [await rotatedTwice(), await rotatedTwice('m1', { keyPrefixes: ['other:'] })]
  const twin = await insi.keys.create('m1', RIGHTS)
  await insi.keys.delete(keys[2].id)
  expect(await work(...keys, ...others, twin)).toEqual([false, false, false, true, true, true, true])
})

test('a name ends all of its keys that the caller may change, and the caller last', async () => {
  const manager = await insi.keys.create('m1', { ...RIGHTS, permissions: ['write', 'manage'] })
  const [keys, stronger] = [await rotatedTwice(), await rotatedTwice('m1', { keyPrefixes: ['other:'] })]
  const twin = await insi.keys.create('m1', RIGHTS)
  await insi.withKey(manager.key).keys.delete('m1')
  expect(await work(manager, twin, ...keys)).not.toContain(true)
  expect(await work(...stronger)).not.toContain(false)
  await insi.keys.delete('m1')
  expect(await work(...stronger)).not.toContain(true)
})

test('a replaced manager that deletes itself ends no newer key', async () => {
  const keys = await rotatedTwice('m1', { permissions: ['manage'] })
  await insi.withKey(keys[0].key).keys.delete(keys[0].id)
  expect(await work(...keys)).toEqual([false, true, true])
})

test('an interrupted deletion has an unknown outcome, and a retry completes it', async () => {
  const keys = await rotatedTwice()
  const { replicator } = node
  const propose = replicator.propose.bind(replicator)
  let count = 0
  replicator.propose = (...args) => (++count > 1 ? Promise.reject(insiError('NO_LEADER')) : propose(...args))
  const answer = await node.call('public', '/db/api/v1/keys/delete', { token: owner, body: { key: keys[2].id } })
  replicator.propose = propose
  expect(answer.json()).toMatchObject({ error_type: 'OUTCOME_UNKNOWN' })
  await insi.keys.delete(keys[2].id)
  expect(await work(...keys)).toEqual([false, false, false])
})

/** Rotates the newest key just before each of the next `count` proposals, and adds its successor to `keys`. */
function rotateMeanwhile(keys: NewKey[], count: number, overlapMs = 60_000): () => void {
  const { replicator } = node
  const propose = replicator.propose.bind(replicator)
  let isRotating = false
  replicator.propose = async (...args) => {
    if (!isRotating && keys.length <= count) {
      isRotating = true
      keys.push(await insi.keys.rotate(keys.at(-1)?.id ?? '', { overlapMs }))
      isRotating = false
    }
    return propose(...args)
  }
  return () => void (replicator.propose = propose)
}

test.each([
  [1, 60_000],
  [1, 0],
  [3, 60_000],
])(
  'deleting a name ends the successors of %d rotations at the same time, with overlap %d',
  async (count, overlapMs) => {
    const keys = [await insi.keys.create('m1', RIGHTS)]
    const stop = rotateMeanwhile(keys, count, overlapMs)
    await insi.keys.delete('m1').finally(stop)
    expect(await work(...keys)).toEqual(Array.from({ length: count + 1 }, () => false))
  },
)

test('a key that keeps being rotated makes the outcome unknown, and a repetition only completes the deletion', async () => {
  const keys = [await insi.keys.create('m1', RIGHTS)]
  const request = { token: owner, body: { key: 'm1' }, headers: { 'Idempotency-Key': newIdempotencyKey(Date.now()) } }
  const remove = async () => (await node.call('public', '/db/api/v1/keys/delete', request)).json()
  const stop = rotateMeanwhile(keys, Infinity, 0)
  expect(await remove().finally(stop)).toMatchObject({ error_type: 'OUTCOME_UNKNOWN' })
  expect(await remove()).toEqual({ status: 'ok' })
  expect(await work(...keys)).not.toContain(true)
  const later = await insi.keys.create('m1', RIGHTS)
  expect(await remove()).toEqual({ status: 'ok' })
  expect(await work(later)).toEqual([true])
})

test('deleting a name also ends a key with other rights that gets the name at the same time', async () => {
  const old = await insi.keys.create('m1', RIGHTS)
  const { replicator } = node
  const propose = replicator.propose.bind(replicator)
  const created: (typeof old)[] = []
  replicator.propose = async (...args) => {
    replicator.propose = propose
    created.push(await insi.keys.create('m1', { ...RIGHTS, keyPrefixes: ['other:'] }))
    return propose(...args)
  }
  await insi.keys.delete('m1')
  expect(await work(old, ...created)).toEqual([false, false])
})

test('a manager can delete itself by its name', async () => {
  const manager = await insi.keys.create('m1', { permissions: ['manage'] })
  await insi.withKey(manager.key).keys.delete('m1')
  expect(await work(manager)).toEqual([false])
})

test('an unknown name is refused', async () => {
  await expect(insi.keys.delete('nosuch')).rejects.toThrow('No API key has this name')
})

test('a rotation says that it does not take a name', async () => {
  await insi.keys.create('m1', RIGHTS)
  await expect(insi.keys.rotate('m1')).rejects.toThrow('not its name')
})

describe('deleting a tenant', () => {
  const admin = (path: string, body: object) =>
    node.call('private', `/db/api/v1/admin/${path}`, { token: ROOT_KEY, body })

  test('by a replaced key is refused, and ends no key', async () => {
    const successor = await insi.keys.rotate(owner)
    const answer = await admin('api/delete', { key: owner })
    expect(answer.json()).toMatchObject({ error_type: 'INVALID_TARGET_KEY' })
    expect(await work({ key: owner }, successor)).toEqual([true, true])
  })

  test('by its data scope UUID works after a rotation', async () => {
    const found = (await admin('insight/entity', { root_api_key: owner })).json()
    const successor = await insi.keys.rotate(owner)
    const key = (found as { readonly entity: { readonly data_scope_uuid: string } }).entity.data_scope_uuid
    expect((await admin('api/delete', { key })).status).toBe(200)
    expect(await work({ key: owner }, successor)).toEqual([false, false])
  })

  test.each([60_000, 0])(
    'says that it is still there if its key is replaced at the same moment, with overlap %d',
    async (overlapMs) => {
      const keys = [{ id: owner, key: owner }]
      const undo = rotateMeanwhile(keys, 1, overlapMs)
      const answer = await admin('api/delete', { key: owner }).finally(undo)
      expect(answer.text).toContain('The tenant was not deleted')
      expect(await work(...keys.slice(1))).toEqual([true])
    },
  )
})

// What can be done with all files that have a prefix.
import type { InsiClient } from '../../../src/client/index.ts'
import { connect } from '../../../src/client/client.ts'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: HttpNode
let root: InsiClient
let insi: InsiClient
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  root = connect({ publicUrl: `http://127.0.0.1:${node.port('public')}` }, ROOT_KEY)
})
afterAll(async () => {
  root.close()
  await node.stop()
})
beforeEach(async () => {
  token = await node.createKey()
  insi = root.withKey(token)
})

const upload = (...keys: string[]) => Promise.all(keys.map((key) => insi.blobs.set(key, 'abc', { overwrite: true })))
const environment = () => ({ INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` })
const withRights = async (rights: object): Promise<InsiClient> => {
  const created = await node.call('public', '/db/api/v1/keys/create', { token, body: { name: 'app', ...rights } })
  return root.withKey((created.json() as { key: string }).key)
}
const DENIED = { code: 'PERMISSION_DENIED' }

describe('deleting', () => {
  test('removes exactly the files with the prefix, in several steps', async () => {
    await upload('a', 'b', ...Array.from({ length: 120 }, (_, at) => `a/${at}`))
    await insi.values.set('a/1', 'kept')
    expect(await insi.blobs.deleteRange('a/')).toMatchObject({ removed: 120, done: true })
    expect([await insi.blobs.keys(''), await insi.values.get('a/1')]).toEqual([['a', 'b'], 'kept'])
    await expect(insi.blobs.deleteRange('*')).rejects.toMatchObject({ code: 'MISSING_FIELD' })
    expect(await insi.blobs.deleteRange('*', { all: true })).toMatchObject({ removed: 2, done: true })
  })

  test('a retry keeps files that were uploaded after the first attempt', async () => {
    const request = { token, body: { prefix: 'a' }, headers: { 'idempotency-key': newIdempotencyKey(Date.now()) } }
    const remove = async () => (await node.call('public', '/db/api/v1/blob/delete/range', request)).json()
    await upload('a1')
    expect(await remove()).toEqual({ removed: 1, done: true })
    await upload('a1', 'a2')
    expect(await remove()).toEqual({ removed: 0, done: true })
    expect(await insi.blobs.keys('')).toEqual(['a1', 'a2'])
  })

  test('needs the permission to write all files with the prefix', async () => {
    await upload('a/1', 'ab')
    const own = await withRights({ permissions: ['write'], key_prefixes: ['a/'] })
    await expect(own.blobs.deleteRange('a')).rejects.toMatchObject(DENIED)
    await expect(own.blobs.deleteRange('*', { all: true })).rejects.toMatchObject(DENIED)
    for (const rights of [{ permissions: ['read'] }, { permissions: ['write'], spaces: ['value'] }])
      await expect((await withRights(rights)).blobs.deleteRange('a/')).rejects.toMatchObject(DENIED)
    expect(await own.blobs.deleteRange('a/')).toMatchObject({ removed: 1 })
  })

  test('insic asks first', async () => {
    await upload('a/1', 'a/b/2', 'b')
    expect((await run(['blob', 'delete-range', 'a/'], environment())).stderr).toContain('this would delete 2 keys')
    expect((await run(['blob', 'delete-range', 'a/', '--yes'], environment())).stdout).toBe('Deleted 2 keys.\n')
  })
})

describe('watching', () => {
  async function firstOf<Frame>(watch: AsyncIterable<Frame>, count: number): Promise<Frame[]> {
    const frames: Frame[] = []
    for await (const frame of watch) if (frames.push(frame) === count) break
    return frames
  }

  test('reports the metadata of files with the prefix, apart from values, and resumes', async () => {
    const [files, values] = [await insi.blobs.watch('a/'), await insi.values.watch('a/')]
    await upload('b')
    const revision = await insi.blobs.set('a/"1"', 'abc', { contentType: 'image/png' })
    await insi.values.set('a/value', 'v')
    await insi.blobs.deleteRange('a/')
    const [uploaded, deleted] = await firstOf(files, 2)
    const uploadedAt: unknown = expect.stringMatching(/^\d{4}-.*Z$/)
    expect(uploaded).toEqual({ revision, changes: [{ key: 'a/"1"', size: 3, type: 'image/png', uploadedAt }] })
    expect(deleted?.changes).toEqual([{ key: 'a/"1"', size: null }])
    expect(await firstOf(values, 1)).toMatchObject([{ changes: [{ key: 'a/value' }] }])
    expect(await firstOf(await insi.blobs.watch('', { since: revision }), 1)).toEqual([deleted])
  })

  test('needs the permission to read all files with each prefix', async () => {
    const own = await withRights({ permissions: ['read'], spaces: ['blob'], key_prefixes: ['a/'] })
    for (const prefix of ['', 'a', ['a/', 'b/']]) await expect(own.blobs.watch(prefix)).rejects.toMatchObject(DENIED)
    for (const rights of [{ permissions: ['write'] }, { permissions: ['read'], spaces: ['value'] }])
      await expect((await withRights(rights)).blobs.watch('a/')).rejects.toMatchObject(DENIED)
    const watch = await own.blobs.watch('a/')
    watch.close()
  })
})

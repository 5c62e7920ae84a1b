// Writes that keep a TTL, counters that get one, and deletions with a revision.
import { InsiClient } from '../../../src/client/index.ts'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import { COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

const HOUR_MS = 3_600_000

let node: HttpNode
let token: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start({ config: 'cache:\n  standard-ttl: 10h\n' })
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  const endpoints = [{ publicUrl: `http://127.0.0.1:${node.port('public')}` }]
  insi = new InsiClient({ endpoints, apiKey: token, retry: { roundsMax: 1 } })
  node.replicator.announce(COMMAND_VERSION)
})
afterEach(() => insi.close())

const insic = (...words: string[]) =>
  run(words, { INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`, INSI_API_KEY: token })

describe.each(['value', 'cache'] as const)('in the space %s', (space) => {
  const store = () => (space === 'cache' ? insi.cache : insi.values)
  const group = space === 'cache' ? ['cache'] : []
  const hoursOf = async (key: string) => Math.ceil(((await store().getEntry(key))?.ttlMs ?? Infinity) / HOUR_MS)
  const keepTtl = true
  const SET = { op: 'set', space, key: 'k', value: 'new', keepTtl } as const
  const WRITES = Object.entries<(revision: number) => Promise<unknown>>({
    set: () => store().set('k', 'new', { keepTtl }),
    'cas with a value': () => store().cas('k', { oldValue: 'old', newValue: 'new' }, { keepTtl }),
    'cas with a revision': (revision) => store().cas('k', { revision, newValue: 'new' }, { keepTtl }),
    batch: (revision) => insi.transactions.batch([{ op: 'cas', space, key: 'k', revision, newValue: 'new', keepTtl }]),
    txn: () => insi.transactions.txn({ then: [SET] }),
    'a txn with an event': () => insi.transactions.txn({ then: [SET, { op: 'publish', topic: 't', data: 1 }] }),
  })

  test.each([
    ...WRITES,
    ['insic set', () => insic(...group, 'set', 'k', 'new', '--keep-ttl')],
    ['insic cas', () => insic(...group, 'cas', 'k', 'old', 'new', '--keep-ttl')],
  ])('%s keeps the expiration, or that there is none', async (_name, write) => {
    for (const ttlMs of [HOUR_MS, null]) {
      await store().set('k', 'old')
      const revision = await store().expire('k', ttlMs)
      const { expiresAt } = (await store().getEntry('k')) ?? {}
      await write(revision)
      expect(await store().getEntry('k')).toMatchObject({ value: 'new', expiresAt })
    }
  })

  test.each(WRITES)('%s cannot keep the TTL while a rollback is possible', async (_name, write) => {
    node.replicator.announce(PREVIOUS_RELEASE.commandVersion)
    const revision = await store().set('k', 'old', { keepTtl: false })
    const others = [store().set('a', '1'), store().set('b', '2')]
    await expect(write(revision)).rejects.toMatchObject({ code: 'UPGRADE_PENDING' })
    await Promise.all(others)
    expect(await store().getMany(['k', 'a', 'b'])).toEqual(['old', '1', '2'])
  })

  test('a new key has no TTL to keep, and gets the default', async () => {
    await store().set('k', 'new', { keepTtl })
    expect(await hoursOf('k')).toBe(space === 'cache' ? 10 : Infinity)
  })

  test('a write cannot both keep and set the TTL', async () => {
    const both = { keepTtl, ttlMs: HOUR_MS }
    const refusal = { code: 'INVALID_FIELD', message: expect.stringContaining('cannot be combined with "ttl_ms"') }
    await expect(store().set('k', 'v', both)).rejects.toMatchObject(refusal)
    await expect(store().cas('k', { revision: 0, newValue: 'v' }, both)).rejects.toMatchObject(refusal)
    await expect(insi.transactions.txn({ then: [{ ...SET, ...both }] })).rejects.toMatchObject(refusal)
    const { stderr } = await insic(...group, 'set', 'k', 'v', '--keep-ttl', '--ttl', '1h')
    expect(stderr).toContain('--keep-ttl cannot be combined with --ttl')
    expect(await store().get('k')).toBeUndefined()
  })

  test('a watch reports the kept expiration', async () => {
    await store().set('k', 'old', { ttlMs: HOUR_MS })
    const { expiresAt } = (await store().getEntry('k')) ?? {}
    const watch = await store().watch('k')
    await store().set('k', 'new', { keepTtl })
    const { value: frame } = await watch[Symbol.asyncIterator]().next()
    expect(frame).toMatchObject({ changes: [{ key: 'k', value: 'new', expiresAt }] })
  })

  test('a counter in a batch gets the TTL with which it was created', async () => {
    const bump = (hours: number) => ({ op: 'bump', space, key: 'n', value: 1, ttlMs: hours * HOUR_MS }) as const
    await insi.transactions.batch([bump(1), bump(2)])
    expect(await hoursOf('n')).toBe(1)
  })

  test('delete with a revision only deletes that revision, also among other calls', async () => {
    const old = await store().set('k', 'old')
    const revision = await store().set('k', 'new')
    for (const wrong of [old, 0]) {
      const other = store().set('other', '')
      await expect(store().delete('k', { revision: wrong })).rejects.toMatchObject({ code: 'REVISION_MISMATCH' })
      await other
    }
    const [before, , after] = await Promise.all([store().get('k'), store().delete('k', { revision }), store().get('k')])
    expect([before, after]).toEqual(['new', undefined])
    await store().delete('k', { revision: 0 })
  })
})

test.each([PREVIOUS_RELEASE.commandVersion, COMMAND_VERSION])(
  'with commands of version %i, only a new counter gets a TTL',
  async (version) => {
    node.replicator.announce(version)
    await insi.values.set('old', '5')
    await Promise.all(['old', 'client'].map((key) => insi.values.bump(key, 1, { ttlMs: HOUR_MS })))
    await insic('bump', 'up', '1', '--ttl', '1h')
    await insic('bump', 'down', '-1', '--ttl', '1h')
    const { entries } = await insi.values.entries('')
    expect(entries.flatMap(({ expiresAt, key }) => (expiresAt === null ? [] : key))).toEqual(['client', 'down', 'up'])
  },
)

test('keeping the TTL does not replace a collection', async () => {
  await insi.redis(['RPUSH', 'k', '1'])
  await expect(insi.values.set('k', 'v', { keepTtl: true })).rejects.toMatchObject({ code: 'WRONG_TYPE' })
})

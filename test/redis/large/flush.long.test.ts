// A flush happens at one moment, whatever its size and its route.
import { insiError } from '../../../src/contract/errors.ts'
import { ENTRY_LIMITS } from '../../../src/executor/batch-limits.ts'
import type { Command } from '../../../src/state/commands/commands.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const [SMALL, LARGE] = [2_500, 6_000]

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
})

const run = (lines: string, one = client) => one.sendAll(lines.split('; ').map((line) => line.split(' ')))
const fill = (count: number, prefix = 'old:') =>
  client.send('EVAL', 'for i = 1, ARGV[1] do redis.call("SET", ARGV[2] .. i, "x") end', 0, count, prefix)

async function auditRecords(limit: number): Promise<unknown[]> {
  const answer = await node.http.call('private', `/db/api/v1/admin/audit?limit=${limit}`, { token: ROOT_KEY })
  return (answer.json() as { records: unknown[] }).records
}

describe.each([0, 1])('in database %d', (number) => {
  beforeEach(() => client.send('SELECT', number))

  test.each([
    ['FLUSHDB', SMALL],
    ['FLUSHDB', LARGE],
    ['FLUSHALL', SMALL],
    ['FLUSHALL ASYNC', LARGE],
    ['MULTI; FLUSHDB; EXEC', LARGE],
    ['EVAL redis.call("FLUSHALL") 0', LARGE],
  ])('%s of %d keys resets a counter once, and is never seen in part', async (lines, count) => {
    await fill(count)
    const other = await node.connect(key)
    await run(`SELECT ${number}; SET counter 1000000`, other)
    const flush = { isDone: false }
    const flushing = run(lines).finally(() => (flush.isDone = true))
    const [counts, seen]: [number[], Set<string>] = [[], new Set()]
    for (let isLast = false; !isLast;) {
      isLast = flush.isDone
      const [counter, values] = await run('INCR counter; MGET old:1 old:999', other)
      counts.push(counter as number)
      seen.add(JSON.stringify(values))
    }

    expect((await flushing).flat().filter((one) => one instanceof Error)).toEqual([])
    const later = counts.filter((one) => one < 1_000_000)
    expect(later).toEqual(later.map((_, at) => at + 1))
    expect([...seen].filter((one) => one !== '["x","x"]')).toEqual(['[null,null]'])
    expect(await run('KEYS *; GET counter')).toEqual([['counter'], String(later.length)])
  })

  test.each([SMALL, LARGE])('the commands after a flush of %d keys see only what follows it', async (count) => {
    await fill(count)
    await client.send('RPUSH', 'list', ...Array.from({ length: 3_000 }, (_, at) => `element ${at}`))
    const [before, after] = [
      'SET early 1; COPY old:2 copied; RENAME list moved',
      'INCR old:1; GET old:2; DBSIZE; KEYS *',
    ]
    const replies = await run(`MULTI; ${before}; FLUSHDB; ${after}; EXEC`)

    expect((replies.at(-1) as unknown[]).slice(3)).toEqual(['OK', 1, null, 1, ['old:1']])
    expect(await run('KEYS *; GET old:1')).toEqual([['old:1'], '1'])
  })
})

test.each([SMALL, LARGE])(
  'a collection that leaves a database of %d keys before its flush keeps its pages',
  async (count) => {
    await fill(count)
    await client.send('RPUSH', 'list', ...Array.from({ length: 3_000 }, (_, at) => `element ${at}`))
    expect((await run('MULTI; MOVE list 2; FLUSHDB; EXEC')).at(-1)).toEqual([1, 'OK'])

    expect((await run('SELECT 2; LRANGE list 0 -1')).at(-1)).toHaveLength(3_000)
    // Released pages are removed like expired keys.
    expect(node.http.parts.reader.expiredTenants(Date.now() + 1_000)).not.toContain(
      (await node.http.services.authenticator.authenticate(key)).tenantId,
    )
  },
)

test.each([SMALL, LARGE])(
  'at a full quota, a flush of %d keys makes room for the rest of its transaction',
  async (count) => {
    await fill(count)
    const body = { api_key: key, limits: { bytes_on_disk: 1_000 } }
    await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })

    expect((await run('MULTI; FLUSHDB; SET new 1; EXEC')).at(-1)).toEqual(['OK', 'OK'])
  },
)

test.each([SMALL, LARGE])(
  'the audit log has each database of a flush of %d keys, and no empty flush',
  async (count) => {
    await fill(count)
    await run('SELECT 3; MSET a 1 b 1; SELECT 1; FLUSHALL; SET a 1; FLUSHDB; FLUSHALL')

    const common = { action: 'values.delete', target: '', by: { kind: 'entity' } }
    expect(await auditRecords(3)).toMatchObject([
      { ...common, details: { db: 3, removed: 2, after_revision: expect.any(Number) as number } },
      { ...common, details: { db: 0, removed: count } },
      { action: 'entity.create' },
    ])
  },
)

test.each([
  ['FLUSHDB', SMALL],
  ['FLUSHALL', SMALL],
  ['FLUSHDB', LARGE],
])('%s of %d keys has its audit record in the entry that decides it', async (line, count) => {
  await fill(count)
  await run('SELECT 1; SET cached 1; SELECT 0')
  const { proposer } = node.http.services
  const submit = proposer.submit.bind(proposer)
  const isAudited = (command: Command): boolean =>
    command.type === 'audited' || ('command' in command && isAudited(command.command))
  proposer.submit = (command, isWanted) =>
    isAudited(command) ? Promise.reject(insiError('DISK_FULL')) : submit(command, isWanted)
  const reply = await client.line(line).finally(() => (proposer.submit = submit))

  expect([reply, await (await node.connect(key)).line('DBSIZE')]).toEqual([expect.any(Error), count])
  expect(await auditRecords(1)).toMatchObject([{ action: 'entity.create' }])
})

test('a cache that is too large to be locked is flushed in steps', async () => {
  await run('SET a 1; SELECT 1; SET a 1')
  const { largeCommits } = node.http.services
  const locking = largeCommits.locking.bind(largeCommits)
  largeCommits.locking = () => Promise.reject(insiError('CACHE_FULL'))
  const reply = await client.line('FLUSHALL').finally(() => (largeCommits.locking = locking))

  expect([reply, ...(await run('DBSIZE; SELECT 0; DBSIZE'))]).toEqual(['OK', 0, 'OK', 0])
})

test('the room that a flush needs does not grow with its keys', async () => {
  await fill(LARGE)
  const { memoryBytesMax } = ENTRY_LIMITS
  Object.assign(ENTRY_LIMITS, { memoryBytesMax: 256 * 1024 })
  const { services } = node.http
  const { commandBytesMax } = services
  services.commandBytesMax = ENTRY_LIMITS.memoryBytesMax
  const replies = await run('MULTI; FLUSHDB; SET new 1; EXEC').finally(() => {
    Object.assign(ENTRY_LIMITS, { memoryBytesMax })
    services.commandBytesMax = commandBytesMax
  })

  expect([replies.at(-1), await client.line('KEYS *')]).toEqual([['OK', 'OK'], ['new']])
})

test('a large flush of a restricted key leaves the keys of others', async () => {
  await fill(LARGE, 'own:')
  await run('MSET other 1 owner 1')
  const body = { name: 'own', permissions: ['write'], key_prefixes: ['own:'] }
  const created = await node.http.call('public', '/db/api/v1/keys/create', { token: key, body })

  expect(await (await node.connect((created.json() as { key: string }).key)).line('FLUSHALL')).toBe('OK')
  expect(await client.line('KEYS *')).toEqual(['other', 'owner'])
  expect(await auditRecords(1)).toMatchObject([{ target: 'own:', details: { removed: LARGE } }])
})

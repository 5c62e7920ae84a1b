// What happens when the fields of a hash expire. test/valkey compares the replies and events of the commands.
import { valueLost } from '../../../src/state/apply/records.ts'
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

const API = '/db/api/v1'
const HOUR_MS = 3_600_000
const OWN_MS = 4_000_000_000_000
const FILL = `for n = 1, 1000 do redis.call('HSETEX', 'h', 'EX', 1000, 'FIELDS', 1, n, ('x'):rep(50)) end`

let node: RedisNode
let steering: Steering
let token: string
let client: RedisClient
beforeAll(async () => {
  ;({ node, steering } = await startSteeredNode())
  node.http.services.upkeep.start()
})
afterAll(() => node.stop())
afterEach(() => readers().forEach((one) => Reflect.deleteProperty(one, 'tenantsWithExpiredFields')))
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
})

const run = (lines: string, to = client) => to.sendAll(lines.split('; ').map((line) => line.split(' ')))
const json = async (path: string): Promise<unknown> => (await node.http.call('public', API + path, { token })).json()
const readers = () => [node.http.state.reader, node.http.state.reader.cache]
const sorted = (reply: unknown): string[] => (reply as string[]).toSorted()

async function usedBytes(key = token): Promise<number> {
  const { tenantId } = await node.http.services.authenticator.authenticate(key)
  const { diskBytes, memoryBytes } = node.http.state.reader.usage(tenantId)
  return diskBytes + memoryBytes
}

/** Restores a copy of a tenant from a new backup. */
async function restoredKey(name: string, to: RedisNode): Promise<string> {
  const address = `http://127.0.0.1:${node.http.port('private')}${API}/cluster/backup`
  const body = Buffer.from(await (await fetch(address, { headers: { authorization: ROOT_KEY } })).arrayBuffer())
  const request = { token: ROOT_KEY, method: 'PUT', body }
  const answer = await to.http.call('private', `${API}/admin/entity/restore?entity=${name}&as=copy`, request)
  return (answer.json() as { key: string }).key
}

/** Lets an hour pass, but keeps the expired fields in their hashes. */
function skipWithoutRemoval(): void {
  for (const one of readers()) one.tenantsWithExpiredFields = () => []
  steering.clock.skip(HOUR_MS)
}

describe.each([
  { number: 0, route: '' },
  { number: 1, route: '/cache' },
])('in database $number', ({ number, route }) => {
  beforeEach(() => client.send('SELECT', number))

  test('no read shows an expired field that is still stored', async () => {
    await run('HSET h z 1 old 2 a 3 later 4; HEXPIRE h 1000 FIELDS 1 old; HEXPIRE h 9000 FIELDS 1 later; RPUSH l h')
    skipWithoutRemoval()

    const live = ['z', 'a', 'later']
    expect(await run('HLEN h; HKEYS h; HVALS h; HGETALL h; HSCAN h 0 NOVALUES')).toEqual([
      3,
      live,
      ['1', '3', '4'],
      ['z', '1', 'a', '3', 'later', '4'],
      ['0', live],
    ])
    expect(await run('HGET h old; HMGET h old; HEXISTS h old; HSTRLEN h old; HTTL h FIELDS 1 old')).toEqual([
      null,
      [null],
      0,
      0,
      [-2],
    ])
    expect(await client.line('SORT l BY none GET *->old GET *->a')).toEqual([null, '3'])
    expect(sorted(await client.line('HRANDFIELD h 9'))).toEqual(sorted(live))
    expect(await json(`${route}/iterate/entries?prefix=h&preview_bytes=1`)).not.toHaveProperty('entries.0.members')
    expect(await json(`${route}/iterate/entries?prefix=h&preview_fields=9`)).toHaveProperty(
      'entries.0.fields',
      live.map((name) => ({ name, value: expect.any(String) })),
    )
  })

  test('writes treat such a field as missing, and the key ends with its last live field', async () => {
    await client.send('EVAL', FILL, 0)
    await run('HSETEX h EX 2000 FIELDS 4 a 5 b 5 c 5 d 5; HSET h live 1')
    skipWithoutRemoval()

    expect(await run('HDEL h a; HPERSIST h FIELDS 1 a; HEXPIRE h 9 FIELDS 1 a')).toEqual([0, [-2], [-2]])
    expect(await run('HINCRBY h a 1; HSETNX h b 1; HSETEX h KEEPTTL FIELDS 1 c 1')).toEqual([1, 1, 1])
    expect(await client.line('HTTL h FIELDS 4 a b c d')).toEqual([-1, -1, -1, -2])
    expect((await run('MULTI; HDEL h a b c live; EXISTS h; EXEC')).at(-1)).toEqual([4, 0])
  })

  test('INFO only counts the TTLs of keys', async () => {
    await run('HSETEX h EX 1000 FIELDS 1 a 1; COPY h own; EXPIRE own 9000; SET text 1 EX 9000')

    expect(await client.line('INFO keyspace')).toMatch(/keys=3,expires=2,avg_ttl=(8\d|90)\d{5}\b/)
  })

  test('a write removes more expired fields than it adds', async () => {
    await run('HSETEX h EX 1000 FIELDS 2 a 1 b 1; HSET h kept 1; HSET same kept 1 c 1')
    skipWithoutRemoval()

    const [, used, expected] = await run('HSET h c 1; MEMORY USAGE h; MEMORY USAGE same')
    expect(used).toBeLessThan(Number(expected) + 5)
  })

  test('HRANDFIELD and HSCAN find the few live fields among many expired ones', async () => {
    await client.send('EVAL', FILL, 0)
    await run('HPERSIST h FIELDS 4 1 500 501 999; HEXPIRE h 9000 FIELDS 2 20 700')
    skipWithoutRemoval()

    const live = ['1', '20', '500', '501', '700', '999']
    expect(sorted([...new Set((await client.line('HRANDFIELD h -300')) as string[])])).toEqual(live)
    expect(await client.line('HSCAN h 0 COUNT 1000 NOVALUES')).toEqual(['0', live])
  })

  test("the key's own TTL stays separate, and the key is gone when all fields are", async () => {
    await run('HSETEX h EX 1000 FIELDS 1 a 1; HSETEX own EX 9000 FIELDS 1 a 1; EXPIRE own 1000')
    expect(await run(`TTL h; PERSIST h; PEXPIREAT h ${OWN_MS} NX; HSETEX h EX 2000 FIELDS 1 b 2`)).toEqual([
      -1, 0, 1, 1,
    ])
    expect(await run('RENAME h moved; COPY moved h; PEXPIRETIME h; PERSIST h')).toEqual(['OK', 1, OWN_MS, 1])
    expect((await run('MULTI; HSETEX h KEEPTTL FIELDS 1 a 2; TTL h; EXEC')).at(-1)).toEqual([1, -1])
    expect(await json(`${route}/iterate/entries?limit=2`)).toMatchObject({
      entries: [{ expires_at: null }, { expires_at: new Date(OWN_MS).toISOString() }],
    })
    skipWithoutRemoval()

    expect(await run('EXISTS h moved own; TYPE h; SCAN 0; DBSIZE; TTL moved')).toEqual([0, 'none', ['0', []], 0, -2])
    expect(await run('HSET moved a 1; TTL moved')).toEqual([1, -1])
  })

  test('expired fields free their space without a write, and subscribers, trackers and WATCH learn of it', async () => {
    const [subscriber, tracker] = [await node.connect(token), await node.connect(token)]
    await client.send('EVAL', FILL, 0)
    await run('HSETEX all EX 1000 FIELDS 1 a 1; HSET h kept 1; COPY h copy; RENAME copy renamed')
    await run('CONFIG SET notify-keyspace-events KA; WATCH h')
    await subscriber.line('PSUBSCRIBE __keyspace*')
    await run(`HELLO 3; SELECT ${number}; CLIENT TRACKING ON; HGET h 1`, tracker)
    steering.clock.skip(HOUR_MS)

    const eventsOf = (key: string): unknown[] =>
      (subscriber.others as string[][]).flatMap((one) => (one[2]?.endsWith(`:${key}`) ? one[3] : []))
    await eventually('the space is free', async () => (await usedBytes()) < 200 || undefined)
    await eventually(
      'all have heard',
      () => (tracker.pushes.length > 0 && eventsOf('all')[1] && eventsOf('h')[0]) || undefined,
    )
    expect([eventsOf('all'), new Set(eventsOf('h'))]).toEqual([['hexpired', 'del'], new Set(['hexpired'])])
    expect(tracker.pushes[0]).toEqual(['invalidate', ['h']])
    expect(await run('MULTI; EXEC; HGETALL renamed')).toEqual(['OK', null, ['kept', '1']])
  })
})

test('a restored tenant has the TTLs of its keys and fields, and its expired fields are removed', async () => {
  const saved = await node.connect(await node.http.createKey('saved'))
  for (const number of [0, 1]) {
    await saved.sendAll([
      ['SELECT', number],
      ['EVAL', FILL, 0],
    ])
    await run(
      `HPEXPIREAT h ${OWN_MS} FIELDS 1 1; HSETEX own PXAT ${OWN_MS} FIELDS 1 a 1; PEXPIREAT own ${OWN_MS + 1}`,
      saved,
    )
  }
  const key = await restoredKey('saved', node)
  steering.clock.skip(HOUR_MS)

  await eventually('the space is free', async () => (await usedBytes(key)) < 600 || undefined)
  const copy = await node.connect(key)
  for (const number of [0, 1])
    expect(await run(`SELECT ${number}; TTL h; HPEXPIRETIME h FIELDS 2 1 2; PEXPIRETIME own`, copy)).toEqual([
      'OK',
      -1,
      [OWN_MS, -2],
      OWN_MS + 1,
    ])
})

test('the fields of many hashes are removed, also in a cache that has become a durable database', async () => {
  const script = `for n = 1, 300 do redis.call('HSET', n, 'kept', '')
    redis.call('HSETEX', n, 'EX', 1000 + n, 'FIELDS', 1, 'a', ('x'):rep(300)) end`
  await client.sendAll([
    ['SELECT', 1],
    ['EVAL', script, 0],
  ])
  await chooseCache(node.http.services, token, [])
  steering.clock.skip(HOUR_MS)

  await eventually('the space is free', async () => (await usedBytes()) < 300 * 40 || undefined)
  const { cache } = node.http.state.reader
  await eventually(
    'none is due',
    () => cache.tenantsWithExpiredFields(steering.clock.nowMs()).length === 0 || undefined,
  )
})

test('the removal of small fields between large ones does not become a large command', async () => {
  for (let n = 0; n < 36; n += 1) {
    await client.send('HSET', 'h', `${n}:data`, Buffer.alloc(2 ** 20), `${n}:name`, '')
    await client.line(`HSETEX h EX 1000 FIELDS 1 ${n}:lock 1`)
  }
  let largeCount = 0
  steering.afterBatch = ({ batchLimits }) => void (largeCount += Number(batchLimits.isLarge))
  const { tenantId } = await node.http.services.authenticator.authenticate(token)
  steering.clock.skip(HOUR_MS)

  const dueIds = () => node.http.state.reader.tenantsWithExpiredFields(steering.clock.nowMs())
  await eventually('none is due', () => !dueIds().includes(tenantId) || undefined)
  expect([largeCount, await client.line('HLEN h')]).toEqual([0, 72])
})

test('a hash whose fields cannot be removed is tried less and less often', async () => {
  await run('HSETEX h EX 1000 FIELDS 1 a 1; HSET h kept 1')
  const { reader } = node.http.state
  const { tenantId } = await node.http.services.authenticator.authenticate(token)
  let [lookCount, jobCount] = [0, 0]
  reader.tenantsWithExpiredFields = () => ((lookCount += 1), [tenantId])
  const get = reader.get.bind(reader)
  reader.get = (...args) => {
    if (String(args[2]) !== 'h') return get(...args)
    jobCount += 1
    throw valueLost(Buffer.from('h'))
  }
  steering.clock.isFrozen = true
  try {
    steering.clock.skip(HOUR_MS)
    await eventually('it has failed', () => jobCount || undefined)
    lookCount = 0
    await eventually('the node has looked again', () => lookCount > 2 || undefined)
    expect(jobCount).toBe(1)
  } finally {
    reader.get = get
    steering.clock.isFrozen = false
  }
  steering.clock.skip(HOUR_MS)
  const due = () => reader.dueHashes({ tenantId, after: null, limit: 1 }, steering.clock.nowMs())
  await eventually('it is removed', async () => (await due()).length === 0 || undefined)
})

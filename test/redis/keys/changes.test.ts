// Who hears of changed keys through notifications and CLIENT TRACKING. test/valkey compares the events of each command.
import { systemClock } from '../../../src/base/clock.ts'
import type { Timer } from '../../../src/base/clock.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const clock = { ...systemClock }
let node: RedisNode
let token: string
let writer: RedisClient
beforeAll(async () => (node = await RedisNode.start({ clock })))
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  writer = await node.connect(token)
})

const run = (client: RedisClient, lines: string) => client.sendAll(lines.split('; ').map((line) => line.split(' ')))

async function connect(lines: string, key = token): Promise<RedisClient> {
  const client = await node.connect(key)
  expect((await run(client, `HELLO 3; ${lines}`)).filter((one) => one instanceof Error)).toEqual([])
  return client
}

async function restrictedKey(): Promise<string> {
  const body = { name: 'app', permissions: ['read', 'subscribe'], key_prefixes: ['own:', 'end'], topics: ['>'] }
  return ((await node.http.call('public', '/db/api/v1/keys/create', { token, body })).json() as { key: string }).key
}

/** The ends of the messages before the one about the key `end`. Call it once per test, because a later client can hear of that write too. */
async function heardBy({ others, pushes }: RedisClient): Promise<unknown[]> {
  await writer.line('SET end 1')
  const all = (): unknown[] => [...others, ...pushes].flatMap((one) => (one as unknown[]).at(-1))
  await eventually('all have arrived', () => all().includes('end') || undefined)
  return all().slice(0, all().indexOf('end'))
}

/** Adds a listener that takes so long that the node leaves the rest for its next turn. Returns a function that starts that turn. */
async function pauseReportsAtNextWrite(): Promise<() => void> {
  const { authenticator, keyWrites } = node.http.services
  let nextTurn = (): void => {}
  const after = (_delayMs: number, callback: () => void): Timer => {
    Object.assign(clock, systemClock)
    leave()
    nextTurn = callback
    return { cancel: () => {} }
  }
  const leave = keyWrites.listen((await authenticator.authenticate(token)).tenantId, {
    onChanges: () => void Object.assign(clock, { after, monotonicMs: () => Infinity }),
    onMissed: () => {},
  })
  return () => nextTurn()
}

async function subscriber(pattern: string, key = token): Promise<RedisClient> {
  const client = await node.connect(key)
  await client.send('PSUBSCRIBE', pattern)
  return client
}

test('notifications begin with CONFIG SET, include writes over HTTP, and only name keys that the subscriber may read', async () => {
  const [app, stranger] = [await subscriber('*', await restrictedKey()), await node.connect()]
  await run(writer, 'SET own:early 1; CONFIG SET notify-keyspace-events AE; SET secret 1; HSET own:hash a 1')
  await run(stranger, 'CONFIG SET notify-keyspace-events AE; SET own:stranger 1')
  await node.http.call('public', '/db/api/v1/set', { token, body: { key: 'own:http', value: '1' } })

  expect(await heardBy(app)).toEqual(['own:hash', 'own:http'])
})

test('CONFIG SET refuses what it does not do, and a restricted key can only repeat the setting', async () => {
  const replies = [
    ...(await run(
      writer,
      'CONFIG SET notify-keyspace-events KEA; CONFIG SET maxmemory 1; CONFIG SET notify-keyspace-events Km',
    )),
    ...(await run(
      await node.connect(await restrictedKey()),
      'CONFIG SET notify-keyspace-events AKE; CONFIG SET notify-keyspace-events K',
    )),
  ]

  expect(replies.map((one) => one === 'OK')).toEqual([true, false, false, true, false])
  expect(await writer.line('CONFIG GET notify-*')).toEqual(['notify-keyspace-events', 'AKE'])
})

test('evictions are reported, and refused writes are not', async () => {
  const body = { api_key: token, limits: { bytes_in_memory: 1_000 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  const listener = await subscriber('*')
  await run(writer, 'CONFIG SET notify-keyspace-events Ee$; SELECT 1')
  for (const name of ['old', 'new']) await writer.send('SET', name, 'x'.repeat(600))
  await run(writer, `MULTI; SET refused 1; SET large ${'x'.repeat(2_000)}; EXEC`)

  expect(await heardBy(listener)).toEqual(['old', 'old', 'new'])
})

test.each([
  ['ON; GET a; HLEN b; GET end', ['a', 'b']],
  ['ON; EVAL_RO return(redis.call("GET",KEYS[1])) 1 c; GET end', ['c']],
  ['ON OPTIN; CLIENT CACHING YES; GET a; GET b; CLIENT CACHING YES; MULTI; PTTL c; GET end; EXEC; GET b', ['a', 'c']],
  ['ON OPTOUT; CLIENT CACHING NO; GET a; GET b; GET end', ['b']],
  ['ON BCAST PREFIX b PREFIX e', ['b']],
  ['ON; GET a; CLIENT TRACKING OFF; CLIENT TRACKING ON; GET end', []],
])('CLIENT TRACKING %s', async (lines, names) => {
  const reader = await connect(`CLIENT TRACKING ${lines}`)
  await run(writer, 'SET a 1; HSET b f 1; SET c 1; DEL a')

  expect(await heardBy(reader)).toEqual(names)
})

describe.each(['', ' BCAST'])('CLIENT TRACKING ON NOLOOP%s', (mode) => {
  const connectTo = (number: number) =>
    connect(`SELECT ${number}; CLIENT TRACKING ON NOLOOP${mode}; MGET a b h l n end`)

  test.each([0, 1])(
    'leaves out all writes of the client in database %d, and still tracks their keys',
    async (number) => {
      const client = await connectTo(number)
      for (const lines of [
        'SET a 1',
        'INCR n; INCR n; MSET a 2 b 2; EXPIRE a 100',
        'HSET h f 1; RPUSH l x y; BLPOP l 0; DEL b',
        'MULTI; SET a 3; RENAME a b; EXEC',
        'EVAL return(redis.call("SET","a",4)) 0',
      ])
        expect((await run(client, lines)).filter((one) => one instanceof Error)).toEqual([])
      await run(writer, `SELECT ${number}; SET n 1`)

      expect(await heardBy(client)).toEqual(['n'])
    },
  )

  test('also leaves them out if the node reports them after the next write has begun', async () => {
    const client = await connectTo(0)
    const feed = node.http.services.keyWrites
    const late: Parameters<typeof feed.onApplied>[] = []
    Object.assign(feed, { onApplied: (...args: (typeof late)[0]) => late.push(args), hasWaiting: () => true })
    for (const line of ['SET a 1', 'SET b 1']) await client.line(line)
    for (const name of ['onApplied', 'hasWaiting']) Reflect.deleteProperty(feed, name)
    for (const args of late) feed.onApplied(...args)

    expect([late.length > 0, await heardBy(client)]).toEqual([true, []])
  })

  test.each(['SET a 1', 'SET a 2 NX', 'HINCRBY h f 1'])(
    'reports the write of another client to the same key, even in the same commit as %s',
    async (line) => {
      if (line.endsWith('NX')) await writer.line('SET a 1')
      const other = await connect('CLIENT TRACKING ON NOLOOP')
      const client = await connectTo(0)
      await Promise.all([client.line(line), other.line(line.replace(' NX', ''))])

      expect(await heardBy(client)).toEqual([line.split(' ')[1]])
    },
  )

  test('reports that a key had expired when the client wrote it', async () => {
    const client = await connectTo(0)
    await client.line('SET a 1 PX 1')
    await eventually('it has expired', async () => (await writer.line('EXISTS a')) === 0 || undefined)
    await client.line('APPEND a 2')

    expect(await heardBy(client)).toContain('a')
  })
})

test('a client that begins to track while the node reports an earlier write hears of that one too, and misses no later one', async () => {
  const other = await connect('CLIENT TRACKING ON NOLOOP')
  const resume = await pauseReportsAtNextWrite()
  await writer.line('SET earlier 1')
  const client = await connect('CLIENT TRACKING ON NOLOOP BCAST')
  await Promise.all([client, other].map((one) => one.line('HINCRBY h f 1')))
  await client.line('SET own 1')
  expect(client.pushes).toEqual([])
  resume()

  expect(await heardBy(client)).toEqual(['earlier', 'h'])
})

test('the reply to a write waits until its invalidation has been sent, also behind earlier ones', async () => {
  const client = await connect('CLIENT TRACKING ON; GET a')
  const resume = await pauseReportsAtNextWrite()
  await writer.line('SET earlier 1')
  const pushesAtReply = client.line('SET a 1').then(() => [...client.pushes])
  await eventually('it is stored', async () => (await writer.line('GET a')) ?? undefined)
  resume()

  expect(await pushesAtReply).toEqual([['invalidate', ['a']]])
})

test.each(['', '; BLPOP empty 0'])(
  'a key that a pipeline reads and then writes is invalidated in the same chunk as the replies%s',
  async (rest) => {
    const client = await connect('SET a old; CLIENT TRACKING ON')
    const chunks: string[] = []
    client.socket.on('data', (chunk) => chunks.push(String(chunk)))
    void run(client, `GET a; SET a new${rest}`)

    const chunk = await eventually('the replies arrive', () => chunks.find((one) => one.includes('+OK')))
    expect(chunk).toMatch(/old\r\n\+OK\r\n>2\r\n\$10\r\ninvalidate\r\n\*1\r\n\$1\r\na\r\n/)
  },
)

test('a key that expires or is flushed is invalidated', async () => {
  const reader = await connect('SET a 1; CLIENT TRACKING ON BCAST')
  await writer.line('SET b 1 PX 1')
  node.http.services.purgeDriver.start()
  await eventually('it has expired', () => reader.pushes[1])
  await node.http.services.purgeDriver.stop()
  await writer.line('FLUSHALL')

  expect(await heardBy(reader)).toEqual(['b', 'b', 'a'])
})

test('a restricted key only hears of keys that it may read, and cannot end other connections', async () => {
  const key = await restrictedKey()
  const all = [
    await connect('CLIENT TRACKING ON BCAST', key),
    await connect('CLIENT TRACKING ON; EVAL_RO return 3 secret own:a end', key),
  ]
  await writer.line('MSET secret 1 own:a 1')

  for (const reader of all) expect(await heardBy(reader)).toEqual(['own:a'])
  expect(await all[0]!.line('CLIENT KILL TYPE normal')).toBeInstanceOf(Error)
})

test('a blocked client gets invalidations, and with BCAST forgets everything after a snapshot', async () => {
  const reader = await connect('CLIENT TRACKING ON BCAST')
  void reader.line('BLPOP jobs 0')
  await eventually('it blocks', () => node.http.services.waiters.count || undefined)
  node.http.services.keyWrites.onApplied('value', [{ type: 'installed', index: 1 }])

  expect(await heardBy(reader)).toEqual([null])
})

test('a key is invalidated if there is no room to track it', async () => {
  const { keys } = node.http.services.memory
  const others = keys.begin(null)
  others.force(keys.totalBytesMax)
  const reader = await connect('CLIENT TRACKING ON; GET a')
  others.release()

  expect(await eventually('it has arrived', () => reader.pushes[0])).toEqual(['invalidate', null])
})

test('SORT cannot reach other keys through a pattern', async () => {
  await run(writer, 'SET secret 1; RPUSH own:list secret')

  expect(await (await node.connect(await restrictedKey())).line('SORT_RO own:list BY none GET *')).toBeInstanceOf(Error)
})

test('a RESP2 connection is closed when the target of its invalidations is gone', async () => {
  const reader = await node.connect(token)
  expect(await reader.send('CLIENT', 'TRACKING', 'ON', 'REDIRECT', (await writer.line('CLIENT ID')) as number)).toBe(
    'OK',
  )
  writer.close()

  await reader.ended()
})

test.each([
  ['cache', '__keyevent@0__:*', '__keyevent@1__:*'],
  ['value', '__keyevent@1__:*', '__keyevent@0__:*'],
] as const)(
  'a new copy of the %s space disconnects all who could have heard of it, even if it is empty',
  async (space, other, own) => {
    await writer.line('CONFIG SET notify-keyspace-events AE')
    const spared = [await subscriber(other), await subscriber('news.*')]
    const patterns = [own, '__keyevent@*__:set', '__keyevent@[01]__:set', '__key*', '*']
    const affected = await Promise.all(patterns.map((one) => subscriber(one)))
    node.http.services.keyNotices.onApplied(space, [{ type: 'installed', index: 1 }])

    for (const one of affected) await one.ended()
    for (const one of spared) expect(await one.line('PING')).toEqual(['pong', ''])
  },
)

test('a restricted key does not learn names from the subscriptions or the redirections of others', async () => {
  const [key, target] = [await restrictedKey(), await node.connect(token)]
  await connect(`CLIENT TRACKING ON BCAST REDIRECT ${(await target.line('CLIENT ID')) as number}`)
  await run(writer, 'SUBSCRIBE __keyspace@0__:secret; SUBSCRIBE __keyspace@0__:own:a')

  expect(await run(target, `AUTH ${key}; PUBSUB CHANNELS`)).toEqual(['OK', ['__keyspace@0__:own:a']])
  await target.ended()
})

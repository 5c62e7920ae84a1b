// To Redis clients, three nodes look like one server: notifications, invalidations and lists of clients reach across them.
import { connect as connectClient } from '../../../src/client/index.ts'
import { openSocket } from '../../support/connections/event-client.ts'
import { RedisClient } from '../../support/connections/redis-client.ts'
import type { Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
let key: string
beforeAll(async () => (cluster = await ProcessCluster.running(3, { hasRedis: true })))
afterAll(() => cluster.destroy())
beforeEach(async () => (key = await cluster.createKey()))

async function connect(nodeId: string, ...lines: readonly string[]): Promise<RedisClient> {
  const client = await RedisClient.open(cluster.node(nodeId).redisPort, key)
  for (const line of lines) expect(await client.line(line)).not.toBeInstanceOf(Error)
  return client
}
const until = (isDone: () => boolean) => eventually('the messages have arrived', () => isDone() || undefined)
const lastOf = (message: Reply): string | undefined => (message as string[]).at(-1)

test.each([0, 1])(
  'in database %d, each node reports every event in order, also for a large command',
  async (number) => {
    const writer = await connect('node1', 'CONFIG SET notify-keyspace-events KA', `SELECT ${number}`, 'SET ready 1')
    const listeners = await Promise.all(
      cluster.nodeIds.map((id) => connect(id, `SELECT ${number}`, 'GET ready', 'PSUBSCRIBE __keyspace@*__:k*')),
    )
    await writer.sendAll(['SET k 1', 'SET k 1', 'DEL k', 'RPUSH k a', 'LPOP k'].map((line) => line.split(' ')))
    await writer.send('EVAL', "for n = 1, 5000 do redis.call('SADD', 'k' .. n, 1) end", 0)
    await writer.line('SET k 1 PX 1')

    for (const { others } of listeners) {
      await until(() => others.map(lastOf).includes('expired'))
      expect(others.map(lastOf).join(' ')).toBe(`set set del rpush lpop del ${'sadd '.repeat(5_000)}set expire expired`)
    }
  },
)

test.each([0, 1])('in database %d, a cache in a client never keeps an old value', async (number) => {
  const writer = await connect('node0', `SELECT ${number}`)
  const reader = await connect('node2', `SELECT ${number}`, 'HELLO 3', 'CLIENT TRACKING ON')
  let received = ''
  reader.socket.on('data', (chunk: Buffer) => (received += String(chunk)))
  for (let round = 0; round < 100; round += 1) {
    const [, seen] = await Promise.all([writer.send('SET', 'k', `value${round}`), reader.line('GET k')])
    if (seen !== `value${round}`) await until(() => received.lastIndexOf('invalidate') > received.lastIndexOf('value'))
  }
})

test.each([0, 1])('in database %d, NOLOOP only leaves out the writes of the client itself', async (number) => {
  const clients = await Promise.all(
    cluster.nodeIds.map((id) => connect(id, `SELECT ${number}`, 'HELLO 3', 'CLIENT TRACKING ON BCAST NOLOOP')),
  )
  const writer = await connect('node0', `SELECT ${number}`)
  const rounds = Array.from({ length: 30 }, (_, round) => round)
  for (const round of rounds) {
    const writes = clients.map((one, at) =>
      one.sendAll([`own${at}`, `own${at}`, `shared${round}`].map((name) => ['INCR', name])),
    )
    await Promise.all(writes)
    await Promise.all(clients.flatMap((one, at) => [writer, one].map((who) => who.send('INCR', `both${round}-${at}`))))
  }
  await writer.line('SET end 1')

  for (const [at, { pushes }] of clients.entries()) {
    const names = () => pushes.flatMap((one) => (one as string[][])[1])
    await until(() => names().includes('end'))
    expect(names()).not.toContain(`own${at}`)
    expect(names()).toEqual(expect.arrayContaining(rounds.flatMap((round) => [`shared${round}`, `both${round}-${at}`])))
  }
})

test('INFO counts an expired key and a channel once, whichever node is asked', async () => {
  await connect('node1', 'SET a 1 PX 1', 'SELECT 1', 'SET b 1 PX 1', 'SET c 1 PX 1')
  for (const id of cluster.nodeIds) await connect(id, 'SUBSCRIBE news')
  for (const id of cluster.nodeIds) {
    const asking = await connect(id)
    const isCounted = async () => /expired_keys:3\r[^]*pubsub_channels:1\r/.test((await asking.line('INFO')) as string)
    await eventually(`${id} has counted them`, async () => (await isCounted()) || undefined)
  }
})

test('PUBSUB counts the WebSockets of all nodes, for few names and for many', async () => {
  const path = '/db/api/v1/events/subscribe?topic=m1&topic=m.*'
  const options = { headers: { Authorization: key } }
  const sockets = await Promise.all(['node1', 'node2'].map((id) => openSocket(cluster.publicUrl(id) + path, options)))
  const asking = await connect('node0')
  expect(await asking.line('INFO stats')).toContain('pubsub_channels:1\r\npubsub_patterns:1\r\n')
  await connect('node0', 'SUBSCRIBE m1')
  expect(await asking.line('PUBSUB NUMSUB m1 m2 m1')).toEqual(['m1', 3, 'm2', 0, 'm1', 3])
  const long = Array.from({ length: 300 }, (_, at) => String(at).padEnd(1_000, 'x'))
  expect(await asking.send('PUBSUB', 'NUMSUB', 'm1', ...long)).toEqual(['m1', 3, ...long.flatMap((name) => [name, 0])])
  expect([await asking.line('PUBSUB CHANNELS'), await asking.line('PUBSUB NUMPAT')]).toEqual([['m1'], 1])
  await Promise.all(sockets.map((socket) => socket.close()))
})

test('CLIENT, INFO and PUBSUB cover all nodes, but no other tenant', async () => {
  const [asking, worker] = [await connect('node0'), await connect('node1', 'CLIENT SETNAME worker')]
  const id = (await worker.line('CLIENT ID')) as number
  for (const nodeId of ['node1', 'node2']) await connect(nodeId, 'PSUBSCRIBE a*', 'SSUBSCRIBE shard')
  const popped = worker.line('BLPOP jobs 0')
  const info = async () => (await asking.line('INFO all')) as string
  await eventually(
    'it blocks',
    async () =>
      /blocked_clients:1\r\nconnected_clients:4\r[^]*cmdstat_psubscribe:calls=2,/.test(await info()) || undefined,
  )

  expect(await asking.send('CLIENT', 'LIST', 'ID', id)).toMatch(
    /^id=\d+ addr=127.0.0.1:\d+ .*name=worker .*flags=b .*cmd=blpop .*\n$/,
  )
  expect(await asking.line('CLIENT LIST FLAGS b NOT-TYPE pubsub IP 127.0.0.1 DB 0')).toMatch(/^.* name=worker .*\n$/)
  for (const filter of ['MAXAGE 1000', 'IDLE 1000', 'NOT-DB 0', `NAME worker NOT-ID 1 ${id}`])
    expect(await asking.line(`CLIENT KILL ${filter}`)).toBe(0)
  expect(await asking.line('PUBSUB NUMPAT')).toBe(1)
  expect(await asking.line('PUBSUB SHARDNUMSUB shard')).toEqual(['shard', 2])
  const stranger = await cluster.redisConnection('node0')
  expect(await stranger.send('CLIENT', 'KILL', 'ID', id)).toBe(0)
  expect(await stranger.send('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id)).toBeInstanceOf(Error)
  expect([await asking.send('CLIENT', 'UNBLOCK', id), await popped]).toEqual([1, null])
  expect(await asking.line('CLIENT KILL TYPE normal')).toBe(1)
  await worker.ended()
})

test('MONITOR and the activity cover all nodes', async () => {
  const monitor = await connect('node0', 'MONITOR')
  for (const id of cluster.nodeIds) await connect(id, `SET hot ${id}`)
  const setsOf = () => (monitor.others as string[]).flatMap((line) => /"SET" "hot" "(.*)"/.exec(line)?.[1] ?? [])
  await until(() => setsOf().length >= cluster.nodeIds.length)
  const insi = connectClient(cluster.publicUrl('node1'), key)
  const [{ clients, silentNodes }, { keys }] = [await insi.activity.clients(), await insi.activity.hotKeys()]
  insi.close()

  expect(setsOf().toSorted()).toEqual(cluster.nodeIds)
  expect([clients.map(({ node }) => node).toSorted(), silentNodes]).toEqual([['node0', ...cluster.nodeIds], []])
  expect(keys).toMatchObject([{ key: 'hot', readsPerSecond: 0 }])
})

test('MONITOR shows the calls of a script once, whichever node it came through', async () => {
  const monitor = await connect('node0', 'MONITOR')
  for (const id of cluster.nodeIds) await connect(id, `EVAL redis.call('SET','by',ARGV[1]) 0 ${id}`, 'ECHO end')
  const lines = monitor.others as string[]
  await until(() => lines.filter((line) => line.endsWith('"end"')).length === cluster.nodeIds.length)

  const senders = lines.flatMap((line) => /\[0 lua\] "SET" "by" "(.*)"/.exec(line)?.[1] ?? [])
  expect(senders.toSorted()).toEqual(cluster.nodeIds)
})

test('invalidations are redirected to another node, which has its client forget everything when their node dies', async () => {
  const target = await connect('node0')
  const reader = await connect(
    'node1',
    `CLIENT TRACKING ON REDIRECT ${(await target.line('CLIENT ID')) as number}`,
    'MGET a b',
  )
  await target.line('SUBSCRIBE __redis__:invalidate')
  await reader.line('SET a 1')
  await until(() => target.others.length > 0)
  await cluster.kill('node1')
  await until(() => target.others.length > 1)

  expect(target.others.map(lastOf)).toEqual([['a'], null])
})

// Redis clients that move on to another node when theirs is killed.
import { Redis } from 'ioredis'
import { eventually } from '../support/eventually.ts'
import { freePorts } from '../support/connections/ports.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import type { ClusterLayout } from '../support/nodes/process-cluster.ts'

const WRITERS = 4
/** Like rate limiters, which read and write in the same script. */
const COUNT_SCRIPT = `
  local count = tonumber(redis.call('GET', KEYS[1]) or 0) + 1
  redis.call('SET', KEYS[1], count)
  return count`

let cluster: ProcessCluster
let ports: readonly number[]
let key: string
const clients: Redis[] = []

const render = ({ home, nodes, secret }: ClusterLayout): string => {
  const bindings = nodes.map(({ id, privatePort, publicPort, raftPort }, at) => {
    const numbers = { publicBinding: publicPort, privateBinding: privatePort, raftBinding: raftPort }
    const all = Object.entries({ ...numbers, redisBinding: ports[at] ?? 0 })
    return `  ${id}: { ${all.map(([name, port]) => `${name}: '127.0.0.1:${port}'`).join(', ')} }\n`
  })
  return `instanceSecret: ${secret}\ndefaultLeader: node0\ninsiHome: ${home}/data\nnodes:\n${bindings.join('')}`
}

/** Connects to one node after the other until it finds one that is running. */
function connect(first: number): Redis {
  let at = first
  const client: Redis = new Redis({
    host: '127.0.0.1',
    port: ports[at % ports.length] ?? 0,
    password: key,
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    retryStrategy: () => {
      at += 1
      client.options.port = ports[at % ports.length] ?? 0
      return 50
    },
  })
  client.on('error', () => {})
  clients.push(client)
  return client
}

/** Whether the key is missing or has an older version. Only a read that fails says nothing about it. */
function isOutdated(reader: Redis, name: string, version: number): Promise<boolean> {
  return reader.get(name).then(
    (read) => !(Number(read) >= version),
    () => false,
  )
}

beforeAll(async () => {
  ports = await freePorts(3)
  cluster = await ProcessCluster.create({ nodeCount: 3, render })
  cluster.startAll()
  await cluster.ready()
  key = await cluster.createKey()
})
afterAll(async () => {
  for (const client of clients) client.disconnect()
  await cluster.destroy()
})

test('the check for outdated reads notices an old value and a lost key', async () => {
  const client = connect(0)
  await client.set('checked', 2)
  expect([await isOutdated(client, 'checked', 2), await isOutdated(client, 'checked', 3)]).toEqual([false, true])
  await client.del('checked')
  expect(await isOutdated(client, 'checked', 2)).toBe(true)
})

test('no acknowledged write is lost, and no read is outdated, while nodes are killed', async () => {
  const load = { isRunning: true, acknowledged: 0, unknown: 0 }
  const scripts = { acknowledged: 0, unknown: 0 }
  const outdated: string[] = []
  const sessions = Array.from({ length: WRITERS }, async (_, id) => {
    const [writer, reader] = [connect(id), connect(id + 1)]
    let acknowledged = 0
    for (let version = 1; load.isRunning; version++) {
      const written = await writer.set(`session:${id}`, version, 'EX', 3_600).catch(() => null)
      if (written === 'OK') acknowledged = version
      if (await isOutdated(reader, `session:${id}`, acknowledged)) outdated.push(`session:${id} after ${acknowledged}`)
      const scripted = await writer.eval(COUNT_SCRIPT, 1, 'scripted').catch(() => null)
      scripts[scripted === null ? 'unknown' : 'acknowledged'] += 1
      load.unknown += 1
      const count = await writer.incr('counter').catch(() => null)
      if (count === null) continue
      load.unknown -= 1
      load.acknowledged += 1
    }
    expect(Number(await reader.get(`session:${id}`))).toBeGreaterThanOrEqual(acknowledged)
  })
  const received = new Set<string>()
  const subscriber = connect(0)
  subscriber.on('pmessage', (_pattern, _channel, message: string) => received.add(message))
  await subscriber.psubscribe('news:*')
  for (const nodeId of cluster.nodeIds) {
    const goal = load.acknowledged + 50
    await eventually('the clients go on', () => load.acknowledged > goal || undefined)
    await cluster.kill(nodeId)
    const next = load.acknowledged + 50
    await eventually('the clients go on without the node', () => load.acknowledged > next || undefined)
    cluster.start(nodeId)
    await cluster.ready()
  }
  load.isRunning = false
  await Promise.all(sessions)
  expect(outdated).toEqual([])
  const count = Number(await connect(0).get('counter'))
  expect(count).toBeGreaterThanOrEqual(load.acknowledged)
  expect(count).toBeLessThanOrEqual(load.acknowledged + load.unknown)
  const scriptedCount = Number(await connect(0).get('scripted'))
  expect(scriptedCount).toBeGreaterThanOrEqual(scripts.acknowledged)
  expect(scriptedCount).toBeLessThanOrEqual(scripts.acknowledged + scripts.unknown)
  await eventually('the subscriber receives messages again', async () => {
    await connect(1).publish('news:a', 'hello')
    return received.has('hello') || undefined
  })
})

test('a SCAN can continue on another node, and PUBSUB counts the subscribers of all nodes', async () => {
  const nodes = [connect(0), connect(1), connect(2)] as const
  const keys = Array.from({ length: 1_000 }, (_, at) => `key:${at}`)
  await nodes[0].mset(keys.flatMap((one) => [one, 1]))
  const found: string[] = []
  let cursor = '0'
  let at = 0
  do {
    const [next, page] = await (nodes[at % 3] ?? nodes[0]).scan(cursor, 'MATCH', 'key:*')
    found.push(...page)
    cursor = next
    at += 1
  } while (cursor !== '0')
  expect([found.length, new Set(found)]).toEqual([1_000, new Set(keys)])
  for (const first of [0, 1]) await connect(first).subscribe('room')
  for (const node of nodes) expect(await node.pubsub('NUMSUB', 'room')).toEqual(['room', 2])
})

// Large commands and a large cache together fit into the chart's pod.
import { readFile, writeFile } from 'node:fs/promises'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { RedisClient } from '../../support/connections/redis-client.ts'

const POD_MIB = 2_048
/** As in the image. */
const ENVIRONMENT = {
  NODE_OPTIONS: '--max-old-space-size=1228',
  MALLOC_MMAP_THRESHOLD_: '262144',
  MALLOC_TRIM_THRESHOLD_: '16777216',
  MALLOC_ARENA_MAX: '2',
}
const STEP = 1_000

let cluster: ProcessCluster
let clients: RedisClient[]
beforeEach(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1, hasRedis: true, electionTimeout: '3s', needsDisk: true })
  clients = []
  cluster.start('node0', ENVIRONMENT)
  await cluster.ready()
})
afterEach(async () => {
  for (const client of clients) client.close()
  await cluster.destroy()
})

async function tenant(): Promise<RedisClient> {
  const client = await RedisClient.open(cluster.node('node0').redisPort, await cluster.createKey())
  clients.push(client)
  return client
}

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))

async function fillCache(count: number): Promise<void> {
  const client = await tenant()
  await client.send('SELECT', 1)
  for (let from = 0; from < count; from += STEP)
    await client.sendAll(times(STEP, (at) => ['SET', `page${from + at}`, 'x'.repeat(1_000), 'EX', 3_600]))
}

/** Each resolves with a function that sends one large command. */
const LOADS = {
  async manyKeys() {
    const client = await tenant()
    const script = "local v = string.rep('x', 300) for i = 1, 250000 do redis.call('SET', 'k' .. i, v) end return 1"
    return async () => expect(await client.send('EVAL', script, 0)).toBe(1)
  },
  async longValues() {
    const client = await tenant()
    for (let at = 1; at <= 2_000; at += 1) await client.send('SET', `k${at}`, 'x'.repeat(100_000))
    const script = "for i = 1, 2000 do redis.call('SETRANGE', 'k' .. i, 5, 'y') end return 1"
    return async () => expect(await client.send('EVAL', script, 0)).toBe(1)
  },
  async largeHash() {
    const client = await tenant()
    for (let from = 0; from < 64_000; from += STEP)
      await client.send('HSET', 'hash', ...times(STEP, (at) => [`f${from + at}`, 'x'.repeat(1_000)]).flat())
    return async () => expect(((await client.send('HGETALL', 'hash')) as unknown[]).length).toBe(128_000)
  },
  async largeValue() {
    const client = await tenant()
    return async () => expect(await client.send('SET', 'value', Buffer.alloc(32 * 2 ** 20))).toBe('OK')
  },
}

/** The node's resident memory in MiB while `work` runs: all of it, and the part that the kernel cannot take back. */
async function peaksDuring(work: () => Promise<unknown>): Promise<{ resident: number; anonymous: number }> {
  const directory = `/proc/${cluster.process('node0')?.pid}`
  const mibOf = async (name: string): Promise<number> =>
    Math.round(Number(new RegExp(`${name}:\\s+(\\d+)`).exec(await readFile(`${directory}/status`, 'utf8'))?.[1]) / 1024)
  await writeFile(`${directory}/clear_refs`, '5')
  const before = await mibOf('RssAnon')
  let anonymous = before
  const sampling = setInterval(() => void mibOf('RssAnon').then((mib) => (anonymous = Math.max(anonymous, mib))), 20)
  await work().finally(() => clearInterval(sampling))
  const peaks = { resident: await mibOf('VmHWM'), anonymous }
  process.stderr.write(`MiB of memory: ${JSON.stringify({ before, ...peaks, after: await mibOf('RssAnon') })}\n`)
  return peaks
}

test('six tenants send large commands at once, and all succeed', async () => {
  await fillCache(200_000)
  const { largeHash, largeValue, longValues, manyKeys } = LOADS
  const commands: (() => Promise<void>)[] = []
  for (const load of [manyKeys, longValues, largeHash, largeHash, largeValue, largeValue]) commands.push(await load())
  const { anonymous } = await peaksDuring(() => Promise.all(commands.map((send) => send())))
  expect(anonymous).toBeLessThan(0.85 * POD_MIB)
})

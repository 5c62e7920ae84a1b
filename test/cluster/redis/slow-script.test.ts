// One slow script holds up many commands. Whichever node it came through, the tenant learns that it is the cause.
import { hash } from 'node:crypto'
import { Queue } from 'bullmq'
import { connect } from '../../../src/client/index.ts'
import { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { run } from '../../unit/cli/run.ts'

const SCRIPT = "-- Add up the report\nfor at = 1, tonumber(ARGV[1]) do end return redis.call('INCR', KEYS[1])"
const SHA = hash('sha1', SCRIPT)
const WAITER_COUNT = 150
const SCRIPT_MS = 1_000

let cluster: ProcessCluster
let follower: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  const leader = await cluster.leader()
  follower = cluster.nodeIds.find((id) => id !== leader) ?? ''
})
afterAll(() => cluster.destroy())

/** The number of steps for which the script takes about SCRIPT_MS on this machine. Another tenant finds that out. */
async function stepCountForScript(): Promise<number> {
  const client = await RedisClient.open(cluster.node(follower).redisPort, await cluster.createKey())
  await client.send('EVAL', SCRIPT, 1, 'report', 1)
  const timeMs = async (stepCount: number): Promise<number> => {
    const startMs = performance.now()
    await client.send('EVAL', SCRIPT, 1, 'report', stepCount)
    return performance.now() - startMs
  }
  for (let stepCount = 1e6; ; stepCount *= 2) {
    // A single pause of a busy machine would make the script far too short.
    const tookMs = Math.min(await timeMs(stepCount), await timeMs(stepCount), await timeMs(stepCount))
    if (tookMs > SCRIPT_MS / 4) return Math.round((stepCount * SCRIPT_MS) / tookMs)
  }
}

test.each(['Redis', 'HTTP'])(
  'a script that came over %s is named before the commands that waited',
  async (protocol) => {
    const [key, stepCount] = await Promise.all([cluster.createKey(), stepCountForScript()])
    const port = cluster.node(follower).redisPort
    const insi = connect(cluster.publicUrl(follower), key)
    const queue = new Queue('emails', { connection: { host: '127.0.0.1', port, password: key } })
    const open = () => RedisClient.open(port, key)
    const [sender, waiters] = await Promise.all([open(), Promise.all(Array.from({ length: WAITER_COUNT }, open))])
    try {
      await queue.add('first', {})
      const command = ['EVAL', SCRIPT, 1, 'report', stepCount] as const
      const script = protocol === 'HTTP' ? insi.redis([...command]) : sender.send(...command)
      await eventually('the script has arrived', async () =>
        JSON.stringify(await waiters[0]?.send('SCRIPT', 'EXISTS', SHA)) === '[1]' ? true : undefined,
      )
      const jobs = Array.from({ length: 10 }, () => queue.add('next', {}))
      await Promise.all([script, ...jobs, ...waiters.map((one) => one.line('LPUSH views 1'))])

      const { groups } = await insi.activity.slow()
      const [cause] = groups
      const pushes = groups.find(({ example }) => example.command === 'LPUSH')
      expect(cause).toMatchObject({
        count: 1,
        example: { script: SHA, scriptName: 'Add up the report', node: follower },
      })
      expect(cause?.totalRunningMs).toBeGreaterThan(2 * (pushes?.totalRunningMs ?? Infinity))
      expect(pushes?.count).toBe(WAITER_COUNT)
      expect(pushes?.longestWaitingMs).toBeGreaterThan(pushes?.longestRunningMs ?? Infinity)
      const elsewhere = connect(cluster.publicUrl(cluster.nodeIds.find((one) => one !== follower) ?? ''), key)
      const { latency, slow } = (await elsewhere.limits.report().finally(() => elsewhere.close())).report
      expect(slow[0]?.example.script).toBe(SHA)
      expect(latency.requests).toBeGreaterThan(WAITER_COUNT)
      expect(JSON.stringify(await sender.line('SLOWLOG GET -1'))).toContain(SHA)
      const address = new URL(cluster.publicUrl('node0')).host
      const { stdout } = await run(
        ['activity', 'slow'],
        { INSI_PUBLIC_ADDRESS: address, INSI_API_KEY: key },
        { columns: 200 },
      )
      expect(stdout.split('\n')[2]).toMatch(/EVAL +\w{8} Add up the report +report/)
    } finally {
      for (const one of [insi, sender, ...waiters]) one.close()
      await queue.close()
    }
  },
)

// BullMQ, Celery and Sidekiq on three nodes with the default limits. For more kills, set LEADER_KILLS.
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq'
import type { Job } from 'bullmq'
import { Redis } from 'ioredis'
import { eventually } from '../support/eventually.ts'
import type { ExampleProgram } from '../support/examples/example-program.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { fileOf, packagesOf, starterFor } from './programs.ts'

const KILL_COUNT = Number(process.env['LEADER_KILLS'] ?? 2)
/** The node of all producers and workers. */
const HOME = 'node0'

let cluster: ProcessCluster
/** Each framework has its own tenant. */
let urls: Record<'bullmq' | 'celery' | 'sidekiq', string>
let workers: readonly ExampleProgram[] = []
let start: ReturnType<typeof starterFor>

const celery = (task: string) => start(urls.celery, 'python3', '-m', 'celery_jobs', task)
const sidekiq = (task: string) => start(urls.sidekiq, 'ruby', fileOf('sidekiq-jobs.rb'), task)

beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  const urlOf = async (name: string) =>
    `redis://:${await cluster.createKey(name)}@127.0.0.1:${cluster.node(HOME).redisPort}/0`
  urls = { bullmq: await urlOf('bullmq'), celery: await urlOf('celery'), sidekiq: await urlOf('sidekiq') }
  start = starterFor(packagesOf())
  workers = [
    start(urls.celery, 'python3', '-m', 'celery', '--app', 'celery_jobs', 'worker', '--concurrency', '2'),
    start(urls.sidekiq, 'sidekiq', '--require', fileOf('sidekiq-jobs.rb')),
  ]
})
afterAll(async () => {
  for (const worker of workers) await worker.kill()
  await cluster.destroy()
})

/** Closes something of BullMQ at the end of the block. */
const closing = <One extends { close(): Promise<void> }>(one: One): One & AsyncDisposable =>
  Object.assign(one, { [Symbol.asyncDispose]: () => one.close() })

describe('results, delays, retries and failures', () => {
  test('in BullMQ', async () => {
    const options = { connection: { url: urls.bullmq } }
    const work = async (job: Job<number>): Promise<number> => {
      if (job.name === 'sum') return Object.values(await job.getChildrenValues<number>()).reduce((a, b) => a + b)
      if (job.name === 'fail' && job.attemptsMade < job.data) throw new Error('broken')
      return 2 * job.data
    }
    await using queue = closing(new Queue('features', options))
    await using flows = closing(new FlowProducer(options))
    // From the first event, in case a job is done before this has started to read.
    await using events = closing(new QueueEvents('features', { ...options, lastEventId: '0' }))
    await using _worker = closing(new Worker('features', work, options))
    const run = async (...job: Parameters<typeof queue.add>) => (await queue.add(...job)).waitUntilFinished(events)
    expect(await run('double', 1)).toBe(2)
    expect(await run('double', 2, { delay: 500 })).toBe(4)
    expect(await run('fail', 2, { attempts: 3, backoff: 100 })).toBe(4)
    await expect(run('fail', 3, { attempts: 3 })).rejects.toThrow('broken')
    const children = [1, 2].map((data) => ({ name: 'double', queueName: 'features', data }))
    const { job } = await flows.add({ name: 'sum', queueName: 'features', children })
    expect(await job.waitUntilFinished(events)).toBe(6)
    expect(await queue.getJobCounts()).toMatchObject({ completed: 6, failed: 1, active: 0, waiting: 0, delayed: 0 })
    expect(await queue.getWorkers()).toHaveLength(1)
  })

  test('in Celery', async () => {
    await using producer = celery('features')
    expect(await producer.ended()).toBe("result: 2\ndelayed: 4\nchord: 12\nretries: 2\nfailure: ValueError('broken')\n")
  })

  test('in Sidekiq', async () => {
    await using producer = sidekiq('features')
    expect(await producer.ended()).toBe(
      'result: 1\ndelayed: 2\nfailure: broken after 1 retry\nkept: Broken\nworkers: 1\n',
    )
  })
})

/** Runs one batch of ten numbers after the other, until the end of the block. Prints what the producers in other languages print. */
function batches(
  run: (numbers: number[], until: (isReached: () => boolean) => Promise<unknown>) => Promise<void>,
): { readonly output: string } & AsyncDisposable {
  const load = { output: '', isRunning: true, [Symbol.asyncDispose]: async () => void (load.isRunning = false) }
  const until = (isReached: () => boolean) =>
    eventually('the worker keeps up', () => !load.isRunning || isReached() || undefined)
  const repeat = async (): Promise<void> => {
    for (let first = 0; load.isRunning; first += 10) {
      await run(
        Array.from({ length: 10 }, (_, at) => first + at),
        until,
      )
      load.output += 'done\n'
    }
  }
  repeat().catch((error: unknown) => (load.output += String(error)))
  return load
}

/** Waits until each producer has finished its current batch and another one. */
async function progress(producers: Record<string, { readonly output: string }>): Promise<void> {
  const checks = Object.entries(producers).map(async ([name, producer]) => {
    const goal = producer.output.length + 2 * 'done\n'.length
    const isReached = () => producer.output.length >= goal || undefined
    await eventually(`${name} finishes its jobs`, isReached)
    expect(`${name}: ${producer.output.replaceAll('done\n', '')}`).toBe(`${name}: `)
  })
  await Promise.all(checks)
}

/** Returns the leader, after moving the leadership away from HOME if it is there. */
const otherLeader = (): Promise<string> =>
  eventually('another node leads', async () => {
    const leader = await cluster.leader()
    if (leader !== HOME) return leader
    await cluster.insic('--root', 'cluster', 'transfer', 'node1')
    return undefined
  })

test('while leaders are killed, no job is lost, and each element is popped once and in order', async () => {
  using clients = new DisposableStack()
  const connect = () => clients.adopt(new Redis(urls.bullmq), (client) => client.disconnect())
  const popping = (push: (to: Redis, number: number) => Promise<unknown>, pop: (from: Redis) => Promise<unknown>) => {
    const [producer, consumer] = [connect(), connect()]
    return batches(async (numbers) => {
      const popped: number[] = []
      const pushAll = async () => {
        for (const number of numbers) await push(producer, number)
      }
      const popAll = async () => {
        while (popped.length < numbers.length) popped.push(Number(await pop(consumer)))
      }
      await Promise.all([popAll(), pushAll()])
      expect(popped).toEqual(numbers)
    })
  }
  await using list = popping(
    (to, number) => to.lpush('list', number),
    async (from) => (await from.brpop('list', 0))?.[1],
  )
  await using sortedSet = popping(
    (to, number) => to.zadd('sorted', number, number),
    async (from) => (await from.bzpopmin('sorted', 0))?.[1],
  )

  const options = { connection: { url: urls.bullmq } }
  const done: number[] = []
  await using queue = closing(new Queue<number>('leaders', options))
  const work = async (job: Job<number>) => done.push(job.data)
  await using _worker = closing(new Worker('leaders', work, { ...options, concurrency: 5 }))
  await using bullmq = batches(async (numbers, until) => {
    for (const number of numbers) await queue.add('job', number)
    await until(() => done.length >= numbers.length)
    expect(done.splice(0).toSorted((a, b) => a - b)).toEqual(numbers)
  })
  await using celeryLoad = celery('load')
  await using sidekiqLoad = sidekiq('load')

  const producers = { list, sortedSet, bullmq, celeryLoad, sidekiqLoad }
  await progress(producers)
  for (let round = 0; round < KILL_COUNT; round += 1) {
    const leader = await otherLeader()
    await cluster.kill(leader)
    await progress(producers)
    cluster.start(leader)
    await cluster.ready()
  }
})

test('BullMQ loses no acknowledged job, whichever node is killed', async () => {
  for (const worker of workers) await worker.kill()
  const options = { connection: { url: urls.bullmq, retryStrategy: () => 100 } }
  // A job whose reply was lost stays active until its lock expires. By default, that takes up to a minute.
  const stalling = { lockDuration: 2_000, stalledInterval: 1_000, maxStalledCount: 1_000 }
  const [added, done] = [new Set<number>(), new Set<number>()]
  const work = async (job: Job<number>) => void done.add(job.data)
  await using queue = closing(new Queue<number>('nodes', options))
  await using worker = closing(new Worker('nodes', work, { ...options, ...stalling, concurrency: 10 }))
  queue.on('error', () => {})
  worker.on('error', () => {})
  {
    await using bullmq = batches(async (numbers, until) => {
      await Promise.allSettled(numbers.map((number) => queue.add('job', number).then(() => added.add(number))))
      await until(() => added.size - done.size < 50)
    })
    for (let round = 0; round < Math.max(KILL_COUNT, 3); round += 1) {
      // In turn: its own node as the leader, another node as the leader, and its own node as a follower.
      if (round % 3 === 0) await cluster.insic('--root', 'cluster', 'transfer', HOME)
      const leader = round % 3 === 0 ? HOME : await otherLeader()
      const victim = round % 3 === 1 ? leader : HOME
      await progress({ bullmq })
      await cluster.kill(victim)
      cluster.start(victim)
      await cluster.ready()
    }
    await progress({ bullmq })
  }
  await eventually('every job is done', () => added.isSubsetOf(done) || undefined)
  expect(added.size).toBeGreaterThan(10 * KILL_COUNT)
})

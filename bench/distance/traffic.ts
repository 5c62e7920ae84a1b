// What the nodes of Insi send to each other, and how many jobs share a commit, according to their metrics.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { AT_ONCE, DATA, withQueue } from '../queue.ts'
import type { Target } from '../targets.ts'

const [WRITE_COUNT, JOB_COUNT, GROUP_COUNT] = [50, 20, 40]

/** How much a metric of the leader grows during `work`. */
async function growthOf({ privateUrl }: Target, series: RegExp, work: () => Promise<unknown>): Promise<number> {
  const read = async (): Promise<number> =>
    (await (await fetch(`${privateUrl}/metrics`)).text())
      .split('\n')
      .reduce((sum, line) => sum + (series.test(line) ? Number(line.split(' ').at(-1)) : 0), 0)
  const before = await read()
  await work()
  return (await read()) - before
}

async function repeat(count: number, work: () => Promise<unknown>): Promise<void> {
  for (let at = 0; at < count; at += 1) await work()
}

export const TO_LEADER = /^insi_peer_bytes_total.*received/
export const BOTH_WAYS = /^insi_peer_bytes_total/

export const idleBytes = (target: Target): Promise<number> => growthOf(target, BOTH_WAYS, () => sleep(1_000))

export const bytesPerWrite = (target: Target): Promise<number> =>
  withQueue(
    target,
    0,
    async (_, redis) =>
      (await growthOf(target, BOTH_WAYS, () => repeat(WRITE_COUNT, () => redis.set('key:0', DATA.text)))) / WRITE_COUNT,
  )

/** Adds and processes one job at a time. */
export const bytesPerJob = (target: Target, series: RegExp): Promise<number> =>
  withQueue(target, 0, async (_, connection) => {
    const queue = new Queue('single', { connection })
    const worker = new Worker(queue.name, async () => 'sent', { connection })
    const runOne = () => Promise.all([once(worker, 'completed'), queue.add('mail', DATA)])
    try {
      await repeat(2, runOne)
      return (await growthOf(target, series, () => repeat(JOB_COUNT, runOne))) / JOB_COUNT
    } finally {
      await worker.close()
    }
  })

export const jobsPerCommit = (target: Target): Promise<number> =>
  withQueue(target, 0, async (queue) => {
    const addAll = () =>
      Promise.all(Array.from({ length: AT_ONCE }, () => repeat(GROUP_COUNT, () => queue.add('mail', DATA))))
    return (AT_ONCE * GROUP_COUNT) / (await growthOf(target, /^insi_raft_commit_index/, addAll))
  })

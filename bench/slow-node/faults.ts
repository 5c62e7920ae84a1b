// What can happen to one node of a cluster.
import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import type { Delays, Simulation } from '../distance/simulation.ts'
import { isOk, openRedis } from '../noisy/callers.ts'
import { runNeighbor } from '../noisy/noisy.ts'
import { doorOf } from '../noisy/quiet.ts'
import { SECRET, rootKey, type Target } from '../targets.ts'

export interface Victim {
  readonly target: Target
  readonly simulation: Simulation
  /** The position of the node. */
  readonly at: number
}

/** Lasts until `endMs`, if it needs an end. May resolve with a remark for the table. */
export type Fault = (victim: Victim, endMs: number) => Promise<string | void>

const privateUrlOf = ({ at, target }: Victim) => target.nodes?.find(({ url }) => url === target.urls?.[at])?.privateUrl

export function signal({ at, target }: Victim, name: NodeJS.Signals): void {
  const pid = target.pids[at]
  if (pid === undefined) throw new Error(`The cluster has no node at position ${at}`)
  process.kill(pid, name)
}

export async function pause(victim: Victim, stoppedMs: number, runningMs: number): Promise<void> {
  signal(victim, 'SIGSTOP')
  await setTimeout(stoppedMs)
  signal(victim, 'SIGCONT')
  await setTimeout(runningMs)
}

export async function fill(target: Target, count: number, sizeBytes: number, database = 0): Promise<void> {
  const client = await openRedis(doorOf(target), database)
  const length = Math.min(500, Math.ceil(500_000 / sizeBytes))
  for (let first = 0; first < count; first += length) {
    const pairs = Array.from({ length }, (_, at) => [`data:${first + at}`, randomBytes(sizeBytes / 2).toString('hex')])
    const reply = await client.send('MSET', ...pairs.flat())
    if (!isOk(reply)) throw new Error('The data could not be written', { cause: reply })
  }
  client.close()
}

export const delayed =
  (delays: Delays): Fault =>
  async ({ at, simulation }) =>
    simulation.delay(at, delays)

export const allDelayed =
  (delays: Delays): Fault =>
  async ({ simulation, target }) =>
    target.pids.forEach((_, at) => simulation.delay(at, delays))

/** Like a container with a limit of 0.15 processors that has used it up. */
export const starved: Fault = async (victim, endMs) => {
  while (performance.now() < endMs) await pause(victim, 85, 15)
}

export const busyWith =
  (neighbor: string): Fault =>
  async ({ target }, endMs) => {
    const seconds = (endMs - performance.now()) / 1_000
    const { failedCount, perSecond } = await runNeighbor({ ...target, token: rootKey(SECRET) }, neighbor, seconds)
    return `${perSecond.toFixed(0)} writes a second, ${failedCount} failed`
  }

export const backups: Fault = async (victim, endMs) => {
  let count = 0
  for (; performance.now() < endMs; count += 1) {
    const headers = { authorization: rootKey(SECRET) }
    const answer = await fetch(`${privateUrlOf(victim)}/db/api/v1/cluster/backup`, { headers })
    if (!answer.ok) throw new Error(await answer.text())
    await answer.body?.pipeTo(new WritableStream())
    await setTimeout(100)
  }
  return `${count} backups`
}

/** The node misses more than the log keeps. */
export const snapshot: Fault = async (victim) => {
  const startMs = performance.now()
  const seconds = (): number => Math.round((performance.now() - startMs) / 1_000)
  await victim.target.restart?.(victim.at, () => fill(victim.target, 10_000, 10_000))
  const downSeconds = seconds()
  for (; seconds() < downSeconds + 60; await setTimeout(500)) {
    const metrics = await fetch(`${privateUrlOf(victim)}/metrics`).then((answer) => answer.text(), String)
    // The node could still be blamed while it catches up.
    if (/^insi_snapshots_total.*"installed".*"ok".* [1-9]/m.test(metrics))
      return setTimeout(10_000, `down until ${downSeconds} s, installed at ${seconds()} s`)
  }
  throw new Error('The node has not installed a snapshot')
}

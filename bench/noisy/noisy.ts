// `npm run bench -- --noisy`: what a busy tenant does to a quiet one. The control is a quiet tenant of a second cluster on the same machine.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { ACTIVE_MS } from '../../src/services/admission/work-shares.ts'
import { watched } from '../cluster-watch.ts'
import { checkOut, quantile } from '../compare.ts'
import { simulate } from '../distance/simulation.ts'
import type { Disks } from '../distance/simulation.ts'
import { ROOT, asTenant, startInsi } from '../targets.ts'
import type { Target } from '../targets.ts'
import { measureCrowd } from './crowd.ts'
import { NEIGHBORS } from './neighbors.ts'
import { doorOf, startIdleWorker, startPing, startQuiet } from './quiet.ts'

const WARM_UP_MS = 1_500
/** Slow calls are measured for longer. */
const [CALLS_MIN, ROUNDS_MAX] = [20, 3]
const UNEVEN_DISKS: readonly Disks[] = ['uneven disks', 'slow disks', 'different disks']
const LOADS_ON_UNEVEN_DISKS = Object.keys(NEIGHBORS).filter((name) => /kB|^256 Redis|^pipelines of 100$/.test(name))

const print = (cells: readonly unknown[]): void => console.log(`| ${cells.join(' | ')} |`)
const isIn = (only: string, name: string): boolean => only.split('|').some((text) => name.includes(text))

interface Settings {
  /** The second cluster runs this commit, and gets each load too. */
  readonly commit: string | undefined
  /** Texts with `|` between them. A row must contain one of them. */
  readonly only: string
  readonly seconds: number
}

/** Runs a neighbor as a new tenant. `onMeasuring` is called after the warm-up, and at the end. */
export async function runNeighbor(
  cluster: Target,
  name: string,
  seconds: number,
  onMeasuring = (_isOn: boolean): unknown => null,
) {
  const door = doorOf(await asTenant(cluster), Number(name.includes('follower')))
  const child = fork(path.join(import.meta.dirname, 'neighbor.ts'), [name, JSON.stringify(door)])
  const ended = once(child, 'exit').then(() => [])
  const ask = async (message?: string) => {
    if (message !== undefined) child.send(message)
    const [counts] = (await Promise.race([once(child, 'message'), ended])) as [
      { doneCount: number; failedCount: number }?,
    ]
    if (counts === undefined) throw new Error(`The neighbor "${name}" has failed`)
    return { ...counts, atMs: performance.now() }
  }
  await ask()
  await setTimeout(WARM_UP_MS)
  const first = await ask('count')
  await onMeasuring(true)
  let last = first
  for (let round = 0; round < ROUNDS_MAX && last.doneCount - first.doneCount < CALLS_MIN; round += 1) {
    await setTimeout(1_000 * seconds)
    last = await ask('count')
  }
  await onMeasuring(false)
  const { failedCount } = await ask('stop')
  child.disconnect()
  return { failedCount, perSecond: (1_000 * (last.doneCount - first.doneCount)) / (last.atMs - first.atMs) }
}

/** Prints the cells of `measure`, the changes of the leader, and the nodes that were blamed for being slow. */
async function printWatched(cluster: Target, control: Target, measure: () => Promise<unknown[]>): Promise<void> {
  // Watching is work for a cluster, so the control gets it too.
  const { blamed, leader, result } = await watched(cluster, async () => (await watched(control, measure)).result)
  print([...result, leader, blamed])
}

/** The same for a sentence. */
async function sayWatched(cluster: Target, measure: () => Promise<string>): Promise<void> {
  const { blamed, leader, result } = await watched(cluster, measure)
  console.log(`\n${result}. Leader: ${leader}. Blamed: ${blamed}.`)
}

/** What `insic top` shows for the neighbor, if it ranks it first. */
async function shareShownBy({ privateUrl, token }: Target): Promise<string> {
  const answer = await fetch(`${privateUrl}/db/api/v1/admin/overview`, { headers: { authorization: token } })
  const [first] = ((await answer.json()) as { entities: { top: { name: string; work_share?: number }[] } }).entities.top
  return first?.name === 'bench' && first.work_share ? `${(100 * first.work_share).toFixed(0)}%` : '-'
}

async function besideQuiet(cluster: Target, other: Target, name: string, seconds: number) {
  const start = async (one: Target) => startQuiet(await asTenant(one, 0, 'quiet'))
  const both = [await start(cluster), await start(other)] as const
  let share = ''
  const busy = await runNeighbor(cluster, name, seconds, async (isOn) => {
    for (const one of both) one.measure(isOn)
    if (!isOn) share = await shareShownBy(cluster)
  })
  const [quiet, control] = await Promise.all([both[0].stop(), both[1].stop()])
  const [p50, p99, controlMs] = [
    quantile(quiet.latenciesMs, 0.5),
    quantile(quiet.latenciesMs, 0.99),
    quantile(control.latenciesMs, 0.5),
  ]
  const faults = `${quiet.errorCount} / ${quiet.failedProbeCount} / ${quiet.electionCount}`
  return {
    ...busy,
    share,
    faults,
    latencies: `${p50.toFixed(0)} / ${p99.toFixed(0)}`,
    ratio: (p50 / controlMs).toFixed(1),
  }
}

/** The first quiet tenant of a cluster starts its threads and runs cold code, which would slow down the first row. */
async function warmUp(ours: Target, other: Target, name: string, seconds: number): Promise<void> {
  await besideQuiet(ours, other, name, seconds)
  await besideQuiet(other, ours, name, seconds)
}

async function printRows(ours: Target, other: Target, { commit, only, seconds }: Settings): Promise<void> {
  const isWanted = (name: string): boolean => isIn(only, name)
  const alone = async (cluster: Target, name: string) => (await runNeighbor(cluster, name, seconds)).perSecond
  await warmUp(ours, other, '128 HTTP writers', seconds)
  const headings = [
    'neighbor',
    'quiet p50 / p99 ms',
    'p50 over control',
    'errors / failed probes / elections',
    'neighbor per second',
    'its errors',
    'its share in top',
  ]
  if (commit !== undefined)
    headings.push(`p50 over control at ${commit}`, 'faults there', 'throughput over that', 'the same alone')
  headings.push('leader', 'blamed')
  print(headings)
  print(headings.map(() => '---'))
  for (const name of Object.keys(NEIGHBORS).filter(isWanted))
    await printWatched(ours, other, async () => {
      const here = await besideQuiet(ours, other, name, seconds)
      const cells = [
        name,
        here.latencies,
        here.ratio,
        here.faults,
        here.perSecond.toFixed(1),
        here.failedCount,
        here.share,
      ]
      if (commit !== undefined && name !== 'none') {
        const there = await besideQuiet(other, ours, name, seconds)
        await setTimeout(ACTIVE_MS - WARM_UP_MS)
        const ratios = [here.perSecond / there.perSecond, (await alone(ours, name)) / (await alone(other, name))]
        cells.push(there.ratio, there.faults, ...ratios.map((one) => one.toFixed(2)))
      }
      return cells
    })
  for (const many of isWanted('two busy tenants') ? ['2,048 HTTP writers', '2,048 HTTP writers on a follower'] : [])
    await sayWatched(ours, async () => {
      const [less, more] = await Promise.all([alone(ours, '256 HTTP writers'), alone(ours, many)])
      return `Two busy tenants: 256 writers get ${((100 * less) / (less + more)).toFixed(0)}% beside ${many}`
    })
  for (const [version, cluster] of commit === undefined
    ? [['here', ours] as const]
    : [['here', ours] as const, [`at ${commit}`, other] as const])
    if (isWanted('twenty tenants'))
      await sayWatched(
        cluster,
        async () => `Twenty tenants with pipelines, ${version}: ${await measureCrowd(cluster, seconds)}`,
      )
}

/** What an almost idle tenant costs a busy one, and what the busy one costs a quiet one. */
async function printIdleRows(
  ours: Target,
  other: Target,
  disks: Disks,
  { commit, only, seconds }: Settings,
): Promise<void> {
  const headings = [
    disks,
    'alone per second',
    'beside a ping',
    'beside an idle worker',
    'beside a quiet tenant',
    'its p50 over control',
    'its faults',
    'leader',
    'blamed',
  ]
  console.log()
  print(headings)
  print(headings.map(() => '---'))
  await warmUp(ours, other, '256 Redis writers', seconds)
  for (const name of LOADS_ON_UNEVEN_DISKS.filter((one) => isIn(only, `${disks}: ${one}`)))
    for (const cluster of commit === undefined ? [ours] : [ours, other])
      await printWatched(cluster, cluster === ours ? other : ours, async () => {
        const beside = async (start?: (target: Target) => Promise<() => unknown>): Promise<number> => {
          await setTimeout(ACTIVE_MS - WARM_UP_MS)
          const stop = await start?.(cluster)
          return (await runNeighbor(cluster, name, seconds).finally(stop)).perSecond
        }
        const [before, ping, worker, after] = [
          await beside(),
          await beside(startPing),
          await beside(startIdleWorker),
          await beside(),
        ]
        const alone = (before + after) / 2
        const quiet = await besideQuiet(cluster, cluster === ours ? other : ours, name, seconds)
        const ratios = [ping, worker, quiet.perSecond].map((one) => (one / alone).toFixed(2))
        return [
          cluster === ours ? name : `${name}, at ${commit}`,
          alone.toFixed(0),
          ...ratios,
          quiet.ratio,
          quiet.faults,
        ]
      })
}

export async function measureNoisy(settings: Settings): Promise<void> {
  const checkout = mkdtempSync(path.join(tmpdir(), 'insi-compare-'))
  const { commit, only } = settings
  const withClusters = async (disks: Disks | undefined, work: (ours: Target, other: Target) => Promise<void>) => {
    const simulation = disks && simulate(1, disks, checkout)
    const clusters: Target[] = []
    try {
      for (const source of [ROOT, commit === undefined ? ROOT : checkout])
        clusters.push(await startInsi(3, undefined, false, source, undefined, simulation))
      await work(...(clusters as [Target, Target]))
    } finally {
      await Promise.all(clusters.map((one) => one.stop()))
      simulation?.stop()
    }
  }
  try {
    if (commit !== undefined) checkOut(commit, checkout)
    if (!only.split('|').every((text) => text.includes('disks')))
      await withClusters(undefined, (ours, other) => printRows(ours, other, settings))
    // The name of a load alone means the ordinary rows.
    const forDisks = only.split('|').filter((text) => text === '' || text.includes('disks'))
    for (const disks of UNEVEN_DISKS)
      if (forDisks.some((text) => LOADS_ON_UNEVEN_DISKS.some((name) => isIn(text, `${disks}: ${name}`))))
        await withClusters(disks, (ours, other) =>
          printIdleRows(ours, other, disks, { ...settings, only: forDisks.join('|') }),
        )
  } finally {
    rmSync(checkout, { recursive: true, force: true })
  }
}

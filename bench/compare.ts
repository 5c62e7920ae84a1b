// `npm run bench -- --compare COMMIT`: processor time per operation of this checkout, divided by that of another commit.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { simulate, type Disks } from './distance/simulation.ts'
import { startPing } from './noisy/quiet.ts'
import { KEY_COUNT, openTraffic, type Traffic, type Workload } from './round-trips.ts'
import { ROOT, asTenant, cpuMs, startInsi, type Target } from './targets.ts'

// The just-in-time compiler optimizes each process differently, so the full form starts the nodes several times. A round has a minimum of
// requests, so that the nodes also warm up on a busy machine.
const FULL = { starts: 3, warmUpRounds: 3, rounds: 6, round: { requests: 4_000, ms: 700 } }
const QUICK = { starts: 1, warmUpRounds: 2, rounds: 6, round: { requests: 2_000, ms: 300 } }
/** The speed of a shared machine changes within a second, so the sides take this many turns in each round. */
const TURNS = 6

const WORKLOADS = (['HTTP', 'Redis'] as const).flatMap((protocol) =>
  (['values', 'cache'] as const).flatMap((space) =>
    (['set', 'get'] as const).map((operation): Workload => ({ protocol, space, operation })),
  ),
)
WORKLOADS.push({ protocol: 'Redis', space: 'values', operation: 'web application' })

const LARGER_VALUES: readonly Workload[] = [
  { protocol: 'HTTP', space: 'values', operation: 'set', valueBytes: 10_000 },
  { protocol: 'Redis', space: 'values', operation: 'set', valueBytes: 100_000 },
]
/** A round has this part of the requests if the values are larger. */
const LARGER_VALUES_PART = 1 / 10

/** With `disks`, the cluster also has an almost idle tenant. */
const CLUSTERS: readonly { readonly name: string; readonly nodeCount: number; readonly disks?: Disks }[] = [
  { name: '1 node', nodeCount: 1 },
  { name: '3 nodes', nodeCount: 3 },
  { name: 'uneven disks, beside a ping', nodeCount: 3, disks: 'uneven disks' },
  { name: 'different disks, beside a ping', nodeCount: 3, disks: 'different disks' },
]

interface Settings {
  readonly isQuick: boolean
  readonly connections: number
  /** Measures only the rows whose name contains this text. */
  readonly only: string
}

interface Side {
  readonly target: Target
  readonly traffic: Traffic
}

/** Microseconds per operation in one round. */
interface Pair {
  readonly ours: number
  readonly theirs: number
}

/** Puts the source of a commit into `folder`, with the dependencies of this checkout. */
export function checkOut(commit: string, folder: string): void {
  const archive = path.join(folder, 'source.tar')
  execFileSync('git', ['archive', '--output', archive, commit, 'src', 'package.json'], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive, '-C', folder])
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'))
}

export async function compareWith(commit: string, settings: Settings): Promise<void> {
  const plan = settings.isQuick ? QUICK : FULL
  const checkout = mkdtempSync(path.join(tmpdir(), 'insi-compare-'))
  const rows = new Map<string, Pair[]>()
  try {
    checkOut(commit, checkout)
    for (let start = 1; start <= plan.starts; start++) {
      for (const cluster of CLUSTERS) {
        process.stderr.write(`${cluster.name}, start ${start} of ${plan.starts}\n`)
        for await (const [name, pair] of measure(checkout, cluster, plan, settings))
          rows.set(name, [...(rows.get(name) ?? []), pair])
      }
    }
  } finally {
    rmSync(checkout, { recursive: true, force: true })
  }
  if (rows.size === 0) throw new Error(`No row that both commits support contains "${settings.only}"`)
  printTable(commit, rows)
}

async function* measure(
  checkout: string,
  { disks, name, nodeCount }: (typeof CLUSTERS)[number],
  { round, rounds, warmUpRounds }: typeof FULL,
  { connections, only }: Settings,
): AsyncGenerator<[string, Pair]> {
  const nameOf = ({ operation, protocol, space, valueBytes }: Workload): string =>
    `${name}, ${protocol}, ${space}, ${operation}${valueBytes ? ` of ${valueBytes / 1_000} kB` : ''}`
  const wanted = (disks ? LARGER_VALUES : WORKLOADS).filter((workload) => nameOf(workload).includes(only))
  if (wanted.length === 0) return
  const targets: Target[] = []
  const simulation = disks && simulate(1, disks, checkout)
  const pings: (() => void)[] = []
  const requests = round.requests * (disks ? LARGER_VALUES_PART : 1)
  try {
    for (const source of [ROOT, checkout])
      targets.push(await asTenant(await startInsi(nodeCount, undefined, false, source, undefined, simulation)))
    if (disks) pings.push(...(await Promise.all(targets.map(startPing))))
    const [ours, theirs] = targets as [Target, Target]
    const workloads = wanted.filter(({ protocol }) => protocol === 'HTTP' || theirs.redisPort !== undefined)
    if (workloads.length < wanted.length) process.stderr.write('Skipping Redis: the other commit does not support it\n')
    const sideOf = async (target: Target, workload: Workload): Promise<Side> => {
      // Gets need their keys, even if no sets are measured.
      const sets = await openTraffic(target, { ...workload, operation: 'set' }, 8)
      await sets.send({ requests: KEY_COUNT, ms: 0 })
      const traffic = await openTraffic(target, workload, connections)
      await traffic.send({ requests: KEY_COUNT, ms: 0 })
      return { target, traffic }
    }
    const rows = []
    for (const workload of workloads)
      rows.push({
        name: nameOf(workload),
        ours: await sideOf(ours, workload),
        theirs: await sideOf(theirs, workload),
      })
    for (let at = -warmUpRounds; at < rounds; at++) {
      for (const row of rows) {
        const pair = await measureRound(row, { ...round, requests }, at % 2 === 0)
        if (at >= 0) yield [row.name, pair]
      }
    }
  } finally {
    for (const stop of pings) stop()
    for (const target of targets) await target.stop()
    simulation?.stop()
  }
}

/** The processor time covers the whole round, including background work during the other side's turns. */
async function measureRound(
  sides: Record<keyof Pair, Side>,
  { ms, requests }: typeof FULL.round,
  isOursFirst: boolean,
): Promise<Pair> {
  const usedMs = (side: keyof Pair): number => sides[side].target.pids.reduce((sum, pid) => sum + cpuMs(pid), 0)
  const beforeMs = { ours: usedMs('ours'), theirs: usedMs('theirs') }
  const counts = { ours: 0, theirs: 0 }
  for (let turn = 0; turn < 2 * TURNS; turn++) {
    const side = (turn % 2 === 0) === isOursFirst ? 'ours' : 'theirs'
    counts[side] += await sides[side].traffic.send({ requests: requests / TURNS, ms: ms / TURNS })
  }
  const micros = (side: keyof Pair): number => (1000 * (usedMs(side) - beforeMs[side])) / counts[side]
  return { ours: micros('ours'), theirs: micros('theirs') }
}

export function quantile(numbers: readonly number[], share: number): number {
  const sorted = numbers.toSorted((one, other) => one - other)
  const at = (sorted.length - 1) * share
  const [below = 0, above = below] = sorted.slice(Math.floor(at))
  return below + (above - below) * (at % 1)
}

function printTable(commit: string, rows: ReadonlyMap<string, readonly Pair[]>): void {
  const ratiosOf = (pairs: readonly Pair[]): number[] => pairs.map(({ ours, theirs }) => ours / theirs)
  const spread = (ratios: readonly number[]): string => {
    const [low, median, high] = [0.25, 0.5, 0.75].map((share) => quantile(ratios, share).toFixed(2))
    return `${median} | ${low}–${high}`
  }
  console.log(`\n| operation | µs here | µs at ${commit} | ratio | middle half |\n|---|---|---|---|---|`)
  for (const [name, pairs] of rows) {
    const micros = (side: keyof Pair): string => {
      const costs = pairs.map((pair) => pair[side])
      return quantile(costs, 0.5).toFixed(0)
    }
    console.log(`| ${name} | ${micros('ours')} | ${micros('theirs')} | ${spread(ratiosOf(pairs))} |`)
  }
  console.log(`| all | | | ${spread(ratiosOf([...rows.values()].flat()))} |`)
  console.log(`\nA ratio above 1 means that this checkout needs more processor time than ${commit}.`)
}

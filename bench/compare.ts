// `npm run bench -- --compare COMMIT`: processor time per operation of this checkout, divided by that of another commit.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { costPerRequest, type Workload } from './round-trips.ts'
import { ROOT, cpuMs, startInsi, type Target } from './targets.ts'

/** A process keeps the luck that it had with the just-in-time compiler, so the full form starts the nodes several times. */
const FULL = { starts: 3, warmUpRounds: 3, rounds: 6, ms: 700 }
const QUICK = { starts: 1, warmUpRounds: 2, rounds: 6, ms: 350 }

const WORKLOADS = (['HTTP', 'Redis'] as const).flatMap((protocol) =>
  (['values', 'cache'] as const).flatMap((space) =>
    (['set', 'get'] as const).map((operation): Workload => ({ protocol, space, operation })),
  ),
)

interface Settings {
  readonly isQuick: boolean
  readonly connections: number
  /** Measures only the rows whose name contains this text. */
  readonly only: string
}

/** Microseconds per operation in one round. */
interface Pair {
  readonly ours: number
  readonly theirs: number
}

export async function compareWith(commit: string, settings: Settings): Promise<void> {
  const plan = settings.isQuick ? QUICK : FULL
  const checkout = mkdtempSync(path.join(tmpdir(), 'insi-compare-'))
  const rows = new Map<string, Pair[]>()
  try {
    const archive = path.join(checkout, 'source.tar')
    execFileSync('git', ['archive', '--output', archive, commit, 'src', 'package.json'], { cwd: ROOT })
    execFileSync('tar', ['-xf', archive, '-C', checkout])
    symlinkSync(path.join(ROOT, 'node_modules'), path.join(checkout, 'node_modules'))
    for (let start = 1; start <= plan.starts; start++) {
      for (const nodeCount of [1, 3]) {
        process.stderr.write(`${nodeCount === 1 ? 'One node' : 'Three nodes'}, start ${start} of ${plan.starts}\n`)
        for await (const [name, pair] of measure(checkout, nodeCount, plan, settings))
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
  nodeCount: number,
  { ms, rounds, warmUpRounds }: typeof FULL,
  { connections, only }: Settings,
): AsyncGenerator<[string, Pair]> {
  const nameOf = ({ operation, protocol, space }: Workload): string =>
    `${nodeCount} node${nodeCount > 1 ? 's' : ''}, ${protocol}, ${space}, ${operation}`
  const wanted = WORKLOADS.filter((workload) => nameOf(workload).includes(only))
  if (wanted.length === 0) return
  const targets: Target[] = []
  try {
    for (const source of [ROOT, checkout]) targets.push(await startInsi(nodeCount, undefined, false, source))
    const [ours, theirs] = targets as [Target, Target]
    const workloads = wanted.filter(({ protocol }) => protocol === 'HTTP' || theirs.redisPort !== undefined)
    if (workloads.length < wanted.length) process.stderr.write('Skipping Redis: the other commit does not support it\n')
    const cost = (target: Target, workload: Workload, duration = ms): Promise<number> =>
      costPerRequest(target, workload, { connections, ms: duration }, () =>
        target.pids.reduce((sum, pid) => sum + 1000 * cpuMs(pid), 0),
      )
    // Gets need their keys, even if no sets are measured.
    for (const target of targets)
      for (const space of ['values', 'cache'] as const)
        await cost(target, { protocol: 'HTTP', space, operation: 'set' }, 0)
    for (let round = -warmUpRounds; round < rounds; round++) {
      for (const workload of workloads) {
        // The sides take turns at going first, because the second one runs while the first one is still cleaning up.
        const pair =
          round % 2 === 0
            ? { ours: await cost(ours, workload), theirs: await cost(theirs, workload) }
            : { theirs: await cost(theirs, workload), ours: await cost(ours, workload) }
        if (round >= 0) yield [nameOf(workload), pair]
      }
    }
  } finally {
    for (const target of targets) await target.stop()
  }
}

function quantile(numbers: readonly number[], share: number): number {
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

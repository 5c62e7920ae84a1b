// `npm run sim`: runs simulated clusters, one per core at a time. Stops after a seed that fails, prints how to replay it, and exits with 1.
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import { APPLIED_TYPES, RARE_SITUATIONS } from '../test/sim/rare-situations.ts'
import { simulate } from '../test/sim/simulation.ts'
import type { SimulationResult } from '../test/sim/simulation.ts'
import { parseCommandLine, wholeNumber } from './command-line.ts'

/** Print progress after this many seeds. */
const PROGRESS_SEEDS = 50

/** A thread keeps about 35 MB for each seed, so it is replaced after this many. */
const SEEDS_PER_THREAD = 25

/** This many seeds must reach every rare situation. */
const REPRESENTATIVE_SEEDS = 200

/** A run of at least this many seeds continues until every type of command has been applied. It gives up after REPRESENTATIVE_SEEDS. */
const ALL_TYPES_SEEDS_MIN = 40

const HELP = `npm run sim -- [options]: run clusters in a simulator with random faults. The same seed always gives the same run
  --seeds N      number of seeds (default 200)
  --minutes N    begin no more seeds after this time
  --from N       first seed (default 1)
  --threads N    how many seeds run at once (default: one per core)
  --trace        print every event
  --keep-going   report all failing seeds, not only one
Examples:
  npm run sim -- --seeds 1000 --from 5000
  npm run sim -- --seeds 1 --from 42 --trace`

const values = parseCommandLine(
  {
    seeds: { type: 'string', default: '200' },
    minutes: { type: 'string' },
    from: { type: 'string', default: '1' },
    threads: { type: 'string', default: `${availableParallelism()}` },
    trace: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
  },
  HELP,
)
const count = wholeNumber('seeds', values.seeds, 1, HELP)
const durationMsMax = values.minutes === undefined ? Infinity : 60_000 * wholeNumber('minutes', values.minutes, 1, HELP)
const first = wholeNumber('from', values.from, 0, HELP)
const threadCount = wholeNumber('threads', values.threads, 1, HELP)

const reached = new Map<string, number>()
const totals = { done: 0, failed: 0, acknowledged: 0, committed: 0, faults: 0, virtualMs: 0 }
const startedMs = performance.now()

function report(result: SimulationResult): void {
  totals.done++
  totals.acknowledged += result.acknowledgedCount
  totals.committed += result.committedCount
  totals.faults += result.faultCount
  totals.virtualMs += result.virtualMs
  for (const [situation, times] of Object.entries(result.reached))
    reached.set(situation, (reached.get(situation) ?? 0) + times)
  if (result.violation !== null) {
    totals.failed++
    if (!values.trace) for (const line of result.newestLines) console.error(line)
    console.error(`seed ${result.seed} (${result.nodeCount} nodes) FAILED: ${result.violation}`)
    console.error(`replay: npm run sim -- --seeds 1 --from ${result.seed} --trace`)
  }
  if (totals.done % PROGRESS_SEEDS === 0 || totals.done >= count) {
    const seconds = (performance.now() - startedMs) / 1000
    console.log(
      `${totals.done}/${Math.max(count, totals.done)} seeds, ${totals.failed} failed, ${totals.acknowledged} operations acknowledged, ` +
        `${totals.committed} entries committed, ${totals.faults} faults, ` +
        `${Math.round(totals.virtualMs / 1000)} s simulated in ${seconds.toFixed(1)} s`,
    )
  }
}

const missing = (situations: readonly string[]): string[] => situations.filter((situation) => !reached.has(situation))

let nextSeed = first
function needsSeed(): boolean {
  const begunCount = nextSeed - first
  if (totals.failed > 0 && !values['keep-going']) return false
  if (performance.now() - startedMs > durationMsMax) return false
  if (begunCount < count) return true
  return count >= ALL_TYPES_SEEDS_MIN && begunCount < REPRESENTATIVE_SEEDS && missing(APPLIED_TYPES).length > 0
}

async function runSeeds(run: (seed: number) => Promise<SimulationResult>, countMax = Infinity): Promise<void> {
  for (let left = countMax; left > 0 && needsSeed(); left -= 1) report(await run(nextSeed++))
}

async function useThreads(): Promise<void> {
  while (needsSeed()) {
    const thread = new Worker(new URL('./sim-thread.ts', import.meta.url))
    await runSeeds(async (seed) => {
      thread.postMessage(seed)
      const [result] = (await once(thread, 'message')) as [SimulationResult]
      return result
    }, SEEDS_PER_THREAD).finally(() => void thread.terminate())
  }
}

if (values.trace) await runSeeds((seed) => simulate({ seed, print: (line) => console.log(line) }))
else await Promise.all(Array.from({ length: Math.min(count, threadCount) }, useThreads))
for (const [situation, times] of [...reached].toSorted(([, one], [, other]) => other - one))
  console.log(`${times} × ${situation}`)
const missed = totals.done < REPRESENTATIVE_SEEDS ? [] : missing(RARE_SITUATIONS)
if (missed.length > 0) console.error(`These seeds should have reached, but did not: ${missed.join(', ')}`)
if (totals.failed + missed.length > 0) process.exitCode = 1

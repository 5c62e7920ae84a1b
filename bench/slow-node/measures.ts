// The ways to measure a row: latencies before and during a fault, the pause of the cache, and collections compared with strings.
import { cpus } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import type { ClusterWatch } from '../cluster-watch.ts'
import { openRedis } from '../noisy/callers.ts'
import { doorOf } from '../noisy/quiet.ts'
import { fill, pause, signal, type Fault, type Victim } from './faults.ts'
import { etcdCalls, insiCalls, medianMs, warmUp, withTraffic, type Sample } from './traffic.ts'

export const FULL = { warmUpMs: 8_000, beforeMs: 10_000, measuredMs: 15_000, cacheEntries: 300_000 }
export const QUICK = { warmUpMs: 2_000, beforeMs: 4_000, measuredMs: 4_000, cacheEntries: 100_000 }
/** How long a cluster has to react to a fault. */
export const REACTION_MS = 15_000
const [CACHE, PAUSE_MS_MAX] = [1, 90_000]
const PER_SECOND_AND_OPERATION = 20
const BUSY_PERCENT_MAX = 90
const INSI = ['set', 'get', 'cache set', 'cache get', 'LPUSH']
const ETCD = ['put', 'get']

interface Scene {
  readonly insi: Victim
  readonly etcd: Victim | undefined
  readonly plan: typeof FULL
  readonly watch: ClusterWatch
}

interface Outcome {
  readonly figure: number
  readonly unit: string
  readonly details: string
  /** On the healthy nodes, and on the other one. */
  readonly errors: string
  readonly etcd?: string
  /** The machine was so busy that the figure says little. */
  readonly isDistorted?: boolean
}

export type Measure = (scene: Scene) => Promise<Outcome>

const format = (ms: number): string => ms.toFixed(ms < 10 ? 1 : 0)

function errorsIn(samples: readonly Sample[], victimAt?: number): string {
  const failed = samples.filter(({ isOk }) => !isOk)
  const ownCount = failed.filter(({ at }) => at === victimAt).length
  return `${failed.length - ownCount} / ${ownCount}`
}

/** How busy the machine's processors are during a time, in percent. */
async function machineUse(delayMs: number, durationMs: number): Promise<number> {
  const idleMs = (): number => cpus().reduce((sum, { times }, _, all) => sum + times.idle / all.length, 0)
  await setTimeout(delayMs)
  const firstMs = idleMs()
  await setTimeout(durationMs)
  return Math.round(100 * (1 - (idleMs() - firstMs) / durationMs))
}

/** The figure is the largest ratio among the `judged` operations. */
export const latencies =
  (fault?: Fault, judged = INSI): Measure =>
  async ({ etcd, insi, plan, watch }) => {
    const ours = { victim: insi, nodes: insiCalls(insi.target), operations: INSI, judged }
    const theirs = etcd && { victim: etcd, nodes: etcdCalls(etcd.target), operations: ETCD, judged: ETCD }
    if (theirs) await warmUp(theirs.nodes, ETCD, 0)
    await warmUp(ours.nodes, INSI, plan.warmUpMs)
    const faultMs = performance.now() + plan.beforeMs
    const endMs = faultMs + REACTION_MS + plan.measuredMs
    const begun = setTimeout(plan.beforeMs).then(watch.begin)
    const uses = Promise.all([machineUse(0, plan.beforeMs), machineUse(plan.beforeMs + REACTION_MS, plan.measuredMs)])
    const run = async ({ nodes, operations, victim, ...side }: typeof ours) => {
      const remark = begun.then(() => fault?.(victim, endMs))
      const samples = await withTraffic(nodes, operations, PER_SECOND_AND_OPERATION * operations.length, () =>
        Promise.all([remark, setTimeout(endMs - performance.now())]),
      )
      const mediansOf = (operation: string, isVictim = false): [number, number] => {
        const own = samples.filter(({ at }) => (at === victim.at) === isVictim)
        const before = own.filter(({ startMs }) => startMs < faultMs)
        const during = own.filter(({ startMs }) => startMs >= faultMs + REACTION_MS && startMs < endMs)
        return [medianMs(before, operation), medianMs(during, operation)]
      }
      const describe = (operation: string, isVictim = false): string =>
        `${operation} ${mediansOf(operation, isVictim).map(format).join('→')}`
      const ratios = side.judged.map((one) => mediansOf(one)).map(([before, during]) => during / before)
      const figure = Math.max(...ratios)
      const details = [
        operations.map((one) => describe(one)).join(', '),
        victim === insi && `on node${victim.at}: ${describe('cache get', true)}`,
        victim === insi && `machine ${(await uses).join('→')}% busy`,
        await remark,
      ]
      const unit = `× (${side.judged[ratios.indexOf(figure)]})`
      const isDistorted = Math.max(...(await uses)) > BUSY_PERCENT_MAX
      return {
        figure,
        unit,
        isDistorted,
        details: details.filter(Boolean).join('; '),
        errors: errorsIn(samples, victim.at),
      }
    }
    const [outcome, other] = await Promise.all([run(ours), theirs && run(theirs)])
    if (!other) return outcome
    const leader = (await etcd?.target.hasSameLeader?.()) ? 'same' : 'new'
    return {
      ...outcome,
      etcd: `${other.figure.toFixed(1)} ×: ${other.details}, errors ${other.errors}, ${leader} leader`,
    }
  }

/** The figure is the longest time in which none of the remaining nodes has finished a cache write, or none a read. */
export const cachePause: Measure = async ({ insi, plan, watch }) => {
  const [nodes, operations] = [insiCalls(insi.target), ['cache set', 'cache get']]
  await warmUp(nodes, operations, 0)
  await fill(insi.target, plan.cacheEntries, 100, CACHE)
  let [leaderAt, stopMs, endMs] = [0, 0, 0]
  const samples = await withTraffic(nodes, operations, 100, async (finished) => {
    await setTimeout(plan.beforeMs)
    for (let count = 0; count < 4; count += 1) await pause(insi, 700, 1_000)
    const leader = watch.leader()
    leaderAt = Number(leader?.slice('node'.length))
    stopMs = performance.now()
    watch.begin()
    signal({ ...insi, at: leaderAt }, 'SIGTERM')
    const until = async (isDone: () => boolean): Promise<number> => {
      while (!isDone() && performance.now() < stopMs + PAUSE_MS_MAX) await setTimeout(100)
      return performance.now()
    }
    const electedMs = await until(() => watch.leader() !== leader)
    await until(() => finished.some((one) => one.isOk && one.operation === 'cache set' && one.startMs > electedMs))
    await setTimeout(plan.measuredMs)
    endMs = performance.now()
  })
  const served = samples.filter((one) => one.isOk && one.at !== leaderAt && one.endMs > stopMs)
  const pausesMs = operations.map((operation) => {
    const timesMs = [...served.filter((one) => one.operation === operation).map((one) => one.endMs), endMs]
    return Math.max(...timesMs.map((ms, at) => ms - (timesMs[at - 1] ?? stopMs)))
  })
  const client = await openRedis(doorOf(insi.target, leaderAt === insi.at ? 0 : 1), CACHE)
  const isKept = Number(await client.send('DBSIZE')) >= plan.cacheEntries
  return {
    figure: isKept ? Math.max(...pausesMs) / 1_000 : Infinity,
    unit: 's',
    details: `longest pause of writes and of reads: ${pausesMs.map(format).join(', ')}; ${plan.cacheEntries} entries ${isKept ? 'kept' : 'not kept'}`,
    errors: errorsIn(samples, leaderAt),
  }
}

/** Sends one operation after the other, each 200 times a second. */
export const collections: Measure = async ({ insi, plan }) => {
  const [nodes, operations, samples] = [insiCalls(insi.target), ['SET', 'LPUSH', 'script'], [] as Sample[]]
  await warmUp(nodes, operations, plan.warmUpMs + plan.beforeMs)
  for (const operation of [...operations, ...operations.toReversed()])
    samples.push(...(await withTraffic(nodes, [operation], 200, () => setTimeout(plan.measuredMs / 2))))
  return {
    figure: Math.max(medianMs(samples, 'LPUSH'), medianMs(samples, 'script')) / medianMs(samples, 'SET'),
    unit: '× SET',
    details: operations.map((one) => `${one} ${format(medianMs(samples, one))}`).join(', '),
    errors: errorsIn(samples),
  }
}

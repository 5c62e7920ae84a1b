// `npm run bench -- --recovery`: whether a cluster comes back after a trouble, although its clients time out, reconnect and retry.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { untilAllVote } from '../cluster-watch.ts'
import { simulate } from '../distance/simulation.ts'
import { LOOPBACK, asTenant, cpuMs, findEtcd, startEtcd, startInsi, startValkey } from '../targets.ts'
import type { Surroundings, Target } from '../targets.ts'
import { buildClients, nowMs, type Counts, type Report } from './clients.ts'
import { QUIET_HABITS, WINDOW_END_MS, WINDOW_START_MS, measureCapacity, measureTrouble } from './measures.ts'
import type { Cluster, Outcome } from './measures.ts'
import { runInOwnNetwork } from './own-network.ts'
import { ROWS_HELP, appliesTo, rowsFor, type Row } from './rows.ts'
import { SYNC_MS, TROUBLES } from './troubles.ts'
import type { Access } from './work.ts'

const SERVED_SHARE_MIN = 0.95
/** Rows with a shorter timeout are only reported. */
const PROMISED_TIMEOUT_MS_MIN = 1_000
/** If an overload yields more than this, the capacity was too low, and the row is repeated with what it has yielded. */
const [USEFUL_SHARE_MAX, REPEATS_MAX] = [1.25, 2]
/** Only Insi compiles its code while it runs. */
const [COLD_WARM_UP_MS, WARM_UP_MS] = [5_000, 1_000]
const CALM = { coresMax: 0.2, sampleMs: 500, timeoutMs: 10_000 }
const WINDOW = `${WINDOW_START_MS / 1_000} to ${WINDOW_END_MS / 1_000} s`
const HEADINGS = [
  'trouble, timeout, work, keys, doors',
  'server',
  'capacity',
  'served before',
  'useful during',
  `served ${WINDOW} after`,
  'quiet errors: open / new',
  'its slowest ms',
  'generator cores',
  'result',
  'remark',
]
const LEGEND = `Clients send at half the capacity to all nodes, and retry twice. A sync takes ${SYNC_MS} ms longer than on this machine.
The capacity is in requests a second, and the useful work is a share of it. A row holds if ${SERVED_SHARE_MIN} are served afterward.
That is only promised for a timeout of ${PROMISED_TIMEOUT_MS_MIN / 1_000} s or more.
The quiet tenant uses open and new connections, waits for ${QUIET_HABITS.timeoutMs / 1_000} s, and does not retry.\n`

interface Settings {
  /** Has the source of Insi. */
  readonly checkout: string
  readonly connectionsMax: number
  readonly hasPeers: boolean
  readonly hasSeries: boolean
  readonly only: string
}

const print = (cells: readonly unknown[]): void => console.log(`| ${cells.join(' | ')} |`)

function printSeries({ endMs, firstMs, fresh, kept, lastMs, load }: Outcome): void {
  const names = ['offered', 'served', 'slowestMs', 'useful', 'timeouts', 'errors', 'unsent', 'connects'] as const
  const line = (cells: readonly unknown[]) => console.log(cells.map((cell) => String(cell).padStart(11)).join(''))
  console.log(
    '\nThe trouble ends at 0. The first three counts and the quiet ones are of the requests that were first due then.',
  )
  line(['second', ...names, 'open fails', 'open ms', 'new fails', 'new ms'])
  for (let second = Math.floor((firstMs - endMs) / 1_000); endMs + 1_000 * second < lastMs; second += 1) {
    const countsOf = (report: Report) => report.between(endMs + 1_000 * second, endMs + 1_000 * (second + 1))
    const quiet = [kept, fresh].map(countsOf).flatMap(({ failed, slowestMs }) => [failed, slowestMs])
    line([second, ...names.map((name) => countsOf(load)[name]), ...quiet])
  }
  console.log(`Errors: ${JSON.stringify(load.reasons)}`)
  console.log(`Errors of the quiet tenant, also before the load: ${JSON.stringify([kept.reasons, fresh.reasons])}\n`)
}

function servedShareOf({ endMs, lastMs, load }: Outcome): number {
  const { offered, served } = load.between(endMs + WINDOW_START_MS, lastMs)
  return served / offered
}

const isHeld = (outcome: Outcome): boolean => servedShareOf(outcome) >= SERVED_SHARE_MIN
const isPromised = ({ timeoutMs }: Row): boolean => timeoutMs >= PROMISED_TIMEOUT_MS_MIN

function printRow(row: Row, server: string, capacity: number, outcome: Outcome): void {
  const { endMs, firstMs, lastMs, load, startMs } = outcome
  const [before, during] = [load.between(firstMs, startMs - 1_000), load.between(startMs, endMs)]
  const quiet = [outcome.kept, outcome.fresh].map((report) => report.between(firstMs, lastMs))
  const after = load.between(endMs + WINDOW_START_MS, lastMs)
  const lacks = ({ offered, seconds }: Counts, share: number): boolean => offered < 0.95 * share * capacity * seconds
  const isLate = (row.trouble === 'overload' && lacks(during, 2)) || lacks(after, 1 / 2)
  print([
    row.name,
    server,
    capacity.toFixed(0),
    (before.served / before.offered).toFixed(2),
    during.seconds < 0.5 ? '-' : (during.useful / during.seconds / capacity).toFixed(2),
    (Math.floor(100 * servedShareOf(outcome)) / 100).toFixed(2),
    quiet.map(({ failed }) => failed).join(' / '),
    quiet.map(({ slowestMs }) => slowestMs).join(' / '),
    outcome.generatorCores.toFixed(2),
    isHeld(outcome) ? 'holds' : isPromised(row) ? 'FAILS' : 'fails, not promised',
    [outcome.remark, isLate ? 'the generator could not keep up' : ''].filter(Boolean).join(', '),
  ])
}

/** Resolves with false if the nodes stay busy without clients. */
async function becomesCalm({ pids }: Target): Promise<boolean> {
  const usedMs = (): number => pids.reduce((sum, pid) => sum + cpuMs(pid), 0)
  for (const endMs = nowMs() + CALM.timeoutMs; nowMs() < endMs;) {
    const beforeMs = usedMs()
    await setTimeout(CALM.sampleMs)
    if (usedMs() - beforeMs <= CALM.coresMax * CALM.sampleMs) return true
  }
  return false
}

async function startTenants(server: Access['server'], checkout: string, surroundings: Surroundings) {
  if (server === 'etcd') return { target: await startEtcd(findEtcd() ?? '', surroundings), quietToken: '' }
  if (server === 'Valkey') return { target: await startValkey(true, 0, surroundings), quietToken: '' }
  const root = await startInsi(3, undefined, false, checkout, undefined, surroundings)
  await untilAllVote(root).catch(async (error: unknown) => {
    await root.stop('SIGKILL')
    throw error
  })
  return { target: await asTenant(root), quietToken: (await asTenant(root, 0, 'quiet')).token }
}

/** The rows share a cluster while it is unharmed. Resolves with whether all hold that are promised. */
async function printRows(base: Omit<Cluster, 'target' | 'quietToken'>, rows: readonly Row[], settings: Settings) {
  const { server, simulation } = base
  // The servers get a lower priority, or the generator's timeouts would fire seconds late on a busy machine.
  const surroundings: Surroundings = { ...LOOPBACK, launcher: (at) => ['nice', '-n', '10', ...simulation.launcher(at)] }
  let cluster: Cluster | undefined
  const discard = async (): Promise<void> => {
    await cluster?.target.stop('SIGKILL')
    cluster = undefined
  }
  const measure = async (row: Row, capacityMin = 0, repeatCount = 0): Promise<boolean> => {
    const { harmsLeader = false } = TROUBLES[row.trouble]
    if (cluster && !(await becomesCalm(cluster.target))) await discard()
    if (cluster && harmsLeader && !(await cluster.target.hasSameLeader?.())) await discard()
    const warmUpMs = cluster === undefined && server === 'Insi' ? COLD_WARM_UP_MS : WARM_UP_MS
    cluster ??= { ...base, ...(await startTenants(server, settings.checkout, surroundings)) }
    const capacity = Math.max(capacityMin, await measureCapacity(cluster, row, warmUpMs))
    if (harmsLeader && !(await cluster.target.hasSameLeader?.())) throw new Error('The leader has changed too early')
    const outcome = await measureTrouble(cluster, row, capacity)
    const { seconds, useful } = outcome.load.between(outcome.startMs, outcome.endMs)
    if (row.trouble === 'overload' && useful / seconds > USEFUL_SHARE_MAX * capacity && isHeld(outcome)) {
      console.error(`The capacity is not ${capacity.toFixed(0)}, but at least ${(useful / seconds).toFixed(0)}.`)
      if (repeatCount === REPEATS_MAX) throw new Error('The load was no overload')
      return measure(row, useful / seconds, repeatCount + 1)
    }
    printRow(row, server, capacity, outcome)
    if (settings.hasSeries) printSeries(outcome)
    if (harmsLeader || !isHeld(outcome)) await discard()
    return isHeld(outcome) || !isPromised(row)
  }
  const results: boolean[] = []
  for (const row of rows.filter((one) => appliesTo(server, one)))
    results.push(
      await measure(row).catch(async (error: unknown) => {
        print([row.name, server, 'not measured'])
        console.error(error)
        await discard()
        return !isPromised(row)
      }),
    )
  await discard()
  return results.every(Boolean)
}

function installedPeers(): Access['server'][] {
  const found = { etcd: findEtcd() !== null, Valkey: spawnSync('valkey-server', ['--version']).error === undefined }
  return (['etcd', 'Valkey'] as const).filter((peer) => {
    if (!found[peer]) console.log(`${peer} is not in the PATH, so it has no rows.`)
    return found[peer]
  })
}

export async function measureRecovery(settings: Settings): Promise<void> {
  const rows = rowsFor(settings.only)
  const unknown = settings.only.split('|').find((text) => rowsFor(text).length === 0)
  if (unknown !== undefined) {
    console.error(`No row contains "${unknown}". ${ROWS_HELP}`)
    process.exitCode = 2
    return
  }
  const exitCode = await runInOwnNetwork()
  if (exitCode !== null) {
    process.exitCode = exitCode
    return
  }
  const peers = settings.hasPeers ? installedPeers() : []
  const folder = mkdtempSync(path.join(tmpdir(), 'insi-recovery-'))
  try {
    const simulation = simulate(0, 'even disks', folder)
    const base = { connectionsMax: settings.connectionsMax, program: buildClients(folder), simulation }
    console.log(LEGEND)
    print(HEADINGS)
    print(HEADINGS.map(() => '---'))
    if (!(await printRows({ ...base, server: 'Insi' }, rows, settings))) process.exitCode = 1
    for (const server of peers) await printRows({ ...base, server }, rows, settings)
    simulation.stop()
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

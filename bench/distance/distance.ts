// `npm run bench -- --distance`: Insi, etcd and Valkey with simulated distance between their servers, in alternating rounds.
import { fork, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { freePorts } from '../../test/support/connections/ports.ts'
import { checkOut, quantile } from '../compare.ts'
import { LOOPBACK, ROOT, asTenant, findEtcd, startEtcd, startInsi, startValkey, type Target } from '../targets.ts'
import { ROWS, warmUp, type Row } from './rows.ts'
import { roundTripTimesMs, simulate, syncTimesMs, type Simulation } from './simulation.ts'

const DISTANCES = [
  // Across zones, syncs and processor time would distort the count of round trips.
  { name: 'zones', roundTripMs: 1, disks: 'even disks', countsRoundTrips: false },
  { name: 'regions', roundTripMs: 31, disks: 'even disks', countsRoundTrips: true },
  { name: 'zones with uneven disks', roundTripMs: 1, disks: 'uneven disks', countsRoundTrips: false },
  { name: 'zones with different disks', roundTripMs: 1, disks: 'different disks', countsRoundTrips: false },
] as const

interface Settings {
  /** Is measured instead of the client at the leader. */
  readonly commit: string | undefined
  /** Measures only the rows whose name contains this text. `|` separates alternatives. */
  readonly only: string
  readonly runCount: number
  readonly warmUpSeconds: number
}

interface Column {
  readonly title: string
  readonly target: Target
}

const median = (numbers: readonly number[]): number => quantile(numbers, 0.5)
const printCells = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`)

export async function measureDistance(settings: Settings): Promise<void> {
  const isChosen = (name: string): boolean => settings.only.split('|').some((text) => name.includes(text))
  const plans = DISTANCES.map((distance) => ({
    distance,
    // The distance hardly changes the bytes.
    rows: ROWS.filter(
      ({ name }) => isChosen(`${distance.name}: ${name}`) && !(distance !== DISTANCES[0] && name.startsWith('bytes')),
    ),
  })).filter(({ rows }) => rows.length > 0)
  if (plans.length === 0) {
    const names = DISTANCES.flatMap((distance) => ROWS.map(({ name }) => `  ${distance.name}: ${name}`))
    return refuse(`No row contains "${settings.only}". The rows are:\n${names.join('\n')}`)
  }
  if (process.platform !== 'linux') return refuse('--distance needs Linux.')
  const etcd = findEtcd() ?? 'etcd'
  const versionOf = (program: string): string | undefined =>
    spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout?.split('\n')[0]
  const missing = ['cc', etcd, 'valkey-server', 'valkey-cli'].filter((program) => versionOf(program) === undefined)
  if (missing.length > 0) return refuse(`--distance needs ${missing.join(', ')} in the PATH.`)
  console.log(`${versionOf(etcd)}\n${versionOf('valkey-server')}`)
  console.log("Insi's tenant has the default limits. Clients use a follower, or Valkey's primary across the distance.")
  console.log('Valkey gets WAIT after each write, except from BullMQ. For that, a proxy in Node.js adds it.')

  const folder = mkdtempSync(path.join(tmpdir(), 'insi-distance-'))
  try {
    if (settings.commit !== undefined) checkOut(settings.commit, folder)
    for (const { distance, rows } of plans) await measureAt(distance, rows, { ...settings, etcd, folder })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

export function refuse(message: string): void {
  console.error(message)
  process.exitCode = 2
}

async function measureAt(
  { countsRoundTrips, disks, name, roundTripMs }: (typeof DISTANCES)[number],
  rows: readonly Row[],
  { commit, etcd, folder, runCount, warmUpSeconds }: Settings & { readonly etcd: string; readonly folder: string },
): Promise<void> {
  const simulation = simulate(roundTripMs, disks, folder)
  const running: Target[] = []
  const kept = (target: Target): Target => {
    running.push(target)
    return target
  }
  const insiOf = async (checkout: string): Promise<Target> =>
    asTenant(kept(await startInsi(3, undefined, false, checkout, undefined, simulation)))
  try {
    console.log(`\nAcross ${name}, simulated: a round trip of ${roundTripMs} ms, and ${disks}.`)
    const measuredMs = await printSimulation(simulation, folder)
    const insi = await insiOf(ROOT)
    const second =
      commit === undefined
        ? { title: 'Insi at the leader', target: insi }
        : { title: commit, target: onFollower(await insiOf(folder)) }
    const members = kept(await startEtcd(etcd, simulation))
    const valkey = kept(await startValkey(true, 2, simulation))
    const all: Column[] = [
      { title: 'Insi', target: onFollower(insi) },
      second,
      { title: 'etcd', target: { ...members, url: members.followerUrl ?? '' } },
      { title: 'Valkey', target: { ...valkey, redisPort: await simulation.routeTo(valkey.redisPort ?? 0) } },
    ]
    await Promise.all(all.map(({ target }) => warmUp(target, warmUpSeconds)))
    all.push({ title: 'Valkey with WAIT', target: kept(await withWait(valkey, simulation)) })
    for (const [unit, own] of Map.groupBy(rows, (row) => row.unit)) {
      const columns = all.filter((column) => own.some((row) => isIn(row, column)))
      const hasTrips = countsRoundTrips && unit === 'ms'
      const format = (figure: number): string =>
        `${figure.toFixed(unit === 'ms' ? 2 : 0)}${hasTrips ? ` (${(figure / measuredMs).toFixed(1)})` : ''}`
      const titles = columns.map(({ title }) => title)
      const head = [
        `${name}, median ${unit}${hasTrips ? ' (round trips)' : ''}`,
        ...titles,
        ...titles.slice(1).map((title) => `Insi ÷ ${title}`),
      ]
      console.log()
      printCells(head)
      printCells(head.map(() => '---'))
      for (const row of own) {
        const figures = await measureRow(row, columns, runCount)
        const [ours = 0, ...peers] = figures
        printCells([
          row.name,
          ...figures.map((figure) => (figure === undefined ? '' : format(figure))),
          ...peers.map((peer) => (peer === undefined ? '' : (ours / peer).toFixed(2))),
        ])
      }
    }
    for (const target of running)
      if ((await target.hasSameLeader?.()) === false)
        refuse(`The leader has changed (${target.name}), so these figures are wrong. Try again on a quieter machine.`)
  } finally {
    await Promise.all(running.map((target) => target.stop()))
    simulation.stop()
  }
}

export const onFollower = (target: Target): Target => ({
  ...target,
  url: target.nodes?.[1]?.url ?? '',
  redisPort: target.followerRedisPort ?? 0,
})

const isIn = ({ peers }: Row, { target, title }: Column): boolean => target.nodes !== undefined || peers.includes(title)

export async function withWait(valkey: Target, simulation: Simulation): Promise<Target> {
  const [port = 0] = await freePorts(1)
  const proxy = fork(path.join(import.meta.dirname, 'waiting-proxy.ts'), [port, valkey.redisPort].map(String))
  await once(proxy, 'message')
  return { ...valkey, redisPort: await simulation.routeTo(port), stop: async () => void proxy.kill() }
}

/** Resolves with the measured round trip. */
async function printSimulation(simulation: Simulation, folder: string): Promise<number> {
  const roundTripMs = median(await roundTripTimesMs(simulation))
  const [slow, plain] = [simulation, LOOPBACK].map((surroundings) =>
    syncTimesMs(surroundings, folder).map((timesMs) => median(timesMs).toFixed(2)),
  )
  const syncs = ['fdatasync', 'a write with O_DSYNC'].map(
    (kind, at) => `${kind} ${slow?.[at]} ms instead of ${plain?.[at]}`,
  )
  console.log(`Measured: round trip ${roundTripMs.toFixed(2)} ms, ${syncs.join(', ')}.`)
  return roundTripMs
}

/** Resolves with the median for each column that supports the row. */
async function measureRow(row: Row, columns: readonly Column[], runCount: number): Promise<(number | undefined)[]> {
  const sides = await Promise.all(
    columns.map(async (column) => ({
      meter: isIn(row, column) ? await row.open(column.target) : undefined,
      samples: [] as number[],
    })),
  )
  try {
    // The order alternates, because a server is still cleaning up while the next one is measured.
    for (let at = 0; at < runCount * row.roundsPerRun; at += 1)
      for (const { meter, samples } of at % 2 === 0 ? sides : sides.toReversed())
        samples.push(...((await meter?.round()) ?? []))
  } finally {
    for (const { meter } of sides) meter?.close()
  }
  return sides.map(({ meter, samples }) => meter && median(samples))
}

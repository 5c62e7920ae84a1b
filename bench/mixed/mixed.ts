// `npm run bench -- --mixed`: different commands on one shared connection, with slow syncs, beside Valkey with the same guarantee.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { quantile } from '../compare.ts'
import { onFollower, refuse, withWait } from '../distance/distance.ts'
import { simulate } from '../distance/simulation.ts'
import type { Simulation } from '../distance/simulation.ts'
import { asTenant, startInsi, startValkey } from '../targets.ts'
import type { Target } from '../targets.ts'
import { application, throughInsi, throughIoredis } from './application.ts'
import { CALLERS, Clients } from './callers.ts'
import type { Meter } from './callers.ts'
import { CLIFFS } from './cliffs.ts'

const APPLICATION = 'a mixed application'
const NODES = 3
const ROUND_TRIP_MS = 1
const SYNC_MS = 20

interface Settings {
  /** Has the source of the nodes. */
  readonly checkout: string
  /** Measures only the rows whose name contains this text. `|` separates alternatives. */
  readonly only: string
  readonly runCount: number
}

export async function measureMixed({ checkout, only, runCount }: Settings): Promise<void> {
  const isChosen = (name: string): boolean => only.split('|').some((text) => name.includes(text))
  const cliffs = CLIFFS.filter(({ name }) => isChosen(name))
  const hasApplication = isChosen(APPLICATION)
  if (cliffs.length === 0 && !hasApplication) {
    const names = [APPLICATION, ...CLIFFS.map(({ name }) => name)]
    return refuse(`No row contains "${only}". The rows are:\n  ${names.join('\n  ')}`)
  }
  const programs = hasApplication ? ['cc', 'valkey-server', 'valkey-cli'] : ['cc']
  const missing = programs.filter((program) => spawnSync(program, ['--version']).error !== undefined)
  if (process.platform !== 'linux' || missing.length > 0) return refuse(`--mixed needs Linux, ${programs.join(', ')}.`)

  await using running = new AsyncDisposableStack()
  const folder = running.adopt(mkdtempSync(path.join(tmpdir(), 'insi-mixed-')), (one) =>
    rmSync(one, { recursive: true, force: true }),
  )
  const simulation = running.adopt(simulate(ROUND_TRIP_MS, 'even disks', folder), (one) => one.stop())
  const setSyncs = (fixedMs: number): void => {
    for (let at = 0; at < NODES; at += 1) simulation.delay(at, { fixedMs })
  }
  const cluster = await startInsi(NODES, undefined, false, checkout, undefined, simulation)
  const insi = await asTenant(running.adopt(cluster, (one) => one.stop()))
  console.log(`A round trip between servers takes ${ROUND_TRIP_MS} ms longer, and a sync ${SYNC_MS} ms.`)
  setSyncs(SYNC_MS)
  if (hasApplication) await compareWithValkey(insi, simulation, runCount)
  if (cliffs.length > 0) console.log('\n| cost | ratio | load | baseline | unit |\n|---|---|---|---|---|')
  for (const cliff of cliffs) {
    const { name, syncMs = SYNC_MS, unit = 'ms' } = cliff
    await using own = new AsyncDisposableStack()
    const leader = cliff.isAlone
      ? await asTenant(own.adopt(await startInsi(1, undefined, false, checkout), (one) => one.stop()))
      : insi
    const clients = own.use(new Clients())
    setSyncs(syncMs)
    const [load = 0, baseline = 0] = await costsOf(await cliff.open(leader, clients), runCount)
    const figures = [load / baseline, load, baseline].map((figure) => figure.toFixed(2))
    console.log(`| ${name}${syncMs === SYNC_MS ? '' : ` (syncs of ${syncMs} ms)`} | ${figures.join(' | ')} | ${unit} |`)
  }
  if ((await insi.hasSameLeader?.()) === false)
    refuse('The leader has changed, so these figures are wrong. Try again on a quieter machine.')
}

/** As with `--distance`, the clients are in another zone than the leader. */
async function compareWithValkey(insi: Target, simulation: Simulation, runCount: number): Promise<void> {
  await using running = new AsyncDisposableStack()
  const valkey = running.adopt(await startValkey(true, NODES - 1, simulation), (one) => one.stop())
  const proxy = running.adopt(await withWait(valkey, simulation), (one) => one.stop())
  const clients = running.use(new Clients())
  const senders = {
    'Insi, ioredis': throughIoredis(clients.ioredis(onFollower(insi))),
    'Insi, insi-client': throughInsi(clients.insi(onFollower(insi))),
    'Valkey, WAIT after each batch': throughIoredis(clients.ioredis(proxy)),
  }
  const costsMs = await costsOf(Object.values(senders).map(application), runCount)
  const peerMs = costsMs.at(-1) ?? 0
  console.log(`\n| ${APPLICATION}, ${CALLERS} callers | operations a second | ÷ Valkey |`)
  console.log('|---|---|---|')
  for (const [at, name] of Object.keys(senders).entries()) {
    const costMs = costsMs[at] ?? 0
    console.log(`| ${name} | ${Math.round(1_000 / costMs)} | ${(peerMs / costMs).toFixed(2)} |`)
  }
}

/** The median for each meter. They take turns, because the machine's speed varies. The first round is a warm-up. */
async function costsOf(meters: readonly Meter[], runCount: number): Promise<number[]> {
  const sides = meters.map((meter) => ({ meter, costs: [] as number[] }))
  for (let round = 0; round <= runCount; round += 1) for (const { costs, meter } of sides) costs.push(await meter())
  return sides.map(({ costs }) => quantile(costs.slice(1), 0.5))
}

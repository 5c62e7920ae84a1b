// `npm run bench -- --slow-node`: what one slow node does to the clients of the others. Each row gets new clusters.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { untilAllVote, watched } from '../cluster-watch.ts'
import { checkOut } from '../compare.ts'
import { simulate, type Simulation } from '../distance/simulation.ts'
import { ROOT, asTenant, findEtcd, startEtcd, startInsi, type Target } from '../targets.ts'
import type { Victim } from './faults.ts'
import { FULL, QUICK, REACTION_MS } from './measures.ts'
import { ROWS, type Row } from './rows.ts'
import { TIMEOUT_MS } from './traffic.ts'

const HEADINGS = ['row', 'nodes', 'goal', 'figure', 'leader', 'blamed', 'errors', 'ms', 'etcd']
const LEGEND = `Without a fault, a round trip takes 1 ms and a sync 1.5 ms longer than on this machine.
Medians are those of the healthy nodes, before the fault → from ${REACTION_MS / 1_000} s after it began. The figure is their largest ratio.
Errors are those of the healthy nodes / the other one. A request fails after ${TIMEOUT_MS} ms, and each failure counts as that long.\n`

const print = (cells: readonly unknown[]): void => console.log(`| ${cells.join(' | ')} |`)

interface Settings {
  readonly isQuick: boolean
  readonly nodeCounts: readonly number[]
  /** Texts with `|` between them. A row must contain one of them. */
  readonly only: string
}

export async function measureSlowNode({ isQuick, nodeCounts, only }: Settings): Promise<void> {
  const rows = ROWS.filter(({ name }) => only.split('|').some((text) => name.includes(text)))
  if (rows.length === 0) {
    console.error(`No row contains "${only}". The rows are:\n${ROWS.map(({ name }) => `  ${name}`).join('\n')}`)
    process.exitCode = 2
    return
  }
  if (findEtcd() === null) console.log('etcd is not in the PATH, so its column is empty.')
  const folder = mkdtempSync(path.join(tmpdir(), 'insi-slow-node-'))
  try {
    if (rows.some((row) => row.released))
      checkOut(readFileSync(path.join(ROOT, '.ci/latest-release'), 'utf8').trim(), folder)
    console.log(LEGEND)
    print(HEADINGS)
    print(HEADINGS.map(() => '---'))
    for (const count of nodeCounts)
      for (const row of rows)
        await printRow(row, count, isQuick ? QUICK : FULL, folder).catch((error: unknown) => {
          print([row.name, count, 'not measured'])
          console.error(error)
          process.exitCode = 1
        })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

async function printRow(row: Row, count: number, plan: typeof FULL, folder: string): Promise<void> {
  const [simulations, targets] = [[] as Simulation[], [] as Target[]]
  // Insi begins with its first node as the leader.
  const offset = Number(row.name.includes('follower'))
  const start = async (launch: (simulation: Simulation) => Promise<Target>): Promise<Victim> => {
    const simulation = simulate(1, row.disks ?? 'even disks', folder, true)
    simulations.push(simulation)
    simulation.delay(offset, row.delays ?? {})
    const target = await launch(simulation)
    targets.push(target)
    return { simulation, target, at: ((target.urls?.indexOf(target.url) ?? 0) + offset) % count }
  }
  try {
    const binary = row.hasEtcd ? findEtcd() : null
    const etcd = binary === null ? undefined : await start((simulation) => startEtcd(binary, simulation, count))
    const sources = Array.from({ length: count }, (_, at) =>
      row.released === (at === offset ? 'the node' : 'the others') ? folder : ROOT,
    )
    const root = await start((simulation) => startInsi(count, undefined, false, sources, undefined, simulation))
    await untilAllVote(root.target)
    if (root.at !== offset) throw new Error('The leader has changed while the cluster started')
    const insi = { ...root, target: await asTenant(root.target) }
    const { blamed, isCalm, leader, result } = await watched(insi.target, (watch) =>
      row.measure({ etcd, insi, plan, watch }),
    )
    const { details, errors, figure, unit, ...others } = result
    const isMet = row.goal === undefined ? isCalm : figure <= row.goal
    const doubt = row.goal !== undefined && others.isDistorted ? '? (machine too busy)' : ''
    const goal = `${row.goal ?? 'no reaction'}: ${isMet ? 'met' : 'MISSED'}${doubt}`
    print([
      `${row.name} (node${insi.at})`,
      count,
      goal,
      `${figure.toFixed(1)} ${unit}`,
      leader,
      blamed,
      errors,
      details,
      others.etcd,
    ])
  } finally {
    await Promise.all(targets.map((target) => target.stop('SIGKILL')))
    for (const simulation of simulations) simulation.stop()
  }
}

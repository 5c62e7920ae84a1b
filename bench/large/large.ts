// `npm run bench -- --large`: grows the data of a node past the memory of its container, and measures all rows at each size.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { bundle } from '../../test/support/bundle-programs.ts'
import { ROOT } from '../targets.ts'
import { ContainerNode, PROGRAMS, checkedHeapMiB, type Container } from './container-node.ts'
import { VALUE_BYTES, keyCountOf, loadedCount } from './data.ts'
import { LargeCluster } from './large-cluster.ts'
import { ROWS, measureLoad, type Row, type Scene } from './rows.ts'

interface Settings extends Container {
  readonly sizesGB: readonly number[]
  /** Texts with commas between them. The title of a row must contain one. */
  readonly only: string
  readonly keptFolder: string | undefined
  readonly seconds: number
}

/** Prints the result of the row, or why it failed. Returns whether it has a result. */
async function printRow(scene: Scene, { title, measure, hasSeveralNodes }: Row): Promise<boolean> {
  const { cluster, sizeGB } = scene
  const print = (result: string): void => console.log(`| ${sizeGB} GB | ${title} | ${result.replaceAll(/\s+/g, ' ')} |`)
  try {
    if (!cluster.first.isRunning) {
      console.error(await cluster.first.ending())
      await cluster.restart()
    }
    if (!hasSeveralNodes) await cluster.shrink()
    print(await measure(scene))
    return true
  } catch (error) {
    print(`FAILED: ${String(error)}`)
    process.exitCode = 1
    return false
  } finally {
    cluster.disconnect()
  }
}

async function measureSize(scene: Scene, only: string): Promise<void> {
  if ((await loadedCount(scene.cluster, 'kept')) > keyCountOf('kept', scene.sizeGB))
    return console.error(`Skipped ${scene.sizeGB} GB, because the node already has more data.`)
  if (!(await printRow(scene, { title: 'load', measure: measureLoad }))) return
  for (const row of ROWS) if (only.split(',').some((text) => row.title.includes(text))) await printRow(scene, row)
}

/** Prints a table; see docs/reference/MEMORY.md. */
export async function measureLarge(settings: Settings): Promise<void> {
  const { keptFolder, memoryMiB, only, seconds, sizesGB } = settings
  console.log(`Each node has ${memoryMiB} MiB without swap, and a heap of ${await checkedHeapMiB(settings)} MiB.`)
  console.log(
    `Values are ${VALUE_BYTES} random bytes. Keys are loaded in ascending order, which keeps compaction cheap.`,
  )
  console.log('"Cold" keys are chosen at random. They are only cold if the row shows reads from disk.')
  await bundle(ROOT, PROGRAMS, ['insid', 'insic'])
  const folder = path.resolve(keptFolder ?? mkdtempSync(path.join(tmpdir(), 'insi-bench-')))
  const cluster = new LargeCluster(folder, settings, await ContainerNode.create('node0', folder))
  process.once('exit', () => {
    for (const node of cluster.nodes) node.kill()
    if (keptFolder === undefined) rmSync(folder, { recursive: true, force: true })
  })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  await cluster.start()
  console.log('\n| size | row | result |\n|---|---|---|')
  for (const sizeGB of sizesGB) await measureSize({ cluster, sizeGB, seconds }, only)
  cluster.disconnect()
  await cluster.shrink()
}

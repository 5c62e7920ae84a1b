// Creates a readable copy of a damaged LevelDB database. The original is not changed. Intact files are shared as hard links.
import { copyFile, link, mkdir, readFile, readdir, rm, unlink, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { Level } from 'level'
import { messageOf } from '../../base/errors.ts'
import { withoutFlippedBit } from '../../base/flipped-bit.ts'
import { checkTable, hideUnreadableBlocks, repairTable } from './table-file.ts'
import { correctLogs, damagedLogs, repairLogFile } from './log-file.ts'
import { levelFileName } from './level-check.ts'
import { readManifest } from './manifest.ts'
import type { LiveFiles } from './manifest.ts'

export interface CopyReport {
  /** The problems that were found, one per file. */
  readonly faults: readonly string[]
  /** True if entries with unknown keys are lost, or have been replaced by older versions. */
  readonly isIncomplete: boolean
}

/** Creates `copy` from the database in `original`. Deletes any previous content of `copy`. */
export async function copyDamaged(original: string, copy: string): Promise<CopyReport> {
  await rm(copy, { recursive: true, force: true })
  await mkdir(copy, { recursive: true })
  const faults: string[] = []
  const names = (await readdir(original)).filter((name) => /^(CURRENT|MANIFEST-\d+|\d+\.(ldb|log))$/.test(name))
  for (const name of names) await share(path.join(original, name), path.join(copy, name))
  const files = await readManifest(copy).catch(async (error: unknown) => {
    const repaired = await repairManifest(copy, names)
    faults.push(faultOf('the manifest', error, repaired !== null))
    return repaired
  })
  let isIncomplete = files === null
  for (const name of names.filter((candidate) => candidate.endsWith('.ldb'))) {
    const isLive = files === null || files.tables.has(Number.parseInt(name, 10))
    if (!isLive) await unlink(path.join(copy, name))
    else if (!(await copyTable(path.join(copy, name), faults))) isIncomplete = true
  }
  for (const number of files?.tables.keys() ?? []) {
    if (names.includes(levelFileName(number, 'ldb'))) continue
    faults.push(`${levelFileName(number, 'ldb')}: it is missing`)
    isIncomplete = true
  }
  const oldest = levelFileName(files?.logNumber ?? 0, 'log')
  if (files !== null && files.logNumber > 0 && !names.includes(oldest)) faults.push(`${oldest}: it is missing`)
  await correctLogs(copy, files?.logNumber ?? 0)
  for (const { fault, name, soundBytes } of await damagedLogs(copy, files?.logNumber ?? 0)) {
    if (fault !== null) faults.push(`${name}: ${fault}`)
    await replace(path.join(copy, name), (await readFile(path.join(copy, name))).subarray(0, soundBytes))
  }
  // Creates a manifest from the existing tables and logs, and drops data that cannot be decoded.
  if (isIncomplete) await (Level as unknown as { repair(directory: string): Promise<void> }).repair(copy)
  return { faults, isIncomplete }
}

async function share(from: string, to: string): Promise<void> {
  await link(from, to).catch(() => copyFile(from, to))
}

/** Replaces a shared file with a separate one. */
async function replace(file: string, content: Buffer): Promise<void> {
  await unlink(file)
  await writeFile(file, content)
}

/** Corrects single-bit errors in CURRENT and in the manifest. Returns null if this is not sufficient. */
async function repairManifest(copy: string, names: readonly string[]): Promise<LiveFiles | null> {
  const pointer = await readFile(path.join(copy, 'CURRENT')).catch(() => Buffer.alloc(0))
  const name = withoutFlippedBit(pointer, (bytes) => names.find((each) => bytes.equals(Buffer.from(`${each}\n`))))
  if (name?.startsWith('MANIFEST-') !== true) return null
  const manifest = await readFile(path.join(copy, name))
  if (!repairLogFile(manifest)) return null
  await replace(path.join(copy, 'CURRENT'), Buffer.from(`${name}\n`))
  await replace(path.join(copy, name), manifest)
  return readManifest(copy).catch(() => null)
}

/** Returns false if some entries of the table cannot be read. */
async function copyTable(file: string, faults: string[]): Promise<boolean> {
  const content = await readFile(file)
  try {
    checkTable(content)
    return true
  } catch (error) {
    const isRepaired = repairTable(content)
    faults.push(faultOf(path.basename(file), error, isRepaired))
    const hiddenCount = isRepaired ? 0 : hideUnreadableBlocks(content)
    await (hiddenCount === null ? unlink(file) : replace(file, content))
    return hiddenCount === 0
  }
}

function faultOf(name: string, error: unknown, isRepaired: boolean): string {
  return `${name}: ${messageOf(error)}${isRepaired ? '. A single bit had changed and has been corrected' : ''}`
}

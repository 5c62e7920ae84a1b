// Keeps the data of a node in a folder while its cluster is replaced, and then deletes it or brings it back. Meanwhile, the node runs like
// one with an empty disk. Files only move when the node starts, and each move can be repeated after a crash.
//
//   serving ──► leaving ──► retired ──► serving, in the new cluster
//                              └──────► returning ──► serving, in the old one
import { readFile, rm } from 'node:fs/promises'
import path from 'node:path'
import type { Mark } from '../archive/catalog/history.ts'
import { InsiError } from '../base/errors.ts'
import { missingAsUndefined } from '../base/files.ts'
import { LOCK_DIRECTORY } from '../storage/directory-lock.ts'
import { BALLAST_FILE } from '../storage/disk-reserve.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { KEPT_PREFIX, moveContent } from '../storage/set-aside.ts'
import { RETIRED_DIRECTORY } from './node-files.ts'
import type { KnownKeys } from './revoke-tenants.ts'
import type { StoppedData } from './stopped-log.ts'

const RECORD_FILE = 'replacement.json'
/** The beginnings of the names that belong to the node, whatever its cluster is. */
const STAYING = [RECORD_FILE, RETIRED_DIRECTORY, LOCK_DIRECTORY, BALLAST_FILE, KEPT_PREFIX, 'tls']

/** How far a node had got when it stopped. */
export interface Held extends Pick<StoppedData, 'lostFileCount' | 'spans' | 'stateHash' | 'through' | 'timeMs'> {
  readonly voter: Mark['voter']
  /** So that the new cluster does not bring revoked API keys back. */
  readonly tenants?: KnownKeys['tenants']
  readonly operatorKeyUuids?: KnownKeys['operatorKeyUuids']
}

export interface ReplacementRecord {
  readonly phase: 'serving' | 'leaving' | 'retired' | 'returning'
  readonly clusterId: string
  /** The clusters that it has replaced. A mounted identity marker names them for a while longer. */
  readonly formerIds: readonly string[]
  /** Absent if the node had no usable data. */
  readonly held?: Held | undefined
}

export const retiredDirectory = (directory: string): string => path.join(directory, RETIRED_DIRECTORY)

export const writeReplacement = (directory: string, record: ReplacementRecord): Promise<void> =>
  new NodeDisk(directory).writeFileAtomic(RECORD_FILE, Buffer.from(`${JSON.stringify(record)}\n`))

/** The record of a node whose cluster was replaced by `clusterId`. */
export const succeeded = (record: ReplacementRecord, clusterId: string): ReplacementRecord => ({
  phase: 'serving',
  clusterId,
  formerIds: [...record.formerIds, record.clusterId],
})

export const deleteRetired = (directory: string): Promise<void> =>
  rm(retiredDirectory(directory), { recursive: true, force: true })

/** Moves the files as the record says, and returns the new one. The directory must be locked, and its data closed. */
export async function settleReplacement(directory: string): Promise<ReplacementRecord | null> {
  const record = await readReplacement(directory)
  if (record === null || record.phase === 'serving' || record.phase === 'retired') return record
  const { clusterId, formerIds, phase } = record
  const isData = (name: string): boolean => !STAYING.some((start) => name.startsWith(start))
  if (phase === 'leaving') await moveContent(directory, retiredDirectory(directory), isData)
  else await moveContent(retiredDirectory(directory), directory)
  const settled: ReplacementRecord =
    phase === 'leaving' ? { ...record, phase: 'retired' } : { phase: 'serving', clusterId, formerIds }
  await writeReplacement(directory, settled)
  return settled
}

async function readReplacement(directory: string): Promise<ReplacementRecord | null> {
  const file = path.join(directory, RECORD_FILE)
  const text = await readFile(file, 'utf8').catch(missingAsUndefined)
  try {
    return text === undefined ? null : (JSON.parse(text) as ReplacementRecord)
  } catch (cause) {
    const advice = `Delete it. If the folder ${RETIRED_DIRECTORY} beside it has the data that you need, first move that up`
    throw new InsiError('IDENTITY_CORRUPT', `${file} is damaged. ${advice}`, { cause })
  }
}

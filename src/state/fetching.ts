// Says which records a read or a command is about to need, so that a cold store can fetch them together. See storage/cold-reads.ts.
import { latin1Of } from '../base/latin1.ts'
import type { Entry } from '../raft/types.ts'
import { NotFetched, withoutWaiting } from '../storage/cold-reads.ts'
import { dataKey } from '../storage/keyspace.ts'
import { prefixOf } from './apply/records.ts'
import { decodeCommand } from './commands/command-codec.ts'
import { directOf, operationsIn } from './commands/commands.ts'
import type { Command, Space, TenantId } from './commands/commands.ts'
import type { StateReader } from './state-reader.ts'

export { NotFetched, WAIT_MS_MAX, waitedMsOf, withoutWaiting } from '../storage/cold-reads.ts'
export type { ColdReads } from '../storage/cold-reads.ts'

/** A read may end early, for example because its reply is full. The limit doubles each time that it does not. */
const FIRST_FETCHED_BYTES_MAX = 2 * 1024 * 1024

/** This is more than the first rounds of fetching can hold. */
const PIECES_AT_ONCE_MAX = 4_096

interface Place {
  readonly space: Space
  readonly key: Uint8Array
}

export const storeKeysAt = (reader: StateReader, tenantId: TenantId, places: readonly Place[]): Buffer[] =>
  places
    .filter(({ space }) => space === 'value' || !reader.isCacheInMemory)
    .map(({ key, space }) => dataKey(prefixOf(space), tenantId, key))

const distinct = <Key extends Uint8Array>(keys: readonly Key[]): Key[] => [
  ...new Map(keys.map((key) => [latin1Of(key), key])).values(),
]

/** What has been fetched for one read. */
export class Fetching {
  /** Store keys, with one character for each byte. */
  readonly fetched = new Set<string>()
  readonly #reader: StateReader
  readonly #tenantId: TenantId
  readonly #named: readonly Buffer[]
  #sizeBytesMax = FIRST_FETCHED_BYTES_MAX

  constructor(reader: StateReader, tenantId: TenantId, places: readonly Place[]) {
    this.#reader = reader
    this.#tenantId = tenantId
    this.#named = distinct(storeKeysAt(reader, tenantId, places))
  }

  /** Fetches `missed`, and then as many of the places as fit. A read that has missed a whole string also gets the pieces of the others. */
  async fetch(missed?: NotFetched): Promise<void> {
    const isNew = (storeKey: Uint8Array): boolean => !this.fetched.has(latin1Of(storeKey))
    const storeKeys = distinct([...(missed?.storeKeys ?? []), ...this.#named]).filter(isNew)
    for (const head of missed?.isWholeString ? this.#named : []) {
      if (storeKeys.length > PIECES_AT_ONCE_MAX) break
      if (!isNew(head)) storeKeys.push(...this.#reader.piecesOf(head).filter(isNew))
    }
    const done = await this.#reader.coldReads?.fetch(storeKeys, this.#tenantId, this.#sizeBytesMax)
    this.#sizeBytesMax *= 2
    for (const storeKey of done ?? storeKeys) this.fetched.add(latin1Of(storeKey))
  }
}

/** Calls `work`, which has no effects, until it has found all its records in memory. It will probably read `places`. */
export async function readFetched<Result>(
  reader: StateReader,
  tenantId: TenantId,
  work: (reader: StateReader) => Result,
  places: readonly Place[] = [],
): Promise<Result> {
  let fetching: Fetching | undefined
  for (;;) {
    try {
      return withoutWaiting(work, reader, fetching?.fetched)
    } catch (error) {
      if (!(error instanceof NotFetched)) throw error
      await (fetching ??= new Fetching(reader, tenantId, places)).fetch(error)
    }
  }
}

/** Undefined if the store is warm. */
export function fetchIfCold(reader: StateReader, tenantId: TenantId, places: () => readonly Place[]) {
  return reader.coldReads?.isCold === true ? new Fetching(reader, tenantId, places()).fetch() : undefined
}

/** The records that the first entries name, until there are `countMax`. */
export function storeKeysIn(entries: readonly Entry[], countMax: number): Buffer[] {
  const storeKeys: Buffer[] = []
  for (const entry of entries) {
    if (storeKeys.length >= countMax) break
    const command = entry.kind === 'command' ? decodeCommand(entry.data) : undefined
    for (const storeKey of command === undefined ? [] : storeKeysOf(command)) storeKeys.push(storeKey)
  }
  return storeKeys
}

function storeKeysOf(command: Command): Buffer[] {
  const direct = directOf(command)
  if (!('tenantId' in direct)) return []
  const parts = [...('compare' in direct ? direct.compare : []), ...(operationsIn(direct) ?? [direct])]
  return parts.flatMap((part) => {
    const namesRecord = 'key' in part && 'space' in part && part.type !== 'kv.receipt' && part.type !== 'kv.notice'
    return namesRecord ? dataKey(prefixOf(part.space), direct.tenantId, part.key) : []
  })
}

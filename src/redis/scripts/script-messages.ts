// What a node and its script threads send to each other.
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import type { Grant } from '../../contract/grant.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import type { Space } from '../../state/commands/commands.ts'

/** A value that Lua and the Redis protocol share. `ok` is a status, and `err` an error. */
export type ScriptValue =
  Uint8Array | number | null | { readonly ok: Uint8Array } | { readonly err: Uint8Array } | readonly ScriptValue[]

export interface Script {
  readonly text: Uint8Array
  readonly keys: readonly Uint8Array[]
  readonly args: readonly Uint8Array[]
  readonly isReadOnly: boolean
  /** The database that it starts with. */
  readonly space: Space
  readonly grants: readonly Grant[]
}

const ARGUMENT_OVERHEAD_BYTES = 64

/** How many of the scripts, from the first, one message has room for. Larger ones would delay everything else that the node does. */
export function countWithRoom(scripts: readonly Script[]): number {
  let sizeBytes = 0
  const end = scripts.findIndex(({ args, keys, text }) => {
    sizeBytes += text.length
    for (const list of [keys, args]) for (const one of list) sizeBytes += one.length + ARGUMENT_OVERHEAD_BYTES
    return sizeBytes > PEER_VALUE_SIZE_BYTES_MAX
  })
  return end === -1 ? scripts.length : end
}

export interface RecordName {
  readonly space: Space
  readonly key: Uint8Array
}

export interface KnownRecord extends RecordName {
  /** Null if there is none. */
  readonly record: { readonly payload: Uint8Array; readonly expiresAtMs: number } | null
}

/** Scripts that run one after the other. Each sees the changes of those before it. */
export interface ScriptJob {
  readonly scripts: readonly Script[]
  /** For the random numbers of each script. They stay the same while its keys are discovered, because those may depend on them. */
  readonly seeds: readonly number[]
  readonly records: readonly KnownRecord[]
  /** The scripts are only compiled. The reply is null unless that fails. */
  readonly isCheck?: boolean
  readonly nowMs: number
  readonly valueBytesMax: number
  readonly standardTtlMs: Readonly<Record<Space, number>>
}

export interface ScriptOutcome {
  readonly reply: ScriptValue
  /** How many keys the script has read or changed, counted for each command. */
  readonly operationCount: number
}

/** Everything that the scripts have changed, or the records that they also need. */
export type ScriptAnswer =
  | { readonly outcomes: readonly ScriptOutcome[]; readonly operations: readonly StoreOperation[] }
  | { readonly missing: readonly RecordName[] }

/** Keys that the scripts of one job can use. */
export const SCRIPT_KEYS_MAX = 1_000

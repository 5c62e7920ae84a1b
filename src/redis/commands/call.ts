// What a command can use: the keys of its database, and the reply. Arguments, members and values have one character for each
// byte.
import type { Collection } from '../../collections/collection.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { KeyEvent } from '../../state/key-events.ts'
import type { Expiry } from '../protocol/arguments.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import type { AccessName } from './access.ts'

export interface Call {
  readonly out: Replies
  readonly nowMs: number
  /** See PlanContext. */
  readonly clockAheadMs: number
  readonly valueBytesMax: number
  /** Throws unless the caller may use this access too. */
  require(access: AccessName): void
  /** An integer below `count`. */
  random(count: number): number
  /** Call this before other work that takes as long as looking at this many members. Throws if it needs a thread or a turn. */
  spend(memberCount: number): void

  /** Empty if the key is missing. Throws WRONGTYPE. Changes are only stored if the command does not throw. */
  open(name: string, type: CollectionType): Collection
  /** An empty collection that takes the place of the key, whatever its type. */
  replace(name: string, type: CollectionType): Collection
  typeOf(name: string): CollectionType | 'string' | 'none'
  /** Throws WRONGTYPE. */
  string(name: string, start?: number, end?: number): Buffer | undefined
  /** Of a string. Throws WRONGTYPE. */
  lengthOf(name: string): number | undefined
  /** Null deletes the key. Only `set` replaces its TTL. */
  setString(name: string, value: Buffer | null, event?: 'set' | 'pfadd'): void
  /** Like SET with a time. Without one, the key gets the standard TTL. */
  setExpiring(name: string, value: Buffer, expiry: Expiry | undefined): void
  /** Like SETRANGE, but without its event. */
  setBits(name: string, offset: number, value: Buffer): void
  /** Returns whether it has copied the key. `number` is that of the target's database. */
  copy(
    source: string,
    target: string,
    how: { readonly isReplaced: boolean; readonly number: number | undefined },
  ): boolean

  /** Reports what the command has done to a key, unless `count` is 0, and returns `count`. `new` and `del` are reported automatically. */
  notify(event: KeyEvent, name: string | undefined, count?: number): number
  /** A number from which a later scan continues at `key`. */
  cursorAt(key: string): number
  keyAt(cursor: number): string

  /** Replies with a string, or with null. */
  text(text: string | undefined): void
  texts(texts: readonly (string | undefined)[]): void
  /** Ends a read with about `count` members of its collection, or pieces of its string. `write` can be called in later turns. */
  each<Member>(count: number, members: Iterable<Member>, write: (member: Member) => void): void
}

/** A thread has its answers at once, and the main thread has to wait for them. */
export type Later<Value> = Value | Promise<Value>

/** The keys of the selected database that the caller may use, as stored keys. */
export interface KeyLists {
  scan(options: {
    readonly cursor: number
    readonly pattern: Buffer
    readonly limit: number
  }): Later<{ readonly cursor: number; readonly keys: readonly Buffer[] }>
  /** Without their values. */
  read(keys: readonly Buffer[]): Later<readonly CommandResult[]>
  matching(pattern: Buffer): Later<readonly Buffer[]>
  count(): Later<number>
  random(): Later<Buffer | undefined>
  /** `numbers` are those of databases. By default, that of the selected one. Only jobs can do this. */
  flush?(numbers?: readonly number[]): void
}

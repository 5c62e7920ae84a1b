// What a command for collections can use: the keys of its database, and the reply. Arguments, members and values have one character for each
// byte.
import type { CollectionType } from '../../contract/collection-types.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import type { Replies } from './plan.ts'
import type { Collection } from '../trees/collection.ts'

export interface Call {
  readonly out: Replies
  readonly nowMs: number
  readonly valueBytesMax: number
  /** Throws unless the caller may use this route too. */
  require(route: CollectionCommand['route']): void
  /** An integer below `count`. */
  random(count: number): number

  /** Empty if the key is missing. Throws WRONGTYPE. Changes are only stored if the command does not throw. */
  open(name: string, type: CollectionType): Collection
  /** An empty collection that takes the place of the key, whatever its type. */
  replace(name: string, type: CollectionType): Collection
  typeOf(name: string): CollectionType | 'string' | 'none'
  /** Throws WRONGTYPE. */
  string(name: string): Buffer | undefined
  /** Null deletes the key. */
  setString(name: string, value: Buffer | null, expiry: 'keep' | 'reset'): void
  /** Returns whether it has copied the key. `number` is that of the target's database. */
  copy(
    source: string,
    target: string,
    how: { readonly isReplaced: boolean; readonly number: number | undefined },
  ): boolean

  /** A number from which a later scan continues at `key`. */
  cursorAt(key: string): number
  keyAt(cursor: number): string

  /** Replies with a string, or with null. */
  text(text: string | undefined): void
  texts(texts: readonly (string | undefined)[]): void
}

/** What a client waits for if the reply to its command is null. */
export interface Wait {
  readonly type: CollectionType
  /** 0 means forever. */
  readonly timeoutMs: number
  /** Readers of a stream compete within their group. Without one, each gets every entry. */
  readonly group?: string
}

export interface CollectionCommand {
  /** See DataCommand. */
  readonly arity: number
  /** The route whose rules apply. With `get`, the command only reads. */
  readonly route: Extract<keyof StoreRoutes, 'cas' | 'delete' | 'get' | 'getdel' | 'set'>
  /** `args` do not include the command's name. */
  readonly run: (call: Call, args: readonly string[]) => void
  /** By default, the first argument. */
  readonly keys?: (args: readonly string[]) => readonly string[]
  /** Throws if a subcommand is unknown or has the wrong number of arguments. */
  readonly check?: (args: readonly string[]) => unknown
  /** Null if the command does not block. */
  readonly wait?: (args: readonly string[]) => Wait | null
  /** The keys that it waits for. By default, all. */
  readonly awaited?: (args: readonly string[]) => readonly string[]
  /** Replaces the arguments whose meaning would change while the client waits. */
  readonly pinned?: (call: Call, args: readonly string[]) => readonly string[]
}

export type CollectionCommands = Readonly<Record<string, CollectionCommand>>

export const command = (
  arity: number,
  route: CollectionCommand['route'],
  run: CollectionCommand['run'],
  more: Pick<CollectionCommand, 'awaited' | 'check' | 'keys' | 'pinned' | 'wait'> = {},
): CollectionCommand => ({ arity, route, run, ...more })

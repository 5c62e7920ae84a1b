// Lets only one txn at a time use a cache entry. All other commands on the entry wait, and then run in the order in which they arrived.
import { cacheEntriesUsedBy, usesAny } from '../../state/commands/command-needs.ts'
import { directOf } from '../../state/commands/commands.ts'
import type { Command } from '../../state/commands/commands.ts'

interface Turn {
  readonly sinceMs: number
  readonly start: () => void
  /** It will not be started. */
  readonly drop: () => void
}

interface Waiting extends Turn {
  /** Empty if it uses a range of entries. */
  readonly keys: ReadonlySet<string>
  readonly isTxn: boolean
  readonly uses: (blocked: ReadonlySet<string>) => boolean
}

export class HeldEntries {
  readonly #held = new Set<string>()
  #waiting: Waiting[] = []
  /** The entries that are held or that something waits for. */
  #blocked = new Set<string>()
  /** Something waits for a range of entries, so nothing may overtake it. */
  #hasRange = false

  /** Whether everything can start at once. */
  get isEmpty(): boolean {
    return this.#blocked.size === 0
  }

  /** Starts a command when no txn holds an entry that it uses. */
  pass(command: Command, turn: Turn): void {
    this.#add({
      ...turn,
      isTxn: false,
      keys: cacheEntriesUsedBy(directOf(command)),
      uses: (blocked) => usesAny(command, blocked),
    })
  }

  /** Starts a txn when nothing else holds its entries. It holds them until release(). */
  hold(keys: ReadonlySet<string>, turn: Turn): void {
    this.#add({ ...turn, isTxn: true, keys, uses: (blocked) => [...keys].some((key) => blocked.has(key)) })
  }

  release(keys: ReadonlySet<string>): void {
    for (const key of keys) this.#held.delete(key)
    this.#startFree()
  }

  /** Drops everything that waits since `beforeMs` or longer. */
  drop(beforeMs: number): void {
    const dropped = this.#waiting.filter(({ sinceMs }) => sinceMs <= beforeMs)
    if (dropped.length === 0) return
    this.#waiting = this.#waiting.filter(({ sinceMs }) => sinceMs > beforeMs)
    for (const { drop } of dropped) drop()
    this.#startFree()
  }

  #startFree(): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#blocked = new Set(this.#held)
    this.#hasRange = false
    for (const one of waiting) this.#add(one)
  }

  #add(one: Waiting): void {
    const mustWait = this.#hasRange || one.uses(this.#blocked)
    this.#hasRange ||= mustWait && one.keys.size === 0
    if (mustWait) this.#waiting.push(one)
    // What arrives later must not overtake it.
    if (mustWait || one.isTxn) for (const key of one.keys) this.#blocked.add(key)
    if (mustWait) return
    if (one.isTxn) for (const key of one.keys) this.#held.add(key)
    one.start()
  }
}

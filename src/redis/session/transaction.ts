// The keys that a client watches, and the commands that it has queued since MULTI. See dispatch/exec.ts for how they run.
import {
  GUARDED_COMMANDS_MAX,
  OPERATIONS_BYTES_MAX,
  PROCESSED_OPERATIONS_PER_ENTITY_MAX,
} from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import type { Caller } from '../../services/caller.ts'
import type { HeldBytes } from '../../services/fairness/byte-budget.ts'
import { outOfClientMemory } from '../../services/fairness/client-memory.ts'
import type { Services } from '../../services/services.ts'
import type { MissingKey } from '../../services/streams/missing-keys.ts'
import { RedisError } from '../protocol/errors.ts'
import { memoryOfCopies } from './connection-memory.ts'

const MEMORY_BYTES_MAX = 64 * 1024 * 1024

export class Transaction {
  /** Between MULTI and EXEC. */
  isOpen = false
  /** A command could not be queued, so none will run. */
  isBroken = false
  hasSelect = false
  commands: (readonly Buffer[])[] = []
  /** The revision of a missing key is 0. */
  watched: { readonly space: Space; readonly key: Buffer; readonly revision: number }[] = []
  readonly #services: Services
  readonly #held: HeldBytes
  readonly #missing: MissingKey[] = []
  #sizeBytes = 0

  constructor(services: Services, held: HeldBytes) {
    this.#services = services
    this.#held = held
  }

  open(): void {
    this.isOpen = true
  }

  add(name: string, args: readonly Buffer[]): void {
    this.hasSelect ||= name === 'SELECT'
    if (this.isBroken) return
    if (this.commands.length >= GUARDED_COMMANDS_MAX)
      throw new RedisError(`ERR a transaction can have at most ${GUARDED_COMMANDS_MAX} commands`)
    this.#sizeBytes += args.reduce((sum, one) => sum + one.length, 0)
    if (this.#sizeBytes > OPERATIONS_BYTES_MAX)
      throw new RedisError(`ERR the transaction is too large. The limit is ${OPERATIONS_BYTES_MAX} bytes`)
    this.commands.push(this.#kept(args))
  }

  async watch(caller: Caller, space: Space, keys: readonly Buffer[]): Promise<void> {
    const { clock, missingKeys, readGate, transactions } = this.#services
    const { entityId } = caller
    if (this.watched.length + keys.length > GUARDED_COMMANDS_MAX)
      throw new RedisError(`ERR a connection can watch at most ${GUARDED_COMMANDS_MAX} keys`)
    const places = this.#kept(keys).map((key) => ({ space, key }))
    for (let start = 0; start < places.length; start += PROCESSED_OPERATIONS_PER_ENTITY_MAX) {
      const part = places.slice(start, start + PROCESSED_OPERATIONS_PER_ENTITY_MAX)
      await transactions.read(caller, part, (_, entries) => {
        for (const { key } of part) {
          const record = entries.get(space, entityId, key, clock.nowMs())
          readGate.count(caller, record?.value.length ?? 0)
          this.watched.push({ space, key, revision: record?.revision ?? 0 })
          if (record !== undefined) continue
          const missing = { entityId, space, key, asOf: entries.revisionIn(space), isChanged: false }
          this.#missing.push(missing)
          missingKeys.add(missing)
        }
      })
    }
  }

  /** Whether a watched key may have been created since it was missing. The commit compares the revisions of the others. */
  async hasNewKeys(caller: Caller): Promise<boolean> {
    const { cacheGroup, transactions } = this.#services
    if (this.#missing.length === 0) return false
    // Without a copy, this node does not hear of changes.
    return transactions.read(caller, this.#missing, () =>
      this.#missing.some(({ isChanged, space }) => isChanged || (space === 'cache' && cacheGroup.isBehind)),
    )
  }

  /** None of its commands will run, so they need no memory. */
  break(): void {
    this.end()
    this.isOpen = true
    this.isBroken = true
  }

  end(): void {
    for (const one of this.#missing.splice(0)) this.#services.missingKeys.delete(one)
    this.isOpen = this.isBroken = this.hasSelect = false
    this.commands = []
    this.watched = []
    this.#sizeBytes = 0
    this.#held.release()
  }

  /** Copies, because they are kept for longer than the data that they arrived with. */
  #kept(args: readonly Buffer[]): Buffer[] {
    const sizeBytes = memoryOfCopies(args)
    if (this.#held.sizeBytes + sizeBytes > MEMORY_BYTES_MAX)
      throw new RedisError(`ERR the transaction needs too much memory. The limit is ${MEMORY_BYTES_MAX} bytes`)
    if (!this.#held.add(sizeBytes)) throw outOfClientMemory()
    return args.map((one) => Buffer.from(one))
  }
}

// The keys that a client watches, and the commands that it has queued since MULTI. See dispatch/exec.ts for how they run.
import { bytes, list } from '../../base/binary-fields.ts'
import { keptTogether } from '../../base/kept-bytes.ts'
import { GUARDED_COMMANDS_MAX, REDIS_READS_AT_ONCE_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { Services } from '../../services/services.ts'
import type { MissingKey } from '../../services/streams/changes/missing-keys.ts'
import { payloadOf } from '../../state/commands/fixed-size-fields.ts'
import { RedisError, tooMuchToCopy } from '../protocol/errors.ts'
import type { TimeSlicer } from '../protocol/time-slicer.ts'
import { memoryOfCopies } from './connection-memory.ts'

/** A transaction can have this much, however small the heap is. */
const MEMORY_BYTES_MIN = 64 * 1024 * 1024
/** Commands are packed once a transaction needs this much memory. */
const UNPACKED_BYTES_MAX = 8 * 1024 * 1024
const PACKED_BYTES_MAX = 64 * 1024
const ARGUMENTS_COPIED_MAX = 32_768
const PACKED_OVERHEAD_BYTES = 320

/** The arguments of a command. Packed into one string, they need a fraction of the memory. */
export type Queued = readonly Buffer[] | string

export const argsOf = (queued: Queued): readonly Buffer[] =>
  typeof queued === 'string' ? (packedFormat.decode(Buffer.from(queued, 'latin1')) as readonly Buffer[]) : queued

const packedFormat = payloadOf('a command', list(bytes))

export class Transaction {
  /** Between MULTI and EXEC. */
  isOpen = false
  /** A command could not be queued, so none will run. */
  isBroken = false
  hasSelect = false
  commands: Queued[] = []
  /** The revision of a missing key is 0. */
  watched: { readonly space: Space; readonly key: Buffer; readonly revision: number }[] = []
  readonly #services: Services
  readonly #held: HeldBytes
  readonly #missing: MissingKey[] = []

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
    const isPacked =
      this.#held.sizeBytes > UNPACKED_BYTES_MAX && memoryOfCopies(args) < PACKED_BYTES_MAX && name !== 'PUBLISH'
    if (!isPacked) return void this.commands.push(this.#kept(args))
    const packed = packedFormat.encode(args).toString('latin1')
    this.#hold(PACKED_OVERHEAD_BYTES + packed.length)
    this.commands.push(packed)
  }

  async watch(caller: Caller, space: Space, keys: readonly Buffer[], slicer: TimeSlicer): Promise<void> {
    const { clock, missingKeys, readGate, transactions } = this.#services
    const { tenantId } = caller
    if (this.watched.length + keys.length > GUARDED_COMMANDS_MAX)
      throw new RedisError(`ERR a connection can watch at most ${GUARDED_COMMANDS_MAX} keys`, { limit: 'watchedKeys' })
    const places = this.#kept(keys).map((key) => ({ space, key }))
    for (let start = 0; start < places.length; start += REDIS_READS_AT_ONCE_MAX) {
      const part = places.slice(start, start + REDIS_READS_AT_ONCE_MAX)
      slicer.spend(0, part.length)
      await slicer.pause()
      await transactions.read(caller, part, (_, entries) => {
        const watched = part.map(({ key }) => {
          const record = entries.get(space, tenantId, key, clock.nowMs(), true)
          return { key, revision: record?.revision, sizeBytes: record?.value.length ?? 0 }
        })
        for (const { key, revision, sizeBytes } of watched) {
          readGate.count(caller, sizeBytes)
          this.watched.push({ space, key, revision: revision ?? 0 })
          if (revision !== undefined) continue
          const missing = { tenantId, space, key, asOf: entries.revisionIn(space), isChanged: false }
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
    this.#held.release()
  }

  /** Copies, because they are kept for longer than the data that they arrived with. */
  #kept(args: readonly Buffer[]): readonly Buffer[] {
    this.#hold(memoryOfCopies(args))
    // A long command fills what it has arrived with.
    return args.length > ARGUMENTS_COPIED_MAX ? args : keptTogether(args)
  }

  #hold(sizeBytes: number): void {
    const bytesMax = Math.max(MEMORY_BYTES_MIN, this.#services.commandBytesMax / 2)
    if (this.#held.sizeBytes + sizeBytes > bytesMax) throw tooMuchToCopy(this.#held.sizeBytes + sizeBytes, bytesMax)
    if (!this.#held.add(sizeBytes)) throw outOfClientMemory()
  }
}

// Counts the memory that a connection holds toward its tenant. See services/admission/memory/client-memory.ts.
import { BRIEF_KEYS_MAX, SMALL_RESPONSE_BYTES_MAX } from '../../contract/limits.ts'
import type { HeldBytes, Owner } from '../../services/admission/memory/byte-budget.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import type { ClientMemory } from '../../services/admission/memory/client-memory.ts'

/** The heap for a connection with one small command in progress. */
const CONNECTION_BYTES = 7 * 1024
export const SMALL_ARGUMENT_COUNT_MAX = 8
/** The heap for a command and for each of its arguments besides their content, with the operations and results that are made from them. */
const COMMAND_BYTES = 600
const ARGUMENT_BYTES = 400
/** A long command is only planned in a thread. */
const UNPLANNED_ARGUMENT_BYTES = 112
const FOUND_KEY_BYTES = 128
const SMALL_KEYS_BYTES_MAX = 1024

export const memoryOfCommand = (argumentCount: number): number =>
  COMMAND_BYTES +
  argumentCount * UNPLANNED_ARGUMENT_BYTES +
  Math.min(argumentCount, BRIEF_KEYS_MAX) * (ARGUMENT_BYTES - UNPLANNED_ARGUMENT_BYTES)

/** The memory for arguments that are copied, because they are needed for longer than the data that they arrived with. */
export const memoryOfCopies = (args: readonly Buffer[]): number =>
  args.reduce((sum, { length }) => sum + length, memoryOfCommand(args.length))

/** How much of its tenant's room a connection's commands may fill. */
export type CommandShare = 'half' | 'all'

export class ConnectionMemory {
  /** For queued commands and watched keys. */
  readonly transaction: HeldBytes
  readonly subscriptions: HeldBytes
  /** For what the client has not read yet. */
  readonly replies: HeldBytes
  /** For replies that are kept while later commands run. They never take the place of other responses. */
  readonly heldReplies: HeldBytes
  readonly #memory: ClientMemory
  readonly #connection: HeldBytes
  /** For a command that is not complete yet, and for what has arrived while others were processed. */
  readonly #arriving: HeldBytes
  readonly #backlog: HeldBytes
  /** For the commands that are being parsed or processed. */
  readonly #commands: HeldBytes
  #isLoggedIn = false
  #commandCount = 0
  #lastCommandBytes = 0

  constructor(memory: ClientMemory) {
    const { arriving, requests, unread } = memory
    this.#memory = memory
    this.#connection = requests.begin(null, 'lasting')
    this.transaction = requests.begin(null, 'lasting')
    this.subscriptions = requests.begin(null, 'lasting')
    this.#commands = requests.begin(null)
    this.#arriving = arriving.begin(null)
    this.#backlog = arriving.begin(null, 'lasting')
    this.replies = unread.begin(null)
    this.heldReplies = unread.begin(null, 'lasting')
  }

  get #all(): readonly HeldBytes[] {
    return [
      this.#connection,
      this.transaction,
      this.subscriptions,
      this.#commands,
      this.#arriving,
      this.#backlog,
      this.replies,
      this.heldReplies,
    ]
  }

  /** What the current commands hold, and others may wait for. */
  get heldKinds(): ('arriving' | 'commands')[] {
    const held = { arriving: this.#arriving, commands: this.#commands }
    return (['arriving', 'commands'] as const).filter((kind) => held[kind].sizeBytes > 0)
  }

  get sizeBytes(): number {
    return this.#all.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  /** Counts everything toward this tenant from now on. Returns false, and changes nothing, if it has no room for another connection. */
  logIn(owner: Owner): boolean {
    const trial = this.#memory.requests.begin(owner, 'lasting')
    const replies = this.#memory.unread.begin(owner, 'lasting')
    const { sizeBytes } = this.heldReplies
    const fits = trial.add(CONNECTION_BYTES) && (sizeBytes === 0 || replies.add(sizeBytes))
    trial.release()
    replies.release()
    if (!fits) return false
    this.#isLoggedIn = true
    for (const held of this.#all) held.moveTo(owner)
    this.#connection.force(CONNECTION_BYTES - this.#connection.sizeBytes)
    return true
  }

  /** Returns false if there is no room, or no tenant whose room it could be. */
  holdReplies(sizeBytes: number): boolean {
    return this.#isLoggedIn && this.heldReplies.add(sizeBytes)
  }

  /** Returns false if there is no room for another command at the moment. */
  addCommand(argumentCount: number, share: CommandShare): boolean {
    const isCovered = this.#commandCount === 0 && argumentCount <= SMALL_ARGUMENT_COUNT_MAX
    const sizeBytes = isCovered ? 0 : memoryOfCommand(argumentCount)
    if (!isCovered && ((share === 'half' && this.#commands.isHalfFull) || !this.#commands.add(sizeBytes))) return false
    this.#commandCount += 1
    this.#lastCommandBytes = sizeBytes
    return true
  }

  /** Counts keys or patterns that the current command holds. Throws OVERLOADED. */
  addKeys(keys: readonly Buffer[], keyBytes = FOUND_KEY_BYTES): void {
    const sizeBytes = keys.reduce((sum, { length }) => sum + keyBytes + length, 0)
    if (sizeBytes > SMALL_KEYS_BYTES_MAX && !this.#commands.add(sizeBytes)) throw outOfClientMemory()
  }

  /** Call this when the commands have been answered, except perhaps the last one. `leftBytes` have not been parsed yet. */
  endCommands(isLastOpen: boolean, leftBytes: number): void {
    this.#arriving.release()
    this.#backlog.release(leftBytes)
    this.#commands.release(isLastOpen ? this.#lastCommandBytes : 0)
    this.#commandCount = isLastOpen ? 1 : 0
  }

  /** Counts a command that is not complete yet, with what it still needs. Returns false if there is no room for it at the moment. */
  setArriving(sizeBytes: number): boolean {
    const wantedBytes = sizeBytes <= SMALL_RESPONSE_BYTES_MAX ? 0 : sizeBytes
    const moreBytes = wantedBytes - this.#arriving.sizeBytes
    if (moreBytes > 0 && !this.#arriving.add(moreBytes)) return false
    this.#arriving.release(wantedBytes)
    this.#backlog.release()
    return true
  }

  /** Counts more that has arrived while commands are processed. Returns false if the node should stop reading. */
  addBacklog(sizeBytes: number): boolean {
    this.#backlog.force(sizeBytes)
    return !this.#backlog.isOver
  }

  release(): void {
    for (const held of this.#all) held.release()
  }
}

// The commands that a client has queued since MULTI. See exec.ts for how they run.
import { GUARDED_COMMANDS_MAX, OPERATIONS_BYTES_MAX } from '../../contract/limits.ts'
import { textsOf } from '../protocol/arguments.ts'
import { COLLECTION_COMMANDS } from '../commands/table.ts'
import { RedisError } from '../protocol/errors.ts'
import { KEY_LIST_COMMANDS } from '../executor/batch-lists.ts'

/** Whether a command that is not a data command uses a database. */
export const usesData = (name: string): boolean =>
  name.startsWith('EVAL') || COLLECTION_COMMANDS.has(name) || Object.hasOwn(KEY_LIST_COMMANDS, name)

export type Queued = readonly Buffer[]

export class Transaction {
  readonly commands: Queued[] = []
  /** A command could not be queued, so none will run. */
  isBroken = false
  hasSelect = false
  #sizeBytes = 0

  /** The arguments are copied, because they are kept for longer than the data that they arrived with. */
  add(name: string, args: Queued): void {
    COLLECTION_COMMANDS.get(name)?.check?.(textsOf(args))
    if (this.commands.length >= GUARDED_COMMANDS_MAX) {
      throw new RedisError(`ERR a transaction can have at most ${GUARDED_COMMANDS_MAX} commands`)
    }
    this.#sizeBytes += args.reduce((sum, one) => sum + one.length, 0)
    if (this.#sizeBytes > OPERATIONS_BYTES_MAX) {
      throw new RedisError(`ERR the transaction is too large. The limit is ${OPERATIONS_BYTES_MAX} bytes`)
    }
    this.hasSelect ||= name === 'SELECT'
    if (!this.isBroken) this.commands.push(args.map((one) => Buffer.from(one)))
  }

  break(): void {
    this.isBroken = true
    this.commands.length = 0
  }
}

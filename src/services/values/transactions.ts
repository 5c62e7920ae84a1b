// Runs several operations on values, cache and events in a single log entry. In a batch they are independent, and a txn is atomic. A batch
// that only reads needs no log entry.
import { must } from '../../base/assert.ts'
import { InsiError, LimitError } from '../../base/errors.ts'
import type { CacheGroup } from '../../cache/cache-group.ts'
import { ERRORS, insiError } from '../../contract/errors.ts'
import {
  BATCH_COMMANDS_MAX,
  BOTH_SPACES,
  GUARDED_COMMANDS_MAX,
  OPERATIONS_BYTES_MAX,
  READ_BYTES_PER_REQUEST_MAX,
  WAITING_REQUESTS_PER_TENANT_MAX,
} from '../../contract/limits.ts'
import type { ParsedInputOf, ParsedVariant } from '../../contract/parsed-input.ts'
import type { COMPARISONS, TRANSACTIONS } from '../../contract/transaction-routes.ts'
import { foundHead, isHeadOfPieces, refusalOfHead } from '../../state/collection-records.ts'
import { isRead, machinesUsedBy } from '../../state/commands/command-needs.ts'
import { accepted, rejected } from '../../state/commands/commands.ts'
import type {
  BatchCommand,
  CommandResult,
  Compare,
  GuardedCommand,
  OperationCommand,
  Space,
  TxnCommand,
} from '../../state/commands/commands.ts'
import { operationSizeBytes } from '../../state/commands/operation-codec.ts'
import type { Entries } from '../../state/state-reader.ts'
import { decodePieces, joinPieces, pieceKeyOf } from '../../state/string-pieces.ts'
import type { Parts } from '../parts.ts'
import type { Caller } from '../requests/caller.ts'
import { emptyTally } from '../requests/key-reads.ts'
import { KeyedSemaphore } from '../requests/keyed-semaphore.ts'
import type { ParsedOperation, StoreOperation } from '../requests/operation-commands.ts'
import { rejectionError } from '../requests/proposer.ts'
import type { AppliedResult } from '../requests/proposer.ts'
import type { ReadSeries } from '../requests/read-gate.ts'
import { rejectionText } from './key-values.ts'
import { SharedCommits } from './shared-commits.ts'

export interface TxnResult {
  /** True if all comparisons were true and `then` ran. Otherwise `else` ran. */
  readonly succeeded: boolean
  readonly results: readonly AppliedResult[]
  readonly revision: number
}

type TransactionServiceDeps = Parts<
  'clock' | 'commandOf' | 'deadlines' | 'locks' | 'proposer' | 'reader' | 'readGate' | 'replicator'
> & {
  readonly cacheGroup: Pick<CacheGroup, 'isBehind' | 'readWithValues'>
}
interface Place {
  readonly space: Space
  readonly key: Uint8Array
}
interface RunOptions {
  readonly compare: readonly Compare[]
  readonly isAtomic: boolean
}
export interface Ran {
  readonly succeeded: boolean
  readonly results: readonly CommandResult[]
}
interface Wanted extends Pick<Get, 'key' | 'space'> {
  readonly withValue: boolean
  /** Of a string in pieces, the result only has these bytes. */
  readonly rangeIn?: (sizeBytes: number) => readonly [start: number, end: number]
}
type ReadRecord = (wanted: Wanted) => CommandResult

/** The first attempt may have no lease yet. */
const MIXED_READ_ATTEMPTS_MAX = 2
/** For each tenant. Their results share the connection to the leader with the log. */
const LEADER_READS_MAX = 2
type Get = Extract<ParsedOperation, { readonly op: 'get' }>

export class TransactionService {
  readonly shared: SharedCommits
  readonly #deps: TransactionServiceDeps
  readonly #leaderReads: KeyedSemaphore

  constructor(deps: TransactionServiceDeps) {
    this.#deps = deps
    this.shared = new SharedCommits(deps)
    this.#leaderReads = new KeyedSemaphore({
      runningMax: LEADER_READS_MAX,
      waitingMax: WAITING_REQUESTS_PER_TENANT_MAX,
      deadlineOf: deps.deadlines.startFor,
    })
  }

  /**
   * Runs all operations in order in a single commit. Each can fail without affecting the others. Resolves with all results, including
   * rejections. Rejects with BODY_TOO_LARGE if the operations together are too large to be replicated.
   */
  async batch(caller: Caller, operations: readonly ParsedOperation[]): Promise<readonly CommandResult[]> {
    if (operations.every((operation) => operation.op === 'get')) return this.#readAll(caller, operations)
    const commands = this.#commandsOf(caller, operations)
    checkSize(commands)
    const whole = { timeMs: this.#deps.clock.nowMs(), tenantId: caller.tenantId }
    const result = await this.#submit(caller, { type: 'batch', ...whole, commands })
    if (!result.ok) throw rejectionError(result.code, result.details)
    return must(result.results, 'a batch returns the results of its operations')
  }

  /** Reads all keys from the same state. */
  async #readAll(caller: Caller, gets: readonly Get[]): Promise<readonly CommandResult[]> {
    const cached = gets.flatMap(({ key, space }) => (space === 'cache' ? [key] : []))
    if (cached.length === 0 || cached.length === gets.length)
      return this.read(caller, gets, (read) => readEach(gets, read))
    for (let attempt = 0; attempt < MIXED_READ_ATTEMPTS_MAX && !this.#deps.cacheGroup.isBehind; attempt += 1) {
      const results = await this.#deps.cacheGroup.readWithValues(caller.tenantId, cached, (isOneState) =>
        this.read(caller, gets, (read) => (isOneState() ? readEach(gets, read) : null)),
      )
      if (results !== null) return results
    }
    return this.#leaderReads.run(caller.tenantId, () => this.#readOnLeader(caller, gets))
  }

  /** The leader can make writes of the entries wait, so this also works if there is always one in progress. */
  async #readOnLeader(caller: Caller, gets: readonly Get[]): Promise<readonly CommandResult[]> {
    const { clock, proposer, readGate } = this.#deps
    const whole = { timeMs: clock.nowMs(), tenantId: caller.tenantId, commands: this.#commandsOf(caller, gets) }
    const result = await proposer.submit({ type: 'batch', ...whole }).catch((error: unknown) => {
      throw error instanceof InsiError && error.code === 'OUTCOME_UNKNOWN' ? insiError('READ_TIMEOUT') : error
    })
    // The tenant may have been deleted or restored before the read.
    await readGate.enter(caller, 'linearizable')
    this.#countReads(caller, whole.commands, result)
    if (!result.ok) throw rejectionError(result.code, result.details)
    return must(result.results, 'a batch returns the results of its operations')
  }

  /**
   * Like batch(), but also for operations that HTTP does not have. With `isAtomic`, only if all comparisons are true, and it
   * rejects like txn().
   */
  async run(
    caller: Caller,
    operations: readonly StoreOperation[],
    { compare = [], isAtomic = false }: Partial<RunOptions> = {},
  ): Promise<Ran> {
    const commands = operations.map((operation) => this.#deps.commandOf(caller, operation))
    const [only] = commands
    if (compare.length === 0 && !isAtomic && commands.length === 1 && only !== undefined) {
      const results = [await this.#deps.proposer.submitFor(caller, only)]
      return { succeeded: true, results }
    }
    checkSize(commands, compare)
    const whole = { timeMs: this.#deps.clock.nowMs(), tenantId: caller.tenantId, commands }
    const result = await this.#submit(
      caller,
      isAtomic || commands.length > BATCH_COMMANDS_MAX
        ? { type: 'guarded', ...whole, compare, isAtomic }
        : { type: 'batch', ...whole },
    )
    if (!result.ok) throw rejectedTxn(result)
    const results = must(result.results, 'a batch returns the results of its operations')
    return { succeeded: result.succeeded ?? true, results }
  }

  /**
   * Like an atomic run(), for the executor. Resolves with the revision of its writes, which is 0 if values and the cache each have their own.
   * Null if a comparison was false.
   */
  async commit(
    caller: Caller,
    operations: readonly StoreOperation[],
    compare: readonly Compare[],
    isWanted?: () => boolean,
  ): Promise<number | null> {
    const { clock, commandOf, proposer } = this.#deps
    const commands = operations.map((operation) => commandOf(caller, operation))
    checkSize(commands, compare)
    const whole = { timeMs: clock.nowMs(), tenantId: caller.tenantId, commands, compare }
    const command = { type: 'guarded', ...whole, isAtomic: true } as const
    const result = await proposer.submitFor(caller, command, isWanted)
    if (result.ok && result.succeeded !== true) return null
    if (result.ok) return Object.values(machinesUsedBy(command)).every(Boolean) ? 0 : result.revision
    // A receipt shows that an earlier attempt was applied.
    if (result.code === 'KEY_EXISTS') return null
    throw rejectionError(result.code, result.details)
  }

  /**
   * Calls `work` when this node has every acknowledged write. It receives a function that gives the same results for updates that change
   * nothing as run() would, and calls it for roughly these `operations`. All of them read the same state. If one throws
   * NotFetched, `work` is called again.
   */
  read<Result>(
    caller: Caller,
    operations: readonly Place[],
    work: (read: ReadRecord, entries: Entries) => Result,
    series?: ReadSeries,
  ): Promise<Result> {
    const { clock, readGate } = this.#deps
    return readGate.read(
      caller,
      'linearizable',
      spacesOf(operations),
      (entries) => {
        const nowMs = clock.nowMs()
        const tally = emptyTally()
        let readBytes = 0
        const result = work(({ key, rangeIn, space, withValue }) => {
          const revision = entries.revisionIn(space)
          try {
            const record = entries.get(space, caller.tenantId, key, nowMs, !withValue || rangeIn !== undefined)
            tally[space][record === undefined ? 'miss' : 'hit'] += 1
            if (record === undefined) return { ok: true, revision, succeeded: true }
            const { collection, expiresAtMs, value } = record
            if (collection !== undefined) {
              const found = foundHead(collection, expiresAtMs)
              if (!withValue) return accepted(revision, { succeeded: true, record: found })
              if (rangeIn === undefined || !isHeadOfPieces(value)) return rejected(refusalOfHead(collection))
              const { id, sizeBytes } = decodePieces(value)
              const pieceAt = (number: number) =>
                entries.get(space, caller.tenantId, pieceKeyOf(id, number), nowMs)?.value
              const part = joinPieces(sizeBytes, pieceAt, ...rangeIn(sizeBytes))
              readBytes += part?.length ?? 0
              return part
                ? accepted(revision, { succeeded: true, record: { ...found, value: part } })
                : rejected('VALUE_LOST')
            }
            readBytes += value.length
            const sizeBytes = value.length
            const found = withValue ? { sizeBytes, expiresAtMs, value } : { sizeBytes, expiresAtMs }
            return { ok: true, revision, succeeded: true, record: found }
          } catch (error) {
            if (error instanceof InsiError && error.code === 'VALUE_LOST') return rejected('VALUE_LOST')
            throw error
          }
        }, entries)
        readGate.keyReads.add(caller.tenantId, tally)
        readGate.count(caller, readBytes)
        return result
      },
      operations.map(({ key }) => key),
      series,
    )
  }

  /** Rejects with the code of the first operation that fails. Nothing is changed in this case. */
  async txn(
    caller: Caller,
    { compare: comparisons, ...branches }: ParsedInputOf<typeof TRANSACTIONS.txn>,
  ): Promise<TxnResult> {
    const compare = comparisons.map(compareOf)
    const thenCommands = this.#commandsOf(caller, branches.then)
    const elseCommands = this.#commandsOf(caller, branches.else)
    checkSize([...thenCommands, ...elseCommands], compare)
    const whole = { timeMs: this.#deps.clock.nowMs(), tenantId: caller.tenantId }
    const command = { type: 'txn', ...whole, compare, then: thenCommands, else: elseCommands } as const
    const result = await this.#submit(caller, command)
    if (!result.ok) throw rejectedTxn(result, rejectionText(result.code))
    const results = must(result.results, 'a txn returns the results of its operations')
    return {
      succeeded: result.succeeded === true,
      results: results.filter((one) => one.ok),
      revision: result.revision,
    }
  }

  async #submit(caller: Caller, command: BatchCommand | GuardedCommand | TxnCommand): Promise<CommandResult> {
    const result = await this.#deps.proposer.submitFor(caller, command)
    const branch = result.ok && result.succeeded === true ? 'then' : 'else'
    this.#countReads(caller, command.type === 'txn' ? command[branch] : command.commands, result)
    return result
  }

  /** Counts the reads that were part of a commit. */
  #countReads({ tenantId }: Caller, commands: readonly OperationCommand[], result: CommandResult): void {
    if (!result.ok) return
    commands.forEach((command, at) => {
      const one = result.results?.[at]
      if (one?.ok !== true || !isRead(command) || !('space' in command)) return
      this.#deps.readGate.keyReads.count(tenantId, command.space, (one.value ?? one.record) !== undefined)
    })
  }

  #commandsOf(caller: Caller, operations: readonly ParsedOperation[]): OperationCommand[] {
    return operations.map((operation) => this.#deps.commandOf(caller, operation))
  }
}

function compareOf(comparison: ParsedVariant<typeof COMPARISONS>): Compare {
  const { key, space } = comparison
  switch (comparison.op) {
    case 'value':
      return { type: 'value', space, key, value: comparison.value }
    case 'less':
    case 'greater':
      return { type: comparison.op, space, key, bound: comparison.value }
    case 'revision': {
      const { revision } = comparison
      // A missing key has revision 0, as for `cas`.
      return revision === 0 ? { type: 'missing', space, key } : { type: 'revision', space, key, revision }
    }
    default:
      return { type: comparison.op, space, key }
  }
}

function spacesOf(places: readonly Place[]): readonly Space[] {
  const first = places[0]?.space
  if (first === undefined) return []
  return places.every(({ space }) => space === first) ? [first] : BOTH_SPACES
}

function readEach(gets: readonly Get[], read: ReadRecord): CommandResult[] {
  let readBytes = 0
  return gets.map(({ key, space }) => {
    if (readBytes >= READ_BYTES_PER_REQUEST_MAX) return rejected('TOO_MUCH_STORED_DATA')
    const result = read({ key, space, withValue: true })
    if (!result.ok) return result
    const value = result.record?.value
    readBytes += value?.length ?? 0
    return accepted(result.revision, value && { value })
  })
}

function rejectedTxn(
  { code, details }: Extract<CommandResult, { readonly ok: false }>,
  reason: string = ERRORS[code].meaning,
): Error {
  const operation = details?.['operation']
  if (operation !== undefined) return insiError(code, `operation ${operation}: ${reason}`, details)
  if (code !== 'NOT_AN_INTEGER') return rejectionError(code, details)
  return insiError(code, 'A key in a less or greater comparison does not hold an integer. Nothing was changed')
}

function checkSize(commands: readonly OperationCommand[], compare: readonly Compare[] = []): void {
  if (commands.length > GUARDED_COMMANDS_MAX) {
    const message = `There are too many operations: ${commands.length}. The limit is ${GUARDED_COMMANDS_MAX}`
    throw new LimitError('operations', 'BODY_TOO_LARGE', message)
  }
  const counted = commands.filter(({ type }) => type !== 'kv.receipt')
  const compareBytes = compare.reduce((sum, one) => sum + one.key.length + ('value' in one ? one.value.length : 0), 0)
  const sizeBytes = counted.reduce((sum, command) => sum + operationSizeBytes(command), compareBytes)
  if (sizeBytes <= OPERATIONS_BYTES_MAX) return
  const message = `The operations together are too large: ${sizeBytes} bytes. The limit is ${OPERATIONS_BYTES_MAX} bytes`
  throw new LimitError('operations', 'BODY_TOO_LARGE', message)
}

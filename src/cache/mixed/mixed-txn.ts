// Divides a txn or batch into its part for the cache and its part for the replicated state, and puts their results together.
import { must } from '../../base/assert.ts'
import type { TriedTxn } from '../../state/apply/transactions.ts'
import { directOf, accepted, rejected } from '../../state/commands/commands.ts'
import type {
  BatchCommand,
  Command,
  CommandResult,
  Compare,
  GuardedCommand,
  OperationCommand,
  TxnCommand,
} from '../../state/commands/commands.ts'

type Part = Compare | OperationCommand

const isCached = (part: Part): boolean => 'space' in part && part.space === 'cache'
const isOther = (part: Part): boolean => !isCached(part)

/** Is never true, because the first log entry has no command. */
const NEVER: Compare = { type: 'revision', space: 'value', key: Buffer.of(0), revision: 1 }

/** The second part, if all comparisons are true, and if not. */
export interface Endings {
  readonly ifTrue: Command
  readonly ifFalse: Command
}

export interface TxnSteps {
  /** The first part has been applied before, because the request is a retry. The second part may be missing. */
  readonly isRepeated: boolean
  /** What the cache's part of the txn would do. */
  readonly tryCached: (txn: TxnCommand) => Promise<TriedTxn>
  /** Sends a command through the log that changes nothing. */
  readonly look: (command: Command) => Promise<CommandResult>
  /** Sends the first part through the log. */
  readonly decide: (command: Command, endings: Endings) => Promise<CommandResult>
  readonly changeCache: (command: Command) => Promise<CommandResult>
}

/** What a txn does whose effect on the cache is already decided. */
const DECIDED: TriedTxn = { succeeded: true, then: accepted(0), else: accepted(0) }

/** The entries must be held during this. */
export async function runMixedTxn(command: Command, steps: TxnSteps): Promise<CommandResult> {
  const txn = txnOf(directOf(command) as GuardedCommand | TxnCommand)
  const cached = partOf(txn, isCached)
  const tried = steps.isRepeated ? DECIDED : await steps.tryCached(cached)
  if (typeof tried.succeeded !== 'boolean') return tried.succeeded
  const others = partOf(txn, isOther)
  const compare = tried.succeeded ? others.compare : [...others.compare, NEVER]
  const refusalIn = (branch: 'then' | 'else'): CommandResult | null => {
    const trial = tried[branch]
    return trial.ok ? null : withPosition(trial, txn, isCached, branch)
  }
  if (refusalIn('then') !== null || refusalIn('else') !== null) {
    // Find out first which branch would run, because a refused txn must not be remembered as if it had been applied.
    const seen = await steps.look(withDirect(withoutOnce(command), { ...others, compare, then: [], else: [] }))
    const refusal = seen.ok ? refusalIn(seen.succeeded === true ? 'then' : 'else') : seen
    if (refusal !== null) return refusal
  }
  const endingOf = (branch: 'then' | 'else'): Command =>
    withDirect(command, { ...cached, compare: [], then: tried[branch].ok ? cached[branch] : [], else: [] })
  const changed = await steps.decide(
    withDirect(command, {
      ...others,
      compare,
      then: tried.then.ok ? others.then : [],
      else: tried.else.ok ? others.else : [],
    }),
    { ifTrue: endingOf('then'), ifFalse: endingOf('else') },
  )
  if (!changed.ok) {
    const seen = await steps.look(withDirect(withoutOnce(command), { ...others, compare, then: [], else: [] }))
    return withPosition(changed, txn, isOther, seen.ok && seen.succeeded === false ? 'else' : 'then')
  }
  const branch = changed.succeeded === true ? 'then' : 'else'
  const refusal = refusalIn(branch)
  if (refusal !== null) return refusal
  if (isComplete(txn[branch], changed)) return changed
  const finished = await steps.changeCache(endingOf(branch))
  return together(txn[branch], changed, finished)
}

export function isAtomic(command: Command): boolean {
  const direct = directOf(command)
  return direct.type === 'txn' || (direct.type === 'guarded' && direct.isAtomic)
}

/** Atomic operations that only run if all comparisons are true are a txn. */
function txnOf(direct: GuardedCommand | TxnCommand): TxnCommand {
  if (direct.type === 'txn') return direct
  const { commands, compare, tenantId, timeMs } = direct
  return { type: 'txn', timeMs, tenantId, compare, then: commands, else: [] }
}

function withoutOnce(command: Command): Command {
  if (command.type === 'once') return command.command
  return 'command' in command ? ({ ...command, command: withoutOnce(command.command) } as Command) : command
}

/** Runs a command whose operations are independent. */
export async function runMixedBatch(command: Command, steps: TxnSteps): Promise<CommandResult> {
  const direct = directOf(command) as BatchCommand | GuardedCommand
  const { commands, tenantId, timeMs } = direct
  const compare = 'compare' in direct ? direct.compare : []
  const cachedCompare = compare.filter(isCached)
  const cachedTxn: TxnCommand = { type: 'txn', timeMs, tenantId, compare: cachedCompare, then: [], else: [] }
  const succeeded = steps.isRepeated || cachedCompare.length === 0 || (await steps.tryCached(cachedTxn)).succeeded
  if (typeof succeeded !== 'boolean') return succeeded
  const partOf = (left: readonly Compare[], included: readonly OperationCommand[]): Command =>
    withDirect(
      command,
      'compare' in direct ? { ...direct, compare: left, commands: included } : { ...direct, commands: included },
    )
  const ifTrue = partOf([], succeeded ? commands.filter(isCached) : [])
  const first = partOf(succeeded ? compare.filter(isOther) : [NEVER], commands.filter(isOther))
  const changed = await steps.decide(first, { ifTrue, ifFalse: partOf([], []) })
  if (!changed.ok || changed.succeeded === false || isComplete(commands, changed)) return changed
  return together(commands, changed, await steps.changeCache(ifTrue))
}

/** Whether all operations have been applied together. This is the case if the cache was still in the replicated state. */
function isComplete(
  operations: readonly OperationCommand[],
  { results }: CommandResult & { readonly ok: true },
): boolean {
  return results?.length === operations.length
}

/** The results of both parts, in the order of the operations. */
function together(
  operations: readonly OperationCommand[],
  changed: Extract<CommandResult, { readonly ok: true }>,
  finished: CommandResult,
): CommandResult {
  if (!finished.ok) return finished
  const results = [changed, finished].map((one) => must(one.results, 'there are results').values())
  const next = (part: OperationCommand): CommandResult | undefined => results[isCached(part) ? 1 : 0]?.next().value
  return { ...changed, results: operations.map((part) => must(next(part), 'each operation has a result')) }
}

function partOf(txn: TxnCommand, isIncluded: (part: Part) => boolean): TxnCommand {
  const { compare, else: otherwise, then } = txn
  return {
    ...txn,
    compare: compare.filter(isIncluded),
    then: then.filter(isIncluded),
    else: otherwise.filter(isIncluded),
  }
}

/** The command with another one inside. */
function withDirect(command: Command, direct: BatchCommand | GuardedCommand | TxnCommand): Command {
  if ('command' in command) return { ...command, command: withDirect(command.command, direct) } as Command
  // A guarded command can have more operations than a txn.
  const isGuarded = command.type === 'guarded' && direct.type === 'txn'
  return isGuarded ? { ...command, compare: direct.compare, commands: direct.then } : direct
}

/** A rejection says which operation of the whole txn has failed. */
function withPosition(
  result: Extract<CommandResult, { readonly ok: false }>,
  txn: TxnCommand,
  isIncluded: (part: Part) => boolean,
  branch: 'then' | 'else' = 'then',
): CommandResult {
  const position = result.details?.['operation']
  if (typeof position !== 'number') return result
  const positions = txn[branch].flatMap((part, at) => (isIncluded(part) ? [at] : []))
  return rejected(result.code, { ...result.details, operation: positions[position] ?? position })
}

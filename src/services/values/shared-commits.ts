// Puts the small writes that the connections of one API key send at the same time into one command. The overhead of a command is greater
// than the cost of such a write. Only for callers that never see a revision, because the writes share theirs.
import { whenGathered } from './gathering.ts'
import { InsiError } from '../../base/errors.ts'
import { currentTrace } from '../../base/request-trace.ts'
import { BATCH_COMMANDS_MAX } from '../../contract/limits.ts'
import type { CommandResult, OperationCommand, Space } from '../../state/commands/commands.ts'
import type { Parts } from '../parts.ts'
import type { Account, Caller } from '../requests/caller.ts'
import type { StoreOperation } from '../requests/operation-commands.ts'

const WRITE_BYTES_MAX = 1024

interface Waiting {
  readonly caller: Caller
  readonly command: OperationCommand
  readonly resolve: (result: CommandResult | Promise<CommandResult>) => void
  readonly reject: (error: unknown) => void
}

interface Group {
  readonly caller: Caller
  readonly waiting: Waiting[]
}

export class SharedCommits {
  readonly #deps: Parts<'clock' | 'commandOf' | 'proposer' | 'replicator'>
  /** The groups that writes can still join, by API key or ServiceAccount. */
  readonly #open: Readonly<Record<Space, Map<Account | string, Group>>> = { value: new Map(), cache: new Map() }

  constructor(deps: Parts<'clock' | 'commandOf' | 'proposer' | 'replicator'>) {
    this.#deps = deps
  }

  /** Like Proposer.submitFor(). Returns undefined if the operation cannot share a command. */
  submit(caller: Caller, operation: StoreOperation): Promise<CommandResult> | undefined {
    if (operation.op !== 'replace' && operation.op !== 'setnx') return undefined
    const isPlain = caller.endsAtMs === null && caller.idempotency === undefined && currentTrace() === undefined
    if (!isPlain || operation.key.length + operation.value.length > WRITE_BYTES_MAX) return undefined
    const command = this.#deps.commandOf(caller, operation)
    const { waiting } = this.#groupFor(caller, this.#open[operation.space])
    return new Promise((resolve, reject) => waiting.push({ caller, command, resolve, reject }))
  }

  #groupFor(caller: Caller, open: Map<Account | string, Group>): Group {
    const id = caller.account ?? caller.presentedKeyUuid
    const known = open.get(id)
    if (known?.caller.tenantId === caller.tenantId && known.waiting.length < BATCH_COMMANDS_MAX) return known
    const group: Group = { caller, waiting: [] }
    open.set(id, group)
    whenGathered(this.#deps.clock, this.#deps.replicator.channel, group.waiting, () => {
      if (open.get(id) === group) open.delete(id)
      this.#commit(group).catch((error: unknown) => group.waiting.forEach(({ reject }) => reject(error)))
    })
    return group
  }

  async #commit({ caller, waiting }: Group): Promise<void> {
    const { proposer } = this.#deps
    const commands = waiting.map(({ command }) => command)
    const timeMs = commands.at(-1)?.timeMs ?? 0
    const batch = { type: 'batch', timeMs, tenantId: caller.tenantId, commands } as const
    // If each write rejoined its queue, those that had their places would wait for those that had none.
    const ticket = { leave: () => waiting.forEach((one) => one.caller.ticket?.leave()), rejoin: () => undefined }
    const whole =
      commands.length > 1 ? await proposer.submitFor({ ...caller, ticket }, batch).catch(unlessOverloaded) : null
    waiting.forEach(({ caller: own, command, resolve }, at) => {
      const result = whole?.ok === true ? whole.results?.[at] : undefined
      // A rejected write was not stored. It is sent again alone, because the others may have been the reason.
      const isFinal = result !== undefined && (result.ok || result.code === 'KEY_EXISTS')
      resolve(isFinal ? result : proposer.submitFor(own, command))
    })
  }
}

/** A script may have claimed only one of the keys. */
function unlessOverloaded(error: unknown): null {
  if (error instanceof InsiError && error.code === 'OVERLOADED') return null
  throw error
}

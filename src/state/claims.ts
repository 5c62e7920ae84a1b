// Keeps other writes away from keys that the leader's executor has claimed, so that its next attempt does not lose against them. Claims are
// only in the leader's memory.
import { latin1Of } from '../base/latin1.ts'
import { decodeCommand } from './commands/command-codec.ts'
import { isRead } from './commands/command-needs.ts'
import { directOf, operationsIn } from './commands/commands.ts'
import type { Command, Space, TenantId } from './commands/commands.ts'
import { isOperation } from './commands/operation-codec.ts'

/** Identifies a key among those of its tenant. No byte has the character that marks the cache. Maps find a joined string more slowly. */
export const placeId = (space: Space, key: Uint8Array): string =>
  space === 'value' ? latin1Of(key) : `\u0100${latin1Of(key)}`

export interface Claim {
  /** See placeId(). Null for all keys of the tenant in the space. */
  readonly placeIds: ReadonlySet<string> | null
  /** Whether a write has had to wait for it. */
  isFelt: boolean
  readonly ended: PromiseWithResolvers<void>
}

export class Claims {
  readonly #claims = { value: new Map<TenantId, Claim>(), cache: new Map<TenantId, Claim>() }

  /** Replaces the tenant's claim in a space. Writes that have already passed are still applied. */
  begin(tenantId: TenantId, space: Space, placeIds: Claim['placeIds']): void {
    const claim = this.#claims[space].get(tenantId) ?? { isFelt: false, ended: Promise.withResolvers<void>() }
    this.#claims[space].set(tenantId, { ...claim, placeIds })
  }

  /** Returns whether a write has had to wait. */
  end(tenantId: TenantId, space: Space): boolean {
    const claim = this.#claims[space].get(tenantId)
    this.#claims[space].delete(tenantId)
    claim?.ended.resolve()
    return claim?.isFelt === true
  }

  /** Undefined if the encoded command can go on. Otherwise, resolves when the claim that is in its way has ended. */
  waitOf(data: Uint8Array): Promise<void> | undefined {
    if (this.#claims.value.size + this.#claims.cache.size === 0) return undefined
    const command = decodeCommand(data)
    if (command === undefined) return undefined
    const direct = directOf(command)
    for (const space of ['value', 'cache'] as const) {
      const claim = 'tenantId' in direct ? this.#claims[space].get(direct.tenantId) : undefined
      if (claim === undefined || !mayChange(command, space, claim)) continue
      claim.isFelt = true
      return claim.ended.promise
    }
    return undefined
  }
}

function mayChange(command: Command, space: Space, { placeIds }: Claim): boolean {
  const direct = directOf(command)
  if (direct.type === 'kv.delete-range') return direct.space === space
  const operations = isOperation(direct) ? [direct] : operationsIn(direct)
  // Only the executor writes receipts.
  if (operations === undefined || operations.some(({ type }) => type === 'kv.receipt')) return false
  // The log's part of a mixed write can be empty, but always has an idempotency key.
  const isOnce = (command.type === 'key.act' ? command.command : command).type === 'once'
  if (space === 'cache' && placeIds === null && isOnce && !isOperation(direct)) return true
  return operations.some((one) => {
    if (!('key' in one) || one.space !== space || isRead(one)) return false
    const keys = one.type === 'kv.copy' ? [one.key, one.target] : [one.key]
    return placeIds === null || keys.some((key) => placeIds.has(placeId(one.space, key)))
  })
}

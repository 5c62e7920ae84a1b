// The newest results of mixed writes with the records that kv.update has found, because remembered results leave those out. They are not
// part of the state. Each node only has those of the commands that it has applied since it started.
import { createdAtMsOfResult, resultKey } from '../../storage/keyspace.ts'
import { directOf, operationsIn } from '../commands/commands.ts'
import type { Command, CommandResult, OnceCommand, TenantId } from '../commands/commands.ts'

const SIZE_BYTES_MAX = 16 * 1024 * 1024
const OVERHEAD_BYTES = 512
/** Of a tenant's bytes. Forgetting several results at once saves the search for that tenant. */
const KEPT_SHARE = 0.9
/** A node only repeats a write until its proposal times out, which is far sooner. */
const NEEDED_MS = 60_000

/** Whether the remembered result of a command may lack something. */
export function findsRecords(command: Command): boolean {
  return operationsIn(directOf(command))?.some(({ type }) => type === 'kv.update') === true
}

export class WholeResults {
  readonly #tenants = new Map<
    TenantId,
    { readonly results: Map<string, CommandResult>; sizeBytes: number; oldestMs: number }
  >()
  #sizeBytes = 0

  /** Only keeps the results of mixed writes, whose fingerprint is all zeros. */
  note(once: OnceCommand, result: CommandResult | Promise<CommandResult>): CommandResult | Promise<CommandResult> {
    if (once.fingerprint.some((byte) => byte !== 0) || !findsRecords(once)) return result
    const keep = (whole: CommandResult): CommandResult => {
      this.#add(once, whole)
      return whole
    }
    return result instanceof Promise ? result.then(keep) : keep(result)
  }

  get(tenantId: TenantId, idempotencyKey: Uint8Array): CommandResult | undefined {
    return this.#tenants.get(tenantId)?.results.get(nameOf(tenantId, idempotencyKey))
  }

  #add({ tenantId, idempotencyKey }: OnceCommand, result: CommandResult): void {
    const nowMs = createdAtMsOfResult(resultKey(tenantId, idempotencyKey))
    while (this.#sizeBytes >= SIZE_BYTES_MAX) this.#forgetSome(nowMs)
    const own = this.#tenants.get(tenantId) ?? {
      results: new Map<string, CommandResult>(),
      sizeBytes: 0,
      oldestMs: nowMs,
    }
    const name = nameOf(tenantId, idempotencyKey)
    const earlier = own.results.get(name)
    const addedBytes = sizeOf(result) - (earlier === undefined ? 0 : sizeOf(earlier))
    this.#tenants.set(tenantId, own)
    own.results.set(name, result)
    own.sizeBytes += addedBytes
    this.#sizeBytes += addedBytes
  }

  /** Forgets results that are no longer needed, or else the oldest of the tenant with the most bytes. */
  #forgetSome(nowMs: number): void {
    const stale = this.#tenants.entries().find(([, { oldestMs }]) => oldestMs < nowMs - NEEDED_MS)
    const [tenantId, own] =
      stale ?? this.#tenants.entries().reduce((most, one) => (one[1].sizeBytes > most[1].sizeBytes ? one : most))
    const keptBytes = KEPT_SHARE * own.sizeBytes
    for (const [name, result] of own.results) {
      own.oldestMs = createdAtMsOfResult(Buffer.from(name, 'latin1'))
      if (stale === undefined ? own.sizeBytes <= keptBytes : own.oldestMs >= nowMs - NEEDED_MS) return
      own.results.delete(name)
      own.sizeBytes -= sizeOf(result)
      this.#sizeBytes -= sizeOf(result)
    }
    this.#tenants.delete(tenantId)
  }
}

const nameOf = (tenantId: TenantId, key: Uint8Array): string => resultKey(tenantId, key).toString('latin1')

function sizeOf(result: CommandResult): number {
  if (!result.ok) return OVERHEAD_BYTES
  const ownBytes = OVERHEAD_BYTES + (result.value?.length ?? 0) + (result.record?.value?.length ?? 0)
  return (result.results ?? []).reduce((sum, one) => sum + sizeOf(one), ownBytes)
}

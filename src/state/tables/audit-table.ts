// Tracks the audit log's records. When it is full, the oldest record of the tenant with the most records is removed, so a tenant that
// creates keys in a loop loses its own. Root keeps its newest records, up to half of the log, whatever the tenants do.
import { struct } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { auditKey, parseAuditKey, tenantIdOfAuditSource } from '../../storage/keyspace.ts'
import { ROOT_TENANT_ID } from '../commands/commands.ts'
import type { TenantId } from '../commands/commands.ts'
import { payloadOf, restOfBytes, uint48 } from '../commands/fixed-size-fields.ts'

/** All nodes must have the same value, so changing it needs a new type of command. */
export const AUDIT_RECORDS_MAX = 50_000

/** The state machine does not interpret these records. services/monitoring/audit.ts writes and reads them. */
const auditRecord = struct({
  timeMs: uint48,
  /** Number of keys that a bulk deletion removed. */
  removedCount: uint48,
  /** See AuditedCommand. */
  note: restOfBytes,
})
export const auditPayload = payloadOf('an audit record', auditRecord)

export interface AuditRecord extends ValueOf<typeof auditRecord> {
  /** Index of the log entry that added it. */
  readonly revision: number
}

/** The revisions of the records of one source, in ascending order. */
interface Source {
  readonly source: number
  readonly revisions: number[]
}

/** Only for applying commands. Readers use the store. */
export class AuditTable {
  readonly #sources = new Map<number, Source>()
  readonly #counts = new Map<TenantId, number>()
  #count = 0

  /** Keys must be added in ascending order. */
  add(key: Buffer): void {
    const { revision, source } = parseAuditKey(key)
    const known = this.#sources.get(source)
    if (known === undefined) this.#sources.set(source, { source, revisions: [revision] })
    else known.revisions.push(revision)
    this.#changeCount(source, 1)
  }

  remove(key: Buffer): void {
    const { revision, source } = parseAuditKey(key)
    const { revisions = [] } = this.#sources.get(source) ?? {}
    const at = revisions.indexOf(revision)
    if (at === -1) return
    revisions.splice(at, 1)
    if (revisions.length === 0) this.#sources.delete(source)
    this.#changeCount(source, -1)
  }

  /** The key of the oldest record. */
  get oldest(): Buffer | undefined {
    return this.#firstOf((one, other) => oldestOf(other) - oldestOf(one))
  }

  /**
   * The key of the record to remove before adding another one. It is one of its tenant's bulk deletions or one of the other changes,
   * whichever there are more of. Undefined if there is room.
   */
  get surplus(): Buffer | undefined {
    if (this.#count < AUDIT_RECORDS_MAX) return undefined
    // The order in which the sources were added differs between replicas, so it must not matter.
    return this.#firstOf(
      (one, other) =>
        this.#excessOf(one) - this.#excessOf(other) ||
        one.revisions.length - other.revisions.length ||
        oldestOf(other) - oldestOf(one),
    )
  }

  #changeCount(source: number, difference: number): void {
    const tenantId = tenantIdOfAuditSource(source)
    const count = (this.#counts.get(tenantId) ?? 0) + difference
    if (count === 0) this.#counts.delete(tenantId)
    else this.#counts.set(tenantId, count)
    this.#count += difference
  }

  /** The tenant with the highest number loses a record. Root comes first if it has more than half of the log, and last otherwise. */
  #excessOf({ source }: Source): number {
    const tenantId = tenantIdOfAuditSource(source)
    const count = this.#counts.get(tenantId) ?? 0
    if (tenantId !== ROOT_TENANT_ID) return count
    return count > AUDIT_RECORDS_MAX / 2 ? AUDIT_RECORDS_MAX : 0
  }

  /** The oldest record of the source that ranks first. `lead` is positive if `one` ranks higher than `other`. */
  #firstOf(lead: (one: Source, other: Source) => number): Buffer | undefined {
    let best: Source | undefined
    for (const source of this.#sources.values()) if (best === undefined || lead(source, best) > 0) best = source
    return best === undefined ? undefined : auditKey(oldestOf(best), best.source)
  }
}

function oldestOf({ revisions }: Source): number {
  return revisions[0] ?? 0
}

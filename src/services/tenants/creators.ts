// Remembers which admin has created a tenant, and so has seen its API key. The audit log records that together with the creation, and the
// leader copies it to a note before the record expires.
import { messageOf } from '../../base/errors.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { AuditEntry } from '../../contract/insight-routes.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { KeyRecord, TenantRecord } from '../../state/state-reader.ts'
import { DECLARED_KEY_NAME, isChosen } from '../../state/tables/tenant-table.ts'
import { NOTE_MARK, noteAt, noteCommand } from '../access/tenant-notes.ts'
import { parseKeyId } from '../access/tokens.ts'
import { auditRecordsOf } from '../monitoring/audit.ts'
import type { CommonParts } from '../parts.ts'
import { regularWork } from '../requests/regular-work.ts'

const LOOK_INTERVAL_MS = 10_000
const ACTIONS = ['entity.create', 'entity.declare', 'entity.delete', 'entity.restore', 'key.rotate']
const SHOWN_PROBLEMS_MAX = 10

interface Creation {
  /** The name that the tenant was created with. */
  readonly tenant: string
  readonly admin: string
  /** When root first replaced its API keys, and the earliest end of an overlap. */
  readonly replaced?: { readonly atMs: number; readonly untilMs: number }
}

/** Only the time of its creation stays the same when a tenant is renamed, restored or gets new keys. */
const noteKeyOf = (createdAtMs: number): Buffer =>
  Buffer.concat([Buffer.of(NOTE_MARK), Buffer.from(` created ${createdAtMs}`)])

export class Creators {
  readonly upkeep
  readonly #deps: CommonParts
  /** What the audit log says and the notes may lack, by the time of the creation. */
  readonly #unsaved = new Map<number, readonly Creation[]>()
  /** The audit log has been read up to this log entry. */
  #lastIndex = 0
  /** The declared tenants that an admin has created. Undefined if they may have changed. */
  #declaredIds: TenantId[] | undefined
  #logged = new Set<string>()

  constructor(deps: CommonParts) {
    this.#deps = deps
    this.upkeep = regularWork(deps.clock, LOOK_INTERVAL_MS, () =>
      this.#look().catch((error: unknown) => deps.log.debug({ reason: messageOf(error) }, 'could not note creators')),
    )
  }

  /** Call this before adminOf() and warningOf(). */
  async catchUp(): Promise<void> {
    const { reader } = this.#deps
    const { appliedIndex } = reader
    if (appliedIndex === this.#lastIndex) return
    const records = await auditRecordsOf(reader, ACTIONS, this.#lastIndex)
    for (const record of records.reverse()) this.#learn(record)
    this.#lastIndex = appliedIndex
  }

  /** Undefined if root has created the tenant. */
  adminOf(tenant: TenantRecord): string | undefined {
    return this.#creationOf(tenant)?.admin
  }

  /** Undefined unless an admin may still have an API key of the tenant. Only root can end that, because a key can replace itself. */
  warningOf(tenant: TenantRecord): { readonly text: string; readonly cure: string } | undefined {
    const { clock, reader } = this.#deps
    const { admin, replaced } = this.#creationOf(tenant) ?? {}
    if (admin === undefined) return undefined
    // An old key can create others that end with it.
    const isOld = ({ createdAtMs, expiresAtMs }: KeyRecord): boolean =>
      replaced === undefined || createdAtMs < replaced.atMs || (expiresAtMs || Infinity) <= replaced.untilMs
    const lastingOf = (key: KeyRecord | undefined): number =>
      key !== undefined && !isChosen(key) && isOld(key) ? key.expiresAtMs || Infinity : 0
    const isOver = replaced !== undefined && replaced.untilMs <= clock.nowMs()
    let endMs = lastingOf(reader.key(tenant.keyUuid))
    for (const key of reader.keysOf(tenant.tenantId)) {
      if (endMs === Infinity || (isOver && key.createdAtMs >= replaced.atMs)) break
      endMs = Math.max(endMs, lastingOf(key))
    }
    if (endMs <= clock.nowMs()) return undefined
    return {
      text: `The admin ${admin} created the tenant ${tenant.name}, and may still have an API key for it`,
      cure:
        endMs === Infinity
          ? `Replace its generated keys with \`insic --root tenant rotate ${shellQuoted(tenant.name)}\`. That also changes its ID, which \`insic --root tenant show ${shellQuoted(tenant.name)} --no-keys\` prints as the key UUID.`
          : `The old keys stop working at ${new Date(endMs - this.#deps.replicator.clockAheadMs).toISOString()}.`,
    }
  }

  /** The warnings about declared tenants. */
  async problems(): Promise<NodeProblems['problems']> {
    const { reader } = this.#deps
    await this.catchUp()
    this.#declaredIds ??= this.#allTenants()
      .filter((tenant) => this.#isDeclared(tenant) && this.adminOf(tenant) !== undefined)
      .map(({ tenantId }) => tenantId)
    return this.#declaredIds
      .flatMap((tenantId) => reader.tenant(tenantId) ?? [])
      .flatMap((tenant) => this.warningOf(tenant) ?? [])
      .slice(0, SHOWN_PROBLEMS_MAX)
      .map((warning) => ({ ...warning, check: 'keys', since: null, runbook: '' }))
  }

  async #look(): Promise<void> {
    const { clock, log, proposer, replicator } = this.#deps
    const warnings = (await this.problems()).map(({ cure, text }) => `${text}. ${cure}`)
    for (const reason of warnings)
      if (!this.#logged.has(reason)) log.warn({ reason }, 'an admin may have an API key of a declared tenant')
    this.#logged = new Set(warnings)
    for (const [createdAtMs, creations] of this.#unsaved) {
      const [key, text] = [noteKeyOf(createdAtMs), JSON.stringify(creations)]
      if (noteAt(this.#deps, key)?.toString() === text) this.#unsaved.delete(createdAtMs)
      else if (replicator.channel.leadership.leader === 'self')
        await proposer.apply(noteCommand(key, text, clock.nowMs()))
    }
  }

  #learn({ action, by, details, entity: name, time }: AuditEntry): void {
    const [tenant, timeMs] = [name ?? '', Date.parse(time)]
    if (action.startsWith('entity.')) this.#declaredIds = undefined
    if (by?.role !== undefined && (action === 'entity.create' || action === 'entity.declare')) {
      const createdAtMs = this.#ownerOf(details['key_id'])?.createdAtMs ?? timeMs
      const known = this.#creationsAt(createdAtMs)
      if (known.some((one) => one.tenant === tenant)) return
      // A declaration may only have changed a limit.
      if (action === 'entity.create' || this.#allTenants().some((one) => one.createdAtMs === timeMs))
        this.#unsaved.set(createdAtMs, [...known, { tenant, admin: by.key }])
    } else if (
      by?.kind === 'root' &&
      // With a tenant's key, root replaces only one key.
      by.via === undefined &&
      action === 'key.rotate' &&
      parseKeyId(String(details['new_key_id']))?.kind === 'entity'
    ) {
      const tenant = this.#ownerOf(details['new_key_id'])
      const creation = tenant && this.#creationOf(tenant)
      if (tenant === undefined || creation === undefined) return
      const { atMs = timeMs, untilMs = Infinity } = creation.replaced ?? {}
      const replaced = { atMs, untilMs: Math.min(untilMs, timeMs + Number(details['overlap_ms'])) }
      const changed = (one: Creation) => (one.tenant === creation.tenant ? { ...one, replaced } : one)
      this.#unsaved.set(tenant.createdAtMs, this.#creationsAt(tenant.createdAtMs).map(changed))
    }
  }

  #ownerOf(keyId: unknown): TenantRecord | undefined {
    const key = this.#deps.reader.key(parseKeyId(String(keyId))?.keyUuid ?? '')
    return key && this.#deps.reader.tenant(key.tenantId)
  }

  #creationOf(record: TenantRecord): Creation | undefined {
    const { createdAtMs, name } = record
    const all = this.#creationsAt(createdAtMs)
    // Only a declaration can rename a tenant.
    const isRenamed = ({ tenant }: Creation): boolean =>
      this.#isDeclared(record) && !this.#deps.reader.tenantsNamed(tenant).some((one) => one.createdAtMs === createdAtMs)
    return all.find(({ tenant }) => tenant === name) ?? all.find(isRenamed)
  }

  #creationsAt(timeMs: number): readonly Creation[] {
    return (
      this.#unsaved.get(timeMs) ?? (JSON.parse(String(noteAt(this.#deps, noteKeyOf(timeMs)) ?? '[]')) as Creation[])
    )
  }

  #isDeclared({ keyUuid }: TenantRecord): boolean {
    return this.#deps.reader.key(keyUuid)?.name === DECLARED_KEY_NAME
  }

  #allTenants(): TenantRecord[] {
    return this.#deps.reader.listTenants(0, Infinity).filter(({ status }) => status === 'active')
  }
}

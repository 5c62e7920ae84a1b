// The keys in the model of the state.
import type { CommandOf, CommandResult, TenantId } from '../../../src/state/commands/commands.ts'
import { rejection } from './model-operations.ts'
import { byText, isOver } from './model-tenant.ts'
import type { ModelStep, ModelTenant } from './model-tenant.ts'

const ALIASES_MAX = 16
const HOUR_MS = 3_600_000

export interface ModelKey {
  readonly tenantId: TenantId
  readonly kind: 'entity' | 'alias' | 'key'
  readonly name: string
  /** As JSON. */
  readonly grant: string
  readonly createdAtMs: number
  readonly expiresAtMs: number
  readonly usedAtMs: number
  readonly ttlMs: number
}

export class ModelKeys {
  sealedSecret = Buffer.alloc(0)
  readonly #keys = new Map<string, ModelKey>()
  /** Of the chosen keys, by their UUID. */
  readonly #digests = new Map<string, string>()

  get(keyUuid: string): ModelKey | undefined {
    return this.#keys.get(keyUuid)
  }

  all(): [string, ModelKey][] {
    return [...this.#keys]
  }

  isGone(keyUuid: string, timeMs: number): boolean {
    const key = this.#keys.get(keyUuid)
    return key === undefined || isOver(key.expiresAtMs, timeMs)
  }

  addOwn(tenantId: TenantId, keyUuid: string, createdAtMs: number): void {
    const times = { createdAtMs, expiresAtMs: 0, usedAtMs: 0, ttlMs: 0 }
    this.#keys.set(keyUuid, { tenantId, kind: 'entity', name: '', grant: 'null', ...times })
  }

  markDeclared({ profile: { keyUuid } }: ModelTenant): void {
    this.#keys.set(keyUuid, { ...this.#keys.get(keyUuid)!, name: 'declared' })
  }

  chosenOf({ profile }: ModelTenant) {
    const keyUuid = profile.otherKeyUuids.find((one) => this.#digests.has(one))
    return keyUuid === undefined ? undefined : { keyUuid, digest: this.#digests.get(keyUuid) }
  }

  addChosen(
    tenant: ModelTenant,
    { timeMs }: ModelStep,
    chosen: CommandOf<'entity.declare'>['chosen'] & { type: 'set' },
  ): void {
    const { digest, isGuessable, keyUuid } = chosen
    this.addOwn(tenant.tenantId, keyUuid, timeMs)
    this.#keys.set(keyUuid, { ...this.#keys.get(keyUuid)!, name: isGuessable ? 'chosen, guessable' : 'chosen' })
    this.#digests.set(keyUuid, Buffer.from(digest).toString('hex'))
    listKeys(tenant, [...tenant.profile.otherKeyUuids, keyUuid])
  }

  create(tenant: ModelTenant, { index, timeMs }: ModelStep, command: CommandOf<'key.create'>): CommandResult {
    const { check, grant, keyUuid, name, ttlMs } = command
    const others = tenant.profile.otherKeyUuids
    if (this.#keys.has(keyUuid)) {
      return others.includes(keyUuid) ? { ok: true, revision: index } : rejection('KEY_EXISTS')
    }
    const kind = grant === null ? 'alias' : 'key'
    const keys = others.map((other) => this.#keys.get(other)!)
    const isTaken = keys.some((key) => key.kind === 'key' && key.name === name && !isOver(key.expiresAtMs, timeMs))
    if (check === 'quota-and-name' && isTaken) return rejection('KEY_NAME_TAKEN')
    const aliasCount = others.filter((other) => this.#keys.get(other)?.kind === 'alias').length
    if (kind === 'alias' && aliasCount === ALIASES_MAX) return rejection('ALIAS_LIMIT_REACHED')
    // The simulation has too few keys for the default quota, and for the limits on rotations.
    const limit = tenant.profile.limits.apiKeys ?? Infinity
    const currentCount = keys.filter((key) => key.expiresAtMs === (key.ttlMs && key.createdAtMs + key.ttlMs)).length
    if (check !== 'none' && (check !== undefined || tenant.tenantId !== 0) && currentCount >= limit)
      return { ok: false, code: 'KEY_LIMIT_REACHED', ...(check && { details: { limit } }) }
    const times = { createdAtMs: timeMs, expiresAtMs: ttlMs === 0 ? 0 : timeMs + ttlMs, usedAtMs: 0, ttlMs }
    this.#keys.set(keyUuid, { tenantId: tenant.tenantId, kind, name, grant: JSON.stringify(grant), ...times })
    listKeys(tenant, [...others, keyUuid])
    return { ok: true, revision: index }
  }

  rotate(tenant: ModelTenant, { index, timeMs }: ModelStep, command: CommandOf<'key.rotate'>): CommandResult {
    const { keyUuid, newKeyUuid, overlapMs } = command
    const known = this.#keys.get(newKeyUuid)
    if (known !== undefined) {
      return known.tenantId === tenant.tenantId ? { ok: true, revision: index } : rejection('KEY_EXISTS')
    }
    const old = this.#keys.get(keyUuid)
    if (old?.tenantId !== tenant.tenantId || isOver(old.expiresAtMs, timeMs)) return rejection('API_KEY_NOT_FOUND')
    const expiresAtMs = old.ttlMs === 0 ? 0 : timeMs + old.ttlMs
    this.#keys.set(newKeyUuid, { ...old, createdAtMs: timeMs, expiresAtMs, usedAtMs: 0 })
    const { profile } = tenant
    const isOwn = profile.keyUuid === keyUuid
    const others = profile.otherKeyUuids.filter((other) => other !== keyUuid)
    if (overlapMs === 0) this.#keys.delete(keyUuid)
    else {
      const end = timeMs + overlapMs
      this.#keys.set(keyUuid, { ...old, expiresAtMs: old.expiresAtMs === 0 ? end : Math.min(end, old.expiresAtMs) })
      others.push(keyUuid)
    }
    if (isOwn) tenant.profile = { ...profile, keyUuid: newKeyUuid }
    listKeys(tenant, isOwn ? others : [...others, newKeyUuid])
    return { ok: true, revision: index }
  }

  remove(tenant: ModelTenant, { index }: ModelStep, keyUuid: string): CommandResult {
    const others = tenant.profile.otherKeyUuids
    if (!others.includes(keyUuid)) return rejection('API_KEY_NOT_FOUND')
    this.#keys.delete(keyUuid)
    listKeys(
      tenant,
      others.filter((other) => other !== keyUuid),
    )
    return { ok: true, revision: index }
  }

  use(keyUuids: readonly string[], timeMs: number): void {
    const usedAtMs = Math.floor(timeMs / HOUR_MS) * HOUR_MS
    for (const keyUuid of keyUuids) {
      const key = this.#keys.get(keyUuid)
      if (key !== undefined) this.#keys.set(keyUuid, { ...key, usedAtMs: Math.max(key.usedAtMs, usedAtMs) })
    }
  }

  /** Swaps the keys of two tenants. */
  exchange(one: TenantId, other: TenantId): void {
    for (const [keyUuid, key] of this.#keys) {
      if (key.tenantId === one) this.#keys.set(keyUuid, { ...key, tenantId: other })
      if (key.tenantId === other) this.#keys.set(keyUuid, { ...key, tenantId: one })
    }
  }

  /** Removes the oldest keys of a deleted tenant, but not its own. Returns their number. */
  purge(tenant: ModelTenant, step: ModelStep, countMax: number): number {
    const createdAtMs = (keyUuid: string): number => this.#keys.get(keyUuid)!.createdAtMs
    const oldest = tenant.profile.otherKeyUuids.toSorted((one, other) => createdAtMs(one) - createdAtMs(other))
    return oldest.slice(0, countMax).filter((keyUuid) => this.remove(tenant, step, keyUuid).ok).length
  }

  forget(tenantId: TenantId): void {
    for (const [keyUuid, key] of this.#keys) if (key.tenantId === tenantId) this.#keys.delete(keyUuid)
  }
}

function listKeys(tenant: ModelTenant, otherKeyUuids: readonly string[]): void {
  tenant.profile = { ...tenant.profile, otherKeyUuids: otherKeyUuids.toSorted(byText) }
}

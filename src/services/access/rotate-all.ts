// Replaces all generated API keys of a tenant.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import { KEYS_BEFORE_QUOTA_MAX } from '../../contract/key-quota.ts'
import type { TENANT_ROTATE } from '../../contract/key-routes.ts'
import type { OutputOf } from '../../contract/route.ts'
import { overlapsLeft } from '../../state/apply/api-keys.ts'
import type { CommandResult, DirectCommand } from '../../state/commands/commands.ts'
import type { KeyRecord } from '../../state/state-reader.ts'
import { isCurrentChosen, isReplaced } from '../../state/tables/tenant-table.ts'
import { isRepeated, newUuid, once, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import type { ApiKeyParts } from './api-key-parts.ts'
import { hasKeyQuota, noRoomForOverlap } from './api-keys.ts'
import { eachKey, inBatches, requireSameTenant } from './key-batches.ts'
import { PLACEHOLDER_DIGEST, isPlaceholder, overlapFor } from './replaced-keys.ts'
import { tokenDigest } from './tokens.ts'

/** Whoever has an old key can create others until it is replaced. The next round finds those. */
const ROUNDS_MAX = 6
/** More keys get one record together, so that they do not push the other records of root out of the audit log. */
const AUDITED_KEYS_MAX = 1_000
/** The UUIDs of the keys that a request creates for one purpose are the same from here on, so that a repetition recognizes them. */
const MARK_OFFSET = 18

const isLastingAlias = (key: KeyRecord): boolean => key.kind === 'alias' && !isReplaced(key) && !isPlaceholder(key)

type Purpose = 'key' | 'unused' | 'placeholder'

/** Afterward, only a chosen key and the returned ones outlast the overlap. A repeated request completes the first one. */
export async function rotateAll(
  deps: ApiKeyParts,
  root: Requester,
  tenant: string,
  overlapMs: number,
): Promise<OutputOf<typeof TENANT_ROTATE>> {
  const { authenticator, clock, proposer, random, reader, replicator, revocations, secret } = deps
  const codec = await secret.needed()
  await replicator.readBarrier()
  const markOf = (purpose: Purpose): string => newUuid(root, purpose, random).slice(MARK_OFFSET)
  // Only a rotation can shorten an overlap, so a key that already has a successor gets an unused one.
  const marks = { key: markOf('key'), unused: markOf('unused'), placeholder: markOf('placeholder') }
  const isMade = (purpose: Purpose, { keyUuid }: KeyRecord): boolean => keyUuid.endsWith(marks[purpose])
  const uuidOf = (purpose: Purpose, step: string): string =>
    newUuid(root, step, random).slice(0, MARK_OFFSET) + marks[purpose]
  const isRepeat = isRepeated(root, reader)
  const first = isRepeat ? reader.key(uuidOf('key', 'own')) : undefined
  if (isRepeat && first === undefined) throw insiError('IDEMPOTENCY_KEY_EXPIRED')
  const { tenantId } = first ?? authenticator.resolve(authenticator.tenantKeyOf(tenant)).tenant
  const nameNow = (): string => reader.tenant(tenantId)?.name ?? ''
  const ownKey = (): KeyRecord | undefined => reader.key(reader.tenant(tenantId)?.keyUuid ?? '')
  const isOld = (key: KeyRecord, round: number): boolean =>
    (key.expiresAtMs || Infinity) > reader.timeMs + (round === 0 && !isReplaced(key) ? 0 : overlapMs) &&
    !(isMade('key', key) || isCurrentChosen(key))

  const hasQuota = hasKeyQuota(deps)
  const unchecked = hasQuota ? ({ check: 'none' } as const) : {}
  const hasRoomFor = (count: number, { current, replaced } = reader.keyCounts(tenantId)): boolean =>
    hasQuota || current + replaced + count <= KEYS_BEFORE_QUOTA_MAX
  const remove = (keyUuid: string) => proposer.submit({ type: 'key.delete', timeMs: clock.nowMs(), tenantId, keyUuid })

  const { audit, ...unaudited } = root
  let requester = root
  /** The idempotency key has expired. No repetition can begin anymore, so this request must go on without it. */
  let isLate = false
  /** A rejection is remembered too. So a step for a key names the tenant's ID, and can succeed after a restore in place. */
  async function submit(step: string, command: DirectCommand): Promise<CommandResult> {
    const { idempotency: _, ...late } = requester
    const result = await proposer.submit(once(isLate ? late : stepOf(requester, step), command))
    if (result.ok || result.code !== 'IDEMPOTENCY_KEY_EXPIRED') return result
    isLate = true
    return proposer.submit(once(late, command))
  }

  function newKey({ kind }: KeyRecord, purpose: Purpose, step: string) {
    const keyUuid = uuidOf(purpose, step)
    const digest =
      kind === 'alias' && purpose !== 'key' ? PLACEHOLDER_DIGEST : tokenDigest(codec.make({ kind, keyUuid }))
    return { timeMs: clock.nowMs(), tenantId, keyUuid, tokenDigest: digest, ...unchecked }
  }

  function rotationOf(old: KeyRecord, purpose: Purpose, step: string) {
    const { keyUuid: newKeyUuid, ...fields } = newKey(old, purpose, step)
    const rotation = { keyUuid: old.keyUuid, newKeyUuid, overlapMs: overlapFor(old, overlapMs, fields.timeMs) }
    return { type: 'key.rotate', ...fields, ...rotation } as const
  }

  /** Resolves with the UUID of the successor, or undefined if the old key is gone. */
  async function rotate(old: KeyRecord, purpose: Purpose): Promise<string | undefined> {
    const rotation = rotationOf(old, purpose, old.keyUuid)
    const result = await submit(`${tenantId} ${old.keyUuid}`, rotation)
    if (!result.ok && result.code !== 'API_KEY_NOT_FOUND') throw insiError(result.code)
    return result.ok ? rotation.newKeyUuid : undefined
  }

  /** A rotation would start the lifetime again, so the successor is created separately: first, if there is room, so that no failure loses it. */
  async function replaceTemporary(old: KeyRecord, hasRoom: boolean): Promise<void> {
    const create = async (): Promise<string> => {
      const step = `successor of ${old.keyUuid}`
      const fields = { ...newKey(old, 'key', step), name: old.name, grant: old.grant }
      const ttlMs = Math.max(1, old.expiresAtMs - fields.timeMs)
      const result = await submit(`${tenantId} ${step}`, { type: 'key.create', ...fields, ttlMs })
      if (!result.ok) throw insiError(result.code)
      return fields.keyUuid
    }
    const successor = hasRoom ? await create() : undefined
    const unused = await rotate(old, 'unused')
    // A late request cannot tell whether the old key was deleted, or replaced by a repetition that is still running.
    const surplus = unused ?? (isLate ? undefined : successor)
    if (surplus !== undefined) await remove(surplus)
    if (unused !== undefined && !hasRoom) await create()
  }

  async function rotateOthers(): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      await revocations.settle()
      await replicator.readBarrier()
      const [unused, left]: [KeyRecord[], KeyRecord[]] = [[], []]
      await eachKey(deps, tenantId, (key) => {
        if (isMade('unused', key)) unused.push(key)
        else if (isOld(key, round)) left.push(key)
      })
      requireSameTenant(reader, tenantId)
      await inBatches(unused, ({ keyUuid }) => remove(keyUuid))
      if (left.length === 0) return
      requester = left.length > AUDITED_KEYS_MAX ? unaudited : root
      if (requester !== root) {
        const details = { keys: left.length, overlap_ms: overlapMs }
        await audit?.note({ action: 'key.rotate-all', entity: nameNow(), target: null, details })
      }
      const hasRoom = hasRoomFor(2 * left.length)
      // An old alias could list the new ones, so those are only created in the next round.
      const aliases = left.filter(({ kind }) => kind === 'alias')
      const hasListers = aliases.length > 1 && aliases.some(isLastingAlias)
      await inBatches(left, (key) => {
        if (isReplaced(key)) return rotate(key, 'unused')
        if (hasListers && key.kind === 'alias') return rotate(key, 'placeholder')
        return key.ttlMs === 0 ? rotate(key, 'key') : replaceTemporary(key, hasRoom)
      })
    }
    throw new Error('its keys keep changing')
  }

  const canOverlap = (): boolean =>
    hasQuota
      ? overlapsLeft(reader.keyCounts(tenantId)) > 0
      : hasRoomFor(1 + [...reader.keysOf(tenantId)].filter((key) => isOld(key, 0)).length)
  if (!isRepeat && overlapMs > 0 && !canOverlap()) throw noRoomForOverlap(deps)
  await proposer.apply(once(root, rotationOf(must(first ?? ownKey(), 'an active entity has a key'), 'key', 'own')))
  try {
    if (!isRepeated(stepOf(root, 'last'), reader)) await rotateOthers()
    // It changes nothing, but marks the request as complete.
    await submit('last', { type: 'keys.used', timeMs: clock.nowMs(), keyUuids: [] })
  } catch (error) {
    throw insiError('OUTCOME_UNKNOWN', `Some API keys may not have been replaced (${messageOf(error)}). Try again`)
  }
  const otherKeys: { readonly name: string; readonly key: string }[] = []
  await eachKey(deps, tenantId, (key) => {
    if (isMade('key', key) && !isReplaced(key) && key.keyUuid !== ownKey()?.keyUuid)
      otherKeys.push({ name: key.name, key: codec.make(key) })
  })
  const current = ownKey()
  if (current === undefined) throw insiError('OUTCOME_UNKNOWN', 'The tenant was deleted or replaced meanwhile')
  const hasChosenKey = reader
    .keysOfKind(tenantId, 'entity')
    .some((key) => isCurrentChosen(key) && !isMade('unused', key))
  return { name: nameNow(), key: codec.make(current), otherKeys, hasChosenKey }
}

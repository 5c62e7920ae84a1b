// Replaces all generated API keys of a tenant.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { TENANT_ROTATE } from '../../contract/key-routes.ts'
import { KEYS_PER_TENANT_MAX } from '../../contract/limits.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { KeyRecord } from '../../state/state-reader.ts'
import { isCurrentChosen } from '../../state/tables/tenant-table.ts'
import { isRepeated, newUuid, once, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import type { ApiKeyParts } from './api-key-parts.ts'
import { PLACEHOLDER_DIGEST, isPlaceholder, isReplaced, overlapFor } from './replaced-keys.ts'
import { tokenDigest } from './tokens.ts'

/** Whoever has an old key can create others until it is replaced. The next round finds those. */
const ROUNDS_MAX = 6
const STEPS_MAX = ROUNDS_MAX * (2 * KEYS_PER_TENANT_MAX + 1)

const isLastingAlias = (key: KeyRecord): boolean => key.kind === 'alias' && !isReplaced(key) && !isPlaceholder(key)

type Purpose = 'key' | 'unused' | 'placeholder'

/** Afterward, only a chosen key and the returned ones outlast the overlap. A repeated request completes the first one. */
export async function rotateAll(
  { authenticator, clock, proposer, random, reader, replicator, revocations, secret }: ApiKeyParts,
  root: Requester,
  tenant: string,
  overlapMs: number,
): Promise<OutputOf<typeof TENANT_ROTATE>> {
  const codec = await secret.needed()
  await replicator.readBarrier()
  const uuidOf = (purpose: Purpose, step: number): string => newUuid(root, `${purpose} ${step}`, random)
  const isRepeat = isRepeated(root, reader)
  const first = isRepeat ? reader.key(uuidOf('key', 0)) : undefined
  if (isRepeat && first === undefined) throw insiError('IDEMPOTENCY_KEY_EXPIRED')
  const { tenantId } = first ?? authenticator.resolve(authenticator.tenantKeyOf(tenant)).tenant
  const earlier = (purpose: Purpose) =>
    new Set(Array.from({ length: isRepeat ? STEPS_MAX : 0 }, (_, step) => uuidOf(purpose, step)))
  // Only a rotation can shorten an overlap, so a key that already has a successor gets an unused one.
  const created = { key: earlier('key'), unused: earlier('unused') }
  const allKeys = (): KeyRecord[] => {
    const { keyUuid = '', otherKeyUuids = [] } = reader.tenant(tenantId) ?? {}
    return [keyUuid, ...otherKeyUuids].flatMap((one) => reader.key(one) ?? [])
  }
  const oldKeys = (round: number): KeyRecord[] =>
    allKeys().filter((key) => {
      if (created.key.has(key.keyUuid) || created.unused.has(key.keyUuid) || isCurrentChosen(key)) return false
      return (key.expiresAtMs || Infinity) > reader.timeMs + (round === 0 && !isReplaced(key) ? 0 : overlapMs)
    })

  const hasRoomFor = (count: number): boolean => allKeys().length - 1 + count <= KEYS_PER_TENANT_MAX
  const remove = (keyUuid: string) => proposer.submit({ type: 'key.delete', timeMs: clock.nowMs(), tenantId, keyUuid })

  function newKey({ kind }: KeyRecord, purpose: Purpose, step: number) {
    const keyUuid = uuidOf(purpose, step)
    const fields = { timeMs: clock.nowMs(), tenantId, keyUuid }
    if (purpose !== 'placeholder') created[purpose].add(keyUuid)
    const isHidden = kind === 'alias' && purpose !== 'key'
    return { ...fields, tokenDigest: isHidden ? PLACEHOLDER_DIGEST : tokenDigest(codec.make({ kind, keyUuid })) }
  }

  /** Resolves with the UUID of the successor, or undefined if the old key is gone. */
  async function rotate(old: KeyRecord, purpose: Purpose, step: number): Promise<string | undefined> {
    const { keyUuid: newKeyUuid, ...fields } = newKey(old, purpose, step)
    const rotation = {
      ...fields,
      keyUuid: old.keyUuid,
      newKeyUuid,
      overlapMs: overlapFor(old, overlapMs, fields.timeMs),
    }
    const result = await proposer.submit(once(stepOf(root, step), { type: 'key.rotate', ...rotation }))
    if (!result.ok && (step === 0 || result.code !== 'API_KEY_NOT_FOUND')) throw insiError(result.code)
    return result.ok ? newKeyUuid : undefined
  }

  /** A rotation would start the lifetime again, so the successor is created separately: first, if there is room, so that no failure loses it. */
  async function replaceTemporary(old: KeyRecord, hasRoom: boolean, nextStep: () => number): Promise<void> {
    const create = async (step: number): Promise<string> => {
      const fields = { ...newKey(old, 'key', step), name: old.name, grant: old.grant }
      const ttlMs = Math.max(1, old.expiresAtMs - fields.timeMs)
      await proposer.apply(once(stepOf(root, step), { type: 'key.create', ...fields, ttlMs }))
      return fields.keyUuid
    }
    const successor = hasRoom ? await create(nextStep()) : undefined
    const unused = await rotate(old, 'unused', nextStep())
    const surplus = unused ?? successor
    if (surplus !== undefined) await remove(surplus)
    if (unused !== undefined && !hasRoom) await create(nextStep())
  }

  async function rotateOthers(): Promise<void> {
    let step = 0
    const nextStep = (): number => {
      do step += 1
      while (isRepeated(stepOf(root, step), reader))
      return step
    }
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      await revocations.settle()
      await replicator.readBarrier()
      for (const { keyUuid } of allKeys().filter((key) => created.unused.has(key.keyUuid))) await remove(keyUuid)
      const left = oldKeys(round)
      if (left.length === 0) return
      const hasRoom = hasRoomFor(2 * left.length)
      // An old alias could list the new ones, so those are only created in the next round.
      const hasListers = left.filter(({ kind }) => kind === 'alias').length > 1 && left.some(isLastingAlias)
      const replace = (key: KeyRecord): Promise<unknown> => {
        if (isReplaced(key)) return rotate(key, 'unused', nextStep())
        if (hasListers && key.kind === 'alias') return rotate(key, 'placeholder', nextStep())
        return key.ttlMs === 0 ? rotate(key, 'key', nextStep()) : replaceTemporary(key, hasRoom, nextStep)
      }
      await Promise.all(left.map(replace))
    }
    throw new Error('its keys keep changing')
  }

  if (!isRepeat && overlapMs > 0 && !hasRoomFor(oldKeys(0).length))
    throw insiError('KEY_LIMIT_REACHED', 'The tenant has too many API keys for an overlap. Delete some, or use none')
  await rotate(must(first ?? allKeys()[0], 'an active entity has a key'), 'key', 0)
  const last = stepOf(root, 'last')
  try {
    if (!isRepeated(last, reader)) await rotateOthers()
    // It changes nothing, but marks the request as complete.
    await proposer.apply(once(last, { type: 'keys.used', timeMs: clock.nowMs(), keyUuids: [] }))
  } catch (error) {
    throw insiError('OUTCOME_UNKNOWN', `Some API keys may not have been replaced (${messageOf(error)}). Try again`)
  }
  const [current, ...others] = allKeys()
  if (current === undefined) throw insiError('OUTCOME_UNKNOWN', 'The tenant was deleted or replaced meanwhile')
  return {
    name: reader.tenant(tenantId)?.name ?? '',
    key: codec.make(current),
    otherKeys: others
      .filter((key) => created.key.has(key.keyUuid) && !isReplaced(key))
      .map((key) => ({ name: key.name, key: codec.make(key) })),
    hasChosenKey: others.some((key) => isCurrentChosen(key) && !created.unused.has(key.keyUuid)),
  }
}

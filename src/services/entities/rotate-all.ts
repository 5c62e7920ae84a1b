// Replaces all generated API keys of a tenant.
import { must } from '../../base/assert.ts'
import { expiryOf } from '../../base/expiry.ts'
import { messageOf } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { ENTITY_ROTATE } from '../../contract/key-routes.ts'
import { KEYS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { KeyRecord } from '../../state/state-reader.ts'
import { isCurrentChosen } from '../../state/tables/entity-table.ts'
import type { ApiKeyParts } from '../authorization/api-key-parts.ts'
import { tokenDigest } from '../authorization/tokens.ts'
import { isRepeated, newUuid, once, stepOf } from '../core/idempotency.ts'
import type { Requester } from '../core/idempotency.ts'

/** Whoever has an old key can create others until it is replaced. The next round finds those. */
const ROUNDS_MAX = 5
const STEPS_MAX = ROUNDS_MAX * (KEYS_PER_ENTITY_MAX + 1)

/** Whether the key already has a successor. */
const isReplaced = ({ createdAtMs, expiresAtMs, ttlMs }: KeyRecord): boolean =>
  expiresAtMs !== expiryOf(ttlMs, createdAtMs)

/** Afterward, only a chosen key and the returned ones outlast the overlap. A repeated request completes the first one. */
export async function rotateAll(
  { authenticator, clock, proposer, random, reader, replicator, revocations, secret }: ApiKeyParts,
  root: Requester,
  tenant: string,
  overlapMs: number,
): Promise<OutputOf<typeof ENTITY_ROTATE>> {
  const codec = await secret.needed()
  await replicator.readBarrier()
  const uuidOf = (purpose: 'key' | 'unused', step: number): string => newUuid(root, `${purpose} ${step}`, random)
  const isRepeat = isRepeated(root, reader)
  const first = isRepeat ? reader.key(uuidOf('key', 0)) : undefined
  if (isRepeat && first === undefined) throw insiError('IDEMPOTENCY_KEY_EXPIRED')
  const { entityId } = first ?? authenticator.resolve(authenticator.tenantKeyOf(tenant)).entity
  const earlier = (purpose: 'key' | 'unused') =>
    new Set(Array.from({ length: isRepeat ? STEPS_MAX : 0 }, (_, step) => uuidOf(purpose, step)))
  // Only a rotation can shorten an overlap, so a key that already has a successor gets an unused one.
  const created = { key: earlier('key'), unused: earlier('unused') }
  const allKeys = (): KeyRecord[] => {
    const { keyUuid = '', otherKeyUuids = [] } = reader.entity(entityId) ?? {}
    return [keyUuid, ...otherKeyUuids].flatMap((one) => reader.key(one) ?? [])
  }
  const oldKeys = (round: number): KeyRecord[] =>
    allKeys().filter((key) => {
      if (created.key.has(key.keyUuid) || created.unused.has(key.keyUuid) || isCurrentChosen(key)) return false
      return (key.expiresAtMs || Infinity) > reader.timeMs + (round === 0 && !isReplaced(key) ? 0 : overlapMs)
    })

  async function rotate(old: KeyRecord, step: number): Promise<void> {
    const purpose = step > 0 && isReplaced(old) ? 'unused' : 'key'
    const newKeyUuid = uuidOf(purpose, step)
    created[purpose].add(newKeyUuid)
    const digest = tokenDigest(codec.make({ kind: old.kind, keyUuid: newKeyUuid }))
    const fields = { timeMs: clock.nowMs(), entityId, keyUuid: old.keyUuid, newKeyUuid, tokenDigest: digest, overlapMs }
    const result = await proposer.submit(once(stepOf(root, step), { type: 'key.rotate', ...fields }))
    if (!result.ok && (step === 0 || result.code !== 'API_KEY_NOT_FOUND')) throw insiError(result.code)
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
      for (const { keyUuid } of allKeys().filter((key) => created.unused.has(key.keyUuid)))
        await proposer.submit({ type: 'key.delete', timeMs: clock.nowMs(), entityId, keyUuid })
      const left = oldKeys(round)
      if (left.length === 0) return
      // All at once, because an old alias could list the new ones.
      await Promise.all(left.map((key) => rotate(key, nextStep())))
    }
    throw new Error('its keys keep changing')
  }

  if (!isRepeat && overlapMs > 0 && allKeys().length - 1 + oldKeys(0).length > KEYS_PER_ENTITY_MAX)
    throw insiError('KEY_LIMIT_REACHED', 'The tenant has too many API keys for an overlap. Delete some, or use none')
  await rotate(must(first ?? allKeys()[0], 'an active entity has a key'), 0)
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
    name: reader.entity(entityId)?.name ?? '',
    key: codec.make(current),
    otherKeys: others
      .filter((key) => created.key.has(key.keyUuid) && !isReplaced(key))
      .map((key) => ({ name: key.name, key: codec.make(key) })),
    hasChosenKey: others.some((key) => isCurrentChosen(key) && !created.unused.has(key.keyUuid)),
  }
}

// Lets a client repeat a write whose outcome is unknown. A request with an idempotency key is applied at most once, and repeating it
// returns the first result. See state/apply/once.ts.
import { hash } from 'node:crypto'
import { bytesToUuid } from '../../base/random.ts'
import type { Random } from '../../base/random.ts'
import { FINGERPRINT_BYTES, IDEMPOTENCY_KEY_BYTES } from '../../state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { AuditedCommand, DirectCommand, OnceCommand, TenantId } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { AuditTrail } from './audit-note.ts'

/** The length of the creation time at the beginning of a key. */
const CREATION_TIME_BYTES = 6

/** Who sends a request, and what identifies it. */
export interface Requester {
  readonly tenantId: TenantId
  /** Absent if the request has no idempotency key. */
  readonly idempotency?: Idempotency
  /** Present if the audit log records what the request changes. */
  readonly audit?: AuditTrail
}

interface Idempotency {
  /** The 16 bytes of the UUID. */
  readonly key: Buffer
  /** The route and the body. They must be the same when the request is repeated. */
  readonly fingerprint: Buffer
}

/** Root without an idempotency key. */
export const ROOT_REQUESTER: Requester = { tenantId: ROOT_TENANT_ID }

/** Wraps `command` so that it is applied only once if the request has an idempotency key, and recorded if it is audited. */
export function once(
  { audit, tenantId, idempotency }: Requester,
  direct: DirectCommand,
): DirectCommand | AuditedCommand | OnceCommand {
  const command = audit?.audited(direct) ?? direct
  if (idempotency === undefined || isReadOnly(direct)) return command
  const { fingerprint, key: idempotencyKey } = idempotency
  return { type: 'once', timeMs: command.timeMs, tenantId, idempotencyKey, fingerprint, command }
}

/**
 * Whether an earlier request with the same idempotency key has been applied. If so, any command returns that request's result. Skip checks
 * of the current state, because what the request deleted, for example, no longer exists. Call this after a read barrier.
 */
export function isRepeated({ tenantId, idempotency }: Requester, reader: StateReader): boolean {
  return idempotency !== undefined && reader.hasResult(tenantId, idempotency.key)
}

/** The requester for one step of a request with several commands. Each is applied only once. The first uses the request's own key. */
export function stepOf<Of extends Requester>(requester: Of, step: number | string): Of {
  const { idempotency } = requester
  if (idempotency === undefined || step === 0) return requester
  const rest = digestOf(idempotency.key, `step ${step}`).subarray(CREATION_TIME_BYTES, IDEMPOTENCY_KEY_BYTES)
  const key = Buffer.concat([idempotency.key.subarray(0, CREATION_TIME_BYTES), rest])
  return { ...requester, idempotency: { ...idempotency, key } }
}

/** The same request, but a retry must also have the same `content`. */
export function requiringSame<Of extends Requester>(requester: Of, content: Uint8Array): Of {
  const { idempotency } = requester
  if (idempotency === undefined) return requester
  const fingerprint = fingerprintOf('content', Buffer.concat([idempotency.fingerprint, content]))
  return { ...requester, idempotency: { ...idempotency, fingerprint } }
}

/** A UUID for something that the request creates. Repeating the request gives the same UUID, and therefore the same response. */
export function newUuid({ tenantId, idempotency }: Requester, purpose: string, random: Random): string {
  if (idempotency === undefined) return random.uuid()
  const bytes = digestOf(idempotency.key, `${purpose} of ${tenantId}`).subarray(0, 16)
  // Version 8: the other bits can have any meaning.
  bytes[6] = 0x80 | ((bytes[6] ?? 0) & 0x0f)
  bytes[8] = 0x80 | ((bytes[8] ?? 0) & 0x3f)
  return bytesToUuid(bytes)
}

/** The fingerprint of a request to a route. */
export function fingerprintOf(route: string, body: Uint8Array): Buffer {
  return digestOf(body, route).subarray(0, FINGERPRINT_BYTES)
}

function digestOf(bytes: Uint8Array, purpose: string): Buffer {
  // Much faster than a Hash object for small bodies.
  return hash('sha256', Buffer.concat([Buffer.from(`${purpose}\0`), bytes]), 'buffer')
}

/** Reads can be repeated anyway, and their results can be large. */
function isReadOnly(command: DirectCommand): boolean {
  if (command.type === 'txn') return [...command.then, ...command.else].every(isReadOnly)
  return command.type === 'batch' ? command.commands.every(isReadOnly) : command.type === 'kv.get'
}

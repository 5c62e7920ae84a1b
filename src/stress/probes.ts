// Checks quotas and rate limits while the load runs, using separate tenants.
import { delay } from '../base/clock.ts'
import { RateExcess } from '../check/rate-excess.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation } from './guarantees.ts'
import { createTenant, deleteTenant } from './tenants.ts'
import type { RunContext } from './tenants.ts'

const QUOTA_BYTES = 20_000
const QUOTA_VALUE_BYTES_MAX = 4_000
const QUOTA_PAUSE_MS = 3_000

/** Of the tenant that probeRates() gets. */
export const RATE_LIMIT = 10
/** Each loop sends a request every `RATE_PAUSE_MS`. Together, they send four times the limit. */
const RATE_LOOPS = 2
const RATE_PAUSE_MS = 50
/** While the leader is slow or changing, all nodes together may allow twice as much. See "Rate limits" in docs/architecture/limits.md. */
const RATE_TOLERANCE = 2

/** Fills new tenants up to their quota. Each write must be accepted if it fits, and rejected if it does not. */
export async function probeQuotas(context: RunContext, signal: AbortSignal): Promise<void> {
  const { clock } = context.sender
  while (!signal.aborted) {
    await fillOnce(context)
    await delay(clock, QUOTA_PAUSE_MS, signal).catch(() => {})
  }
}

async function fillOnce(context: RunContext): Promise<void> {
  const { sender, random } = context
  const apiKey = await createTenant(context, 'quota', { diskBytes: QUOTA_BYTES })
  if (apiKey === null) return
  const writes: RecordedOperation[] = []
  let usedBytes = 0
  for (let number = 0; ; number++) {
    const key = `key-${number}`
    const value = 'x'.repeat(1 + random.int(QUOTA_VALUE_BYTES_MAX))
    const sizeBytes = key.length + value.length
    const operation = sender.operation(`set quota/${key} (${sizeBytes} bytes)`)
    writes.push(operation)
    const outcome = await sender.call({
      apiKey,
      operation,
      expected: ['DISK_LIMIT_EXCEEDED'],
      send: ({ values }) => values.set(key, value),
      describe: (revision) => `revision ${revision}`,
    })
    // The rest of this attempt would prove nothing.
    if (outcome.type === 'unknown' || (outcome.type === 'rejected' && outcome.code !== 'DISK_LIMIT_EXCEEDED')) break
    const fits = usedBytes + sizeBytes <= QUOTA_BYTES
    const isAccepted = outcome.type === 'ok'
    const message = `A write of ${sizeBytes} bytes was ${isAccepted ? 'accepted' : 'rejected'}, with ${usedBytes} of ${QUOTA_BYTES} bytes in use`
    sender.scorecard.checked('quotas', fits === isAccepted ? null : violation('quotas', message, ...writes))
    if (!isAccepted || !fits) break
    usedBytes += sizeBytes
  }
  await deleteTenant(context, apiKey)
}

/** Exceeds a tenant's rate limit. In any t seconds, at most limit · t + limit requests can be allowed, or twice that during faults. */
export async function probeRates({ sender }: RunContext, apiKey: string, signal: AbortSignal): Promise<void> {
  const { clock, scorecard } = sender
  const limit = RATE_TOLERANCE * RATE_LIMIT
  const excess = new RateExcess(limit, limit + RATE_LOOPS - 1)
  let isBroken = false
  const flood = async (): Promise<void> => {
    while (!signal.aborted) {
      const startedMs = clock.monotonicMs()
      const operation = sender.operation('get rate/key')
      const outcome = await sender.call({
        apiKey,
        isRetried: false,
        operation,
        expected: ['RATE_LIMITED'],
        send: ({ values }) => values.get('key'),
        describe: () => 'allowed',
      })
      if (outcome.type === 'ok') excess.allowed(startedMs, clock.monotonicMs())
      const message = `With a limit of ${RATE_LIMIT} requests/s, more than ${RATE_TOLERANCE} · (${RATE_LIMIT} · t + ${RATE_LIMIT}) were allowed in t seconds`
      const isExceeded = excess.worst > 0 && !isBroken
      scorecard.checked('rates', isExceeded ? violation('rates', message, operation) : null)
      isBroken ||= isExceeded
      await delay(clock, RATE_PAUSE_MS, signal).catch(() => {})
    }
  }
  await Promise.all(Array.from({ length: RATE_LOOPS }, flood))
}

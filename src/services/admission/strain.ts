// Tells the cluster when load may make this node pause, so that the others do not take it for dead. Thousands of clients that act at once,
// or a CPU quota, can stop the event loop for longer than an election timeout.
import type { Clock, Timer } from '../../base/clock.ts'
import type { PeerChannel } from '../../peers/replicator.ts'

const CHECK_MS = 200
const LATE_MS_MIN = 50
const CONNECTIONS_MIN = 500
/** Less work between two checks cannot be why a timer is late. */
const UNITS_MIN = 64
const [TELL_INTERVAL_MS, PATIENCE_MS] = [2_000, 10_000]

interface StrainDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  readonly connectionCount: () => number
  readonly shares: { readonly totalUnits: number }
  readonly queues: { readonly hasBacklog: boolean }
}

export function watchStrain({ channel, clock, connectionCount, queues, shares }: StrainDeps) {
  let timer: Timer | undefined
  let [checkedMs, checkedUnits, toldMs] = [Infinity, 0, -Infinity]
  const bePatient = (): void => channel.bePatientUntil?.(clock.monotonicMs() + PATIENCE_MS)
  channel.respond('strained', () => (bePatient(), { type: 'strained' }))

  function check(): void {
    const nowMs = clock.monotonicMs()
    const isLate = nowMs - checkedMs - CHECK_MS >= LATE_MS_MIN && shares.totalUnits - checkedUnits >= UNITS_MIN
    ;[checkedMs, checkedUnits] = [nowMs, shares.totalUnits]
    if (isLate || queues.hasBacklog || connectionCount() >= CONNECTIONS_MIN) tell()
  }

  function tell(): void {
    const nowMs = clock.monotonicMs()
    if (nowMs - toldMs < TELL_INTERVAL_MS) return
    toldMs = nowMs
    bePatient()
    for (const address of channel.otherAddresses()) void channel.ask(address, { type: 'strained' }, TELL_INTERVAL_MS)
  }

  return {
    /** Call this regularly during other work that can make the node pause. */
    tell,
    start: () => void (timer = clock.every(CHECK_MS, check, { unref: true })),
    stop: () => timer?.cancel(),
  }
}

import { StopPhases } from '../../../../src/services/maintenance/stop-phases.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const never = new Promise<boolean>(() => {})

test.each([
  [5_000, 0, [0, 5_000, 8_700]],
  [5_000, 2, [6_200, 7_500, 8_800]],
  [60_000, 2, [6_200, 60_000, 63_700]],
  [100, 0, [0, 100, 3_800]],
])('with a drainTimeout of %d ms and %d checks, phases that hang end at %j', async (drainMs, probeCount, endsMs) => {
  const clock = new VirtualClock()
  const phases = new StopPhases(clock, drainMs)
  for (let count = 0; count < probeCount; count++) phases.noteProbe()
  const signalMs = clock.monotonicMs()
  const endOf = async (phase: Promise<unknown>): Promise<number> => {
    clock.step()
    await phase
    return clock.monotonicMs() - signalMs
  }
  phases.beginStop()
  const unreadyMs = await endOf(phases.linger(() => never))
  phases.beginStop()
  phases.beginDrain()
  const drainedMs = await endOf(phases.within(phases.drainingMs, never))
  // The next port gets no extra time.
  expect(phases.drainingMs).toBe(0)
  expect([unreadyMs, drainedMs, await endOf(phases.within(phases.storingMs, never))]).toEqual(endsMs)
})

test.each([5_000, 60_000])('without slow clients, the archiver gets 5 s if drainTimeout is %d ms', (drainMs) => {
  const phases = new StopPhases(new VirtualClock(), drainMs)
  phases.beginStop()
  expect(phases.storingMs).toBe(5_000)
})

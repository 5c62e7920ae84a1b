// How long a request waits for a leader.
import { delay } from '../../../src/base/clock.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { LeaderRequests } from '../../../src/peers/leader-requests.ts'
import type { PeerChannel } from '../../../src/peers/replicator.ts'
import { SimClock } from '../../sim/world/sim-clock.ts'
import { ledBy } from '../../support/nodes/leadership.ts'

/** The first attempt finds no leader. The second one runs for a minute on this node, and then ends without a leader too. */
async function outcomeAfter(hasNewLeader: boolean): Promise<unknown> {
  const clock = new SimClock()
  const channel = { leadership: ledBy('self') }
  let count = 0
  const attempt = async (): Promise<object> => {
    count += 1
    if (count === 2) await delay(clock, 60_000).then(() => (channel.leadership = ledBy('self', 2)))
    if (count <= 2 || !hasNewLeader) throw insiError('NO_LEADER')
    return { isDone: true }
  }
  let outcome: unknown
  void new LeaderRequests(clock, channel as unknown as PeerChannel)
    .run({ attempt, canRepeat: () => true, totalMs: 600_000 })
    .catch((error: unknown) => error)
    .then((result) => (outcome = result))
  for (const durationMs of [1, 70_000]) await clock.run(durationMs)
  return outcome
}

test('a request that loses its leader after a long time waits for the next one, but only for a few seconds', async () => {
  expect([await outcomeAfter(true), await outcomeAfter(false)]).toMatchObject([{ isDone: true }, { code: 'NO_LEADER' }])
})

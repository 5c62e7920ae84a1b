// How long a request waits for a leader.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { delay } from '../../../src/base/clock.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { LeaderRequests } from '../../../src/peers/leader-requests.ts'
import type { PeerChannel } from '../../../src/peers/replicator.ts'
import { Waits } from '../../../src/peers/waits.ts'
import { SimClock } from '../../sim/world/sim-clock.ts'
import { ledBy } from '../../support/nodes/leadership.ts'

/** The first attempt finds no leader. The second one runs for a minute on this node, and then ends without a leader too. */
async function outcomeAfter(hasNewLeader: boolean): Promise<unknown> {
  const clock = new SimClock()
  const channel = { leadership: ledBy('self'), waits: new Waits(clock, setImmediate) }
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

/** Sends a request whose attempts are answered by `answer`, and notes when and where each is made. */
function start(leader: string, answer: (address: string | null) => Promise<object>, isTakingOver = () => false) {
  const clock = new SimClock()
  const channel = { leadership: ledBy(leader), waits: new Waits(clock, setImmediate) }
  const attempts: string[] = []
  const outcome = new LeaderRequests(clock, channel as unknown as PeerChannel)
    .run({
      attempt: ({ address }) => (attempts.push(`${address} at ${clock.monotonicMs()}`), answer(address)),
      canRepeat: () => true,
      isTakingOver,
      totalMs: 600_000,
    })
    .catch((error: unknown) => error)
  const pass = async (durationMs: number): Promise<void> => void (await nextTurn(), await clock.run(durationMs))
  const elect = (next: string): void => {
    channel.leadership = ledBy(next, channel.leadership.epoch + 1)
    channel.waits.announce()
  }
  return { attempts, elect, outcome, pass, waits: channel.waits }
}

const silentUnless = (wanted: string) => (address: string | null) =>
  address === wanted ? Promise.resolve({}) : new Promise<object>(() => {})

test.each([
  ['none', ['new at 333']],
  ['old', ['old at 0', 'new at 333']],
])('a request goes to a new leader the moment that it is announced (before: %s)', async (before, expected) => {
  const { attempts, elect, outcome, pass } = start(before, silentUnless('new'))
  await pass(333)
  elect('new')
  expect([await outcome, attempts]).toEqual([{}, expected])
})

test('a request is not repeated while this node takes over', async () => {
  let isReady = false
  const answer = async () => (isReady ? {} : Promise.reject(insiError('NO_LEADER')))
  const { attempts, outcome, pass, waits } = start('self', answer, () => !isReady)
  await pass(333)
  isReady = true
  waits.announce()
  expect([await outcome, attempts]).toEqual([{}, ['null at 0', 'null at 333']])
})

test('without a leader, a request fails after five seconds', async () => {
  const { outcome, pass } = start('none', silentUnless('new'))
  await pass(4_999)
  expect(await Promise.race([outcome, nextTurn('waits')])).toBe('waits')
  await pass(1)
  expect(await outcome).toMatchObject({ code: 'NO_LEADER' })
})

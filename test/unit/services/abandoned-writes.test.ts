// Which writes wait for one whose client has left, with several tenants and API keys.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ANY_UPLOAD } from '../../../src/contract/grant.ts'
import type { Rule } from '../../../src/contract/grant.ts'
import { Waits } from '../../../src/peers/waits.ts'
import { AbandonedWrites, CLOSE_LAG_MAX, Writer } from '../../../src/services/keys/abandoned-writes.ts'
import { Footprint } from '../../../src/services/keys/footprint.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

type Author = Parameters<Writer['turn']>[0]

const SHOP: Author = { entityId: 1, grants: [], presentedKeyUuid: 'first' }

let all: AbandonedWrites
let clock: VirtualClock
let turnCount = 0
beforeEach(() => {
  clock = new VirtualClock()
  all = new AbandonedWrites({
    deadlines: { noteDrop: () => {} },
    clock,
    turnCount: () => turnCount,
    proposer: { writeBarrier: () => new Promise(() => {}) },
    replicator: {
      channel: { waits: new Waits(clock, setImmediate) },
      status: () => ({ appliedIndex: 0, lastIndex: 0 }),
    },
  })
})

/** One Redis command that writes the key `k` as a job. */
function job(): Footprint {
  const footprint = Object.assign(new Footprint(), { way: 'job', jobSpace: 'value', commandCount: 1 })
  footprint.addKey('value', Buffer.from('k'), 0)
  return footprint
}

async function abandoned(author: Author | Promise<Author>): Promise<Writer> {
  const writer = new Writer(all)
  writer.leave(author, job())
  await nextTurn()
  return writer
}

/** Without a writer, the client is still connected. */
const waits = (author: Author, writer = new Writer(all)): Promise<boolean> =>
  Promise.race([writer.turn(author, job).then(() => false), nextTurn(true)])

test("a write stays in the way when another tenant's write ends", async () => {
  const other = { ...SHOP, entityId: 2 }
  await abandoned(SHOP)
  ;(await abandoned(other)).end()
  expect([await waits(SHOP), await waits(other)]).toEqual([true, false])
})

test('writes wait until the API keys of all clients that have left are checked', async () => {
  const [first, second] = [Promise.withResolvers<Author>(), Promise.withResolvers<Author>()]
  for (const { promise } of [first, second]) await abandoned(promise)
  first.resolve({ ...SHOP, entityId: 2 })
  await nextTurn()
  expect([all.mayDelay(SHOP), await waits(SHOP)]).toEqual([true, true])
})

test.each([
  ['the same API key only waits until an earlier one has begun', SHOP, false],
  ['another API key waits until an earlier one has ended', { ...SHOP, presentedKeyUuid: 'second' }, true],
  ['a token waits until an earlier one of its API key has ended', { ...SHOP, tokenId: 'token' }, true],
])('an abandoned job of %s', async (_, author, isWaiting) => {
  ;(await abandoned(SHOP)).begin(1)
  expect(await waits(author, await abandoned(author))).toBe(isWaiting)
})

test.each([
  [1_000, CLOSE_LAG_MAX.turnCount, true],
  [CLOSE_LAG_MAX.durationMs, 1_000, true],
  [CLOSE_LAG_MAX.durationMs + 1, CLOSE_LAG_MAX.turnCount + 1, false],
])(
  'an abandoned write follows one whose close was seen %d ms and %d turns later: %s',
  async (laterMs, laterTurnCount, isWaiting) => {
    const [first, second, last] = [await abandoned(SHOP), new Writer(all), new Writer(all)]
    for (const writer of [second, last]) {
      writer.noteReceived(clock.monotonicMs())
      await waits(SHOP, writer)
    }
    clock.advance(laterMs)
    turnCount += laterTurnCount
    second.leave(SHOP, job())
    clock.advance(200)
    turnCount += 200
    last.leave(SHOP, job())
    expect(await waits(SHOP, last)).toBe(true)
    first.end()
    expect([await waits(SHOP, last), await waits(SHOP)]).toEqual([isWaiting, true])
  },
)

test.each([false, true])('an HTTP write is only dropped before it has begun. Begun: %s', async (hasBegun) => {
  const writer = await abandoned(SHOP)
  if (hasBegun) writer.begin()
  writer.drop()
  expect([writer.isDropped, await waits(SHOP)]).toEqual([!hasBegun, hasBegun])
})

test.each<[string, Partial<Rule>, boolean]>([
  ['may write the key', { db: 0 }, true],
  ['may only read it', { permissions: ['read'] }, false],
  ['may only write in another database', { db: 2 }, false],
  ['may only write to the cache', { spaces: ['cache'] }, false],
])('a caller is only in the way where it may write: one that %s', async (_, changes, isInWay) => {
  const rule: Rule = { permissions: ['write'], spaces: ['value'], keyPrefixes: null, topics: null, ...ANY_UPLOAD }
  await abandoned({ ...SHOP, grants: [{ rules: [{ ...rule, ...changes }], requestsPerSecond: null }] })
  expect(await waits(SHOP)).toBe(isInWay)
})

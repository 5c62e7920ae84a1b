// An error that passes neither ends a live view nor becomes its result.
import { connect } from '../../../src/client/client.ts'
import type { RedisCommand } from '../../../src/client/redis.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { errorOfFailure, failedOutcome, outcomeFormat } from '../../../src/executor/formats.ts'
import { Threads } from '../../../src/executor/threads.ts'
import { outOfMemory } from '../../../src/redis/protocol/errors.ts'
import { NodeMemory } from '../../../src/services/admission/memory/node-memory.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const MIB = 1024 * 1024
let usedBytes = 0
let node: RedisNode
beforeAll(async () => {
  const processMemory = { bytesMax: 512 * MIB, usedBytes: () => usedBytes }
  node = await RedisNode.start({
    engineOf: (clock) => new Threads(clock, { memory: new NodeMemory(clock, processMemory, []) }),
  })
})
afterAll(() => node.stop())

function fillMemory(): () => void {
  usedBytes = 500 * MIB
  return () => (usedBytes = 0)
}

const refuseWith = (code: 'NO_LEADER' | 'RATE_LIMITED') => (): (() => void) => {
  const { rateTokens } = node.http.services.admission
  const original = { limitKey: rateTokens.limitKey.bind(rateTokens) }
  rateTokens.limitKey = ({ kind }) => {
    if (kind === 'root') throw insiError(code)
    return null
  }
  return () => Object.assign(rateTokens, original)
}

test.each([
  ['a lack of memory', fillMemory],
  ['a missing leader', refuseWith('NO_LEADER')],
  ['a rate limit', refuseWith('RATE_LIMITED')],
])('a view is read again after %s, without another change', async (_name, begin) => {
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, await node.http.createKey())
  const text = 'x'.repeat(3 * MIB)
  await insi.redis([
    ['HSET', 'h', 'text', text],
    ['XADD', 's', 1, 'text', text],
  ])
  const { counts } = node.http.services.liveViews
  const { read } = counts
  const end = begin()
  const views = [insi.live(['HGETALL', 'h']), insi.live(['XREAD', 'STREAMS', 's', 0])]
  const results = Promise.all(views.map(async (view) => (await view.next()).value))
  await Promise.race([results, eventually('both were read again', () => counts.read >= read + 4 || undefined)]).finally(
    end,
  )
  expect(await results).toMatchObject([{ text }, { entries: [{ id: '1-0' }], gap: false }])
  expect(counts.read).toBeGreaterThanOrEqual(read + 4)
  for (const view of views) await view.return()
  insi.close()
})

const until = (check: () => unknown) => eventually('it holds', () => (check(), true), { pollMs: 5 })

/** Records the results of a view, and whether it is online or why not. */
function follow(insi: ReturnType<typeof connect>, command: RedisCommand) {
  const [results, states]: [unknown[], unknown[]] = [[], []]
  const view = insi.live(command, { onConnection: (isOnline, reason) => void states.push(reason?.message ?? isOnline) })
  const ended = (async () => {
    for await (const result of view) results.push(result)
  })()
  return { results, states, end: () => view.return().then(() => ended) }
}

test('a view that the node cannot read learns why, and the others of its page stay online', async () => {
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, await node.http.createKey())
  const text = 'x'.repeat(3 * MIB)
  await insi.redis([
    ['HSET', 'h', 'text', text],
    ['XADD', 's', 1, 'text', text],
  ])
  const [stream, small] = [follow(insi, ['XREAD', 'STREAMS', 's', '$']), follow(insi, ['GET', 'a'])]
  const hash = follow(insi, ['HGETALL', 'h'])
  await until(() => expect([hash, stream, small].map(({ results }) => results.length)).toEqual([1, 1, 1]))
  const end = fillMemory()
  // Both are read again, and have the same results.
  node.http.services.keyWrites.onMissed('value')
  const reason = expect.stringContaining('more memory') as unknown
  await until(() => expect([hash.states.length, stream.states.length]).toEqual([2, 2])).finally(end)
  await until(() => expect([hash.states, stream.states]).toEqual([0, 1].map(() => [true, reason, true])))
  expect(small.states).toEqual([true])
  for (const view of [hash, stream, small]) await view.end()
  insi.close()
})

test('an error keeps its type on the way from a thread or the leader', () => {
  const { failure, replies } = outcomeFormat.decode(failedOutcome(outOfMemory()))
  expect(failure && errorOfFailure(failure, replies)).toBeInstanceOf(outOfMemory().constructor)
})

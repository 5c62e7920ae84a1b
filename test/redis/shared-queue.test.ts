// Scripts that run on the leader because those of several nodes use the same keys.
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../src/base/peer-message-size.ts'
import { systemRandom } from '../../src/base/random.ts'
import { ClusterQuestions } from '../../src/redis/cluster-questions.ts'
import { countWithRoom } from '../../src/redis/scripts/script-messages.ts'
import type { Script } from '../../src/redis/scripts/script-messages.ts'
import { SharedQueue, answerScripts } from '../../src/redis/scripts/shared-queue.ts'
import type { Replicator } from '../../src/peers/replicator.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const scriptWith = (argBytes: number): Script => ({
  text: Buffer.from('return ARGV[1]'),
  keys: [],
  args: [Buffer.alloc(argBytes, 'a')],
  isReadOnly: false,
  space: 'value',
  grants: [],
})

test('messages between the nodes have room for scripts and replies of any size', async () => {
  const queue = new SharedQueue(new VirtualClock(), async (question) => {
    const answer = await answerScripts(question, async (_caller, { args }) => ({
      reply: args[0] ?? null,
      operationCount: 1,
    }))
    for (const text of [question, answer]) expect(text.length).toBeLessThan(PEER_MESSAGE_SIZE_BYTES_MAX)
    return answer
  })
  await queue.begin('key')
  const run = (scripts: readonly Script[]) => queue.run('key', { caller: ROOT_CALLER, scripts })
  const outcomes = await run(Array(9).fill(scriptWith(1e6)))
  expect(outcomes).toHaveLength(3)
  expect(outcomes?.every((one) => !(one instanceof Error))).toBe(true)
  // It runs on its own node.
  expect(run([scriptWith(4e6)])).toBeUndefined()
})

test('many small arguments make a message as large as long ones', () => {
  const args = Array.from({ length: 20_000 }, () => Buffer.from('a'))
  const scripts = Array.from({ length: 10 }, () => ({ ...scriptWith(0), args }))
  expect(countWithRoom(scripts)).toBe(2)
})

test('a paused leader delays scripts only until there is another one', async () => {
  const clock = new VirtualClock()
  const channel = { leaderAddress: 'leader', respond: () => {}, ask: () => new Promise(() => {}) }
  const replicator = { term: 1, channel }
  const own = { countsOf: () => ({ channels: {}, patternCount: 0 }), runScripts: async () => '' }
  const questions = new ClusterQuestions(
    { clock, random: systemRandom, replicator: replicator as unknown as Replicator },
    own,
  )
  const answer = questions.runOnLeader('')
  replicator.term = 2
  clock.advance(250)
  expect(await answer).toBeNull()
})

test('after a leader has not answered, scripts run on their own node again', async () => {
  const answers = ['[]', null]
  const queue = new SharedQueue(new VirtualClock(), async () => answers.shift() ?? null)
  await queue.begin('key')
  const run = () => queue.run('key', { caller: ROOT_CALLER, scripts: [scriptWith(1)] })
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(run()).toBeUndefined()
})

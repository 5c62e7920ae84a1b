// Scripts that nodes pass to the leader while a member runs a release without the executor.
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../src/base/peer-message-size.ts'
import { systemRandom } from '../../src/base/random.ts'
import type { Replicator } from '../../src/peers/replicator.ts'
import { ClusterQuestions } from '../../src/redis/cluster/questions.ts'
import type { Submitted } from '../../src/redis/executor/formats.ts'
import { LegacyScripts } from '../../src/redis/executor/legacy-scripts.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

let leader: RedisNode
beforeAll(async () => {
  leader = await RedisNode.start()
})
afterAll(() => leader.stop())

function submitted(text: string, ...args: readonly Buffer[]): Submitted {
  const command = { args: [...['EVAL', '', '0'].map((one) => Buffer.from(one)), ...args], text: Buffer.from(text) }
  return {
    caller: ROOT_CALLER,
    hints: [],
    job: { grants: [], version: 2, number: 0, watched: [], commands: [command] },
  }
}

/** A node that has lost against other writers. */
async function follower(runOnLeader: (question: string) => Promise<string | null>, term = leader.http.replicator.term) {
  const deps = { questions: { runOnLeader } as ClusterQuestions, replicator: { term } as Replicator }
  const scripts = new LegacyScripts({ ...deps, clock: new VirtualClock() }, () => Promise.reject(new Error('not here')))
  await scripts.begin('lane')
  return (...all: readonly Submitted[]) => scripts.run('lane', all)
}

const ask = (question: string): Promise<string> => leader.service.questions.runScripts(question)

test('the leader answers the message of an earlier release', async () => {
  const bytes = (text: string) => ({ base64: Buffer.from(text).toString('base64') })
  const text = bytes('return {redis.call("SET", KEYS[1], ARGV[1]), 2, {ARGV[1], false}, redis.error_reply("MY error")}')
  const script = { text, keys: [bytes('a')], args: [bytes('b\r\n')], isReadOnly: false, space: 'cache', grants: [] }
  expect(JSON.parse(await ask(JSON.stringify({ caller: ROOT_CALLER, scripts: [script] })))).toEqual([
    { reply: [{ ok: bytes('OK') }, 2, [bytes('b\r\n'), null], { err: bytes('MY error') }], operationCount: 1 },
  ])
})

test('messages between the nodes have room for scripts and replies of any size', async () => {
  const run = await follower(async (question) => {
    const answer = await ask(question)
    for (const text of [question, answer]) expect(text.length).toBeLessThan(PEER_MESSAGE_SIZE_BYTES_MAX)
    return answer
  })
  const outcomes = await run(...Array(9).fill(submitted('return ARGV[1]', Buffer.alloc(1e6, 'a'))))
  expect(outcomes?.map((one) => one instanceof Error)).toEqual([false, false, false])
  // Many small arguments make a message as large as long ones.
  expect(await run(...Array(9).fill(submitted('return 1', ...Array(20_000).fill(Buffer.from('a')))))).toHaveLength(2)
  // It runs on its own node.
  expect(run(submitted('return 1', Buffer.alloc(4e6)))).toBeUndefined()
})

test('a leader that was paused does not run what other nodes have sent to it before', async () => {
  const count = submitted('return redis.call("INCR", "late")')
  const late = await follower(ask, leader.http.replicator.term - 1)
  expect(await late(count)).toMatchObject([{ message: expect.stringContaining('TRYAGAIN') as string }])
  expect(await (await follower(ask))(count)).toMatchObject([{ replies: [Buffer.from(':1\r\n')] }])
})

test('a paused leader delays scripts only until there is another one', async () => {
  const clock = new VirtualClock()
  const channel = { leaderAddress: 'leader', respond: () => {}, ask: () => new Promise(() => {}) }
  const replicator = { term: 1, channel }
  const questions = new ClusterQuestions({
    clock,
    random: systemRandom,
    replicator: replicator as unknown as Replicator,
  })
  const answer = questions.runOnLeader('')
  replicator.term = 2
  clock.advance(250)
  expect(await answer).toBeNull()
})

test('the leader runs nothing of a message that is invalid', async () => {
  const script = { text: 'return 1', keys: [], args: [], isReadOnly: false, space: 'value', grants: [] }
  await expect(ask(JSON.stringify({ caller: ROOT_CALLER, scripts: [script] }))).rejects.toThrow('scripts: text')
})

test('invalid answers of other nodes are ignored', async () => {
  const answers = ['{', 'null', '{"after":1,"channels":{"a":"b"}}', '"YQ=="', '{"channels":{"a":2},"patternCount":1}']
  answers.push('{"entityId":3,"space":"cache","after":"YQ=="}')
  const channel = { otherAddresses: () => answers, respond: () => {}, ask: async (json: string) => ({ json }) }
  const replicator = { channel } as unknown as Replicator
  const questions = new ClusterQuestions({ clock: new VirtualClock(), random: systemRandom, replicator })
  expect(await questions.placeOf(1)).toEqual({ entityId: 3, space: 'cache', after: Buffer.from('a') })
  expect(await questions.channelCounts(3)).toEqual({ channels: { a: 2 }, patternCount: 1 })
})

test.each([
  null,
  '{',
  '[]',
  '[{"error":1}]',
  '[{"reply":[{"ok":1}],"operationCount":0}]',
  '[{"error":"a"},{"error":"b"}]',
])('after the answer %j from the leader, scripts run on their own node again', async (answer) => {
  const answers = ['[]', answer]
  const run = await follower(async () => answers.shift() ?? null)
  await expect(run(submitted('return 1'))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(run(submitted('return 1'))).toBeUndefined()
})

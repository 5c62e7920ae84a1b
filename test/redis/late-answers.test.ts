// A job that has only read leaves no receipt, so a later attempt may write. The answer of the earlier one must not count then.
import { systemClock } from '../../src/base/clock.ts'
import { systemRandom } from '../../src/base/random.ts'
import type { ServiceResponseTo } from '../../src/peers/service-messages.ts'
import type { Stalls } from '../../src/redis/cluster/stalls.ts'
import { Executor } from '../../src/redis/executor/executor.ts'
import type { ExecutorDeps } from '../../src/redis/executor/executor.ts'
import type { JobsRequest } from '../../src/redis/executor/pending-request.ts'
import { THRESHOLDS } from '../../src/redis/executor/ceiling.ts'
import { EMPTY_OUTCOME, outcomeFormat } from '../../src/redis/executor/formats.ts'
import type { Submitted } from '../../src/redis/executor/formats.ts'
import { JobSender } from '../../src/redis/executor/job-sender.ts'
import { Threads } from '../../src/redis/executor/threads.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'

const args = ['SET', 'lock', 'mine', 'NX'].map((one) => Buffer.from(one))
const LOCK: Submitted = {
  caller: ROOT_CALLER,
  connectionId: 1,
  hints: [],
  job: { grants: [], version: 2, number: 0, watched: [], commands: [{ args, text: null }] },
}

let node: RedisNode
let engine: Threads
beforeAll(async () => {
  node = await RedisNode.start()
  engine = new Threads(node.http.parts.clock)
})
afterAll(async () => {
  engine.close()
  await node.stop()
})

/** Those of the node, with a term that tests can change and with other members of its channel. */
function depsWith(changes: object) {
  const { parts, replicator: real, services } = node.http
  const { commandVersion, leadsSinceMs } = real.channel
  const channel = {
    commandVersion,
    leadsSinceMs,
    memberCount: 3,
    voters: { count: 3 },
    leadershipEpoch: 1,
    respond: () => {},
    schedule: setImmediate,
    ...changes,
  }
  const replicator = { term: 1, channel }
  const deps = { ...parts, random: systemRandom, services, engine, questions: {}, replicator, thresholds: THRESHOLDS }
  return { deps: deps as unknown as ExecutorDeps, replicator }
}

/** Sends the job from a follower. The test answers its attempts. */
function send(submitted = LOCK, hasStalled = false) {
  const attempts: { request: JobsRequest; answer: (response: ServiceResponseTo<'jobs'> | null) => void }[] = []
  const ask = (_address: string, request: JobsRequest) => new Promise((answer) => attempts.push({ request, answer }))
  const { deps, replicator } = depsWith({ leadsSinceMs: null, leaderAddress: 'leader', ask })
  const attempt = (at: number) => eventually(`attempt ${at} is sent`, () => attempts[at])
  const stalls = { endedWithin: () => hasStalled } as unknown as Stalls
  return { outcome: new JobSender({ ...deps, stalls }).run(submitted), attempt, replicator }
}

test('a late answer of an earlier attempt does not count after a later one was sent', async () => {
  const { attempt, outcome, replicator } = send()
  const first = await attempt(0)
  replicator.channel.leadershipEpoch += 1
  const second = await attempt(1)
  const outcomes = [outcomeFormat.encode({ ...EMPTY_OUTCOME, replies: [Buffer.from('$-1\r\n')] })]
  first.answer({ type: 'jobs', outcomes, isAlone: false, errorCode: '' })
  // The second attempt may have taken the lock.
  second.answer({ type: 'jobs', outcomes: [], isAlone: false, errorCode: 'forgotten' })
  await expect(outcome).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test('a node that was frozen does not repeat the job of a client that has left', async () => {
  let isWanted = true
  const { attempt, outcome, replicator } = send({ ...LOCK, isWanted: () => isWanted }, true)
  await attempt(0)
  isWanted = false
  replicator.channel.leadershipEpoch += 1

  await expect(outcome).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test('a leader repeats its answer only in the same term', async () => {
  const client = await node.connect(ROOT_KEY)
  const { request } = await send().attempt(0)
  const [leader, other] = [depsWith({}), depsWith({})]
  const executor = new Executor(leader.deps)
  const replyOf = async (one: Executor, term: number, isRepeated: boolean): Promise<string> => {
    const answer = await one.run({ ...request, term, isRepeated })
    return answer === 'forgotten' ? answer : String(outcomeFormat.decode(Buffer.from(answer.outcomes[0] ?? [])).replies)
  }
  await client.line('SET lock theirs')
  expect(await replyOf(executor, 1, false)).toBe('$-1\r\n')
  await client.line('DEL lock')
  expect(await replyOf(executor, 1, true)).toBe('$-1\r\n')
  other.replicator.term = 2
  expect(await replyOf(new Executor(other.deps), 2, true)).toBe('+OK\r\n')
  leader.replicator.term = 3
  await expect(replyOf(executor, 1, true)).rejects.toMatchObject({ code: 'NO_LEADER' })
  expect(await replyOf(executor, 3, true)).toBe('+OK\r\n')
})

test('a node without peers runs the commands of a client that has left while it was frozen', async () => {
  let frozenMs = 0
  const alone = await RedisNode.start({
    clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + frozenMs },
  })
  try {
    const client = await alone.connect()
    frozenMs = 4_000
    const reply = client.line('RPUSH jobs last')
    client.socket.end()

    expect(await reply).toBe(1)
  } finally {
    await alone.stop()
  }
})

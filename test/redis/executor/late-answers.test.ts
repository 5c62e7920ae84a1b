// The attempts of a follower's request to the executor: late answers, withdrawn jobs, and scripts that the leader lacks.
import { systemRandom } from '../../../src/base/random.ts'
import { THRESHOLDS } from '../../../src/executor/batch-limits.ts'
import { Executor } from '../../../src/executor/executor.ts'
import type { ExecutorDeps } from '../../../src/executor/executor.ts'
import { EMPTY_OUTCOME, UNWANTED, outcomeFormat } from '../../../src/executor/formats.ts'
import type { Submitted } from '../../../src/executor/formats.ts'
import type { JobsRequest } from '../../../src/executor/pending-request.ts'
import { JobSender } from '../../../src/executor/sending/job-sender.ts'
import { Threads } from '../../../src/executor/threads.ts'
import { Parcels } from '../../../src/peers/parcels.ts'
import type { ServiceResponseTo } from '../../../src/peers/service-messages.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ledBy } from '../../support/nodes/leadership.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'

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
  const { commandVersion, waits } = real.channel
  const channel = {
    commandVersion,
    leadership: ledBy('self'),
    waits,
    memberCount: 3,
    voters: { count: 3 },
    respond: () => {},
    schedule: setImmediate,
    ...changes,
  }
  const replicator = { term: 1, channel }
  const deps = {
    ...parts,
    // The tests count attempts, and a sender repeats one that takes long.
    clock: { ...parts.clock, monotonicMs: () => 0 },
    random: systemRandom,
    services,
    engine,
    questions: { announceThreads() {} },
    replicator,
    thresholds: THRESHOLDS,
  }
  return { deps: deps as unknown as ExecutorDeps, replicator }
}

/** Sends the job from a follower. The test answers its attempts. */
function send(all = [LOCK]) {
  const attempts: { request: JobsRequest; answer: (response: ServiceResponseTo<'jobs'> | null) => void }[] = []
  const ask = (_address: string, request: JobsRequest) => new Promise((answer) => attempts.push({ request, answer }))
  const { deps, replicator } = depsWith({
    leadership: ledBy('leader'),
    ask,
  })
  const attempt = (at: number) => eventually(`attempt ${at} is sent`, () => attempts[at])
  const sender = new JobSender(deps)
  const outcomes = all.map((one) => sender.run(one))
  const replies = Promise.all(
    outcomes.map((one) =>
      one.then(
        (outcome) => String(outcome.replies),
        (error: unknown) => error,
      ),
    ),
  )
  return { outcome: outcomes[0], replies, attempt, replicator }
}

const jobOf = (...lines: string[]): Submitted => ({
  ...LOCK,
  job: {
    ...LOCK.job,
    commands: lines.map((line) => ({ args: line.split(' ').map((one) => Buffer.from(one)), text: null })),
  },
})

async function runOnLeader(request: JobsRequest): Promise<ServiceResponseTo<'jobs'>> {
  const answer = await new Executor(depsWith({}).deps).run(request)
  if (answer === 'forgotten') throw new Error(answer)
  return { type: 'jobs', ...answer, errorCode: '', keepsTexts: false }
}

test('a late answer of an earlier attempt does not count after a later one was sent', async () => {
  const { attempt, outcome, replicator } = send()
  const first = await attempt(0)
  replicator.channel.leadership = ledBy('leader', 2)
  const second = await attempt(1)
  const outcomes = [outcomeFormat.encode({ ...EMPTY_OUTCOME, replies: [Buffer.from('$-1\r\n')] })]
  first.answer({ type: 'jobs', outcomes, isAlone: false, errorCode: '', reports: null, keepsTexts: false })
  // The second attempt may have taken the lock.
  second.answer({
    type: 'jobs',
    outcomes: [],
    isAlone: false,
    errorCode: 'forgotten',
    reports: null,
    keepsTexts: false,
  })
  await expect(outcome).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test.each([false, true])(
  'only the job of a client that has moved is not repeated (the first attempt has run: %s)',
  async (hasRun) => {
    const client = await node.connect(ROOT_KEY)
    await client.line('DEL moved stays')
    let hasMoved = false
    const { attempt, replicator, replies } = send([
      { ...jobOf('INCR moved'), isOutdated: () => hasMoved },
      jobOf('INCR stays'),
    ])
    const first = await attempt(0)
    if (hasRun) await runOnLeader(first.request)
    hasMoved = true
    replicator.channel.leadership = ledBy('leader', 2)
    const second = await attempt(1)
    second.answer(await runOnLeader(second.request))

    expect(await replies).toEqual([hasRun ? ':1\r\n' : UNWANTED, ':1\r\n'])
    expect(await client.line('MGET moved stays')).toEqual([hasRun ? '1' : null, '1'])
  },
)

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

test('the next leader answers with a reply that was too large for its receipt', async () => {
  const client = await node.connect(ROOT_KEY)
  const long = 'x'.repeat(200)
  await client.line(`SET long ${long}`)
  const { request } = await send([jobOf('INCR staged', 'MSET a 1 b 2 c 3', 'GET long')]).attempt(0)
  const parcels = new Parcels(depsWith({}).deps)
  const thresholds = { ...THRESHOLDS, keyCountMax: 2, replyBytesMax: 100 }
  const outcomeFrom = async (term: number) => {
    const { deps, replicator } = depsWith({})
    replicator.term = term
    const executor = new Executor({ ...deps, parcels, thresholds })
    const answer = await executor.run({ ...request, term, isRepeated: term > 1 })
    if (answer === 'forgotten') throw new Error(answer)
    return outcomeFormat.decode(Buffer.from(answer.outcomes[0] ?? []))
  }
  expect((await outcomeFrom(1)).parcelId).not.toBe(0)

  const { failure, parcelId } = await outcomeFrom(2)
  expect(failure).toBeNull()
  const fetched = await parcels.fetch(null, parcelId)
  expect(outcomeFormat.decode(Buffer.from(fetched ?? [])).replies?.join('')).toBe(`:1\r\n+OK\r\n$200\r\n${long}\r\n`)
  expect(await client.line('GET staged')).toBe('1')
})

test('a script is sent once to each leader that keeps it, and its transaction always runs whole', async () => {
  const text = Buffer.from(`return redis.call('INCR', 'runs') --${'x'.repeat(5_000)}`)
  const { job } = jobOf('INCR runs', 'EVALSHA  0')
  const submitted = {
    ...LOCK,
    job: { ...job, commands: job.commands.map((one, at) => (at === 0 ? one : { ...one, text })) },
  }
  let respond = runOnLeader
  const newLeader = (term: number): Executor => {
    const leader = depsWith({ respond: (_: string, handler: typeof respond) => (respond = handler) })
    leader.replicator.term = replicator.term = term
    return new Executor(leader.deps)
  }
  const sent: string[] = []
  const ask = (_: string, request: JobsRequest) => (
    sent.push(request.work.length > text.length ? 'text' : 'hash'),
    respond(request)
  )
  const { deps, replicator } = depsWith({ leadership: ledBy('leader'), ask })
  const sender = new JobSender(deps)
  let count = 0
  const runTwice = async (): Promise<string> => {
    for (const _ of [1, 2])
      expect(String((await sender.run(submitted)).replies)).toBe(`:${++count}\r\n,:${++count}\r\n`)
    return sent.splice(0).join(' ')
  }
  // This one does not keep texts.
  expect(await runTwice()).toBe('text text')
  newLeader(2)
  expect(await runTwice()).toBe('text hash')
  // As if it had evicted the text.
  newLeader(2)
  expect(await runTwice()).toBe('hash text hash')
  newLeader(3)
  expect(await runTwice()).toBe('text hash')
})

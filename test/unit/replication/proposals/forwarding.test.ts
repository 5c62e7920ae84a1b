// Forwarding commands from a follower to the leader, and what the follower can conclude from a response or a missing one.
import { must } from '../../../../src/base/assert.ts'
import type { InsiError } from '../../../../src/base/errors.ts'
import { PEER_BATCH_SIZE_BYTES_MAX, PEER_VALUE_SIZE_BYTES_MAX } from '../../../../src/base/peer-message-size.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import type { Entry } from '../../../../src/raft/types.ts'
import type { PeerMessage, ProposeRequest, ProposeResponse } from '../../../../src/replication/peer-messages.ts'
import { ForwardedBatch, Forwarder, refusal } from '../../../../src/replication/proposals/forwarding.ts'
import { encodeOrigins } from '../../../../src/replication/proposals/origins.ts'
import { noLeader, outcomeUnknown, PendingProposals } from '../../../../src/replication/proposals/pending-proposals.ts'
import { decodePeerMessage, encodePeerMessage } from '../../../../src/replication/transport/peer-codec.ts'
import { silentObserver } from '../../../support/nodes/silent-observer.ts'

const LEADER = 'leader:7000'
const TERM = 3
const OPTIONS = { messageSizeBytesMax: 1_000, proposalTimeoutMs: 1_000, heartbeatMs: 50, electionTimeoutMs: 300 }

function createFollower(): {
  proposals: PendingProposals
  forwarder: Forwarder
  sent: { to: string; request: ProposeRequest }[]
  ends: Map<number, unknown>
  submit: (origin?: 'local' | 'peer') => void
  transport: { isOpen: boolean }
} {
  const limits = {
    pendingProposalsMax: 100,
    pendingProposalsSizeBytesMax: 10_000,
    leaderWaitMs: 500,
    proposalTimeoutMs: 1_000,
  }
  const proposals = new PendingProposals(limits)
  const sent: { to: string; request: ProposeRequest }[] = []
  const transport = { isOpen: true }
  const send = (to: string, message: PeerMessage): boolean => {
    if (transport.isOpen && message.type === 'TrackedProposal') sent.push({ to, request: message })
    return transport.isOpen
  }
  const forwarder = new Forwarder({
    proposals,
    transport: { send },
    observer: silentObserver,
    random: systemRandom,
    options: OPTIONS,
  })
  const ends = new Map<number, unknown>()
  let nextSlot = 0
  const submit = (origin: 'local' | 'peer' = 'local'): void => {
    const slot = nextSlot++
    const sink = {
      applied: (_slot: number, result: unknown) => void ends.set(slot, result),
      failed: (_slot: number, error: InsiError) => void ends.set(slot, error.code),
    }
    proposals.submit(Uint8Array.of(slot), sink, slot, origin, 0)
  }
  return { proposals, forwarder, sent, ends, submit, transport }
}

/** The responses of a leader that has applied commands with these results. */
function answerOf(requestId: number, results: readonly unknown[]): ProposeResponse[] {
  const answers: ProposeResponse[] = []
  const commands = results.map(() => new Uint8Array(1))
  const request = { type: 'TrackedProposal', senderId: 1, term: TERM, requestId, commands, traced: false } as const
  const batch = new ForwardedBatch(request, (answer) => answers.push(answer) > 0)
  results.forEach((result, slot) => batch.applied(slot, result))
  return answers
}

describe('a follower', () => {
  test('forwards all waiting commands in one request and returns their results', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    expect(sent.map(({ request }) => request.commands)).toEqual([[Uint8Array.of(0), Uint8Array.of(1)]])
    for (const answer of answerOf(sent[0]!.request.requestId, ['a', 'b'])) forwarder.onResponse(answer, 1)
    expect(ends).toEqual(
      new Map([
        [0, 'a'],
        [1, 'b'],
      ]),
    )
  })

  test('returns the exact bytes of values in results', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    const value = Buffer.from([0x31, 0x00, 0xff])
    const result = { ok: true, value, results: [{ ok: true, value: Buffer.alloc(0) }, { ok: true }] }
    for (const answer of answerOf(sent[0]!.request.requestId, [result])) forwarder.onResponse(answer, 1)
    expect(ends.get(0)).toEqual(result)
  })

  test('retries after a delay if the node is not the leader', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onResponse(refusal(sent[0]!.request.requestId, noLeader()), 10)
    forwarder.forward('other:7000', 10, TERM)
    expect(sent).toHaveLength(1)
    forwarder.forward('other:7000', 10 + OPTIONS.heartbeatMs, TERM)
    expect(sent[1]?.to).toBe('other:7000')
    expect(ends.size).toBe(0)
  })

  test('retries if the request was definitely not sent', () => {
    const { forwarder, sent, submit, transport } = createFollower()
    submit()
    transport.isOpen = false
    forwarder.forward(LEADER, 0, TERM)
    transport.isOpen = true
    forwarder.forward(LEADER, OPTIONS.heartbeatMs, TERM)
    expect(sent).toHaveLength(1)
  })

  test('after a snapshot, reports an unknown outcome if the connection breaks after the request was sent', () => {
    const { ends, forwarder, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onInstalled()
    forwarder.onDisconnect('other:7000')
    expect(ends.size).toBe(0)
    forwarder.onDisconnect(LEADER)
    expect(ends.get(0)).toBe('OUTCOME_UNKNOWN')
  })

  test('after a snapshot, reports an unknown outcome if the leader does not respond and a new one has been known for a while', () => {
    const { ends, forwarder, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onInstalled()
    forwarder.expire(OPTIONS.electionTimeoutMs * 2)
    expect(ends.size).toBe(0)
    forwarder.noteLeader('other:7000', 700)
    forwarder.expire(700 + OPTIONS.electionTimeoutMs - 1)
    expect(ends.size).toBe(0)
    forwarder.expire(700 + OPTIONS.electionTimeoutMs)
    expect(ends.get(0)).toBe('OUTCOME_UNKNOWN')
  })

  test('accepts a response from the previous leader shortly after a new one is known', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onInstalled()
    forwarder.noteLeader('other:7000', 100)
    forwarder.expire(200)
    for (const answer of answerOf(sent[0]!.request.requestId, ['a'])) forwarder.onResponse(answer, 201)
    expect(ends.get(0)).toBe('a')
  })

  test('after a snapshot, reports an unknown outcome if the leader does', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onInstalled()
    forwarder.onResponse(refusal(sent[0]!.request.requestId, outcomeUnknown('it stepped down')), 1)
    expect(ends.get(0)).toBe('OUTCOME_UNKNOWN')
  })

  test('returns errors that a retry would not fix', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    const error = { code: 'OVERLOADED', message: 'too much', outcomeUnknown: false }
    forwarder.onResponse({ type: 'ProposeResponse', requestId: sent[0]!.request.requestId, error }, 1)
    expect(ends.get(0)).toBe('OVERLOADED')
  })

  test('resends only commands without a result when the leader steps down halfway', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    const { requestId } = sent[0]!.request
    for (const answer of answerOf(requestId, ['a'])) forwarder.onResponse(answer, 1)
    forwarder.onResponse(refusal(requestId, noLeader()), 1)
    expect(ends).toEqual(new Map([[0, 'a']]))
    forwarder.forward('other:7000', 1 + OPTIONS.heartbeatMs, TERM)
    expect(sent[1]?.request.commands).toEqual([Uint8Array.of(1)])
  })

  test('receives results that do not fit into one message, even if each has the maximum size', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    const large = ['\u0001', 'x', 'ü'].map((character) => character.repeat(PEER_VALUE_SIZE_BYTES_MAX))
    for (const _ of large) submit()
    forwarder.forward(LEADER, 0, TERM)
    const answers = answerOf(sent[0]!.request.requestId, large)
    expect(answers.length).toBeGreaterThan(3)
    for (const answer of answers)
      forwarder.onResponse(decodePeerMessage(encodePeerMessage(answer)) as ProposeResponse, 1)
    expect([...ends.values()].map((result, at) => result === large[at])).toEqual([true, true, true])
  })

  test('does not resend a command whose result was dropped when the leader steps down halfway', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onInstalled()
    let isFull = true
    const batch = new ForwardedBatch(sent[0]!.request, (answer) => {
      if (!isFull) forwarder.onResponse(answer, 1)
      return !isFull
    })
    batch.applied(0, 'x'.repeat(PEER_BATCH_SIZE_BYTES_MAX))
    isFull = false
    batch.failed(1, noLeader())
    forwarder.forward('other:7000', 1 + OPTIONS.heartbeatMs, TERM)
    expect(sent).toHaveLength(1)
    expect([...ends.values()]).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN'])
  })

  test('returns commands from other nodes instead of forwarding them', () => {
    const { ends, forwarder, sent, submit } = createFollower()
    submit('peer')
    submit()
    forwarder.forward(LEADER, 0, TERM)
    expect(ends.get(0)).toBe('NO_LEADER')
    expect(sent[0]?.request.commands).toEqual([Uint8Array.of(1)])
  })

  test('limits the unanswered requests per leader, and those to a dead one do not block its successor', () => {
    const { forwarder, sent, submit } = createFollower()
    for (let count = 0; count < 40; count++) {
      submit()
      forwarder.forward(LEADER, 0, TERM)
    }
    expect(sent).toHaveLength(16)
    forwarder.forward('successor:7000', 0, TERM)
    expect(sent).toHaveLength(17)
    expect(sent[16]?.request.commands).toHaveLength(24)
  })

  test('gives up on requests that are never answered', () => {
    const { ends, forwarder, submit } = createFollower()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.expire(OPTIONS.proposalTimeoutMs - 1)
    expect(ends.size).toBe(0)
    forwarder.expire(OPTIONS.proposalTimeoutMs)
    expect(ends.get(0)).toBe('OUTCOME_UNKNOWN')
  })
})

describe('the response of a leader', () => {
  function answersTo(count: number, ends: readonly (InsiError | string)[]): ProposeResponse[] {
    const answers: ProposeResponse[] = []
    const commands = Array.from({ length: count }, () => new Uint8Array(1))
    const request = { type: 'TrackedProposal', senderId: 1, term: TERM, requestId: 9, commands, traced: false } as const
    const batch = new ForwardedBatch(request, (answer) => answers.push(answer) > 0)
    ends.forEach((end, slot) => {
      if (typeof end === 'string') batch.applied(slot, end)
      else batch.failed(slot, end)
    })
    return answers
  }

  test('is sent after the last result', () => {
    expect(answersTo(2, ['a'])).toEqual([])
    expect(answersTo(2, ['a', 'b'])).toHaveLength(1)
  })

  test('only says that nothing was applied if this is true for all failed commands', () => {
    const certain = { error: { code: 'NO_LEADER', outcomeUnknown: false } }
    expect(answersTo(2, [noLeader(), noLeader()])).toMatchObject([certain])
    expect(answersTo(2, ['a', noLeader()])).toMatchObject([{ isWhole: true }, certain])
    expect(answersTo(2, [noLeader(), outcomeUnknown('stopped')])).toMatchObject([
      { error: { outcomeUnknown: true, message: outcomeUnknown('stopped').message } },
    ])
  })
})

describe('a follower whose connection to the leader breaks', () => {
  function prepare() {
    const all = createFollower()
    const { forwarder, proposals, sent, submit } = all
    submit()
    submit()
    forwarder.forward(LEADER, 0, TERM)
    forwarder.onDisconnect(LEADER)
    const noteFor = (at: number, count: number): Entry => {
      const { requestId, senderId } = must(sent[at], 'it was sent').request
      const data = encodeOrigins([{ senderId, requestId, slot: 0, offset: 0, count }])
      return { index: 10, term: TERM, kind: 'noop', data }
    }
    const apply = (...entries: Entry[]): void => {
      forwarder.onApplied(entries)
      proposals.onApplied(
        entries,
        entries.map(({ index }) => `result ${index}`),
        0,
      )
    }
    const sentAgain = (): number[] => {
      const count = sent.length
      forwarder.forward('other:7000', 0, TERM + 1)
      return sent.slice(count).flatMap(({ request }) => request.commands.map(([first = -1]) => first))
    }
    return { ...all, apply, noteFor, sentAgain }
  }
  const entryAt = (index: number, term: number): Entry => ({ index, term, kind: 'command', data: Uint8Array.of(0) })

  test('takes the results from its own log', () => {
    const { apply, ends, noteFor, sentAgain } = prepare()
    apply(noteFor(0, 2), entryAt(11, TERM), entryAt(12, TERM), entryAt(13, TERM + 1))
    expect([[...ends.values()], sentAgain()]).toEqual([['result 11', 'result 12'], []])
  })

  test('sends only those commands again that the next leader does not have', () => {
    const { apply, ends, noteFor, sentAgain } = prepare()
    apply(noteFor(0, 2), entryAt(11, TERM), entryAt(12, TERM + 1))
    expect([[...ends.values()], sentAgain()]).toEqual([['result 11'], [1]])
  })

  test('sends nothing again as long as the leader could still log it', () => {
    const { apply, ends, sentAgain } = prepare()
    apply(entryAt(10, TERM))
    expect([ends.size, sentAgain()]).toEqual([0, []])
    apply(entryAt(11, TERM + 1))
    expect(sentAgain()).toEqual([0, 1])
  })

  test('asks the same leader for a note, which shows that the commands never arrived', () => {
    const { apply, forwarder, noteFor, sentAgain } = prepare()
    forwarder.askForNote(LEADER, 0, TERM)
    apply(noteFor(1, 0))
    expect(sentAgain()).toEqual([0, 1])
  })

  test('does not trust a refusal, because it may have missed results', () => {
    const { ends, forwarder, sent, sentAgain } = prepare()
    forwarder.onResponse(refusal(sent[0]?.request.requestId ?? 0, noLeader()), -1_000)
    expect([ends.size, sentAgain()]).toEqual([0, []])
  })

  test('does not know the outcome after a snapshot', () => {
    const { apply, ends, forwarder, sentAgain } = prepare()
    forwarder.onInstalled()
    apply(entryAt(100, TERM + 1))
    expect([[...ends.values()], sentAgain()]).toEqual([['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN'], []])
  })
})

test.each([
  ['gets the phases of the leader although its own log is faster', true, true],
  ['gets its result from its own log if the response never comes', true, false],
  ['does not wait for phases that its client has not asked for', false, false],
])('a traced write %s', (_name, isRequested, isAnswered) => {
  const { forwarder, proposals, sent } = createFollower()
  const seen: unknown[] = []
  const trace = { isRequested, onPhase: () => {}, onHop: () => void seen.push('hop') }
  const sink = { applied: (_slot: number, result: unknown) => void seen.push(result), failed: () => {} }
  proposals.submit(Uint8Array.of(1), sink, 0, 'local', 0, { trace })
  forwarder.forward(LEADER, 0, 1)
  const { requestId, senderId } = must(sent[0], 'it was sent').request
  const origin = { senderId, requestId, slot: 0, offset: 0, count: 1 }
  const entries: Entry[] = [
    { index: 1, term: 1, kind: 'noop', data: encodeOrigins([origin]) },
    { index: 2, term: 1, kind: 'command', data: Uint8Array.of(1) },
    { index: 3, term: 1, kind: 'noop', data: encodeOrigins([{ ...origin, requestId: requestId + 1, count: 0 }]) },
  ]
  forwarder.onApplied(entries)
  proposals.onApplied(entries, [undefined, 'result', undefined], 0)
  expect(seen).toEqual(isRequested ? [] : ['result'])
  if (isAnswered) for (const answer of answerOf(requestId, ['result'])) forwarder.onResponse(answer, 1)
  proposals.expire(500)
  expect(seen).toEqual(isAnswered ? ['hop', 'result'] : ['result'])
})

// Snapshots between two real state machines over a channel that loses, repeats and rejects chunks.
import { silentLog } from '../../../../src/base/log.ts'
import type { PeerStatus, SnapshotMeta } from '../../../../src/raft/types.ts'
import type { PeerMessageOf } from '../../../../src/replication/peer-messages.ts'
import { LogPins } from '../../../../src/replication/replica/log-pins.ts'
import { SnapshotReceiver } from '../../../../src/replication/snapshots/snapshot-receiver.ts'
import { SnapshotSender } from '../../../../src/replication/snapshots/snapshot-sender.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { StateMachine } from '../../../../src/state/state-machine.ts'
import type { DiskRoom } from '../../../../src/storage/disk-space.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { silentObserver } from '../../../support/nodes/silent-observer.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const MEMBER = 'b/1'
const ENTRY_COUNT = 40
const VALUE = Buffer.alloc(500, 'v')
const STEPS_MAX = 2_000

function peers(state: PeerStatus['state'], matchIndex: number): Map<string, PeerStatus> {
  return new Map([
    [MEMBER, { state, matchIndex, nextIndex: matchIndex + 1, inflightMessages: 0, active: true, storing: true }],
  ])
}

async function createState(entryCount: number): Promise<StateMachine> {
  const state = await StateMachine.open(new ReplaceableMemoryStore())
  for (let index = 1; index <= entryCount; index++) {
    const target = { space: 'value', tenantId: ROOT_TENANT_ID, key: Buffer.from(`k${index}`), timeMs: index } as const
    const data = encodeCommand({ type: 'kv.set', ...target, value: VALUE, ttlMs: 0 })
    await state.apply([{ index, term: 1, kind: 'command', data }])
  }
  return state
}

interface Fixture {
  readonly clock: VirtualClock
  readonly sender: SnapshotSender
  readonly receiver: SnapshotReceiver
  readonly source: StateMachine
  readonly target: StateMachine
  /** All chunks passed to the transport. */
  readonly chunks: PeerMessageOf<'SnapshotChunk'>[]
  readonly finished: boolean[]
  readonly pins: LogPins
  readonly disk: { room: DiskRoom }
  /** How the channel handles a chunk or a response. */
  channel: {
    onChunk: (chunk: PeerMessageOf<'SnapshotChunk'>) => 'pass' | 'lose' | 'refuse'
    onAck: (ack: PeerMessageOf<'SnapshotChunkAck'>) => boolean
  }
  /** Advances the time until the transfer has ended. */
  untilFinished(): Promise<void>
}

async function createFixture(isAccepted = true): Promise<Fixture> {
  const clock = new VirtualClock()
  const [source, target] = [await createState(ENTRY_COUNT), await createState(0)]
  const chunks: PeerMessageOf<'SnapshotChunk'>[] = []
  const finished: boolean[] = []
  const pins = new LogPins(() => clock.monotonicMs())
  const disk = { room: 'ample' as DiskRoom, allowSpending() {}, hasFree: () => true }
  const channel: Fixture['channel'] = { onChunk: () => 'pass', onAck: () => true }
  const sender = new SnapshotSender({
    state: source,
    clock,
    logger: silentLog,
    observer: silentObserver,
    chunkSizeBytes: 2_000,
    firstTransferId: 7,
    send: (_to, message) => {
      if (message.type !== 'SnapshotChunk') return false
      chunks.push(message)
      const fate = channel.onChunk(message)
      if (fate === 'pass') clock.after(1, () => receiver.onChunk('a/1', message))
      return fate !== 'refuse'
    },
    leaderTerm: () => 3,
    membershipAt: (index) => ({ members: [{ id: `member at ${index}`, role: 'voter', raftAddress: 'a:7000' }] }),
    onFinished: (_member, ok) => finished.push(ok),
    keepLog: (member, index) => pins.begin(member, index),
  })
  const receiver = new SnapshotReceiver({
    state: target,
    diskRoom: disk,
    clock,
    logger: silentLog,
    observer: silentObserver,
    send: (_to, ack) => {
      if (channel.onAck(ack)) clock.after(1, () => sender.onAck(MEMBER, ack))
    },
    offer: (_from, _term, meta) => {
      if (isAccepted) void install(receiver, meta)
    },
  })
  const untilFinished = async (): Promise<void> => {
    for (let step = 0; step < STEPS_MAX && finished.length === 0; step++) {
      clock.step()
      await new Promise((resolve) => setImmediate(resolve))
    }
    expect(finished).toHaveLength(1)
  }
  return { clock, sender, receiver, source, target, chunks, finished, pins, disk, channel, untilFinished }
}

async function install(receiver: SnapshotReceiver, meta: SnapshotMeta): Promise<void> {
  await receiver.takeStaged().commit(meta)
  receiver.installed()
}

describe('a snapshot transfer', () => {
  test('sends the whole state to the member in several chunks', async () => {
    const { chunks, finished, sender, target, untilFinished } = await createFixture()
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([true])
    expect(chunks.length).toBeGreaterThan(5)
    expect(target.appliedIndex).toBe(ENTRY_COUNT)
    const members = [expect.objectContaining({ id: `member at ${ENTRY_COUNT}` })]
    expect(target.installedSnapshot).toMatchObject({ index: ENTRY_COUNT, term: 1, membership: { members } })
    expect(target.reader.get('value', ROOT_TENANT_ID, Buffer.from(`k${ENTRY_COUNT}`), 0)?.value).toEqual(VALUE)
  })

  test('survives the loss of any chunk except the first, and of any acknowledgment', async () => {
    const { chunks, sender, untilFinished } = await createFixture()
    sender.start(MEMBER)
    await untilFinished()
    for (let lost = 0; lost < chunks.length; lost++) {
      for (const kind of lost === 0 ? (['answer'] as const) : (['chunk', 'answer'] as const)) {
        const fixture = await createFixture()
        let isLost = false
        const isFirst = (sequence: number): boolean => {
          if (isLost || sequence !== lost) return false
          isLost = true
          return true
        }
        if (kind === 'chunk') fixture.channel.onChunk = ({ sequence }) => (isFirst(sequence) ? 'lose' : 'pass')
        else fixture.channel.onAck = ({ sequence }) => !isFirst(sequence)
        fixture.sender.start(MEMBER)
        await fixture.untilFinished()
        expect(fixture.finished).toEqual([true])
        expect(fixture.target.appliedIndex).toBe(ENTRY_COUNT)
      }
    }
  })

  test('starts over if its first chunk is lost', async () => {
    const { channel, finished, sender, untilFinished } = await createFixture()
    channel.onChunk = ({ sequence }) => (sequence === 0 ? 'lose' : 'pass')
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([false])
  })

  test('waits if the queue of the transport is full', async () => {
    const { channel, chunks, finished, sender, untilFinished } = await createFixture()
    channel.onChunk = () => (chunks.length % 3 === 0 ? 'refuse' : 'pass')
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([true])
  })

  test('continues where it was after the connection has been down', async () => {
    const { channel, chunks, clock, finished, sender, untilFinished } = await createFixture()
    channel.onChunk = ({ sequence }) => (sequence >= 5 && clock.monotonicMs() < 5_000 ? 'lose' : 'pass')
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([true])
    expect(chunks.filter(({ sequence }) => sequence === 0)).toHaveLength(1)
  })

  test('is retried after a pause, so that a member with a full disk does not reject many per second', async () => {
    const { channel, clock, finished, sender, untilFinished } = await createFixture()
    channel.onChunk = ({ transferId, sequence }) => {
      clock.after(1, () => sender.onAck(MEMBER, { type: 'SnapshotChunkAck', transferId, sequence, ok: false }))
      return 'lose'
    }
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([false])
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(1_000)
  })

  test('that replaces another one is not reported as failed when the pause of the other one ends', async () => {
    const { clock, finished, sender, untilFinished } = await createFixture()
    sender.start(MEMBER)
    sender.start(MEMBER)
    await untilFinished()
    clock.advance(5_000)
    expect(finished).toEqual([true])
  })

  test('ends after a long time without a response', async () => {
    const { channel, clock, finished, sender, untilFinished } = await createFixture()
    channel.onAck = () => false
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([false])
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(10_000)
  })

  test('ends if the content arrives damaged, and none of it is kept', async () => {
    const fixture = await createFixture()
    const { channel, chunks, finished, sender, target, untilFinished } = fixture
    channel.onChunk = () => {
      const chunk = chunks.at(-1)
      if (chunk?.sequence === 2) chunk.data[100] = (chunk.data[100] ?? 0) ^ 1
      return 'pass'
    }
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([false])
    expect(target.appliedIndex).toBe(0)
  })

  test('is discarded without an error if the member does not need it', async () => {
    const { finished, sender, target, untilFinished } = await createFixture(false)
    sender.start(MEMBER)
    await untilFinished()
    expect(finished).toEqual([true])
    expect(target.appliedIndex).toBe(0)
  })

  test('keeps the log from being truncated beyond the index that it covers, until it fails', async () => {
    const { channel, pins, sender, untilFinished } = await createFixture()
    channel.onAck = () => false
    expect(pins.lowestIndex(0)).toBe(Number.POSITIVE_INFINITY)
    sender.start(MEMBER)
    await new Promise((resolve) => setImmediate(resolve))
    expect(pins.lowestIndex(0)).toBe(ENTRY_COUNT)
    await untilFinished()
    expect(pins.lowestIndex(0)).toBe(Number.POSITIVE_INFINITY)
  })

  test('keeps the log until the member has installed it and caught up, because it would need another one otherwise', async () => {
    const { clock, pins, sender, untilFinished } = await createFixture()
    sender.start(MEMBER)
    await untilFinished()
    pins.review(peers('snapshot', 0), 0, true)
    expect(pins.lowestIndex(0)).toBe(ENTRY_COUNT)
    for (let index = ENTRY_COUNT; index < ENTRY_COUNT + 60; index++) {
      clock.advance(60_000)
      pins.review(peers('replicate', index), 0, false)
      expect(pins.lowestIndex(0)).toBe(index)
    }
    pins.review(peers('replicate', 1_000), 0, true)
    expect(pins.isIdle).toBe(true)
  })

  test('does not keep the log for a member that gets no further', async () => {
    const { clock, pins, sender, untilFinished } = await createFixture()
    sender.start(MEMBER)
    await untilFinished()
    clock.advance(121_000)
    pins.review(peers('replicate', ENTRY_COUNT), 0, false)
    expect(pins.isIdle).toBe(true)
  })

  test('that has been running for long survives a longer pause, and shows its progress', async () => {
    const { channel, clock, finished, receiver, sender, untilFinished } = await createFixture()
    const pausesMs = [0, 7_000, 7_000, 7_000, 7_000, 0, 0, 0, 20_000]
    const doneMs = (sequence: number): number => pausesMs.slice(0, sequence + 1).reduce((sum, ms) => sum + ms, 0)
    const shown = new Set<string>()
    channel.onChunk = ({ sequence }) => {
      for (const { direction, node, sizeBytes } of [...sender.progress, ...receiver.progress])
        if (sizeBytes > 0) shown.add(`${direction} ${node}`)
      return clock.monotonicMs() < doneMs(sequence) ? 'lose' : 'pass'
    }
    sender.start(MEMBER)
    await untilFinished()
    expect([finished, shown]).toEqual([[true], new Set(['to b', 'from a'])])
  })

  test.each([
    ['start', false],
    ['startOnce', true],
  ] as const)('that began with %s() is completed for a member that follows the log: %s', async (start, isCompleted) => {
    const { finished, sender, untilFinished } = await createFixture()
    sender[start](MEMBER)
    sender.cancelNeedless(peers('replicate', ENTRY_COUNT))
    await untilFinished()
    expect(finished).toEqual([isCompleted])
  })

  test('that does not fit on the disk of the member is reported, even after its space is free again', async () => {
    const { disk, receiver, sender, untilFinished } = await createFixture()
    disk.room = 'full'
    sender.start(MEMBER)
    await untilFinished()
    disk.room = 'ample'
    expect(receiver.problem).toContain('no room')
    receiver.onApplied()
    expect(receiver.problem).toBeNull()
  })
})

describe('a receiver', () => {
  test('rejects chunks of a transfer whose first chunk is missing', async () => {
    const { channel, receiver } = await createFixture()
    const acks: PeerMessageOf<'SnapshotChunkAck'>[] = []
    channel.onAck = (ack) => acks.push(ack) < 0
    receiver.onChunk('a/1', {
      type: 'SnapshotChunk',
      transferId: 99,
      term: 3,
      sequence: 4,
      meta: null,
      last: false,
      data: new Uint8Array(1),
    })
    expect(acks).toEqual([{ type: 'SnapshotChunkAck', transferId: 99, sequence: 4, ok: false }])
  })
})

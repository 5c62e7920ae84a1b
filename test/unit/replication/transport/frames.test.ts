// The parts of the peer transport without I/O: frames, decisions during the handshake, and addresses.
import * as fc from 'fast-check'
import { parseAddress } from '../../../../src/base/address.ts'
import { InsiError } from '../../../../src/base/errors.ts'
import { FrameParser, encodePeerFrame } from '../../../../src/replication/transport/frames.ts'
import type { FrameKind } from '../../../../src/replication/transport/frames.ts'
import { decodeHello, encodeHello, faultOf, supersedes } from '../../../../src/replication/transport/handshake.ts'
import type { Hello } from '../../../../src/replication/transport/handshake.ts'
import {
  DIAL_QUEUE_MESSAGES_MAX,
  DIAL_QUEUE_SIZE_BYTES_MAX,
  PeerLink,
  RECONNECT_DELAY_MS_MAX,
  RECONNECT_DELAY_MS_MIN,
} from '../../../../src/replication/transport/links.ts'
import { SeededRandom } from '../../../support/seeded-random.ts'
import { unicodeText } from '../../../support/text-arbitrary.ts'
import { runCount } from '../../../support/run-count.ts'
import { replaceMethod } from '../../../sim/replace-method.ts'

const HELLO: Hello = {
  version: 1,
  versionMin: 1,
  instanceId: 'i1',
  dialNumber: 3,
  clusterId: null,
  nodeId: 'node0',
  memberId: 'node0/a',
  raftAddress: '127.0.0.1:7000',
  commandVersion: 12,
}

const kind = fc.constantFrom<FrameKind>('hello', 'message', 'ping', 'pong', 'goodbye')
const frame = fc.record({ kind, body: fc.uint8Array({ maxLength: 200 }) })

describe('frames', () => {
  test('the frames are the same and in the same order, regardless of the chunks', () => {
    fc.assert(
      fc.property(fc.array(frame, { maxLength: 20 }), fc.array(fc.integer({ min: 1, max: 300 })), (frames, cuts) => {
        const stream = Buffer.concat(frames.map(({ kind: of, body }) => encodePeerFrame(of, body)))
        const found: { kind: FrameKind; body: Uint8Array }[] = []
        const parser = new FrameParser(1_000, (of, body) => found.push({ kind: of, body: new Uint8Array(body) }))
        let position = 0
        for (let at = 0; position < stream.length; at += 1) {
          const sizeBytes = cuts[at % Math.max(1, cuts.length)] ?? stream.length
          parser.push(Buffer.from(stream.subarray(position, position + sizeBytes)))
          position += sizeBytes
        }
        expect(found).toEqual(frames)
      }),
      { numRuns: runCount(1_000) },
    )
  })

  test('random bytes result in frames or an error, and never allocate more than the limit', () => {
    fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 100 })), (chunks) => {
        const parser = new FrameParser(500, (_of, body) => expect(body.length).toBeLessThan(500))
        try {
          for (const chunk of chunks) parser.push(Buffer.from(chunk))
        } catch (error) {
          if (!(error instanceof InsiError) || error.code !== 'PEER_PROTOCOL') throw error
        }
      }),
      { numRuns: runCount(2_000) },
    )
  })

  test('a body spread over several chunks has its own memory, but one within a chunk does not', () => {
    const owned: boolean[] = []
    const parser = new FrameParser(100, (_of, _body, isOwned) => owned.push(isOwned))
    const bytes = encodePeerFrame('message', Buffer.alloc(10))
    parser.push(bytes)
    parser.push(bytes.subarray(0, 8))
    parser.push(bytes.subarray(8))
    expect(owned).toEqual([false, true])
  })

  test('a large frame in tiny chunks is copied only once', () => {
    const sizeBytes = 100_000
    const stream = encodePeerFrame('message', Buffer.alloc(sizeBytes))
    let [bodies, allocatedBytes] = [0, 0]
    const parser = new FrameParser(sizeBytes + 1, () => (bodies += 1))
    const counted = (made: Buffer<ArrayBuffer>) => ((allocatedBytes += made.length), made)
    const restores = [
      replaceMethod(
        Buffer,
        'concat',
        (concat) =>
          (...args) =>
            counted(concat(...args)),
      ),
      replaceMethod(Buffer, 'allocUnsafeSlow', (allocate) => (size) => counted(allocate(size))),
    ]
    try {
      for (let at = 0; at < stream.length; at += 64) parser.push(stream.subarray(at, at + 64))
    } finally {
      for (const restore of restores) restore()
    }
    expect([bodies, allocatedBytes]).toEqual([1, sizeBytes + 1])
  })
})

describe('the handshake', () => {
  test('a hello is the same after encoding and decoding', () => {
    const text = unicodeText
    const hello = fc.record({
      version: fc.constant(1),
      versionMin: fc.constant(1),
      instanceId: text,
      dialNumber: fc.maxSafeNat(),
      clusterId: fc.option(text, { nil: null }),
      nodeId: text,
      memberId: text,
      raftAddress: text,
      commandVersion: fc.maxSafeNat(),
    })
    fc.assert(fc.property(hello, (value) => expect(decodeHello(encodeHello(value))).toEqual(value)))
  })

  test.each([
    ['the same version and no cluster on either side', {}, {}, null],
    ['the same cluster', { clusterId: 'one' }, { clusterId: 'one' }, null],
    ['a cluster on one side only', { clusterId: 'one' }, {}, null],
    ['two clusters', { clusterId: 'one' }, { clusterId: 'two' }, 'cluster'],
    ['a peer that is too new', { version: 3, versionMin: 2 }, {}, 'version'],
    ['a peer that is too old', {}, { version: 3, versionMin: 2 }, 'version'],
    ['older formats', { commandVersion: 11 }, {}, 'version'],
    ['overlapping version ranges', { version: 3, versionMin: 1 }, { version: 2, versionMin: 2 }, null],
    ['the same process', { instanceId: 'mine' }, { instanceId: 'mine' }, 'self'],
  ] as const)('%s', (_name, theirs, ours, expected) => {
    const fault = faultOf({ ...HELLO, ...theirs }, { ...HELLO, instanceId: 'other', ...ours })
    expect(fault).toBe(expected)
  })

  test('both sides close the same one of two connections', () => {
    const side = fc.record({ memberId: fc.constantFrom('a', 'b', 'c'), instanceId: fc.constantFrom('x', 'y', 'z') })
    const dial = fc.record({ byFirst: fc.boolean(), dialNumber: fc.nat(5) })
    fc.assert(
      fc.property(side, side, dial, dial, (first, second, one, other) => {
        fc.pre(first.instanceId !== second.instanceId)
        fc.pre(one.byFirst !== other.byFirst || one.dialNumber !== other.dialNumber)
        const [helloOfFirst, helloOfSecond] = [first, second].map((who) => ({ ...HELLO, ...who })) as [Hello, Hello]
        const seenByFirst = ({ byFirst, dialNumber }: typeof one) => ({
          dialedAddress: byFirst ? 'peer:1' : null,
          dialNumber,
        })
        const seenBySecond = ({ byFirst, dialNumber }: typeof one) => ({
          dialedAddress: byFirst ? null : 'peer:1',
          dialNumber,
        })
        const first1 = supersedes(seenByFirst(one), seenByFirst(other), helloOfFirst, helloOfSecond)
        const second1 = supersedes(seenBySecond(one), seenBySecond(other), helloOfSecond, helloOfFirst)
        const first2 = supersedes(seenByFirst(other), seenByFirst(one), helloOfFirst, helloOfSecond)
        expect(second1).toBe(first1)
        expect(first2).toBe(!first1)
      }),
    )
  })
})

describe('the link to an address', () => {
  test('the delay between attempts grows from the minimum to the maximum, with some randomness, until one succeeds', () => {
    const random = new SeededRandom(1)
    const link = new PeerLink('host:1')
    let nowMs = 0
    const waits = Array.from({ length: 12 }, () => {
      link.failed(nowMs, random)
      const failedAtMs = nowMs
      while (!link.mayDial(nowMs)) nowMs += 1
      return nowMs - failedAtMs
    })
    for (const [at, waitMs] of waits.entries()) {
      const fullMs = Math.min(RECONNECT_DELAY_MS_MIN * 2 ** at, RECONNECT_DELAY_MS_MAX)
      expect(waitMs).toBeGreaterThanOrEqual(fullMs / 2)
      expect(waitMs).toBeLessThanOrEqual(fullMs + 1)
    }
    expect(new Set(waits.slice(6)).size).toBeGreaterThan(1)
    link.reached()
    link.failed(nowMs, random)
    expect(link.mayDial(nowMs + RECONNECT_DELAY_MS_MIN + 1)).toBe(true)
  })

  test('only a few messages can wait for a connection, and they keep the address from being forgotten', () => {
    const link = new PeerLink('host:1')
    const taken = Array.from({ length: DIAL_QUEUE_MESSAGES_MAX + 5 }, () => link.send(Buffer.alloc(10)))
    expect(taken.filter(Boolean)).toHaveLength(DIAL_QUEUE_MESSAGES_MAX)
    expect(link.isForgettable(1e9)).toBe(false)
    expect(link.takePending()).toHaveLength(DIAL_QUEUE_MESSAGES_MAX)
    expect(link.isForgettable(1e9)).toBe(true)
    expect(link.send(Buffer.alloc(DIAL_QUEUE_SIZE_BYTES_MAX))).toBe(true)
    expect(link.send(Buffer.alloc(1))).toBe(false)
  })
})

describe('addresses', () => {
  test.each(['', 'host', 'host:', 'host:70000', 'host:-1', 'host:1:2', '::1:7000', '[::1]', 'host:1x'])(
    '%p is not a valid address',
    (text) => expect(parseAddress(text)).toBeUndefined(),
  )
})

// The transport shuts down in an orderly way and within its deadline, and calls no handlers after that.
import { once } from 'node:events'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import type { PeerMessage } from '../../../../src/replication/peer-messages.ts'
import { encodePeerMessage } from '../../../../src/replication/transport/peer-codec.ts'
import { TlsPeerTransport } from '../../../../src/replication/transport/peer-transport.ts'
import { ack, chunk, sequences } from '../../../conformance/transport-suite.ts'
import { eventually } from '../../../support/eventually.ts'
import { RawPeer } from '../../../support/connections/raw-peer.ts'
import { reach, SECRET, TlsNodes } from '../../../support/connections/tls-transport.ts'
import { useSteadyTime } from '../../../support/steady-time.ts'

useSteadyTime()

const nodes = new TlsNodes()
afterEach(() => nodes.closeAll())

describe('shutting down a transport', () => {
  test('close() gives up on a peer that does not respond within the deadline', async () => {
    const node = await nodes.start('a', { deadlines: { closeMs: 200 } })
    const peer = await RawPeer.dial(node.transport.port)
    peer.hello()
    await eventually('open', () => (node.transport.counters.connectionsOpen === 1 ? true : undefined))
    await node.transport.close()
    await eventually('the goodbye and the end', () => (peer.goodbye === 'closing' && peer.closed ? true : undefined))
  })

  test('close() frees the port immediately and calls no handler after that', async () => {
    const [a, b] = [await nodes.start('a'), await nodes.start('b')]
    await reach(b, a.address, a)
    const port = a.transport.port
    for (let sequence = 0; sequence < 500; sequence += 1) b.transport.send(a.address, chunk(sequence, 10_000))
    await a.transport.close()
    const count = a.received.length
    const again = await nodes.start('a', { port })
    await reach(b, again.address, again)
    expect(a.received.length).toBe(count)
    expect(a.disconnects).toEqual([])
  })

  test('close() is safe while connecting, and twice', async () => {
    const [a, b] = [await nodes.start('a'), await nodes.start('b')]
    expect(a.transport.send(b.address, ack(1))).toBe(true)
    await a.transport.close()
    await a.transport.close()
    expect(a.transport.send(b.address, ack(2))).toBe(false)
  })

  test('close() is safe before start()', async () => {
    const transport = new TlsPeerTransport({
      listen: { host: '127.0.0.1', port: 0 },
      secrets: [SECRET],
      identity: () => ({ nodeId: 'a', memberId: 'a/1', raftAddress: '127.0.0.1:0', clusterId: null }),
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      onError: () => {},
    })
    await expect(transport.close()).resolves.toBeUndefined()
  })

  test('start() fails if the port is in use', async () => {
    const a = await nodes.start('a')
    await expect(nodes.start('b', { port: a.transport.port })).rejects.toThrow(/EADDRINUSE/)
  })

  test('messages that a peer sends before its goodbye are delivered, and later ones are not', async () => {
    const node = await nodes.start('a')
    const peer = await RawPeer.dial(node.transport.port)
    const message = (sequence: number): PeerMessage => ack(sequence)
    peer.hello()
    peer.frame('message', encodePeerMessage(message(1)))
    peer.frame('goodbye', Buffer.from('closing'))
    peer.frame('message', encodePeerMessage(message(2)))
    await eventually('the report', () => (node.disconnects.length === 1 ? true : undefined))
    if (!peer.closed) await once(peer.socket, 'close')
    expect(sequences(node)).toEqual([1])
  })
})

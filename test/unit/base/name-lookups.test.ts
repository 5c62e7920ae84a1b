// Slow and failing name lookups, alone and under the deadlines of peers and of the client.
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, LookupFunction } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { NameLookups } from '../../../src/base/name-lookups.ts'
import { shareLookups } from '../../../src/bin/share-lookups.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { TlsNodes, reach } from '../../support/connections/tls-transport.ts'
import { eventually } from '../../support/eventually.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const HOST = 'node.invalid'
const LOOPBACK = [{ address: '127.0.0.1', family: 4 }]
const { lookup: original } = dns
const nodes = new TlsNodes()
const asked: Parameters<LookupFunction>[2][] = []
const held: LookupFunction = (_host, _options, done) => void asked.push(done)

afterEach(async () => {
  dns.lookup = original
  asked.length = 0
  await nodes.closeAll()
})

function create() {
  const clock = new VirtualClock()
  const lines: unknown[] = []
  const found: unknown[] = []
  const { lookup } = new NameLookups(held, clock, { warn: (...line) => void lines.push(line) }, 2)
  const ask = (): void => {
    lookup(HOST, {}, (error, address) => found.push(error?.code ?? address))
    clock.advance(1)
  }
  const answer = async (afterMs: number, address: string): Promise<void> => {
    clock.advance(afterMs)
    asked.shift()!(address === '' ? Object.assign(new Error('failed'), { code: 'EAI_AGAIN' }) : null, address)
    await nextTurn()
  }
  return { answer, ask, clock, found, lines }
}

test('attempts share a lookup, and a fast answer is not kept', async () => {
  const { answer, ask, found, lines } = create()
  ask()
  ask()
  await answer(10, 'old')
  ask()
  await answer(10, 'new')
  expect({ asked, found, lines }).toEqual({ asked: [], found: ['old', 'old', 'new'], lines: [] })
})

test('a slow answer is used until the next one arrives, for at most a minute', async () => {
  const { answer, ask, clock, found } = create()
  ask()
  await answer(5_000, 'old')
  clock.advance(30_000)
  ask()
  await answer(5_000, 'new')
  ask()
  clock.advance(60_000)
  ask()
  expect(found).toEqual(['old', 'old', 'new'])
})

test('a fast answer wins over a kept one', async () => {
  const { answer, ask, found } = create()
  ask()
  await answer(1_100, 'old')
  ask()
  await answer(10, 'new')
  expect(found).toEqual(['old', 'new'])
})

test('a lookup that hangs does not block the next one, and a name has at most two', async () => {
  const { answer, ask, clock, found } = create()
  for (let count = 0; count < 3; count += 1) {
    ask()
    clock.advance(2_000)
  }
  expect(asked).toHaveLength(2)
  asked.reverse()
  await answer(0, 'new')
  expect(found).toEqual(['new', 'new', 'new'])
  await answer(0, 'old')
  ask()
  clock.advance(500)
  expect(found.at(-1)).toBe('new')
})

test('a slow or failing name is logged once a minute', async () => {
  const { answer, ask, found, lines } = create()
  for (let count = 0; count < 20; count += 1) {
    ask()
    await answer(4_999, '')
  }
  const slow = [{ host: HOST, waitedMs: 1_000 }, 'a DNS lookup is slow']
  const failed = [{ host: HOST, error: 'EAI_AGAIN', durationMs: 5_000 }, 'a DNS lookup has failed']
  expect(lines).toEqual([slow, failed, slow, failed])
  expect(found).toEqual(Array.from({ length: 20 }, () => 'EAI_AGAIN'))
})

test('a node connects although the lookup outlasts its deadline, and does not blame the handshake', async () => {
  const clock = new VirtualClock()
  const [a, b] = [await nodes.start('a', { clock }), await nodes.start('b')]
  dns.lookup = held as typeof original
  shareLookups()
  const send = () => a.transport.send(`${HOST}:${b.transport.port}`, { type: 'Introduction' })
  send()
  clock.advance(3_500)
  await eventually('the attempt has failed', () => a.disconnects[0])
  expect(a.transport.counters.refused.handshake_timeout).toBe(0)
  clock.advance(1_500)
  send()
  asked[0]!(null, LOOPBACK)
  await eventually('the message has arrived', () => b.received[0])
})

test('after an outdated answer has led to another node, both nodes get their own messages', async () => {
  const [a, b, c] = [await nodes.start('a'), await nodes.start('b'), await nodes.start('c')]
  c.identity.raftAddress = `${HOST}:${b.transport.port}`
  dns.lookup = ((_host, _options, done) => done(null, LOOPBACK)) satisfies LookupFunction as typeof original
  shareLookups()
  await reach(a, c.identity.raftAddress, b)
  await reach(c, a.address, a)
  await reach(a, b.address, b)
  await reach(a, c.identity.raftAddress, c)
})

test('the client names a slow lookup, and its next attempt gets the answer', async () => {
  const server = createServer((_, response) => response.end('hello')).listen(0, '127.0.0.1')
  await once(server, 'listening')
  dns.lookup = held as typeof original
  const clock = new VirtualClock()
  const transport = new NodeTransport({ clock })
  const url = new URL(`http://${HOST}:${(server.address() as AddressInfo).port}`)
  const get = () =>
    transport.exchange({ url, method: 'GET', headers: {}, body: undefined, signal: undefined, timeoutMs: 10_000 })
  const first = get().catch((error: unknown) => error)
  await nextTurn()
  clock.advance(5_000)
  expect(await first).toMatchObject({ message: `no DNS answer for ${HOST} within 3000 ms` })
  const second = get()
  asked[0]!(null, LOOPBACK)
  expect(await second).toMatchObject({ text: 'hello' })
  transport.close()
  server.close()
})

// Connections that wait for a listener, some of whose clients have left. `.ci/run oldest` also runs this, because it needs private parts of Node.js.
import { once } from 'node:events'
import http from 'node:http'
import net from 'node:net'
import tls from 'node:tls'
import { acceptInBatches } from '../../../../../src/services/admission/connections/accepting.ts'
import { createConnectionCapacities } from '../../../../../src/services/admission/connections/connection-capacity.ts'
import { socketInternals } from '../../../../../src/services/admission/connections/socket-internals.ts'
import {
  Deadlines,
  GONE_CONNECTION_MS_MAX,
  PAUSE_MS_MIN,
  QueueLoad,
} from '../../../../../src/services/admission/deadlines.ts'
import { NodeLoad } from '../../../../../src/services/admission/node-load.ts'
import { makeAuthority } from '../../../../../src/tls/certificate-issuer.ts'
import { eventually } from '../../../../support/eventually.ts'
import { VirtualClock } from '../../../../support/virtual-clock.ts'

type Protocol = 'tcp' | 'tls' | 'http'
const namesOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}${at}`)
/** The old connections are closed, and the new ones are open, as if clients were giving up. */
const OVERLOAD = [...namesOf('closed', 64), ...namesOf('gone', 10), ...namesOf('open', 4)]

/** Until `begin()`, the listener only takes one turn after each connection, so all of them wait. That turn is `turnMs` later. */
async function listen(protocol: Protocol, turnMs: number, areGivingUp: boolean) {
  const seen = { received: [] as string[], repliedCount: 0, droppedCount: 0 }
  const echo = (socket: net.Socket): void =>
    void socket.on('error', () => {}).on('data', (data) => (seen.received.push(String(data)), socket.write(data)))
  const period = { notBefore: new Date(0), notAfter: new Date(2e12) }
  const server =
    protocol === 'http'
      ? http.createServer(({ url = '' }, response) => (seen.received.push(url.slice(1)), response.end()))
      : protocol === 'tls'
        ? tls.createServer(await makeAuthority(period), echo)
        : net.createServer(echo)
  const capacity = createConnectionCapacities({ connectionsMax: 100, socketsMax: Infinity }).public
  const clock = new VirtualClock()
  const turns: (() => void)[] = []
  let hasBegun = false
  const schedule = (callback: () => void): void => void (hasBegun ? setImmediate(callback) : turns.push(callback))
  const begin = (): void => ((hasBegun = true), turns.pop()?.())
  const nodeLoad = new NodeLoad(() => clock.monotonicMs())
  Object.assign(nodeLoad, { areClientsGivingUp: () => areGivingUp, thrashingAt: () => 0 })
  acceptInBatches(server, { clock, capacity, nodeLoad, schedule, onDropped: () => (seen.droppedCount += 1) })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as net.AddressInfo).port }
  const textOf = (name: string): string => (protocol === 'http' ? `GET /${name} HTTP/1.1\r\nHost: a\r\n\r\n` : name)
  const accepted = async (connect: () => Promise<unknown>): Promise<void> => {
    await Promise.all([once(server, 'connection'), connect()])
    clock.advance(turnMs)
    turns.pop()?.()
  }
  const stay = (name: string) =>
    accepted(() => {
      const socket = protocol === 'tls' ? tls.connect({ ...address, rejectUnauthorized: false }) : net.connect(address)
      socket.once('data', () => socket.destroy()).write(textOf(name))
      return once(socket, 'connect')
    })
  const leave = (name: string) =>
    accepted(() => {
      const socket = net.connect(address).on('error', () => {})
      socket.once('data', () => (seen.repliedCount += 1))
      return once(socket.end(name && textOf(name)), 'finish')
    })
  const end = async () => {
    await eventually('all have closed', () => capacity.count === 0 || undefined)
    server.close()
    return seen
  }
  return { begin, end, leave, stay }
}

/** Clients whose name begins with `open` stay connected. The others close their side after their request. */
async function crowd(protocol: Protocol, names: readonly string[], { turnMs = PAUSE_MS_MIN, areGivingUp = true } = {}) {
  const { begin, end, leave, stay } = await listen(protocol, turnMs, areGivingUp)
  for (const name of names) await (name.startsWith('open') ? stay(name) : leave(name))
  begin()
  return end()
}

test.each([
  ['in a crowd that stays connected', [...namesOf('open', 20), 'closed', ...namesOf('opener', 20)], 1],
  ['in a crowd that does the same', namesOf('closed', 90), 90],
  ['in such a crowd, if later clients stay connected', OVERLOAD, 74],
  ['if every other client does the same', namesOf('', 45).flatMap((at) => [`open${at}`, `closed${at}`]), 45],
])('a busy listener serves a client that closes its side and waits for its reply, %s', async (_, names, count) => {
  const seen = await crowd('tcp', names, { areGivingUp: false })
  expect([seen.received.toSorted(), seen.droppedCount]).toEqual([names.toSorted(), 0])
  await eventually('all have their reply', () => seen.repliedCount === count || undefined)
})

test('a listener that is not behind drops nothing', async () => {
  const { droppedCount, received } = await crowd('tcp', OVERLOAD, { turnMs: 1 })
  expect([received.toSorted(), droppedCount]).toEqual([OVERLOAD.toSorted(), 0])
})

test.each(['tcp', 'tls', 'http'] as const)('an overload serves only the clients that still wait (%s)', async (one) => {
  const { droppedCount, received } = await crowd(one, OVERLOAD)
  const later = received.filter((name) => !name.startsWith('closed'))
  expect([later.toSorted(), droppedCount]).toEqual([namesOf('open', 4), 59])
})

test('probes that only connect are no sign of an overload', async () => {
  const names = OVERLOAD.map((name) => (name.startsWith('closed') ? '' : name))
  expect((await crowd('tcp', names)).droppedCount).toBe(0)
})

describe('a listener at which a connection arrives each millisecond', () => {
  const original = { ...socketInternals }
  afterEach(() => Object.assign(socketInternals, original))

  /** `timeoutMsOf` gets the time at which a client connects. By default, most have left. */
  function flooded(idlePart = 0, timeoutMsOf = (atMs: number): number => (atMs % 20 === 0 ? Infinity : 0)) {
    const clock = new VirtualClock()
    const deadlines = new Deadlines(
      clock,
      () => 0,
      () => idlePart * clock.monotonicMs(),
    )
    const served: number[] = []
    /** By the time of arrival. */
    const waitsMs = new Map<number, number>()
    const arrivalsMs = new Map<net.Socket, number>()
    const server = net.createServer((socket) => {
      const atMs = arrivalsMs.get(socket) ?? NaN
      served.push(atMs)
      waitsMs.set(atMs, clock.monotonicMs() - atMs)
    })
    Object.defineProperty(server, 'listening', { value: true })
    socketInternals.stateOf = (socket) => {
      const atMs = arrivalsMs.get(socket) ?? 0
      return clock.monotonicMs() - atMs >= timeoutMsOf(atMs) ? 'closed' : 'open'
    }
    const capacity = createConnectionCapacities({ connectionsMax: 100_000, socketsMax: Infinity }).public
    const turn = { durationMs: 1 }
    const schedule = (callback: () => void): void => void clock.after(turn.durationMs, callback)
    acceptInBatches(server, { clock, nodeLoad: deadlines.nodeLoad, capacity, schedule })
    /** Returns when the connections arrived that were served. `wastedPart` of the node's work ends after its client has left. */
    const run = (durationMs: number, wastedPart = 0): number[] => {
      for (let at = 0; at < durationMs; at += 1) {
        const [socket, nowMs] = [new net.Socket(), clock.monotonicMs()]
        const client = { canBeRefused: true, isGone: at % 20 < 20 * wastedPart }
        deadlines.noteEnd(new QueueLoad(), { client, sinceMs: nowMs - 100 }, nowMs - 100, nowMs)
        arrivalsMs.set(socket, nowMs)
        server.emit('connection', socket)
        clock.advance(1)
      }
      return served.splice(0)
    }
    return { clock, deadlines, run, turn, waitsMs }
  }

  test('serves few, and prefers the newest, while clients give up on the work of the node', () => {
    const { clock, run } = flooded()
    run(GONE_CONNECTION_MS_MAX + 100, 1 / 2)
    const startMs = clock.monotonicMs()
    const arrivalsMs = run(1_000, 1 / 2)
    expect(arrivalsMs.length).toBeGreaterThan(20)
    expect(arrivalsMs.length).toBeLessThan(40)
    expect(arrivalsMs.filter((atMs) => atMs > startMs - 20).length).toBeGreaterThanOrEqual(arrivalsMs.length / 2)
  })

  test.each([
    [200, 1 / 2],
    [50, 1 / 4],
    [25, 0],
  ])('soon serves every %dth client, which waits longer than the others', (intervalMs, wastedPart) => {
    const { run, waitsMs } = flooded(0, (atMs) => (atMs % intervalMs === 0 ? Infinity : 250))
    run(20_000, wastedPart)
    for (let atMs = 10_000; atMs < 19_000; atMs += intervalMs) expect(waitsMs.get(atMs)).toBeLessThan(600)
  })

  test('serves more and more if that lasts', () => {
    const { run } = flooded(0, () => 1_000)
    run(40_000, 1 / 4)
    expect(run(1_000, 1 / 4).length).toBeGreaterThan(450)
  })

  test('is not slowed by a few clients that always give up', () => {
    const { run, turn } = flooded()
    run(2 * GONE_CONNECTION_MS_MAX, 1 / 2)
    turn.durationMs = 1 / 4
    expect(run(1_000, 1 / 2).length).toBeLessThanOrEqual(100)
    run(2_000, 1 / 20)
    expect(run(1_000, 1 / 20).length).toBe(1_000)
  })

  test('is not slowed by clients that give up while the node has time to spare', () => {
    const { run, turn } = flooded(3 / 4)
    run(2 * GONE_CONNECTION_MS_MAX, 1 / 2)
    turn.durationMs = 1 / 4
    run(1_000, 1 / 2)
    expect(run(1_000, 1 / 2).length).toBe(1_000)
  })

  test('is not slowed in a short burst, however long clients have been giving up', () => {
    const { clock, run } = flooded()
    for (let count = 0; count < 30; count += 1) {
      run(20, 1 / 2)
      clock.advance(100)
    }
    run(0)
    const servedCount = run(300, 1 / 2).length
    clock.advance(10)
    expect(servedCount + run(0).length).toBe(300)
  })

  test('is not slowed in a longer burst of connected clients', () => {
    const { clock, run } = flooded(0, () => Infinity)
    const servedCount = run(1_000, 1 / 2).length
    clock.advance(200)
    expect(servedCount + run(0).length).toBe(1_000)
  })

  test('is slowed if such bursts keep coming, although it catches up between them', () => {
    const { clock, run } = flooded(0, () => Infinity)
    run(1_000, 1 / 2)
    clock.advance(200)
    run(0)
    expect(run(1_000, 1 / 2).length).toBeLessThanOrEqual(100)
  })

  test('stays slowed if the last crowd had ended almost two seconds before', () => {
    const { clock, run } = flooded(0, () => Infinity)
    run(1_000, 1 / 2)
    clock.advance(GONE_CONNECTION_MS_MAX - 100)
    run(0)
    const servedCount = run(1_000, 1 / 2).length
    clock.advance(200)
    expect(servedCount + run(0).length).toBeLessThanOrEqual(100)
  })

  test('makes the node count as crowded once it is overloaded, and for another second', () => {
    const { clock, deadlines, run } = flooded()
    run(GONE_CONNECTION_MS_MAX - 100)
    expect(deadlines.nodeLoad.isCrowded(clock.monotonicMs())).toBe(false)
    run(200)
    expect(deadlines.nodeLoad.isCrowded(clock.monotonicMs())).toBe(true)
    clock.advance(1_100)
    expect(deadlines.nodeLoad.isCrowded(clock.monotonicMs())).toBe(false)
  })
})

test('without the private parts of Node.js, every client counts as connected', () => {
  expect(socketInternals.stateOf(new net.Socket())).toBe('open')
  expect(() => socketInternals.setBacklog(new net.Server(), 1)).not.toThrow()
})

test('Node.js can change the length of the kernel’s queue', async () => {
  const server = net.createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const handle = (server as unknown as { _handle: { listen(backlog: number): number } })._handle
  expect(handle.listen(1)).toBe(0)
  server.close()
})

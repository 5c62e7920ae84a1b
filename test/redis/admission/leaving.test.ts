// Writes whose clients have left, through both protocols: they still run, and no other write waits for them.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { ERRORS } from '../../../src/contract/errors.ts'
import { AUTHORIZATION_LEASE_MS, WAITING_MS_MAX } from '../../../src/contract/limits.ts'
import { encoded } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { stallWrites } from '../../support/nodes/stalled-writes.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const LARGE = 'v'.repeat(100_000)

let node: RedisNode
let clock: VirtualClock
let token: string

beforeEach(async () => {
  clock = new VirtualClock()
  node = await RedisNode.start({ clock })
  token = await node.http.createKey()
  await call('get', { key: 'k' })
})
afterEach(() => node.stop())

const call = (route: string, body: object) => node.http.call('public', `/db/api/v1/${route}`, { token, body })
const command = async (line: string) => (await node.connect(token)).line(line)
const until = (what: string, isTrue: () => boolean) => eventually(what, () => isTrue() || undefined)

/** Resolves when the node has seen what was sent before on other connections. */
async function roundTrips(): Promise<void> {
  for (let count = 0; count < 5; count += 1) await node.http.call('private', '/livez')
}

function requestOf(route: string, content: object | string, key = token): string {
  const [method, body] = typeof content === 'string' ? ['PUT', content] : ['POST', JSON.stringify(content)]
  return `${method} /db/api/v1/${route} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${key}\r\nContent-Length: ${body.length}\r\n\r\n${body}`
}

async function sendAndLeave(requests: string): Promise<void> {
  const socket = connect(node.http.port('public'), '127.0.0.1')
  await once(socket.end(requests), 'finish')
  socket.destroy()
  await roundTrips()
}

const http = (route: string, content: object | string) => () => sendAndLeave(requestOf(route, content))

const redis =
  (...lines: string[]) =>
  async () => {
    const { socket } = await node.connect(token)
    await once(socket.end(Buffer.concat(lines.map((line) => encoded(line.split(' '))))), 'finish')
    socket.destroy()
    await roundTrips()
  }

/** Fills the queues of HTTP writes for a second. */
async function fillQueues(): Promise<void> {
  const { authenticator, queues } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  for (const units of [4, 6])
    for (let count = 0; count < 384 / units; count += 1)
      await queues.enter(tenantId, 'valueWrite', units, { canBeRefused: true, isGone: false })
}

const EARLIER = {
  SET: redis('SET k slow'),
  'a large SET': redis(`SET k slow${LARGE}`),
  HSET: redis('HSET k f slow'),
  'a script': redis('EVAL redis.call("SET","k","slow") 1 k'),
  'a transaction': redis('MULTI', 'SET k slow', 'EXEC'),
  'the rest of a pipeline': redis('SET other slow', 'SELECT 0', 'SET k v'),
  'HTTP set': http('set', { key: 'k', value: 'slow' }),
  'a large HTTP set': http('set', { key: 'aw==', key_encoding: 'base64', value: `slow${LARGE}` }),
  'a batch': http('batch', { operations: [{ op: 'set', key: 'k', value: 'slow' }] }),
  'Redis over HTTP': http('pipeline', [
    ['SET', 'other', 'slow'],
    ['SELECT', '0'],
    ['SET', 'k', 'v'],
  ]),
  'pipelined HTTP': () =>
    sendAndLeave(requestOf('set', { key: 'other', value: 'slow' }) + requestOf('set', { key: 'k', value: 'v' })),
}

const untilStored = () => eventually('it is stored', async () => (await command('EXISTS k')) === 1 || undefined)

test.each(Object.entries(EARLIER))('it still runs: %s', async (_, leave) => {
  const { end, held } = stallWrites(node.http, 'slow')
  await leave()
  await until('it has begun', () => held.length > 0)
  await end()
  await untilStored()
})

test.each(['SET', 'a script', 'HTTP set'] as const)(
  'a later write of the same key does not wait for it: %s',
  async (name) => {
    const { end, held } = stallWrites(node.http, 'slow')
    await EARLIER[name]()
    await until('it has begun', () => held.length > 0)
    expect([await command('SET k v'), (await call('delete', { key: 'k' })).status]).toEqual(['OK', 200])
    await end()
  },
)

const WAITING = ['HTTP set', 'a large HTTP set', 'a batch', 'Redis over HTTP'] as const

test.each(WAITING)('a stall does not drop it: %s', async (name) => {
  await fillQueues()
  await EARLIER[name]()
  await until('it waits', () => node.http.services.queues.hasBacklog)
  clock.advance(1_500)
  await untilStored()
  expect(node.http.services.refusals.current).toEqual([])
})

test.each(WAITING)('it waits no longer than any other, and then counts as a refusal: %s', async (name) => {
  await fillQueues()
  await EARLIER[name]()
  await until('it waits', () => node.http.services.queues.hasBacklog)
  clock.advance(WAITING_MS_MAX + 1)
  await until('it is counted', () => node.http.services.refusals.current.length > 0)
  expect(await command('DEL k')).toBe(0)
  expect(node.http.services.refusals.current).toMatchObject([{ tenant: 'test', reason: 'capacity', count: 1 }])
})

test.each([
  ['makes way for a connected client if its own has given up', 900, 0],
  ['does not if its client has closed its side at once', 0, 1],
  ['does not if its client has closed its side a little later', 300, 1],
])('an HTTP write %s', async (_, patienceMs, storedCount) => {
  const { authenticator, shares } = node.http.services
  const share = shares.of((await authenticator.authenticate(token)).tenantId)
  await fillQueues()
  const socket = connect(node.http.port('public'), '127.0.0.1')
  socket.write(requestOf('set', { key: 'k', value: 'v' }))
  await until('it waits', () => share.waitingCount === 1)
  const later = call('set', { key: 'other', value: 'v' })
  await until('both wait', () => share.waitingCount === 2)
  clock.advance(patienceMs)
  await once(socket.end(), 'finish')
  await roundTrips()
  clock.advance(1_500)
  expect([(await later).status, await command('EXISTS k')]).toEqual([200, storedCount])
  socket.destroy()
})

/** Holds back the next read barrier, until the result is called. */
function stallBarrier(): () => void {
  const { replicator } = node.http
  const readBarrier = replicator.readBarrier.bind(replicator)
  const { promise, resolve } = Promise.withResolvers<void>()
  replicator.readBarrier = () => ((replicator.readBarrier = readBarrier), promise)
  return resolve
}

test.each(WAITING)('it runs if the client leaves while its key is checked: %s', async (name) => {
  clock.advance(AUTHORIZATION_LEASE_MS)
  const end = stallBarrier()
  await EARLIER[name]()
  end()
  await untilStored()
})

test('a complete upload is stored although its client has left', async () => {
  const end = stallBarrier()
  await http('blob/set?key=f', 'content')()
  end()
  await eventually('it is stored', async () => (await call('blob/get', { key: 'f' })).status === 200 || undefined)
})

/** As if its queues had just dropped the requests of many clients that gave up. */
async function overloadTenant(): Promise<void> {
  const { admission, authenticator } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  const nowMs = clock.monotonicMs()
  const workOf = (isGone: boolean) => ({ sinceMs: nowMs - 2_000, client: { canBeRefused: false, isGone } })
  while (!admission.deadlines.isOverloaded(tenantId, nowMs))
    expect(admission.deadlines.isLate(tenantId, workOf(true), workOf(false), nowMs)).toBe(true)
}

const INCREMENT = ['HINCRBY', 'counts', 'runs', '1']

test.each([
  ['redis', false],
  ['redis', true],
  ['http', false],
  ['http', true],
] as const)('a job that waits for the executor is only dropped in an overload: %s, %s', async (door, isOverloaded) => {
  const { end, held } = stallWrites(node.http, 'slow')
  const first = command('HSET k f slow')
  await until('the first job has begun', () => held.length > 0)
  const socket = door === 'http' ? connect(node.http.port('public'), '127.0.0.1') : (await node.connect(token)).socket
  socket.write(door === 'http' ? requestOf('pipeline', [INCREMENT]) : encoded(INCREMENT))
  await roundTrips()
  const patient = command('HSET patient f v')
  await roundTrips()
  clock.advance(600)
  socket.destroy()
  await roundTrips()
  if (isOverloaded) await overloadTenant()
  await end()
  expect([await first, await patient, await command('EXISTS counts')]).toEqual([1, 1, isOverloaded ? 0 : 1])
})

/** Keeps the executor busy, until the result is called. */
async function stallJobs(): Promise<() => Promise<void>> {
  const { end, held } = stallWrites(node.http, 'slow')
  const first = command('HSET k f slow')
  await until('the first job has begun', () => held.length > 0)
  return async () => {
    await end()
    expect(await first).toBe(1)
  }
}

async function sendIncrements(door: string, count: number): Promise<Socket> {
  const jobs = Array.from({ length: count }, () => INCREMENT)
  const socket = door === 'http' ? connect(node.http.port('public'), '127.0.0.1') : (await node.connect(token)).socket
  socket.write(door === 'http' ? requestOf('pipeline', jobs) : Buffer.concat(jobs.map((job) => encoded(job))))
  await roundTrips()
  return socket
}

const incrementCount = () => command('HINCRBY counts runs 0')

// A client that has spent most of its timeout in the kernel's queue looks the same.
test.each([
  [false, 200, 1, []],
  [true, ERRORS.OUTCOME_UNKNOWN.status, 0, [{ tenant: 'test', reason: 'capacity', count: 1 }]],
])(
  'so is one whose client has closed its side at once, and that client is told: %s',
  async (isOverloaded, status, runCount, refusals) => {
    const end = await stallJobs()
    const patient = (await node.connect(token)).line('HSET patient f v')
    await roundTrips()
    const response = text((await sendIncrements('http', 1)).end())
    await roundTrips()
    clock.advance(100)
    if (isOverloaded) await overloadTenant()
    await end()
    expect(await response).toMatch(`HTTP/1.1 ${status} `)
    expect([await patient, await incrementCount()]).toEqual([1, runCount])
    expect(node.http.services.refusals.current).toMatchObject(refusals)
  },
)

test('an overload does not cut off the jobs of a half-closed pipeline that has begun', async () => {
  const { end, held } = stallWrites(node.http, 'slow')
  const jobs = [['HSET', 'k', 'f', 'slow'], ...Array.from({ length: 300 }, () => INCREMENT)]
  const { socket } = await node.connect(token)
  const closed = once(socket.end(Buffer.concat(jobs.map((job) => encoded(job)))), 'close')
  await until('its first jobs have begun', () => held.length > 0)
  await roundTrips()
  clock.advance(100)
  await overloadTenant()
  await end()
  await closed
  expect(await incrementCount()).toBe(300)
})

const STALE = { door: 'redis', clientCount: 8, jobCount: 1, patienceMs: 600, waitMs: 1_500, isFollowed: true }

test.each([
  ['over Redis', {}, 0],
  ['over HTTP', { door: 'http' }, 0],
  ['not if they are of few clients', { clientCount: 7, jobCount: 100 }, 700],
  ['not if they are young', { waitMs: 900 }, 8],
  ['not if their clients have closed at once', { patienceMs: 0 }, 8],
  ['not if no connected client waits', { isFollowed: false, waitMs: 15_000 }, 8],
])('stale jobs show an overload, although no queue has a backlog: %s', async (_, changes, runCount) => {
  const { clientCount, door, isFollowed, jobCount, patienceMs, waitMs } = { ...STALE, ...changes }
  const end = await stallJobs()
  const sockets = []
  while (sockets.length < clientCount) sockets.push(await sendIncrements(door, jobCount))
  const patient = isFollowed ? (await node.connect(token)).line('HSET patient f v') : 1
  await roundTrips()
  clock.advance(patienceMs)
  for (const socket of sockets) socket.destroy()
  await roundTrips()
  clock.advance(waitMs - patienceMs)
  const { queues, refusals } = node.http.services
  expect(queues.hasBacklog).toBe(false)
  await end()
  expect([await patient, await incrementCount()]).toEqual([1, runCount])
  await roundTrips()
  expect(refusals.current).toMatchObject(runCount === 0 ? [{ reason: 'capacity', count: clientCount }] : [])
})

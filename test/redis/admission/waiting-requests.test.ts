// What happens to requests of both protocols while they wait in their tenant's queue.
import { insiError } from '../../../src/contract/errors.ts'
import { WAITING_MS_MAX } from '../../../src/contract/limits.ts'
import { overloaded } from '../../../src/replication/proposals/pending-proposals.ts'
import type { Client } from '../../../src/services/admission/deadlines.ts'
import { STALL_MS } from '../../../src/services/admission/work-queues.ts'
import { BYTES_PER_UNIT } from '../../../src/services/admission/work.ts'
import type { WorkKind } from '../../../src/services/admission/work.ts'
import { SEND_AGAIN } from '../../../src/state/commands/commands.ts'
import { encoded } from '../../support/connections/redis-client.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

let node: RedisNode
let clock: VirtualClock
let token: string

beforeEach(async () => {
  clock = new VirtualClock()
  node = await RedisNode.start({ clock })
  token = await node.http.createKey()
})
afterEach(() => node.stop())

const call = (route: string, body: object, key = token) =>
  node.http.call('public', `/db/api/v1/${route}`, { token: key, body })

const othersHaveLeft = (client: RedisClient, count = 1) =>
  eventually(
    'the other client is gone',
    async () => ((await client.line('INFO clients')) as string).includes(`connected_clients:${count}`) || undefined,
  )

/** Fills a queue with work that never ends. Resolves once the request from `send` waits behind it. */
async function behindOthers<Sent>(kind: WorkKind, client: Client | undefined, send: () => Sent) {
  const { authenticator, queues, shares } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  for (let count = 0; count < 96; count += 1) await queues.enter(tenantId, kind, 4, client)
  const sent = send()
  await eventually('it waits', () => shares.of(tenantId).waitingCount === 1 || undefined)
  return { sent }
}

test('an HTTP write that waits too long is refused and changes nothing, while another tenant is served', async () => {
  const { sent } = await behindOthers('valueWrite', { canBeRefused: true, isGone: false }, () =>
    call('set', { key: 'k', value: 'v' }),
  )
  expect((await call('set', { key: 'k', value: 'v' }, await node.http.createKey())).status).toBe(200)
  clock.advance(WAITING_MS_MAX + 100)
  expect(await sent).toMatchObject({ status: 503, headers: { 'retry-after': '1' } })
  expect((await call('get', { key: 'k' })).status).toBe(404)
})

const SET = ['SET', 'k', 'v']

test.each([
  ['pipeline', [['SELECT', '0'], SET, ['SELECT', '0'], ['HSET', 'h', 'f', 'v']]],
  ['multi-exec', [SET]],
])('Redis commands over HTTP that wait too long are refused and change nothing (%s)', async (route, commands) => {
  const { sent } = await behindOthers('valueWrite', { canBeRefused: true, isGone: false }, () => call(route, commands))
  clock.advance(WAITING_MS_MAX + 100)
  expect(await sent).toMatchObject({ status: 503, headers: { 'retry-after': '1' } })
  expect((await call('pipeline', [['EXISTS', 'k', 'h']])).json()).toEqual([{ result: 0 }])
})

test('Redis commands over HTTP keep waiting once the first has run', async () => {
  const { sent } = await behindOthers('valueWrite', undefined, () => call('pipeline', [SET, ['SELECT', '0'], SET]))
  clock.advance(WAITING_MS_MAX + 100)
  expect((await sent).json()).toEqual([{ result: 'OK' }, { result: 'OK' }, { result: 'OK' }])
})

test('the bytes of Redis commands over HTTP count once', async () => {
  const { shares } = node.http.services
  const beforeUnits = shares.totalUnits
  await call('pipeline', [['SET', 'k', 'v'.repeat(20 * BYTES_PER_UNIT)]])
  expect(Math.floor(shares.totalUnits - beforeUnits)).toBe(21)
})

test('large bodies that a rate limit refuses are taken in slowly', async () => {
  const { admission, authenticator, shares } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  admission.rateTokens.limitKey = () => ({ burst: 1, limit: 1, retryAfterMs: 1_000 })
  const write = () => call('set', { key: 'k', value: 'x'.repeat(1_000_000) })
  expect([(await write()).status, (await write()).status]).toEqual([429, 429])
  const third = write()
  await eventually('it waits', () => shares.of(tenantId).waitingCount === 1 || undefined)
  clock.advance(STALL_MS / 2)
  expect((await third).status).toBe(429)
})

test('a read whose key is replaced while it waits gets nothing', async () => {
  await call('set', { key: 'k', value: 'v' })
  const { sent } = await behindOthers('valueRead', { canBeRefused: true, isGone: false }, () =>
    call('get?consistency=local', { key: 'k' }),
  )
  const body = { tenant: token, overlap_ms: 0 }
  clock.advance(STALL_MS / 2)
  void node.http.call('private', '/db/api/v1/admin/api/rotate', { token: ROOT_KEY, body })
  await eventually('the key is gone', async () => (await call('limits', {})).status === 401 || undefined)
  clock.advance(3 * STALL_MS)
  expect((await sent).status).toBe(401)
})

test('Redis commands still run in their order after a long wait, although their client has closed', async () => {
  const { socket } = await node.connect(token)
  const commands = [
    encoded(['SET', 'k', 'a']),
    encoded(['APPEND', 'k', 'b']),
    encoded(['SELECT', '0']),
    encoded(['APPEND', 'k', 'c']),
  ]
  await behindOthers('valueWrite', undefined, () => socket.end(Buffer.concat(commands)))
  clock.advance(2 * WAITING_MS_MAX)
  await eventually('all have run', async () => (await call('get', { key: 'k' })).text.includes('"abc"') || undefined)
})

test('a pipeline with a transaction still runs after its connection was reset', async () => {
  const { socket } = await node.connect(token)
  const lines = ['SET k a', 'SELECT 0', 'GET k', 'MULTI', 'LPUSH l 1', 'APPEND k b', 'EXEC', 'BLPOP l 0', 'APPEND k c']
  const pipeline = Buffer.concat(lines.map((line) => encoded(line.split(' '))))
  await behindOthers('valueWrite', undefined, () => socket.write(pipeline))
  socket.resetAndDestroy()
  const other = await node.connect(token)
  await othersHaveLeft(other)
  clock.advance(2 * WAITING_MS_MAX)
  await eventually('all have run', async () => (await other.line('GET k')) === 'ab' || undefined)
  // Nobody would have received the element.
  expect(await other.line('LLEN l')).toBe(1)
})

test('a node that stops first runs the commands of a client that has closed', async () => {
  const { socket } = await node.connect(token)
  const other = await node.connect(token)
  const pipeline = Buffer.concat(
    Array.from({ length: 20 }, () => [encoded(['INCR', 'k']), encoded(['SELECT', '0'])]).flat(),
  )
  await behindOthers('valueWrite', undefined, () => socket.write(pipeline))
  socket.resetAndDestroy()
  await othersHaveLeft(other)
  expect(node.server.connectionCount).toBe(2)
  const stopped = node.server.stop()
  clock.advance(2 * STALL_MS)
  await stopped
  expect(node.server.connectionCount).toBe(0)
  expect((await call('get', { key: 'k' })).text).toContain('"20"')
})

test('a Redis command whose client has given up makes way for a connected client, and counts as a refusal', async () => {
  const { authenticator, refusals, shares } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  const [impatient, patient] = [await node.connect(token), await node.connect(token)]
  await behindOthers('valueWrite', undefined, () => impatient.socket.write(encoded(['SET', 'gone', 'v'])))
  const reply = patient.line('SET k v')
  await eventually('both wait', () => shares.of(tenantId).waitingCount === 2 || undefined)
  impatient.socket.resetAndDestroy()
  await othersHaveLeft(await node.connect(token), 2)
  clock.advance(2 * WAITING_MS_MAX)
  expect([await reply, await patient.line('EXISTS gone')]).toEqual(['OK', 0])
  expect(refusals.current).toMatchObject([{ reason: 'capacity', count: 1 }])
})

describe.each(['locked', 'claimed'])('a write whose keys are %s', (cause) => {
  test.each([
    ['HTTP', async () => (await call('set', { key: 'mine', value: 'v' })).status === 200],
    ['Redis', async () => (await (await node.connect(token)).line('INCR mine')) === 1],
    ['Redis over HTTP', async () => (await call('pipeline', [['INCR', 'mine']])).text.includes('1')],
  ])('gives up its place meanwhile (%s)', async (_door, write) => {
    const { replicator, services } = node.http
    const propose = replicator.propose.bind(replicator)
    let attemptCount = 0
    replicator.propose = (data, ...rest) => {
      if (!Buffer.from(data).includes('mine')) return propose(data, ...rest)
      attemptCount += 1
      return Promise.resolve({ ok: false, code: SEND_AGAIN, details: { [cause]: 1 } })
    }
    const written = write()
    await eventually('it has no place', () => {
      if (attemptCount > 0 && services.queues.isEmpty) return true
      clock.advance(1)
      return undefined
    })
    const { promise: committed, resolve: commit } = Promise.withResolvers<void>()
    replicator.propose = (...args) => committed.then(() => propose(...args))
    await eventually('it has a place again', () => (clock.advance(10), !services.queues.isEmpty || undefined))
    commit()
    expect(await written).toBe(true)
  })
})

describe('on a busy node', () => {
  /** Lets time pass until `reply` has arrived. With `isBusy`, the node applies writes meanwhile. */
  async function awaited<Reply>(reply: Promise<Reply>, isBusy = true): Promise<Reply> {
    let arrived: true | undefined
    void reply.finally(() => (arrived = true))
    await eventually('a reply', async () => {
      if (isBusy) await call('set', { key: 'other', value: 'v' })
      clock.advance(100)
      return arrived
    })
    return reply
  }

  function refuseFirstWrite(): void {
    const { replicator } = node.http
    const propose = replicator.propose.bind(replicator)
    const errors = [overloaded()]
    replicator.propose = (data, ...rest) => {
      const error = Buffer.from(data).includes('mine') ? errors.pop() : undefined
      return error ? Promise.reject(error) : propose(data, ...rest)
    }
  }

  test.each([
    [
      ['INCR mine', 'INCR mine'],
      [1, 2],
    ],
    [
      ['LPUSH mine a', 'LPUSH mine b'],
      [1, 2],
    ],
    [
      ['MULTI', 'INCR mine', 'EXEC'],
      ['OK', 'QUEUED', [1]],
    ],
  ])('%j waits while too many writes are pending', async (lines, replies) => {
    const client = await node.connect(token)
    refuseFirstWrite()
    expect(await awaited(Promise.all(lines.map((line) => client.line(line))))).toEqual(replies)
  })

  test('a subscriber waits for its slot', async () => {
    const client = await node.connect(token)
    const { events } = node.http.services
    const admit = events.admit.bind(events)
    events.admit = () => {
      events.admit = admit
      return Promise.reject(overloaded())
    }
    expect(await awaited(client.line('SUBSCRIBE a'))).toEqual(['subscribe', 'a', 1])
  })

  test('a write is refused if nothing is applied any more', async () => {
    const client = await node.connect(token)
    refuseFirstWrite()
    expect(await awaited(client.line('INCR mine'), false)).toHaveProperty('message', expect.stringMatching(/^LOADING/))
  })

  function timeOutNextRead(): void {
    const { replicator, services } = node.http
    const status = replicator.status.bind(replicator)
    replicator.status = () => ({ ...status(), clusterCommitIndex: status().appliedIndex + 1 })
    const read = services.transactions.read.bind(services.transactions)
    services.transactions.read = () => {
      services.transactions.read = read
      return Promise.reject(insiError('READ_TIMEOUT'))
    }
  }

  test('a read waits while the node catches up', async () => {
    const client = await node.connect(token)
    timeOutNextRead()
    expect(await awaited(client.line('GET k'))).toBeNull()
  })

  test('a blocked XREAD keeps its position meanwhile', async () => {
    const [reader, writer] = [await node.connect(token), await node.connect(token)]
    const reply = reader.line('XREAD BLOCK 0 STREAMS s $')
    await eventually(
      'it blocks',
      async () => ((await writer.line('INFO clients')) as string).includes('blocked_clients:1') || undefined,
    )
    timeOutNextRead()
    await writer.line('XADD s 1-1 a b')
    expect(await awaited(reply)).toEqual([['s', [['1-1', ['a', 'b']]]]])
  })
})

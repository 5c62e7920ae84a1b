// Writes whose clients have left, through both protocols: they still run, and never undo a later write.
import { once } from 'node:events'
import { connect } from 'node:net'
import { SignJWT } from 'jose'
import { AUTHORIZATION_LEASE_MS, WAITING_MS_MAX } from '../../../src/contract/limits.ts'
import { encoded } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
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
  await once(connect(node.http.port('public'), '127.0.0.1').end(requests).resume(), 'close')
}

const http = (route: string, content: object | string) => () => sendAndLeave(requestOf(route, content))

const redis =
  (...lines: string[]) =>
  async () => {
    const { socket } = await node.connect(token)
    await once(socket.end(Buffer.concat(lines.map((line) => encoded(line.split(' '))))), 'finish')
    await roundTrips()
  }

/** Holds back the proposals that contain `text`, until `end` is called. */
function stall(text = '') {
  const { replicator } = node.http
  const propose = replicator.propose.bind(replicator)
  const { promise, resolve } = Promise.withResolvers<void>()
  const held: Promise<unknown>[] = []
  replicator.propose = (data) => {
    if (!Buffer.from(data).includes(text)) return propose(data)
    held.push(promise.then(() => propose(data)))
    return held.at(-1) as Promise<unknown>
  }
  return { held, end: () => (resolve(), Promise.all(held)) }
}

/** Fills the lines of HTTP writes for a second. */
async function fillLines(): Promise<void> {
  const { authenticator, lines } = node.http.services
  const { entityId } = await authenticator.authenticate(token)
  for (const units of [4, 6])
    for (let count = 0; count < 384 / units; count += 1)
      await lines.enter(entityId, 'valueWrite', units, { canBeRefused: true, isGone: false })
}

const EARLIER = {
  SET: redis('SET k slow'),
  'a large SET': redis(`SET k slow${LARGE}`),
  HSET: redis('HSET k f slow'),
  'a script': redis('EVAL redis.call("SET","k","slow") 1 k'),
  'a script that declares no keys': redis('EVAL redis.call("SET","k","slow") 0'),
  'a SET after a SELECT': redis('SELECT 2', 'SET other slow', 'SELECT 0', 'SET k v'),
  'a SET after a discarded SELECT': redis('SET other slow', 'MULTI', 'SELECT 2', 'DISCARD', 'SET k v'),
  'a script in another database': redis('SELECT 2', 'EVAL redis.call("SELECT",0);redis.call("SET","k","slow") 1 k'),
  'a MOVE': redis('SELECT 2', 'SET k slow', 'MOVE k 0'),
  'a COPY': redis('SELECT 2', 'SET j slow', 'COPY j k DB 0'),
  'a transaction': redis('MULTI', 'SET k slow', 'EXEC'),
  'the rest of a pipeline': redis('SET other slow', 'PING', 'SET k v'),
  'the rest of a long pipeline': redis('SET other slow', 'PING', `SET other ${LARGE.repeat(15)}`, 'SET k v'),
  'HTTP set': http('set', { key: 'k', value: 'slow' }),
  'a large HTTP set': http('set', { key: 'aw==', key_encoding: 'base64', value: `slow${LARGE}` }),
  'a batch': http('batch', { operations: [{ op: 'set', key: 'k', value: 'slow' }] }),
  'Redis over HTTP': http('pipeline', [['SET', 'other', 'slow'], ['PING'], ['SET', 'k', 'v']]),
  'a body that takes several turns to collect': http('pipeline', [
    ['SET', 'k', 'slow'],
    ['ECHO', { base64: LARGE.repeat(120) }],
  ]),
  'pipelined HTTP': () =>
    sendAndLeave(requestOf('set', { key: 'other', value: 'slow' }) + requestOf('set', { key: 'k', value: 'v' })),
}

test.each(Object.entries(EARLIER))('DEL runs after an abandoned write: %s', async (_, abandon) => {
  const { end, held } = stall('slow')
  await abandon()
  await until('it has begun', () => held.length > 0)
  const deleted = command('DEL k')
  await roundTrips()
  await end()
  expect([await deleted, await command('EXISTS k')]).toEqual([1, 0])
})

test.each(
  Object.entries({
    delete: () => call('delete', { key: 'k' }),
    'delete/range': () => call('delete/range', { prefix: 'k' }),
    txn: () => call('txn', JSON.parse('{"then":[{"op":"delete","key":"k"}]}') as object),
    'Redis over HTTP': () => call('multi-exec', [['DEL', 'k']]),
    FLUSHALL: () => command('FLUSHALL'),
    'a script': () => command('EVAL redis.call("DEL","k") 1 k'),
    'a script that declares no keys': () => command('EVAL redis.call("DEL","k") 0'),
    'a DEL whose client leaves too': () => redis('DEL k')().then(() => command('EXPIRE k 100')),
  }),
)('an abandoned SET does not undo %s', async (_, remove) => {
  const { end } = stall('slow')
  await EARLIER.SET()
  const removed = remove()
  await roundTrips().then(roundTrips)
  await Promise.all([end(), removed])
  expect(await command('EXISTS k')).toBe(0)
})

test('reads, other keys and other tenants do not wait, and an HTTP write does not wait forever', async () => {
  const { end } = stall('slow')
  await EARLIER.SET()
  const other = await node.connect(await node.http.createKey())
  expect([await command('GET k'), await command('SET j v'), await other.line('SET k v')]).toEqual([null, 'OK', 'OK'])
  const refused = call('delete', { key: 'k' })
  await roundTrips()
  clock.advance(WAITING_MS_MAX)
  expect((await refused).json()).toMatchObject({ error_type: 'OVERLOADED' })
  await end()
  expect(await command('GETDEL k')).toBe('slow')
})

/** Lets time pass until `work` has ended. */
async function meanwhile<Result>(work: Promise<Result>): Promise<Result> {
  let hasEnded = false
  void work.finally(() => (hasEnded = true))
  await until('it has ended', () => (clock.advance(50), hasEnded))
  return work
}

const dropCount = (): number =>
  node.http.services.refusals.current.find(({ reason }) => reason === 'capacity')?.count ?? 0

const SLOW = { key: 'other', value: 'slow' }
const BEHIND_A_SLOW_ONE = {
  'a pipeline': redis('SET other slow', 'PING', 'SET k v', 'PING', 'SET j v'),
  'a transaction': redis('SET other slow', 'MULTI', 'SET j v', 'SET k v', 'EXEC'),
  'a job in its lane': () => redis('HSET other f slow')().then(redis('HSET k f v', 'PING', 'SET j v')),
  'Redis over HTTP': http('pipeline', [['SET', 'other', 'slow'], ['PING'], ['SET', 'k', 'v'], ['SET', 'j', 'v']]),
  'a batch': async () => {
    await http('set', SLOW)()
    await http('batch', { operations: ['other', 'k', 'j'].map((key) => ({ op: 'set', key, value: 'v' })) })()
  },
}

test.each(Object.entries(BEHIND_A_SLOW_ONE))('a write that stays in the way is dropped: %s', async (_, abandon) => {
  const { end, held } = stall('slow')
  await abandon()
  await until('it has begun', () => held.length > 0)
  expect((await meanwhile(call('set', { key: 'k', value: 'new' }))).status).toBe(200)
  await end()
  await until('all have ended', () => node.http.services.abandoned.isEmpty && dropCount() > 0)
  expect([await command('GET k'), await command('EXISTS other j'), dropCount()]).toEqual(['new', 1, 1])
})

test('a pipeline whose client has only closed its side and reads the replies is not dropped, nor is a write behind it', async () => {
  const [first, second] = [stall('first'), stall('second')]
  const groups = ['SET k first', 'SET k 1', 'SET k 2', 'SET k second', 'SET j v']
  await redis(...groups.flatMap((one) => [one, 'PING']), 'SET k last')()
  await first.end()
  await until('it has gone on', () => second.held.length > 0)
  await redis('APPEND k +')()
  const deleted = command('GETDEL k')
  for (let count = 0; count < 10; count += 1) await command('INCR other').then(() => clock.advance(200))
  await second.end()
  expect([await deleted, await command('EXISTS j'), dropCount()]).toEqual(['last+', 1, 0])
})

test('in a long stall, Redis writes behind it are dropped if their clients have given up, but not if they never waited', async () => {
  const { end } = stall('slow')
  await EARLIER.SET()
  const patient = await node.connect(token)
  for (const [line, patienceMs] of [['SET k forgotten', 0] as const, ['SET k impatient', 250] as const]) {
    const { socket } = await node.connect(token)
    socket.write(`${line}\r\n`)
    await roundTrips()
    clock.advance(patienceMs)
    socket.destroy()
    await roundTrips()
  }
  clock.advance(WAITING_MS_MAX)
  await until('it is counted', () => node.http.services.refusals.current.length > 0)
  await end()
  await until('all have ended', () => node.http.services.abandoned.isEmpty)
  expect(await patient.line('GET k')).toBe('forgotten')
})

test('a dropped HTTP request takes the rest of its pipeline with it', async () => {
  const { end, held } = stall('slow')
  await sendAndLeave(
    [SLOW, { key: 'k', value: 'v' }, { key: 'j', value: 'v' }].map((one) => requestOf('set', one)).join(''),
  )
  await until('it has begun', () => held.length > 0)
  expect(await meanwhile(command('SET k new'))).toBe('OK')
  await end()
  await until('both are counted', () => dropCount() === 2)
  expect([await command('GET k'), await command('EXISTS other j')]).toEqual(['new', 1])
})

test('a write that is dropped in its line does not run', async () => {
  await fillLines()
  await EARLIER['a batch']()
  await until('it waits', () => node.http.services.lines.hasBacklog)
  expect(await meanwhile(command('DEL k'))).toBe(0)
  await until('it is counted', () => (clock.advance(50), dropCount() === 1))
  expect(await command('EXISTS k')).toBe(0)
})

test('a write that may be in the log is never overtaken, however long it takes', async () => {
  const { end, held } = stall('slow')
  await redis('SET k slow', 'PING', 'SET j v')()
  await until('it has begun', () => held.length > 0)
  const deleted = command('DEL k')
  await meanwhile(command('DEL j'))
  await end()
  expect([await deleted, await command('EXISTS k j')]).toEqual([1, 0])
})

test('when one abandoned write ends, a later one of the same key stays in the way', async () => {
  const [first, second] = [stall('first'), stall('second')]
  await redis('SET k first')()
  await redis('HSET other f second', 'PING', 'SET k v')()
  await first.end()
  await until('the second has begun', () => second.held.length > 0)
  const deleted = command('DEL k')
  await roundTrips()
  await second.end()
  expect([await deleted, await command('EXISTS k')]).toEqual([1, 0])
})

test('a pipeline that logs in to another tenant after its client has left is in the way there', async () => {
  const key = await node.http.createKey()
  const other = await node.connect(key)
  const [first, second] = [stall('first'), stall('second')]
  await redis('SET j first', `AUTH ${key}`, 'SET k second')()
  await first.end()
  await until('the second has begun', () => second.held.length > 0)
  const deleted = other.line('DEL k')
  await roundTrips()
  await second.end()
  expect([await deleted, await other.line('EXISTS k')]).toEqual([1, 0])
})

test('invalid requests neither wait nor cause a drop, and change nothing', async () => {
  const { end } = stall('slow')
  await BEHIND_A_SLOW_ONE['a pipeline']()
  for (const line of ['SET', 'SET k', 'EVAL return x', 'XREADGROUP a b c d e f']) await command(line)
  const operations = [
    { op: 'set', key: 'i', value: 'v' },
    { op: 'set', key: '', value: 'v' },
  ]
  const invalid = [call('set', { kye: 'k' }), call('batch', { operations }), call('pipeline', { k: 1 })]
  expect((await Promise.all(invalid)).map(({ status }) => status)).toEqual([400, 400, 400])
  await end()
  expect([await command('DEL k j i'), dropCount()]).toEqual([2, 0])
})

test.each(['FLUSHDB', 'EVAL return 0'])(
  'once its %s has ended, a pipeline is only in the way of its other keys',
  async (first) => {
    const [flush, second] = [stall('first'), stall('slow')]
    await redis('SET i first', 'PING', first, 'PING', 'SET other slow', 'PING', 'SET j v')()
    await flush.end()
    await until('it has begun', () => second.held.length > 0)
    expect(await meanwhile(command('SET k v'))).toBe('OK')
    await second.end()
    expect([await command('DEL j'), dropCount()]).toEqual([1, 0])
  },
)

test('an abandoned HTTP pipeline gives its memory back', async () => {
  const { abandoned, memory } = node.http.services
  const { end, held } = stall('slow')
  await EARLIER['pipelined HTTP']()
  await until('it waits', () => held.length > 0 && memory.requests.totalBytes > 0)
  await end()
  await until('nothing is held', () => abandoned.isEmpty && memory.requests.totalBytes === 0)
})

test('reads, and writes that a key may not make, neither wait nor cause a drop', async () => {
  const created = await call('keys/create', { name: 'device', permissions: ['read', 'write'], key_prefixes: ['own:'] })
  const restricted = await node.connect((created.json() as { key: string }).key)
  const { end } = stall('slow')
  await BEHIND_A_SLOW_ONE['a pipeline']()
  for (const line of ['DEL k', 'FLUSHALL', 'EVAL redis.call("DEL","k") 0']) await restricted.line(line)
  expect((await call('batch', { operations: [{ op: 'get', key: 'k' }] })).status).toBe(200)
  await end()
  expect([await command('DEL k j'), dropCount()]).toEqual([2, 0])
})

test('scripts and HTTP writes of different keys do not wait for each other, also if their clients leave', async () => {
  const { end, held } = stall('slow')
  await http('set', { key: 'a', value: 'slow' })()
  await redis('EVAL redis.call("SET","b","slow") 1 b')()
  await http('set', { key: 'c', value: 'slow' })()
  await until('all have begun', () => held.length === 3)
  expect((await call('set', { key: 'd', value: 'v' })).status).toBe(200)
  await end()
})

test('a cache that is unavailable does not hold up values', async () => {
  const { cacheGroup } = node.http.services
  const { promise, resolve } = Promise.withResolvers<void>()
  const propose = cacheGroup.propose.bind(cacheGroup)
  cacheGroup.propose = (data) => promise.then(() => propose(data))
  await redis('SELECT 1', 'SET k v', 'EVAL redis.call("INCR","n") 0')()
  await http('cache/set', { key: 'k', value: 'v' })()
  expect([await command('SET k v'), await command('EVAL redis.call("INCR","n") 0')]).toEqual(['OK', null])
  expect((await call('set', { key: 'k', value: 'v' })).status).toBe(200)
  expect(node.http.services.abandoned.isEmpty).toBe(false)
  resolve()
})

test("a signed token's pipeline is dropped even if its client reads the replies", async () => {
  const signed = await new SignJWT({
    permissions: ['write'],
    all_keys: true,
    exp: Math.floor(clock.nowMs() / 1000) + 600,
  })
    .setProtectedHeader({ alg: 'HS256', kid: token.slice(0, 29) })
    .sign(Buffer.from(token))
  const [first, second] = [stall('first'), stall('second')]
  const { socket } = await node.connect(signed)
  await once(socket.end('SET j first\r\nPING\r\nSET j second\r\nPING\r\nSET k last\r\n'), 'finish')
  await roundTrips()
  await first.end()
  await until('it has gone on', () => second.held.length > 0)
  const written = command('SET k new')
  for (let count = 0; count < 10; count += 1) await command('INCR other').then(() => clock.advance(200))
  await second.end()
  await written
  await until('all have ended', () => node.http.services.abandoned.isEmpty)
  expect([await command('GET k'), dropCount()]).toEqual(['new', 1])
})

test('a restricted key holds up only the keys that it may write', async () => {
  const created = await call('keys/create', {
    name: 'device',
    permissions: ['write', 'publish'],
    topics: ['own'],
    key_prefixes: ['own:'],
  })
  const { end, held } = stall('slow')
  const commands = [['SET', 'own:1', 'slow'], ['DEL', 'k'], ['FLUSHALL'], ['PUBLISH', 'news', 'v']]
  await sendAndLeave(requestOf('pipeline', commands, (created.json() as { key: string }).key))
  await until('it has begun', () => held.length > 0)
  expect([await command('SET k v'), await command('PUBLISH news v')]).toEqual(['OK', 0])
  expect((await call('delete/range', { prefix: 'k' })).status).toBe(200)
  await end()
})

test.each([
  ['Redis', (value: string) => redis(`SET k ${value}`)],
  ['HTTP', (value: string) => http('set', { key: 'k', value })],
  ['Redis over HTTP', (value: string) => http('pipeline', [['SET', 'k', value]])],
])('clients that never wait for a reply keep their order, and share a commit: %s', async (_, write) => {
  const [first, others] = [stall('first'), stall('later')]
  for (const value of ['first', 'later1', `later2${LARGE}`, 'later3']) await write(value)()
  await first.end()
  await until('the others have begun', () => others.held.length === 3)
  await others.end()
  expect(await command('GETDEL k')).toBe('later3')
})

test('abandoned commands of different kinds keep their order, and do not need a commit each', async () => {
  const [first, others] = [stall('first'), stall('later')]
  await redis('SET k first')()
  for (const at of [1, 3, 5]) {
    await redis(`EVAL redis.call("APPEND","k","later${at}") 1 k`)()
    await http('pipeline', [['APPEND', 'k', `later${at + 1}`]])()
  }
  await Promise.all([first.end(), others.end()])
  expect(await command('GETDEL k')).toBe('firstlater1later2later3later4later5later6')
  expect(others.held.length).toBeLessThanOrEqual(2)
})

test('nothing waits for a client that has closed its side and does not read, and its writes do not run after a reset', async () => {
  await command(`SET large ${LARGE.repeat(10)}`)
  const { socket } = await node.connect(token)
  socket.pause()
  await once(socket.end(`${'GET large\r\nPING\r\n'.repeat(50)}SET k v\r\n`), 'finish')
  await roundTrips()
  await until('nothing waits', () => (clock.advance(100), node.http.services.abandoned.isEmpty))
  expect((await call('delete', { key: 'k' })).status).toBe(200)
  socket.destroy()
  await until('it is gone', () => node.server.connectionCount === 1)
  expect(await command('EXISTS k')).toBe(0)
})

test('an abandoned SET does not overtake a transaction that needs the executor for its read', async () => {
  const { end } = stall('first')
  for (const lines of [['SET k first'], ['MULTI', 'SET k old', 'HGET h f', 'EXEC'], ['SET k new']])
    await redis(...lines)()
  await end()
  expect(await command('GETDEL k')).toBe('new')
})

const WAITING = ['HTTP set', 'a large HTTP set', 'a batch', 'Redis over HTTP'] as const

test.each(WAITING)('a stall does not drop it: %s', async (name) => {
  await fillLines()
  await EARLIER[name]()
  await until('it waits', () => node.http.services.lines.hasBacklog)
  clock.advance(1_500)
  expect([await command('DEL k'), node.http.services.refusals.current]).toEqual([1, []])
})

test.each(WAITING)('an overload drops it, which counts as a refusal: %s', async (name) => {
  await fillLines()
  await EARLIER[name]()
  await until('it waits', () => node.http.services.lines.hasBacklog)
  clock.advance(3_000)
  expect(await command('DEL k')).toBe(0)
  expect(node.http.services.refusals.current).toMatchObject([{ tenant: 'test', reason: 'capacity', count: 1 }])
})

/** Holds back the next read barrier, until the result is called. */
function stallBarrier(): () => void {
  const { replicator } = node.http
  const readBarrier = replicator.readBarrier.bind(replicator)
  const { promise, resolve } = Promise.withResolvers<void>()
  replicator.readBarrier = () => ((replicator.readBarrier = readBarrier), promise)
  return resolve
}

test.each(WAITING)('it keeps its place if the client leaves while its key is checked: %s', async (name) => {
  clock.advance(AUTHORIZATION_LEASE_MS)
  const end = stallBarrier()
  await EARLIER[name]()
  const deleted = command('DEL k')
  await roundTrips()
  end()
  expect(await deleted).toBe(1)
})

test('a complete upload is stored although its client has left', async () => {
  const end = stallBarrier()
  await http('blob/set?key=f', 'content')()
  const moved = call('blob/move', { key: 'f', target: 'g' })
  await roundTrips()
  end()
  expect((await moved).status).toBe(200)
})

const UPLOAD = 'blob/set?key=file&overwrite=true'
const FORM = `--b\r\nContent-Disposition: form-data; name="blob"; filename="f"\r\n\r\n${LARGE.repeat(5)}\r\n--b--\r\n`
const UPLOADS = {
  body: http(UPLOAD, LARGE.repeat(5)),
  form: () =>
    sendAndLeave(requestOf(UPLOAD, FORM).replace('Host', 'Content-Type: multipart/form-data; boundary=b\r\nHost')),
}

/** Makes a change before the node has read an abandoned upload to its end. Resolves with whether the file exists afterward. */
async function existsAfter(upload: keyof typeof UPLOADS, change: () => Promise<unknown>): Promise<boolean> {
  const end = stallBarrier()
  const closed = UPLOADS[upload]()
  await roundTrips()
  clock.advance(1)
  await change()
  end()
  await closed
  return (await call('blob/move', { key: 'file', target: 'g' })).status !== 404
}

test.each([
  ['body', 'blob/delete', { key: 'file' }],
  ['body', 'blob/delete/range', { prefix: 'fi' }],
  ['body', 'blob/move', { key: 'file', target: 'moved' }],
  ['form', 'blob/delete', { key: 'file' }],
] as const)('an upload as a %s that the node had not read to its end does not undo %s', async (upload, route, body) => {
  await node.http.call('public', `/db/api/v1/${UPLOAD}`, { method: 'PUT', token, body: 'old' })
  expect(await existsAfter(upload, async () => expect((await call(route, body)).status).toBeLessThan(300))).toBe(false)
})

test.each(['body', 'form'] as const)("another tenant's change does not cancel an upload as a %s", async (upload) => {
  const other = await node.http.createKey()
  const remove = () => node.http.call('public', '/db/api/v1/blob/delete', { token: other, body: { key: 'file' } })
  await remove()
  expect(await existsAfter(upload, remove)).toBe(true)
})

// Changing a part of a string costs as much as the part, and clients still see a whole string. test/valkey compares the replies.
import { isPage, isPiece } from '../../../src/state/collection-records.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'
import { tenantIdOfKey, wholeRange } from '../../../src/storage/keyspace.ts'
import { entriesOf } from '../../../src/storage/ordered-store.ts'
import type { OrderedStore, StoreEntry } from '../../../src/storage/ordered-store.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'

const API = '/db/api/v1'
const KIB = 1024
const MIB = 1024 * KIB
const BITS = `for i = 1, 7000 do redis.call('SETBIT', 's', i * 1361, ARGV[1]) end return redis.call('BITCOUNT', 's')`
const APPENDS = `for i = 1, 10000 do redis.call('APPEND', 'log', ('x'):rep(200)) end return redis.call('STRLEN', 'log')`

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => void ({ node } = await startSteeredNode()))
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
})

const run = (lines: string) => client.sendAll(lines.split('; ').map((line) => line.split(' ')))
const machines = (): StateMachine[] => [node.http.state, node.http.cacheState.machine]
const caller = (key = token) => node.http.services.authenticator.authenticate(key)
async function call(path: string, body?: object): Promise<unknown> {
  const { text } = await node.http.call('public', API + path, { token, ...(body && { body: JSON.stringify(body) }) })
  return text === '' ? null : JSON.parse(text)
}

/** The bytes of the commands that `work` causes, and of the records that they read and write. */
async function costOf(work: () => Promise<unknown>) {
  const cost = { sent: 0, read: 0, written: 0 }
  const undos = machines().map((machine) => {
    const store: OrderedStore = machine.loaded.store
    const [apply, batch, get] = [machine.apply.bind(machine), store.batch.bind(store), store.get.bind(store)]
    machine.apply = (entries, ...more) => {
      for (const entry of entries) cost.sent += entry.kind === 'command' ? entry.data.length : 0
      return apply(entries, ...more)
    }
    store.batch = (ops, options) => {
      for (const op of ops) cost.written += op.key.length + (op.type === 'put' ? op.value.length : 0)
      return batch(ops, options)
    }
    store.get = (key) => {
      const value = get(key)
      cost.read += value?.length ?? 0
      return value
    }
    return () => {
      Reflect.deleteProperty(machine, 'apply')
      for (const name of ['batch', 'get']) Reflect.deleteProperty(store, name)
    }
  })
  await work().finally(() => undos.forEach((undo) => undo()))
  return cost
}

async function usedBytes(key = token): Promise<number> {
  const { diskBytes, memoryBytes } = node.http.state.reader.usage((await caller(key)).tenantId)
  return diskBytes + memoryBytes
}

async function pieceCount(): Promise<number> {
  const { tenantId } = await caller()
  let count = 0
  for (const { loaded } of machines())
    for await (const { key } of entriesOf(loaded.store, wholeRange()))
      count += Number(isPage(key) && tenantIdOfKey(key) === tenantId)
  return count
}

/** Stores a string whole, and changes it. */
async function inPieces(key: string): Promise<string> {
  await client.send('SET', key, 'a'.repeat(20_000))
  await run(`MULTI; SETBIT ${key} 6 1; EXEC`)
  return `c${'a'.repeat(19_999)}`
}

describe.each([
  { number: 0, route: '', space: 'value' as const },
  { number: 1, route: '/cache', space: 'cache' as const },
])('in database $number', ({ number, route, space }) => {
  beforeEach(() => client.send('SELECT', number))

  test.each([100 * KIB, 3 * MIB - KIB, 4 * MIB + KIB])('a change of %i bytes costs a few KiB', async (sizeBytes) => {
    const last = 8 * sizeBytes - 8
    await client.send('SET', 's', 'a'.repeat(sizeBytes))
    // The first change of a string cuts it, and that of a long one 64 KiB of it.
    await run(`BITFIELD s SET u8 0 98 SET u8 ${last} 98`)

    const script = (text: string) => () => client.send('EVAL', text, 0)
    const changes = [
      () => run('SETBIT s 4711 0'),
      () => run('APPEND s tail'),
      () => run('SETRANGE s 4094 four'),
      () => run(`BITFIELD s INCRBY u8 0 1 INCRBY u8 ${last} 1`),
      () => run('SETRANGE s 1 1; GETRANGE s 0 1; SETRANGE s 2 2'),
      () => run('MULTI; SETRANGE s 3 3; GETRANGE s 0 3; STRLEN s; EXEC'),
      script(`redis.call('APPEND', 's', '!') redis.call('PEXPIRE', 's', 1000000)`),
      () => run(`GETBIT s ${last}; STRLEN s; GETRANGE s -9 -1; BITCOUNT s 0 9; EXISTS s`),
    ]
    const isLong = sizeBytes > 3 * MIB
    for (const change of changes) {
      const { read, sent, written } = await costOf(change)
      expect(sent).toBeLessThan(isLong ? 10 * KIB : KIB)
      expect(written).toBeLessThan(12 * KIB)
      expect(read).toBeLessThan(isLong ? 300 * KIB : 32 * KIB)
    }

    const expected = `c123${'a'.repeat(584)}\`${'a'.repeat(3_505)}four${'a'.repeat(sizeBytes - 4_099)}ctail!`
    expect((await client.send('GET', 's')) === expected).toBe(true)
  })

  test('a script sends only the bits that it sets, and what it appends', async () => {
    await run('SETBIT s 9585057 0; SET log start')

    const bits = await costOf(async () => expect(await client.send('EVAL', BITS, 0, 1)).toBe(7_000))
    const appends = await costOf(async () => expect(await client.send('EVAL', APPENDS, 0)).toBe(2_000_005))

    expect(bits.sent).toBeLessThan(70_000)
    expect(appends.sent).toBeLessThan(2_100_000)
    expect(await client.send('EVAL', BITS, 0, 0)).toBe(0)
  })

  test('a job that is undone leaves nothing behind for the next one', async () => {
    const value = await inPieces('s')
    const refused = `redis.call('SETRANGE', 's', 0, 'no') redis.call('SETRANGE', 's', 500000000, 'x')`

    const replies = await client.sendAll([
      ['SETBIT', 's', 14, 1],
      ['EVAL', refused, 0],
      ['SETBIT', 's', 22, 1],
    ])

    expect(replies).toMatchObject([0, { message: expect.stringContaining('too large') }, 0])
    expect(await client.send('GET', 's')).toBe(`ccc${value.slice(3)}`)
  })

  test('HTTP and all commands see a value, which counts as much as a whole one', async () => {
    await run(`SET s ${'a'.repeat(20_000)}`)
    const wholeBytes = await usedBytes()
    const value = await inPieces('s')
    expect([await pieceCount(), await usedBytes()]).toEqual([5, wholeBytes])

    expect(await call(`${route}/get?key=s`)).toMatchObject({ data: value })
    const get = { op: 'get', space, key: 's' }
    const other = { op: 'get', space: space === 'cache' ? 'value' : 'cache', key: 'other' }
    for (const operations of [[get], [get, other], [get, { op: 'delete', space, key: 'other' }]])
      expect(JSON.stringify(await call('/batch', { operations }))).toContain(value)
    const compare = [{ op: 'value', space, key: 's', value }]
    expect(await call('/txn', { compare, then: [get] })).toMatchObject({ succeeded: true })
    const { cache, values } = node.http.services
    const request = { prefix: Buffer.alloc(0), after: null, limit: 500, reverse: false }
    const { records } = await (space === 'cache' ? cache : values).entries(await caller(), request, 'linearizable')
    expect(records.map((one) => [String(one.value), one.collection])).toEqual([[value, undefined]])

    expect(await run('MGET s s; TYPE s; GETEX s EX 1000')).toEqual([[value, value], 'string', value])
    expect(await client.line('INCR s')).toMatchObject({ message: expect.stringContaining('not an integer') })
    expect(await client.line('LPUSH s a')).toMatchObject({ message: expect.stringContaining('WRONGTYPE') })
    const expiresAtMs = await client.line('PEXPIRETIME s')
    expect(expiresAtMs).toBeGreaterThan(0)
    for (const line of ['RENAME s t', 'COPY t s', 'APPEND s x']) await client.line(line)
    expect(await run('GET s; GET t; PEXPIRETIME t')).toEqual([`${value}x`, value, expiresAtMs])
    expect(await client.send('EVAL', `redis.call('RENAME', 't', 's') return redis.call('GET', 's')`, 0)).toBe(value)
    expect([await pieceCount(), await usedBytes()]).toEqual([0, wholeBytes])

    await inPieces('s')
    await call(`${route}/cas`, { key: 's', old_value: value, new_value: 'short' })
    expect([await client.send('GET', 's'), await pieceCount()]).toEqual(['short', 0])
    await inPieces('s')
    expect(await call(`${route}/getdel`, { key: 's' })).toMatchObject({ data: value })
    await inPieces('s')
    await run('FLUSHDB')
    expect([await pieceCount(), await usedBytes()]).toEqual([0, 0])
  })

  test('a string that has lost a piece keeps the others if a job cannot rename it', async () => {
    await inPieces('s')
    const { tenantId } = await caller()
    const { store } = machines()[number]!.loaded
    const pieces: StoreEntry[] = []
    for await (const one of entriesOf(store, wholeRange()))
      if (isPiece(one.key) && tenantIdOfKey(one.key) === tenantId) pieces.push(one)
    const lost = pieces.at(-1)!
    await store.batch([{ type: 'del', key: lost.key }], { sync: false })
    try {
      await client.send('EVAL', `redis.pcall('RENAME', 's', 't')`, 0)

      expect(await run('GETRANGE s 0 2; EXISTS t')).toEqual(['caa', 0])
    } finally {
      await store.batch([{ type: 'put', ...lost }], { sync: false })
    }
  })

  test('at its quota, a string can change but not grow', async () => {
    await inPieces('s')
    const limitBytes = await usedBytes()
    await node.http.services.limits.set(token, { diskBytes: limitBytes, memoryBytes: limitBytes })

    for (const line of ['APPEND s x', 'SETBIT s 160000 1'])
      expect(await client.line(line)).toMatchObject({ message: expect.stringMatching(/^OOM/) })
    expect([await client.line('SETBIT s 14 1'), await client.line('SETRANGE s 19999 x')]).toEqual([0, 20_000])
  })

  test('a watcher that resumes gets each value, also of a string that is gone', async () => {
    const { watches } = node.http.services
    const value = await inPieces('s')
    const since = node.http.state.reader.revisionIn(space)
    for (const line of ['APPEND s 1', 'SETBIT s 14 1', 'RENAME s t', 'SETRANGE t 0 z', 'DEL t']) await client.line(line)

    const heard: unknown[] = []
    const admission = await watches.admit(await caller(), { space, prefixes: [Buffer.alloc(0)], since })
    const watch = admission.attach({
      send: ({ json }, onSent) => {
        heard.push(...(JSON.parse(String(json)) as { changes: unknown[] }).changes)
        setImmediate(onSent)
      },
      close: () => {},
    })
    await eventually('it has caught up', () => watch.caughtUpTo() ?? undefined)
    watch.close({ code: 1000, reason: 'left' })

    const rest = `${value.slice(2)}1`
    const change = (key: string, start: string) => ({ key, value: start + rest, expires_at: null })
    const gone = (key: string) => ({ key, value: null })
    expect(heard).toEqual([
      change('s', 'ca'),
      change('s', 'cc'),
      change('t', 'cc'),
      gone('s'),
      change('t', 'zc'),
      gone('t'),
    ])
  })

  test('a restored string can be changed', async () => {
    token = await node.http.createKey(`pieces${number}`)
    client = await node.connect(token)
    await client.send('SELECT', number)
    const value = await inPieces('s')
    const address = `http://127.0.0.1:${node.http.port('private')}${API}/cluster/backup`
    const body = Buffer.from(await (await fetch(address, { headers: { authorization: ROOT_KEY } })).arrayBuffer())

    const path = `${API}/admin/entity/restore?entity=pieces${number}&as=copy${number}`
    const answer = await node.http.call('private', path, { token: ROOT_KEY, method: 'PUT', body })
    const { key } = answer.json() as { key: string }

    expect(await usedBytes(key)).toBe(await usedBytes())
    client = await node.connect(key)
    expect(await run(`SELECT ${number}; APPEND s x; GET s`)).toEqual(['OK', 20_001, `${value}x`])
  })
})

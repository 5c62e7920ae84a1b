// What outlives a request holds only its own bytes. Each kind of request comes with large neighbors, and other requests use up Node's
// pool of buffers after it. So anything that still shares memory with one of them holds tens of kilobytes.
import { readFile, rm } from 'node:fs/promises'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { takesIdempotencyKey } from '../../../src/contract/route.ts'
import type { Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { EVENT_STREAM, HeapCluster } from './heap-cluster.ts'
import type { Tenant, Words } from './heap-cluster.ts'
import { signedToken, times } from './heap-workloads.ts'

const ROUNDS = 10
/** For all requests of a round, on both nodes together. A single one that holds a neighbor or a block of the pool needs more. */
const BUFFER_BYTES_MAX = 48 * 1024
const PADDING = '&'.repeat(60_000)
/** It has no effect in a URL. */
const URL_PADDING = PADDING.slice(0, 500)
const FILLER = 'x'.repeat(4_000)

/** Open connections and V8 refer to the latest requests. */
const LATEST_REQUESTS_MAX = 4

interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: readonly string[] } }
  readonly nodes: readonly number[]
  readonly strings: readonly string[]
}

let cluster: HeapCluster
let tenant: Tenant
let others: RedisClient[]
const called = new Set<string>()

beforeAll(async () => {
  cluster = await HeapCluster.create(2, 256, '', '5s')
  await cluster.start()
  others = await Promise.all(cluster.nodes.nodeIds.map((nodeId) => cluster.nodes.redisConnection(nodeId)))
  await others[0]?.send('SET', 'filler', FILLER)
  tenant = await cluster.tenant()
})
afterAll(async () => {
  for (const client of others) client.close()
  await cluster.destroy()
})

const usePool = () => Promise.all(others.map((client) => client.send('MGET', ...times(17, () => 'filler'))))

/** Alternates between the leader and a follower. */
const nodeAt = (round: number): string => `node${round % 2}`

async function overHttp(round: number, name: string, body: unknown, token = tenant.token, query = '') {
  const route: Route | undefined = ROUTES.find((one) => one.name === name)
  const answer = await cluster.nodes.call(nodeAt(round), `${route?.path}?${query}${URL_PADDING}`, {
    token,
    body,
    private: route?.listener === 'private',
    headers: route && takesIdempotencyKey(route) ? { 'Idempotency-Key': newIdempotencyKey(Date.now()) } : {},
  })
  if (answer.status >= 300) throw new Error(`${name}: ${answer.text}`)
  called.add(name)
  await usePool()
  return (answer.text.startsWith('{') ? answer.json() : {}) as Readonly<Record<string, string>>
}

/** Each line has its own tenant, because only the latest reply to a tenant is kept. */
const overRedis = (lines: (name: string) => readonly (readonly Words[])[], database = 0) => {
  const tokens: string[] = []
  return async (round: number, name: string): Promise<void> => {
    for (const [at, commands] of lines(name).entries()) {
      const token = (tokens[at] ??= await cluster.nodes.createKey())
      const client = await cluster.redis(nodeAt(round), token)
      const replies = await client.sendAll([['SELECT', database], ['ECHO', PADDING], ...commands])
      expect(replies.filter((reply) => reply instanceof Error)).toEqual([])
      await usePool()
    }
  }
}

const collections = (key: string): Words[][] => [
  [
    ['SET', key, key, 'EX', 600],
    ['INCR', `n${key}`],
    ['APPEND', key, key],
    ['RENAME', key, `r${key}`],
  ],
  [
    ['HSET', `h${key}`, key, key],
    ['HEXPIRE', `h${key}`, 600, 'FIELDS', 1, key],
  ],
  [
    ['LPUSH', `l${key}`, key],
    ['SADD', `s${key}`, key],
    ['ZADD', `z${key}`, 1, key],
    ['XADD', `x${key}`, '*', key, 1],
  ],
  [['WATCH', key], ['MULTI'], ['HSET', `m${key}`, key, key], ['PUBLISH', key, key], ['EXEC']],
]

const KINDS: Readonly<Record<string, (round: number, name: string) => Promise<unknown>>> = {
  'Redis writes of values': overRedis(collections),
  'Redis writes to the cache': overRedis(collections, 1),
  'scripts and cursors': overRedis((key) => [
    [['SCRIPT', 'LOAD', `return '${key}'`]],
    [['EVAL', `-- ${key}\nreturn redis.call('INCR', KEYS[1])`, 1, key]],
    [
      ['MSET', key, 1, `${key}2`, 1],
      ['SCAN', 0, 'MATCH', `${key}*`, 'COUNT', 1],
    ],
  ]),
  'what open connections hold': overRedis((key) => [
    [
      ['CLIENT', 'SETNAME', key],
      ['CLIENT', 'SETINFO', 'LIB-NAME', key],
      ['SUBSCRIBE', key],
      ['PSUBSCRIBE', key],
    ],
    [
      ['HELLO', 3],
      ['CLIENT', 'TRACKING', 'ON'],
      ['GET', key],
    ],
    [
      ['HELLO', 3],
      ['CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', key],
    ],
    [['WATCH', key]],
    [['MULTI'], ['SET', key, key]],
  ]),
  // They have no neighbors, because their requests are still in progress.
  'commands that block': async (round, key) => {
    const observer = await cluster.redis(nodeAt(round), tenant.token)
    for (const [database, line] of [
      [0, `XREAD BLOCK 0 STREAMS ${key} $`],
      [2, `BLPOP ${key} 0`],
    ] as const) {
      const client = await cluster.redis(nodeAt(round), tenant.token)
      await client.send('SELECT', database)
      const id = Number(await client.send('CLIENT', 'ID'))
      void client.line(line)
      await eventually('it blocks', async () => {
        const list = await observer.send('CLIENT', 'LIST', 'ID', id)
        return (typeof list === 'string' && list.includes(' flags=b')) || undefined
      })
      await usePool()
    }
  },
  'watches and live views': async (_round, key) => {
    const live = (...words: string[]) => `/redis/live?command=${encodeURIComponent(JSON.stringify(words))}`
    for (const target of [`/watch?prefix=${key}`, live('HGETALL', key), live('XREAD', 'STREAMS', key, '$')]) {
      await tenant.ask(1, () => tenant.request(target, undefined, EVENT_STREAM))
      await usePool()
    }
  },
  'HTTP writes': async (round, key) => {
    for (const noun of ['value', 'cache']) {
      await overHttp(round, `${noun}.set`, { key, value: key, ttl_ms: 600_000 })
      await overHttp(round, `${noun}.cas`, { key, old_value: key, new_value: '1' })
      await overHttp(round, `${noun}.expire`, { key, ttl_ms: 500_000 })
      await overHttp(round, `${noun}.setnx`, { key: `new${key}`, value: key })
      await overHttp(round, `${noun}.getdel`, { key: `new${key}` })
      await overHttp(round, `${noun}.delete`, { key: `new${key}` })
      await overHttp(round, `${noun}.deleteRange`, { prefix: `new${key}` })
    }
    const operations = ['value', 'cache'].map((space) => ({ op: 'set', space, key: `both${key}`, value: key }))
    await overHttp(round, 'value.bump', { key, value: '1' })
    await overHttp(round, 'batch', { operations })
    await overHttp(round, 'txn', { then: operations })
    await overHttp(round, 'event.publish', { topic: key, data: key })
    await overHttp(round, 'event.shake', {})
    await overHttp(round, 'redis.command', ['LPUSH', `list${key}`, key])
    await overHttp(round, 'redis.transaction', [['LPOP', `list${key}`]])
    await overHttp(round, 'value.get', { key }, signedToken(tenant, round))
  },
  files: async (round, key) => {
    await overHttp(round, 'blob.set', key, tenant.token, `key=${key}`)
    await overHttp(round, 'blob.copy', { key, target: `copy${key}` })
    await overHttp(round, 'blob.move', { key: `copy${key}`, target: `moved${key}` })
    await overHttp(round, 'blob.delete', { key: `moved${key}` })
    await overHttp(round, 'blob.deleteRange', { prefix: `moved${key}` })
    for (const upload of [key, `open${key}`])
      await overHttp(
        round,
        'blob.append',
        key,
        tenant.token,
        `key=parts${key}&upload=${upload}&offset=0&size=${JSON.stringify(key).length}`,
      )
    await overHttp(round, 'blob.commit', { key: `parts${key}`, upload: key })
  },
  'tenants and API keys': async (round, name) => {
    const asRoot = (route: string, body: object) => overHttp(round, route, body, cluster.nodes.rootKey)
    const { key = '' } = await asRoot('admin.api.create', { key_name: name })
    await asRoot('admin.limits.set', { api_key: key, limits: { bytes_on_disk: 1_000_000 } })
    await overHttp(round, 'settings.set', { cache_databases: [0] }, key)
    const { alias } = await overHttp(round, 'alias.set', {}, key)
    await overHttp(round, 'alias.delete', { alias }, key)
    const { id } = await overHttp(round, 'key.create', { name, permissions: ['read'], key_prefixes: [name] }, key)
    const rotated = await overHttp(round, 'key.rotate', { key: id, overlap_ms: 600_000 }, key)
    await overHttp(round, 'key.delete', { key: rotated['id'] }, key)
    await asRoot('admin.api.ensure', { key_name: `declared${name}` })
    await asRoot('admin.api.rotate', { tenant: `declared${name}` })
    for (const one of [name, `gone${name}`]) await asRoot('admin.operator.create', { name: one, role: 'viewer' })
    await asRoot('admin.operator.revoke', { key: `gone${name}` })
    await asRoot(
      'admin.api.delete',
      await asRoot('admin.api.create', { key_name: name }).then((one) => ({ key: one['key'] })),
    )
  },
}

test.each(Object.entries(KINDS))('%s', async (_, send) => {
  const sendRounds = async (start: number, count: number) => {
    // V8 copies shorter parts of a string.
    for (let round = start; round < start + count; round += 1) await send(round, `a-name-of-round-${round}`)
  }
  const measure = async () => {
    const all = await Promise.all(cluster.nodes.nodeIds.map((nodeId) => cluster.memory(nodeId)))
    return all.reduce((sum, { arrayBuffers }) => sum + arrayBuffers, 0)
  }
  await sendRounds(0, 2)
  const beforeBytes = await measure()
  await sendRounds(2, ROUNDS)
  // Work in the background, such as the purge of a deleted tenant, has buffers until it ends.
  await eventually('little is kept', async () => {
    const keptBytes = ((await measure()) - beforeBytes) / ROUNDS
    expect(keptBytes).toBeLessThan(BUFFER_BYTES_MAX)
    return true
  })
})

test('no string holds the request that it is a part of', async () => {
  for (const nodeId of cluster.nodes.nodeIds) {
    cluster.nodes.process(nodeId)?.kill('SIGURG')
    const file = await eventually(
      'the snapshot is written',
      () => /^snapshot (.+)\n/m.exec(cluster.nodes.output(nodeId))?.[1],
    )
    const { nodes, snapshot, strings } = JSON.parse(await readFile(file, 'utf8')) as HeapSnapshot
    await rm(file)
    const fields = snapshot.meta.node_fields
    const padded = times(nodes.length / fields.length, (at) => nodes[at * fields.length + fields.indexOf('name')] ?? 0)
      .map((at) => strings[at] ?? '')
      .filter((start) => start.includes(URL_PADDING))
    expect(padded.map((start) => start.slice(0, 100)).slice(LATEST_REQUESTS_MAX)).toEqual([])
  }
})

test('no route that writes is missing', () => {
  const writes = ROUTES.filter(takesIdempotencyKey).map(({ name }) => name)
  // Its body is a backup, and it only keeps what the other routes keep.
  expect(writes.filter((name) => !called.has(name))).toEqual(['admin.entity.restore'])
})

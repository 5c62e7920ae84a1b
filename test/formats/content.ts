// The content of the data in this directory. It is read with plain HTTP requests, which every release understands.
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { connect } from '../../src/client/client.ts'
import { RedisClient } from '../../src/client/redis-client.ts'
import { sessionHeaders } from '../support/connections/console-session.ts'
import { eventually } from '../support/eventually.ts'
import { MEMBERS } from '../support/large-collections.ts'
import type { ProcessCluster } from '../support/nodes/process-cluster.ts'

const API = '/db/api/v1'
const NINE_YEARS_MS = 9 * 365 * 24 * 60 * 60 * 1000
const TOPICS = ['orders.new', 'orders.paid', 'ünïcode']
const DATABASES = [0, 1, 2, 15]
const CACHE_DATABASES = [1, 15]
/** A small collection fits into one record, and a large one has pages. */
const SIZES = Object.entries({ small: ['a', 'b', 'c'], large: MEMBERS.slice(0, 60).map((one) => one.slice(-150)) })

const COLLECTION_WRITES = SIZES.flatMap(([size, members]) => [
  ...members.flatMap((member, at) => [
    `RPUSH ${size}:list ${member}`,
    `HSET ${size}:hash ${at} ${member}`,
    `SADD ${size}:set ${member}`,
    `ZADD ${size}:zset ${1.5 - at} ${member}`,
    `XADD ${size}:stream ${at}-1 field ${member}`,
  ]),
  `LPOP ${size}:list`,
  `PEXPIRE ${size}:hash ${NINE_YEARS_MS}`,
  `XGROUP CREATE ${size}:stream group 0`,
  `XREADGROUP GROUP group consumer COUNT 2 STREAMS ${size}:stream >`,
  `XACK ${size}:stream group 0-1`,
  `XDEL ${size}:stream 2-1`,
])

const COLLECTION_READS = SIZES.flatMap(([size, members]) => [
  `LRANGE ${size}:list 0 -1`,
  `HGETALL ${size}:hash`,
  `PEXPIRETIME ${size}:hash`,
  `SMEMBERS ${size}:set`,
  `ZRANGE ${size}:zset 0 -1 WITHSCORES`,
  `ZSCORE ${size}:zset ${members[1]}`,
  `XRANGE ${size}:stream - +`,
  `XINFO GROUPS ${size}:stream`,
  `XPENDING ${size}:stream group`,
])

/** The key of a declared tenant, and the one that it has replaced. That one is not read, because its overlap ends. */
const CHOSEN_KEY = hash('sha256', 'chosen')
const REPLACED_KEY = hash('sha256', 'replaced')
const OVERLAP_MS = 60 * 60 * 1000
const LARGE_COUNT = 4_200
const LONG_BYTES = 3_300_000

const LARGE_WRITES = [
  ['CONFIG', 'SET', 'notify-keyspace-events', 'KEA'],
  ['SET', 'noticed', 'text'],
  ['APPEND', 'noticed', '-more'],
  ['HSET', 'ordered', 'z', '1', 'a', '2'],
  ['PFADD', 'visitors', 'a', 'b', 'c'],
  ['GEOADD', 'places', '13.4', '52.5', 'Berlin'],
  ['EVAL', `for i = 1, ${LARGE_COUNT} do redis.call('INCR', i) end`, '0'],
  // The length of the pattern does not divide that of a piece, so neighboring pieces differ.
  ['SET', 'long', Buffer.alloc(LONG_BYTES, 'a long value ')],
  ['APPEND', 'long', 'with an end'],
  ['SET', 'pieces', Buffer.alloc(20_000, 'in pieces ')],
  ['SETBIT', 'pieces', '40001', '0'],
  ['APPEND', 'pieces', 'with an end'],
  ['RPUSH', 'wide', Buffer.alloc(100_000, 'a long member ')],
  ['HSETEX', 'timed', 'PX', `${NINE_YEARS_MS}`, 'FIELDS', '2', 'z', '1', 'a', '2'],
  ['PEXPIRE', 'timed', `${2 * NINE_YEARS_MS}`],
  ['EVAL', `for i = 1, 200 do redis.call('HSETEX', 'mixed', 'PX', ${NINE_YEARS_MS} + i, 'FIELDS', 1, i, i) end`, '0'],
  ['HPERSIST', 'mixed', 'FIELDS', '1', '100'],
]

const LARGE_READS = [
  'CONFIG GET notify-keyspace-events',
  'DBSIZE',
  'GET noticed',
  'HGETALL ordered',
  'PFCOUNT visitors',
  'GEOHASH places Berlin',
  `MGET 1 ${LARGE_COUNT / 2} ${LARGE_COUNT}`,
  'GET long',
  'GET pieces',
  'LRANGE wide 0 -1',
  'HGETALL timed',
  'PEXPIRETIME timed',
  'HPEXPIRETIME timed FIELDS 2 a z',
  'HGETALL mixed',
  'HPEXPIRETIME mixed FIELDS 3 1 100 200',
]

/** A request and its response from the release that wrote the data. Later releases must give the same response. */
export interface Reading {
  readonly target: string
  readonly isPrivate: boolean
  readonly token: string
  readonly body?: readonly (readonly string[])[]
  readonly response: unknown
}

class Caller {
  readonly #cluster: ProcessCluster
  readonly #token: string
  #requestCount = 0

  constructor(cluster: ProcessCluster, token: string) {
    this.#cluster = cluster
    this.#token = token
  }

  /** Sends each request to the next node. Returns undefined if the release does not have the route. */
  async send(target: string, body: object, isPrivate = false): Promise<unknown> {
    const nodeId = this.#cluster.nodeIds[this.#requestCount++ % this.#cluster.nodeIds.length] ?? ''
    const options = { method: 'POST', body, token: this.#token, private: isPrivate }
    const answer = await this.#cluster.call(nodeId, API + target, options)
    if (answer.status === 404) return undefined
    if (answer.status !== 200) throw new Error(`${target} returned ${answer.status}: ${answer.text}`)
    return answer.text === '' ? null : answer.json()
  }
}

async function writeData(caller: Caller): Promise<void> {
  await caller.send('/set', { key: 'text', value: 'a value' })
  await caller.send('/set', { key: 'ünï/cöde €', value: '' })
  await caller.send('/set', { key: 'long', value: 'long '.repeat(1_000) })
  await caller.send('/set', { key: 'expiring', value: 'in nine years', ttl_ms: NINE_YEARS_MS })
  await caller.send('/set', { key: 'expired', value: 'soon', ttl_ms: 1 })
  await caller.send('/set', { key: 'persisted', value: 'forever', ttl_ms: NINE_YEARS_MS })
  await caller.send('/expire', { key: 'persisted', ttl_ms: null })
  await caller.send('/expire', { key: 'text', ttl_ms: NINE_YEARS_MS })
  await caller.send('/set', { key: 'deleted', value: 'soon' })
  await caller.send('/delete', { key: 'deleted' })
  await caller.send('/bump', { key: 'counter', value: '41' })
  await caller.send('/bump', { key: 'counter', value: '1' })
  await caller.send('/cache/set', { key: 'entry', value: 'cached', ttl_ms: NINE_YEARS_MS })
  await caller.send('/cache/set', { key: 'expired', value: 'soon', ttl_ms: 1 })
  await caller.send('/cache/bump', { key: 'hits', value: '7' })
  await caller.send('/batch', {
    operations: [
      { op: 'bump', key: 'counter', value: '1' },
      { op: 'set', key: 'batched', value: 'a batch', ttl_ms: NINE_YEARS_MS },
      { op: 'set', space: 'cache', key: 'batched', value: 'a batch' },
    ],
  })
  await caller.send('/txn', {
    compare: [{ op: 'exists', key: 'text' }],
    then: [{ op: 'set', key: 'txn', value: 'a transaction' }],
  })
  for (const [at, topic] of TOPICS.entries()) {
    await caller.send('/events', { topic, data: { at, list: [1, null, 'x'] } })
  }
}

const MOVED_FILE = '/blob/get?key=files/moved.txt'

/** Newer releases have these, older ones do not. */
async function writeFile(cluster: ProcessCluster, token: string): Promise<void> {
  const answer = await fetch(`${cluster.publicUrl('node0')}${API}/blob/set?key=files/a.txt`, {
    method: 'POST',
    headers: { authorization: token, 'content-type': 'text/plain' },
    body: 'the content of a file',
  })
  if (answer.status !== 200 && answer.status !== 404) throw new Error(`the upload returned ${answer.status}`)
  const tenant = new Caller(cluster, token)
  await tenant.send('/blob/copy', { key: 'files/a.txt', target: 'files/b.txt', content_disposition: 'attachment' })
  await tenant.send('/blob/move', { key: 'files/b.txt', target: 'files/moved.txt' })
}

/** Redis commands have their own kinds of log entries. Scripts and changes to collections also leave receipts of the executor. */
async function writeWithRedis(cluster: ProcessCluster, token: string): Promise<void> {
  const lines = [
    `SET redis:text first PX ${NINE_YEARS_MS}`,
    'APPEND redis:text -second',
    'SETRANGE redis:text 2 RST',
    'INCRBYFLOAT redis:number 1.5',
    'COPY redis:text redis:copy',
    'RENAME redis:copy redis:renamed',
    'MSETNX redis:one 1 redis:two 2',
    'WATCH redis:one',
    'MULTI',
    'INCR redis:one',
    'GETDEL redis:two',
    'EXEC',
    'SETBIT redis:bits 9 1',
    'MULTI',
    ...COLLECTION_WRITES,
    'EXEC',
  ]
  const script = ['EVAL', "redis.call('SET', KEYS[1], string.char(0, 255, 254))", '1', 'redis:bytes']
  for (const database of DATABASES) {
    const { redisPort } = cluster.node(cluster.nodeIds[database % cluster.nodeIds.length] ?? '')
    const url = `redis://${cluster.layout.host}:${redisPort}/${database}`
    const client = await RedisClient.connect(url, token, new AbortController().signal)
    await client.ask([
      ...lines.map((line) => line.split(' ')),
      script,
      ['SET', Buffer.from([0, 255]), `in ${database}`],
    ])
    client.close()
  }
}

/** A declared tenant with all settings, large commits, long values and TTLs of hash fields, in a durable database and in the cache. */
async function writeDeclared(cluster: ProcessCluster, root: Caller): Promise<void> {
  const settings = { key_name: 'declared', cache_databases: [1], flush_protection: true, key_overlap_ms: OVERLAP_MS }
  for (const key of [REPLACED_KEY, CHOSEN_KEY])
    await root.send('/admin/api/ensure', { ...settings, api_key: key }, true)
  for (const database of [0, 1]) {
    const url = `redis://${cluster.layout.host}:${cluster.node('node0').redisPort}/${database}`
    const client = await RedisClient.connect(url, REPLACED_KEY, new AbortController().signal)
    for (const command of LARGE_WRITES) await client.ask([command])
    client.close()
  }
}

/** Writes the data of root, and of a tenant with limits, an alias and, if possible, a key with limited permissions. Returns all tokens, with an operator key first. */
export async function writeContent(cluster: ProcessCluster): Promise<readonly string[]> {
  const root = new Caller(cluster, cluster.rootKey)
  await writeData(root)
  await writeFile(cluster, cluster.rootKey)
  const token = await cluster.createKey('sample')
  const tenant = new Caller(cluster, token)
  const limits = { bytes_on_disk: 50_000_000, bytes_in_memory: 10_000_000, subscribers: 7 }
  await root.send('/admin/limits/set', { api_key: token, limits }, true)
  await writeData(tenant)
  await writeFile(cluster, token)
  await tenant.send('/settings/set', { cache_databases: CACHE_DATABASES })
  await writeWithRedis(cluster, token)
  const { alias } = (await tenant.send('/alias/set', {})) as { alias: string }
  const { alias: deleted } = (await tenant.send('/alias/set', {})) as { alias: string }
  await tenant.send('/alias/delete', { alias: deleted })
  await new Caller(cluster, alias).send('/set', { key: 'by-alias', value: 'written with an alias' })
  const rights = { permissions: ['read'], spaces: ['value', 'blob'], key_prefixes: ['files/', 'te'] }
  const reader = (await tenant.send('/keys/create', { name: 'reader', ...rights })) as { key: string } | undefined
  const uploads = { permissions: ['write'], spaces: ['blob'], max_upload_bytes: 1_000, upload_types: ['image/*'] }
  await tenant.send('/keys/create', { name: 'two-rules', allow: [rights, uploads] })
  await root.send('/admin/api/delete', { key: await cluster.createKey('deleted') }, true)
  await eventually('the data of the deleted entity is removed', async () => {
    const { entities } = (await root.send('/admin/insight/entities', {}, true)) as { entities: readonly unknown[] }
    return entities.length === 1 ? true : undefined
  })
  await writeDeclared(cluster, root)
  const operator = (await root.send('/admin/operators/create', { name: 'ann', role: 'admin' }, true)) as { key: string }
  await root.send('/admin/api/renew-secret', {}, true)
  const rotation = { tenant: await cluster.createKey('rotated'), overlap_ms: 0 }
  const rotated = (await root.send('/admin/api/rotate', rotation, true)) as { key: string }
  await new Caller(cluster, rotated.key).send('/set', { key: 'text', value: 'written with a rotated key' })
  return [operator.key, cluster.rootKey, token, rotated.key, alias, ...(reader === undefined ? [] : [reader.key])]
}

/** A tenant that an admin has created. Waits up to ten seconds, until the leader has noted who that was. */
export async function writeAsAdmin(cluster: ProcessCluster, [operator = '']: readonly string[]): Promise<void> {
  await new Caller(cluster, operator).send('/admin/api/ensure', { key_name: 'by-admin' }, true)
  const search = ['-rqE', ' created [0-9]{13}', cluster.dataOf('node0', 'log')]
  await eventually('the log has the note', () => spawnSync('grep', search).status === 0 || undefined)
}

/** Audit records of what a signed token has done, and root in the console. */
export async function writeAsOthers(cluster: ProcessCluster, [, , tenant = '']: readonly string[]): Promise<void> {
  const insi = connect(cluster.publicUrl('node0'), tenant)
  const signed = await insi.keys.createToken({ permissions: ['read', 'write'], allKeys: true })
  insi.close()
  const session = await cluster.call('node0', `${API}/console/session`, { body: {}, private: true })
  const shown = await cluster.call('node0', `${API}/admin/insight/entity`, {
    body: { root_api_key: tenant },
    private: true,
  })
  const { authorization, cookie } = await sessionHeaders(
    (path, { cookie: sent = '' }) =>
      cluster.call('node0', path, { token: 'session', headers: { cookie: sent }, private: true }),
    session.headers['set-cookie'],
    (JSON.parse(shown.text) as { entity: { data_scope_uuid: string } }).entity.data_scope_uuid,
  )
  for (const sender of [{ token: signed }, { token: authorization, headers: { cookie }, private: true }]) {
    await new Caller(cluster, tenant).send('/set', { key: 'audited', value: 'soon deleted' })
    const answer = await cluster.call('node0', `${API}/delete/range`, { ...sender, body: { prefix: 'audited' } })
    if (answer.status !== 200) throw new Error(`the deletion returned ${answer.status}: ${answer.text}`)
  }
}

/** Everything that can be read with these tokens. */
export async function readContent(cluster: ProcessCluster, tokens: readonly string[]): Promise<Reading[]> {
  const [operator = '', root = '', tenant = '', ...others] = tokens
  const asked: Omit<Reading, 'response'>[] = []
  const ask = (token: string, ...targets: string[]): void => {
    for (const target of targets) asked.push({ target, token, isPrivate: target.startsWith('/admin') })
  }
  for (const token of [root, tenant]) {
    ask(token, '/iterate/entries?limit=1000', '/cache/iterate/entries?limit=1000', '/count', '/cache/count', '/limits')
    ask(token, '/blob/iterate/prefix', '/blob/get?key=files/a.txt', '/events/subscribe?topic=%3E&since=0')
  }
  ask(tenant, '/alias/list', '/keys/list', '/settings', MOVED_FILE)
  for (const database of DATABASES) {
    ask(
      tenant,
      `${CACHE_DATABASES.includes(database) ? '/cache' : ''}/iterate/entries?limit=1000&db=${database}&key_encoding=escaped`,
    )
    const body = [`SELECT ${database}`, ...COLLECTION_READS].map((line) => line.split(' '))
    asked.push({ target: '/pipeline', token: tenant, isPrivate: false, body })
  }
  ask(CHOSEN_KEY, '/settings', '/limits')
  for (const database of [0, 1]) {
    const body = [`SELECT ${database}`, ...LARGE_READS].map((line) => line.split(' '))
    asked.push({ target: '/pipeline', token: CHOSEN_KEY, isPrivate: false, body })
  }
  for (const token of others) ask(token, '/get?key=text&meta=1')
  ask(
    root,
    '/admin/insight/entities',
    '/admin/audit?entity=sample',
    '/admin/audit?action=cluster.compact',
    '/admin/operators/list',
  )
  ask(operator, '/admin/insight/entities')
  const readings: Reading[] = []
  for (const one of asked) {
    const response = await read(cluster, one)
    if (response !== undefined) readings.push({ ...one, response })
  }
  return readings
}

/** Returns undefined if the release does not have the route. */
export async function read(
  cluster: ProcessCluster,
  { body, isPrivate, target, token }: Omit<Reading, 'response'>,
): Promise<unknown> {
  if (target.startsWith('/events')) return readEvents(cluster, target, token)
  if (body !== undefined) return readWithRedis(cluster, target, { body, token })
  const answer = await cluster.call('node0', API + target, { token, private: isPrivate })
  if (answer.status === 404) return undefined
  if (answer.status !== 200) throw new Error(`${target} returned ${answer.status}: ${answer.text}`)
  if (target === MOVED_FILE) return [answer.headers['content-disposition'], answer.text]
  if (target.startsWith('/blob/get')) return answer.text
  return JSON.parse(answer.text, (name, value: unknown) => (CHANGING.has(name) ? undefined : value))
}

/** Long replies are recorded as hashes. The text of an error may change. */
async function readWithRedis(
  cluster: ProcessCluster,
  target: string,
  options: { body: object; token: string },
): Promise<unknown> {
  const replies = (await cluster.call('node0', target, options)).json() as readonly { result?: unknown }[]
  return replies
    .map(({ result = 'error' }) => JSON.stringify(result))
    .map((text) => (text.length > 200 ? hash('sha256', text) : text))
}

/** These depend on when they are read. */
const CHANGING = new Set(['as_of', 'ttl_ms', 'events_emitted', 'last_used_at'])

async function readEvents(cluster: ProcessCluster, target: string, token: string): Promise<unknown> {
  const stop = new AbortController()
  const answer = await fetch(cluster.publicUrl('node0') + API + target, {
    headers: { authorization: token, accept: 'text/event-stream' },
    signal: stop.signal,
  })
  if (answer.body === null) throw new Error(`${target} returned ${answer.status} without a body`)
  let text = ''
  for await (const chunk of answer.body.pipeThrough(new TextDecoderStream())) {
    text += chunk
    const frames = Array.from(text.matchAll(/^data: ?(.*)\n/gm), ([, data = '']) => JSON.parse(data) as object)
    // After a restore, another frame says that events may be missing.
    const events = frames.filter((frame) => 'topic' in frame)
    if (events.length === TOPICS.length) {
      stop.abort()
      // Earlier releases do not send this field.
      return events.map((event) => Object.fromEntries(Object.entries(event).filter(([name]) => name !== 'plain_topic')))
    }
  }
  throw new Error(`${target} ended after ${text}`)
}

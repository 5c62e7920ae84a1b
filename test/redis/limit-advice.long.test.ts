// A refusal names the limit, its size and how to raise it: to the client, in the log, and among the problems of the node.
import net from 'node:net'
import { SignJWT } from 'jose'
import { connect } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { RecordingLog } from '../support/memory/recording-log.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import type { HttpNodeOptions } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const LARGE = 'x'.repeat(2_000)

let node: RedisNode
let log: RecordingLog

/** Resolves with the key of a tenant that `tenant ensure` has created. */
async function start(options: HttpNodeOptions = {}, limits: object = { diskBytes: 1_024 }): Promise<string> {
  node = await RedisNode.start({ ...options, log: (log = new RecordingLog()) })
  const [publicUrl = '', privateUrl = ''] = (['public', 'private'] as const).map(
    (one) => `http://127.0.0.1:${node.http.port(one)}`,
  )
  const root = connect({ publicUrl, privateUrl }, ROOT_KEY)
  return (await root.entities.ensure('wiki', { limits }).finally(() => root.close())).key
}
afterEach(() => node.stop())

const redisError = async (key: string, ...args: string[]): Promise<string> =>
  ((await (await node.connect(key)).send(...args)) as Error).message
const post = async (token: string, path: string, body: object): Promise<unknown> =>
  (await node.http.call('public', `/db/api/v1/${path}`, { token, body })).json()
const containing = (text: string) => expect.stringContaining(text) as string

test.each([
  [false, 'To raise it, run `insic tenant ensure wiki --disk BYTES --no-keys`.'],
  [true, 'To raise it, set the chart value `tenants.wiki.limits.disk`.'],
])('a quota, with Kubernetes: %s', async (isInKubernetes, advice) => {
  const key = await start({ services: { isInKubernetes } })
  const explanation = `Tenant "wiki" would exceed the disk quota (1 KiB). ${advice} \`insic tenant limits --report\` shows the usage.`
  expect(await redisError(key, 'SET', 'a', LARGE)).toBe(
    `OOM command not allowed: Disk usage limit exceeded. ${explanation}`,
  )
  const set = { key: 'a', value: LARGE }
  const refused = { message: 'Disk usage limit exceeded', hint: containing(explanation) }
  expect(await post(key, 'set', set)).toMatchObject(refused)
  expect(await post(key, 'batch', { operations: [{ op: 'set', ...set }] })).toMatchObject({ results: [refused] })
  expect(log.lines.filter(({ message }) => message.includes('disk quota'))).toMatchObject([
    { fields: { entity: 'wiki', limit: '1 KiB', hint: advice } },
  ])
  expect(node.http.services.refusals.problems()).toMatchObject([
    { text: 'requests of wiki were refused, because they would have exceeded the disk quota (1 KiB)', cure: advice },
  ])
})

test('a quota is not shown to those who cannot ask for it', async () => {
  const key = await start()
  const token = await new SignJWT({
    permissions: ['read', 'write', 'publish', 'subscribe'],
    all_keys: true,
    topics: ['>'],
  })
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(new TextEncoder().encode(key))
  const writer = (await post(key, 'keys/create', { name: 'app', permissions: ['write'] })) as { key: string }
  for (const [one, end] of [
    [token, /\. The disk quota would be exceeded\.$/],
    [writer.key, /the disk quota \(1 KiB\)\./],
  ] as const) {
    expect(await redisError(one, 'SET', 'a', LARGE)).toMatch(end)
    expect(await post(one, 'set', { key: 'a', value: LARGE })).toMatchObject({
      hint: expect.stringMatching(end) as string,
    })
  }
  expect(await redisError(writer.key, 'SET', 'k'.repeat(40_000), 'v')).toContain('(32 KiB). It cannot be raised.')
})

test('a client that has not logged in learns nothing about the node', async () => {
  await start({ services: { isInKubernetes: true } })
  const { refusals } = node.http.services
  expect(refusals.explained('Refused', null, 'nodeMemory')).toBe('Refused. The memory of the node has been reached.')
})

test('a tenant is not blamed for a limit of the whole cluster', async () => {
  const key = await start()
  const { authenticator, refusals } = node.http.services
  const caller = await authenticator.authenticate(key)
  expect(refusals.explained('Refused', caller, 'disks')).toContain('Refused. The capacity of the disks (')
  refusals.note(caller, 'disks', 'set')
  expect(refusals.problems()).toMatchObject([
    { text: containing('wiki were refused, because of the capacity of the disks') },
  ])
})

test('a limit that has shrunk is blamed on the memory of the node', async () => {
  const key = await start({ services: { processMemory: { bytesMax: 2 ** 31, usedBytes: () => 0.85 * 2 ** 31 } } }, {})
  const { memory, nodeMemory, refusals } = node.http.services
  nodeMemory.start()
  await eventually('the limit has shrunk', () => memory.unread.allowedBytes < memory.unread.totalBytesMax || undefined)
  const client = await node.connect(key)
  await client.send('SETRANGE', 'a', 20_000_000, 'x')
  client.socket.pause().write('GET a\r\n')
  await eventually('the client is disconnected', () => refusals.recent[0])
  expect(refusals.problems()).toMatchObject([
    { text: containing('the memory of the node (2 GiB)'), cure: containing('more memory') },
  ])
})

test('while a limit has only shrunk, a client that reads gets its large reply', async () => {
  const client = await start({}, {}).then((key) => node.connect(key))
  const { memory, refusals } = node.http.services
  await client.send('SETRANGE', 'a', 20_000_000, 'x')
  memory.unread.allowOnly(0)
  expect(((await client.send('GET', 'a')) as string).length).toBe(20_000_001)
  expect(refusals.recent).toEqual([])
  await eventually('nothing is held', () => memory.unread.totalBytes === 0 || undefined)
})

test('a tenant that `tenant ensure` would not find gets another command', async () => {
  await start({ config: 'entityDefaults: { disk: 1KiB }' })
  expect(await redisError(await node.http.createKey('a\r\n+b'), 'SET', 'a', LARGE)).toContain(
    String.raw`Tenant "a\r\n+b" would exceed the disk quota (1 KiB). To raise it, run ` +
      '`insic --root tenant set-limits KEY',
  )
})

test.each([
  [false, 'set `limits.valueSizeMax` in cluster.yaml.'],
  [true, 'set the chart value `config.limits.valueSizeMax`.'],
])('an option, with Kubernetes: %s', async (isInKubernetes, advice) => {
  const key = await start({ config: 'limits: { valueSizeMax: 1KiB }', services: { isInKubernetes } }, {})
  const end = `(1 KiB). To raise it, ${advice}`
  expect(await redisError(key, 'HSET', 'a', 'field', LARGE)).toContain(end)
  expect(await post(key, 'set', { key: 'a', value: LARGE })).toMatchObject({ hint: containing(end) })
})

test('a rate limit', async () => {
  const key = await start({}, { dataRequestsPerSecond: 0 })
  expect(await post(key, 'get', { key: 'a' })).toMatchObject({
    message: 'Too Many Requests',
    hint: containing('(0 a second). To raise it, run `insic tenant ensure wiki --rps-data COUNT --no-keys`.'),
  })
})

test('clients that are disconnected because they do not read', async () => {
  const key = await start({ config: 'limits: { answerTimeout: 100ms }' }, {})
  const client = await node.connect(key)
  await client.send('SET', 'a', 'x'.repeat(900_000))
  client.socket.pause().write('GET a\r\n'.repeat(50))
  const { refusals } = node.http.services
  await eventually('the Redis client is disconnected', () => refusals.recent[0])
  const socket = net.connect(node.http.port('public'), '127.0.0.1').on('error', () => {})
  socket.write(`GET /db/api/v1/get?key=a HTTP/1.1\r\nHost: insi\r\nAuthorization: ${key}\r\n\r\n`.repeat(20))
  await eventually('the HTTP client is disconnected', () => refusals.recent[0]?.count === 2 || undefined)
  socket.destroy()
  expect(refusals.problems()).toMatchObject([
    { text: containing('wiki were refused, because it has reached the time limit for reading a response (0.1 s)') },
  ])
})

test.each([
  ['tracks (256, with 4 KiB in total)', ['CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', 'x'.repeat(5_000)]],
  [
    'in LCS (16777216)',
    ['EVAL', 'redis.call("SET", "a", ARGV[1]) redis.call("LCS", "a", "a")', '0', 'x'.repeat(5_000)],
  ],
])('a fixed limit: %s', async (end, args) => {
  const key = await start({}, {})
  expect(await redisError(key, ...args)).toContain(`${end}. It cannot be raised.`)
  expect(node.http.services.refusals.recent).toMatchObject([{ tenant: 'wiki', reason: 'size', count: 1 }])
})

test('the keys that a connection watches', async () => {
  const key = await start()
  const client = await node.connect(key)
  await client.send('WATCH', 'first')
  const refusal = await client.send('WATCH', ...Array.from({ length: 32_768 }, (_, at) => `k${at}`))
  expect(refusal).toMatchObject({ message: containing('watches (32,768). It cannot be raised.') })
})

test('a client cannot fake a refusal', async () => {
  const key = await start({}, {})
  for (const text of ['ERR the command needs too much memory', 'ERR this node has no room for more']) {
    const script = ['EVAL', 'return redis.error_reply(ARGV[1])', '0', text]
    expect(await redisError(key, ...script)).toBe(text)
    expect((await node.http.call('public', '/', { token: key, body: script })).json()).toMatchObject({ error: text })
    expect(await redisError(key, text)).not.toMatch(/has reached|would exceed/)
  }
  expect(node.http.services.refusals.recent).toEqual([])
})

test('strangers, and limits from which clients recover, are not problems at once', async () => {
  await start()
  const { clock, refusals } = node.http.services
  expect(await (await node.connect(null)).send('AUTH', 'x'.repeat(20_000))).toBeInstanceOf(Error)
  refusals.note(null, 'body', 'ping')
  refusals.note({ tenantId: 1 }, 'unsentEvents', 'stream')
  expect(refusals.recent.map(({ reason }) => reason)).toEqual(['protocol', 'size', 'capacity'])
  expect(refusals.problems()).toEqual([])
  const laterMs = clock.nowMs() + 60_000
  clock.nowMs = () => laterMs
  refusals.note({ tenantId: 1 }, 'unsentEvents', 'stream')
  expect(refusals.problems()).toMatchObject([{ text: containing('the events that wait for a subscriber') }])
})

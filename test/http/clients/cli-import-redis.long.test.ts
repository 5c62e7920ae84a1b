// insic import with the address of a Redis server, against a real node.
import { TTL_MS_MAX } from '../../../src/contract/limits.ts'
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { RedisServer } from '../../support/redis-server.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let redis: RedisServer
let host: string
let environment: Readonly<Record<string, string>>
beforeAll(async () => {
  node = await HttpNode.start({ config: 'limits: { valueSizeMax: 1MiB }' })
})
afterAll(() => node.stop())
beforeEach(async () => {
  redis = new RedisServer()
  host = `127.0.0.1:${await redis.start()}`
  environment = { INSI_API_KEY: await node.createKey(), INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
})
afterEach(() => redis.stop())

const insic = (line: string): Promise<Ran> => run(line.split(' '), environment)
const latin1 = (text: string): string => Buffer.from(text).toString('latin1')

test('strings arrive with all their bytes and their remaining TTL', async () => {
  const large = 'x\r\n'.repeat(300_000)
  redis.keys
    .set(latin1('ü😀'), { value: latin1('ü😀\0') })
    .set('binary', { value: '\xff\0\r\n$-1\r\n' })
    .set('empty', { value: '' })
    .set('large', { value: large })
    .set('session', { value: '1', ttlMs: 90_000 })
    .set('ages', { value: '1', ttlMs: 1e14 })
    .set('expired', { value: '1', ttlMs: 0 })
    .set('gone', { value: '', type: 'none' })
  // Importing everything again changes nothing.
  for (const replaced of ['', 'Replaced 6 entries that already existed.\n']) {
    expect(await insic(`import redis://${host}`)).toEqual({
      code: 0,
      stdout: `Imported 6 entries.\n${replaced}`,
      stderr: '',
    })
    expect((await insic('count *')).stdout).toBe('6\n')
  }
  expect((await insic('get ü😀')).stdout).toBe('ü😀\0\n')
  expect(JSON.parse((await insic('-o json get binary')).stdout)).toEqual({
    key: 'binary',
    value: Buffer.from('\xff\0\r\n$-1\r\n', 'latin1').toString('base64'),
    encoding: 'base64',
  })
  expect((await insic('get empty')).stdout).toBe('\n')
  expect((await insic('get large')).stdout).toBe(`${large}\n`)
  expect((await insic('ttl empty')).stdout).toBe('never\n')
  expect((await insic('ttl session')).stdout).toMatch(/^1m(30|2\d(\.\d+)?)s\n$/)
  const { ttl_ms: ttlMs } = JSON.parse((await insic('-o json ttl ages')).stdout) as { ttl_ms: number }
  expect(ttlMs).toBeGreaterThan(TTL_MS_MAX - 60_000)
})

test('keys can be selected by prefix, and imported into the cache', async () => {
  for (const key of ['user:1', 'user:2', 'team:1', 'other']) redis.keys.set(key, { value: key })
  redis.keys.set('json', { value: '', type: 'ReJSON-RL' })
  expect(await insic(`cache import redis://${host}/3 user:* team:`)).toMatchObject({
    code: 0,
    stdout: 'Imported 3 entries.\n',
  })
  expect(redis.commands[0]).toBe('SELECT 3')
  expect(redis.commands[redis.commands.indexOf('SCAN 0 COUNT 1000') - 1]).toBe('SELECT 3')
  expect((await insic('cache iterate prefix *')).stdout).toBe('team:1\nuser:1\nuser:2\n')
  expect((await insic('count *')).stdout).toBe('0\n')
})

test('a warning says if Redis clients will not see the keys', async () => {
  const warningOf = async (line: string): Promise<string> => (await insic(`${line} redis://${host}/1`)).stderr
  expect(await warningOf('import --db 1')).toContain('database 1 is a cache. Use "insic cache import"')
  expect(await warningOf('cache import --db 2')).toContain('database 2 is durable. Use "insic import"')
  await chooseCache(node.services, environment['INSI_API_KEY'] ?? '', [0])
  expect(await warningOf('import --db 1')).toBe('')
  expect(await warningOf('import')).toContain('database 0 is a cache')
})

test('whatever cannot be imported is listed', async () => {
  redis.keys.set('a', { value: '1' })
  for (const size of [1_100_000, 4_000_000]) redis.keys.set(`size${size}`, { value: 'x'.repeat(size) })
  for (const key of ['', 'caf\xe9', 'x'.repeat(40_000)]) redis.keys.set(key, { value: '1' })
  for (const at of [1, 2, 3, 4]) redis.keys.set(`json${at}`, { value: '', type: 'ReJSON-RL' })
  const slotsOf = (port: number, id: string): string => `*3\r\n:0\r\n:9\r\n*3\r\n$1\r\nh\r\n:${port}\r\n$1\r\n${id}\r\n`
  redis.replies.set('CLUSTER SLOTS', `*2\r\n${slotsOf(1, 'a')}${slotsOf(2, 'b')}`).set('CLUSTER MYID', '$1\r\na\r\n')
  const { code, stdout } = await insic(`import redis://${host}`)
  expect(code).toBe(1)
  expect(stdout.split('\n').toSorted()).toEqual([
    '',
    '  ReJSON-RL: 4 ("json1", "json2", "json3", ...)',
    `  invalid key: 1 ("${'x'.repeat(100)}")`,
    '  other cluster node: 1 ("h:2")',
    '  value too large: 2 ("size1100000", "size4000000")',
    'Imported 3 entries.',
    'Not imported:',
  ])
  expect((await insic('iterate prefix * --key-encoding escaped')).stdout).toBe('\\x\na\ncaf\\xe9\n')
  expect(JSON.parse((await insic(`-o json import redis://${host}`)).stdout)).toMatchObject({
    entries: 3,
    left_out: { 'ReJSON-RL': { count: 4, examples: ['json1', 'json2', 'json3'] } },
  })
})

test('the password can come from the address or the environment', async () => {
  await insic(`import redis://:p%2Fw@${host}`)
  await insic(`import redis://user:p%w@${host}`)
  environment = { ...environment, REDISCLI_AUTH: 'secret' }
  await insic(`import redis://user@${host}`)
  expect(redis.commands.filter((command) => command.startsWith('AUTH'))).toEqual([
    'AUTH p/w',
    'AUTH user p%w',
    'AUTH user secret',
  ])
})

describe('an error names the cause, but never the password', () => {
  const [AUTH, SCAN] = ['AUTH me hunter2', 'SCAN 0 COUNT 1000']
  test.each([
    ['NOAUTH Authentication required. Write redis://:PASSWORD@HOST, or', SCAN, '-NOAUTH Authentication required.\r\n'],
    ['MOVED 1 10.0.0.1:6379. Use a primary node of the cluster', SCAN, '-MOVED 1 10.0.0.1:6379\r\n'],
    ['the server closed the connection', SCAN, ''],
    ['it is not a Redis server', SCAN, 'HTTP/1.1 400 Bad Request\r\n'],
    ['it is not a Redis server', SCAN, 'x'.repeat(100_000)],
    ['the response is too large', SCAN, '$999999999\r\n'],
    ['WRONGPASS invalid username-password pair', AUTH, '-WRONGPASS invalid username-password pair\r\n'],
    ["unknown command 'AUTH'", AUTH, "-ERR unknown command 'AUTH', with args beginning with: 'me' 'hunter2'\r\n"],
    ['If the server uses TLS, write rediss://', AUTH, ''],
  ])('%s', async (reason, command, reply) => {
    redis.keys.set('a', { value: '1' })
    redis.replies.set(command, reply)
    const { code, stderr } = await insic(`import redis://me:hunter2@${host}`)
    expect(code).toBe(1)
    expect(stderr).toContain(`Error: cannot read from ${host}: `)
    expect(stderr).toContain(reason)
    expect(stderr).toContain('Imported 0 entries. To continue, run the same command again\n')
    expect(stderr).not.toContain('hunter2')
  })

  test.each(['redis://me:hunter2/3@h', 'redis://me:hunter2#3@h', 'redis://me:1?hunter2@h', 'http://me:hunter2@h'])(
    '%s is not a valid address',
    async (address) => {
      const { stderr } = await insic(`import ${address}`)
      expect(stderr).toContain('Error: the address must be redis://[user:password@]host[:port][/db]')
      expect(stderr).not.toContain('hunter2')
    },
  )

  test('when one side uses TLS, or nothing is there', async () => {
    const address = environment['INSI_PUBLIC_ADDRESS']
    expect((await insic(`import rediss://${address}`)).stderr).toContain('does not use TLS, write redis://')
    await redis.stop()
    expect((await insic(`import redis://${host}`)).stderr).toContain('ECONNREFUSED')
    await redis.start()
  })
})

test('an import can be interrupted while the server is silent', async () => {
  redis.keys.set('a', { value: '1' })
  redis.replies.set('SCAN 0 COUNT 1000', '*2\r\n')
  const interruption = AbortSignal.timeout(100)
  expect(await run(['import', `redis://${host}`], environment, { interruption })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Error: interrupted\n'),
  })
})

test('only one file can be imported at a time', async () => {
  expect((await insic('import a.ndjson b.ndjson')).stderr).toContain('import: takes one file')
})

test('an import fails if other databases may have keys that it cannot see', async () => {
  for (const command of ['INFO keyspace', ...Array.from({ length: 16 }, (_, db) => `SELECT ${db}`)])
    redis.replies.set(command, '-NOPERM no\r\n')
  expect(await insic(`import redis://${host}`)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('unreadable'),
  })
  expect(await insic(`import redis://${host}/0`)).toMatchObject({ code: 0 })
})

test('a key that expires during a slow scan is not imported', async () => {
  redis.keys
    .set('lock', { value: '1', ttlMs: 200 })
    .set('session', { value: '1', ttlMs: 900_000 })
    .set('last', { value: '1' })
  redis.delays.set('SCAN 2 COUNT 1000', () => {
    const endMs = Date.now() + 200
    return eventually('the lock has expired', () => Date.now() > endMs || undefined)
  })
  expect(await insic(`import redis://${host}`)).toMatchObject({ code: 0, stdout: 'Imported 2 entries.\n' })
})

test('an import fails if a key changes after it was copied', async () => {
  for (const key of ['a', 'b', 'c']) redis.keys.set(key, { value: '1' })
  redis.delays.set('SCAN 2 COUNT 1000', async () => {
    redis.keys.set('a', { value: '2' })
    redis.replies.set('INFO', '$41\r\nrole:master\nrdb_changes_since_last_save:1\r\n')
  })
  expect(await insic(`import redis://${host}/0`)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('different value: 1 ("a")\nStop all writers'),
  })
})

test('a key that SCAN returns twice counts once, without a warning', async () => {
  redis.keys.set('a', { value: '1' }).set('b', { value: '2' }).set('json', { value: '', type: 'ReJSON-RL' })
  redis.replies.set('SCAN 2 COUNT 1000', '*2\r\n$1\r\n0\r\n*3\r\n$4\r\njson\r\n$1\r\na\r\n$4\r\njson\r\n')
  for (const flag of ['', ' --compare']) {
    const { stderr, stdout } = await insic(`-o json import redis://${host}/0${flag}`)
    expect([JSON.parse(stdout), stderr]).toEqual([
      { entries: 2, left_out: { 'ReJSON-RL': { count: 1, examples: ['json'] } } },
      '',
    ])
  }
})

// insic export and import with collections that take several lines, and with a cache that is too small, against a real node.
import { chooseCache } from '../../support/nodes/choose-cache.ts'
import { eventually } from '../../support/eventually.ts'
import { entriesText, parseExport } from '../../support/exports.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})

const insic = (line: string, stdin = ''): Promise<Ran> =>
  run(line.split(' '), { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }, { stdin })
const fileOf = (...lines: object[]): string => lines.map((line) => `${JSON.stringify(line)}\n`).join('')
const list = (key: string, member: string, rest: object = {}): object => ({
  key,
  type: 'list',
  members: [[member]],
  ...rest,
})

async function limit(limits: object): Promise<void> {
  const body = { api_key: token, limits }
  expect((await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })).status).toBe(200)
}

test('only a complete collection replaces a key, and the last line for a key wins', async () => {
  await insic('import', fileOf(list('cut', 'old')))
  const more = { more: true }
  const file = fileOf(
    list('cut', '1', more),
    list('headless', '2', { part: 1 }),
    list('gap', '1', more),
    list('gap', '3', { part: 2 }),
    list('repeated', '1', more),
    list('repeated', '1', more),
    list('repeated', '2', { part: 1 }),
    list('expired', '1', more),
    list('expired', '2', { part: 1, expires_at: '2001-01-01T00:00:00Z' }),
    list('string', '1'),
    { key: 'string', value: '1' },
    list('hidden', '1', { db: 1 }),
    list('end', '1', more),
  )
  const { code, stdout } = await insic('-o json import', file)
  expect([code, JSON.parse(stdout)]).toMatchObject([
    1,
    { left_out: { incomplete: { count: 4 }, collection_in_a_cache_database: { examples: ['hidden'] } } },
  ])
  expect(parseExport((await insic('export')).stdout).lines).toEqual([
    list('cut', 'old', { db: 0 }),
    list('repeated', '', { db: 0, members: [['1'], ['2']] }),
    { key: 'string', db: 0, value: '1' },
  ])
})

test('an import that reaches the quota continues with the first line of the collection', async () => {
  await limit({ bytes_on_disk: 2_000_000 })
  const parts = [0, 1, 2, 3].map((part) => list('b', 'x'.repeat(800_000), { part, more: part < 3 }))
  const file = fileOf({ key: 'a', value: '1' }, ...parts)
  const { code, stderr } = await insic('import', file)
  expect([code, stderr]).toEqual([1, expect.stringMatching(/line 2: key "b": OOM[^]*--skip 1\n/)])
  expect((await insic('iterate prefix *')).stdout).toBe('a\n')
  await limit({ bytes_on_disk: 20_000_000 })
  expect(await insic('import --skip 1', file)).toMatchObject({ code: 0 })
  expect((await insic('redis LLEN b')).stdout).toBe('4\n')
})

test('a small collection that is refused leaves its key as it was, and the others are counted', async () => {
  await insic('import', fileOf(list('b', 'old')))
  const file = fileOf(list('a', '1'), { key: 'b', type: 'zset', members: [['a', 'high']] }, list('c', '1'))
  const { code, stderr } = await insic('import', file)
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^(?=[^]*line 2: key "b")(?=[^]*Imported 2 )/)])
  expect((await insic('iterate prefix *')).stdout).toBe('a\nb\nc\n')
  expect((await insic('redis LINDEX b 0')).stdout).toContain('old')
})

test('an interrupted import leaves no temporary key', async () => {
  const controller = new AbortController()
  const members = Array.from({ length: 100_000 }, (_, at) => [String(at)])
  const stdin = fileOf({ key: 'a', type: 'set', members, more: true })
  const environment = { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
  const running = run(['import'], environment, { stdin, interruption: controller.signal })
  let hasEnded = false
  void running.then(() => (hasEnded = true))
  await eventually(
    'the import has begun',
    async () => hasEnded || (await insic('count *')).stdout === '1\n' || undefined,
  )
  controller.abort()
  expect([(await running).code, (await insic('count *')).stdout]).toEqual([1, '0\n'])
})

test('a hash that is larger than any response is exported', async () => {
  const value = 'x'.repeat(1_000_000)
  const parts = Array.from({ length: 34 }, (_, part) => ({ part, more: part < 33, members: [[`${part}`, value]] }))
  await insic('import', fileOf(...parts.map((part) => ({ key: 'a', type: 'hash', ...part }))))
  const { code, stdout } = await insic('export')
  const members = parseExport(stdout).lines.flatMap((line) => line['members'] as string[][])
  expect([code, new Set(members.filter((one) => one[1] === value).map(([field]) => field)).size]).toEqual([0, 34])
})

test('an export has the collections that Redis commands cannot reach', async () => {
  await insic('import', fileOf(list('a', '1')))
  await chooseCache(node.services, token, [0])
  expect(parseExport((await insic('export')).stdout).lines).toEqual([list('a', '1', { db: 0 })])
})

test.each([
  [{ type: 'list', value: '' }, 'a list needs exactly one list: members'],
  [{ type: 'json', members: [['a']] }, 'type must be one of'],
  [{ type: 'hash', members: [['a']] }, 'members must be a list of one or more lists of length 2'],
  [{ type: 'set', members: [[{ base64: '!' }]] }, 'a member must consist of'],
  [{ type: 'set', members: [[2 ** 60]] }, 'a number with a fraction or above'],
  [{ type: 'zset', members: [[1.1, 1]] }, 'a number with a fraction or above'],
  [{ type: 'zset', members: [['a', 'high']] }, 'ERR value is not a valid float'],
])('%j is rejected', async (fields, reason) => {
  expect((await insic('import', fileOf({ key: 'a', ...fields }))).stderr).toContain(`line 1: key "a": ${reason}`)
})

test.each<[string, (key: string, value: string) => object]>([
  ['strings', (key, value) => ({ key, value })],
  ['lists', list],
])('an import of 5 MB of %s into a cache of 1 MB says how many remain', async (_name, lineOf) => {
  await limit({ bytes_in_memory: 1_000_000 })
  const lines = Array.from({ length: 500 }, (_, at) => lineOf(`key${at}`, 'x'.repeat(10_000)))
  const { code, stdout } = await insic('cache import', fileOf(...lines))
  const remaining = Number((await insic('cache count *')).stdout)
  expect([code, remaining > 0]).toEqual([1, true])
  expect(stdout).toContain(
    `the cache is full. Remaining: ${remaining}.\nNot imported:\n  evicted: ${500 - remaining} (`,
  )
})

test('a collection with an invalid TTL does not replace its key', async () => {
  await insic('import', fileOf({ key: 'a', type: 'zset', members: [[7, 0.5]] }))
  for (const ttl of [{ ttl_ms: 9e15 }, { expires_at: '9999-01-01T00:00:00Z' }])
    expect((await insic('import', fileOf(list('a', 'new', ttl)))).stderr).toContain('at most 1,000 years')
  expect((await insic('redis ZSCORE a 7')).stdout).toBe('0.5\n')
})

test('SELECT on its own is refused, because it would not affect the next command', async () => {
  expect(await insic('redis select 2')).toMatchObject({ code: 1, stderr: expect.stringContaining('--db') })
  expect((await node.call('public', '/', { token, body: ['select', 2] })).status).toBe(400)
  expect((await node.call('public', '/pipeline', { token, body: [['SELECT', 2]] })).status).toBe(200)
})

test('an import from a file warns once if Redis clients will not see the strings', async () => {
  const warning = /^Warning: .* database 1 is a cache.*\n$/
  const lines = Array.from({ length: 1500 }, (_, at) => ({ key: `${at}`, db: at % 2, value: 'x' }))
  expect((await insic('import', fileOf(...lines))).stderr).toMatch(warning)
  expect((await insic('import --db 1', fileOf({ key: 'a', value: 'x' }))).stderr).toMatch(warning)
})

test('an export of the cache has what remains in a database that became durable, until that is deleted', async () => {
  await insic('cache import', fileOf(list('a', 'old')))
  await chooseCache(node.services, token, [])
  await insic('import --db 1', fileOf(list('a', 'new')))
  expect(parseExport((await insic('cache export')).stdout).lines).toEqual([list('a', 'old', { db: 1, space: 'cache' })])
  await insic('cache delete-range * --all --yes --db 1')
  expect(entriesText((await insic('cache export')).stdout)).toBe('')
  expect((await insic('redis --db 1 LINDEX a 0')).stdout).toBe('new\n')
})

// Imports a real Valkey, exports it, imports that into another tenant, and compares the result with the original.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { readCollections } from '../../src/cli/transfer/collection-reader.ts'
import type { Source, SourceReply } from '../../src/cli/transfer/collection-reader.ts'
import { LeftOut } from '../../src/cli/transfer/left-out.ts'
import { connect } from '../../src/client/client.ts'
import { freePorts } from '../support/connections/ports.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import type { Reply } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { expectLongValues, storeLongValues } from '../support/large-collections.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { run } from '../unit/cli/run.ts'
import type { Ran } from '../unit/cli/run.ts'
import { startValkey } from './valkey.ts'

type Word = string | number | Buffer

const BINARY = Buffer.from('\xff\0\r\n', 'latin1')
const DAY_MS = 86_400_000
const DATABASES = [0, 1, 5]

let node: RedisNode
let server: ChildProcess
let valkey: RedisClient
let address: string
beforeAll(async () => {
  node = await RedisNode.start({ config: 'limits: { valueSizeMax: 5MiB }' })
  const port = (await freePorts(1))[0]!
  address = `redis://127.0.0.1:${port}`
  const options = ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--databases', '32']
  server = spawn('valkey-server', options, { stdio: 'ignore' })
  await once(server, 'spawn')
  await eventually('Valkey has started', async () => (valkey = await RedisClient.open(port)))
})
afterAll(async () => {
  server.kill()
  await node.stop()
})
beforeEach(() => fill(['FLUSHALL'], ['SELECT', 0]))

const insic = (key: string, line: string, stdin = ''): Promise<Ran> =>
  run(line.split(' '), { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.http.port('public')}` }, { stdin })

/** Without the first and the last one. */
const exportedLines = async (key: string): Promise<string[]> =>
  (await insic(key, 'export')).stdout.split('\n').slice(1, -2)

async function fill(...commands: Word[][]): Promise<void> {
  expect((await valkey.sendAll(commands)).filter((reply) => reply instanceof Error)).toEqual([])
}

const times = <Item>(length: number, item: (at: number) => Item): Item[] => Array.from({ length }, (_, at) => item(at))
const hex = (reply: Reply | undefined): string => Buffer.from(reply as string).toString('hex')
const pairs = (list: Reply[]): Reply[][] => times(list.length / 2, (at) => list.slice(2 * at, 2 * at + 2))
const facts = (reply: Reply, ...names: string[]): Reply[][] =>
  pairs(reply as Reply[]).filter(([name]) => names.includes(name as string))

/** Everything in the databases, with TTLs in days. */
async function contentOf(client: RedisClient): Promise<Record<string, unknown>> {
  const list = async (...words: Word[]): Promise<Reply[]> => (await client.send(...words)) as Reply[]
  const readers: Record<string, (key: Word) => Promise<unknown>> = {
    string: (key) => client.send('GET', key),
    hash: async (key) => {
      const all = pairs(await list('HGETALL', key))
      const ends = await list('HPEXPIRETIME', key, 'FIELDS', all.length, ...all.map(([name]) => name as Word))
      return Object.fromEntries(all.map(([name, one], at) => [hex(name), [one, ends[at]]]))
    },
    list: (key) => list('LRANGE', key, 0, -1),
    set: async (key) => (await list('SMEMBERS', key)).map(hex).toSorted(),
    zset: (key) => list('ZRANGE', key, 0, -1, 'WITHSCORES'),
    stream: async (key) => {
      const info = await list('XINFO', 'STREAM', key)
      const all: unknown[] = [facts(info, 'last-generated-id', 'entries-added', 'max-deleted-entry-id')]
      for (const group of (await list('XINFO', 'GROUPS', key)) as Reply[][]) {
        const name = group[1] as Word
        const pending = (await list('XPENDING', key, name, '-', '+', 10_000)) as [string, string, number, number][]
        all.push(
          facts(group, 'name', 'last-delivered-id', 'entries-read'),
          (await list('XINFO', 'CONSUMERS', key, name)).map((one) => facts(one, 'name', 'pending')),
          pending.map(([id, consumer, idleMs, count]) => [id, consumer, Math.round(idleMs / DAY_MS), count]),
        )
      }
      return [all, await list('XRANGE', key, '-', '+')]
    },
  }
  const content: Record<string, unknown> = {}
  for (const db of DATABASES) {
    await client.send('SELECT', db)
    for (const key of (await list('KEYS', '*')) as (string | Buffer)[]) {
      const [type, ttlMs] = [(await client.send('TYPE', key)) as string, Number(await client.send('PTTL', key))]
      content[`${db} ${hex(key)}`] = [type, ttlMs < 0 ? ttlMs : Math.round(ttlMs / DAY_MS), await readers[type]?.(key)]
    }
  }
  return content
}

test('all types in three databases are the same after an import, an export and another import', async () => {
  for (const db of DATABASES) {
    const count = db === 5 ? 700 : 3
    const members = [BINARY, '', 'ü😀', ...times(count, (at) => `${db}:${at}`)]
    await fill(
      ['SELECT', db],
      ['SET', 'string', BINARY, 'PX', 2 * DAY_MS],
      ['SET', 'text', db],
      ['HSET', BINARY, ...members.flatMap((one) => [one, one])],
      ['HPEXPIRE', BINARY, DAY_MS, 'FIELDS', 2, BINARY, `${db}:2`],
      ['HSETEX', 'leases', 'PX', 3 * DAY_MS, 'FIELDS', members.length, ...members.flatMap((one) => [one, one])],
      ['RPUSH', 'list', ...members, ...members],
      ['SADD', '', ...members],
      ['ZADD', 'zset', ...members.flatMap((one, at) => [at / 8, one]), '-inf', 'lowest', 0.1, 'tenth'],
      ...members.map((one, at) => ['XADD', 'stream', `${at + 1}-1`, 'field', one, one, BINARY]),
      ['XDEL', 'stream', '2-1', `${members.length}-1`],
      ['XGROUP', 'CREATE', 'stream', BINARY, 0],
      ['XGROUP', 'CREATE', 'stream', 'late', '$'],
      ['XGROUP', 'CREATECONSUMER', 'stream', 'late', 'idle'],
      ['XREADGROUP', 'GROUP', BINARY, 'first', 'COUNT', count, 'STREAMS', 'stream', '>'],
      ['XCLAIM', 'stream', BINARY, BINARY, 0, '3-1', 'IDLE', 3 * DAY_MS, 'RETRYCOUNT', 7],
      ['XGROUP', 'CREATE', 'new', 'group', '$', 'MKSTREAM'],
      ['XADD', 'trimmed', 'MAXLEN', 0, '5-5', 'a', 'b'],
      ...[BINARY, 'list', 'stream'].map((key) => ['PEXPIRE', key, 4 * DAY_MS]),
    )
  }
  const original = await contentOf(valkey)
  const [first, second] = [await node.http.createKey(), await node.http.createKey()]
  const copy = await node.connect(second)
  await copy.sendAll([
    ['RPUSH', 'text', 'old'],
    ['SET', 'zset', 'old', 'EX', 1000],
    ['SADD', '', 'old'],
  ])
  const imported = await insic(first, `import ${address}`)
  expect(imported).toMatchObject({ code: 0, stdout: 'Imported 30 entries.\n' })
  expect(imported.stderr).toMatch(/db=0 keys=10\n.*db=1 keys=10\n.*db=5 keys=10\n/)
  for (const store of ['', 'cache ']) {
    const { code, stderr, stdout } = await insic(first, `${store}export`)
    expect([code, stderr]).toEqual([0, ''])
    // The second import must not add anything.
    for (let round = 0; round < 2; round++)
      expect(await insic(second, `${store}import`, stdout)).toMatchObject({ code: 0, stderr: '' })
  }
  expect(await contentOf(copy)).toEqual(original)
  expect(await insic(second, `import ${address} --compare`)).toEqual({
    code: 0,
    stdout: 'Compared 30 entries. No differences.\n',
    stderr: '',
  })
})

test('long strings and members are imported', async () => {
  await storeLongValues(valkey)
  const key = await node.http.createKey()
  expect(await insic(key, `import ${address}`)).toMatchObject({ code: 0 })
  expect(await insic(key, `import ${address} --compare`)).toMatchObject({ code: 0 })
  await expectLongValues(await node.connect(key))
})

test('an address with a number copies that database, and names the others', async () => {
  for (const db of [0, 2, 20]) await fill(['SELECT', db], ['RPUSH', 'list', db])
  const key = await node.http.createKey()
  expect(await insic(key, `import ${address}/2`)).toEqual({
    code: 0,
    stdout: 'Imported 1 entry.\n',
    stderr:
      'Warning: Database 2 is copied into database 0. Add --db 2 to keep its number.\nWarning: Only database 2 is imported. These databases also have keys: 0, 20.\n',
  })
  expect(await exportedLines(key)).toEqual(['{"key":"list","db":0,"type":"list","members":[["2"]]}'])
})

test('whatever cannot be copied is listed, and leaves nothing behind', async () => {
  await fill(
    ['RPUSH', 'large', ...times(300, String), 'x'.repeat(5_300_000)],
    ['RPUSH', 'huge', ...times(600, String), 'x'.repeat(30_000_000)],
    ['HSET', 'hash', 'a', 'b'],
    ['SELECT', 20],
    ['SET', 'a', 'b'],
  )
  const key = await node.http.createKey()
  const client = await node.connect(key)
  await client.line('RPUSH large old')
  const { code, stdout } = await insic(key, `-o json import ${address}`)
  expect([code, JSON.parse(stdout)]).toEqual([
    1,
    {
      entries: 1,
      left_out: {
        value_too_large: { count: 2, examples: expect.arrayContaining(['large', 'huge']) },
        database_above_15: { count: 1, examples: ['20'] },
      },
    },
  ])
  expect(await client.line('KEYS *')).toEqual(['hash', 'large'])
  expect(await client.line('LRANGE large 0 -1')).toEqual(['old'])
})

const failure = (text: string): object => ({ code: 1, stdout: expect.stringContaining(text) })
const commandsIn = (text: string): string[][] => text.split('; ').map((line) => line.split(' '))

test('pending IDs are copied even if their entries were deleted', async () => {
  await fill(
    ...commandsIn('XGROUP CREATE s g 0 MKSTREAM; XADD s 1-0 a 1; XADD s 2-0 a 1; XADD s 3-0 a 1; XADD s 4-0 a 1'),
    ...commandsIn('XREADGROUP GROUP g dead STREAMS s >; XTRIM s MAXLEN 3; XDEL s 3-0'),
  )
  const key = await node.http.createKey()
  const copy = await node.connect(key)

  for (const flag of ['', ' --compare']) expect(await insic(key, `import ${address}${flag}`)).toMatchObject({ code: 0 })
  expect(await copy.line('XPENDING s g')).toEqual([4, '1-0', '4-0', [['dead', '4']]])
  expect(await copy.line('XAUTOCLAIM s g new 0 0 JUSTID')).toEqual(['0-0', ['2-0', '4-0'], ['1-0', '3-0']])
})

test('a comparison finds a field with another TTL, and a file can have fields that have expired', async () => {
  await fill(...commandsIn('HSET hash a 1 b 2; HEXPIRE hash 100000 FIELDS 1 a'))
  const key = await node.http.createKey()
  const client = await node.connect(key)
  expect(await insic(key, `import ${address}`)).toMatchObject({ code: 0 })
  expect(await insic(key, `import ${address} --compare`)).toMatchObject({ code: 0 })
  await client.line('HPERSIST hash FIELDS 1 a')
  expect(await insic(key, `-o json import ${address} --compare`)).toMatchObject(failure('different_ttl'))

  const lines = [
    { key: 'gone', type: 'hash', members: [['a', '1', 5]] },
    { key: 'rest', type: 'hash', more: true, members: [['a', '1', '5']] },
    { key: 'rest', type: 'hash', part: 1, members: [['b', '2']] },
  ]
  expect(await insic(key, 'import -', lines.map((one) => JSON.stringify(one)).join('\n'))).toMatchObject({ code: 0 })
  expect(await client.sendAll(commandsIn('KEYS *; HGETALL rest'))).toEqual([
    ['hash', 'rest'],
    ['b', '2'],
  ])
})

test.each(['Insi', 'Valkey'])('a small hash in %s is read at one time, with the TTLs of its fields', async (name) => {
  const client = name === 'Insi' ? await node.connect() : valkey
  let number = 0
  const change = () =>
    client.sendAll(commandsIn(`DEL h; HSETEX h PXAT ${4e12 + (number += 1)} FIELDS 2 same ${number} ${number} x`))
  const source: Source = {
    ask: (commands) => change().then(() => client.sendAll(commands as Word[][]) as Promise<SourceReply[]>),
    leftOut: new LeftOut(),
    nowMs: Date.now,
  }
  const found: unknown[][] = []
  for await (const [, parts] of readCollections(source, [{ key: Buffer.from('h'), type: 'hash' }]))
    for await (const { rows } of parts) found.push(...rows.map((row) => [...row]))

  const seen = found.find(([field]) => field === 'same')?.[1]
  const time = String(4e12 + Number(seen))
  expect(new Set(found)).toEqual(
    new Set([
      ['same', seen, time],
      [seen, 'x', time],
    ]),
  )
})

test.each([
  ['', 1],
  ['-hpexpiretime', 1],
  ['-hpexpiretime +eval_ro', 1],
  ['-hpexpiretime -httl', 0],
])('a user with +@read %s can import hashes', async (rules, days) => {
  await fill(
    ...commandsIn(
      `HSETEX h PX ${DAY_MS} FIELDS 1 a 1; ${`ACL SETUSER some reset on >secret ~* +@read +@connection +info ${rules}`.trim()}`,
    ),
  )
  const key = await node.http.createKey()
  const { code, stderr } = await insic(key, `import ${address.replace('//', '//some:secret@')}`)
  const [value, [ttlMs]] = (await (await node.connect(key)).sendAll(commandsIn('HGET h a; HPTTL h FIELDS 1 a'))) as [
    string,
    number[],
  ]

  expect([code, value, Math.round(Math.max(0, ttlMs!) / DAY_MS)]).toEqual([0, '1', days])
  expect(stderr.includes('without their TTLs')).toBe(days === 0)
})

test('an API key that can only read some keys exports their hashes with the TTLs of fields', async () => {
  const token = await node.http.createKey()
  await (await node.connect(token)).line('HSETEX own:h PXAT 4000000000000 FIELDS 1 a 1')
  const body = { name: 'reader', permissions: ['read'], key_prefixes: ['own:'] }
  const { key } = (await node.http.call('public', '/db/api/v1/keys/create', { token, body })).json() as { key: string }

  expect(await insic(key, 'export')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('[["a","1","4000000000000"]]'),
  })
})

test('the commands of the guide make a copy without the jobs that were finished after the trial', async () => {
  const guide = /^## From Redis$(.*?)^##/ms.exec(readFileSync('docs/IMPORT.md', 'utf8'))![1]!
  const lines = Array.from(guide.matchAll(/^ +insic (.*)/gm), ([, line]) => line!.replace('redis://localhost', address))
  expect(lines).toHaveLength(3)
  await fill(
    ...commandsIn('RPUSH jobs a; PFADD visits a b; GEOADD places 13 52 a; SELECT 1; SET a 1; SELECT 5; RPUSH jobs b'),
  )
  const key = await node.http.createDurableKey()
  for (const line of lines) {
    if (line.includes('--extra')) {
      await fill(...commandsIn('LPOP jobs; SELECT 0; LPOP jobs; SET new 1'))
      expect(await insic(key, `import ${address}`)).toMatchObject(
        failure('only in insi: 2 ("jobs", "jobs in database 5")'),
      )
      expect(await insic(key, `import ${address} --extra keep`)).toMatchObject({ code: 0 })
      expect((await insic(key, 'redis LRANGE jobs 0 -1')).stdout).toBe('a\n')
    }
    expect(await insic(key, line)).toMatchObject({ code: 0 })
  }
  const copy = await node.connect(key)
  expect(await contentOf(copy)).toEqual(await contentOf(valkey))
  expect(await copy.sendAll(commandsIn('SELECT 0; PFCOUNT visits'))).toEqual(['OK', 2])
})

test('a comparison finds each kind of difference, and changes nothing', async () => {
  await fill(
    ...commandsIn('MSET a 1 b 1 c 1; RPUSH l a b; ZADD z inf a; HSET h a 1; XADD x 1-1 a b; XGROUP CREATE x g 0'),
  )
  const key = await node.http.createKey()
  await insic(key, `import ${address}`)
  await fill(
    ...commandsIn('MSET a 2 d 1; EXPIRE b 9000; DEL c; RPOPLPUSH l l; ZADD z -inf a; HSET h a 2; XGROUP SETID x g $'),
  )
  const before = await exportedLines(key)
  const { code, stdout } = await insic(key, `-o json import ${address} --compare`)
  const differences = {
    different_value: { count: 5 },
    different_ttl: { examples: ['b'] },
    only_in_insi: { examples: ['c'] },
    missing_in_insi: { examples: ['d'] },
  }
  expect([code, JSON.parse(stdout)]).toMatchObject([1, { differences }])
  expect((await insic(key, `import ${address} --compare --extra delete`)).stderr).toContain('changes nothing')
  expect(await exportedLines(key)).toEqual(before)
})

test('only keys with the prefix in the same store are deleted, and none if the source seems to be wrong', async () => {
  const key = await node.http.createKey()
  const copy = await node.connect(key)
  await copy.line('MSET a:old 1 b:old 1')
  expect(await insic(key, `import ${address} --extra delete`)).toMatchObject(failure('deletes nothing'))
  await fill(['SET', 'a:1', 1])
  expect(await insic(key, `import ${address} *:1`)).toMatchObject(failure('no key begins with: 1 ("*:1")'))
  expect(await insic(key, `import ${address} a: b: --extra delete`)).toMatchObject(failure('deletes nothing'))
  expect((await insic(key, `cache import ${address} --db 0 --extra delete`)).stderr).toContain('cannot compare')
  expect(await insic(key, `import ${address} a: --extra delete`)).toMatchObject({ code: 0 })
  expect(await copy.line('KEYS *')).toEqual(['a:1', 'b:old'])
})

test.each([{ permissions: ['write'] }, { permissions: ['read', 'write'], keyPrefixes: ['a:'] }] as const)(
  'a key with %j can import',
  async (grant) => {
    const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, await node.http.createKey())
    const { key } = await insi.keys.create('importer', grant)
    insi.close()
    await fill(['SET', 'a:1', 1])
    expect(await insic(key, `import ${address}`)).toMatchObject({ code: 0, stdout: 'Imported 1 entry.\n' })
  },
)

test('small hashes keep the order of their fields', async () => {
  const fields = times(512, (at) => `field${(at * 37) % 512}`)
  await fill(
    ['CONFIG', 'SET', 'hash-max-listpack-entries', 512],
    ['HSET', 'h', ...fields.flatMap((one) => [one, 'x'.repeat(60)])],
  )
  const [first, second] = [await node.http.createKey(), await node.http.createKey()]
  await insic(first, `import ${address}`)
  await insic(second, 'import', (await insic(first, 'export')).stdout)
  for (const key of [first, second]) expect(await (await node.connect(key)).line('HKEYS h')).toEqual(fields)
})

test.each([
  ['other cluster node', '--cluster-enabled yes --cluster-port'],
  ['may be outdated', '--replicaof 127.0.0.1'],
])('an import fails with "%s", also for a user who may only read', async (reason, options) => {
  const dir = mkdtempSync(`${tmpdir()}/insi-import-`)
  const { child, port } = await startValkey('--dir', dir, ...options.split(' '), String((await freePorts(1))[0]))
  try {
    const admin = await RedisClient.open(port)
    for (const info of ['+info', '-info']) {
      await admin.line(`ACL SETUSER reader on >secret ~* +@read +@connection ${info}`)
      const { code, stderr, stdout } = await insic(
        await node.http.createKey(),
        `import redis://reader:secret@127.0.0.1:${port}`,
      )
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining(reason)])
    }
    admin.close()
  } finally {
    child.kill()
    await once(child, 'exit')
    rmSync(dir, { recursive: true })
  }
})

test('--extra delete is refused for a tenant that is protected against flushing', async () => {
  const body = { key_name: 'protected', flush_protection: true }
  const { key } = (
    await node.http.call('private', '/db/api/v1/admin/api/ensure', { token: ROOT_KEY, body })
  ).json() as { key: string }

  expect((await insic(key, `import ${address} --extra delete`)).stderr).toContain('flushProtection')
})

test('a warning says how to turn on the notifications that the source has', async () => {
  await fill(['SET', 'a', 1], ['CONFIG', 'SET', 'notify-keyspace-events', 'Ex'])
  const { stderr } = await insic(await node.http.createKey(), `import ${address}`)
  await fill(['CONFIG', 'SET', 'notify-keyspace-events', ''])

  expect(stderr).toContain("CONFIG SET notify-keyspace-events 'xE'")
})

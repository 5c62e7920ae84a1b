// insic import with exports, against a real node whose clock is ten minutes behind that of insic.
import { randomBytes } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { eventually } from '../../support/eventually.ts'
import { InsicTenant } from '../../support/insic-tenant.ts'
import { HttpNode, SECRET } from '../../support/nodes/http-node.ts'
import { RedisServer } from '../../support/redis-server.ts'
import { run } from '../../unit/cli/run.ts'

const MINUTE_MS = 60_000
const clock = { ...systemClock, nowMs: () => systemClock.nowMs() - 10 * MINUTE_MS }

let node: HttpNode
let source: InsicTenant
let target: InsicTenant
let targetName = ''
let file: string
beforeAll(async () => {
  node = await HttpNode.start({ clock, config: 'cache: { standard-ttl: 1h }' })
  file = `${node.directory}/app.ndjson`
})
afterAll(() => node.stop())
beforeEach(async () => {
  targetName += 't'
  source = new InsicTenant(node, await node.createKey())
  target = new InsicTenant(node, await node.createKey(targetName))
})
afterEach(() => {
  for (const { insi } of [source, target]) insi.close()
})

const linesOf = (...entries: readonly object[]): string => entries.map((one) => `${JSON.stringify(one)}\n`).join('')
const strings = (length: number): object[] => Array.from({ length }, (_, at) => ({ key: `k${at}`, value: `${at}` }))
const withoutEnds = (text: string): string =>
  text
    .split(/(?<=\n)/)
    .slice(1, -1)
    .join('')
const contentOf = async (tenant: InsicTenant): Promise<string> => withoutEnds(await tenant.output('export'))
const failure = (text: string | RegExp): object => ({
  code: 1,
  stderr: typeof text === 'string' ? expect.stringContaining(text) : expect.stringMatching(text),
})

describe('an export that is not whole', () => {
  let whole: string
  beforeEach(async () => {
    const parts = [0, 1].map((part) => ({ key: 'list', type: 'list', part, more: part === 0, members: [['a']] }))
    await source.output('import', linesOf(...strings(2), ...parts))
    await source.insi.blobs.set('file', 'content')
    whole = await source.output('export')
  })

  test('is refused wherever it is cut, and leaves nothing', async () => {
    for (let length = 0; length < whole.length - 1; length += length < 20 ? 1 : 7)
      expect(await target.insic('import', whole.slice(0, length))).toMatchObject(failure(/is (empty|incomplete)/))
    for (const length of [...whole.matchAll(/\n(?=.)/g)].map(({ index }) => index + 1))
      expect(await target.insic('import --skip 2', whole.slice(0, length))).toMatchObject(
        failure(/is incomplete.*Export again$/m),
      )
    expect(await contentOf(target)).toBe('')
  })

  test.each<[string, (text: string) => string, string]>([
    ['a changed value', (text) => text.replace('"value":"1"', '"value":"2"'), 'checksum does not match'],
    ['a changed count', (text) => text.replace('"entries":3', '"entries":4'), 'checksum does not match'],
    ['a missing line', (text) => text.replace(/\n.*/, ''), 'checksum does not match'],
    ['a broken line', (text) => text.replace('"k1"', '"k1'), 'Export again'],
    ['no first line', (text) => text.replace(/.*\n/, ''), 'whose beginning is missing'],
    ['other lines before it', (text) => linesOf(...strings(1)) + text, 'whose beginning is missing'],
    ['a second export', (text) => text + text, 'Import one export at a time'],
    ['a cut export before it', (text) => text.replace(/.*\n$/, '') + text, 'Import one export at a time'],
    ['a newer format', (text) => text.replace(':1,', ':2,'), 'newer version of insic'],
    [
      'the error of the server',
      (text) => text.replace(/.*\n$/, linesOf({ insi_export_error: 'DISK_FULL', message: 'No room' })),
      'the export has failed: No room',
    ],
  ])('is refused with %s', async (_name, change, reason) => {
    await writeFile(file, change(whole))
    expect(await target.insic(`import ${file}`)).toMatchObject(failure(reason))
    expect(await target.insic('import', change(whole))).toMatchObject(failure(reason))
  })

  test('can be imported in the way that the error describes', async () => {
    const edited = whole.replace('"value":"1"', '"value":"2"')
    expect(await target.insic('import', edited)).toMatchObject(
      failure(`remove its first and last line: sed '/^{"insi_export/d'`),
    )
    expect(await target.output('import', withoutEnds(edited))).toBe('Imported 3 entries and 1 file.\n')
    expect(await contentOf(target)).toBe(withoutEnds(edited))
  })

  test('is still whole after it was saved on Windows', async () => {
    await target.output('import', Buffer.from(`\uFEFF${whole.replaceAll('\n', '\r\n')}`, 'utf16le'))
    expect(await contentOf(target)).toBe(withoutEnds(whole))
  })
})

test('a cut file changes nothing, and a cut pipe says what it has written', async () => {
  await source.output('import', linesOf(...strings(3000)))
  const cut = (await source.output('export')).split('\n').slice(0, 2500).join('\n')
  await writeFile(file, cut)
  expect(await target.insic(`import ${file}`)).toMatchObject(failure(/is incomplete.*\nImported 0 entries\.\n$/))
  expect(await target.output('count *')).toBe('0\n')
  expect(await target.insic('import', cut)).toMatchObject(failure(/is incomplete.*\nImported 2048 entries\.\n$/))
  expect(await target.output('count *')).toBe('2048\n')
})

test('a file that is cut or damaged does not replace its key', async () => {
  await source.insi.blobs.set('film', new Uint8Array(randomBytes(4_000_000)))
  await target.insi.blobs.set('film', 'old')
  const lines = (await source.output('export')).split(/(?<=\n)/)
  for (const some of [lines.slice(0, -2), lines.slice(1, -2), lines.slice(2, -1), lines.toSpliced(3, 1)]) {
    expect(await target.insic('import', some.join(''))).toMatchObject({ code: 1 })
    expect(await (await target.insi.blobs.get('film'))?.text()).toBe('old')
  }
  expect(await target.output('-o json file uploads')).not.toContain('film')
})

test('--skip continues an export in a file, and --extra delete keeps the keys of the skipped lines', async () => {
  await source.output('import', linesOf(...strings(5)))
  await source.output(`export ${file}`)
  await target.output('import', linesOf(...strings(2), { key: 'extra', value: '' }))
  expect(await target.output(`import ${file} --skip 3 --extra delete`)).toBe(
    'Imported 3 entries.\nDeleted keys that only Insi had: 1.\n',
  )
  expect(await contentOf(target)).toBe(withoutEnds(await readFile(file, 'utf8')))
})

describe('the databases', () => {
  beforeEach(async () => {
    await source.output('set a two --db 2')
    await source.output('cache set a cached')
    await target.output('set a zero')
  })

  test('stay the same', async () => {
    await target.output('import', await source.output('export --db 2'))
    await target.output('import', await source.output('cache export'))
    const values = await Promise.all(['get a', 'get a --db 2', 'cache get a'].map((line) => target.output(line)))
    expect(values).toEqual(['zero\n', 'two\n', 'cached\n'])
  })

  test('can be changed with --db, if the export has only one', async () => {
    await target.output('import --db 7', await source.output('export --db 2'))
    await target.output('import --db 8', await source.output('cache export --db 1'))
    expect([await target.output('get a --db 7'), await target.output('get a --db 8')]).toEqual(['two\n', 'cached\n'])
    expect(await target.insic('import --db 7', await source.output('export'))).toMatchObject(failure('one database'))
  })

  test('do not all become caches with cache import', async () => {
    expect(await target.insic('cache import', await source.output('export'))).toMatchObject(
      failure('more than the cache'),
    )
    expect(await target.output('cache import', await source.output('cache export'))).toBe('Imported 1 entry.\n')
  })

  test('must be caches where they were, and the error names the command', async () => {
    await source.output('settings set --cache-databases 1,3')
    await target.output('settings set --cache-databases 4')
    const [before, whole] = [await contentOf(target), await source.output('export')]
    const refused = await target.insic('import', whole)
    expect(refused).toMatchObject(failure('First run: insic settings set --cache-databases 1,3\n'))
    expect(await contentOf(target)).toBe(before)
    expect(await target.insic('import', await source.output('export --db 3'))).toMatchObject(failure('databases 3,4\n'))
    await target.output('import', await source.output('export --db 2'))
    await target.output('settings set --cache-databases 1,3')
    await target.output('import', whole)
  })
})

test('the empty key is imported, also if it is alone or replaces a collection', async () => {
  await source.insi.redis(['SET', '', 'value'])
  await target.insi.redis(['RPUSH', '', 'member'])
  await target.output('import', await source.output('export'))
  expect(await target.insi.redis(['GET', ''])).toBe('value')
})

test('an edited export warns if Redis clients will not see its cache', async () => {
  await source.output('cache set a 1')
  await target.output('settings set --cache-databases none')
  const { stderr } = await target.insic('import', await contentOf(source))
  expect(stderr).toContain('Redis clients will not see these keys, because their database 1 is durable')
})

test('entries of the cache do not get its default TTL', async () => {
  for (const [key, value] of Object.entries({
    a: '1',
    b: '2',
    long: 'x'.repeat(4_000_000),
    z: 'x'.repeat(1_000_000),
  })) {
    await source.insi.redis(['SET', key, value], { db: 1 })
    await source.insi.redis(['PERSIST', key], { db: 1 })
  }
  await target.output('import', await source.output('export'))
  for (const key of ['a', 'b', 'long', 'z']) expect(await target.insi.redis(['TTL', key], { db: 1 })).toBe(-1)
})

describe("TTLs do not depend on the computer's clock", () => {
  const minutesLeft = async (...command: string[]): Promise<number> =>
    Math.round(Number(await target.insi.redis(command)) / MINUTE_MS)

  test('in an export', async () => {
    await source.output('set session 1 --ttl 5m')
    await source.output('redis HSETEX cart EX 240 FIELDS 1 item 1')
    await source.output('redis EXPIRE cart 300')
    const whole = await source.output('export')
    expect(await target.insic('import', whole)).toEqual({ code: 0, stdout: 'Imported 2 entries.\n', stderr: '' })
    expect([await minutesLeft('PTTL', 'session'), await minutesLeft('PTTL', 'cart')]).toEqual([5, 5])
    expect(await minutesLeft('HPTTL', 'cart', 'FIELDS', '1', 'item')).toBe(4)
    await target.output('delete session')
    expect((await target.insic('import --compare', whole)).stdout).toContain('missing in insi: 1 ("session")')
  })

  test('on a Redis server', async () => {
    const redis = new RedisServer()
    redis.keys.set('session', { value: '1', ttlMs: 5 * MINUTE_MS })
    const { code } = await target.insic(`import redis://127.0.0.1:${await redis.start()}`)
    await redis.stop()
    expect([code, await minutesLeft('PTTL', 'session')]).toEqual([0, 5])
  })
})

describe('a comparison with an export', () => {
  let whole: string
  beforeEach(async () => {
    for (const key of ['a:1', 'a:2', 'a:3', 'b:1']) {
      await source.output(`set ${key} 1`)
      await source.insi.blobs.set(key, '1')
    }
    await source.output('redis --db 1 RPUSH a:list 1 2')
    whole = await source.output('export')
    await target.output('import', whole)
  })

  test('finds each kind of difference, and changes nothing', async () => {
    expect(await target.output('import --compare', whole)).toBe('Compared 9 entries. No differences.\n')
    for (const line of ['set a:1 2', 'expire a:2 1h', 'delete a:3', 'cache set c 1', 'redis --db 1 RPUSH a:list 3'])
      await target.output(line)
    await target.insi.blobs.set('a:1', '1', { cacheControl: 'max-age=1' })
    await target.insi.blobs.move('a:2', 'moved')
    const before = await contentOf(target)
    const { code, stdout } = await target.insic('-o json import --compare', whole)
    const differences = {
      different_value: { count: 2, examples: expect.arrayContaining(['a:1', 'a:list in database 1']) },
      different_ttl: { count: 1, examples: ['a:2'] },
      missing_in_insi: { count: 1, examples: ['a:3'] },
      only_in_insi: { count: 1, examples: ['c in database 1'] },
      different_file: { count: 1, examples: ['a:1'] },
      file_missing_in_insi: { count: 1, examples: ['a:2'] },
      file_only_in_insi: { count: 1, examples: ['moved'] },
    }
    expect([code, JSON.parse(stdout)]).toEqual([1, { entries: 9, differences }])
    expect((await target.insic('import --compare --extra keep', whole)).stdout).not.toContain('only in')
    expect(await contentOf(target)).toBe(before)
  })

  test('deletes extra keys and files only in what the export covers, and only if it is whole', async () => {
    for (const key of ['a:new', 'b:new']) {
      await target.output(`set ${key} 1 --db 5`)
      await target.output(`cache set ${key} 1`)
      await target.insi.blobs.set(key, '1')
    }
    const extras = async (): Promise<string[]> => (await contentOf(target)).match(/\w:new/g) ?? []
    for (const broken of [whole.replace(/.*\n$/, ''), withoutEnds(whole), whole.replace(/\n.*/, '')])
      expect(await target.insic('import --extra delete', broken)).toMatchObject({ code: 1 })
    await target.output('import', whole)
    expect(await extras()).toHaveLength(6)
    using reader = new InsicTenant(node, (await source.insi.keys.create('a', { keyPrefixes: ['a:'] })).key)
    await target.output('import --extra delete', await reader.output('export'))
    expect(await extras()).toEqual(['b:new', 'b:new', 'b:new'])
    await source.output('cache set b:2 1')
    await target.output('cache import --extra delete', await source.output('cache export --prefix b:'))
    expect(await extras()).toHaveLength(2)
    await target.output('import --extra delete', whole)
    expect(await contentOf(target)).toBe(withoutEnds(whole))
  })

  test('does not claim that keys which the API key cannot read are the same', async () => {
    using reader = new InsicTenant(node, (await target.insi.keys.create('a', { keyPrefixes: ['a:'] })).key)
    expect(await reader.insic('import --compare --extra keep', whole)).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('not readable: 2 ("b:1", "b:1")'),
    })
  })

  test('does not claim that there are no extra keys where the API key cannot look', async () => {
    await source.output('delete b:1')
    await source.insi.blobs.delete('b:1')
    const rights = { permissions: ['read', 'write', 'manage'], keyPrefixes: ['a:'] } as const
    using limited = new InsicTenant(node, (await target.insi.keys.create('a', rights)).key)
    const [all, part] = [await source.output('export'), await source.output('export --prefix a:')]
    for (const flags of ['--compare', '--extra delete']) {
      expect(await limited.insic(`import ${flags}`, all)).toMatchObject(failure('cannot read all'))
      await limited.output(`import ${flags}`, part)
    }
    await limited.output('import --compare --extra keep', all)
  })

  test('deletes nothing for an empty export, which may be of the wrong tenant', async () => {
    using other = new InsicTenant(node, await node.createKey())
    const empty = await other.output('export')
    await other.output('import --extra delete', empty)
    expect(await target.insic('import --extra delete', empty)).toMatchObject(failure('export is empty'))
    expect(await contentOf(target)).toBe(withoutEnds(whole))
  })
})

describe.each(['its own', 'a restricted'])('an import with %s API key fails', (kind) => {
  let importer: InsicTenant
  beforeEach(async () => {
    const rights = { permissions: ['read', 'write'], keyPrefixes: ['k'] } as const
    importer = new InsicTenant(node, kind === 'its own' ? target.key : (await target.insi.keys.create('k', rights)).key)
  })
  afterEach(() => importer.insi.close())

  async function asRoot(line: string): Promise<void> {
    const environment = {
      INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
      INSI_PRIVATE_ADDRESS: `127.0.0.1:${node.port('private')}`,
      INSI_INSTANCE_SECRET: SECRET,
    }
    expect(await run(['--root', ...line.split(' ')], environment)).toMatchObject({ code: 0 })
  }
  const backUp = (): Promise<void> => asRoot(`cluster backup ${node.directory}/${targetName}.insi`)
  const restore = (): Promise<void> => asRoot(`tenant restore ${targetName} ${node.directory}/${targetName}.insi --yes`)
  const hasWritten = (): Promise<unknown> =>
    eventually('the import has written', async () => (await target.output('count *')) !== '0\n' || undefined)
  const CHANGED = /restored during the import, or its cache databases were changed.*\nImported \d+ entr\w+\.\n$/

  test('if the tenant is restored, and stores no list with a hole', async () => {
    const members = [['x'.repeat(100_000)]]
    async function* list(): AsyncGenerator<string> {
      for (let part = 0; part < 60; part++) {
        if (part === 15) await hasWritten().then(backUp)
        if (part === 45) await restore()
        yield linesOf({ key: 'k', type: 'list', part, more: part < 59, members })
      }
    }
    expect(await importer.insic('import', list())).toMatchObject(failure(CHANGED))
    expect(await target.output('count *')).toBe('0\n')
  })

  test('if the tenant is restored, and writes nothing more', async () => {
    await backUp()
    async function* keys(): AsyncGenerator<string> {
      yield linesOf(...strings(1500))
      await hasWritten().then(restore)
    }
    expect(await importer.insic('import', keys())).toMatchObject(failure(CHANGED))
    expect(await target.output('count *')).toBe('0\n')
  })

  test('if a database becomes a cache, and puts nothing into that', async () => {
    await source.output('import', linesOf(...strings(1500), { key: 'k', db: 2, type: 'set', members: [['a']] }))
    const lines = (await source.output('export')).split(/(?<=\n)/)
    async function* keys(): AsyncGenerator<string> {
      yield lines.slice(0, 1200).join('')
      await hasWritten()
      await target.output('settings set --cache-databases 1,2')
      yield lines.slice(1200).join('')
    }
    expect(await importer.insic('import', keys())).toMatchObject(failure(CHANGED))
    expect(await target.output('cache count * --db 2')).toBe('0\n')
  })
})

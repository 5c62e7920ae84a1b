// insic import, batch and txn with files that other programs have written, against a real node.
import { gzipSync } from 'node:zlib'
import { API_PREFIX } from '../../../src/contract/route.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let environment: Readonly<Record<string, string>>
beforeAll(async () => {
  node = await HttpNode.start({ config: 'limits: { valueSizeMax: 1MiB }' })
})
afterAll(() => node.stop())
beforeEach(async () => {
  environment = { INSI_API_KEY: await node.createKey(), INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
})

const insic = (line: string, stdin: string | Uint8Array = ''): Promise<Ran> =>
  run(line.split(' '), environment, { stdin })

test.each(['', '\n'])('the empty input %j is refused, because a failed export looks like that', async (text) => {
  expect(await insic('import', text)).toMatchObject({ code: 1, stderr: expect.stringContaining('is empty') })
})

test.each(['[]', 'key,value\n'])('%j has no entries', async (text) => {
  expect(await insic('import', text)).toEqual({ code: 0, stdout: 'Imported 0 entries.\n', stderr: '' })
})

test('the error for a file that cannot be imported does not say how to continue', async () => {
  expect((await insic('import', '*2\r\n$6\r\nSELECT\r\n')).stderr).toMatch(/AOF file.*\nImported 0 entries\.\n$/)
})

const utf16be = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()

describe.each<[string, (text: string) => Uint8Array]>([
  ['a byte order mark', (text) => Buffer.from(`\uFEFF${text}`)],
  ['UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['big-endian UTF-16', utf16be],
  ['gzip', (text) => gzipSync(text)],
  ['two gzip files in one', (text) => Buffer.concat([gzipSync(text.slice(0, 5)), gzipSync(text.slice(5))])],
  ['compressed UTF-16', (text) => gzipSync(utf16be(text))],
])('a file with %s', (_name, encoded) => {
  test('can be imported', async () => {
    expect(await insic('import', encoded('{"key":"a","value":"ü😀"}\n'))).toMatchObject({
      stdout: 'Imported 1 entry.\n',
    })
    expect(await insic('get a')).toMatchObject({ stdout: 'ü😀\n' })
  })

  test('can be a batch or a transaction', async () => {
    expect(await insic('batch', encoded('[{"op":"set","key":"a","value":"ü😀"}]'))).toMatchObject({ code: 0 })
    expect(await insic('txn', encoded('{"then":[{"op":"get","key":"a"}]}'))).toMatchObject({
      stdout: expect.stringContaining('OK  get a: ü😀'),
    })
  })
})

test.each(['import', 'batch'])('%s reports damaged files', async (command) => {
  const whole = gzipSync('{"key":"a","value":"1"}\n')
  const { code, stderr } = await insic(command, whole.subarray(0, -4))
  expect(code).toBe(1)
  expect(stderr).toContain('Error: cannot read stdin: unexpected end of file')
  expect((await insic(command, Buffer.of(0xff, 0xfe, 0x00, 0xdc))).stderr).toContain('Error: cannot read stdin: ')
})

test.each([
  '{"key":"a","value":"1","expires_at":null}',
  '{"key":"a","value":"1","ttl_ms":null,"encoding":null}',
  '{"key":"a","value":"1","ttl_ms":-1}',
  '{"Key":"a","VALUE":"1","ttlMs":-1}',
  '{"key":"a","value":"1","revision":7,"expires_at":null}',
])('%s is a key that does not expire', async (line) => {
  expect(await insic('import', line)).toMatchObject({ code: 0, stderr: '' })
  expect((await insic('get a')).stdout).toBe('1\n')
  expect((await insic('ttl a')).stdout).toBe('never\n')
})

test('text that looks like base64 is not decoded because of another encoding', async () => {
  const { stderr } = await insic('import', '{"key":"a","value":"password","encoding":"utf-8"}')
  expect(stderr).toMatch(/^Error: line 1: .*encoding can only be base64/)
})

test.each([
  '02.01.2031',
  '2031-02-30',
  '2031-02-30T00:00:00Z',
  '2029-02-29T00:00:00+01:00',
  '2031-13-01T00:00:00Z',
  '2031-01-02T25:00:00Z',
  '2031-01-02T03:04:05',
  '2031-01-02 03:04:05',
  'Thu, 02 Jan 2031 03:04:05',
])('the expiration %s is rejected', async (date) => {
  const { stderr } = await insic('import', JSON.stringify({ key: 'a', value: '1', expires_at: date }))
  expect(stderr).toMatch(/^Error: line 1: .*expires_at must be an existing date with a time zone/)
})

test.each(['T01:00:00.123456+01:00', ' 00:00:00Z', 'T00:00Z', ' 00:00:00+00', ' 02:00:00.5+02'])(
  'an expiration can end with %s',
  async (time) => {
    const day = `${new Date().getUTCFullYear() + 1}-12-31`
    await insic('import', JSON.stringify({ key: 'a', value: '1', expires_at: day + time }))
    const { expires_at: expiresAt } = JSON.parse((await insic('-o json ttl a')).stdout) as { expires_at: string }
    expect(Math.round(Date.parse(expiresAt) / 60_000)).toBe(Date.parse(day) / 60_000)
  },
)

test.each([
  ['an array', '[{"key":"a","value":"1"},{"key":"b","value":"{[\\"\\\\"}]'],
  [
    'a formatted array',
    '[\n  {\n    "key": "a",\n    "value": "1"\n  }, {\n    "key": "b",\n    "value": "{[\\"\\\\"\n  }\n]\n',
  ],
  ['formatted objects', '{\n\t"key": "a",\n\t"value": "1"\n}\n{\n\t"key": "b",\n\t"value": "{[\\"\\\\"\n}\n'],
  [
    'Windows line breaks and empty lines',
    '\r\n{"key":"a","value":"1"}\r\n\r\n  \r\n{"key":"b","value":"{[\\"\\\\"}\r\n\r\n',
  ],
  ['an array with an object on each line', '[{"key":"a","value":"1"}\n,{"key":"b","value":"{[\\"\\\\"}\n]'],
  ['objects without line breaks', '{"key":"a","value":"1"}{"key":"b","value":"{[\\"\\\\"}'],
])('a file with %s can be imported', async (_name, text) => {
  expect(await insic('import', text)).toEqual({ code: 0, stdout: 'Imported 2 entries.\n', stderr: '' })
  expect((await insic('get a')).stdout).toBe('1\n')
  expect((await insic('get b')).stdout).toBe('{["\\\n')
})

test('the output of iterate entries can be imported, page by page and formatted', async () => {
  const text = Array.from({ length: 1500 }, (_, at) => `{"key":"k${at}","value":"${at}"}\n`).join('')
  await insic('import', text)
  const pages = (await insic('-o json iterate entries * --all --limit 1200')).stdout
  expect(pages.trim().split('\n')).toHaveLength(2)
  for (const output of [pages, pages.replaceAll(/[{,]/g, '$&\n')]) {
    environment = { ...environment, INSI_API_KEY: await node.createKey() }
    expect((await insic('import', output)).stdout).toBe('Imported 1500 entries.\n')
    expect((await insic('get k1499')).stdout).toBe('1499\n')
  }
})

test.each([', {', '},\n{'])('an import of a formatted array can continue with --skip after %j', async (between) => {
  const entries = Array.from({ length: 1100 }, (_, at) => `\n"key": "k${at}",\n"value": "1"\n`)
  const text = `[{${entries.join(between === ', {' ? '}, {' : between)}}]`
  const { stderr } = await insic('import', text.replace('"k1090"', '5'))
  expect(stderr).toContain('Imported 1024 entries.')
  const skip = /--skip \d+/.exec(stderr)?.[0] ?? '--skip 0'
  expect((await insic(`import - ${skip}`, text)).stdout).toMatch(/^Imported (76|1100) entries/)
  expect((await insic('count *')).stdout).toBe('1100\n')
})

describe('CSV', () => {
  const entries = async (): Promise<string> => (await insic('iterate entries *')).stdout

  test.each([
    'key,value\nü,"A, ""B""\nC"\nb,\n',
    '\uFEFF"Key";"Value"\r\n"ü";"A, ""B""\nC"\r\n;\r\n\r\n"b";""',
    'sep=;\r\nvalue;key;\r\n"A, ""B""\nC";ü;\r\n;b;\r\n',
    'key\tvalue\tttl_ms\rü\t"A, ""B""\nC"\t\rb\t\t60000\r',
    'key, value, expires_at\nü, "A, ""B""\nC", 2131-01-02T03:04:05Z\nb, ,\n',
    'Users, 2031;\n;\nKey;Value\nü;"A, ""B""\nC"\nb;\n',
    'Key,Value,Expires At\nü,"A, ""B""\nC",\nb,,\nold,1,2001-01-02T03:04:05Z',
  ])('%j is imported', async (text) => {
    expect(await insic('import', text)).toMatchObject({ code: 0, stdout: 'Imported 2 entries.\n' })
    expect(await entries()).toBe('b\t\nü\tA, "B"\\nC\n')
  })

  test.each(['3600000.0', '3.6E+06', '36e5'])('a TTL can be written as %s', async (ttl) => {
    await insic('import', `key,value,ttl_ms\na,1,${ttl}`)
    expect((await insic('ttl a')).stdout).toMatch(/^(1h|59m)/)
  })

  test('rows above the header can be skipped, and a warning names an ignored expiration', async () => {
    const { code, stderr } = await insic('import --key-column id --skip 1', 'By,Al\nid,value,Expiry\na, 1,soon')
    expect([code, stderr, await entries()]).toEqual([0, expect.stringContaining('"Expiry" is ignored'), 'a\t 1\n'])
  })

  test('columns can be chosen, and rows skipped', async () => {
    const text = 'Name,Email,value\nAl,too,many,columns\n"Bo 5""",b@x,2\n'
    expect((await insic('import --key-column email --value-column Name --skip 2', text)).code).toBe(0)
    expect(await entries()).toBe('b@x\tBo 5"\n')
  })
})

test('JSON can follow skipped lines that are not JSON', async () => {
  expect((await insic('import --skip 1', 'Result:\n{"key":"a","value":"1"}')).stdout).toBe('Imported 1 entry.\n')
})

test.each<[string | Uint8Array, string]>([
  ['key,value\r\na,"1\r\n2"\r\nuser:1,Alice, Smith\r\n', 'line 4 has 3 columns instead of 2'],
  ['// exported today\n{"key":"a","value":"1"}', 'line 1: not a JSON object'],
  ['```csv\nkey,value\na,1\n```\n', 'line 4 is a Markdown code fence'],
  ['```json\n{"key":"a","value":"1"}\n```\n', 'line 1 is a Markdown code fence'],
  ['By,Al\n\nkey,value\na,1', 'line 1 is above the header. To ignore such lines, add --skip 2'],
  ['user:1,Alice\n', 'line 1: not a JSON object, and not a CSV header with a column "key"'],
  ['key,value,tll\na,1,2\n', 'line 1: unknown column "tll". Choose the columns'],
  ['key,value,Value\na,1,2\n', 'line 1: there are two columns "value"'],
  ['key,value\na,1\nb,"2\nc,3\n', 'line 3: a quote is misplaced or not closed'],
  ['key,value\na,"5 inch\nb,2\nc,"3"\n', 'line 2: a quote is misplaced'],
  [Buffer.from('key,value\na,Zoë\n', 'latin1'), 'cannot read stdin: line 2 is not UTF-8. Save the file as UTF-8'],
  [Buffer.from('REDIS0011\xfa\x09redis-ver', 'latin1'), 'cannot read stdin: the file is an RDB or AOF file'],
  ['*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n', 'cannot read stdin: the file is an RDB or AOF file'],
  ['key;value;ttl_ms\na;1;60.000', 'line 2: ttl_ms must be a whole number without separators, not "60.000"'],
  ['key,value,ttl_ms\na,1,1.5', 'line 2: ttl_ms must be a whole number'],
  [
    'HSET "film:1" title "Night Train"\n',
    'this is a list of Redis commands. Run them with: REDISCLI_AUTH=$INSI_API_KEY redis-cli < FILE',
  ],
  ['\nset city Lyon\r\n', 'this is a list of Redis commands'],
  ['Set name,Set number\na,1\n', 'line 1: not a JSON object, and not a CSV header'],
  ['[{"key":"a","value":"1"},\n', 'line 2: the file is incomplete'],
  ['{"key":"a","value":"1"}\n\n{"key":"b,"value":"1"}\n{"key":"c","value":"1"}\n', 'line 3: '],
  ['{"key":"a","value":"1"}\n{"key":"b","value":"1"\n{"key":"c","value":"1"}\n', 'line 2: '],
  ['{\n"key": "a",\n"value": "1"\n}\n{\n"key": "b",\n"value": 1\n}\n', 'line 5: key "b": value: not a string'],
  ['{"entries":[{"key":"a","value":"1"},null]}', 'line 1: not an object'],
])('%j is rejected', async (text, reason) => {
  expect((await insic('import', text)).stderr).toContain(`Error: ${reason}`)
})

test.each([
  ['redis://:hunter2@db/0?family=0', 'Options after ? are not supported. Leave them out'],
  ['redis://me:1?hunter2@db', 'Percent-encode special characters in the password'],
  ['redis://:hunter2@db/cache', 'Check the host, the port and the number of the database'],
])('the error for %s names the part to change', async (address, advice) => {
  const { stderr } = await insic(`import ${address}`)
  expect(stderr).toContain(`for TLS. ${advice}`)
  expect(stderr).not.toContain('hunter2')
})

test.each(['STRING', 'string'])('the error for the type %s says how to import strings', async (type) => {
  const { stderr } = await insic('import', JSON.stringify({ key: 'a', type, value: '1' }))
  expect(stderr).toMatch(/Leave it out for a string.*insic import redis:/)
})

describe('an error from the server names the line and the key', () => {
  const invalid = { key: 'bad "key"', value: '1', ttl_ms: 0 }
  const long = { key: 'x'.repeat(40_000), value: '1' }
  test.each([
    [invalid, 'line 702: key "bad \\"key\\"": '],
    [long, `line 702: key "${'x'.repeat(100)}": `],
    [{ key: '', value: '1' }, 'line 702: key "": '],
    [{ key: 'large', value: 'x'.repeat(1_100_000) }, 'line 702: key "large": '],
  ])('%# in a batch and alone', async (entry, place) => {
    const before = Array.from({ length: 700 }, (_, at) => `{"key":"k${at}","value":"1"}\n`).join('')
    const line = JSON.stringify(entry)
    for (const text of [`${before}\n${line}\n{"key":"z","value":"1"}`, '\n'.repeat(701) + line]) {
      expect((await insic('import', text)).stderr).toContain(place)
      expect(JSON.parse((await insic('-o json import', text)).stderr)).toMatchObject({
        message: expect.stringContaining(place),
      })
    }
  })

  test('when the tenant reaches its quota', async () => {
    const limits = { bytes_on_disk: 1000 }
    const { INSI_API_KEY: key } = environment
    const response = await node.call('private', `${API_PREFIX}/admin/limits/set`, {
      token: ROOT_KEY,
      body: { api_key: key, limits },
    })
    expect(response.status).toBe(200)
    const lines = ['{"key":"a","value":"1"}', `{"key":"b","value":"${'x'.repeat(2000)}"}`]
    expect((await insic('import', lines.join('\n'))).stderr).toContain('line 2: key "b"')
    expect((await insic('import', lines[1])).stderr).toContain('line 1: key "b"')
  })
})

test.each([
  [
    'batch',
    '[\n{"op":"set","key":"}]\\"","value":"["},\n\n{"op":"set","key":"b","value":"1","ttl":5}]',
    'line=4 key=b',
  ],
  ['batch', '{\n"operations": [\n{"op":"get","key":"a"}, {"op":"sett",\n"key":"b"}]}', 'line=3 key=b'],
  [
    'txn',
    '{"compare":[{"op":"missing","key":"x"}],\n"then":[{"op":"set","key":"a","value":"1"},\n{"op":"bump","key":"a b"}]}',
    'line=3 key="a b"',
  ],
  [
    'txn',
    '{\n"then":[],\n"else":[\n{"op":"set","key":"a","value":"1"},\n{"op":"setnx","key":"a","value":1}]}',
    'line=5 key=a',
  ],
])('an error of %s names the line and the key of the operation: %j', async (command, text, place) => {
  const { code, stderr } = await insic(command, text)
  expect(code).toBe(1)
  expect(stderr).toContain(`msg="The server rejected an operation" ${place}\n`)
})

describe.each(['a\0b', 'x'.repeat(40_000)])('an operation with an invalid key', (key) => {
  test.each(['batch', 'txn'])('is located in a %s, in JSON too', async (command) => {
    const list = command === 'batch' ? 'operations' : 'then'
    const text = `{"${list}":[\n{"op":"get","key":"a"},\n{"op":"get","key":${JSON.stringify(key)}}]}`
    expect((await insic(command, text)).stderr).toContain('msg="The server rejected an operation" line=3 ')
    const { message } = JSON.parse((await insic(`-o json ${command}`, text)).stderr) as { readonly message: string }
    expect(message).toMatch(/^line 3: /)
  })
})

test.each([
  ['[\n{"op":"get","key":a}]', "line 2: Unexpected token 'a'"],
  ['[\n{"op":"get","key":"a"},\n\n]\n', "line 4: Unexpected token ']'"],
  ['[\n{"op":"get",}]', 'line 2: Expected double-quoted property name\n'],
  ['{"then":[\n{"op":"get","key":"a"}\n', "line 3: Expected ',' or ']'"],
  ['{"then":[],\n"compares":[]}', "line 2: stdin has an unknown field 'compares'"],
])('the error of a txn that is %j names the line', async (text, message) => {
  expect((await insic('txn', text)).stderr).toContain(message)
})

test('import counts the keys that it replaces', async () => {
  await insic('set a newer')
  const text = '{"key":"a","value":"1"}\n{"key":"b","value":"2"}\n'
  expect((await insic('import', text)).stdout).toBe('Imported 2 entries.\nReplaced 1 entry that already existed.\n')
  expect(JSON.parse((await insic('-o json import', text)).stdout)).toEqual({ entries: 2, replaced: 2 })
})

describe('keys that repeat', () => {
  const linesOf = (...entries: readonly object[]): string => entries.map((one) => JSON.stringify(one)).join('\n')
  const resultOf = async (line: string, text: string): Promise<unknown> =>
    JSON.parse((await insic(`-o json ${line}`, text)).stdout)
  const PAST = '2001-01-02T03:04:05Z'
  const list = (member: string) => ({ key: 'a', type: 'list', members: [[member]] })

  test.each([
    'key,value\nann,Lyon\nbob,Oslo\nann,Rome',
    '\n{"key":"ann","value":"Lyon"}\n{"key":"bob","value":"Oslo"}\n{"key":"ann","value":"Rome"}',
    '[\n{"key":"ann","value":"Lyon","db":0},\n{"key":"bob","value":"Oslo"},\n{"key":"ann","value":"Rome"}]',
    '\n\n{"entries":[{"key":"YW5u","key_encoding":"base64","value":"Lyon"},{"key":"bob","value":"Oslo"}]}\n{"entries":[{"key":"ann","value":"Rome"}]}',
  ])('count once and cause a warning in %j', async (text) => {
    expect(await insic('import', text)).toEqual({
      code: 0,
      stdout: 'Imported 2 entries.\n',
      stderr:
        'Warning: Some keys appear more than once, so 1 entry was overwritten. The first duplicate is on line 4 (key "ann").\n',
    })
    expect((await insic('iterate entries *')).stdout).toBe('ann\tRome\nbob\tOslo\n')
    expect(await resultOf('import', text)).toEqual({ entries: 2, replaced: 2, repeated: 1 })
  })

  test.each(['', 'cache '])('are found across the batches of %simport, and in one that fails', async (space) => {
    await insic(`${space}set k1 old`)
    const text = linesOf(...Array.from({ length: 1100 }, (_, at) => ({ key: `k${at % 1000}`, value: `${at}` })))
    expect(await resultOf(`${space}import`, text)).toEqual({ entries: 1000, replaced: 1, repeated: 100 })
    expect((await insic(`${space}get k99`)).stdout).toBe('1099\n')
    expect((await insic(`${space}import`, `${text}\n{}`)).stderr).toMatch(/Imported 1000 .*\n.* 24 entries were over/)
  })

  test('the same name in another database is another key', async () => {
    await insic('cache set a 1')
    const text = linesOf({ key: 'a', value: '1' }, { key: 'a', value: '2', db: 2 }, { ...list('x'), db: 3 })
    expect(await insic('import', text)).toEqual({ code: 0, stdout: 'Imported 3 entries.\n', stderr: '' })
  })

  test.each<[string, object[], string, number, number]>([
    [
      'a string without a TTL',
      [
        { key: 'a', value: '1', ttl_ms: 9e6 },
        { key: 'a', value: '2' },
      ],
      'string',
      1,
      1,
    ],
    ['a collection', [{ key: 'a', value: '1' }, list('x'), { ...list('y'), type: 'set' }], 'set', 1, 2],
    ['a string after a collection', [list('x'), { key: 'YQ==', key_encoding: 'base64', value: '1' }], 'string', 1, 1],
    ['an expired string', [list('x'), { key: 'a', value: '2', expires_at: PAST }], 'none', 0, 1],
    [
      'an expired collection',
      [
        { key: 'a', value: '1' },
        { ...list('x'), expires_at: PAST },
      ],
      'none',
      0,
      1,
    ],
    [
      'one after an expired entry',
      [{ key: 'a', value: '1' }, { key: 'a', value: '2', expires_at: PAST }, list('x')],
      'list',
      1,
      1,
    ],
  ])('the last entry wins if it is %s', async (_name, entries, type, count, repeated) => {
    const deleted = type === 'none' ? 1 : undefined
    expect(await resultOf('import', linesOf(...entries))).toEqual({ entries: count, repeated, deleted })
    expect((await insic('redis TYPE a')).stdout).toBe(`${type}\n`)
    expect((await insic('redis TTL a')).stdout).toBe(type === 'none' ? '-2\n' : '-1\n')
  })

  test('an expired entry leaves a key alone that the import has not stored', async () => {
    await insic('set a 1')
    expect(await resultOf('import', linesOf({ key: 'a', value: '2', expires_at: PAST }))).toEqual({ entries: 0 })
    expect((await insic('get a')).stdout).toBe('1\n')
  })

  test('the output says how many keys were deleted, and how many entries had expired', async () => {
    await insic('set a old')
    const expired = ['a', 'b'].map((key) => ({ key, value: '2', expires_at: PAST }))
    expect(await insic('import', linesOf(...expired))).toEqual({
      code: 0,
      stdout: 'Imported 0 entries.\n',
      stderr: 'Warning: 2 entries had expired and were not imported.\n',
    })
    const { stdout } = await insic('import', linesOf({ key: 'a', value: '1' }, ...expired))
    expect(stdout).toContain('Deleted 1 key whose last entry had expired.\n')
    expect((await insic('count *')).stdout).toBe('0\n')
  })

  describe('an import that the server rejects halfway through a batch', () => {
    const [a, b, bad] = ['a', 'b', ''].map((key) => ({ key, value: '1' })) as [object, object, object]
    const expired = { ...a, expires_at: PAST }

    test.each([
      ['key,value\nann,Lyon\nbob,Oslo\n,x', 3],
      ['key,value\nann,Lyon\nbob,Oslo\n,x'.replaceAll(',', ';'), 3],
      [linesOf(a, b, bad), 2],
      [JSON.stringify([a, b, bad], null, 2), 9],
    ])('counts what it has stored of %j, and continues after that', async (text, skip) => {
      const { stderr } = await insic('import', text)
      expect(stderr).toContain(`Imported 2 entries. To continue, run the same command with --skip ${skip}\n`)
      const corrected = text.replace('""', '"c"').replace(/\n(?=[,;])/, '\nc')
      expect((await insic(`import - --skip ${skip}`, corrected)).stdout).toBe('Imported 1 entry.\n')
      expect((await insic('count *')).stdout).toBe('3\n')
    })

    test('warns of a duplicate in that batch', async () => {
      const rows = Array.from({ length: 1500 }, (_, at) => `k${at + 1},x`)
      const { stderr } = await insic('import', ['key,value', ...rows.with(1199, 'k1,y').with(1399, ',x')].join('\n'))
      expect(stderr).toMatch(/Imported 1398 entries.* --skip 1400\n.*1 entry was overwritten.* line 1201 /)
      expect((await insic('count *')).stdout).toBe('1398\n')
    })

    test.each<[string, object[], number, number, string]>([
      ['a collection', [b, list('x'), { ...b, key: 'd' }, bad], 2, 1, 'list'],
      ['an entry that expires later in the batch', [b, a, bad, expired], 2, 1, 'none'],
      ['the deletion of a key', [a, expired, b, bad], 1, 3, 'none'],
    ])('does not skip %s', async (_name, entries, count, skip, type) => {
      const text = linesOf(...entries)
      expect((await insic('import', text)).stderr).toMatch(new RegExp(`Imported ${count} .* --skip ${skip}\n`))
      expect((await insic('count *')).stdout).toBe(`${count}\n`)
      expect((await insic(`import - --skip ${skip}`, text.replace('""', '"c"'))).code).toBe(0)
      expect((await insic('redis TYPE a')).stdout).toBe(`${type}\n`)
    })

    test('counts what it has stored before it reached the quota', async () => {
      const body = { api_key: environment['INSI_API_KEY'], limits: { bytes_on_disk: 5000 } }
      await node.call('private', `${API_PREFIX}/admin/limits/set`, { token: ROOT_KEY, body })
      const entries = Array.from({ length: 10 }, (_, at) => ({ key: `k${at}`, value: 'x'.repeat(1000) }))
      const { stderr } = await insic('import', linesOf(...entries))
      const count = Number((await insic('count *')).stdout)
      expect(stderr).toContain(`Imported ${count} entries. To continue, run the same command with --skip ${count}\n`)
    })
  })

  test('an evicted key counts once, and one that has expired does not count', async () => {
    const body = { api_key: environment['INSI_API_KEY'], limits: { bytes_in_memory: 5000 } }
    await node.call('private', `${API_PREFIX}/admin/limits/set`, { token: ROOT_KEY, body })
    const entries = Array.from({ length: 40 }, (_, at) => ({ key: `k${at >> 1}`, value: 'x'.repeat(1000) }))
    const result = await resultOf('cache import', linesOf(...entries, { key: 'k0', value: '', expires_at: PAST }))
    const remaining = Number((await insic('cache count *')).stdout)
    expect(result).toMatchObject({ entries: 19, remaining, left_out: { evicted: { count: 19 - remaining } } })
  })
})

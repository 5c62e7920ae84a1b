// Sends awkward keys, values, collections and files through insic export and insic import, and compares their bytes.
import * as fc from 'fast-check'
import { API_PREFIX } from '../../../src/contract/route.ts'
import { InsicTenant } from '../../support/insic-tenant.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { runCount } from '../../support/run-count.ts'
import { unicodeText } from '../../support/text-arbitrary.ts'

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start({ config: 'cache: { standard-ttl: 1h }' })
})
afterAll(() => node.stop())

const FAR_MS = 4_000_000_000_000
const TEXTS = ['', '\\x', '\\x41', '*', '\r\n', '\0', '\uFEFF', '\u2028', '1.10', '"more":true', '{"insi_export":1}']
const word = fc.oneof(
  fc.oneof(fc.constantFrom(...TEXTS), unicodeText).map((text) => Buffer.from(text)),
  fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)),
)
/** Some take several lines, which can end within a character. */
const content = fc.oneof(
  { weight: 8, arbitrary: word },
  fc
    .tuple(fc.constantFrom(786_432, 786_433, 1_600_001), word)
    .map(([size, fill]) => Buffer.alloc(size, fill.length > 0 ? fill : '€')),
)
const words = fc.uniqueArray(word, { minLength: 1, maxLength: 5, selector: (one) => one.toString('hex') })
const score = fc.oneof(
  fc.constantFrom('inf', '-inf', '0.1', '9007199254740993'),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
)

type Command = readonly (string | number | Buffer)[]

/** The commands that create a key, and those that read it. */
const commandsFor = (key: Buffer): fc.Arbitrary<readonly [Command[], Command[]]> =>
  fc.oneof(
    content.map((value): [Command[], Command[]] => [[['SET', key, value]], [['GET', key]]]),
    fc
      .tuple(words, content)
      .map(([all, last]): [Command[], Command[]] => [[['RPUSH', key, ...all, last, ...all]], [['LRANGE', key, 0, -1]]]),
    words.map((all): [Command[], Command[]] => [
      [['SADD', key, ...all]],
      [
        ['SCARD', key],
        ['SMISMEMBER', key, ...all],
      ],
    ]),
    fc
      .tuple(words, score)
      .map(([all, one]): [Command[], Command[]] => [
        [['ZADD', key, ...all.flatMap((member) => [one, member])]],
        [['ZRANGE', key, 0, -1, 'WITHSCORES']],
      ]),
    fc.tuple(words, word).map(([all, value]): [Command[], Command[]] => [
      [
        ['HSET', key, ...all.flatMap((field) => [field, value])],
        ['HPEXPIREAT', key, FAR_MS + 1, 'FIELDS', 1, ...all.slice(-1)],
      ],
      [
        ['HGETALL', key],
        ['HPEXPIRETIME', key, 'FIELDS', all.length, ...all],
      ],
    ]),
    fc.tuple(words, word).map(([all, name]): [Command[], Command[]] => [
      [
        ...all.map((one, at) => ['XADD', key, `${at + 1}-18446744073709551615`, one, name]),
        ['XGROUP', 'CREATE', key, name, 0],
        ['XREADGROUP', 'GROUP', name, name, 'COUNT', 2, 'STREAMS', key, '>'],
        ['XDEL', key, '1-18446744073709551615'],
      ],
      [
        ['XINFO', 'STREAM', key],
        ['XRANGE', key, '-', '+'],
        ['XINFO', 'GROUPS', key],
        ['XPENDING', key, name],
      ],
    ]),
  )

const storedKey = word.chain((key) =>
  fc.record({ key: fc.constant(key), db: fc.constantFrom(0, 1, 15), hasTtl: fc.boolean(), commands: commandsFor(key) }),
)

const storedFile = fc.record({
  key: fc.tuple(unicodeText, fc.constantFrom('.png', '/', '%41+ ')).map((parts) => parts.join('').replaceAll('\0', '')),
  body: content,
  type: fc.constantFrom('text/plain; charset="a b"', 'application/octet-stream', 'multipart/form-data; boundary=x'),
  headers: fc.record(
    {
      'content-encoding': fc.constant('br'),
      'content-disposition': fc.constantFrom('inline', `attachment; filename*=UTF-8''%C3%BC%22%25.pdf`),
      'cache-control': fc.constantFrom('no-cache, public', 'max-age=60'),
      'content-language': fc.constant('de, en-US'),
      expires: fc.constant(new Date(FAR_MS).toUTCString()),
    },
    { requiredKeys: [] },
  ),
})

const FILE_HEADERS = [
  'etag',
  'content-type',
  'content-encoding',
  'content-disposition',
  'cache-control',
  'content-language',
  'expires',
]

test('a copy has the same bytes', async () => {
  const keys = fc.uniqueArray(storedKey, { maxLength: 12, selector: ({ db, key }) => `${db} ${key.toString('hex')}` })
  const property = fc.asyncProperty(keys, fc.array(storedFile, { maxLength: 3 }), async (all, files) => {
    using source = new InsicTenant(node, await node.createKey())
    using target = new InsicTenant(node, await node.createKey())
    for (const { commands, db, hasTtl, key } of all) {
      for (const command of [...commands[0], hasTtl ? ['PEXPIREAT', key, FAR_MS] : ['PERSIST', key]])
        await source.insi.redis(command, { db })
    }
    for (const { body, headers, key, type } of files) {
      const query = new URLSearchParams({ key, overwrite: 'true', content_type: type }).toString()
      const options = { method: 'PUT', token: source.key, body, headers }
      expect((await node.call('public', `${API_PREFIX}/blob/set?${query}`, options)).status).toBe(200)
    }
    const contentOf = async ({ insi, key: token }: InsicTenant): Promise<unknown[]> => {
      const found: unknown[] = []
      for (const { commands, db, key } of all) {
        for (const command of [...commands[1], ['DBSIZE']])
          found.push(JSON.stringify(await insi.redis(command, { db })))
        // In hours, because a string expires later by the time that its request took.
        found.push(Math.round(Number(await insi.redis(['PEXPIRETIME', key], { db })) / 3_600_000))
      }
      for (const { key } of files) {
        const { headers } = await node.call('public', `${API_PREFIX}/blob/get?key=${encodeURIComponent(key)}`, {
          token,
          method: 'HEAD',
        })
        found.push(FILE_HEADERS.map((name) => headers[name]))
      }
      return found
    }
    const whole = await source.output('export')
    expect(await target.insic('import', whole)).toMatchObject({ code: 0, stderr: '' })
    expect(await contentOf(target)).toEqual(await contentOf(source))
    expect(await target.output('import --compare', whole)).toContain('No differences')
  })
  await fc.assert(property, { seed: 1, numRuns: runCount(250), endOnFailure: true })
})

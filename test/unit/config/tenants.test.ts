// The declared tenants in the configuration.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import {
  SECRET_LINE,
  STRONG_SECRET,
  errorOf,
  faultsOf,
  parse,
  singleNodeFile,
  snakeCaseSample,
} from './cluster-file.ts'

const folder = mkdtempSync(path.join(tmpdir(), 'insi-entities-'))
afterAll(() => rmSync(folder, { recursive: true }))

const fileWith = (tenants: string): string => singleNodeFile(SECRET_LINE, `entities: ${tenants}`)
function keyFile(content: string | Buffer): string {
  writeFileSync(path.join(folder, 'key'), content)
  return fileWith(`{ shop: { api_key_file: ${path.join(folder, 'key')} } }`)
}

test('tenants have limits with units, and keys from the file or the environment', () => {
  const text = fileWith('{ shop: { apiKey: one, limits: { disk: 2Gi, events_per_day: unlimited } }, __proto__: }')
  expect(parse(text, { environment: { INSI_DEFAULT_API_KEY: 'two\n' } }).config.entities).toEqual([
    { name: 'shop', id: null, apiKey: 'one', limits: { diskBytes: 2 ** 31, eventsPerDay: null } },
    { name: '__proto__', id: null, apiKey: null, limits: {} },
    { name: 'default', id: null, apiKey: 'two', limits: {} },
  ])
})

test.each(['a key', 'a key\n', 'a key\r\n'])('a file with %j has the key without the line break', (content) => {
  expect(parse(keyFile(content))).toMatchObject({ config: { entities: [{ apiKey: 'a key' }] }, warnings: [] })
})

test('other text around the key gets a warning, and an empty file or UTF-16 an error', () => {
  expect(parse(keyFile('\uFEFFa key')).warnings).toEqual([expect.stringContaining('byte order mark')])
  expect(faultsOf(keyFile('\n'))).toEqual([expect.stringContaining('is empty')])
  expect(faultsOf(keyFile(Buffer.from('a key', 'utf16le')))).toEqual([expect.stringContaining('UTF-8')])
})

test.each([
  ['[shop]', 'entities must be a map of names'],
  ['{ shop: hidden }', 'entities.shop must contain options'],
  ['{ " ": {} }', 'must have 1 to 128 characters'],
  ['{ shop: { apiKye: hidden } }', 'did you mean "apiKey"?'],
  ['{ shop: { limits: { disk: much } } }', 'entities.shop.limits.disk must be a size'],
  ['{ shop: { apiKey:hidden } }', 'there is no space after "apiKey:"'],
  ['{ shop: { apiKey: } }', 'a key in entities.shop is empty'],
  ['{ shop: { id: hidden } }', 'entities.shop.id must be the key UUID'],
  ['{ shop: { apiKeyFile: /no/file } }', 'cannot be read (ENOENT)'],
  ['{ shop: { apiKey: hidden }, blog: { apiKey: hidden } }', 'has the same key as entities.shop.apiKey'],
  ['{ default: { apiKey: hidden } }\ndefaultApiKey: other', 'entities.default.apiKey is also set'],
  [`{ shop: { apiKey: ${STRONG_SECRET} } }`, 'is the instance secret'],
])('%s is an error that shows no key', (tenants, message) => {
  expect(faultsOf(fileWith(tenants))).toEqual([expect.stringContaining(message)])
  expect(errorOf(fileWith(tenants)).message).not.toContain('hidden')
})

test('with a guessable key, nodes do not start if others can reach them, or only listen on this machine', () => {
  const text = snakeCaseSample(STRONG_SECRET)
  const environment = { INSI_DEFAULT_API_KEY: 'password' }
  expect(faultsOf(text, { environment })).toEqual([expect.stringMatching(/^INSI_DEFAULT_API_KEY .* shorter than 16/)])
  const { config } = parse(text, { environment, confineWeak: true, oneMachine: true })
  expect(config.nodes['node0']?.publicBinding.host).toBe('127.0.0.1')
})

// insic export and import: nothing is lost or changed on the way, even if they are interrupted.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { API_PREFIX } from '../../../src/contract/route.ts'
import { eventually } from '../../support/eventually.ts'
import { parseExport } from '../../support/exports.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { runInsic } from '../../support/insic-process.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'
import { ScriptedServer } from '../../unit/client/scripted-server.ts'

let node: HttpNode
let folder: string
let file: string
let source: string
let target: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  file = path.join(folder, 'app.ndjson')
  source = await node.createKey()
  target = await node.createKey()
})
afterEach(() => rm(folder, { recursive: true }))

const insic = async (key: string, line: string, stdin?: string | Uint8Array): Promise<string> => {
  const environment = { ...PROGRAM_ENVIRONMENT, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
  return String(await runInsic(line.split(' '), { ...environment, INSI_API_KEY: key }, stdin))
}

async function entriesOf(key: string): Promise<unknown[]> {
  const { entries } = JSON.parse(await insic(key, 'iterate entries * -o json --limit 10000')) as {
    entries: Record<string, unknown>[]
  }
  return entries.map(({ revision: _revision, expires_at: expiresAt, ...entry }) => ({
    ...entry,
    // The time until it expires is kept, except for the milliseconds of the transfer.
    expiresAt: typeof expiresAt === 'string' ? Math.round(Date.parse(expiresAt) / 60_000) : null,
  }))
}

const linesOf = (count: number): string =>
  Array.from({ length: count }, (_, at) => `{"key":"k${String(at).padStart(5, '0')}","value":"${at}"}\n`).join('')

test.each(['', 'cache '])('everything that insic %sexport writes can be imported', async (space) => {
  await insic(source, `${space}set text -`, 'zwei\nZeilen "ü"')
  await insic(source, `${space}set binary -`, Uint8Array.of(0xff, 0x00, 0x0a))
  await insic(source, `${space}set session - --ttl 24h`, '')
  expect(await insic(source, `${space}export ${file}`)).toBe(`Exported 3 entries to ${file}.\n`)
  expect(await insic(target, `${space}import ${file}`)).toBe('Imported 3 entries.\n')
  if (space === '') expect(await entriesOf(target)).toEqual(await entriesOf(source))
  expect(parseExport(await insic(target, `${space}export`)).lines).toMatchObject([
    { key: 'binary', value: '/wAK', encoding: 'base64' },
    { key: 'session', value: '', expires_at: expect.any(String) },
    { key: 'text', value: 'zwei\nZeilen "ü"' },
  ])
})

test.each(['SIGINT', 'SIGTERM'] as const)('an export that gets %s leaves only the previous one', async (signal) => {
  await writeFile(file, 'previous')
  const server = await ScriptedServer.start(() => (response) => void response.writeHead(200).write('{"insi_export":'))
  const env = { ...PROGRAM_ENVIRONMENT, INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: source }
  const child = spawn(process.execPath, [INSIC, 'export', file], { env, stdio: 'ignore' })
  await eventually('it has begun', async () => (await readdir(folder)).length > 1 || undefined)
  child.kill(signal)
  expect((await once(child, 'exit'))[0]).not.toBe(0)
  expect([await readdir(folder), await readFile(file, 'utf8')]).toEqual([['app.ndjson'], 'previous'])
  await server.stop()
})

test('a failed import says how to continue, and then does', async () => {
  const lines = linesOf(2100).split('\n')
  await writeFile(file, lines.with(2050, '{"key":"x","value":"1","ttl":5}').join('\n'))
  const failed = insic(target, `import ${file}`)
  await expect(failed).rejects.toThrow('Error: line 2051: ')
  await expect(failed).rejects.toThrow('Imported 2048 entries. To continue, run the same command with --skip 2048\n')
  await writeFile(file, lines.join('\n'))
  expect(await insic(target, `import ${file} --skip 2048`)).toBe('Imported 52 entries.\n')
  expect(await insic(target, 'count *')).toBe('2100\n')
})

test.each([
  ['{"key":1,"value":""}', 'line 1: '],
  ['{"key":"a"}', 'line 1: '],
  ['nonsense', 'line 1: '],
  [Uint8Array.of(0x22, 0xff, 0x22), 'line 1 is not UTF-8'],
  ['{"key":"a","value":"?","encoding":"base64"}', 'not base64'],
])('the line %s is rejected', async (line, reason) => {
  await expect(insic(target, 'import', line)).rejects.toThrow(reason)
})

test('an entry that expired before the import is left out, and a duration counts from now', async () => {
  const lines = [
    '{"key":"a","value":"1","expires_at":"2020-01-01T00:00:00Z"}',
    '{"key":"b","value":"2","ttl_ms":3600000}',
  ]
  expect(await insic(target, 'import -', lines.join('\n'))).toBe('Imported 1 entry.\n')
  expect(await insic(target, 'ttl b')).toMatch(/^(1h|59m)/)
})

test('an import waits when it reaches a rate limit', async () => {
  const limits = { rate_per_second_data_limit: 2_000 }
  await node.call('private', `${API_PREFIX}/admin/limits/set`, { token: ROOT_KEY, body: { api_key: target, limits } })
  expect(await insic(target, 'import', linesOf(4000))).toBe('Imported 4000 entries.\n')
})

// insic export against a real node, and against servers that fail.
import { execFileSync } from 'node:child_process'
import { chmod, mkdtemp, open, readFile, readdir, readlink, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { KeyOptions } from '../../../src/client/keys.ts'
import { eventually } from '../../support/eventually.ts'
import { entriesText, parseExport } from '../../support/exports.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { ScriptedServer } from '../../unit/client/scripted-server.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let owner: string
let insi: InsiClient
let folder: string
let file: string
beforeAll(async () => (node = await HttpNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  owner = await node.createKey()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  file = path.join(folder, 'app.ndjson')
  insi = connect(`http://127.0.0.1:${node.port('public')}`, owner)
  for (const key of ['a', 'b:1', 'b:2', 'é:1', 'z:1']) await insi.values.set(key, '1')
})
afterEach(async () => {
  insi.close()
  await rm(folder, { recursive: true })
})

const insic = (apiKey: string, ...words: string[]): Promise<Ran> =>
  run(words, { INSI_API_KEY: apiKey, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` })

const createKey = async (rights: Partial<KeyOptions>): Promise<string> =>
  (await insi.keys.create('limited', { permissions: ['read'], ...rights })).key

const keysIn = (text: string): unknown[] => parseExport(text).lines.map(({ key }) => key)
const modeOf = async (name: string): Promise<number> => (await stat(name)).mode & 0o777

test('a nightly export replaces the last one', async () => {
  expect(await insic(owner, 'export', file)).toEqual({
    code: 0,
    stdout: `Exported 5 entries to ${file}.\n`,
    stderr: '',
  })
  expect(await modeOf(file)).toBe(0o600)
  await chmod(file, 0o640)
  await insi.values.deleteRange('b:')
  await insi.cache.set('session', '1')
  await insi.blobs.set('invoice', '1')
  expect((await insic(owner, 'export', file)).stdout).toBe(`Exported 4 entries and 1 file to ${file}.\n`)
  expect(keysIn(await readFile(file, 'utf8'))).toEqual(['session', 'a', 'z:1', 'é:1', 'invoice'])
  expect([await readdir(folder), await modeOf(file)]).toEqual([['app.ndjson'], 0o640])
})

test('it exports the part that was asked for, and each line names its database', async () => {
  await insi.values.in({ db: 2 }).set('a', '2')
  await insi.cache.set('session', '1')
  await insi.blobs.set('invoice', '1')
  const keysOf = async (line: string) => {
    const { stderr, stdout } = await insic(owner, ...line.split(' '))
    return [...keysIn(stdout), stderr]
  }
  expect(entriesText((await insic(owner, 'export', '--db', '2')).stdout)).toBe('{"key":"a","db":2,"value":"2"}\n')
  expect(await keysOf('export --prefix b:*')).toEqual(['b:1', 'b:2', ''])
  expect(await keysOf('export --spaces cache,blob')).toEqual(['session', 'invoice', ''])
  expect(await keysOf('cache export /dev/stdout')).toEqual(['session', ''])
})

test.each([
  ['export', '"key":"b:1"'],
  ['blob download invoice', 'content'],
  ['get note --file', 'content'],
])('%s adds to a file that the shell has opened', async (line, text) => {
  await insi.blobs.set('invoice', 'content')
  await insi.values.set('note', 'content')
  await using log = await open(file, 'w')
  await log.write('before\n')
  const link = path.join(folder, 'stdout')
  await symlink(`/dev/fd/${log.fd}`, link)
  for (const name of [`/dev/fd/${log.fd}`, link]) await insic(owner, ...line.split(' '), name)
  await log.write('after\n')
  expect(await readFile(file, 'utf8')).toMatch(new RegExp(`^before\n.*${text}.*${text}.*after\n$`, 's'))
})

test('it replaces the file behind a symbolic link, and writes into a named pipe', async () => {
  const [link, pipe] = [path.join(folder, 'link'), path.join(folder, 'pipe')]
  await symlink(file, link)
  await insic(owner, 'export', link)
  expect([await readlink(link), keysIn(await readFile(file, 'utf8')).length]).toEqual([file, 5])
  execFileSync('mkfifo', [pipe])
  const [ran, text] = await Promise.all([insic(owner, 'export', pipe), readFile(pipe, 'utf8')])
  expect([ran, keysIn(text).length]).toEqual([{ code: 0, stdout: '', stderr: '' }, 5])
})

test('a file that cannot be written is an error', async () => {
  for (const name of [folder, path.join(folder, 'missing', 'file')])
    expect(await insic(owner, 'export', name)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`cannot write ${name}`),
    })
})

test('a key with prefixes exports what it can read, and warns of that', async () => {
  const key = await createKey({ keyPrefixes: ['é', 'z:', 'b:2', 'b:'] })
  const { code, stderr, stdout } = await insic(key, 'export')
  expect([code, keysIn(stdout)]).toEqual([0, ['b:1', 'b:2', 'z:1', 'é:1']])
  expect(stderr).toContain('The API key can only read some of the keys')
  expect(await insic(key, 'export', '--prefix', 'b:')).toMatchObject({ code: 0, stderr: '' })
})

test('such a key also exports and imports collections', async () => {
  const line = '{"key":"y:1","db":3,"type":"set","members":[["a"]]}\n'
  const writer = await createKey({ keyPrefixes: ['y:'], permissions: ['read', 'write'] })
  const environment = { INSI_API_KEY: writer, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
  expect(await run(['import'], environment, { stdin: line })).toMatchObject({ code: 0 })
  expect(entriesText((await insic(await createKey({ keyPrefixes: ['y:'] }), 'export')).stdout)).toBe(line)
})

test.each<[string, Partial<KeyOptions>, string[]]>([
  ['for another prefix', { keyPrefixes: ['b:'] }, ['--prefix', 'a']],
  ['for the cache', { spaces: ['cache'] }, ['--spaces', 'value']],
  ['that can only write', { permissions: ['write'] }, []],
])('a key %s creates no file', async (_name, rights, flags) => {
  const { code, stderr } = await insic(await createKey(rights), 'export', file, ...flags)
  expect([code, stderr]).toEqual([1, expect.stringContaining('PERMISSION_DENIED')])
  expect(await readdir(folder)).toEqual([])
})

describe('an export that is not whole leaves the old file, and fails in a pipe', () => {
  let server: ScriptedServer
  let whole: string
  let environment: Record<string, string>
  beforeEach(async () => {
    server = await ScriptedServer.start()
    environment = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address }
    whole = (await insic(owner, 'export')).stdout
    await writeFile(file, 'old')
  })
  afterEach(() => server.stop())

  const withoutEnd = (): string => whole.replace(/.*\n$/, '')
  const expectOldFile = async () =>
    expect([await readdir(folder), await readFile(file, 'utf8')]).toEqual([['app.ndjson'], 'old'])

  test.each<[string, () => string, string]>([
    ['it is cut after a line', withoutEnd, 'ended before it was complete'],
    ['it is cut in its last line', () => whole.slice(0, -5), 'ended before it was complete'],
    ['it is empty', () => '', 'ended before it was complete'],
    ['a line has changed', () => whole.replace('"value":"1"', '"value":"2"'), 'was changed'],
    [
      'the server has failed',
      () => `${withoutEnd()}{"insi_export_error":"DISK_FULL","message":"too full"}\n`,
      'too full',
    ],
  ])('if %s', async (_name, text, reason) => {
    server.script = () => ({ status: 200, text: text() })
    for (const target of [file, '-']) {
      const { code, stderr, stdout } = await run(['export', target], environment)
      expect([code, stderr, stdout]).toEqual([
        1,
        expect.stringContaining(reason),
        expect.not.stringContaining('insi_export_end'),
      ])
    }
    await expectOldFile()
  })

  test('if it is interrupted', async () => {
    server.script = () => (response) => void response.writeHead(200).write(withoutEnd())
    const controller = new AbortController()
    const running = run(['export', file], environment, { interruption: controller.signal })
    await eventually('it has begun', async () => (await readdir(folder)).length > 1 || undefined)
    controller.abort()
    expect(await running).toMatchObject({ code: 1, stderr: 'Error: interrupted. Nothing was saved.\n' })
    await expectOldFile()
  })
})

// Flags, paths and keys as people type and paste them.
import { access, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { rootKeyOf } from '../../../src/contract/root-key.ts'
import { ScriptedServer, json } from '../client/scripted-server.ts'
import { TENANT_INSIGHT } from './command-example.ts'
import { run } from './run.ts'
import type { Ran } from './run.ts'

let server: ScriptedServer
let folder: string
beforeAll(async () => {
  server = await ScriptedServer.start()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
})
beforeEach(() => void (server.requests.length = 0))
afterAll(async () => {
  await server.stop()
  await rm(folder, { recursive: true })
})

const insic = (words: readonly string[], environment = {}, options = {}): Promise<Ran> =>
  run(words, { INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_key', ...environment }, options)

test.each([
  [['--allow', 'read', '--allow', 'publish, subscribe'], { permissions: ['read', 'publish', 'subscribe'] }],
  [['--prefixes', 'a:, b:', '--prefixes=c'], { key_prefixes: ['a:, b:', 'c'] }],
  [['--topics', 'a', '--rps', '1', '--topics', 'b', '--rps', '2'], { topics: ['a', 'b'], requests_per_second: 2 }],
])('the lists of repeated flags add up: %j', async (flags, fields) => {
  server.script = () => json({ id: 'insi_id', key: 'insi_id_secret' })
  for (const words of [
    ['key', 'add', 'page', ...flags],
    ['key', 'add', ...flags.slice(0, 2), 'page', ...flags.slice(2)],
  ]) {
    expect(await insic(words)).toMatchObject({ code: 0 })
    expect(server.requests.at(-1)?.body).toMatchObject(fields)
  }
})

test.each([
  [['export', '~nobody/app.ndjson']],
  [['get', 'a', '--file', '~nobody/a']],
  [['blob', 'download', 'a', '~nobody/a']],
  [['cluster', 'backups', '~nobody/backups/']],
  [['--root', 'cluster', 'backup', '~nobody/backups/']],
])('%j does not create a directory named ~nobody', async (words) => {
  const { code, stderr } = await insic(words, { INSI_INSTANCE_SECRET: 'secret' })
  expect([code, stderr]).toEqual([1, expect.stringContaining('~nobody is not supported. Write the whole path')])
  await expect(access('~nobody')).rejects.toMatchObject({ code: 'ENOENT' })
  expect(server.requests).toEqual([])
})

test('a key can begin with ~', async () => {
  server.script = () => json({ data: 'v' })
  expect(await insic(['get', '~nobody/a'])).toMatchObject({ stdout: 'v\n' })
})

test('the secret can be in a file in direct mode, too', async () => {
  const file = path.join(folder, 'secret')
  await writeFile(file, 'from-file\n')
  server.script = () => json({ entity: 'root', leader: '', 'node-badge-id': 'b', status: 'ok', uptime: '1s' })
  expect(await insic(['--root', 'ping'], { INSI_INSTANCE_SECRET_FILE: file })).toMatchObject({ code: 0 })
  expect(server.requests[0]?.headers.authorization).toBe(rootKeyOf('from-file'))
  const missing = await insic(['--root', 'ping'], { INSI_INSTANCE_SECRET_FILE: `${file}2` })
  expect(missing.stderr).toContain('failed to read INSI_INSTANCE_SECRET_FILE')
})

test('people cannot set a negative limit, but scripts can', async () => {
  server.script = () => json({ status: 'ok' })
  const words = ['--root', 'api', 'set-limits', 'insi_a', '--disk', '-5']
  const environment = { INSI_INSTANCE_SECRET: 'secret' }
  const { code, stderr } = await insic(words, environment, { isTerminal: true })
  expect([code, stderr]).toEqual([1, expect.stringContaining('--disk must not be negative')])
  expect(server.requests).toEqual([])
  expect(await insic(words, environment)).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
  expect(server.requests[0]?.body).toMatchObject({ limits: { bytes_on_disk: -5 } })
})

const NOTHING = { bytes_on_disk: 0, bytes_in_memory: 0, subscribers: 0 }

test('the limit of events is for a day', async () => {
  server.script = () => json({ usage: { ...NOTHING, events_emitted: 1 }, max_limits: { events_emitted: 2 } })
  expect((await insic(['api', 'limits'])).stdout).toContain('  Events per Day:    2\n')
})

test('people see the name of a tenant, and only the ID of its key', async () => {
  server.script = () => json({ entity: { ...TENANT_INSIGHT, root_api_key: `insi_${'a'.repeat(60)}` } })
  const words = ['--root', 'admin', 'insight', 'entity', 'insi_a']
  const { stdout } = await insic(words, { INSI_INSTANCE_SECRET: 'secret' }, { isTerminal: true })
  expect(stdout).toContain(`  Name:            app\n  Key ID:          insi_${'a'.repeat(24)}\n`)
})

test.each([
  'API Key Name: myapp\nAPI Key:      insi_EXAMPLE\n',
  'Tenant:       myapp\nAPI Key:      insi_EXAMPLE\n',
  'Key ID:  insi_EX\nAPI Key: insi_EXAMPLE',
  'API Key Name: myapp\r\nAPI Key:      insi_EXAMPLE\r\nOK\r\n',
  'insi_EXAMPLE\nanother line\n',
])('context add finds the key in %j', async (stdin) => {
  const environment = { HOME: await mkdtemp(path.join(folder, 'home-')) }
  expect(await insic(['context', 'add', 'a', 'localhost:8080'], environment, { stdin })).toMatchObject({ code: 0 })
  const saved = await readFile(path.join(environment.HOME, '.config/insi/contexts.json'), 'utf8')
  expect(JSON.parse(saved)).toMatchObject({ contexts: { a: { api_key: 'insi_EXAMPLE' } } })
})

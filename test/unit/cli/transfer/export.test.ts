// Errors of import and of downloads, and what they leave behind.
import { mkdtemp, readFile, readdir, readlink, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { readCollections } from '../../../../src/cli/transfer/collection-reader.ts'
import type { Source, SourceReply } from '../../../../src/cli/transfer/collection-reader.ts'
import { LeftOut } from '../../../../src/cli/transfer/left-out.ts'
import { UNKNOWN_OUTCOME_REPLY } from '../../../../src/contract/redis-routes.ts'
import { eventually } from '../../../support/eventually.ts'
import { ScriptedServer } from '../../client/scripted-server.ts'
import { run } from '../run.ts'

const ENVIRONMENT = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: '127.0.0.1:1' }

test('a file that cannot be imported is reported once', async () => {
  expect(await run(['import', '/missing'], ENVIRONMENT)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^Error: cannot read \/missing: .*ENOENT/),
  })
})

test.each([
  ['/missing', /^cannot read \/missing: .*ENOENT.*$/],
  ['-', /^line 1: .*$/],
])('with -o json, the error of import %s and how to continue are separate', async (file, message) => {
  const { stderr } = await run(['-o', 'json', 'import', file], ENVIRONMENT, { stdin: 'nonsense' })
  expect(JSON.parse(stderr)).toEqual({
    error_type: 'INVALID_ARGUMENT',
    message: expect.stringMatching(message),
    hint: 'Imported 0 entries.',
  })
})

test('an interrupted download leaves no files', async () => {
  const folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  const server = await ScriptedServer.start()
  server.script = () => ({ status: 200, text: 'x'.repeat(1024 * 1024) })
  const environment = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address }
  const interruption = AbortSignal.abort()
  const ran = await run(['blob', 'download', 'k', path.join(folder, 'file')], environment, { interruption })
  expect(ran).toEqual({ code: 1, stdout: '', stderr: 'Error: interrupted\n' })
  expect(await readdir(folder)).toEqual([])
  await server.stop()
  await rm(folder, { recursive: true })
})

test('a download to a symbolic link replaces the file behind it', async () => {
  const folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  const server = await ScriptedServer.start(() => ({ status: 200, text: 'new' }))
  const [file, link] = [path.join(folder, 'file'), path.join(folder, 'link')]
  await writeFile(file, 'old')
  await symlink(file, link)
  const environment = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address }
  expect(await run(['blob', 'download', 'k', link], environment)).toMatchObject({ code: 0 })
  expect(await readlink(link)).toBe(file)
  expect(await readFile(file, 'utf8')).toBe('new')
  await server.stop()
  await rm(folder, { recursive: true })
})

test('two downloads to the same file do not disturb each other', async () => {
  const folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  const file = path.join(folder, 'file')
  let finish: (() => void) | undefined
  const server = await ScriptedServer.start(() => (response) => {
    response.writeHead(200).write('the first ')
    finish = () => void response.end('file')
  })
  const environment = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address }
  const first = run(['blob', 'download', 'k', file], environment)
  await eventually('the first has begun', async () => ((await readdir(folder)).length > 0 ? true : undefined))
  server.script = () => ({ status: 200, text: 'the second file' })
  expect(await run(['blob', 'download', 'k', file], environment)).toMatchObject({ code: 0 })
  expect(await readFile(file, 'utf8')).toBe('the second file')
  finish?.()
  expect(await first).toMatchObject({ code: 0 })
  expect(await readFile(file, 'utf8')).toBe('the first file')
  expect(await readdir(folder)).toEqual(['file'])
  await server.stop()
  await rm(folder, { recursive: true })
})

test('an import can be interrupted while no node responds', async () => {
  const options = { stdin: '{"key":"a","value":"b"}', interruption: AbortSignal.timeout(200) }
  expect(await run(['import'], ENVIRONMENT, options)).toMatchObject({
    code: 1,
    stderr: 'Error: interrupted\nImported 0 entries.\n',
  })
})

test('a download to a pipe or a device leaves Ctrl-C to the system, because it could wait for a reader forever', async () => {
  const server = await ScriptedServer.start()
  server.script = () => ({ status: 200, text: 'x' })
  const environment = { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address }
  const interruption = AbortSignal.abort()
  const ran = await run(['blob', 'download', 'k', '/dev/null'], environment, { interruption })
  expect(ran).toEqual({ code: 0, stdout: '', stderr: '' })
  await server.stop()
})

test('a failed read of the TTLs of hash fields is not taken for a server without them', async () => {
  const rowsAfter = async (message: string) => {
    const replies: Record<string, SourceReply> = {
      HSCAN: ['0', ['a', '1']],
      HPEXPIRETIME: new Error(message),
      EVAL_RO: new Error(message),
    }
    const source: Source = {
      ask: async (commands) => commands.map(([name]) => replies[String(name)] ?? -1),
      leftOut: new LeftOut(),
      nowMs: Date.now,
    }
    for await (const [, parts] of readCollections(source, [{ key: Buffer.from('h'), type: 'hash' }]))
      for await (const { rows } of parts) return rows
    return []
  }
  expect(await rowsAfter("ERR unknown command 'HPEXPIRETIME'")).toEqual([['a', '1']])
  await expect(rowsAfter(UNKNOWN_OUTCOME_REPLY)).rejects.toThrow(UNKNOWN_OUTCOME_REPLY)
})

test('without scripts, a small hash that keeps losing fields is still copied as it was at one time', async () => {
  const replies: Record<string, SourceReply> = { HSCAN: ['0', ['a', '1', 'b', '2']], HPEXPIRETIME: [-2, -1], PTTL: -1 }
  const source: Source = {
    ask: async (commands) => commands.map(([name]) => replies[String(name)] ?? new Error('NOPERM')),
    leftOut: new LeftOut(),
    nowMs: Date.now,
  }
  const found: unknown[] = []
  for await (const [, parts] of readCollections(source, [{ key: Buffer.from('h'), type: 'hash' }]))
    for await (const { rows } of parts) found.push(...rows.flat())

  expect(found).toEqual(['a', '1', 'b', '2'])
})

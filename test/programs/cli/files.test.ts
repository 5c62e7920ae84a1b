// insic as a process against a node: values from stdin and files, and back, byte for byte.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { runInsic } from '../../support/insic-process.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

/** More than the 128 KiB that Linux allows for one argument, and not text. */
const BYTES = Buffer.alloc(300_000, Buffer.from([0xff, 0x0a, 0x00, 0x41]))

let node: HttpNode
let folder: string
let token: string
let environment: Record<string, string | undefined>
beforeAll(async () => {
  node = await HttpNode.start()
  token = await node.createKey()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  environment = {
    ...PROGRAM_ENVIRONMENT,
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
    INSI_API_KEY: token,
  }
})
afterAll(async () => {
  await node.stop()
  await rm(folder, { recursive: true })
})

const insic = (words: readonly string[], stdin?: Uint8Array): Promise<Buffer> => runInsic(words, environment, stdin)

test('a file can be stored from stdin and with --file, and is written back unchanged', async () => {
  const [source, target] = [path.join(folder, 'source'), path.join(folder, 'target')]
  await writeFile(source, BYTES)
  expect(String(await insic(['set', 'a', '-'], BYTES))).toBe('OK\n')
  expect(String(await insic(['cache', 'set', 'a', '--file', source, '--ttl', '1h']))).toBe('OK\n')
  expect((await insic(['get', 'a', '--file', '-'])).equals(BYTES)).toBe(true)
  expect(String(await insic(['cache', 'get', 'a', '--file', target]))).toBe('OK\n')
  expect((await readFile(target)).equals(BYTES)).toBe(true)
  expect(String(await insic(['cache', 'ttl', 'a']))).toMatch(/^(59m|1h)/)
})

test('a blob can be uploaded from stdin, and has the media type of its file', async () => {
  const file = path.join(folder, 'photo.png')
  await writeFile(file, BYTES)
  expect(String(await insic(['blob', 'upload', 'piped.webp', '-'], BYTES))).toBe('OK\n')
  expect(String(await insic(['blob', 'upload', 'photo', file]))).toBe('OK\n')
  await expect(insic(['blob', 'upload', 'photo', '-'], Buffer.from('x'))).rejects.toThrow('conflict')
  expect((await insic(['blob', 'download', 'piped.webp', '-'])).equals(BYTES)).toBe(true)
  const typeOf = async (key: string): Promise<string | undefined> => {
    const { headers } = await node.call('public', `/db/api/v1/blob/get?key=${key}`, { method: 'HEAD', token })
    return headers['content-type']
  }
  expect([await typeOf('piped.webp'), await typeOf('photo')]).toEqual(['image/webp', 'image/png'])
})

test.each(['SIGINT', 'SIGTERM'] as const)('%s removes the parts of a pipe, and keeps the old file', async (signal) => {
  const call = async (route: string, more = {}): Promise<string> =>
    (await node.call('public', `/db/api/v1/blob/${route}`, { token, ...more })).text
  await call(`set?key=${signal}`, { body: 'old' })
  using child = spawn(process.execPath, [INSIC, 'file', 'upload', signal, '-', '--overwrite'], { env: environment })
  await new Promise((resolve) => child.stdin.write(Buffer.alloc(9 * 2 ** 20), resolve))
  await eventually('a part has arrived', async () => (await call('uploads')).includes(signal) || undefined)
  child.kill(signal)
  // Ctrl-C also ends the program that writes to the pipe.
  child.stdin.destroy()
  expect(await once(child, 'exit')).toEqual([null, signal])
  expect([await call('uploads'), await call(`get?key=${signal}`)]).toEqual(['{"uploads":[]}\n', 'old'])
})

test('Ctrl-C keeps the old file, even if the end of the pipe is noticed first', async () => {
  await insic(['file', 'upload', 'cut', '-'], Buffer.from('old'))
  const hook = `process.stdin.on('end', () => process.kill(process.pid, 'SIGINT'))
    process.getBuiltinModule('diagnostics_channel').subscribe('net.client.socket', () => process.exit(9))`
  const words = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`, INSIC, 'file', 'upload', 'cut', '-']
  using child = spawn(process.execPath, [...words, '--overwrite'], { env: environment })
  child.stdin.end('half of a dump')
  // With 9, it has begun to send the file.
  expect(await once(child, 'exit')).toEqual([null, 'SIGINT'])
  expect(String(await insic(['file', 'download', 'cut', '-']))).toBe('old')
})

test('without --file, only a line break follows the value', async () => {
  await insic(['set', 'b', '-'], Buffer.from([0xff, 0x00]))
  expect(await insic(['get', 'b'])).toEqual(Buffer.from([0xff, 0x00, 0x0a]))
  expect(JSON.parse(String(await insic(['get', 'b', '-o', 'json'])))).toEqual({
    key: 'b',
    value: '/wA=',
    encoding: 'base64',
  })
  expect(String(await insic(['iterate', 'entries', 'b']))).toBe('b\t\\xff\\x00\n')
  expect(await insic(['getdel', 'b'])).toEqual(Buffer.from([0xff, 0x00, 0x0a]))
})

test('setnx and cas take a file in place of the new value', async () => {
  const file = path.join(folder, 'text')
  await writeFile(file, 'from a file\n')
  await insic(['setnx', 'c', '--file', file])
  expect(String(await insic(['get', 'c']))).toBe('from a file\n\n')
  await insic(['set', 'c', 'old'])
  await insic(['cas', 'c', 'old', '--file', file])
  expect(String(await insic(['get', 'c', '--file', '-']))).toBe('from a file\n')
  await expect(insic(['set', 'c', 'value', '--file', file])).rejects.toThrow('set: requires')
  await expect(insic(['set', 'c', '--file', '/nowhere'])).rejects.toThrow('Error: cannot read /nowhere')
})

test('a batch with bytes that are not UTF-8 is rejected instead of altered', async () => {
  const operations = Buffer.from('[{"op":"set","key":"d","value":"\u00ff"}]', 'latin1')
  await expect(insic(['batch'], operations)).rejects.toThrow('Error: cannot read stdin: line 1 is not UTF-8.')
  await insic(['batch'], Buffer.from('[{"op":"set","key":"d","value":"/w==","encoding":"base64"}]'))
  expect(await insic(['get', 'd'])).toEqual(Buffer.from([0xff, 0x0a]))
})

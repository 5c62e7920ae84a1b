// The interactive shell of insic, on a pseudo-terminal.
import { execFileSync } from 'node:child_process'
import { mkdtemp, open, readFile, rm, stat } from 'node:fs/promises'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { runInsic } from '../../support/insic-process.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'
import { openTerminal } from '../../support/terminal.ts'
import type { Terminal } from '../../support/terminal.ts'

const PROMPT = 'insi> '
const ENTER = '\r'
const TAB = '\t'
const CTRL_C = '\u0003'
const CTRL_D = '\u0004'

let node: HttpNode
let home: string
let environment: Record<string, string | undefined>
let shell: Terminal
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insic-'))
  environment = {
    ...PROGRAM_ENVIRONMENT,
    HOME: home,
    // Colors also turn on the hints, which would appear within what is typed.
    NO_COLOR: '1',
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
    INSI_API_KEY: await node.createKey(),
  }
  shell = openTerminal(process.execPath, [INSIC], environment)
  await shell.sees(PROMPT)
})
afterEach(async () => {
  shell.write(CTRL_C + CTRL_D)
  await shell.ended
  await rm(home, { recursive: true })
})

const insic = async (...words: string[]): Promise<string> => String(await runInsic(words, environment))

/** Types a line and returns what is printed until the next prompt. */
async function typed(line: string, prompt = PROMPT): Promise<string> {
  shell.write(line + ENTER)
  await shell.sees(line)
  return (await shell.sees(prompt)).replaceAll('\r', '').slice(0, -prompt.length).trim()
}

test('commands are typed like in a shell, and JSON is indented', async () => {
  expect(await typed(`set 'a b' '{"n":[1]}'`)).toBe('OK')
  expect(await typed(String.raw`get a\ b`)).toBe('{\n  "n": [\n    1\n  ]\n}')
  expect(await typed('insic bump n 2')).toBe('2')
  expect(await typed('get "a')).toBe('Error: a quote is not closed.')
  expect(await typed('inc n')).toContain('Did you mean: insic [flags] bump <key> <int>')
  expect(await typed('help')).toMatch(/^Values +get, set, .*\n/)
  expect(await typed('help get')).toContain('Print the value of a key.')
  shell.write(`quit${ENTER}`)
  expect(await shell.ended).toBe(0)
})

test('Redis commands run as they are typed, and those of insic keep their meaning', async () => {
  expect(await typed('HSET h f {"a":1}')).toContain(`Put JSON in single quotes: '{"a":1}'`)
  expect(await typed(String.raw`SET a "x\ty"`)).toBe('OK')
  expect(await insic('get', 'a')).toBe('x\ty\n')
  expect(await typed(String.raw`hset h 'it\'s' "\xff" à 1`)).toBe('2')
  expect(await typed(`hmget h "it's" à`)).toBe('1) \\xff\n2) 1')
  expect([await typed('ttl a'), await typed('TTL a')]).toEqual(['never', '-1'])
  expect([await typed('set b 1 ex 500'), await typed('expire b 900'), await typed('expire b 1h')]).toEqual([
    'OK',
    '1',
    'OK',
  ])
  expect(await typed('LPUSH h 1')).toContain('WRONGTYPE')
  expect(await typed('SELECT 99')).toContain('out of range')
  await typed('select 1', 'insi[1]> ')
  await typed('set c cached', 'insi[1]> ')
  expect(await typed('GET c', 'insi[1]> ')).toBe('cached')
  await typed('SELECT 2', 'insi[2]> ')
  expect(await typed('count *', 'insi[2]> ')).toBe('0')
  await typed('MULTI', 'insi[2](TX)> ')
  expect(await typed('set n 1', 'insi[2](TX)> ')).toBe('QUEUED')
  await typed('INCR n', 'insi[2](TX)> ')
  expect(await insic('count', '*', '--db', '2')).toBe('0\n')
  expect(await typed('exec', 'insi[2]> ')).toBe('1) OK\n2) 2')
  expect(await typed('redis GET n', 'insi[2]> ')).toBe('2')
  await typed('MULTI', 'insi[2](TX)> ')
  await typed('DEL n', 'insi[2](TX)> ')
  await typed('SET a "open', 'insi[2](TX)> ')
  expect(await typed('EXEC', 'insi[2]> ')).toContain('Error')
  expect(await typed('get n', 'insi[2]> ')).toBe('2')
})

test('Tab completes Redis commands, their subcommands and keys', async () => {
  await insic('set', 'user:1', '')
  const endings = { HGETA: 'LL ', 'redis hgeta': 'll ', 'CLIENT GETN': 'AME ', 'STRLEN us': 'er:1 ' }
  for (const [start, ending] of Object.entries(endings)) {
    shell.write(start)
    await shell.sees(start)
    shell.write(TAB)
    expect(await shell.sees(ending)).toContain(ending)
    shell.write(CTRL_C)
    await shell.sees(PROMPT)
  }
})

test('Tab completes commands and keys', async () => {
  for (const key of ['user:1', 'user:1:name', 'with space']) await insic('set', key, key)
  shell.write('pers')
  await shell.sees('pers')
  shell.write(TAB)
  await shell.sees('ist ')
  shell.write('us')
  await shell.sees('us')
  shell.write(TAB)
  await shell.sees('er:1')
  shell.write(CTRL_C)
  await shell.sees(PROMPT)
  shell.write('get wi')
  await shell.sees('wi')
  shell.write(TAB)
  await shell.sees("'with space'")
  shell.write(ENTER)
  expect(await shell.sees(PROMPT)).toContain('\nwith space')
})

test('missing arguments are shown while typing', async () => {
  const colored = openTerminal(process.execPath, [INSIC], { ...environment, NO_COLOR: '' })
  await colored.sees(PROMPT)
  colored.write('cas ')
  await colored.sees('<key> <old> <new> [--ttl duration]')
  colored.write('k ')
  await colored.sees('<old> <new> [--ttl duration]')
  colored.write(CTRL_C + CTRL_D)
  expect(await colored.ended).toBe(0)
})

test('Tab inserts only what all keys have in common, even if there are many', async () => {
  const lines = Array.from({ length: 200 }, (_, at) => `{"key":"x-${at < 150 ? 'a' : 'b'}${at}","value":""}`)
  await runInsic(['import'], environment, lines.join('\n'))
  shell.write('get x')
  await shell.sees('get x')
  shell.write(TAB)
  await shell.sees('-')
  shell.write(`?${ENTER}`)
  await shell.sees("Key 'x-?' not found.")
})

test('Ctrl-C stops watch and subscribe, but not the shell', async () => {
  shell.write(`watch user:${ENTER}`)
  await shell.sees('Waiting for changes to user:')
  await insic('set', 'user:1', '{"n":1}')
  await shell.sees('user:1 = {"n":1}')
  shell.write(CTRL_C)
  await shell.sees(PROMPT)
  shell.write(`subscribe orders${ENTER}`)
  await shell.sees('Waiting for events on orders')
  await insic('publish', 'orders', '{"id":7}')
  await shell.sees('orders  {"id":7}')
  shell.write(CTRL_C)
  await shell.sees(PROMPT)
  expect(await typed('count *')).toBe('1')
})

test('Ctrl-C also cancels a command that gets no response', async () => {
  const silent = createServer().listen(0, '127.0.0.1')
  await new Promise((resolve) => silent.once('listening', resolve))
  const connected = new Promise<void>((resolve) => silent.once('connection', () => resolve()))
  shell.write(`--public 127.0.0.1:${(silent.address() as AddressInfo).port} get k${ENTER}`)
  await connected
  shell.write(CTRL_C)
  await shell.sees(PROMPT)
  expect(await typed('count *')).toBe('0')
  silent.close()
})

test('an import that was canceled while it waited for the writer of a pipe stores nothing later', async () => {
  const pipe = path.join(home, 'pipe')
  execFileSync('mkfifo', [pipe])
  shell.write(`import ${pipe}${ENTER}`)
  await shell.sees('0 entries')
  shell.write(CTRL_C)
  await shell.sees(PROMPT)
  const writer = await open(pipe, 'w')
  const isClosed = (): Promise<true | undefined> =>
    writer.write('\n').then(
      () => undefined,
      () => true,
    )
  await eventually('nothing reads the pipe', isClosed)
  await writer.close()
})

test('the next session has the history, but no values, API keys and passwords', async () => {
  await typed('count *')
  await typed('set password hunter2')
  await typed('api verify insi_secret')
  await typed('count insi_secret')
  await typed('login hunter2')
  await typed('HSET user password hunter2')
  await typed('import redis://:hunter2@localhost/x')
  expect(await typed('delete-range x')).toBe('Deleted 0 keys.')
  const file = path.join(home, '.config/insi/history')
  expect(await readFile(file, 'utf8')).toBe('count *\ndelete-range x\n')
  expect((await stat(file)).mode & 0o777).toBe(0o600)
  const next = openTerminal(process.execPath, [INSIC], environment)
  await next.sees(PROMPT)
  next.write('\u001B[A')
  await next.sees('delete-range x')
  next.write(CTRL_C + CTRL_D)
  expect(await next.ended).toBe(0)
})

test('a deletion can be confirmed', async () => {
  await insic('set', 'a', '1')
  shell.write(`delete-range a${ENTER}`)
  await shell.sees('Type yes to confirm:')
  expect(await typed('yes')).toBe('Deleted 1 key.')
})

test('the prompt shows the context', async () => {
  await runInsic(['context', 'add', 'production', environment['INSI_PUBLIC_ADDRESS'] ?? ''], environment, 'insi_x')
  const inContext = openTerminal(process.execPath, [INSIC], { ...PROGRAM_ENVIRONMENT, HOME: home })
  await inContext.sees('production> ')
  inContext.write(CTRL_D)
  expect(await inContext.ended).toBe(0)
})

test('without a terminal, insic without a command prints its usage', async () => {
  await expect(runInsic([], environment)).rejects.toThrow('Usage: insic [flags] <command> [args...]')
})

// The process of insic: its startup, streams and signals.
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { text as streamText } from 'node:stream/consumers'
import { must } from '../../../src/base/assert.ts'
import { delay, systemClock } from '../../../src/base/clock.ts'
import { EXPORT_HEADER, EXPORT_VERSION } from '../../../src/contract/export-format.ts'
import { BATCH_COMMANDS_MAX } from '../../../src/contract/limits.ts'
import { STREAM_ENDS } from '../../../src/contract/stream-ends.ts'
import { eventually } from '../../support/eventually.ts'
import { ScriptedServer, json } from '../../unit/client/scripted-server.ts'
import { accept } from '../../unit/client/scripted-stream.ts'
import type { ScriptedStream } from '../../unit/client/scripted-stream.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

let server: ScriptedServer

beforeAll(async () => {
  server = await ScriptedServer.start()
})
afterAll(async () => server.stop())

interface Started {
  readonly child: ChildProcess
  readonly ended: Promise<number | null>
  stdout: string
  stderr: string
}

function start(words: readonly string[], environment: Readonly<Record<string, string>> = {}): Started {
  const child = spawn(process.execPath, [INSIC, ...words], {
    env: { ...PROGRAM_ENVIRONMENT, INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_key', ...environment },
  })
  const started: Started = {
    child,
    stdout: '',
    stderr: '',
    ended: new Promise((resolve) => child.once('close', (code) => resolve(code))),
  }
  child.stdout.on('data', (chunk: Buffer) => (started.stdout += String(chunk)))
  child.stderr.on('data', (chunk: Buffer) => (started.stderr += String(chunk)))
  return started
}

function createPipe(): string {
  const pipe = path.join(tmpdir(), `insic-pipe-${randomUUID()}`)
  execFileSync('mkfifo', [pipe])
  return pipe
}

/** Starts a command that opens a stream. */
async function streaming(...words: readonly string[]): Promise<Started & { stream: ScriptedStream }> {
  let opened: ScriptedStream | undefined
  server.script = () => accept(7, (stream) => (opened = stream))
  const started = start(words)
  const stream = await eventually('the stream', () => opened)
  return Object.assign(started, { stream })
}

function frame(data: unknown): unknown {
  return { topic: 'scope:orders', plain_topic: 'orders', data, emitted_at: '2026-11-22T19:11:15.601Z' }
}

test('a command prints its result and nothing on stderr, not even a warning from the runtime', async () => {
  const value = 'x'.repeat(1024 * 1024)
  server.script = () => json({ data: value })
  const started = start(['get', 'k'])
  expect(await started.ended).toBe(0)
  expect(started.stdout === `${value}\n`).toBe(true)
  expect(started.stderr).toBe('')
})

test('a failure sets the exit code', async () => {
  expect(await start(['frobnicate']).ended).toBe(1)
  expect(await start(['--frobnicate']).ended).toBe(2)
})

test('it is not an error if the reader closes the pipe early', async () => {
  server.script = () => json({ data: Array.from({ length: 10_000 }, (_, at) => `key-${at}`.padEnd(200, 'x')) })
  const started = start(['iterate', 'prefix', '*'])
  started.child.stdout?.once('data', () => started.child.stdout?.destroy())
  expect(await started.ended).toBe(0)
  expect(started.stderr).toBe('')
})

test('iterate waits for a slow reader instead of filling the memory', async () => {
  const entries = [{ key: 'k', value: 'x'.repeat(1024 * 1024), revision: 1, expires_at: null }]
  server.script = () => json({ entries, next: 'k', as_of: 1 })
  server.requests.length = 0
  const started = start(['iterate', 'entries', '', '--all'])
  started.child.stdout?.pause()
  await eventually('the first request', () => server.requests[0])
  await delay(systemClock, 1_000)
  expect(server.requests.length).toBeLessThan(4)
  started.child.stdout?.resume()
  await eventually('it continues', () => (server.requests.length > 4 ? true : undefined))
  started.child.kill('SIGKILL')
  await started.ended
})

test('export waits for a slow reader instead of filling the memory', async () => {
  const header = EXPORT_HEADER.toWire({
    version: EXPORT_VERSION,
    tenant: 'shop',
    clusterId: 'cluster',
    insiVersion: '0.9.0',
    createdAt: '2026-11-22T19:11:15.601Z',
    cacheDatabases: [],
    covers: [],
  })
  const line = `{"key":"k","db":0,"value":"${'x'.repeat(1024 * 1024)}"}\n`
  // The kernel's buffers take some megabytes.
  const bufferedLinesMax = 48
  let sentCount = 0
  function* endless(): Generator<string> {
    yield `${JSON.stringify(header)}\n`
    for (; ; sentCount += 1) yield line
  }
  server.script = () => (response) => void Readable.from(endless(), { highWaterMark: 1 }).pipe(response)
  const started = start(['export'])
  const stdout = must(started.child.stdout, 'stdout is a pipe').removeAllListeners('data').pause()
  await eventually('the first output', () => stdout.readableLength > 0 || undefined)
  await delay(systemClock, 1_000)
  expect(sentCount).toBeLessThan(bufferedLinesMax)
  stdout.resume()
  await eventually('it continues', () => sentCount > bufferedLinesMax || undefined)
  started.child.kill('SIGKILL')
  await started.ended
})

test('a blob can be read in part', async () => {
  server.script = () => ({ status: 200, text: 'x'.repeat(1024 * 1024) })
  const started = start(['blob', 'download', 'k', '-'])
  started.child.stdout?.once('data', () => started.child.stdout?.destroy())
  expect(await started.ended).toBe(0)
  expect(started.stderr).toBe('')
})

test('a failed command exits with an error even if its output is closed', async () => {
  server.script = () => json({ results: [{ ok: false, error_type: 'KEY_EXISTS', message: 'key already exists' }] })
  const started = start(['batch'])
  started.child.stdout?.destroy()
  started.child.stdin?.end('[{"op":"setnx","key":"k","value":"v"}]')
  expect(await started.ended).toBe(1)
})

test('a command succeeds even if stderr is closed', async () => {
  const started = await streaming('subscribe', 'orders')
  started.child.stderr?.destroy()
  started.stream.close({ code: 1001, reason: 'purged' })
  expect(await started.ended).toBe(0)
})

test('a full disk is reported in one line', async () => {
  server.script = () => json({ data: 'v' })
  const full = await open('/dev/full', 'w')
  const child = spawn(process.execPath, [INSIC, 'get', 'k'], {
    env: { ...PROGRAM_ENVIRONMENT, INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_key' },
    stdio: ['ignore', full.fd, 'pipe'],
  })
  const [stderr, [code]] = await Promise.all([streamText(must(child.stderr, 'stderr is a pipe')), once(child, 'close')])
  await full.close()
  expect(code).toBe(1)
  expect(stderr).toBe('Error: cannot write the output: ENOSPC: no space left on device, write\n')
})

test('output is not colored if stdout is not a terminal', async () => {
  server.script = () => ({ status: 200, text: '' })
  const started = start(['set', 'k', 'v'], { TERM: 'xterm-256color' })
  await started.ended
  expect(started.stdout).toBe('OK\n')
})

test.each(['SIGTERM', 'SIGINT'] as const)('%s closes a subscription and exits with 0', async (signal) => {
  const started = await streaming('subscribe', 'orders')
  started.stream.send(8, frame({ n: 1 }))
  const printed = "Successfully connected to event stream.\nReceived event on topic 'orders': Data=map[n:1]\n"
  await eventually('the event is printed', () => (started.stdout === printed ? true : undefined))
  started.child.kill(signal)
  expect(await started.ended).toBe(0)
  await eventually('the server sees it', () => (started.stream.isClosed ? true : undefined))
  expect(started.stderr).toMatch(/ level=INFO msg="Subscription cancelled gracefully\." since=8\n$/)
})

test('a subscription closed by the server exits with 0, even if the process was paused in the meantime', async () => {
  const started = await streaming('subscribe', 'orders')
  started.child.kill('SIGSTOP')
  started.stream.send(8, frame('last'))
  started.stream.close({ code: 1001, reason: 'purged' })
  started.child.kill('SIGCONT')
  expect(await started.ended).toBe(0)
})

test.each([
  ['its node stops', 0, STREAM_ENDS.stopping],
  ['it is too slow', 1, STREAM_ENDS.tooSlow],
  ['its API key is deleted', 1, STREAM_ENDS.keyDeleted],
  ['its connection breaks', 1, undefined],
])('if %s, a subscription exits with %d, and says where to continue', async (_name, code, end) => {
  const started = await streaming('subscribe', 'orders')
  started.stream.send(8, frame('last'))
  await eventually('the event is printed', () => started.stdout.includes('last') || undefined)
  if (end === undefined) started.stream.drop()
  else started.stream.close(end)
  expect([await started.ended, started.stderr]).toEqual([code, expect.stringMatching(/since[ =]8\n$/)])
})

test('an argument that is not UTF-8 is refused, but U+FFFD is not', async () => {
  server.requests.length = 0
  server.script = () => json({})
  const env = { ...PROGRAM_ENVIRONMENT, INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_key' }
  const shell = spawn('/bin/sh', ['-c', String.raw`"$0" "$1" set k "$(printf '\377')"`, process.execPath, INSIC], {
    env,
  })
  expect(await Promise.all([once(shell, 'close'), streamText(shell.stderr)])).toEqual([
    [1, null],
    expect.stringContaining('not UTF-8'),
  ])
  expect(await start(['set', 'k', '\uFFFD']).ended).toBe(0)
  expect(server.requests.map(({ body }) => body)).toEqual([{ key: 'k', value: '\uFFFD' }])
})

test('a subscription to a pattern prints the topic of each event', async () => {
  const started = await streaming('subscribe', 'order.*')
  started.stream.send(8, {
    topic: 'scope:order.new',
    plain_topic: 'order.new',
    data: 1,
    emitted_at: '2026-11-22T19:11:15.601Z',
  })
  started.stream.close({ code: 1001, reason: 'purged' })
  expect(await started.ended).toBe(0)
  expect(started.stdout).toContain("Received event on topic 'order.new': Data=1\n")
})

test.each(['SIGTERM', 'SIGINT'] as const)('%s closes a watch and exits with 0', async (signal) => {
  const started = await streaming('watch', 'user:')
  started.stream.send(9, { revision: 9, changes: [{ key: 'user:1', value: 'Alice', expires_at: null }] })
  await eventually('the change is printed', () => (started.stdout === '9\tset\tuser:1\tAlice\n' ? true : undefined))
  started.child.kill(signal)
  expect(await started.ended).toBe(0)
  await eventually('the server sees it', () => (started.stream.isClosed ? true : undefined))
  expect(started.stderr).toMatch(/msg="The watch ended. Continue with --since" since=9\n$/)
})

test('Ctrl-C ends an import that waits for the writer of a pipe', async () => {
  const pipe = createPipe()
  const started = start(['import', pipe])
  // Ctrl-C ends any process that has just started.
  await delay(systemClock, 2_000)
  started.child.kill('SIGINT')
  expect(await started.ended).toBeNull()
  await rm(pipe)
})

test('Ctrl-C ends an import from an idle pipe, and the error says how to continue', async () => {
  const pipe = createPipe()
  server.script = ({ body }) => {
    // The import first asks for the time, and which databases are caches or have keys.
    if (Array.isArray(body)) return json(body.map(() => ({ result: ['1700000000', '0'] })))
    const { operations } = (body ?? {}) as { operations?: { op: string }[] }
    if (operations === undefined) return json({ databases: [] })
    setImmediate(() => started.child.kill('SIGINT'))
    return json({ results: operations.map(() => ({ ok: true })) })
  }
  const started = start(['import', pipe])
  await using writer = await open(pipe, 'w')
  await writer.write(
    Array.from({ length: BATCH_COMMANDS_MAX + 1 }, (_, at) => `{"key":"k${at}","value":"v"}\n`).join(''),
  )
  expect(await started.ended).toBe(1)
  expect(started.stderr).toMatch(/interrupted\nImported (0 entries\.|1024 entries\. .* with --skip 1024)\n$/)
  await rm(pipe)
})

test('operations are read from stdin until its end', async () => {
  server.requests.length = 0
  server.script = () => json({ results: [{ ok: true, revision: 1 }] })
  const started = start(['batch'])
  started.child.stdin?.write('[{"op":"delete",')
  started.child.stdin?.end('"key":"k"}]')
  expect(await started.ended).toBe(0)
  expect(started.stdout).toBe('OK  delete k\n')
  expect(server.requests[0]?.body).toEqual({ operations: [{ op: 'delete', key: 'k' }] })
})

test('events are printed as text and as JSON', async () => {
  const people = await streaming('subscribe', 'orders')
  people.stream.send(8, frame([1000000, null, 'a b']))
  people.stream.close({ code: 1001, reason: 'purged' })
  expect(await people.ended).toBe(0)
  expect(people.stdout).toContain("Received event on topic 'orders': Data=[1e+06 <nil> a b]\n")
  expect(people.stderr).toContain('msg="Subscription process finished." code=1001 reason=purged since=8\n')
  const programs = await streaming('-o', 'json', 'subscribe', 'orders')
  programs.stream.send(8, frame({ n: 1 }))
  programs.stream.close({ code: 1001, reason: 'purged' })
  expect(await programs.ended).toBe(0)
  expect(JSON.parse(programs.stdout)).toEqual({
    topic: 'orders',
    data: { n: 1 },
    emitted_at: '2026-11-22T19:11:15.601Z',
  })
})

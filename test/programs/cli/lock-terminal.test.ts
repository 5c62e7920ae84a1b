// insic lock in an interactive shell on a real terminal, which the program script provides.
import { spawn } from 'node:child_process'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { statusOf } from '../../../src/cli/descendants.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

const [CTRL_C, CTRL_Z, CTRL_BACKSLASH] = ['\x03', '\x1a', '\x1c']
/** Its parent ends at once, it lacks the pipe, and the terminal's signals do not end it. */
const ORPHAN = '(trap "" INT QUIT HUP; sleep 120 63>&- & echo worker=$!.)'

let node: HttpNode
let terminal: ChildProcessWithoutNullStreams
let screen: string
beforeAll(async () => void (node = await HttpNode.start()))
afterAll(() => node.stop())
afterEach(() => (terminal.kill('SIGKILL'), once(terminal, 'exit')))

const type = (text: string): void => void terminal.stdin.write(text)
const shown = (text: RegExp) => eventually('the output', () => (expect(screen).toMatch(text), true))
const ended = (pid: number) => eventually('the worker ends', () => statusOf(pid)?.isZombie !== false || undefined)

/** Resolves with the ID of the last worker. */
async function start(ttl: string, script: string): Promise<number> {
  const [key, address] = [await node.createKey(), `http://127.0.0.1:${node.port('public')}`]
  const env = { ...PROGRAM_ENVIRONMENT, INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: address, HISTFILE: '' }
  terminal = spawn('script', ['-qc', `PS1='code=$?.' exec bash --norc -i`, '/dev/null'], { env })
  screen = ''
  terminal.stdout.on('data', (chunk) => (screen += String(chunk)))
  await shown(/code=0/)
  type(`'${process.execPath}' '${INSIC}' lock --ttl ${ttl} job bash -c '${script}'\n`)
  const pattern = /worker=(\d+)\./
  await shown(pattern)
  return Number(pattern.exec(screen)?.[1])
}

test('after Ctrl-Z, the loss of the lock kills the worker without waiting for fg', async () => {
  const worker = await start('5s', `${ORPHAN}; read line`)
  type(CTRL_Z)
  await shown(/Stopped/)
  await ended(worker)
  type('fg\n')
  await shown(/was lost. The command was ended.*code=1\./s)
})

test('fg continues a command that still has the lock', async () => {
  await start('10m', 'echo worker=$$.; read code; exit $code')
  type(CTRL_Z)
  await shown(/code=148/)
  type('fg\n7\n')
  await shown(/code=7/)
})

test.each([CTRL_C, CTRL_BACKSLASH])('%j ends an orphan', async (key) => {
  const worker = await start('10m', `${ORPHAN}; read line`)
  type(key)
  await ended(worker)
})

test('insic waits for the orphans of a command that has ended, and Ctrl-C ends them all', async () => {
  const worker = await start('10m', `${ORPHAN.replace(' HUP', '')} >/dev/null; ${ORPHAN}; exit 7`)
  await shown(/Waiting for background/)
  type(CTRL_C)
  await shown(/code=7/)
  await ended(worker)
})

test('insic does not wait for a service that nohup has started', async () => {
  const service = await start('10m', 'nohup sleep 120 >/dev/null 2>&1 & echo worker=$!.; exit 7')
  await shown(/code=7/)
  expect(statusOf(service)).toMatchObject({ isZombie: false })
  process.kill(service)
})

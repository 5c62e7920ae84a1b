// However insic lock is ended, nothing that its command has started runs without the lock.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { mock } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { statusOf } from '../../../src/cli/descendants.ts'
import { runGuarded } from '../../../src/cli/guarded-command.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

let node: HttpNode
let client: InsiClient
let env: Record<string, string | undefined>
beforeAll(async () => {
  node = await HttpNode.start()
  const [key, address] = [await node.createKey(), `http://127.0.0.1:${node.port('public')}`]
  env = { ...PROGRAM_ENVIRONMENT, INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: address }
  client = connect(address, key)
})
afterAll(() => (client.close(), node.stop()))

const AS_TERMINAL = ['--import', 'data:text/javascript,process.stdin.isTTY=true']
/** It ignores SIGTERM. */
const WORKER = `sh -c 'trap "" TERM; echo $$; exec sleep 600'`
let lockCount = 0

/** Resolves when the script has ended after the signal, and insic holds the lock for its worker. */
async function start(isTerminal: boolean, signal: NodeJS.Signals, script = `${WORKER} 63>&- & wait`) {
  const name = `job${(lockCount += 1)}`
  const words = [
    ...(isTerminal ? AS_TERMINAL : []),
    INSIC,
    'lock',
    '--ttl',
    '10m',
    name,
    'bash',
    '--norc',
    '-c',
    script,
  ]
  const insic = spawn(process.execPath, words, { env })
  // This also waits for the worker, which has the same output.
  const closed = once(insic, 'close')
  const [pid] = await once(createInterface(insic.stdout), 'line')
  insic.kill(signal)
  expect(await once(createInterface(insic.stderr), 'line')).toEqual([
    expect.stringMatching(/Waiting for background.*setsid/),
  ])
  expect(await client.values.get(name)).toBeDefined()
  return { insic, closed, name, worker: Number(pid) }
}

test.each<[boolean, NodeJS.Signals, number, string | undefined]>([
  [false, 'SIGHUP', 143, undefined],
  [false, 'SIGTERM', 143, undefined],
  [false, 'SIGTSTP', 7, `${WORKER} & exit 7`],
  [true, 'SIGTERM', 143, undefined],
  // Only the pipe shows this worker.
  [true, 'SIGTERM', 143, `exec 3>&1; (setsid ${WORKER} &); read line`],
])(
  'terminal: %s. After %s twice, the lock is held until the worker ends: %#',
  async (isTerminal, signal, code, script) => {
    const { closed, insic, name, worker } = await start(isTerminal, signal, script)
    insic.kill(signal)
    const held = await client.values.get(name)
    process.kill(worker, 'SIGKILL')
    expect([held, await closed, await client.values.get(name)]).toEqual([expect.anything(), [code, null], undefined])
  },
)

describe.each([false, true])('terminal: %s', (isTerminal) => {
  test.each(['SIGINT', 'SIGQUIT', 'SIGKILL'] as const)('%s after SIGINT kills the worker', async (signal) => {
    const { closed, insic } = await start(isTerminal, 'SIGINT')
    insic.kill(signal)
    expect(await closed).toEqual(signal === 'SIGKILL' ? [null, signal] : [143, null])
  })

  /** The service prints its ID to descriptor 3. Resolves once it runs. */
  async function deploy(line: string) {
    const services = {
      NODE: process.execPath,
      XDG_CACHE_HOME: `${import.meta.dirname}/../../../node_modules/.cache`,
      IN_SHELL: 'echo $$ >&3; exec sleep 600',
      IN_NODE: 'fs.writeSync(3, `${process.pid}\\n`); setInterval(() => {}, 1000)',
    }
    const name = `job${(lockCount += 1)}`
    const words = [
      ...(isTerminal ? AS_TERMINAL : []),
      INSIC,
      'lock',
      name,
      'bash',
      '--norc',
      '-c',
      `exec 3>&1; ${line} & read line; exit 7`,
    ]
    const insic = spawn(process.execPath, words, { env: { ...env, ...services } })
    const [pid] = await once(createInterface(insic.stdout), 'line')
    insic.stdin.end()
    return { insic, name, exited: once(insic, 'exit'), pid: Number(pid) }
  }

  test.each([
    'nohup sh -c "$IN_SHELL"',
    'setsid sh -c "$IN_SHELL"',
    'nohup "$NODE" -e "$IN_NODE"',
    'f() { eval "$IN_SHELL"; }; export -f f; nohup bash --norc -c f',
    'cd / && nohup sh -c "$IN_SHELL" >/dev/null 2>&1',
    'nohup "$NODE" -e "$IN_NODE" >/dev/null 2>&1',
  ])('the service of `%s &` keeps running without the lock', async (line) => {
    const { insic, name, pid } = await deploy(line)
    try {
      expect(await eventually('insic has ended', () => insic.exitCode ?? undefined)).toBe(7)
      expect([await client.values.get(name), statusOf(pid)?.isZombie]).toEqual([undefined, false])
    } finally {
      process.kill(pid, 'SIGKILL')
    }
  })

  test.each([
    'sh -c "$IN_SHELL" >/dev/null 2>&1',
    '"$NODE" -e "$IN_NODE"',
    '"$NODE" -e "$IN_NODE" >/dev/null',
    '(sh -c "$IN_SHELL"; :) >/dev/null',
  ])('insic names the worker of `%s &`, and waits for it', async (line) => {
    const { exited, insic, name, pid } = await deploy(line)
    const [message] = await once(createInterface(insic.stderr), 'line')
    const held = await client.values.get(name)
    process.kill(pid, 'SIGKILL')
    expect(message).toMatch(new RegExp(`[:,] (sh|sleep|node) \\(${pid}\\)`))
    expect([held, await exited]).toEqual([expect.anything(), [7, null]])
  })
})

test('a Ctrl-C that a parent such as npx also passes on does not kill the command', async () => {
  const { signal } = new AbortController()
  const guarding = { env, isTerminal: true, interruption: signal, kill: signal, onWaiting: () => undefined }
  const ended = runGuarded('sleep', ['600'], guarding)
  const kill = mock.method(process, 'kill')
  mock.method(systemClock, 'monotonicMs', () => 1)
  for (const _ of [1, 2]) process.emit('SIGINT', 'SIGINT')
  const sent = kill.mock.calls.map((call) => call.arguments[1])
  mock.restoreAll()
  expect([sent, await ended]).toEqual([['SIGTERM'], 143])
})

test('a lock that is lost after the script has ended kills the worker', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const closed = once(server, 'connection').then(([socket]) => once((socket as Socket).resume(), 'close'))
  const script = `exec 3<>/dev/tcp/127.0.0.1/${(server.address() as AddressInfo).port}; sleep 600 & exit 7`
  const [lost, interruption] = [new AbortController(), new AbortController().signal]
  const guarding = { env, isTerminal: false, interruption, kill: lost.signal, onWaiting: () => lost.abort() }
  expect(await runGuarded('bash', ['--norc', '-c', script], guarding)).toBe(7)
  await closed
  server.close()
})

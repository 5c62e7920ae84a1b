// SIGHUP, from a terminal that is closed or from a script.
import { spawn } from '@lydell/node-pty'
import { spawn as spawnProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { INSIC, INSID, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

let cluster: ProcessCluster
const programs: { kill(signal: 'SIGKILL'): void }[] = []
beforeEach(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
})
afterEach(async () => {
  for (const program of programs.splice(0)) program.kill('SIGKILL')
  await cluster.destroy()
})

function inTerminal(command: string) {
  const env = { ...PROGRAM_ENVIRONMENT, NODE: process.execPath, INSID, INSIC }
  // The terminal would close as soon as nothing has it open.
  const terminal = spawn('/bin/bash', ['-c', `exec 99<&0 ${command}`], { cwd: cluster.layout.home, env })
  programs.push(terminal)
  return {
    kill: (signal: string) => terminal.kill(signal),
    close: () => (terminal as unknown as { destroy(): void }).destroy(),
    ended: new Promise((resolve) => terminal.onExit(resolve)),
  }
}

function inScript(...words: readonly string[]) {
  const options = { cwd: cluster.layout.home, env: PROGRAM_ENVIRONMENT, detached: true }
  const program = spawnProcess(process.execPath, words, { ...options, stdio: ['ignore', 'pipe', 'ignore'] })
  programs.push(program)
  return program
}

const setEntry = () => cluster.call('node0', '/db/api/v1/cache/set', { body: { key: 'entry', value: 'kept' } })

test.each(['', '</dev/null &> >(cat)'])('a node stores its cache when its terminal is closed %s', async (pipe) => {
  const node = inTerminal(`"$NODE" "$INSID" --as node0 ${pipe}`)
  await cluster.ready()
  await setEntry()
  node.close()
  expect(await node.ended).toEqual({ exitCode: 0, signal: 1 })
  cluster.start('node0')
  await cluster.ready()
  expect((await cluster.call('node0', '/db/api/v1/cache/get?key=entry')).text).toContain('kept')
})

test('without a terminal, the signal ends a long command, and a node once it has stored its cache', async () => {
  const node = inScript(INSID, '--host')
  await cluster.ready()
  await setEntry()
  const live = inScript(INSIC, '--root', 'live', 'GET', 'key')
  await once(live.stdout, 'data')
  for (const program of [live, node]) {
    program.kill('SIGHUP')
    expect(await eventually('it ends', () => program.signalCode ?? program.exitCode ?? undefined)).toBe('SIGHUP')
  }
  cluster.start('node0')
  await cluster.ready()
  expect((await cluster.call('node0', '/db/api/v1/cache/get?key=entry')).text).toContain('kept')
})

test('with nohup, a node and a long command keep running', async () => {
  const node = inTerminal('nohup "$NODE" "$INSID" --as node0')
  await cluster.ready()
  const watch = inTerminal('nohup "$NODE" "$INSIC" --root watch key >watched')
  const sees = (value: string) =>
    eventually(`the watch prints ${value}`, async () => {
      await cluster.set('node0', 'key', value)
      return (await readFile(`${cluster.layout.home}/watched`, 'utf8')).includes(value) || undefined
    })
  await sees('before')
  for (const program of [watch, node]) program.kill('SIGHUP')
  await sees('after')
  for (const program of [watch, node]) {
    program.kill('SIGTERM')
    expect(await program.ended).toEqual({ exitCode: 0, signal: 0 })
  }
})

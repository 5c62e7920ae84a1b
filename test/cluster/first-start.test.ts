// insid without arguments and without a configuration.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { rootKeyOf } from '../../src/contract/root-key.ts'
import { eventually } from '../support/eventually.ts'
import { storeFirstValue } from '../support/examples/first-start.ts'
import { runInsid, startInsid } from './insid-process.ts'
import type { InsidProcess } from './insid-process.ts'
import { freePorts } from '../support/connections/ports.ts'
import { INSIC, INSID, PROGRAM_ENVIRONMENT } from '../support/programs.ts'
import { openTerminal } from '../support/terminal.ts'

const CTRL_C = '\u0003'

let cwd: string
const processes: InsidProcess[] = []
beforeEach(async () => {
  cwd = await mkdtemp(path.join(os.tmpdir(), 'insi-first-'))
})
afterEach(async () => {
  for (const started of processes.splice(0)) {
    started.kill('SIGKILL')
    await started.ended
  }
  await rm(cwd, { recursive: true, force: true, maxRetries: 5 })
})

function start(): InsidProcess {
  const started = startInsid([], { cwd })
  processes.push(started)
  return started
}

test('it starts a node, and the two commands that it prints store a value', async () => {
  const adapt = (command: string): string => command.replaceAll('npx insic', `'${process.execPath}' '${INSIC}'`)
  expect(await storeFirstValue({ cwd, start, environment: {}, adapt })).toBe('OK\n')
})

test('on a terminal, it prints only the first steps and its addresses, even while it serves requests', async () => {
  const [publicPort, privatePort, raftPort, redisPort] = await freePorts(4)
  // Most systems allow 1024 open files.
  const command = `cd '${cwd}' && ulimit -n 1024 && exec '${process.execPath}' '${INSID}'`
  const terminal = openTerminal('/bin/sh', ['-c', command], {
    ...PROGRAM_ENVIRONMENT,
    INSI_PUBLIC_BINDING: `127.0.0.1:${publicPort}`,
    INSI_PRIVATE_BINDING: `127.0.0.1:${privatePort}`,
    INSI_RAFT_BINDING: `127.0.0.1:${raftPort}`,
    INSI_REDIS_BINDING: `127.0.0.1:${redisPort}`,
  })
  await terminal.sees('Or open the console')
  expect((await fetch(`http://127.0.0.1:${publicPort}/db/api/v1/get?key=user`)).status).toBe(401)
  terminal.write(CTRL_C)
  expect(await terminal.ended).toBe(0)
  expect(terminal.text).toMatch(
    /^Created data\S+ with a new secret\.\s+insid \S+ is listening\s+node0 [^\n]+\s+data in \S+\s+Create an API key .*Or open the console: \S+\s+(?:\^C)?\s*$/s,
  )
})

test('it stops with the npx that started it', async () => {
  const [publicPort, privatePort, raftPort, redisPort] = await freePorts(4)
  const npx = startInsid(['-c', `'${process.execPath}' '${INSID}'; true`], {
    cwd,
    executable: '/bin/sh',
    environment: {
      npm_command: 'exec',
      INSI_PUBLIC_BINDING: `127.0.0.1:${publicPort}`,
      INSI_PRIVATE_BINDING: `127.0.0.1:${privatePort}`,
      INSI_RAFT_BINDING: `127.0.0.1:${raftPort}`,
      INSI_REDIS_BINDING: `127.0.0.1:${redisPort}`,
    },
  })
  await eventually('the node listens', () => (npx.output.stdout.includes('is listening') ? true : undefined))
  npx.kill('SIGTERM')
  // Its output stays open until the node has ended, too.
  await npx.ended
  expect(npx.output.stdout + npx.output.stderr).toContain('stopped')
})

test('with the cluster.yaml of a checkout, each installation has a different root key', async () => {
  const ports = await freePorts(4)
  const text = await readFile(path.resolve(import.meta.dirname, '../../cluster.yaml'), 'utf8')
  const local = text.replaceAll(/127\.0\.0\.1:\d+/g, () => `127.0.0.1:${ports.pop()}`)
  await writeFile(path.join(cwd, 'cluster.yaml'), local)
  const started = startInsid([], { cwd })
  processes.push(started)
  const ran = (...words: string[]) => runInsid(words, { cwd, program: 'insic' })
  await eventually('the node listens', () => (started.output.stdout.includes('Create an API key') ? true : undefined))
  expect(await ran('--root', 'set', 'greeting', 'Hello')).toMatchObject({ code: 0, stdout: 'OK\n' })
  const rootKey = (await ran('root-key')).stdout.trim()
  expect(rootKey).not.toBe(rootKeyOf('please_change_this_secret_in_production_!!!'))
  expect(started.output.stdout + started.output.stderr).not.toContain(rootKey)
})

const onMachine = (host: string) => ({
  publicBinding: `${host}:8080`,
  privateBinding: `${host}:8081`,
  raftBinding: `${host}:7000`,
})

test.each([
  ['asks which nodes to run', { a: onMachine('127.0.0.1'), b: onMachine('127.0.0.2') }, 'either --host or --as NODE'],
  ['reports its errors', { a: { ...onMachine('127.0.0.1'), redisBindng: '' } }, 'redisBindng'],
])('next to a configuration, it %s', async (_, nodes, message) => {
  await writeFile(
    path.join(cwd, 'cluster.yaml'),
    JSON.stringify({ instanceSecret: 'local', defaultLeader: 'a', nodes }),
  )
  const { code, stderr } = await runInsid([], { cwd })
  expect(code).toBe(1)
  expect(stderr).toContain(message)
  await expect(readFile(path.join(cwd, 'data/cluster.yaml'))).rejects.toThrow('ENOENT')
})

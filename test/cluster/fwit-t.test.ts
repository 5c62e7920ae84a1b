// fwit-t as users run it: against a temporary cluster, with and without faults, and against an existing one.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { text } from 'node:stream/consumers'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { FWIT_T, PROGRAM_ENVIRONMENT } from '../support/programs.ts'

/** Light enough for a busy machine. */
const LOAD = ['--entities', '3', '--rate', '40', '-o', 'json']

interface Summary {
  readonly kept: boolean
  readonly requests: number
  readonly faults: Readonly<Record<string, number>>
  readonly promises: readonly { readonly name: string; readonly checked: number }[]
  readonly violations: readonly unknown[]
}

let directory: string
beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-fwit-test-'))
})
afterAll(() => rm(directory, { recursive: true, force: true }))

function start(...words: string[]): { readonly child: ChildProcess; readonly summary: Promise<Summary> } {
  const child = spawn(process.execPath, [FWIT_T, ...LOAD, ...words], {
    env: { ...PROGRAM_ENVIRONMENT, TMPDIR: directory },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  child.stderr.resume()
  const summary = text(child.stdout).then((output) => JSON.parse(output) as Summary)
  return { child, summary }
}

async function exitCode(child: ChildProcess): Promise<unknown> {
  return child.exitCode ?? (await once(child, 'exit'))[0]
}

test('a temporary cluster keeps every promise, and leaves no files', async () => {
  const { child, summary } = start('--duration', '12s')
  const { kept, promises, violations } = await summary
  expect({ kept, violations, code: await exitCode(child) }).toEqual({ kept: true, violations: [], code: 0 })
  const unchecked = promises.filter(({ checked }) => checked === 0).map(({ name }) => name)
  expect(unchecked).toEqual(['recovery'])
  expect(await readdir(directory)).toEqual([])
})

test('quotas, rates and queues are checked even if the time is up before the first reply', async () => {
  const { promises } = await start('--duration', '1ms').summary
  const checkedNames = promises.filter(({ checked }) => checked > 0).map(({ name }) => name)
  expect(checkedNames).toEqual(expect.arrayContaining(['quotas', 'rates', 'queues']))
})

test('it also keeps them while its nodes are killed, paused and disconnected', async () => {
  const { child, summary } = start('--duration', '12s', '--chaos')
  const { faults, kept, violations } = await summary
  expect({ kept, violations, code: await exitCode(child) }).toEqual({ kept: true, violations: [], code: 0 })
  expect(Object.keys(faults)).not.toEqual([])
  expect(await readdir(directory)).toEqual([])
})

test('Ctrl-C ends the test of an existing cluster with a summary, and leaves no tenants behind', async () => {
  const cluster = await ProcessCluster.running(1, { hasRedis: true })
  try {
    const { privatePort, publicPort, redisPort } = cluster.node('node0')
    const urls = ['--target', `http://127.0.0.1:${publicPort}`, '--private', `http://127.0.0.1:${privatePort}`]
    const redis = ['--redis', `redis://127.0.0.1:${redisPort}`]
    const { child, summary } = start(...urls, ...redis, '--key', cluster.rootKey, '--duration', '10m')
    const tenants = async (): Promise<readonly { readonly status: string }[]> => {
      const answer = await cluster.call('node0', '/db/api/v1/admin/insight/entities', { private: true })
      return (answer.json() as { entities: { status: string }[] | null }).entities ?? []
    }
    await eventually('the load has started', async () => ((await tenants()).length > 5 ? true : undefined))
    await eventually('Redis clients have changed keys and counters', async () => {
      const { text } = await cluster.call('node0', '/metrics', { private: true })
      const hasSent = (command: string): boolean => new RegExp(`command="${command}",result="ok"} [1-9]`).test(text)
      return ['get', 'set', 'incrby', 'exec'].every(hasSent) ? true : undefined
    })
    child.kill('SIGINT')
    expect(await summary).toMatchObject({ kept: true, violations: [] })
    expect(await exitCode(child)).toBe(0)
    expect((await tenants()).filter(({ status }) => status === 'active')).toEqual([])
  } finally {
    await cluster.destroy()
  }
})

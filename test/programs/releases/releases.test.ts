// Programs that were written for a release still compile, and its scripts can still read what insic prints.
import { spawnSync } from 'node:child_process'
import { readFile, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import type { runCli } from '../../../src/cli/main.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { ROOT } from '../../support/programs.ts'
import { sourceOf } from '../../support/released-source.ts'
import { run } from '../../unit/cli/run.ts'

const RELEASES = [
  { version: '0.3.0', commit: '1cd43642', corrected: [] as string[] },
  // It left out rows.
  { version: '0.4.0', commit: '2eec9a34', corrected: ['activity slow'] },
  { version: '0.5.0', commit: '42bd35b5', corrected: [] },
]

const SCRIPT =
  `set a 1; get a; get missing; setnx a 2; cas a 1 2; cas a 1 3; bump n 5; ttl a; iterate prefix a; delete n; cache set c 1;
  cache get c; redis RPUSH jobs x y; redis LRANGE jobs 0 -1; redis HSET h f v; redis HGETALL h; redis INCR h; publish news 1;
  lock job true; lock job false; -o json get a; -o json redis HGETALL h; activity queues; activity slow`.split(/;\s+/)
const FAILING = ['get missing', 'setnx a 2', 'cas a 1 3', 'redis INCR h', 'lock job false']

/** A rule counts as a row, whatever its length. */
const cellsOf = (table: string): string[][] =>
  table.split('\n').map((row) => row.replace(/^([-─])+$/, '$1').split(/ {2,}/))

let node: RedisNode
beforeAll(async () => void (node = await RedisNode.start()))
afterAll(() => node.stop())

/** Runs the lines as a new tenant, whose only slow commands are four runs of one script. */
async function outputsOf(lines: readonly string[], program?: typeof runCli) {
  const { authenticator, traffic } = node.http.services
  const key = await node.http.createKey()
  const { entityId } = await authenticator.authenticate(key)
  const environment = { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: `http://127.0.0.1:${node.http.port('public')}` }
  const outputs = []
  for (const line of lines) {
    traffic.slow.reset(entityId)
    for (const at of [0, 1, 2, 3]) traffic.slow.add(entityId, { ...SLOW, key: `order:${at}`, durationMs: 200 + at })
    const { code, stdout } = await run(line.split(' '), environment, program && { program })
    outputs.push({ line, code, stdout })
  }
  return outputs
}
const SLOW = { timeMs: Date.now(), fullName: 'eval', script: 'a'.repeat(40), address: 'client', clientName: '' }

describe.each(RELEASES)('$version', ({ commit, corrected, version }) => {
  let checkout: string
  beforeAll(async () => void (checkout = await sourceOf(commit)))
  afterAll(() => rm(checkout, { recursive: true }))

  test('programs compile with their release, and with this one', async () => {
    const lines = (await readFile(path.join(import.meta.dirname, `${version}.txt`), 'utf8')).split('\n')
    // Errors have the line numbers of that file.
    const textOf = (root: string, at: number): string =>
      `${lines.map((line) => (line.startsWith('//') ? '' : `{ ${line.split('// now:').at(at)} }`)).join('\n')}
      import { InsiClient, type RedisCommand, type RedisReply, type StreamEntries } from '${root}/src/client/index.ts'
      declare const insi: InsiClient
      interface User { name: string }`
    await writeFile(path.join(checkout, 'then.ts'), textOf(checkout, 0))
    await writeFile(path.join(checkout, 'now.ts'), textOf(ROOT, -1))
    const flags =
      '--strict --noEmit --skipLibCheck --allowImportingTsExtensions --module nodenext --target esnext --lib esnext --types node'
    const words = [path.join(ROOT, 'node_modules/typescript/bin/tsc'), ...flags.split(' '), 'then.ts', 'now.ts']
    expect(spawnSync(process.execPath, words, { cwd: checkout, encoding: 'utf8' })).toMatchObject({
      stdout: '',
      status: 0,
    })
  })

  test('without a terminal, insic prints the same, except for new columns at the end', async () => {
    const released = (await import(path.join(checkout, 'src/cli/main.ts'))) as { runCli: typeof runCli }
    const lines = SCRIPT.filter((line) => !corrected.includes(line))
    const before = await outputsOf(lines, released.runCli)
    expect(before.map(({ code, line }) => [line, code])).toEqual(
      lines.map((line) => [line, FAILING.includes(line) ? 1 : 0]),
    )
    const comparable = (outputs: typeof before) =>
      outputs.map((one, at) => {
        if (!one.line.startsWith('activity')) return one
        const old = cellsOf(before[at]!.stdout)
        return { ...one, stdout: cellsOf(one.stdout).map((row, number) => row.slice(0, old[number]?.length)) }
      })
    expect(comparable(await outputsOf(lines))).toEqual(comparable(before))
  })
})

// Programs that were written for the latest release still compile, and its scripts can still read what insic prints.
import { spawnSync } from 'node:child_process'
import { readFile, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import type { runCli } from '../../../src/cli/main.ts'
import { bundle } from '../../support/bundle-programs.ts'
import { SECRET } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { INSIC, PROGRAM_ENVIRONMENT, ROOT } from '../../support/programs.ts'
import { sourceOf } from '../../support/released-source.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { openTerminal } from '../../support/terminal.ts'
import { slowCommand } from '../../support/slow-command.ts'
import { run } from '../../unit/cli/run.ts'

const LATEST = (await readFile(path.join(ROOT, '.ci/latest-release'), 'utf8')).trim()

/** KEY is the tenant's API key, and FILE is this file. */
const SCRIPT =
  `set a 1; get a; get missing; setnx a 2; cas a 1 2; cas a 1 3; bump n 5; ttl a; iterate prefix a; delete n; cache set c 1;
  cache get c; blob upload f FILE; blob entries f; blob groups *; iterate entries a; api limits; --root tenant limits KEY;
  redis RPUSH jobs x y; redis LRANGE jobs 0 -1; redis HSET h f v; redis HGETALL h; redis INCR h; publish news 1;
  lock job true; lock job false; -o json get a; -o json redis HGETALL h; activity queues; -o json activity slow;
  --root tenant delete KEY`.split(/;\s+/)
const FAILING = ['get missing', 'setnx a 2', 'cas a 1 3', 'redis INCR h', 'lock job false']

let node: RedisNode
type Outputs = Awaited<ReturnType<typeof outputsOf>>
let today: Record<'pipe' | 'terminal', Outputs>
beforeAll(async () => {
  node = await RedisNode.start()
  today = { pipe: await outputsOf(SCRIPT, run), terminal: await outputsOf(SCRIPT, onTerminal(INSIC)) }
})
afterAll(() => node.stop())

type Insic = (words: string[], environment: Record<string, string>) => Promise<{ code: number; stdout: string }>

const onTerminal =
  (program: string): Insic =>
  async (words, environment) => {
    const terminal = openTerminal(process.execPath, [program, ...words], { ...PROGRAM_ENVIRONMENT, ...environment })
    // Ctrl-D, so that a question fails instead of waiting.
    terminal.write('\x04')
    const code = await terminal.ended
    // Log lines have the time, and progress is overwritten.
    return { code, stdout: terminal.text.replaceAll(/^time=.*\r\n|.*\r(?!\n)|\r/gm, '') }
  }

/** Runs the lines as a new tenant, whose only slow commands are four runs of one script. */
async function outputsOf(lines: readonly string[], insic: Insic) {
  const { authenticator, traffic } = node.http.services
  const key = await node.http.createKey()
  const { tenantId } = await authenticator.authenticate(key)
  const environment = { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: `http://127.0.0.1:${node.http.port('public')}` }
  const asRoot = {
    ...environment,
    INSI_API_KEY: '',
    INSI_INSTANCE_SECRET: SECRET,
    INSI_PRIVATE_ADDRESS: `http://127.0.0.1:${node.http.port('private')}`,
  }
  const outputs = []
  for (const line of lines) {
    traffic.slow.reset(tenantId, 0)
    for (const at of [0, 1, 2, 3])
      traffic.slow.add(slowCommand(tenantId, { ...SLOW, key: `order:${at}`, durationMs: 200 + at }))
    const words = line.split(' ').map((word) => ({ KEY: key, FILE: import.meta.filename })[word] ?? word)
    const { code, stdout } = await insic(words, line.startsWith('--root') ? asRoot : environment)
    outputs.push({ line, code, stdout: stdout.replace(/insi_\S+/, 'KEY') })
  }
  return outputs
}
const SLOW = {
  timeMs: Date.now(),
  runningMs: 0,
  fullName: 'eval',
  script: 'a'.repeat(40),
  address: 'client',
  clientName: '',
}

function expectToCompile(checkout: string, ...files: string[]): void {
  const flags =
    '--strict --noEmit --skipLibCheck --allowImportingTsExtensions --module nodenext --target esnext --lib esnext --types node'
  const words = [path.join(ROOT, 'node_modules/typescript/bin/tsc'), ...flags.split(' '), ...files]
  expect(spawnSync(process.execPath, words, { cwd: checkout, encoding: 'utf8' })).toMatchObject({
    stdout: '',
    status: 0,
  })
}

test('the methods of arrays compile on each kind of list that a live view yields', async () => {
  const commands = ['LRANGE', 'MGET', 'SMISMEMBER', 'XRANGE', 'XREVRANGE', 'ZMSCORE', 'ZRANGE'].map(
    (name) => `'${name}'`,
  )
  const lists = [...commands, `'ZRANGE', 'a', 0, 9, 'WITHSCORES'`, `'ZRANGE', 'a', 0, 9, String()`]
  const calls = [
    ...'every filter find findIndex findLast flatMap forEach map some'
      .split(' ')
      .map((name) => `${name}((one) => one)`),
    ...['reduce', 'reduceRight', 'reduce<Date>'].map(
      (name) => `${name}((time, one) => new Date(time.getTime() + Number(one)), new Date())`,
    ),
    ...['concat', 'includes', 'indexOf'].map((name) => `${name}(r[0])`),
    'reduce((first) => first)',
    'toSorted((one) => Number(one))',
  ]
    .map((call) => `r.${call}`)
    .join('; ')
  const program = `import type { InsiClient } from '${ROOT}/src/client/index.ts'
    declare const insi: InsiClient
    for await (const { entries: r } of insi.live(['XREAD'])) { ${calls} }
    ${lists.map((command) => `for await (const r of insi.live([${command}])) { ${calls} }`).join('\n')}`
  const checkout = await sourceOf('HEAD')
  try {
    await writeFile(path.join(checkout, 'lists.ts'), program)
    expectToCompile(checkout, 'lists.ts')
  } finally {
    await rm(checkout, { recursive: true })
  }
})

describe('the latest release', () => {
  let checkout: string
  beforeAll(async () => void (checkout = await sourceOf(LATEST)))
  afterAll(() => rm(checkout, { recursive: true }))

  test('its programs still compile', async () => {
    const lines = (await readFile(path.join(import.meta.dirname, 'programs.txt'), 'utf8')).split('\n')
    // Errors have the line numbers of that file.
    const textOf = (root: string): string =>
      `${lines.map((line) => (line.startsWith('//') ? '' : `{ ${line} }`)).join('\n')}
      import { InsiClient } from '${root}/src/client/index.ts'
      declare const insi: InsiClient
      interface User { name: string }`
    await writeFile(path.join(checkout, 'then.ts'), textOf(checkout))
    await writeFile(path.join(checkout, 'now.ts'), textOf(ROOT))
    // A release does not change, so only a new line can fail with it.
    expectToCompile(checkout, 'now.ts', ...(HAS_ALL_CASES ? ['then.ts'] : []))
  })

  test('without a terminal, insic prints the same', async () => {
    const released = (await import(path.join(checkout, 'src/cli/main.ts'))) as { runCli: typeof runCli }
    await expectSame((words, environment) => run(words, environment, { program: released.runCli }), today.pipe)
  })

  test('on a terminal, it does too, and asks nothing', async () => {
    await bundle(checkout, path.join(checkout, 'programs'), ['insic'])
    await expectSame(onTerminal(path.join(checkout, 'programs/insic.js')), today.terminal)
  })
})

async function expectSame(released: Insic, current: Outputs): Promise<void> {
  const before = await outputsOf(SCRIPT, released)
  expect(before.map(({ code, line }) => [line, code])).toEqual(
    SCRIPT.map((line) => [line, FAILING.includes(line) ? 1 : 0]),
  )
  expect(current).toEqual(before)
}

// Runs the examples of docs/SERVICE-ACCOUNTS.md. Each repeats its command while the token is replaced, expires, and the node restarts.
import { execFileSync } from 'node:child_process'
import { copyFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { must } from '../../src/base/assert.ts'
import { SERVICE_ACCOUNTS_FILE } from '../../src/contract/service-accounts.ts'
import { eventually } from '../support/eventually.ts'
import { ExampleProgram } from '../support/examples/example-program.ts'
import { examplesOf } from '../support/examples/http-guides.ts'
import { guideTokenSeconds } from '../support/examples/token-volume.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { INSIC, PROGRAM_ENVIRONMENT, ROOT } from '../support/programs.ts'
import { ProjectedToken } from '../support/projected-token.ts'
import { ownerOn, testIssuer } from '../support/service-accounts.ts'
import type { TestIssuer } from '../support/service-accounts.ts'
import { run } from '../unit/cli/run.ts'
import { fileOf, packagesOf, starterFor } from './programs.ts'

const NODE = 'node0'
const SERVICE = 'insi.insi.svc.cluster.local'
const LIFETIME_MS = guideTokenSeconds() * 1000
const LATER_MS = 2 * LIFETIME_MS
const CLOCK = 'data:text/javascript,const { now } = Date; Date.now = () => now() + Number(process.env.AHEAD_MS)'

let cluster: ProcessCluster
let issuer: TestIssuer
let firstToken: string
let file: ProjectedToken
beforeEach(async () => {
  const extraYaml = 'entities:\n  shop: {}\n'
  cluster = await ProcessCluster.create({ nodeCount: 1, hasRedis: true, needsDisk: true, preload: CLOCK, extraYaml })
  issuer = await testIssuer('RS256')
  firstToken = await issuer.token('shop', 'api', { lifetimeMs: LIFETIME_MS })
  file = new ProjectedToken(firstToken)
  cluster.start(NODE, { AHEAD_MS: '0' })
  await cluster.ready()
  const trusted = issuer.section({ shop: [{ namespace: 'shop', name: 'api' }] }, await ownerOn(cluster, 'shop'))
  writeFileSync(inHome(SERVICE_ACCOUNTS_FILE), JSON.stringify(trusted))
  await eventually('the account is trusted', async () => (await visits(firstToken)).status === 404 || undefined)
})
afterEach(async () => {
  file[Symbol.dispose]()
  await cluster.destroy()
})

const inHome = (name: string): string => path.join(cluster.layout.home, name)
const visits = (token: string) => cluster.call(NODE, '/db/api/v1/get?key=visits', { token })

function example(language: string, text: string): string {
  const found = examplesOf('SERVICE-ACCOUNTS.md', language, '').find((one) => one.includes(text))
  return must(found, `the guide has an example with ${text}`)
    .replace(`http://${SERVICE}:8080`, cluster.publicUrl(NODE))
    .replace(`${SERVICE}:6379`, `127.0.0.1:${cluster.node(NODE).redisPort}`)
    .replace('/var/run/secrets/insi/token', file.path)
}

/** Runs in a directory without a cluster.yaml, which insic would prefer to INSI_URL. */
function startShell(script: string): ExampleProgram {
  const whole = `cd "${file.directory}"\n${script.replace(/^insic/m, `"${process.execPath}" "${INSIC}"`)}`
  return new ExampleProgram(['sh', '-c', whole], PROGRAM_ENVIRONMENT)
}

const repeatShell = (script: string) => startShell(`while :; do\n${script}sleep 0.05; done`)

function repeatJavaScript(code: string): ExampleProgram {
  const repeated = code
    .replace("'insi-client'", JSON.stringify(path.join(ROOT, 'src/client/index.ts')))
    .replace(/^console\.log.*/m, 'for (;;) try { await new Promise((next) => setTimeout(next, 50)); $& } catch {}')
  return new ExampleProgram(['node', '--input-type=module', '-e', repeated], PROGRAM_ENVIRONMENT)
}

function repeatPython(code: string): ExampleProgram {
  const loop = 'import time\nwhile not time.sleep(0.05):\n try: $&\n except redis.RedisError as error: print(error)'
  return starterFor(packagesOf())('', 'python3', '-uc', code.replace(/^print.*/m, loop))
}

function repeatGo(code: string): ExampleProgram {
  const loop = 'for range time.Tick(50 * time.Millisecond) { $& }'
  writeFileSync(inHome('main.go'), code.replace('"os"', '"os"; "time"').replace(/fmt\.Println.*/, loop))
  for (const name of ['go.mod', 'go.sum']) copyFileSync(fileOf(`sentinel/${name}`), inHome(name))
  execFileSync('go', ['build', '-o', 'client', 'main.go'], { cwd: cluster.layout.home, stdio: 'pipe' })
  return new ExampleProgram([inHome('client')], PROGRAM_ENVIRONMENT)
}

/** Returns the next token. From then on, the node refuses the first one, and has none of its earlier connections. */
async function renewAndRestart(): Promise<string> {
  const token = await issuer.token('shop', 'api', { lifetimeMs: LIFETIME_MS, nowMs: Date.now() + LATER_MS })
  await cluster.kill(NODE)
  file.replace(token)
  cluster.start(NODE, { AHEAD_MS: String(LATER_MS) })
  await cluster.ready()
  expect(await visits(firstToken)).toMatchObject({ status: 401, text: expect.stringContaining('expired') })
  return token
}

async function seen(program: ExampleProgram, what: string, isTrue: () => Promise<boolean> | boolean): Promise<void> {
  await eventually(what, async () => (await isTrue()) || undefined).catch((cause: unknown) => {
    throw new Error(program.output, { cause })
  })
}

async function countsOn(program: ExampleProgram, token: string): Promise<void> {
  const count = async () => Number(((await visits(token)).json() as { data?: string }).data ?? 0)
  const before = await count()
  await seen(program, 'the program writes', async () => (await count()) > before)
}

test.each([
  ['curl', () => repeatShell(example('sh', 'curl '))],
  ['insic', () => repeatShell(example('sh', 'insic '))],
  ['the JavaScript client', () => repeatJavaScript(example('js', 'insi-client'))],
  ['redis-py', () => repeatPython(example('python', 'redis'))],
  ['node-redis', () => repeatJavaScript(example('js', 'redis.incr'))],
  ['go-redis', () => repeatGo(example('go', 'go-redis'))],
])('the example for %s writes with the first token, and with the next one', async (_name, start) => {
  await using program = start()
  await countsOn(program, firstToken)

  await countsOn(program, await renewAndRestart())

  expect(program.output).not.toContain(firstToken)
})

test('the example for BullMQ adds and runs jobs with the first token, and with the next one', async () => {
  const repeated = example('js', 'bullmq').replace(
    /^await queue\.add.*/m,
    (line) =>
      `for (;;) try { await new Promise((next) => setTimeout(next, 50)); ${line.replace(/'ann.*'/, 'Date.now()')} } catch {}`,
  )
  await using program = repeatJavaScript(repeated)
  await seen(program, 'a job runs', () => program.output.includes('sent to'))

  await renewAndRestart()
  const restartedMs = Date.now()

  const addedMs = () => [...program.output.matchAll(/sent to \S*?(\d{13})/g)].map(([, time]) => Number(time))
  await seen(program, 'a new job runs', () => addedMs().some((one) => one > restartedMs))
})

test('insic watch continues with the next token', async () => {
  const command = example('sh', 'insic ').replace(/^insic.*/m, `exec "${process.execPath}" "${INSIC}" watch visits`)
  await using insic = startShell(command)
  await seen(insic, 'the watch starts', () => insic.output.includes('Watching'))

  const token = await renewAndRestart()
  await cluster.call(NODE, '/db/api/v1/set', { token, body: { key: 'visits', value: 'renewed' } })

  await seen(insic, 'the change arrives', () => insic.output.includes('renewed'))
})

test('insic names the account of a client', async () => {
  await using program = repeatJavaScript(example('js', 'redis.incr'))
  await countsOn(program, firstToken)
  const INSI_API_KEY = (await cluster.insic('tenant', 'ensure', 'shop', '--key-only')).stdout.trim()

  const { stdout } = await run(['activity', 'clients'], { INSI_PUBLIC_ADDRESS: cluster.publicUrl(NODE), INSI_API_KEY })

  expect(stdout).toMatch(/ACCOUNT\n.* system:serviceaccount:shop:api\n/)
})

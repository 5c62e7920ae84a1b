// The package of the client, and the JavaScript examples in the documentation, which run unchanged in an application that has installed it.
// test/browser runs the API's example in a browser.
import { transform } from 'esbuild'
import { spawn, spawnSync } from 'node:child_process'
import { readFile, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { gzipSync } from 'node:zlib'
import type { AdminClient } from '../../../src/client/admin-client.ts'
import type { connect as connectSource } from '../../../src/client/client.ts'
import { applicationWithClient } from '../../support/client-package.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import {
  clientExample,
  javascriptExample,
  pageExamples,
  provisioningExample,
  workerExample,
} from '../../support/examples/javascript-example.ts'
import { DATA_CALLS } from '../../unit/client/data-calls.ts'
import { EVENT_CALLS } from '../../unit/client/event-calls.ts'
import { KEY_CALLS } from '../../unit/client/key-calls.ts'
import { ScriptedServer, apiError, empty, inTurn } from '../../unit/client/scripted-server.ts'

let node: HttpNode
let key: string
let application: string
beforeAll(async () => {
  application = await applicationWithClient()
  node = await HttpNode.start()
  key = await node.createKey()
})
afterAll(async () => {
  await node.stop()
  await rm(application, { recursive: true })
})

const url = (): string => `http://127.0.0.1:${node.port('public')}`
const valueOf = async (name: string): Promise<unknown> =>
  (await node.call('public', `/db/api/v1/get?key=${name}`, { token: key })).json()

interface Printed {
  readonly stdout: string
  readonly stderr: string
}

/** Runs a module until it has printed `count` lines. */
async function linesOf(code: string, count = 1): Promise<Printed> {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], {
    cwd: application,
    env: { INSI_API_KEY: key },
  })
  try {
    let [stdout, stderr] = ['', '']
    child.stdout.on('data', (chunk: Buffer) => (stdout += String(chunk)))
    child.stderr.on('data', (chunk: Buffer) => (stderr += String(chunk)))
    await eventually('the lines are printed', () =>
      `${stdout}${stderr}`.split('\n').length > count ? true : undefined,
    )
    return { stdout, stderr }
  } finally {
    child.kill()
  }
}

test('the package adds nothing else to an application, and makes up less than 64 KiB of a compressed page', async () => {
  const modules = path.join(application, 'node_modules')
  expect((await readdir(modules)).filter((name) => !name.startsWith('.'))).toEqual(['insi-client'])
  const program = await readFile(path.join(modules, 'insi-client/index.js'))
  const { code } = await transform(program, { minify: true })
  expect(gzipSync(code).length).toBeLessThan(64 * 1024)
  expect(program.toString()).not.toMatch(/['"`]node:|require\(|\bBuffer\b|process\./)
})

test('its calls send the same requests as those of the source code, and return the same', async () => {
  const server = await ScriptedServer.start()
  const { connect } = (await import(path.join(application, 'node_modules/insi-client/index.js'))) as {
    connect: typeof connectSource
  }
  const client = connect(server.url, 'insi_key')
  for (const { answer, call, result, sent } of [...DATA_CALLS, ...EVENT_CALLS, ...KEY_CALLS]) {
    // Not part of the package.
    if (/admin\/(?:insight|audit|metrics)/.test(sent.path)) continue
    server.requests.length = 0
    server.script = () => answer
    expect(await call(client as AdminClient)).toEqual(result)
    expect(server.requests).toEqual([{ query: {}, body: undefined, ...sent, headers: expect.anything() as unknown }])
  }
  client.close()
  await server.stop()
})

test('its calls, and their retries, finish under fake timers', async () => {
  const server = await ScriptedServer.start(inTurn(apiError('NO_LEADER'), empty()))
  // Like Vitest, this replaces the globals of the whole process, which fetch uses, too.
  const printed = await linesOf(`
    import { connect } from 'insi-client'
    const insi = connect('${url()}', process.env.INSI_API_KEY)
    const write = async () => { for (const value of '1234') await insi.values.set('timers', value) }
    await write()
    const never = () => ({ ref() {}, unref() {}, refresh() {} })
    Object.assign(globalThis, { setTimeout: never, setInterval: never, setImmediate: never })
    globalThis.Date = class extends Date { static now = () => 0 }
    await write()
    await Promise.all([insi.values.set('a', '1'), insi.values.set('b', '2')])
    await connect('${server.url}', 'insi_key').values.set('retried', '1')
    const token = await insi.keys.createToken({ permissions: ['read'], allKeys: true })
    console.log(await insi.withKey(token).values.get('timers'))`)
  await server.stop()
  expect(printed).toEqual({ stdout: '4\n', stderr: '' })
})

test('an uncaught error shows readable code', async () => {
  const { stderr } = await linesOf(`import { connect } from 'insi-client'; connect('no URL', 'key')`, 10)
  expect(stderr).toContain('throw new ClientError("INVALID_ARGUMENT", message)')
})

/** Uses what the libraries `dom` and `dom.iterable` define. New projects with Vite have no others. */
const PAGE = `import { ClientError, connect } from 'insi-client'
interface Poll { readonly title: string }
const insi = connect(['http://a', 'http://b'], 'key')
export async function run(file: File, stream: ReadableStream<Uint8Array>): Promise<unknown> {
  const revision: number = await insi.values.set('k', 'v', { ttlMs: 5 })
  const value: string | undefined = await insi.cache.get('k')
  const [visits, exact]: [number, bigint] = [await insi.values.bump('n'), await insi.values.bump('n', 1n)]
  await insi.values.json.set('poll', { title: 'Lunch' })
  const title: string | undefined = (await insi.values.json.get<Poll>('poll'))?.title
  for (const content of [file, new ArrayBuffer(1), stream, file.stream()]) await insi.blobs.set('k', content)
  const picture: Blob | undefined = await (await insi.blobs.get('k'))?.blob()
  const link: string = await insi.blobs.url('k', { expiresIn: 60 })
  for await (const { id, data } of await insi.events.subscribe<Poll>(['a', 'b'])) console.log(id?.toFixed(), data.title)
  for await (const { entries } of insi.values.live('k')) console.log(entries.get('k')?.value.length)
  for await (const { key, value } of insi.values.entries('k')) console.log(key, value)
  // @ts-expect-error The key has to be a string.
  await insi.values.set(5, 'v').catch((error) => error instanceof ClientError && error.code === 'KEY_EXISTS')
  return [revision, value, visits, exact, title, picture, link]
}`

const MODULES = path.resolve(import.meta.dirname, '../../../node_modules')

/** Compiles files in the application with `strict`. */
async function compilerErrors(files: Readonly<Record<string, string>>, moduleResolution: string): Promise<string> {
  const module = moduleResolution === 'bundler' ? 'esnext' : moduleResolution
  const lib = ['es2022', 'dom', 'dom.iterable']
  const compilerOptions = {
    module,
    moduleResolution,
    lib,
    target: 'es2022',
    types: [],
    jsx: 'react-jsx',
    strict: true,
    noEmit: true,
  }
  const all = { ...files, 'tsconfig.json': JSON.stringify({ compilerOptions, files: Object.keys(files) }) }
  for (const [name, text] of Object.entries(all)) await writeFile(path.join(application, name), text)
  const compiler = path.join(MODULES, 'typescript/bin/tsc')
  return spawnSync(process.execPath, [compiler], { cwd: application, encoding: 'utf8' }).stdout
}

test.each(['bundler', 'node16', 'nodenext'])(
  'its types are complete for a web page, with the module resolution %s',
  async (moduleResolution) => {
    expect(await compilerErrors({ 'page.ts': PAGE }, moduleResolution)).toBe('')
  },
)

/** What the examples leave to the application. */
const APPLICATION = `declare const insi: import('insi-client').InsiClient
declare const apiKey: string, token: string, user: string
declare function render(result: unknown): void
declare function follow(path: string, onMessage: (message: { error?: string; result?: unknown }) => void): void
declare function showNotice(text: string): void
declare function append(id: string, fields: object): void`

const TYPED_PAGE = `import type { RedisReply } from 'insi-client'
import { useLive } from 'insi-client/react'
type Same<One, Other> = [One, Other] extends [Other, One] ? true : false
declare function yields<Expected>(): <Of>(results: AsyncIterable<Of>) => Same<Of, Expected>
type Text = string | Uint8Array
type Scored = { member: Text; score: number }
const words: string[] = ['GET', 'a']
export const all: true[] = [
  yields<Scored[]>()(insi.live(['ZRANGE', user, 0, 9, 'WITHSCORES'], { db: 1 })),
  yields<Text[]>()(insi.live(['ZRANGE', user, user, user])),
  yields<Scored[] | Text[]>()(insi.live(['ZRANGE', user, 0, 9, ...words])),
  yields<Scored[] | Text[]>()(insi.live(['ZRANGE', user, 0, 9, user])),
  yields<unknown>()(insi.live(['HGETALL', user], { raw: true })),
  yields<unknown>()(insi.live([user, user])),
  yields<unknown>()(insi.live(words)),
  yields<string[]>()(insi.live<string[]>(['LRANGE', user, 0, 9])),
]
export const declared: AsyncIterable<{ name: string }> = insi.live(['HGETALL', user])
export const replies: RedisReply[] = [await insi.redis(words), await insi.redis(['XRANGE', user, '-', '+'])]
export const names = (await insi.redis(['HKEYS', user])) as string[]
export const length: number = await insi.redis(['LLEN', user])
export const score: number | null | undefined = useLive(insi, user ? ['ZSCORE', 'z', user] : null).data
export const own: string[] | undefined = useLive<string[]>(insi, ['HKEYS', user]).data`

describe('in an application with React', () => {
  const packages = ['react', 'react-dom', '@types']
  const pathOf = (name: string): string => path.join(application, 'node_modules', name)
  beforeAll(() => Promise.all(packages.map((name) => symlink(path.join(MODULES, name), pathOf(name)))))
  afterAll(() => Promise.all(packages.map((name) => rm(pathOf(name)))))

  test('the examples of pages compile with strict, and results have the types of their commands', async () => {
    const examples = pageExamples().map((code, at) => [`example${at}.tsx`, `${code}\nexport {}`] as const)
    expect(examples.length).toBeGreaterThan(4)
    const files = { ...Object.fromEntries(examples), 'application.d.ts': APPLICATION, 'typed.ts': TYPED_PAGE }
    expect(await compilerErrors(files, 'bundler')).toBe('')
  })

  test('useLive renders on a server without a request', async () => {
    const printed = await linesOf(`
      import { createElement } from 'react'
      import { renderToString } from 'react-dom/server'
      import { connect } from 'insi-client'
      import { useLive } from 'insi-client/react'
      let count = 0
      const insi = connect('${url()}', () => String(++count))
      const Page = () => String(Object.values(useLive(insi, ['GET', 'a'])).map(String))
      const html = renderToString(createElement(Page))
      process.on('exit', () => console.log(html, count))`)
    expect(printed).toEqual({ stdout: 'undefined,undefined,false 0\n', stderr: '' })
  })
})

test('the API example sets a value and receives the event that it publishes', async () => {
  const printed = await linesOf(javascriptExample(url(), key))
  expect(printed).toEqual({ stdout: "{ changed: 'user:1' }\n", stderr: '' })
  expect(await valueOf('user:1')).toEqual({ data: 'Alice' })
})

test('the client example prints its list, and again after a change', async () => {
  const printed = linesOf(clientExample(url()), 2)
  await eventually('the example watches', () => (node.services.watches.count > 0 ? true : undefined))
  await node.call('public', '/db/api/v1/set', { token: key, body: { key: 'note:2', value: 'Buy bread' } })
  expect(await printed).toEqual({ stdout: "[ 'Buy milk' ]\n[ 'Buy milk', 'Buy bread' ]\n", stderr: '' })
})

test('the provisioning example saves the API keys of new devices, and reports those that it has lost', async () => {
  const file = path.join(application, 'keys.txt')
  const provision = (count: number) => linesOf(`${provisioningExample(url(), count)}; console.log('Done')`)
  expect(await provision(1)).toEqual({ stdout: 'Done\n', stderr: '' })
  expect(await provision(2)).toEqual({ stdout: 'Done\n', stderr: '' })
  const saved = await readFile(file, 'utf8')
  expect(saved).toMatch(/^meter-0 insi_\S+\nmeter-1 insi_\S+\n$/)
  await writeFile(file, saved.replace(/meter-1.*\n/, ''))
  expect((await linesOf(provisioningExample(url(), 2))).stderr).toMatch(/^meter-1 .*this name exists.*\n$/)
})

test('the worker example takes existing and new jobs', async () => {
  const add = (name: string) =>
    node.call('public', '/db/api/v1/set', { token: key, body: { key: `job:${name}`, value: name } })
  await add('existing')
  const printed = linesOf(workerExample(url()), 2)
  await eventually('the worker has taken the job', async () =>
    JSON.stringify(await valueOf('job:existing')).includes('KEY_NOT_FOUND') ? true : undefined,
  )
  await add('new')
  expect(await printed).toEqual({ stdout: 'existing\nnew\n', stderr: '' })
})

// Clients that are generated from the OpenAPI description. Runs the commands and programs from the guides, and the to-do lists in
// examples/python and examples/go, which do the same thing.
import { execFile } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { eventually } from '../support/eventually.ts'
import { ExampleProgram } from '../support/examples/example-program.ts'
import { examplesOf, startLossyProxy } from '../support/examples/http-guides.ts'
import { HttpNode } from '../support/nodes/http-node.ts'
import { sourceOf } from '../support/released-source.ts'

const ROOT = path.resolve(import.meta.dirname, '../..')
const RELEASE = readFileSync(path.join(ROOT, '.ci/latest-release'), 'utf8').trim()

const directory = mkdtempSync(path.join(tmpdir(), 'insi-generated-'))
let node: HttpNode
let proxy: Awaited<ReturnType<typeof startLossyProxy>>
let key: string

beforeAll(async () => {
  node = await HttpNode.start()
  proxy = await startLossyProxy(node.port('public'))
  const source = await sourceOf(RELEASE)
  const script = `const { ROUTES } = require('./src/contract/routes.ts'), { openApiOf } = require('./src/contract/openapi/document.ts')
  JSON.stringify(openApiOf(ROUTES.filter(({ listener }) => listener === 'public'), { version: '0' }))`
  const { stdout } = await promisify(execFile)(process.execPath, ['-p', script], { cwd: source })
  rmSync(source, { recursive: true })
  mkdirSync(path.join(directory, 'released'))
  writeFileSync(path.join(directory, 'released/openapi.json'), stdout)
})
beforeEach(async () => {
  key = await node.createKey()
})
afterAll(async () => {
  proxy.stop()
  await node.stop()
  rmSync(directory, { recursive: true })
})

const environment = (url = `http://127.0.0.1:${node.port('public')}`) => ({
  ...process.env,
  INSI_URL: url,
  INSI_API_KEY: key,
  PATH: `${directory}/python/bin:${process.env['PATH']}`,
})

async function run(command: string): Promise<string> {
  return (await promisify(execFile)('bash', ['-ec', command], { cwd: directory, env: environment() })).stdout
}

const exampleOf = (guide: string, language: string): string => examplesOf(guide, language, proxy.url).join('\n')

function testGuide(command: string): void {
  test('the guide pages, applies a retried write once, and resumes a subscription', async () => {
    const users = Array.from({ length: 101 }, (_, at) => `user:${100 + at}`)
    await call('batch', { operations: users.map((user) => ({ op: 'set', key: user, value: 'x' })) })
    await using program = new ExampleProgram(['bash', '-c', `cd ${directory}; exec ${command} 2>log`], environment())
    const prints = (text: string) => eventually(text, () => program.output.includes(text) || undefined)
    await eventually('it subscribes', () => proxy.streams.size > 0 || undefined)
    await call('events', { topic: 'orders', data: 'first' })
    await prints('first')
    for (const stream of proxy.streams) stream.destroy()
    await call('events', { topic: 'orders', data: 'second\u2028line' })
    await prints('second')
    await call('events/purge', {})
    const lines = ['Alice', ...users.map((user) => `${user} x`), '1', 'first', 'second\u2028line', '']
    expect(await program.ended()).toBe(lines.join('\n'))
  })

  test('the guide fails with a wrong API key', async () => {
    await expect(run(`INSI_API_KEY=wrong ${command}`)).rejects.toThrow('AUTHENTICATION_FAILED')
  })
}

const call = (route: string, body: unknown) => node.call('public', `/db/api/v1/${route}`, { token: key, body })

const todoOf = (title: string, done = false): string => JSON.stringify({ title, done })

function testTodoList(command: readonly [string, ...string[]]): void {
  const start = (...words: readonly string[]) => new ExampleProgram([...command, ...words], environment())

  test('the to-do list stores to-dos in the format of the web page, lists them and ticks them off', async () => {
    const title = 'Buy milk & "bread" 🥖'
    expect(await start('add', title).ended()).toBe('')
    const [, id = ''] = /^(\d+-\w+) \[ \] Buy milk & "bread" 🥖\n$/.exec(await start('list').ended()) ?? []
    expect(await start('done', id).ended()).toBe('')
    expect(await start('list').ended()).toBe(`${id} [x] ${title}\n`)
    const stored = (await call('get', { key: `todo:${id}` })).json() as { readonly data: string }
    expect(JSON.parse(stored.data)).toEqual({ title, done: true })
  })

  test('the to-do list has all to-dos, even if there are more than fit on a page', async () => {
    const ids = Array.from({ length: 250 }, (_, at) => String(1000 + at))
    const operations = ids.map((id) => ({ op: 'set', key: `todo:${id}`, value: todoOf('x') }))
    await call('batch', { operations })
    expect(await start('list').ended()).toBe(ids.map((id) => `${id} [ ] x\n`).join(''))
  })

  test('the to-do list follows changes', async () => {
    await call('set', { key: 'todo:1', value: todoOf('old') })
    await using follower = start('follow')
    const prints = (text: string) => eventually(text, () => (follower.output === text ? true : undefined))
    await prints('1 [ ] old\n')
    await call('set', { key: 'todo:2', value: todoOf('new', true) })
    await prints('1 [ ] old\n2 [x] new\n')
    await call('set', { key: 'todo:3', value: 'only a title' })
    await call('delete', { key: 'todo:1' })
    await prints('1 [ ] old\n2 [x] new\n3 [ ] only a title\n1 was deleted\n')
  })

  test('the to-do list explains errors', async () => {
    expect(await start('done', 'missing').ended()).toBe('key not found\n')
    expect(await start('delete').ended()).toMatch(/todo.* add .*list/s)
    const alone = new ExampleProgram([...command, 'list'], environment('http://127.0.0.1:1'))
    expect(await alone.ended()).toMatch(/^.*127\.0\.0\.1:1.* refused\n$/)
  })
}

test('in TypeScript, programs compile, and typos do not', async () => {
  const program = `import type { components as Now } from './insi.js'
type Schemas = Now['schemas']
const page: Schemas['EntryPage'] = { entries: [], next: null, as_of: 0 }
const count: Schemas['KeyCount'] = { count: 0 }
declare const failure: Schemas['Error']
const texts = [page.next, count.count, failure.message]
// @ts-expect-error
page.nxet
// @ts-expect-error
failure.mesage`
  writeFileSync(path.join(directory, 'app.ts'), program)
  await run(`npm install --prefix . openapi-typescript@7.13 typescript@5
      npx openapi-typescript $INSI_URL/openapi.json -o insi.ts`)
  expect(await run('npx tsc --strict --noEmit app.ts || echo failed')).toBe('')
})

describe('in Python', () => {
  beforeAll(async () => {
    await run('rm -rf insi; python3 -m venv python')
    await run(exampleOf('reference/PYTHON.md', 'sh'))
    writeFileSync(path.join(directory, 'app.py'), exampleOf('reference/PYTHON.md', 'python'))
    copyFileSync(path.join(ROOT, 'examples/python/todo.py'), path.join(directory, 'todo.py'))
  })

  test('the client has few files, whose names say what they are for', () => {
    const models = readdirSync(path.join(directory, 'insi/models'))
    expect(models).toEqual(expect.arrayContaining(['value.py', 'batch.py', 'transaction.py']))
    expect(models.length).toBeLessThan(200)
  })

  test('the client has conditions and ranges', async () => {
    copyFileSync(path.join(import.meta.dirname, 'conditions.py'), path.join(directory, 'conditions.py'))
    expect(await run('python3 conditions.py')).toBe("CAS_MISMATCH\nREVISION_MISMATCH\nNone\nKEY_NOT_FOUND\nb'on'\n")
  })

  testGuide('python3 app.py')
  testTodoList([path.join(directory, 'python/bin/python3'), path.join(directory, 'todo.py')])
})

describe('in Go', () => {
  beforeAll(async () => {
    rmSync(path.join(directory, 'insi'), { recursive: true, force: true })
    writeFileSync(path.join(directory, 'main.go'), exampleOf('reference/GO.md', 'go'))
    await run(exampleOf('reference/GO.md', 'sh'))
    copyFileSync(path.join(ROOT, 'examples/go/todo.go'), path.join(directory, 'todo.go'))
    await run('go build -o todo todo.go; go build -o app main.go')
  })

  test('a program for the client of the latest release works', async () => {
    await run(`cd released; mkdir -p insi; ${/^go run .*/m.exec(exampleOf('reference/GO.md', 'sh'))?.[0]}`)
    await run(`git -C ${ROOT} show ${RELEASE}:examples/go/todo.go > released/todo.go; go build -o old released/todo.go`)
    expect(await run('./old add milk; ./old list')).toContain('[ ] milk')
  })

  testGuide('./app')
  testTodoList([path.join(directory, 'todo')])
})

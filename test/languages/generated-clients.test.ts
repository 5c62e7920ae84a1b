// Clients that are generated from the OpenAPI description. Runs the commands and programs from docs/API.md, and the to-do lists in
// examples/python and examples/go, which do the same thing.
import { execFile } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { eventually } from '../support/eventually.ts'
import { ExampleProgram } from '../support/examples/example-program.ts'
import { HttpNode } from '../support/nodes/http-node.ts'

const ROOT = path.resolve(import.meta.dirname, '../..')
const MANUAL = readFileSync(path.join(ROOT, 'docs/API.md'), 'utf8')
const INSTALLATION_MS_MAX = 600_000

const directory = mkdtempSync(path.join(tmpdir(), 'insi-generated-'))
let node: HttpNode
let key: string

beforeAll(async () => {
  node = await HttpNode.start()
})
beforeEach(async () => {
  key = await node.createKey()
})
afterAll(async () => {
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

/** Returns the first example in `language` after `start`, which then uses our node. */
function exampleOf(start: string, language: string): string {
  const text = MANUAL.slice(MANUAL.indexOf(start, MANUAL.indexOf('\n## Generate a client\n')))
  const [, example = ''] = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'ms').exec(text) ?? []
  return example.replaceAll('http://localhost:8080', `http://127.0.0.1:${node.port('public')}`)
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

describe('in Python', () => {
  beforeAll(async () => {
    await run('python3 -m venv python')
    await run(exampleOf('In Python:', 'sh'))
    copyFileSync(path.join(ROOT, 'examples/python/todo.py'), path.join(directory, 'todo.py'))
  }, INSTALLATION_MS_MAX)

  test('the client has few files, whose names say what they are for, and can send an idempotency key', async () => {
    const models = readdirSync(path.join(directory, 'insi/models'))
    expect(models).toEqual(expect.arrayContaining(['value.py', 'batch.py', 'transaction.py']))
    expect(models.length).toBeLessThan(200)
    const program = exampleOf('In Python:', 'python')
    const retry = program.replace(
      'value="Alice")',
      `value="Alice"), idempotency_key="${newIdempotencyKey(Date.now())}"`,
    )
    writeFileSync(path.join(directory, 'app.py'), program + retry)
    expect(await run('python3 app.py')).toBe('Alice\nAlice\n')
  })

  testTodoList([path.join(directory, 'python/bin/python3'), path.join(directory, 'todo.py')])
})

describe('in Go', () => {
  beforeAll(async () => {
    rmSync(path.join(directory, 'insi'), { recursive: true, force: true })
    writeFileSync(path.join(directory, 'main.go'), exampleOf('In Go:', 'go'))
    await run(exampleOf('In Go:', 'sh'))
    copyFileSync(path.join(ROOT, 'examples/go/todo.go'), path.join(directory, 'todo.go'))
    await run('go build -o todo todo.go')
  }, INSTALLATION_MS_MAX)

  test('the client stores and reads a value', async () => {
    expect(await run('go run main.go')).toBe('Alice\n')
  }, 60_000)

  testTodoList([path.join(directory, 'todo')])
})

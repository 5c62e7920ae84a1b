// The example apps: their server delivers the page and tokens that can do exactly what the page needs.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { withExampleApp } from '../../support/examples/example-app.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())

type Request = readonly [route: string, body?: unknown]

interface Example {
  readonly app: 'todo' | 'chat'
  readonly title: string
  readonly allowed: readonly Request[]
  readonly forbidden: readonly Request[]
}

const EXAMPLES: readonly Example[] = [
  {
    app: 'todo',
    title: 'To-do',
    allowed: [
      ['set', { key: 'todo:1', value: '{"title":"Buy milk","done":false}' }],
      ['iterate/entries', { prefix: 'todo:', limit: 10_000 }],
      ['delete', { key: 'todo:1' }],
    ],
    forbidden: [
      ['get?key=secret'],
      ['iterate/entries', {}],
      ['cache/get?key=todo:1'],
      ['blob/get?key=todo:1'],
      ['events', { topic: 'todo', data: 1 }],
      ['limits'],
      ['keys/list'],
    ],
  },
  {
    app: 'chat',
    title: 'Chat',
    allowed: [
      ['events', { topic: 'chat.lobby', data: { from: 'Alice', text: 'Hello' } }],
      ['cache/set', { key: 'online:lobby:1', value: 'Alice', ttl_ms: 90_000 }],
      ['cache/iterate/entries', { prefix: 'online:lobby:', limit: 10_000 }],
      ['cache/delete', { key: 'online:lobby:1' }],
    ],
    forbidden: [
      ['cache/get?key=secret'],
      ['get?key=online:lobby:1'],
      ['events', { topic: 'orders', data: 1 }],
      ['events/shake', {}],
    ],
  },
]

test('the tutorial shows the whole to-do app', async () => {
  const read = (file: string) => readFile(path.resolve(import.meta.dirname, '../../..', file), 'utf8')
  const tutorial = await read('docs/TUTORIAL.md')
  for (const file of ['index.html', 'server.mts'])
    expect(tutorial).toContain(`\n${await read(`examples/todo/${file}`)}\`\`\`\n`)
})

test.each(EXAMPLES)('a visitor of the $app app can do what its page needs, and nothing else', async (example) => {
  const insiUrl = `http://127.0.0.1:${node.port('public')}`
  const key = await node.createKey()
  await withExampleApp(example.app, { url: insiUrl, key }, async (address) => {
    const page = await (await fetch(address)).text()
    expect(page).toContain(`<title>${example.title}</title>`)
    expect(page).toContain(`["${insiUrl}"]`)
    const token = await (await fetch(`${address}/token`)).text()
    const statusOf = async ([route, body]: Request): Promise<number> =>
      (await node.call('public', `/db/api/v1/${route}`, { token, ...(body === undefined ? {} : { body }) })).status
    for (const request of example.allowed) expect([request, await statusOf(request)]).toEqual([request, 200])
    for (const request of example.forbidden) expect([request, await statusOf(request)]).toEqual([request, 403])
  })
})

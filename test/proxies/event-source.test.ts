// Runs the manual's EventSource examples in Chromium, behind a proxy whose only node stops.
import { Chromium } from '../browser/chromium.ts'
import type { Page } from '../browser/chromium.ts'
import { startChosenProxy } from '../support/connections/chosen-proxy.ts'
import type { ReverseProxy } from '../support/connections/reverse-proxy.ts'
import { eventually } from '../support/eventually.ts'
import { eventSourceExample } from '../support/examples/javascript-example.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

/** What the examples expect from their page. Timers run 50 times as fast, and the test can hold back tokens. */
const APPLICATION = `
  Object.assign(globalThis, { shown: [], delays: [], sources: [], gate: null })
  const render = (value) => shown.push(value)
  const showNotice = render
  const fetch = async (address, options) =>
    address === '/token' ? (await gate?.promise, new Response(issued)) : globalThis.fetch(address, options)
  const setTimeout = (callback, ms) => (delays.push(ms), globalThis.setTimeout(callback, ms / 50))
  class EventSource extends globalThis.EventSource {
    constructor(address) { sources.push(super(address)) }
  }
`

let cluster: ProcessCluster
let proxy: ReverseProxy
let chromium: Chromium
let key: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
  key = await cluster.createKey()
  proxy = await startChosenProxy([cluster.node('node0')], 'publicPort')
  chromium = await Chromium.start()
})
beforeEach(() => chromium.forget())
afterAll(async () => {
  await chromium?.stop()
  await proxy?.stop()
  await cluster?.destroy()
})

async function openExamples(token: string) {
  const open = async (example: string, origin = proxy.url): Promise<Page> => {
    const page = await chromium.open(`${origin}/db/api/v1/ping`)
    await page.run(`globalThis.issued = '${token}'${APPLICATION}${example}`)
    return page
  }
  const events = eventSourceExample(proxy.url, 'Receive events')
  const view = eventSourceExample(proxy.url, 'Without the client')
  return {
    events: await open(events),
    crossOrigin: await open(events, cluster.publicUrl('node0')),
    keys: await open(eventSourceExample(proxy.url, 'Keep a copy of keys')),
    view: await open(view),
    stream: await open(view.replace("'HGETALL', 'job:1'", () => "'XREAD', 'STREAMS', 'orders', '$'")),
  }
}

const reaches = (page: Page, expression: string, expected: unknown = true) =>
  eventually(expression, async () => {
    expect(await page.run(`return ${expression}`)).toEqual(expected)
    return true
  })
const IS_OPEN = 'sources.at(-1)?.readyState === 1'

async function post(path: string, body: object): Promise<void> {
  expect(await cluster.call('node0', path, { token: key, body })).toMatchObject({ status: 200 })
}

test('the examples miss nothing in a crash before their first event, a restart, or a second crash', async () => {
  // The list needs several pages.
  const others = Array.from({ length: 1_001 }, (_, at) => [`user:other${at}`, 'x'] as const)
  await post('/', ['MSET', 'user:0', 'Ann', ...others.flat()])
  await post('/db/api/v1/events', { topic: 'chat', data: 'before the page' })
  const examples = await openExamples(key)
  const pages = Object.values(examples)
  for (const page of pages) await reaches(page, IS_OPEN)
  await reaches(examples.stream, 'shown.length', 1)

  const written: string[] = []
  const write = async (): Promise<void> => {
    const n = String(written.length + 1)
    await post('/', ['RENAME', `user:${written.length}`, `user:${n}`])
    await post('/', ['HSET', 'job:1', 'n', n])
    await post('/', ['XADD', 'orders', '*', 'n', n])
    await post('/db/api/v1/events', { topic: 'chat', data: n })
    written.push(n)
  }
  const expectAll = async (): Promise<void> => {
    const n = String(written.length)
    await reaches(examples.events, 'shown', written)
    await reaches(examples.crossOrigin, 'shown', written)
    await reaches(examples.keys, 'shown.at(-1)', { ...Object.fromEntries(others), [`user:${n}`]: 'Ann' })
    await reaches(examples.view, 'shown.at(-1)', { n })
    await reaches(examples.stream, 'shown.flatMap(({ entries }) => entries.map(({ fields }) => fields.n))', written)
  }
  for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const) {
    await cluster.end('node0', signal)
    for (const page of pages) await page.run('delays.length = 0')
    for (const page of pages) await reaches(page, 'delays.length >= 2')
    for (const page of pages) await page.run('gate = Promise.withResolvers()')
    cluster.start('node0')
    await cluster.ready()
    await write()
    for (const page of pages) await page.run('gate.resolve()')
    await expectAll()
    await write()
    await expectAll()
  }
})

test('the examples slow down while their token is refused, and connect with the next valid one', async () => {
  for (const page of Object.values(await openExamples('wrong'))) {
    await reaches(page, '[1, 2, 4, 8, 16, 30].every((seconds, at) => delays[at] >= 1000 * seconds)')
    expect(page.printed.join()).toMatch(/401|Not connected/)
    await page.run(`issued = '${key}'`)
    await reaches(page, IS_OPEN)
  }
})

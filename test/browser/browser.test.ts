// Uses a real browser as the client of a node, to test the examples from the documentation, the ways to pass an API key, and requests from
// other origins.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { startChosenProxy } from '../support/connections/chosen-proxy.ts'
import type { ReverseProxy } from '../support/connections/reverse-proxy.ts'
import { eventually } from '../support/eventually.ts'
import { withExampleApp } from '../support/examples/example-app.ts'
import { javascriptExample } from '../support/examples/javascript-example.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'

const CLIENT = new URL('../../build/client/index.js', import.meta.url)

let cluster: ProcessCluster
let chromium: Chromium
let proxy: ReverseProxy
let url: string
let otherOrigin: string
const otherServer = createServer((request, response) => {
  if (request.url !== '/client.js') response.end('a page')
  else response.writeHead(200, { 'content-type': 'text/javascript' }).end(readFileSync(CLIENT))
})
let key: string

beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
  cluster.startAll()
  await cluster.ready()
  proxy = await startChosenProxy([cluster.node('node0')], 'publicPort', '')
  url = proxy.url
  key = await cluster.createKey()
  await new Promise<void>((resolve) => otherServer.listen(0, '127.0.0.1', resolve))
  otherOrigin = `http://127.0.0.1:${(otherServer.address() as AddressInfo).port}/`
  execFileSync(process.execPath, ['scripts/build-client.ts'])
  chromium = await Chromium.start()
})
afterAll(async () => {
  await chromium?.stop()
  otherServer.closeAllConnections()
  otherServer.close()
  await proxy?.stop()
  await cluster?.destroy()
})

const socketUrl = (query: string): string => `${url.replace('http:', 'ws:')}/db/api/v1/events/subscribe${query}`
const publish = (topic: string, data: unknown): Promise<unknown> =>
  cluster.call('node0', '/db/api/v1/events', { token: key, body: { topic, data } })

test('the example from the documentation runs unchanged on a page from the same origin', async () => {
  const page = await chromium.open(`${url}/openapi.json`)
  await page.run(`${javascriptExample(url, key)}\n`)
  await eventually('the event is printed', () => (page.printed.length > 0 ? true : undefined))
  expect(page.printed.join()).toContain('user:1')
  expect(await cluster.call('node0', '/db/api/v1/get?key=user:1', { token: key })).toMatchObject({ status: 200 })
})

test.each([
  ['in the query', (): string => `new WebSocket('${socketUrl('?topic=t')}&token=${key}')`],
  ['as a subprotocol', (): string => `new WebSocket('${socketUrl('?topic=t')}', ['insi.v1', 'insi.bearer.${key}'])`],
])('a WebSocket with the key %s receives events, even on a page from another origin', async (_name, socket) => {
  const page = await chromium.open(otherOrigin)
  await page.run(`
    globalThis.frames_ = []
    globalThis.socket = ${socket()}
    socket.onmessage = ({ data }) => frames_.push(JSON.parse(data).data)
    await new Promise((resolve, reject) => { socket.onopen = resolve; socket.onerror = () => reject(new Error('refused')) })`)
  await publish('t', { n: 1 })
  await eventually('the event', async () => ((await page.run('return frames_.length')) === 1 ? true : undefined))
  expect(await page.run('return frames_')).toEqual([{ n: 1 }])
})

test('a page from another origin can use fetch with a key', async () => {
  const page = await chromium.open(otherOrigin)
  const outcome = await page.run(`
    const headers = { Authorization: 'Bearer ${key}' }
    return fetch('${url}/db/api/v1/get?key=user:1', { headers }).then(() => 'fetched', (error) => error.message)`)
  expect(outcome).toBe('fetched')
})

test('the client works on a page from another origin, and continues after its node is killed', async () => {
  const page = await chromium.open(otherOrigin)
  await page.run(`
    const { connect } = await import('/client.js')
    globalThis.insi = connect('${url}', '${key}')
    globalThis.seen = []
    const follow = async () => {
      for await (const { entries } of insi.values.live('page:')) seen.push([...entries.values()].map(({ value }) => value).join())
    }
    follow()
    await insi.values.set('page:1', 'one')`)
  const seen = (value: string) =>
    eventually(`the page sees ${value}`, async () =>
      String(await page.run('return seen.at(-1)')) === value ? true : undefined,
    )
  await seen('one')
  await cluster.kill('node0')
  cluster.start('node0')
  await page.run(`await insi.values.set('page:2', 'two')`)
  await seen('one,two')
})

test('a page from another origin uploads a large file and a large stream', async () => {
  const page = await chromium.open(otherOrigin)
  const sizes = await page.run(`
    const { blobs } = (await import('/client.js')).connect('${url}', '${key}')
    const file = new Blob(['x'.repeat(2_000_000)], { type: 'text/plain' })
    await blobs.set('file', file)
    await blobs.set('stream', file.stream())
    return [(await blobs.get('file')).size, (await (await blobs.get('stream')).blob()).size]`)
  expect(sizes).toEqual([2_000_000, 2_000_000])
})

test('more live views than a browser has connections do not block other requests', async () => {
  const page = await chromium.open(otherOrigin)
  await page.run(`
    const { connect } = await import('/client.js')
    globalThis.insi = connect('${url}', '${key}')
    globalThis.counts = Array(10).fill(0)
    const follow = async (at) => {
      for await (const { entries } of insi.values.live('many:' + at)) counts[at] += 1
    }
    for (const at of counts.keys()) follow(at)`)
  await eventually('all have begun', async () =>
    (await page.run(`return counts.every((count) => count === 1)`)) === true ? true : undefined,
  )
  await page.run(`await insi.values.set('many:9', 'x', { timeoutMs: 2000 })`)
  await eventually('the last one has changed', async () =>
    (await page.run('return counts[9]')) === 2 ? true : undefined,
  )
})

test('a WebSocket without a key is refused', async () => {
  const page = await chromium.open(`${url}/openapi.json`)
  const code = await page.run(`
    const socket = new WebSocket('${socketUrl('?topic=t')}')
    return new Promise((resolve) => { socket.onclose = ({ code }) => resolve(code) })`)
  expect(code).toBe(1006)
})

test('an EventSource receives events, and resumes automatically after the last one when it is disconnected', async () => {
  const page = await chromium.open(`${url}/openapi.json`)
  const source = `/db/api/v1/events/subscribe?topic=s&token=${key}`
  await page.run(`
    globalThis.received = []
    globalThis.opened = 0
    const source = new EventSource('${source}')
    source.onmessage = ({ data }) => received.push(JSON.parse(data).data)
    await new Promise((resolve) => { source.onopen = () => { opened += 1; resolve() } })`)
  await publish('s', 1)
  await eventually('the first', async () => ((await page.run('return received.length')) === 1 ? true : undefined))
  await cluster.call('node0', '/db/api/v1/events/purge', { token: key, body: {} })
  await publish('s', 2)
  await eventually('the second', async () => ((await page.run('return received.length')) === 2 ? true : undefined))
  expect(await page.run('return [received, opened]')).toEqual([[1, 2], 2])
})

const isLive = (page: Page): Promise<true> =>
  eventually('the app is live', async () =>
    (await page.run(`return document.querySelector('#status')?.textContent`)) === '' ? true : undefined,
  )

const shows = (page: Page, selector: string, text: RegExp) =>
  eventually(`${selector} shows ${text.source}`, async () =>
    text.test(String(await page.run(`return document.querySelector('${selector}')?.innerText`))) ? true : undefined,
  )

const addTodo = async (page: Page, title: string) => {
  await eventually('the page has started', async () =>
    (await page.run(`return typeof document.forms[0]?.onsubmit === 'function'`)) === true ? true : undefined,
  )
  await page.run(
    `document.querySelector('form input').value = '${title}'; document.querySelector('form').requestSubmit()`,
  )
}

test('the to-do app from the tutorial is live in two tabs, and survives a restart of its node', async () => {
  await withExampleApp('todo', { url, key }, async (address) => {
    const one = await chromium.open(address)
    await shows(one, '#visitor', /^You are visitor 1\.$/)
    const other = await chromium.open(address)
    await shows(other, '#visitor', /^You are visitor 1\.$/)
    await addTodo(one, 'Buy milk')
    await shows(other, 'ul', /Buy milk/)
    await cluster.kill('node0')
    // Done, and then not done after all.
    await one.run(`for (let click = 0; click < 6; click++) document.querySelector('li input').click()`)
    await addTodo(one, 'Buy bread')
    cluster.start('node0')
    await shows(other, 'ul', /Buy bread/)
    expect(await other.run(`return document.querySelector('li input').checked`)).toBe(false)
    expect(await one.run(`return document.querySelectorAll('li').length`)).toBe(2)
    await one.run(`document.querySelector('li input').click()`)
    await eventually('the other tab shows that it is done', async () =>
      (await other.run(`return document.querySelector('li input').checked`)) === true ? true : undefined,
    )
    await one.run(`document.querySelector('li button').click()`)
    await eventually('it is gone', async () =>
      (await other.run(`return document.querySelectorAll('li').length`)) === 1 ? true : undefined,
    )
  })
})

test('the to-do app works even if it is opened while its node is down', async () => {
  await withExampleApp('todo', { url, key }, async (address) => {
    await cluster.kill('node0')
    const page = await chromium.open(address)
    await addTodo(page, 'Buy salt')
    cluster.start('node0')
    await shows(page, 'ul', /Buy salt/)
  })
})

test('the to-do app gets a new token if its own expired while it was offline', async () => {
  const tokensLastFiveSeconds = 'data:text/javascript,const now = Date.now; Date.now = () => now() - 3595000'
  await withExampleApp('todo', { url, key, nodeOptions: ['--import', tokensLastFiveSeconds] }, async (address) => {
    const page = await chromium.open(address)
    await shows(page, '#visitor', /^You are visitor \d+\.$/)
    await cluster.kill('node0')
    const expiresBeforeMs = Date.now() + 5000
    await eventually('the token has expired', () => (Date.now() > expiresBeforeMs ? true : undefined))
    cluster.start('node0')
    await addTodo(page, 'Buy apples')
    await shows(page, 'ul', /Buy apples/)
  })
})

test('the chat shows the latest messages, new ones and who is online, and survives a restart of its node', async () => {
  await withExampleApp('chat', { url, key }, async (address) => {
    const say = (page: Page, text: string) =>
      page.run(
        `document.querySelector('[name=text]').value = '${text}'; document.querySelector('form').requestSubmit()`,
      )
    const rename = (page: Page, name: string) =>
      page.run(`
        const input = document.querySelector('[name=from]')
        input.value = '${name}'
        input.dispatchEvent(new Event('change'))`)

    const alice = await chromium.open(address)
    await isLive(alice)
    await rename(alice, 'Alice')
    await say(alice, 'Hello')
    await shows(alice, '#messages', /^Alice Hello$/)

    const bob = await chromium.open(address)
    await shows(bob, '#messages', /^Alice Hello$/)
    await rename(bob, 'Bob')
    await shows(alice, '#online', /^Alice, Bob$/)

    await cluster.kill('node0')
    cluster.start('node0')
    await cluster.ready()
    await say(bob, 'Hi Alice')
    await shows(alice, '#messages', /^Alice Hello\nBob Hi Alice$/)

    const other = await chromium.open(`${address}#music`)
    await isLive(other)
    await shows(other, '#messages', /^$/)
    await bob.run(`location.hash = 'music'`)
    await shows(alice, '#online', /^Alice$/)

    const expiresAt = async (): Promise<unknown> => {
      const answer = await cluster.call('node0', '/db/api/v1/cache/iterate/entries?prefix=online:lobby:', {
        token: key,
      })
      return (answer.json() as { entries: readonly { expires_at: string }[] }).entries[0]?.expires_at
    }
    const first = await expiresAt()
    expect(first).toEqual(expect.any(String))
    const next = await eventually('the entry changes', async () => {
      const time = await expiresAt()
      return time === first ? undefined : { time }
    })
    // It was renewed, and has not expired.
    expect(next).toEqual({ time: expect.any(String) })
  })
})

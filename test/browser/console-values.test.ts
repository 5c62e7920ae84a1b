// The console changes only what the user has changed, whatever the browser's clock says, and never loses typed text.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const YEAR_MS = 365 * 24 * HOUR_MS

let cluster: ProcessCluster
let chromium: Chromium
let url: string
let root: InsiClient
let insi: InsiClient
let key: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(1, { extraYaml: 'cache: { standard-ttl: 1h }\n' })
  url = `http://127.0.0.1:${cluster.node('node0').privatePort}`
  root = connect([{ publicUrl: cluster.publicUrl('node0'), privateUrl: url }], cluster.rootKey)
  ;({ key } = await root.entities.create('shop'))
  insi = root.withKey(key)
  chromium = await Chromium.start()
})
afterAll(async () => {
  await chromium?.stop()
  root?.close()
  await cluster?.destroy()
})
beforeEach(() => chromium.forget())

/** The browser's clock is ahead by `aheadMs`. */
async function opened(view: string, aheadMs = 0): Promise<Page> {
  const page = await chromium.open(`${url}/#${view}`)
  await page.resize(1200)
  await shows(page, 'Sign in')
  await page.run(`const { now } = Date; Date.now = () => now() + ${aheadMs}`)
  await submit(page, { key })
  await shows(page, 'Sign out')
  return page
}

const becomes = (what: string, check: () => Promise<unknown>): Promise<true> =>
  eventually(what, async () => ((await check()) === true ? true : undefined))

const fillIn = (page: Page, fields: Readonly<Record<string, string>>): Promise<true> =>
  eventually('the form has its fields', () => submit(page, fields).then(() => true))

/** Opens the editor, and types at the beginning of the text. */
async function edit(page: Page, text: string): Promise<void> {
  await press(page, 'Edit')
  await becomes('the editor is ready', () => page.run("return document.activeElement.matches('form .cm-content')"))
  await page.type(text)
}

/** The page learns it from the next response. */
async function letTwoHoursPass(page: Page): Promise<void> {
  await page.run(`
    const original = fetch
    window.fetch = async (...args) => {
      const response = await original(...args)
      const headers = { ...Object.fromEntries(response.headers), date: new Date(Date.now() + ${2 * HOUR_MS}).toUTCString() }
      return new Response(response.body, { status: response.status, headers })
    }`)
}

const endMsOf = async (name: string): Promise<number> => Date.parse((await insi.values.getEntry(name))?.expiresAt ?? '')

describe('an edit changes only what was typed', () => {
  test.each([
    ['compact JSON', '{"id":1,"greeting":"Hello, you"}'],
    ['JSON with an indent of four', '{\n    "id": 12345678901234567890,\n    "price": 1.10\n}\n'],
    ['the line ends of Windows', 'one\r\ntwo\r\n'],
    ['a BOM, mixed line ends and control characters', '\uFEFFone\r\ntwo\n\rthree\0\u2028 \t'],
  ])('in %s', async (_, value) => {
    await insi.values.set('exact', value)
    const page = await opened('page=values&key=exact')
    await edit(page, ' ')
    await press(page, 'Save')
    await shows(page, 'Saved exact.')
    expect(await insi.values.get('exact')).toBe(` ${value}`)
  })

  test('in a field of a hash', async () => {
    const value = '\uFEFFone\r\ntwo\nthree\r\n'
    await insi.redis(['HSET', 'fields', 'text', value])
    const page = await opened('page=values&key=fields')
    await edit(page, 'new')
    await page.pressKey('Enter')
    await page.pressKey('Backspace')
    await press(page, 'Save')
    await becomes('it is saved', async () => (await insi.redis(['HGET', 'fields', 'text'])) !== value)
    expect(await insi.redis(['HGET', 'fields', 'text'])).toBe(`new${value}`)
  })
})

test('an event is published as it was typed, and the code for a pattern publishes to a topic that matches', async () => {
  const data = '{"id":1234567890123456789, "price":1.10,"2":"\\u00e9","1":0}'
  const events = await insi.events.subscribe('orders.new')
  const page = await opened('page=events&topic=orders.*')
  await fillIn(page, { topic: 'orders.new', data })
  for await (const { text } of events) {
    expect(text).toBe(data)
    break
  }
  await shows(page, 'The event was published.')
  const code = await page.run("return document.querySelector('.snippets').textContent")
  expect(code).toContain('"topic": "orders.example"')
  expect(code).toContain('subscribe("orders.*")')
})

test.each([10 * MINUTE_MS, -YEAR_MS])('a key keeps its expiration if the clock is ahead by %i ms', async (aheadMs) => {
  await insi.values.set('timed', 'v', { ttlMs: 5 * MINUTE_MS })
  const startedAtMs = performance.now()
  const endMs = await endMsOf('timed')
  const expectKept = async (value: string): Promise<void> => {
    expect(await insi.values.get('timed')).toBe(value)
    expect(Math.abs((await endMsOf('timed')) - endMs)).toBeLessThan(2_000 + performance.now() - startedAtMs)
  }
  const page = await opened('page=values&key=timed', aheadMs)
  await edit(page, 'new ')
  await press(page, 'Save')
  await shows(page, 'Saved timed.')
  await expectKept('new v')
  await becomes('the list shows minutes', () =>
    page.run(
      String.raw`return [...document.querySelectorAll('.ttl b')].some((one) => /^[\d.]+m$/.test(one.textContent))`,
    ),
  )
  await press(page, 'Undo')
  await shows(page, 'Restored timed.')
  await expectKept('v')
  await press(page, 'Delete')
  await shows(page, 'Deleted timed.')
  await press(page, 'Undo')
  await becomes('it is back', async () => (await insi.values.get('timed')) === 'v')
  await expectKept('v')
})

test('saving and undoing do not move the expiration', async () => {
  await insi.values.set('lease', 'v', { ttlMs: HOUR_MS })
  const endMs = await endMsOf('lease')
  const page = await opened('page=values&key=lease')
  await edit(page, 'new ')
  await press(page, 'Save')
  await shows(page, 'Saved lease.')
  expect(await endMsOf('lease')).toBe(endMs)
  await press(page, 'Undo')
  await shows(page, 'Restored lease.')
  expect(await endMsOf('lease')).toBe(endMs)
})

test('saving keeps the TTL while an upgrade is not confirmed', async () => {
  await insi.values.set('early', 'v', { ttlMs: HOUR_MS })
  const page = await opened('page=values&key=early')
  await page.run(`
    const original = fetch
    window.fetch = async (url, options) =>
      (await new Response(options.body).text()).includes('keep_ttl')
        ? Response.json({ error_type: 'UPGRADE_PENDING', code: 'UPGRADE_PENDING', message: 'Later' }, { status: 503 })
        : original(url, options)`)
  await edit(page, 'new ')
  await press(page, 'Save')
  await shows(page, 'Saved early.')
  expect(await insi.values.getEntry('early')).toMatchObject({ value: 'new v', ttlMs: expect.any(Number) })
})

test.each(['SET', 'SADD'])('the time that is left after %s counts down', async (command) => {
  await insi.redis([
    [command, command, 'v'],
    ['PEXPIRE', command, 5 * HOUR_MS],
  ])
  const page = await opened(`page=values&key=${command}`)
  await shows(page, 'Expires\nin 5h')
  await letTwoHoursPass(page)
  await page.run("dispatchEvent(new Event('insi-session-doubted'))")
  await shows(page, 'Expires\nin 3h')
})

test('text that is typed during a slow save stays in the editor', async () => {
  await insi.values.set('slow', 'v')
  const page = await opened('page=values&key=slow')
  await edit(page, 'one ')
  await page.run(`
    const [original, held] = [fetch, new Promise((resolve) => (window.release = resolve))]
    window.fetch = (...args) => held.then(() => original(...args))`)
  await press(page, 'Save')
  await page.type('two ')
  await page.run('release()')
  await shows(page, 'Saved slow.')
  await becomes('the form is ready', () => page.run("return document.querySelector('[aria-busy=true]') === null"))
  await press(page, 'Save')
  await becomes('all of it is saved', async () => (await insi.values.get('slow')) === 'one two v')
})

test('a busy window takes no more text, because it closes when it is done', async () => {
  await insi.redis(['HSET', 'busy', 'field', 'v'])
  const page = await opened('page=values&key=busy')
  await edit(page, 'one ')
  await page.run(`
    const [original, held] = [fetch, new Promise((resolve) => (window.release = resolve))]
    window.fetch = (...args) => held.then(() => original(...args))`)
  await press(page, 'Save')
  await page.type('two ')
  expect(await page.run("return document.querySelector('dialog .cm-content').textContent")).toBe('one v')
  await page.run('release()')
  await becomes('the window is closed', () => page.run("return document.querySelector('dialog') === null"))
})

test('events appear although the first subscription has failed', async () => {
  await insi.events.publish('late', 'it has arrived')
  const page = await opened('page=usage')
  await page.run(`
    window.original = fetch
    window.fetch = (url, options) =>
      String(url).includes('subscribe') ? Promise.reject(new TypeError('Failed to fetch')) : original(url, options)
    location.hash = '#page=events&topic=late'`)
  const hasProblem = "document.querySelector('[aria-label=Events] [role=alert]') !== null"
  await becomes('the page says so', () => page.run(`return ${hasProblem}`))
  await page.run('window.fetch = original')
  await shows(page, 'it has arrived')
  expect(await page.run(`return ${hasProblem}`)).toBe(false)
})

test('typed text is there after signing in again, also if its member is gone', async () => {
  await insi.redis(['HSET', 'card', 'gone', 'old', 'other', 'v'])
  const page = await opened('page=values&key=card')
  const typed = (): Promise<unknown> =>
    page.run("return [...document.querySelectorAll('input, textarea')].map((one) => one.value).join()")
  const signInAgain = async (meanwhile?: () => Promise<unknown>): Promise<void> => {
    await page.run(`
      window.original = fetch
      window.fetch = (url, options) => original(url, { ...options, credentials: 'omit' })
      dispatchEvent(new Event('insi-session-doubted'))`)
    await shows(page, 'Sign in')
    await meanwhile?.()
    await page.run('window.fetch = original')
    await submit(page, { key })
    await shows(page, 'Sign out')
  }
  await edit(page, 'not ')
  await signInAgain(() => insi.redis(['HDEL', 'card', 'gone']))
  expect(await typed()).toContain('not old')
  await press(page, 'Command')
  await becomes('the field is ready', () => page.run("return document.activeElement.name === 'command'"))
  await page.type('SET half')
  await signInAgain()
  await press(page, 'Command')
  await becomes('the command is back', async () => String(await typed()).includes('SET half'))
})

test('undo says that a key would have expired by now', async () => {
  await insi.values.set('brief', 'v', { ttlMs: HOUR_MS })
  const page = await opened('page=values&key=brief')
  await press(page, 'Delete')
  await shows(page, 'Deleted brief.')
  await letTwoHoursPass(page)
  await press(page, 'Undo')
  await shows(page, 'would have expired by now')
  expect(await insi.values.get('brief')).toBeUndefined()
})

test('a cache entry that never expires does not get the default TTL from an edit', async () => {
  await insi.cache.set('kept', 'v')
  await insi.cache.expire('kept', null)
  const page = await opened('page=cache&key=kept')
  await edit(page, 'new ')
  await press(page, 'Save')
  await shows(page, 'Saved kept.')
  expect(await insi.cache.getEntry('kept')).toMatchObject({ value: 'new v', ttlMs: null })
  await press(page, 'Undo')
  await shows(page, 'Restored kept.')
  expect(await insi.cache.getEntry('kept')).toMatchObject({ value: 'v', ttlMs: null })
})

test('the TTL of a collection accepts what the console shows, and stays if it is not changed', async () => {
  await insi.redis(['SADD', 'tags', 'a'])
  const page = await opened('page=values&key=tags')
  await press(page, 'Change TTL')
  await fillIn(page, { ttl: '1.1h' })
  await shows(page, 'Expires\nin 1.1h')
  const endMs = await insi.redis(['PEXPIRETIME', 'tags'])
  await press(page, 'Change TTL')
  await press(page, 'Save')
  await becomes('the window is closed', () => page.run("return document.querySelector('dialog') === null"))
  expect(await insi.redis(['PEXPIRETIME', 'tags'])).toBe(endMs)
})

test('a new key has the name and the TTL that were typed', async () => {
  const page = await opened('page=values')
  await press(page, 'New key')
  await fillIn(page, { key: String.raw`C:\x41b`, value: 'v', ttl: '1.1h' })
  await shows(page, 'Expires\nin 1.1h')
  expect(await insi.values.get(String.raw`C:\x41b`)).toBe('v')
})

test('a key whose name is not text can be edited and deleted', async () => {
  const name = Uint8Array.of(0xff, 0, 0x5c)
  await insi.redis(['SET', name, 'v'])
  const page = await opened(`page=values&key=${encodeURIComponent('\\xff\\x00\\')}`)
  await edit(page, 'new ')
  await press(page, 'Save')
  await shows(page, 'Saved')
  expect(await insi.redis(['GET', name])).toBe('new v')
  await press(page, 'Delete')
  await becomes('it is deleted', async () => (await insi.redis(['EXISTS', name])) === 0)
})

test('the command line quotes as redis-cli does', async () => {
  const page = await opened('page=values')
  await press(page, 'Command')
  await fillIn(page, { command: String.raw`RPUSH quoted "\x00\xff" "a\nb" 'a\nb' a\b à` })
  await becomes('it has run', async () => (await insi.redis(['EXISTS', 'quoted'])) === 1)
  expect(await insi.redis(['LRANGE', 'quoted', 0, -1])).toEqual([Uint8Array.of(0, 0xff), 'a\nb', 'a\\nb', 'a\\b', 'à'])
})

test('the text of a field stays if another client changes the field, or deletes it with its hash', async () => {
  await insi.redis(['HSET', 'profile', 'bio', 'old'])
  const page = await opened('page=values&key=profile')
  await edit(page, 'my text, not ')
  await insi.redis(['HSET', 'profile', 'bio', 'theirs'])
  await press(page, 'Save')
  await shows(page, 'Someone has changed it')
  await insi.redis(['HDEL', 'profile', 'bio'])
  await shows(page, 'This key does not exist')
  await press(page, 'Save')
  await shows(page, 'Someone has removed it')
  await press(page, 'Save')
  await becomes('it is back', async () => (await insi.redis(['HGET', 'profile', 'bio'])) === 'my text, not old')
})

test('an invalid score is refused without a word about scripts', async () => {
  await insi.redis(['ZADD', 'scores', 1, 'ada'])
  const page = await opened('page=values&key=scores')
  await edit(page, 'x')
  await press(page, 'Save')
  await shows(page, 'not a valid float')
  expect(await page.run('return document.documentElement.innerText')).not.toContain('user_script')
})

test('an empty form adds nothing, and a pending entry says that it was removed', async () => {
  await insi.redis([
    ['XADD', 'orders', '1-0', 'sku', 'A'],
    ['XADD', 'orders', '2-0', 'sku', 'B'],
    ['XGROUP', 'CREATE', 'orders', 'billing', 0],
    ['XREADGROUP', 'GROUP', 'billing', 'worker', 'STREAMS', 'orders', '>'],
    ['XDEL', 'orders', '1-0'],
  ])
  const page = await opened('page=values&key=orders')
  await shows(page, '2 pending')
  await page.run("document.querySelector('.groups summary').click()")
  await press(page, 'Add')
  await fillIn(page, { Field: '' })
  await shows(page, 'Fill in “Field”.')
  expect(await insi.redis(['XLEN', 'orders'])).toBe(1)
  await shows(page, '1-0\nremoved from the stream')
  await shows(page, '2-0\tworker')
})

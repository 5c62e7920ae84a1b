// What people notice when they work in the console for a while: interruptions, several changes at once, and a slow node.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { parseExport } from '../support/exports.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let chromium: Chromium
let url: string
let root: InsiClient
let insi: InsiClient
let key: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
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

/** Opens the console in a new tab. Signs in if the browser has no session. */
async function opened(hash: string, token = key): Promise<Page> {
  const page = await chromium.open(`${url}/${hash}`)
  await shows(page, 'Sign')
  if (!(await text(page)).includes('Sign out')) await signIn(page, token)
  return page
}

async function signIn(page: Page, token: string): Promise<void> {
  await shows(page, 'Sign in')
  await submit(page, { key: token })
  await shows(page, 'Sign out')
}

const text = async (page: Page): Promise<string> => String(await page.run('return document.documentElement.innerText'))

/** Types into a field of a form, like a user. */
const type = (page: Page, name: string, value: string): Promise<unknown> =>
  page.run(`
    const field = document.querySelector('form [name=${name}]')
    field.value = ${JSON.stringify(value)}
    field.dispatchEvent(new Event('input', { bubbles: true }))`)

const valueOf = (page: Page, name: string): Promise<unknown> =>
  page.run(`return document.querySelector('form [name=${name}]')?.value`)

const becomes = (what: string, check: () => Promise<boolean>): Promise<true> =>
  eventually(what, async () => ((await check()) ? true : undefined))

test('the text of a new key is discarded when the user says so', async () => {
  const page = await opened('#page=values')
  await press(page, 'New key')
  await type(page, 'value', 'a long text')
  await insi.values.set('from-elsewhere', 'one')
  await shows(page, 'from-elsewhere')
  await page.run("document.querySelector('dialog').close()")
  await press(page, 'Discard')
  await becomes(
    'the window is closed',
    async () => (await page.run("return document.querySelector('dialog')")) === null,
  )
  await press(page, 'New key')
  expect(await valueOf(page, 'value')).toBe('')
})

test('unsaved text is still there after looking at another key, but never overwrites a newer value', async () => {
  await insi.values.set('note', 'one')
  await insi.values.set('other', 'else')
  const page = await opened('#page=values&key=note')
  await press(page, 'Edit')
  await type(page, 'value', 'mine')
  expect(await page.run("return dispatchEvent(new Event('beforeunload', { cancelable: true }))")).toBe(false)
  await page.run("location.hash = '#page=values&key=other'")
  await shows(page, 'else')
  await insi.values.set('note', 'theirs')
  await page.run('history.back()')
  await becomes('the text is back', async () => (await valueOf(page, 'value')) === 'mine')
  await press(page, 'Save')
  await shows(page, 'Someone has changed this key in the meantime')
  expect(await insi.values.get('note')).toBe('theirs')
  await press(page, 'Cancel')
  await shows(page, 'theirs')
  expect(await page.run("return dispatchEvent(new Event('beforeunload', { cancelable: true }))")).toBe(true)
})

test('after someone else has changed the key, the new value can be seen without losing unsaved text', async () => {
  await insi.values.set('note', 'one')
  const page = await opened('#page=values&key=note')
  await press(page, 'Edit')
  await type(page, 'value', 'mine')
  await insi.values.set('note', 'theirs')
  await press(page, 'Show the new value')
  await shows(page, 'theirs')
  expect(await valueOf(page, 'value')).toBe('mine')
  await press(page, 'Save')
  await becomes('it is saved', async () => (await insi.values.get('note')) === 'mine')
})

test('each of several deletions can be undone', async () => {
  await insi.values.set('first', '1')
  await insi.values.set('second', '2')
  const page = await opened('#page=values&key=first')
  await press(page, 'Delete')
  await shows(page, 'Deleted first.')
  await page.run("location.hash = '#page=values&key=second'")
  await press(page, 'Delete')
  await shows(page, 'Deleted second.')
  await press(page, 'Undo')
  await press(page, 'Undo')
  await becomes(
    'both are back',
    async () => (await insi.values.count('first')) + (await insi.values.count('second')) === 2,
  )
})

test('a deletion cannot be undone in the data of another tenant', async () => {
  const { key: otherKey } = await root.entities.create('other-shop')
  await insi.values.set('secret', 'x')
  const page = await opened('#page=values&key=secret')
  await press(page, 'Delete')
  await shows(page, 'Deleted secret.')
  await press(page, 'Sign out')
  await signIn(page, otherKey)
  expect(await text(page)).not.toContain('Deleted secret.')
})

test('a long list renders only the visible rows, with numbers in their order', async () => {
  const operations = Array.from({ length: 900 }, (_, at) => ({ op: 'set', key: `many:${at}`, value: 'v' }) as const)
  await insi.transactions.batch(operations)
  const page = await opened('#page=values&prefix=many%3A')
  await shows(page, '900 keys')
  expect(await page.run("return document.querySelectorAll('.keys a').length")).toBeLessThan(100)
  expect(
    await page.run("return [...document.querySelectorAll('.keys a')].slice(8, 12).map((row) => row.text)"),
  ).toEqual(['8', '9', '10', '11'])
  await insi.values.set('many:new', 'new')
  await shows(page, '901 keys')
})

test('while a folder is loading, the list does not show the rows of another one', async () => {
  await insi.values.set('folder:a', 'x')
  await insi.values.set('unrelated', 'x')
  const page = await opened('#page=values')
  await shows(page, 'unrelated')
  await page.run(`
    window.realFetch = fetch
    window.fetch = (...call) => new Promise((resolve) => { window.proceed = () => resolve(realFetch(...call)) })
    location.hash = '#page=values&prefix=folder%3A'`)
  await shows(page, 'all keys')
  expect(await page.run("return document.querySelectorAll('.keys a').length")).toBe(0)
  await page.run('window.fetch = window.realFetch; window.proceed()')
})

test('the usage page says what it is loading', async () => {
  const page = await opened('#page=events')
  await page.run(`
    window.realFetch = fetch
    window.fetch = () => new Promise(() => {})
    location.hash = '#page=usage'`)
  await shows(page, 'Loading quotas …')
  await shows(page, 'Loading values …')
  await page.run('window.fetch = window.realFetch')
})

test('a slow deletion does not close the key that the user has opened in the meantime', async () => {
  await insi.values.set('slow', 'x')
  await insi.values.set('next', 'the next one')
  const page = await opened('#page=values&key=slow')
  await shows(page, 'Revision')
  await page.run(`
    window.realFetch = fetch
    window.fetch = async (...call) => {
      if (String(call[0]).includes('getdel')) await new Promise((resolve) => { window.proceed = resolve })
      return realFetch(...call)
    }`)
  await press(page, 'Delete')
  await page.run("location.hash = '#page=values&key=next'")
  await shows(page, 'the next one')
  await page.run('window.proceed()')
  await shows(page, 'Deleted slow.')
  expect(await text(page)).toContain('the next one')
})

test('signing in with another key in one tab changes the other tabs, too', async () => {
  await insi.values.set('of-shop', 'x')
  const { key: thirdKey } = await root.entities.create('third-shop')
  const first = await opened('#page=values')
  await shows(first, 'of-shop')
  const second = await opened('#page=values')
  await press(second, 'Sign out')
  await shows(first, 'Sign in')
  await signIn(second, thirdKey)
  await shows(first, 'third-shop')
  await shows(first, 'There are no values yet.')
})

test('a large JSON value does not block the page', async () => {
  await insi.values.set('large', JSON.stringify(Array.from({ length: 300_000 }, () => 1)))
  const page = await opened('#page=values')
  await shows(page, 'large')
  await page.run("location.hash = '#page=values&key=large'")
  await shows(page, 'Revision')
  // Each element takes time.
  expect(await page.run("return document.querySelectorAll('.editor *').length")).toBeLessThan(1_000)
})

test('a new API key remains visible when an old one is deleted', async () => {
  const { id } = await insi.keys.create('old', { permissions: ['read'] })
  const page = await opened('#page=keys')
  await press(page, 'New API key')
  await submit(page, { name: 'new' })
  await shows(page, 'Copy the new API key now')
  await shows(page, '\nnew\n')
  await page.run(`document.querySelector('td[title="${id}"]').closest('tr').querySelector('button').click()`)
  await shows(page, 'Everything that uses it')
  await page.run("document.querySelector('dialog form').requestSubmit()")
  await becomes('it is deleted', async () => !(await insi.keys.list()).some((one) => one.id === id))
  await becomes(
    'the row is gone',
    async () => (await page.run(`return document.querySelector('td[title="${id}"]')`)) === null,
  )
  expect(await text(page)).toContain('Copy the new API key now')
})

test('typing into the key search adds no steps to the history', async () => {
  const page = await opened('#page=values')
  const stepCount = await page.run('return history.length')
  for (const prefix of ['zq', 'zqz', 'zqzq']) {
    await page.run(`
      const field = document.querySelector('input[type=search]')
      field.value = '${prefix}'
      field.dispatchEvent(new Event('input', { bubbles: true }))`)
    await shows(page, `No key contains “${prefix}”.`)
  }
  expect(await page.run('return history.length')).toBe(stepCount)
})

test('the events page says that its subscription was closed', async () => {
  const page = await opened('#page=events')
  await insi.events.publish('orders.new', 'first')
  await shows(page, 'first')
  expect(await insi.events.purge()).toBe(1)
  await shows(page, 'The subscription was closed')
})

test('several files are uploaded although one exists, which is replaced only if the user agrees', async () => {
  await insi.blobs.set('again.txt', 'old')
  const page = await opened('#page=files')
  await shows(page, 'Drop files here')
  await page.run(`
    const input = document.querySelector('input[type=file]')
    const chosen = new DataTransfer()
    for (const name of ['again.txt', 'other.txt']) chosen.items.add(new File(['new'], name))
    input.files = chosen.files
    input.dispatchEvent(new Event('change', { bubbles: true }))`)
  await shows(page, 'This file exists already: again.txt')
  const contentOf = async (name: string): Promise<string> => {
    let content = ''
    for await (const chunk of (await insi.blobs.get(name)) ?? []) content += Buffer.from(chunk).toString()
    return content
  }
  expect([await contentOf('again.txt'), await contentOf('other.txt')]).toEqual(['old', 'new'])
  // Browsers report a choice only if it differs from the last one.
  expect(await page.run("return document.querySelector('input[type=file]').files.length")).toBe(0)
  await press(page, 'Replace')
  await becomes('it is replaced', async () => (await contentOf('again.txt')) === 'new')
})

test('the code that the console offers works as it is', async () => {
  await insi.values.set("it's here", 'the value')
  const page = await opened(`#page=values&key=${encodeURIComponent("it's here")}`)
  await shows(page, 'Revision')
  const code = String(await page.run("return document.querySelector('.snippets code').textContent"))
  const environment = { ...process.env, INSI_API_KEY: key }
  expect(await promisify(execFile)('sh', ['-c', code], { env: environment })).toMatchObject({
    stdout: '{"data":"the value"}\n',
  })
})

test('the filter of the events keeps what the user is typing while events arrive', async () => {
  const page = await opened('#page=events')
  await shows(page, 'matches one dot-separated word')
  await page.run(`
    const field = document.querySelector('input[type=search]')
    field.value = 'orders.'
    field.dispatchEvent(new Event('input', { bubbles: true }))`)
  await insi.events.publish('orders.new', 'it has arrived')
  await shows(page, 'it has arrived')
  expect(await page.run("return document.querySelector('input[type=search]').value")).toBe('orders.')
})

test('the value of a key far down in the list opens where the user can see it', async () => {
  const keys = Array.from({ length: 190 }, (_, at) => `far:${String(at).padStart(3, '0')}`)
  await insi.transactions.batch(keys.map((one) => ({ op: 'set', key: one, value: `value of ${one}` }) as const))
  const page = await opened('#page=values&prefix=far%3A')
  await shows(page, '190 keys')
  await page.run("document.querySelector('.keys').scrollTop = 100_000")
  await becomes(
    'the last key is visible',
    async () =>
      (await page.run(`
        const row = [...document.querySelectorAll('.keys a')].find((one) => one.text === '189')
        row?.click()
        return row !== undefined`)) === true,
  )
  await shows(page, 'value of far:189')
  expect(
    await page.run(`
      const { top, bottom } = document.querySelector('.value').getBoundingClientRect()
      return top >= 0 && bottom <= innerHeight`),
  ).toBe(true)
})

test('an edit keeps the line endings of a value', async () => {
  await insi.values.set('mixed', 'one\r\ntwo\nthree\r\n')
  const page = await opened('#page=values&key=mixed')
  await press(page, 'Edit')
  await type(page, 'ttl', '5d')
  await press(page, 'Save')
  await shows(page, 'in 5d')
  expect(await insi.values.get('mixed')).toBe('one\r\ntwo\nthree\r\n')
  await press(page, 'Edit')
  await becomes(
    'the editor is ready',
    async () => (await page.run("return document.activeElement.matches('.cm-content')")) === true,
  )
  await page.type('changed ')
  await press(page, 'Save')
  const changed = 'changed one\r\ntwo\nthree\r\n'
  await becomes('it is stored', async () => (await insi.values.get('mixed')) === changed)
})

test('going back in the audit log shows the newest records again', async () => {
  for (let at = 0; at < 55; at++)
    await insi.keys.create(`key ${at}`, { permissions: ['read'] }).then(({ id }) => insi.keys.delete(id))
  const page = await opened('#page=audit', cluster.rootKey)
  await shows(page, 'key 54')
  await page.run("location.hash = '#page=audit&entity=shop'")
  await press(page, 'Older')
  await shows(page, 'Newer')
  await page.run('history.back()')
  await shows(page, 'key 54')
})

test('the page says that it may be outdated while the node is down', async () => {
  await insi.values.set('current', 'x')
  const page = await opened('#page=values&key=current')
  await shows(page, 'Revision')
  await cluster.kill('node0')
  await shows(page, 'outdated')
  cluster.start('node0')
  await cluster.ready()
  await becomes('the hint is gone', async () => !(await text(page)).includes('outdated'))
})

test('keys can be found by their kind, and opened by their exact name', async () => {
  await insi.values.set('kind:number', '12')
  await insi.values.set('kind:json', '{"a":1}')
  const page = await opened('#page=values&prefix=kind%3A')
  await shows(page, '2 keys')
  await page.run(`
    const select = document.querySelector('select[aria-label="Type"]')
    select.value = 'json'
    select.dispatchEvent(new Event('change', { bubbles: true }))`)
  await shows(page, '1 key')
  await page.run("document.querySelector('input[type=search]').focus()")
  await page.type('kind:number')
  await page.pressKey('Enter')
  await shows(page, 'Revision')
  expect(await page.run("return document.querySelector('.detail h2').textContent")).toBe('kind:number')
})

test('Format indents a JSON value, and keeps its large numbers', async () => {
  await insi.values.set('styled', '{"id": 12345678901234567890, "on": true}')
  const page = await opened('#page=values&key=styled')
  await press(page, 'Edit')
  await press(page, 'Format')
  await press(page, 'Save')
  await shows(page, 'Saved styled.')
  expect(await insi.values.get('styled')).toBe('{\n  "id": 12345678901234567890,\n  "on": true\n}')
})

test('many keys can get a TTL at once', async () => {
  await insi.transactions.batch([1, 2, 3].map((at) => ({ op: 'set', key: `temporary:${at}`, value: 'x' }) as const))
  const page = await opened('#page=values&prefix=temporary%3A')
  await shows(page, '3 keys')
  await page.run("document.querySelector('.chosen input').click()")
  await press(page, 'Set TTL')
  await shows(page, 'from temporary:1 to temporary:3')
  await submit(page, { ttl: '2h' })
  await becomes('they expire', async () => ((await insi.values.getEntry('temporary:3'))?.ttlMs ?? null) !== null)
})

describe('an export', () => {
  /** Chooses the keys and groups with the prefix. Files are kept in `saved` instead of being downloaded. */
  async function prepared(): Promise<Page> {
    await insi.values.set('copy:id', '12345678901234567890')
    await insi.values.set('copy-not', 'x')
    for (const key of ['copy:jobs:a', 'copy:jobs:b']) await insi.redis(['RPUSH', key, 'é'])
    const page = await opened('#page=values&prefix=copy%3A')
    await shows(page, 'jobs:')
    await page.run(`
      window.saved = []
      URL.createObjectURL = (file) => (saved.push(file), 'javascript:')
      document.querySelector('.chosen input').click()`)
    await press(page, 'Export')
    await shows(page, 'at one moment')
    return page
  }
  const start = (page: Page) => page.run("document.querySelector('dialog form').requestSubmit()")
  afterEach(() => insi.redis(['DEL', 'copy:jobs:a', 'copy:jobs:b']))

  test('has the chosen keys, and is complete', async () => {
    const page = await prepared()
    await start(page)
    await becomes('it is saved', async () => (await page.run('return saved.length')) === 1)
    const { lines } = parseExport(String(await page.run('return saved[0].text()')))
    expect(new Set(lines)).toEqual(
      new Set([
        { key: 'copy:id', db: 0, value: '12345678901234567890' },
        { key: 'copy:jobs:a', db: 0, type: 'list', members: [['é']] },
        { key: 'copy:jobs:b', db: 0, type: 'list', members: [['é']] },
      ]),
    )
  })

  test('is not saved if it is cut', async () => {
    const page = await prepared()
    await page.run(String.raw`
      const original = fetch
      window.fetch = async (...args) => {
        const response = await original(...args)
        if (!new URL(response.url).pathname.endsWith('/export')) return response
        return new Response((await response.text()).replace(/.*\n$/, ''), response)
      }`)
    await start(page)
    await shows(page, 'ended before it was complete')
    expect(await page.run('return saved.length')).toBe(0)
  })
})

test('a key that is not text can be found in its database, opened and deleted', async () => {
  const store = insi.values.in({ db: 3, keyEncoding: 'escaped' })
  await store.set(String.raw`job\xff`, 'a binary job')
  await insi.values.set(String.raw`job\xff`, 'text in the standard database')
  const page = await opened('#page=usage')
  await shows(page, 'Values of database 3 (')
  await page.run(`location.hash = '#page=values'`)
  await shows(page, String.raw`job\x5cxff`)
  await page.run(`
    const choice = document.querySelector('select[aria-label=Database]')
    choice.value = '3'
    choice.dispatchEvent(new Event('change', { bubbles: true }))`)
  await shows(page, String.raw`job\xff`)
  await page.run(`document.querySelector('ul.keys a').click()`)
  await shows(page, 'a binary job')
  await press(page, 'Delete')
  await shows(page, 'Deleted')
  expect([await store.count(''), await insi.values.count('job')]).toEqual([0, 1])
})

test('a failed job is one click away, with its time and the lines of its stack trace', async () => {
  const stack = 'Error: no paper\n    at print (worker.js:1)'
  await insi.redis(['ZADD', 'bull:mail:failed', Date.UTC(2031, 5, 15), '7'])
  await insi.redis(['HSET', 'bull:mail:7', 'stacktrace', JSON.stringify([stack])])
  const page = await opened('#page=values&key=bull:mail:failed')
  await shows(page, '2031')
  await page.run("document.querySelector('.member a').click()")
  await shows(page, stack)
})

test('the cluster page names a tenant at its quota, and says what to do', async () => {
  const small = await root.entities.ensure('small', { limits: { diskBytes: 1 } })
  await expect(root.withKey(small.key).redis(['RPUSH', 'jobs', 'job'])).rejects.toThrow('OOM')
  const page = await opened('#page=cluster', cluster.rootKey)
  await shows(page, 'requests of small were refused, because they would have exceeded the disk quota')
  expect(await text(page)).toMatch(/Failures tolerated.*Refused requests.*requests of small/s)
  await shows(page, 'but requests were refused in the last five minutes')
  expect(await text(page)).not.toContain('All nodes are up.')
  await page.run(
    "[...document.querySelectorAll('.problem')].find((one) => one.innerText.includes('of small')).querySelector('button').click()",
  )
  await shows(page, 'tenants.shop.limits.disk')
})

test('root starts with the cluster, and can tell tenants with the same name apart', async () => {
  const twins = [await root.entities.ensure('twin'), await root.entities.create('twin')]
  const page = await opened('#page=tenants&find=twin', cluster.rootKey)
  for (const twin of twins) await shows(page, `Key ID ${twin.key.slice(0, 29)}`)
  expect(await text(page)).toMatch(/Cluster\s+Tenants\s+Operators\s+Audit log\s+Root’s data:\s+Values/)
})

test('the audit log uses plain words', async () => {
  const plain = await root.entities.ensure('plain', { limits: { diskBytes: 2_048, subscribers: null } })
  await root.withKey(plain.key).keys.create('app', { permissions: ['read'], ttlMs: 3_600_000 })
  await root.entities.rotate('plain')
  await root.entities.delete('plain')
  const page = await opened('#page=audit&entity=plain', cluster.rootKey)
  await shows(page, 'disk: 2.0 KiB; subscribers: unlimited')
  await shows(page, 'permissions: read; expires after: 1h')
  expect(await text(page)).not.toMatch(/declare|chosen|entity/)
})

test('each restriction of an API key says what it restricts', async () => {
  const only = { keyPrefixes: ['dev:1:'], topics: ['dev.1.*'], uploadTypes: ['image/*'] }
  await insi.keys.create('device', { permissions: ['write', 'publish'], ...only })
  const page = await opened('#page=keys')
  await shows(page, 'only keys that start with dev:1:\nonly the topics dev.1.*\nonly files of the types image/*')
})

test('API keys without a unique name show their IDs', async () => {
  const old = await insi.keys.create('rotated', { permissions: ['read'] })
  const all = [old.key, (await insi.keys.rotate(old.id)).key, await insi.aliases.add()]
  const page = await opened('#page=keys')
  await shows(page, 'rotated')
  for (const one of all) expect(await text(page)).toContain(`Key ID ${one.slice(0, 29)}`)
})

test('many API keys are shown in pages, and can be searched', async () => {
  const fleet = await root.entities.create('fleet')
  const { keys } = root.withKey(fleet.key)
  for (let count = 0; count < 60; count++) await keys.create(`meter-${count}`, { keyPrefixes: [`m${count}:`] })
  const page = await opened('#page=keys', fleet.key)
  await shows(page, 'meter-48')
  expect(await text(page)).not.toContain('meter-59')
  await press(page, 'Next')
  await shows(page, 'meter-59')
  await page.run("document.querySelector('[type=search]').focus()")
  await page.type('meter-17')
  await shows(page, 'm17:')
  expect(await page.run("return document.querySelectorAll('tbody tr').length")).toBe(1)
})

test('the legend of a chart tells lines of the same color apart', async () => {
  const page = await opened('#page=cluster', cluster.rootKey)
  await shows(page, 'Writes, median')
  const [errors, refused] = (await page.run(
    "return [...document.querySelectorAll('.u-marker')].map((one) => one.style.border)",
  )) as string[]
  expect(refused).not.toBe(errors)
})

test('the toolbars do not wrap next to an open key on a small laptop', async () => {
  await insi.values.set('narrow', 'a narrow window')
  const page = await opened('#page=values&key=narrow')
  await page.resize(1_100, 700)
  await shows(page, 'a narrow window')
  await shows(page, '(has keys)')
  await becomes(
    'the keys are listed',
    async () => (await page.run("return document.querySelector('.chosen input') !== null")) === true,
  )
  const wrapped = await page.run(`
    return [...document.querySelectorAll('.has-columns > .bar')]
      .filter((bar) => bar.children.length > 1 && bar.offsetHeight > 1.5 * bar.firstElementChild.offsetHeight)
      .map((bar) => bar.className)`)
  expect(wrapped).toEqual([])
})

// Actions that take time, windows that are closed too early, and pages that are no longer current.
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

/** Signs in. Files are kept in `saved` instead of being downloaded. */
async function opened(hash: string, token = key): Promise<Page> {
  const page = await chromium.open(`${url}/${hash}`)
  await shows(page, 'Sign in')
  await submit(page, { key: token })
  await shows(page, 'Sign out')
  await page.run(`
    window.saved = []
    const [files, create] = [new Map(), URL.createObjectURL]
    URL.createObjectURL = (file) => { const url = create(file); files.set(url, file); return url }
    HTMLAnchorElement.prototype.click = function () { saved.push({ name: this.download, file: files.get(this.href) }) }`)
  return page
}

const text = async (page: Page): Promise<string> => String(await page.run('return document.documentElement.innerText'))
const holds = (page: Page, condition: string): Promise<true> =>
  eventually(condition, async () => (await page.run(`return Boolean(${condition})`)) === true || undefined)
const asksBeforeLeaving = async (page: Page): Promise<boolean> =>
  (await page.run("return dispatchEvent(new Event('beforeunload', { cancelable: true }))")) === false
const send = (page: Page): Promise<unknown> => page.run("document.querySelector('dialog form').requestSubmit()")

async function closeWindow(page: Page): Promise<void> {
  await page.run("document.querySelector('dialog').close()")
  await holds(page, "document.querySelector('dialog') === null")
}

/** Types at the beginning of the first field of a hash. */
async function editField(page: Page, typed: string): Promise<void> {
  await press(page, 'Edit')
  await holds(page, "document.activeElement.matches('dialog [contenteditable]')")
  await page.type(typed)
  await holds(page, `document.querySelector('dialog [name=value]').value.startsWith('${typed}')`)
}

async function choose(page: Page, name: string): Promise<void> {
  const box = `document.querySelector('[aria-label="Choose ${name}"]')`
  await holds(page, box)
  await page.run(`${box}.click()`)
}

/** Holds back the requests to a path, after the first `passedCount`, until the page calls `proceed()`. `answer` can replace the response. */
const holdBack = (page: Page, path: string, passedCount = 0, answer = 'original(...call)'): Promise<unknown> =>
  page.run(`
    const [original, gate] = [fetch, Promise.withResolvers()]
    let count = 0
    Object.assign(window, { proceed: gate.resolve, isHeld: false, release: () => { window.fetch = original } })
    window.fetch = async (...call) => {
      if (!new URL(call[0]).pathname.includes('${path}') || count++ < ${passedCount}) return original(...call)
      window.isHeld = true
      await gate.promise
      return ${answer}
    }`)

/** As a proxy does whose node has died: the response ends early, but looks whole. */
const CUT = 'original(...call).then(async (all) => new Response((await all.arrayBuffer()).slice(0, -3), all))'

async function fill(prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 500)
    await insi.transactions.batch(
      Array.from({ length: 500 }, (_, at) => ({ op: 'set', key: `${prefix}${from + at}`, value: 'x' }) as const),
    )
}

const upload = (page: Page, files: Readonly<Record<string, string>>): Promise<unknown> =>
  page.run(`
    const input = document.querySelector('input[type=file]')
    const chosen = new DataTransfer()
    for (const [name, text] of Object.entries(${JSON.stringify(files)})) chosen.items.add(new File([text], name))
    input.files = chosen.files
    input.dispatchEvent(new Event('change', { bubbles: true }))`)

describe('a window', () => {
  test('that is closed while it is busy still says that its action was refused, and what was typed', async () => {
    await insi.values.set('taken', 'x')
    const page = await opened('#page=values')
    await press(page, 'New key')
    await holdBack(page, '/txn')
    await submit(page, { key: 'taken', value: 'a long text' })
    await holds(page, 'isHeld')
    await closeWindow(page)
    await shows(page, 'This cannot be stopped.')
    expect(await asksBeforeLeaving(page)).toBe(true)
    await page.run("location.hash = '#page=events'; proceed()")
    await shows(page, 'There is already a key with this name.')
    await holds(page, "[...document.querySelectorAll('.work textarea')].some(({ value }) => value === 'a long text')")
    expect(await asksBeforeLeaving(page)).toBe(false)
    await press(page, 'Dismiss')
    await holds(page, "document.querySelector('.work').innerText === ''")
  })

  test('asks before Escape discards what was typed', async () => {
    await insi.redis(['HSET', 'asked', 'name', 'Ada'])
    const page = await opened('#page=values&key=asked')
    await editField(page, 'Dear ')
    await page.pressKey('Escape')
    await shows(page, 'Discard what you have typed?')
    await page.pressKey('Escape')
    await press(page, 'Keep editing')
    await holds(page, "document.querySelector('dialog[open] [name=value]').value === 'Dear Ada'")
    await page.pressKey('Escape')
    await press(page, 'Discard')
    await holds(page, "document.querySelector('dialog') === null")
  })

  test('keeps its text when the session ends, but only for the same user', async () => {
    await insi.redis(['HSET', 'ended', 'name', 'Ada'])
    const page = await opened('#page=values&key=ended')
    await press(page, 'Change TTL')
    await holds(page, "document.querySelector('dialog [name=ttl]')")
    await page.run("document.querySelector('dialog [name=ttl]').focus()")
    await page.type('36h')
    await holdBack(
      page,
      '/',
      0,
      `Response.json({ error_type: 'AUTHENTICATION_FAILED', message: 'expired' }, { status: 401 })`,
    )
    await page.run("proceed(); dispatchEvent(new Event('insi-session-doubted'))")
    await shows(page, 'Sign in')
    await page.run('release()')
    await submit(page, { key })
    await shows(page, 'This was not sent.')
    await holds(page, "document.querySelector('.work textarea').value === '36h'")
    await press(page, 'Sign out')
    await shows(page, 'Sign in')
    await submit(page, { key: cluster.rootKey })
    await shows(page, 'Sign out')
    expect(await text(page)).not.toContain('This was not sent.')
  })

  test('keeps its text when its row disappears', async () => {
    await insi.redis(['HSET', 'edited', 'first', 'Ada', 'second', 'Bob'])
    const page = await opened('#page=values&key=edited')
    await editField(page, 'Dear ')
    await insi.redis(['HDEL', 'edited', 'first'])
    await holds(page, "document.querySelectorAll('.member').length === 1")
    expect(await page.run("return document.querySelector('dialog[open] [name=value]')?.value")).toBe('Dear Ada')
  })
})

describe('many keys', () => {
  test('a deletion stays visible without its window, can be stopped, and says how far it got', async () => {
    await fill('stop:', 2_500)
    const page = await opened('#page=values')
    await choose(page, 'stop:')
    await press(page, 'Delete')
    await holdBack(page, '/batch', 1)
    await press(page, 'Delete 2,500 keys')
    await holds(page, 'isHeld')
    await closeWindow(page)
    await shows(page, 'Deleted 1,000 of 2,500 keys.')
    await press(page, 'Stop')
    await page.run('proceed()')
    await shows(page, 'Stopped. Deleted 2,000 of 2,500 keys.')
    expect(await insi.values.count('stop:')).toBe(500)
  })

  test('an interrupted deletion is not called a failure, and does not affect the next one', async () => {
    await fill('old:', 1_500)
    await fill('new:', 500)
    const page = await opened('#page=values')
    await choose(page, 'old:')
    await press(page, 'Delete')
    await holdBack(page, '/batch', 1, "new Response('From a proxy', { status: count === 2 ? 504 : 403 })")
    await press(page, 'Delete 1,500 keys')
    await holds(page, 'isHeld')
    await closeWindow(page)
    await choose(page, 'old:')
    await choose(page, 'new:')
    await page.run('window.failing = fetch; release()')
    await press(page, 'Delete')
    await press(page, 'Delete 500 keys')
    await shows(page, 'Deleted 500 keys.')
    expect([await insi.values.count('new:'), await insi.values.count('old:')]).toEqual([0, 500])
    await page.run('window.fetch = failing; proceed()')
    await shows(page, 'The outcome is unknown. Deleted 1,000 of 1,500 keys.')
  })

  test('an export has only what was chosen for it, with collections, and counts it', async () => {
    await fill('big:', 1_500)
    await insi.redis(['HSET', 'profile', 'name', 'Ada'])
    const page = await opened('#page=values')
    await choose(page, 'big:')
    await press(page, 'Export')
    await holdBack(page, '/export', 0, CUT)
    await send(page)
    await holds(page, 'isHeld')
    await closeWindow(page)
    await page.run('release(); proceed()')
    await shows(page, 'Nothing was saved.')
    await choose(page, 'big:')
    await choose(page, 'profile')
    await press(page, 'Export')
    await send(page)
    await shows(page, 'Exported 1 key.')
    expect(await page.run('return saved.length')).toBe(1)
    expect(parseExport(String(await page.run('return saved[0].file.text()'))).lines).toEqual([
      { key: 'profile', db: 0, type: 'hash', members: [['name', 'Ada']] },
    ])
  })

  test('strings and collections are counted alike, and keys that are gone are not', async () => {
    for (const name of ['a', 'b']) await insi.values.set(`mixed:${name}`, 'x')
    await insi.redis(['RPUSH', 'mixed:list', 'x'])
    const page = await opened('#page=values&prefix=mixed%3A')
    await shows(page, '3 keys')
    await page.run("document.querySelector('.chosen input').click()")
    await press(page, 'Set TTL')
    await shows(page, 'from mixed:a to mixed:list')
    await insi.values.delete('mixed:b')
    await submit(page, { ttl: '2h' })
    await shows(page, 'Set the TTL of 2 keys. Skipped 1 key that no longer existed.')
    await holds(page, "document.querySelectorAll('.keys .ttl b').length === 2")
    await page.run("document.querySelector('.chosen input').click()")
    await press(page, 'Delete')
    await press(page, 'Delete 2 keys')
    await shows(page, 'Deleted 2 keys.')
    expect(await insi.values.count('mixed:')).toBe(0)
  })
})

describe('files', () => {
  test('a name with colons is saved whole, and the list stays where it is after a deletion', async () => {
    await insi.blobs.set('log 10:30:15.txt', 'a line')
    const page = await opened(`#page=files&key=${encodeURIComponent('log 10:30:15.txt')}`)
    await shows(page, 'a line')
    await press(page, 'Download')
    await holds(page, 'saved.length === 1')
    expect(await page.run('return saved[0].name')).toBe('log 10:30:15.txt')
    await press(page, 'Delete')
    await send(page)
    await holds(page, "!location.hash.includes('key=')")
    expect(await page.run('return location.hash')).toBe('#page=files')
  })

  test('a cut file is not saved', async () => {
    await insi.blobs.set('cut.txt', 'all of the text')
    const page = await opened('#page=files&key=cut.txt')
    await shows(page, 'all of the text')
    await holdBack(page, '/blob/get', 0, CUT)
    await page.run('proceed()')
    await press(page, 'Download')
    await shows(page, 'Nothing was saved.')
    expect(await page.run('return saved.length')).toBe(0)
  })

  test('a file that the browser has no room for is not called saved', async () => {
    await insi.blobs.set('large.txt', 'much text')
    const page = await opened('#page=files&key=large.txt')
    await shows(page, 'much text')
    // Such a blob only fails when it is read.
    await page.run("Blob.prototype.arrayBuffer = () => Promise.reject(new DOMException('', 'NotReadableError'))")
    await press(page, 'Download')
    await shows(page, 'This browser has no room')
    expect(await page.run('return saved.length')).toBe(0)
  })

  test('an open file shows its new content, whoever has replaced it', async () => {
    await insi.blobs.set('open.txt', 'the first')
    const page = await opened('#page=files&key=open.txt')
    await shows(page, 'the first')
    await upload(page, { 'open.txt': 'the second one' })
    await press(page, 'Replace')
    await shows(page, 'the second one')
    await shows(page, ', 14 B')
    await insi.blobs.set('open.txt', 'the third')
    await shows(page, 'the third')
  })

  test('uploads go on on another page, can be stopped, and say how far they got', async () => {
    const page = await opened('#page=files&prefix=up%2F')
    await shows(page, 'Drop files here')
    await holdBack(page, '/blob/set', 1, '(call[1].signal.throwIfAborted(), original(...call))')
    await upload(page, { a: '1', b: '2', c: '3' })
    await holds(page, 'isHeld')
    await page.run("location.hash = '#page=events'")
    await shows(page, 'Uploaded 1 of 3 files.')
    await press(page, 'Stop')
    await page.run('proceed()')
    await shows(page, 'Stopped. Uploaded 1 of 3 files.')
    expect(await insi.blobs.keys('up/')).toEqual(['up/a'])
  })

  test('only the files that were counted are deleted', async () => {
    for (const name of ['a', 'b']) await insi.blobs.set(`counted/${name}`, 'x')
    const page = await opened('#page=files')
    await choose(page, 'counted/')
    await press(page, 'Delete')
    await shows(page, 'Delete 2 files')
    await insi.blobs.set('counted/later', 'x')
    await press(page, 'Delete 2 files')
    await holds(page, "document.querySelector('dialog') === null")
    expect(await insi.blobs.keys('counted/')).toEqual(['counted/later'])
    await shows(page, 'Deleted 2 files.')
  })

  test('an API key reaches all of its prefixes, and is told that it may not read other files', async () => {
    for (const name of ['north/a.txt', 'south/b.txt', 'secret.txt']) await insi.blobs.set(name, 'x')
    const rights = { permissions: ['read', 'write'], keyPrefixes: ['north/', 'south/'] } as const
    const page = await opened('#page=files&key=secret.txt', (await insi.keys.create('two', rights)).key)
    await holds(page, "document.querySelector('.detail [role=alert]')")
    expect(await page.run("return document.querySelector('.detail').innerText")).toContain('may not read this file')
    await shows(page, 'south/')
    await page.run("location.hash = '#page=files&prefix=south%2F'")
    await shows(page, 'b.txt')
    await upload(page, { 'c.txt': 'x' })
    await shows(page, 'Uploaded south/c.txt.')
  })

  test('a list that gets no response says so, and never looks empty', async () => {
    const page = await opened('#page=events')
    await holdBack(page, '/blob/iterate', 0, "new Response('Forbidden', { status: 403 })")
    await page.run("location.hash = '#page=files&prefix=none%2F'")
    await shows(page, 'The cluster has not responded yet.')
    await page.run('proceed()')
    await shows(page, 'Try again')
    expect(await text(page)).not.toContain('no files')
    await page.run('release()')
    await shows(page, 'There are no files here yet.')
  })
})

test('Copy works without navigator.clipboard', async () => {
  await insi.values.set('copied', 'two\nlines')
  const page = await opened('#page=values&key=copied')
  await shows(page, 'Revision')
  await page.run(`
    Object.defineProperty(navigator, 'clipboard', { value: undefined })
    ;[...document.querySelectorAll('.value button')].find((one) => one.textContent === 'Copy').focus()
    const stop = Event.prototype.stopPropagation
    Event.prototype.stopPropagation = function () {
      window.copied ??= this.clipboardData?.getData('text/plain')
      stop.call(this)
    }`)
  await page.pressKey('Enter')
  await holds(page, "window.copied === 'two\\nlines'")
  await shows(page, 'Copied')
})

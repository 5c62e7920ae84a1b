// Each API key gets a console that fits its rights, and the keyboard reaches every action.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let chromium: Chromium
let insi: InsiClient
let key: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(1)
  key = await cluster.createKey('shop')
  insi = connect(cluster.publicUrl('node0'), key)
  const many = Array.from({ length: 300 }, (_, at) => `many:${at}`)
  const keys = ['a:apple', 'b:apricot', 'b:', 'c:apart', ...many]
  await insi.transactions.batch(keys.map((one) => ({ op: 'set', key: one, value: `in ${one}` }) as const))
  chromium = await Chromium.start()
})
afterAll(async () => {
  await chromium?.stop()
  insi?.close()
  await cluster?.destroy()
})
beforeEach(() => chromium.forget())

async function opened(token: string, hash = ''): Promise<Page> {
  const page = await chromium.open(`http://127.0.0.1:${cluster.node('node0').privatePort}/${hash}`)
  await shows(page, 'Sign in')
  await submit(page, { key: token })
  await shows(page, 'Sign out')
  return page
}

const textsOf = (page: Page, selector: string): Promise<unknown> =>
  page.run(`return [...document.querySelectorAll('${selector}')].map((one) => one.textContent)`)
const has = (page: Page, selector: string, texts: readonly string[]): Promise<unknown> =>
  eventually(`${selector} is ${texts.join()}`, async () => {
    expect(await textsOf(page, selector)).toEqual(texts)
    return true
  })
const lists = (page: Page, ...names: readonly string[]): Promise<unknown> => has(page, '.keys a', names)

test('a key with two prefixes can browse and search both, and change only what it may write', async () => {
  await insi.blobs.set('a:one.txt', '1')
  await insi.blobs.set('b:two.txt', '2')
  const allow = [
    { permissions: ['read', 'write'], keyPrefixes: ['a:'] },
    { permissions: ['read'], keyPrefixes: ['b:'] },
  ] as const
  const page = await opened((await insi.keys.create('two', { allow })).key)
  await lists(page, 'a:', 'b:')
  await page.run("location.hash = '#page=values&find=ap'")
  await lists(page, 'a:apple', 'b:apricot')
  await insi.values.set('b:april', 'new')
  await lists(page, 'a:apple', 'b:apricot', 'b:april')
  await insi.values.delete('b:april')
  await page.run("location.hash = '#page=values&key=b:apricot'")
  await has(page, '.detail .actions button', ['Download'])
  await page.run("location.hash = '#page=values&key=a:apple'")
  await has(page, '.detail .actions button', ['Edit', 'Download', 'Delete'])
  await page.run("location.hash = '#page=files'")
  await lists(page, 'a:', 'b:')
  await page.run("location.hash = '#page=files&find=txt'")
  await lists(page, 'a:one.txt', 'b:two.txt')
  expect(await textsOf(page, '[role=alert]')).toEqual([])
})

test('a key that may only write can create a key and upload a file', async () => {
  const page = await opened((await insi.keys.create('drop', { permissions: ['write'], keyPrefixes: ['in:'] })).key)
  await shows(page, 'can write keys here, but cannot read')
  await press(page, 'New key')
  await shows(page, 'Expires in')
  await page.type('box')
  await submit(page, { value: 'dropped' })
  await shows(page, 'Created in:box.')
  expect(await insi.values.get('in:box')).toBe('dropped')
  await page.run("location.hash = '#page=files'")
  await shows(page, 'can write files here, but cannot read')
  await page.run(`
    const input = document.querySelector('input[type=file]')
    const chosen = new DataTransfer()
    chosen.items.add(new File(['new'], 'up.txt'))
    input.files = chosen.files
    input.dispatchEvent(new Event('change', { bubbles: true }))`)
  await eventually('the file is there', async () => (await insi.blobs.keys('in:')).includes('in:up.txt') || undefined)
  expect(await textsOf(page, '[role=alert]')).toEqual([])
})

test('a token starts in its database, and lists its single keys', async () => {
  await insi.values.in({ db: 3 }).set('third', 'in the third')
  const token = await insi.keys.createToken({ permissions: ['read'], keys: ['third'], keyPrefixes: ['t:'], db: 3 })
  const page = await opened(token)
  await lists(page, 't:', 'third')
  expect(await textsOf(page, '[aria-label=Database] option')).toEqual(['DB 3'])
  await page.run("document.querySelectorAll('.keys a')[1].click()")
  await shows(page, 'in the third')
  expect(await textsOf(page, '[role=alert]')).toEqual([])
})

test('the menu says that a database has keys as soon as it has one', async () => {
  const page = await opened(key, '#page=values&db=5')
  await shows(page, 'This database is empty')
  await has(page, '[aria-label=Database] :checked', ['DB 5'])
  await insi.values.in({ db: 5 }).set('first', '1')
  await has(page, '[aria-label=Database] :checked', ['DB 5 (has keys)'])
})

test('a key that ends in a separator has a name in its group', async () => {
  await lists(await opened(key, '#page=values&prefix=b%3A'), 'b:', 'apricot')
})

test('with 300 keys listed, a few presses of Tab lead from a link or a row to Edit', async () => {
  const page = await opened(key, '#page=values&prefix=many%3A&key=many%3A0')
  const pressesToEdit = async (): Promise<number> => {
    let count = 0
    for (; count < 20 && (await page.run('return document.activeElement.textContent')) !== 'Edit'; count += 1)
      await page.pressKey('Tab')
    return count
  }
  await shows(page, '300 keys')
  await shows(page, 'Revision')
  expect(await pressesToEdit()).toBeLessThan(6)
  await page.run("document.querySelector('.keys a').focus()")
  await page.pressKey('ArrowDown')
  await page.pressKey('Enter')
  await shows(page, 'in many:1')
  expect(await pressesToEdit()).toBeLessThan(6)
})

test('the name of a new key is typed after its prefix', async () => {
  const page = await opened(key, '#page=values&prefix=a%3A')
  await press(page, 'New key')
  await shows(page, 'Expires in')
  await page.type('pear')
  expect(await page.run("return document.querySelector('dialog [name=key]').value")).toBe('a:pear')
})

test('the code for a pattern of topics publishes to a topic that matches it', async () => {
  const page = await opened(key, '#page=events&topic=orders.*')
  await shows(page, 'Use it in your code')
  expect(await textsOf(page, '.snippets code')).toEqual([
    expect.stringContaining('"topic": "orders.example"'),
    expect.stringContaining('subscribe("orders.*")'),
  ])
})

test('the events page leads to each topic that the key may subscribe to', async () => {
  const allow = [
    { permissions: ['publish'], topics: ['sent.>'] },
    { permissions: ['subscribe'], topics: ['a.>', 'b.>'] },
  ] as const
  await insi.events.publish('b.new', 'in the second')
  const page = await opened((await insi.keys.create('topics', { allow })).key)
  await has(page, '[aria-label=Events] a', ['a.>', 'b.>'])
  expect(await textsOf(page, 'nav a')).toEqual(['Events', 'Usage'])
  await page.run("document.querySelectorAll('[aria-label=Events] a')[1].click()")
  await shows(page, 'in the second')
  expect(await textsOf(page, '[role=alert]')).toEqual([])
})

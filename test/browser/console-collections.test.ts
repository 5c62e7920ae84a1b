// The pages of collections: their length and TTLs, both of their ends, and the groups of streams.
import { readFileSync } from 'node:fs'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

const AXE = readFileSync(new URL('../../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8')
const PHONE_WIDTH_PX = 390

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

async function opened(name: string): Promise<Page> {
  const page = await chromium.open(`${url}/#page=values&key=${name}`)
  await page.resize(1200)
  await shows(page, 'Sign in')
  await submit(page, { key })
  await shows(page, 'Sign out')
  return page
}

const fillIn = (page: Page, fields: Readonly<Record<string, string>>): Promise<true> =>
  eventually('the window has its fields', () => submit(page, fields).then(() => true))

/** Waits until the first member has these cells. */
const beginsWith = (page: Page, ...cells: string[]): Promise<true> =>
  eventually(`the first member is ${cells.join(' ')}`, async () => {
    const row = String(await page.run("return document.querySelector('.member')?.innerText"))
    return row.startsWith(`${cells.join('\t')}\t`) || undefined
  })

async function expectAccessibleOnPhone(page: Page): Promise<void> {
  await page.resize(PHONE_WIDTH_PX)
  await page.run(AXE)
  expect(await page.run('return (await axe.run()).violations.map(({ help }) => help)')).toEqual([])
  expect(await page.run('return document.documentElement.scrollWidth')).toBeLessThanOrEqual(PHONE_WIDTH_PX)
}

test('a list shows its length, and its end is one click away and can be changed', async () => {
  await insi.redis(['RPUSH', 'jobs', ...Array.from({ length: 1_030 }, (_, at) => `job ${at}`)])
  const page = await opened('jobs')
  await shows(page, 'Length\n1,030')
  await press(page, 'From the end')
  await beginsWith(page, '-1', 'job 1029')
  await press(page, 'Remove')
  await press(page, 'Remove this member')
  await shows(page, 'Length\n1,029')
  await beginsWith(page, '-1', 'job 1028')
  await press(page, 'Next')
  await beginsWith(page, '-26', 'job 1003')
  await press(page, 'Edit')
  await fillIn(page, { value: 'changed' })
  await beginsWith(page, '-26', 'changed')
  expect(await insi.redis(['LINDEX', 'jobs', 1003])).toBe('changed')
  await expectAccessibleOnPhone(page)

  await insi.redis(['LTRIM', 'jobs', 0, 26])
  await shows(page, 'Page 2: 2 members')
})

test('a sorted set can begin with its highest score', async () => {
  await insi.redis(['ZADD', 'scores', 1, 'ada', 2, 'bob'])
  const page = await opened('scores')
  await beginsWith(page, 'ada', '1')
  await press(page, 'Highest first')
  await beginsWith(page, 'bob', '2')
})

test('a hash shows the TTLs of its fields, and its own TTL can be set and removed', async () => {
  await insi.redis(['HSET', 'login', 'user', 'ada', 'token', 'abc'])
  await insi.redis(['HEXPIRE', 'login', 7 * 86_400, 'FIELDS', 1, 'token'])
  const page = await opened('login')
  await shows(page, 'token\nexpires in 7d')
  await shows(page, 'user\tada')
  await press(page, 'Change TTL')
  await fillIn(page, { ttl: '0s' })
  await shows(page, 'enter a time above zero')
  await fillIn(page, { ttl: '30d' })
  await shows(page, 'Expires\nin 30d')
  await expectAccessibleOnPhone(page)
  await press(page, 'Change TTL')
  await fillIn(page, { ttl: '' })
  await shows(page, 'Expires\nnever')
  expect(await insi.redis(['TTL', 'login'])).toBe(-1)
})

test('a stream shows its groups, pending entries, times and fields, and names stay text', async () => {
  const firstMs = Date.UTC(2021, 5, 15, 12)
  await insi.redis([
    ...Array.from({ length: 55 }, (_, at) => [
      'XADD',
      'orders',
      `${firstMs + at}-0`,
      '<u>sku</u>',
      `A${at}`,
      'qty',
      at,
    ]),
    ['XGROUP', 'CREATE', 'orders', '<b>billing</b>', 0],
    ['XGROUP', 'CREATE', 'orders', 'shipping', '$'],
    ['XREADGROUP', 'GROUP', '<b>billing</b>', '<i>worker</i>', 'COUNT', 30, 'STREAMS', 'orders', '>'],
  ])
  const page = await opened('orders')
  await shows(page, '<u>sku</u>: A54\nqty: 54')
  await shows(page, '2021')
  await press(page, 'Oldest first')
  await shows(page, '<u>sku</u>: A0\nqty: 0')
  await shows(page, '<b>billing</b>: 25 behind, 30 pending, 1 consumer')
  await page.run("document.querySelector('.groups summary').click()")
  await shows(page, '<i>worker</i>\t30\t')
  await shows(page, 'These are the oldest 10.')
  await expectAccessibleOnPhone(page)
  await insi.redis(['XACK', 'orders', '<b>billing</b>', `${firstMs}-0`])
  await shows(page, '29 pending')

  await press(page, 'Add')
  for (const label of ['Field 2', 'Field 3']) {
    await press(page, 'Another field')
    await shows(page, label)
  }
  await fillIn(page, { Field: 'sku', Value: 'B1', 'Field 2': 'qty', 'Value 2': '2' })
  await shows(page, 'Length\n56')
  const newest = await insi.redis(['XREVRANGE', 'orders', '+', '-', 'COUNT', 1])
  expect(newest).toEqual([[expect.any(String), ['sku', 'B1', 'qty', '2']]])
})

test('the page says that a key is loading', async () => {
  const page = await opened('missing')
  await shows(page, 'This key does not exist')
  await page.run(`
    window.fetch = () => new Promise(() => {})
    location.hash = '#page=values&key=slow'`)
  await shows(page, 'Loading the key …')
})

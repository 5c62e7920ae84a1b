// The Usage page tells a team how much of its quotas is left, why it is refused, and what uses the space.
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { shows, submit } from './console-page.ts'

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
  chromium = await Chromium.start()
})
afterAll(async () => {
  await chromium?.stop()
  root?.close()
  await cluster?.destroy()
})
beforeEach(async () => {
  await chromium.forget()
  ;({ key } = await root.entities.create('shop'))
  insi = root.withKey(key)
})

async function opened(token: string): Promise<Page> {
  const page = await chromium.open(`${url}/#page=usage`)
  await shows(page, 'Sign in')
  await submit(page, { key: token })
  await shows(page, 'Sign out')
  return page
}

/** Pages load again when their tab is shown, as they do every few seconds. */
const refresh = (page: Page) => page.run(`document.dispatchEvent(new Event('visibilitychange'))`)
const textOf = async (page: Page) => String(await page.run('return document.documentElement.innerText'))

test('a key that may only read sees all quotas, and the refusals of its tenant', async () => {
  const reader = await insi.keys.create('reader', { permissions: ['read'], requestsPerSecond: 321 })
  await root.limits.set(key, { diskBytes: 1_024, eventRequestsPerSecond: 0 })
  await expect(insi.values.set('a', 'x'.repeat(2_000))).rejects.toMatchObject({ code: 'DISK_LIMIT_EXCEEDED' })
  await expect(root.withKey(reader.key).values.set('a', '1')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  await cluster.callOnce('node0', '/db/api/v1/events', { token: key, body: { topic: 'a', data: 1 } })
  const page = await opened(reader.key)
  for (const text of [
    '0 B of 1.0 KiB',
    'of 250,000',
    'of 321',
    'Disk quota (1 KiB)',
    'Delete values, or ask for a higher limit.',
    'An API key lacks a permission',
    'Rate limit for events',
    'node0 has only counted since',
    'Latency',
  ])
    await shows(page, text)
})

test('the breakdown follows the data', async () => {
  await insi.values.set('old:1', 'x')
  const page = await opened(key)
  await shows(page, 'old:')
  await insi.values.delete('old:1')
  await insi.values.set('new:1', 'x')
  await insi.values.in({ db: 3 }).set('third:1', 'x')
  await refresh(page)
  for (const group of ['new:', 'third:']) await shows(page, group)
  expect(await textOf(page)).not.toContain('old:')
})

test('a key with two prefixes sees the groups of both, and no others', async () => {
  for (const name of ['a:first:1', 'b:second:1', 'c:secret:1']) await insi.values.set(name, 'x')
  await insi.values.in({ db: 3 }).set('b:third:1', 'x')
  const page = await opened((await insi.keys.create('two', { keyPrefixes: ['a:', 'b:'] })).key)
  for (const group of ['a:first:', 'b:second:', 'b:third:']) await shows(page, group)
  expect(await textOf(page)).not.toContain('secret')
})

test('a token for one database sees its groups, and why it gets no quotas', async () => {
  await insi.values.in({ db: 3 }).set('a:mine:1', 'x')
  const page = await opened(
    await insi.keys.createToken({ allow: [{ permissions: ['read'], keyPrefixes: ['a:'], db: 3 }] }),
  )
  await shows(page, 'a:mine:')
  await shows(page, 'Sign in with an API key to see quotas and refusals.')
  expect(await page.run(`return document.querySelector('.usage [role=alert]')`)).toBeNull()
  expect((await insi.limits.report()).report.refusals).toEqual([])
})

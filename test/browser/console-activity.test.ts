// What the console says about requests: a tenant's latency and activity, and the slowest requests for operators.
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

/** `script` runs before the sign-in. */
async function opened(token: string, view: string, script = ''): Promise<Page> {
  const page = await chromium.open(`${url}/#${view}`)
  await shows(page, 'Sign in')
  await page.run(script)
  await submit(page, { key: token })
  await shows(page, 'Sign out')
  return page
}

const answering = (path: string, response: string): string => `
  const original = fetch
  window.fetch = async (url, init) => (String(url).includes('${path}') ? ${response} : original(url, init))`
const textOf = async (page: Page) => String(await page.run('return document.body.innerText'))

async function runSlowScript(name: string): Promise<void> {
  const isSlow = async () =>
    (await insi.activity.slow()).commands.some((one) => one.key === name && one.runningMs >= 100)
  for (let count = 1e6; !(await isSlow()); count *= 2)
    await insi.redis(['EVAL', `for at = 1, tonumber(ARGV[1]) do end -- ${name}`, 1, name, count])
}

test('a key that was used once in a minute does not look unused', async () => {
  const rare = { key: 'rare', space: 'value', db: 0, reads_per_second: 0.02, writes_per_second: 0 }
  const answer = JSON.stringify({ keys: [rare], window_seconds: 50, silent_nodes: [] })
  const page = await opened(key, 'page=activity&show=hot', answering('/hot-keys', `Response.json(${answer})`))
  await shows(page, 'from samples')
  expect(await page.run("return document.querySelector('tbody .amount').textContent")).toBe('0.02')
})

test('the age of a slow command does not depend on the clock of the browser', async () => {
  await runSlowScript('report')
  const page = await opened(key, 'page=activity&show=slow', 'const now = Date.now; Date.now = () => now() + 72e6')
  await shows(page, 'These commands and requests')
  expect(await textOf(page)).not.toMatch(/\dh ago/)
})

test('a restricted key sees its latency and slow commands, and causes no refusal on the way', async () => {
  for (const name of ['hr:salary', 'pub:page']) await runSlowScript(name)
  const reader = await insi.keys.create('web', { permissions: ['read'], keyPrefixes: ['pub:'] })
  const page = await opened(reader.key, 'page=usage')
  await shows(page, 'The slowest ones mostly waited for')
  expect(await textOf(page)).toContain('pub:page')
  expect(await textOf(page)).not.toContain('salary')
  expect((await insi.limits.report()).report.refusals).toEqual([])
})

test('operators are not told that nothing was slow while that is unknown', async () => {
  const page = await opened(cluster.rootKey, 'page=cluster', answering('/admin/requests', 'new Promise(() => {})'))
  await shows(page, 'Recent changes')
  expect(await textOf(page)).not.toContain('No read or write took longer')
})

test('they are told which nodes the requests lack', async () => {
  const answer = JSON.stringify({
    nodes: [{ node_id: 'node0', version: '1.2.3', load: [], slowest: [] }],
    silent_nodes: ['node1'],
  })
  const page = await opened(cluster.rootKey, 'page=cluster', answering('/admin/requests', `Response.json(${answer})`))
  await shows(page, 'No answer from node1.')
})

// The console's pages for operators, with their keys and with the root key.
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let chromium: Chromium
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  await cluster.createKey('shop')
  chromium = await Chromium.start()
})
afterEach(() => chromium.forget())
afterAll(async () => {
  await chromium?.stop()
  await cluster?.destroy()
})

async function signedIn(key: string, nodeId: string): Promise<Page> {
  const page = await chromium.open(`http://127.0.0.1:${cluster.node(nodeId).privatePort}/`)
  await shows(page, 'Sign in')
  await submit(page, { key })
  await shows(page, 'Failures tolerated')
  return page
}
const textsOf = (page: Page, selector: string): Promise<unknown> =>
  page.run(`return [...document.querySelectorAll('${selector}')].map((one) => one.textContent)`)
async function visit(page: Page, title: string, text: string): Promise<void> {
  await page.run(`[...document.querySelectorAll('nav a')].find((one) => one.textContent === '${title}').click()`)
  await shows(page, text)
}

test('an admin moves the leadership, and can only create and limit tenants', async () => {
  const { stdout } = await cluster.insic('--root', 'operator', 'add', 'bob', '--role', 'admin', '--key-only')
  const page = await signedIn(stdout.trim(), 'node2')
  expect(await textsOf(page, 'main .bar button')).toEqual(['Add a node'])
  const target = (await cluster.leader()) === 'node1' ? 'node0' : 'node1'
  await page.run(`
    const select = document.querySelector('[aria-label="Change ${target}"]')
    select.value = 'transfer'
    select.dispatchEvent(new Event('change'))`)
  await eventually('the leader has changed', async () => {
    await page.run(`document.querySelector('dialog [type=submit]')?.click()`)
    return (await cluster.leader()) === target || undefined
  })
  await visit(page, 'Tenants', 'shop')
  expect(await textsOf(page, 'main button, main a')).toEqual(['New tenant', 'Quotas'])
  await cluster.insic('--root', 'operator', 'revoke', 'bob')
})

test('the table of nodes shows the role, state, version and free disk of each', async () => {
  const page = await signedIn(cluster.rootKey, 'node0')
  const row = /^node\d(leader|follower)up\d+\d\.\d+\.\d\S*[\d.]+ [KMGT]iB/
  await eventually('all nodes have reported', async () => {
    const rows = (await textsOf(page, '[aria-label=Nodes] tbody tr')) as string[]
    return rows.filter((text) => row.test(text)).length === 3 || undefined
  })
})

test('similar slow requests share a row, and Redis commands have no HTTP status', async () => {
  const page = await signedIn(cluster.rootKey, 'node0')
  const command = { time: new Date(0), route: 'SET', entity: 'shop', status: 200, duration_ms: 200, phases_ms: {} }
  const slowest = Array.from({ length: 30 }, (_, at) => ({ ...command, request_id: `r-${at}` }))
  await visit(page, 'Tenants', 'shop')
  await page.run(`
    const original = fetch
    const report = ${JSON.stringify({ nodes: [{ node_id: 'node0', version: '1.2.3', load: [], slowest }] })}
    window.fetch = async (url, init) =>
      String(url).includes('/admin/requests') ? Response.json(report) : original(url, init)`)
  await visit(page, 'Cluster', 'and 29 similar')
  expect(await textsOf(page, '[aria-label="Slowest requests"] td:nth-child(6)')).toEqual(['OK'])
})

test('on a phone, the buttons of each table are on the screen', async () => {
  const page = await signedIn(cluster.rootKey, 'node0')
  await page.resize(390)
  for (const [title, text] of [
    ['Cluster', 'follower'],
    ['Tenants', 'Quotas'],
  ] as const) {
    await visit(page, title, text)
    const rightEdges = (await page.run(
      `return [...document.querySelectorAll('td > button, td > select')].map((one) => one.getBoundingClientRect().right)`,
    )) as number[]
    expect(rightEdges.length).toBeGreaterThan(2)
    expect(Math.max(...rightEdges)).toBeLessThanOrEqual(390)
  }
})

test('a viewer finds a stopped node, can change nothing, and is signed out when root revokes the key', async () => {
  const root = await signedIn(cluster.rootKey, 'node0')
  await visit(root, 'Operators', 'no operator keys')
  await press(root, 'New operator key')
  await shows(root, 'Expires in')
  await submit(root, { name: 'ann', ttl: '30d' })
  await shows(root, 'Copy the new key now')
  await cluster.kill('node2')
  const page = await signedIn(String(await textsOf(root, '.notice code')), 'node1')
  await shows(page, 'A node is down')
  expect(await textsOf(page, 'nav a')).toEqual(['Cluster', 'Tenants', 'Audit log'])
  expect(await textsOf(page, 'main .bar button, table select')).toEqual([])
  await visit(page, 'Tenants', 'shop')
  expect(await textsOf(page, 'main button, main a')).toEqual([])
  await visit(page, 'Audit log', 'operator: create')
  await press(root, 'Revoke')
  await shows(root, 'is signed out')
  await root.run(`document.querySelector('dialog [type=submit]').click()`)
  await shows(page, 'Sign in')
  cluster.start('node2')
  await cluster.ready()
})

// What the console says while nodes are down, elected or removed.
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

let cluster: ProcessCluster
let chromium: Chromium
let leader: string
let [first, second] = ['', '']
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  leader = await cluster.leader()
  ;[first = '', second = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  chromium = await Chromium.start()
})
afterEach(() => chromium.forget())
afterAll(async () => {
  await chromium?.stop()
  await cluster?.destroy()
})

async function signedIn(nodeId: string): Promise<Page> {
  const page = await chromium.open(`http://127.0.0.1:${cluster.node(nodeId).privatePort}/`)
  await shows(page, 'Sign in')
  await submit(page, { key: cluster.rootKey })
  await shows(page, 'This node')
  return page
}
const textOf = async (page: Page): Promise<string> => String(await page.run('return document.body.innerText'))

test('a leader that was just elected calls no node down', async () => {
  const page = await signedIn(leader)
  await page.run(`
    const original = fetch
    window.fetch = async (url, init) => {
      const response = await original(url, init)
      if (!String(url).includes('admin/overview')) return response
      const overview = await response.json()
      const { cluster } = overview
      Object.assign(cluster, { state: 'no_quorum', quorum: { voters: 3, size: 2, active: 1, margin: -1 } })
      for (const one of cluster.members) if (!one.leader) Object.assign(one, { active: false, storing: false, awaited: true })
      return Response.json(overview)
    }`)
  await shows(page, 'has just become the leader')
  expect(await textOf(page)).not.toMatch(/tolerated\s+-1|\bdown\b/)
})

test('the runbook names the node that is down, and links to the others', async () => {
  const page = await signedIn(leader)
  await cluster.kill(second)
  await shows(page, `${second}, connection`)
  await press(page, 'What to do')
  await shows(page, `logs ${second}`)
  expect(await textOf(page)).toContain('The process has stopped')
  await press(page, 'InsiNodeQuarantined')
  await shows(page, `erase ${second}`)
})

test('a change of members says that it is refused', async () => {
  const page = await signedIn(leader)
  await shows(page, 'A node is down')
  await page.run(`
    const select = document.querySelector('[aria-label^="Change"]:not([aria-label$="${second}"]):has([value=remove])')
    select.value = 'remove'
    select.dispatchEvent(new Event('change'))`)
  await shows(page, 'This change is refused')
  expect(await textOf(page)).not.toContain('afterward')
})

test('a removed node says so, and blames no other node', async () => {
  cluster.start(second)
  await cluster.ready()
  const removed = (await cluster.leader()) === first ? second : first
  const page = await signedIn(removed)
  await eventually('it is removed', async () => {
    return (await cluster.insic('--root', 'cluster', 'remove', removed)).code === 0 || undefined
  })
  await shows(page, `${removed} has been removed from the cluster`)
  expect(await textOf(page)).not.toContain('does not respond')
})

test('without a quorum, the tenants and a backup fail after one attempt', async () => {
  const page = await signedIn(leader)
  for (const nodeId of cluster.nodeIds) if (nodeId !== leader) await cluster.kill(nodeId)
  await shows(page, 'cannot reach a leader')
  await page.run(`
    const original = fetch
    window.attempts = 0
    window.fetch = (url, init) => {
      if (String(url).includes('cluster/backup')) attempts += 1
      return original(url, init)
    }`)
  await press(page, 'Back up now')
  await page.run(`location.hash = '#page=tenants'`)
  await shows(page, 'Loading tenants')
  await shows(page, 'Nothing was saved')
  expect(await page.run('return attempts')).toBe(1)
  await eventually('the list says why it is missing', async () => {
    return (
      /cannot reach a leader/.test(String(await page.run(`return document.querySelector('main').innerText`))) ||
      undefined
    )
  })
})

// What the console and insic say about nodes that they cannot see.
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { shows, submit } from './console-page.ts'
import { story } from '../support/story.ts'

const step = story()

let cluster: ProcessCluster
let chromium: Chromium
let page: Page
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  chromium = await Chromium.start()
  page = await chromium.open(`http://127.0.0.1:${cluster.node('node0').privatePort}/`)
  await shows(page, 'Sign in')
  await submit(page, { key: cluster.rootKey })
  await shows(page, 'Failures tolerated')
})
afterAll(async () => {
  await chromium?.stop()
  await cluster?.destroy()
})

step('a quota that all nodes report is shown once', async () => {
  const { stdout } = await cluster.insic('tenant', 'ensure', 'shop', '--disk', '1000', '--key-only')
  const request = { token: stdout.trim(), body: { key: 'a', value: 'x'.repeat(2_000) } }
  for (const nodeId of cluster.nodeIds) await cluster.call(nodeId, '/db/api/v1/set', request)
  await shows(page, 'node0, node1, node2: requests of shop were refused')
  await shows(page, 'All nodes are up now')
  expect(await page.run(`return document.querySelectorAll('.refusal').length`)).toBe(1)
})

step('a node that is alone says what it cannot reach, and why', async () => {
  await cluster.kill('node1')
  await cluster.kill('node2')
  await shows(page, 'node0 cannot reach a leader')
  await shows(page, 'node0: no leader is known')
  const cause = 'the node does not respond to node0 (ECONNREFUSED)'
  await shows(page, `node2, connection: ${cause}`)
  await eventually('insic says so too', async () => {
    expect((await cluster.insic('--root', 'cluster', 'status')).stderr).toContain(`node2: ${cause}`)
    return true
  })
})

step('a page that reaches no node says that the state is unknown, with the error', async () => {
  await cluster.kill('node0')
  await shows(page, 'This page cannot get the status from node0')
  await shows(page, 'Failed to fetch')
})

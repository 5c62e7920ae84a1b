// The console, used as people use it: in a browser, with three nodes.
import { readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { startChosenProxy } from '../support/connections/chosen-proxy.ts'
import type { ReverseProxy } from '../support/connections/reverse-proxy.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { Chromium } from './chromium.ts'
import type { Page } from './chromium.ts'
import { press, shows, submit } from './console-page.ts'

const KEY_COUNT = 100_000
const AXE = readFileSync(new URL('../../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8')
/** Half of it is the least, because of the jitter. */
const RETRIES_MS_MAX = 12_000

let cluster: ProcessCluster
let chromium: Chromium
let proxy: ReverseProxy
let key: string
let insi: InsiClient
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  insi = connect(
    cluster.nodeIds.map((nodeId) => ({
      publicUrl: urlOf(nodeId, 'publicPort'),
      privateUrl: urlOf(nodeId, 'privatePort'),
    })),
    cluster.rootKey,
  )
  ;({ key } = await insi.entities.create('shop'))
  insi = insi.withKey(key)
  proxy = await startChosenProxy([cluster.node('node0')], 'privatePort')
  chromium = await Chromium.start()
})
afterAll(async () => {
  insi?.close()
  await chromium?.stop()
  await proxy?.stop()
  await cluster?.destroy()
})

const urlOf = (nodeId: string, port: 'publicPort' | 'privatePort'): string =>
  `http://127.0.0.1:${cluster.node(nodeId)[port]}`

async function signedIn(token = key, nodeId = 'node0', hash = ''): Promise<Page> {
  const url = `${nodeId === 'node0' ? proxy.url : urlOf(nodeId, 'privatePort')}/`
  // After a restart, a proxy does not use the node until its next health check.
  await eventually('the console is served', async () => {
    const response = await fetch(url)
    await response.arrayBuffer()
    return response.ok || undefined
  })
  const page = await chromium.open(`${url}${hash}`)
  await shows(page, 'Sign in')
  await submit(page, { key: token })
  await shows(page, 'Sign out')
  return page
}

async function signOut(page: Page): Promise<void> {
  await press(page, 'Sign out')
  await shows(page, 'Sign in')
}

test('a chosen key with any characters signs in', async () => {
  const chosen = ' pä€ß: "word" '
  await cluster.call('node0', '/db/api/v1/admin/api/ensure', {
    private: true,
    body: { key_name: 'chosen', api_key: chosen },
  })
  const page = await signedIn(chosen)
  await shows(page, 'There are no values yet.')
  await signOut(page)
})

test('a newcomer creates a value, sees it change from elsewhere, edits it, deletes it, and gets it back', async () => {
  const page = await signedIn()
  await shows(page, 'There are no values yet.')
  await press(page, 'New key')
  await submit(page, { key: 'todo:1', value: '{"title":"Buy milk","id":12345678901234567890}' })
  await shows(page, '"id": 12345678901234567890')
  await insi.values.set('todo:1', 'Buy bread')
  await shows(page, 'Buy bread')
  await press(page, 'Edit')
  await submit(page, { value: 'Buy butter' })
  await shows(page, 'Buy butter')
  expect(await insi.values.get('todo:1')).toBe('Buy butter')
  await press(page, 'Delete')
  await shows(page, 'Deleted todo:1.')
  expect(await insi.values.get('todo:1')).toBeUndefined()
  await press(page, 'Undo')
  await shows(page, 'Buy butter')
  await signOut(page)
})

test('undoing a deletion brings back exactly what was deleted', async () => {
  const page = await signedIn(key, 'node0', '#page=values&key=changed')
  await shows(page, 'does not exist')
  const bytes = Uint8Array.of(0xff, 0, 0x80)
  await insi.values.set('changed', bytes)
  await shows(page, 'ff 00 80')
  await press(page, 'Delete')
  await shows(page, 'Deleted changed.')
  expect(await insi.values.getBytes('changed')).toBeUndefined()
  await press(page, 'Undo')
  await eventually('the value is back', async () =>
    (await insi.values.getBytes('changed')) === undefined ? undefined : true,
  )
  expect(await insi.values.getBytes('changed')).toEqual(bytes)
  await signOut(page)
})

test('if undoing a deletion fails, it can be tried again', async () => {
  await insi.values.set('again', 'first')
  const page = await signedIn(key, 'node0', '#page=values&key=again')
  await shows(page, 'first')
  await press(page, 'Delete')
  await shows(page, 'Deleted again.')
  await insi.values.set('again', 'second')
  await press(page, 'Undo')
  await shows(page, 'It could not be undone')
  await insi.values.delete('again')
  await press(page, 'Undo')
  await eventually('the value is back', async () => ((await insi.values.get('again')) === 'first' ? true : undefined))
  await signOut(page)
})

test('a download that fails says why', async () => {
  await insi.blobs.set('gone.txt', 'content')
  const page = await signedIn(key, 'node0', '#page=files&key=gone.txt')
  await shows(page, 'content')
  // The page would otherwise notice the deletion by itself, and remove the button.
  await page.run("Object.defineProperty(document, 'hidden', { value: true })")
  await insi.blobs.delete('gone.txt')
  await press(page, 'Download')
  await shows(page, 'This file does not exist.')
  await signOut(page)
})

test('keys appear again after the network was away for longer than a request is retried', async () => {
  const page = await signedIn(key, 'node0', '#page=events')
  await page.run(`
    window.realFetch = fetch
    window.fetch = () => Promise.reject(new TypeError('Failed to fetch'))
    location.hash = '#page=values'`)
  await shows(page, 'Failed to fetch')
  await setTimeout(RETRIES_MS_MAX / 2)
  await page.run('window.fetch = window.realFetch')
  await insi.values.set('later', 'x')
  await shows(page, 'later')
  await signOut(page)
})

test('an edit never overwrites a newer value', async () => {
  await insi.values.set('shared', 'one')
  const page = await signedIn(key, 'node0', '#page=values&key=shared')
  await press(page, 'Edit')
  await insi.values.set('shared', 'two')
  await shows(page, 'Someone has changed this key')
  await submit(page, { value: 'three' })
  await shows(page, 'Someone has changed this key in the meantime')
  expect(await insi.values.get('shared')).toBe('two')
  await signOut(page)
})

test('a draft survives the deletion of its key, and can create it again', async () => {
  await insi.values.set('draft', 'one')
  const page = await signedIn(key, 'node0', '#page=values&key=draft')
  await press(page, 'Edit')
  await page.run("document.querySelector('[name=value]').value = 'my draft'")
  await insi.values.delete('draft')
  await shows(page, 'This key was deleted')
  expect(await page.run("return document.querySelector('[name=value]').value")).toBe('my draft')
  await press(page, 'Create again')
  await shows(page, 'Revision')
  expect(await insi.values.get('draft')).toBe('my draft')
  await signOut(page)
})

test('a hundred thousand keys are listed as a tree, and an edit succeeds although the leader is killed', async () => {
  for (let from = 0; from < KEY_COUNT; from += 1_000) {
    const operations = Array.from({ length: 1_000 }, (_, at) => {
      return { op: 'set', key: `user:${String(from + at).padStart(6, '0')}`, value: 'v' } as const
    })
    await insi.transactions.batch(operations)
  }
  const leader = await cluster.leader()
  const other = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? ''
  const page = await signedIn(key, other, '#page=values')
  await shows(page, 'user:')
  await page.run("location.hash = '#page=values&prefix=user%3A0999&key=user%3A099999'")
  await press(page, 'Edit')
  await cluster.kill(leader)
  await submit(page, { value: 'edited' })
  await shows(page, 'edited')
  expect(await insi.values.get('user:099999')).toBe('edited')
  cluster.start(leader)
  await cluster.ready()
  await signOut(page)
})

test('keys are deleted together, even if their names exceed the body limit of a proxy', async () => {
  const { key: ownKey } = await insi.withKey(cluster.rootKey).entities.create('long')
  const { values } = insi.withKey(ownKey)
  for (let at = 0; at < 60; at++) await values.set(`url:${at}`.padEnd(20_000, 'x'), '')
  const page = await signedIn(ownKey)
  await shows(page, 'url:')
  await page.run(`document.querySelector('[aria-label="Choose url:"]').click()`)
  await shows(page, '1 chosen')
  await press(page, 'Delete')
  await press(page, 'Delete 60 keys')
  await eventually('they are gone', async () => (await values.count('')) === 0 || undefined)
  await signOut(page)
})

test('a file that is dropped on the page can be seen there', async () => {
  const page = await signedIn(key, 'node0', '#page=files')
  await page.run(`
    const input = document.querySelector('input[type=file]')
    const chosen = new DataTransfer()
    chosen.items.add(new File([new Uint8Array(2_000_000)], 'large.bin'))
    chosen.items.add(new File(['{"hello":"world"}'], 'hello.json'))
    input.files = chosen.files
    input.dispatchEvent(new Event('change', { bubbles: true }))`)
  await eventually('the file is listed', async () =>
    String(await page.run("return document.querySelector('.keys').innerText")).includes('hello.json')
      ? true
      : undefined,
  )
  await page.run("location.hash = '#page=files&key=hello.json'")
  await shows(page, '"hello": "world"')
  expect((await insi.blobs.entries('large.bin')).blobs).toMatchObject([{ size: 2_000_000 }])
  await signOut(page)
})

test('events appear live, even a thousand per second', async () => {
  const page = await signedIn(key, 'node0', '#page=events')
  await submit(page, { topic: 'orders.new', data: '{"id":1}' })
  await shows(page, '{ "id": 1 }')
  const startedAtMs = performance.now()
  await Promise.all(Array.from({ length: 1_000 }, (_, id) => insi.events.publish('load', `event ${id}`)))
  await insi.events.publish('load', `after ${Math.round(performance.now() - startedAtMs)} ms`)
  await shows(page, 'after')
  await signOut(page)
})

test('deleting the API key in use signs the user out', async () => {
  const page = await signedIn(key, 'node0', '#page=keys')
  await press(page, 'New API key')
  await page.run("document.querySelector('[name=manage]').click()")
  await submit(page, { name: 'manager' })
  await shows(page, 'Copy the new API key now')
  const created = String(await page.run("return document.querySelector('.notice code').textContent"))
  await signOut(page)
  const other = await signedIn(created, 'node0', '#page=keys')
  await press(other, 'Delete')
  await shows(other, 'Everything that uses it stops working immediately')
  await other.run("document.querySelector('dialog form').requestSubmit()")
  await shows(other, 'Sign in')
})

test('root sees the cluster, and what a change does to its quorum', async () => {
  const page = await signedIn(cluster.rootKey)
  await shows(page, 'All nodes are up.')
  await eventually('the chart can show each node', async () =>
    (await page.run(`return document.querySelectorAll('select[aria-label="Node"] option').length`)) === 4
      ? true
      : undefined,
  )
  const leader = await cluster.leader()
  const follower = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? ''
  await page.run(`
    const select = document.querySelector('select[aria-label="Change ${follower}"]')
    select.value = 'demote'
    select.dispatchEvent(new Event('change', { bubbles: true }))`)
  await shows(page, 'Voters: 3 → 2')
  await signOut(page)
})

test('root sees who created a key, and can filter by tenant', async () => {
  const page = await signedIn(cluster.rootKey, 'node0', '#page=audit')
  await shows(page, 'tenant: create')
  await page.run(`
    const field = document.querySelector('input[aria-label="Find tenants"]')
    field.value = 'nobody'
    field.dispatchEvent(new Event('input', { bubbles: true }))`)
  await shows(page, 'There are no changes to nobody.')
  await signOut(page)
})

test('root sees which node is down, and what to do about it', async () => {
  const page = await signedIn(cluster.rootKey)
  await cluster.kill('node2')
  await shows(page, 'node2, connection: the node does not respond')
  await shows(page, 'What to do')
  cluster.start('node2')
  await cluster.ready()
  await shows(page, 'All nodes are up.')
  await signOut(page)
})

test('the state is not green while no node may fail, although all of them work', async () => {
  const page = await signedIn(cluster.rootKey)
  await shows(page, 'All nodes are up.')
  const leader = await cluster.leader()
  // A learner is not ready, so a proxy would stop using the node that serves the page.
  const nodeId = cluster.nodeIds.findLast((one) => one !== leader) ?? ''
  const body = { node_id: nodeId }
  await cluster.call(leader, '/db/api/v1/cluster/demote', { body, private: true })
  await shows(page, 'if one fails, nothing can be written')
  await cluster.call(leader, '/db/api/v1/cluster/promote', { body, private: true })
  await shows(page, 'All nodes are up.')
  await signOut(page)
})

test('root sees when the node of the page itself does not respond', async () => {
  const page = await signedIn(cluster.rootKey)
  await shows(page, 'All nodes are up.')
  const colorOfNodes = () => page.run("return getComputedStyle(document.querySelector('td .good')).color")
  const green = await colorOfNodes()
  await cluster.kill('node0')
  await shows(page, 'This page cannot get the status from node0')
  expect(await colorOfNodes()).not.toBe(green)
  cluster.start('node0')
  await cluster.ready()
  await shows(page, 'All nodes are up.')
  await signOut(page)
})

test('every page is accessible, on a desktop and on a phone', async () => {
  const page = await signedIn(cluster.rootKey)
  await page.run(AXE)
  const pages = {
    values: '',
    cache: '',
    files: '',
    events: '',
    activity: 'There are no lists',
    tenants: 'shop',
    audit: 'tenant: create',
    cluster: 'node2',
  }
  for (const [name, content] of Object.entries(pages)) {
    await page.run(`location.hash = '#page=${name}'`)
    await eventually(`the page ${name} is open`, async () =>
      (await page.run(`return document.querySelector('a[aria-current]').hash`)) === `#page=${name}` ? true : undefined,
    )
    await shows(page, content)
    for (const widthPx of [1200, 400]) {
      await page.resize(widthPx)
      const faults = await page.run(`
        const { violations } = await axe.run()
        return violations.map(({ help, nodes }) => help + ': ' + nodes.map(({ html }) => html).join(' '))`)
      expect([name, widthPx, faults]).toEqual([name, widthPx, []])
    }
  }
  await signOut(page)
})

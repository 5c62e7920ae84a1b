// A page that only has `onmessage` learns that its watch has missed changes.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
  cluster.startAll()
  await cluster.ready()
})
afterAll(() => cluster.destroy())

const pages: ChildProcess[] = []
afterEach(() => {
  for (const page of pages.splice(0)) page.kill('SIGKILL')
})

describe.each(['', 'cache/'])('%swatch', (store) => {
  async function openPage(tenant: string) {
    const [nodeId = ''] = cluster.nodeIds
    const token = await cluster.createKey(tenant)
    const set = (value: string) =>
      cluster.call(nodeId, `/db/api/v1/${store}set`, { token, body: { key: 'relay', value } })
    const url = `${cluster.publicUrl(nodeId)}/db/api/v1/${store}watch?prefix=relay&token=${token}`
    const script = `new EventSource('${url}').onmessage = ({ data }) => console.log(data); setInterval(() => {}, 1000)`
    const page = spawn(process.execPath, ['--experimental-eventsource', '--eval', script])
    pages.push(page)
    let text = ''
    page.stdout.on('data', (chunk: Buffer) => (text += String(chunk)))
    const until = (wanted: string) => eventually(wanted, () => text.includes(wanted) || undefined)
    await until('"changes":[]')
    return { nodeId, page, set, until }
  }

  test('sends a gap after a restart, and then the later changes', async () => {
    const { nodeId, page, set, until } = await openPage('restarted')
    // The page is offline while the value changes and the node restarts again.
    page.kill('SIGSTOP')
    await cluster.kill(nodeId)
    cluster.startAll()
    await cluster.ready()
    await set('off')
    await cluster.end(nodeId, 'SIGTERM')
    cluster.startAll()
    await cluster.ready()
    page.kill('SIGCONT')
    await until('{"type":"gap"')
    await set('on')
    await until('"value":"on"')
  })

  test('sends a gap after a restore of its tenant, and then the later changes', async () => {
    const tenant = `restored-${store.length}`
    const { set, until } = await openPage(tenant)
    const backup = `${tenant}.backup`
    expect(await cluster.insic('--root', 'cluster', 'backup', backup)).toMatchObject({ code: 0 })
    await set('off')
    await until('"value":"off"')
    expect(await cluster.insic('--root', 'tenant', 'restore', tenant, backup, '--yes')).toMatchObject({ code: 0 })
    await until('{"type":"gap"')
    await set('on')
    await until('"value":"on"')
  })
})

// A page that only has `onmessage` learns that its watch has missed changes.
import { spawn } from 'node:child_process'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1 })
  cluster.startAll()
  await cluster.ready()
})
afterAll(() => cluster.destroy())

test.each(['', 'cache/'])('%swatch sends a gap after a restart, and then the later changes', async (store) => {
  const [nodeId = ''] = cluster.nodeIds
  const token = await cluster.createKey()
  const set = (value: string) =>
    cluster.call(nodeId, `/db/api/v1/${store}set`, { token, body: { key: 'relay', value } })
  const url = `${cluster.publicUrl(nodeId)}/db/api/v1/${store}watch?prefix=relay&token=${token}`
  const script = `new EventSource('${url}').onmessage = ({ data }) => console.log(data); setInterval(() => {}, 1000)`
  const page = spawn(process.execPath, ['--experimental-eventsource', '--eval', script])
  let text = ''
  page.stdout.on('data', (chunk: Buffer) => (text += String(chunk)))
  const until = (wanted: string) => eventually(wanted, () => text.includes(wanted) || undefined)
  try {
    await until('"changes":[]')
    await cluster.kill(nodeId)
    // The page is offline while the value changes and the node restarts again.
    page.kill('SIGSTOP')
    for (const value of ['off', null]) {
      cluster.startAll()
      await cluster.ready()
      if (value === null) break
      await set(value)
      await cluster.end(nodeId, 'SIGTERM')
    }
    page.kill('SIGCONT')
    await until('{"type":"gap"')
    await set('on')
    await until('"value":"on"')
  } finally {
    page.kill('SIGKILL')
  }
})

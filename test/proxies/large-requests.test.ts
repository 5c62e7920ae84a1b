// What exceeds the default limit of nginx, under a sub-path, and with each request on another node.
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { CHOSEN_PROXY, startChosenProxy } from '../support/connections/chosen-proxy.ts'
import type { ReverseProxy } from '../support/connections/reverse-proxy.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { run } from '../unit/cli/run.ts'

const CONTENT = randomBytes(20_000_000)

let cluster: ProcessCluster
let proxy: ReverseProxy
let insi: InsiClient
let folder: string
beforeAll(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  cluster = await ProcessCluster.running(3)
  await cluster.chooseCache()
  proxy = await startChosenProxy(
    cluster.nodeIds.map((nodeId) => cluster.node(nodeId)),
    'publicPort',
  )
  insi = connect(proxy.url, cluster.rootKey)
})
afterAll(async () => {
  insi?.close()
  await proxy?.stop()
  await cluster?.destroy()
  await rm(folder, { recursive: true })
})

async function insic(words: readonly string[], stdin: string | Buffer = ''): Promise<string> {
  const ran = await run(words, { INSI_API_KEY: cluster.rootKey, INSI_PUBLIC_ADDRESS: proxy.url }, { stdin })
  expect(ran).toEqual({ code: 0, stderr: '', stdout: expect.any(String) })
  return ran.stdout
}
const linesOf = (length: number, entryOf: (at: number) => object): string =>
  Array.from({ length }, (_, at) => `${JSON.stringify(entryOf(at))}\n`).join('')

test.each<[string, (key: string) => Promise<unknown>]>([
  ['the client', (key) => insi.blobs.set(key, CONTENT)],
  ['a pipe into insic', (key) => insic(['file', 'upload', key, '-'], CONTENT)],
  [
    'insic',
    async (key) => {
      await writeFile(path.join(folder, key), CONTENT)
      await insic(['file', 'upload', key, path.join(folder, key)])
    },
  ],
])('20 MB arrive from %s', async (key, upload) => {
  await upload(key)
  expect(Buffer.concat(await Readable.from((await insi.blobs.get(key)) ?? []).toArray()).equals(CONTENT)).toBe(true)
})

test('an import has all small hashes, although their characters take several bytes', async () => {
  const file = linesOf(1_500, (at) => ({ key: `hash:${at}`, type: 'hash', members: [['field', 'é'.repeat(2_000)]] }))
  expect(await insic(['import'], file)).toBe('Imported 1500 entries.\n')
})

test('an import has a list of control characters once, and in order', async () => {
  const members = Array.from({ length: 200 }, (_, at) => [at + '\u0001'.repeat(1_000)])
  await insic(
    ['import'],
    linesOf(1, () => ({ key: 'list', type: 'list', members })),
  )
  expect(await insi.redis(['LRANGE', 'list', 0, -1])).toEqual(members.flat())
})

test('an import into the cache checks its long keys', async () => {
  const file = linesOf(300, (at) => ({ key: at + 'é'.repeat(2_000), value: '1' }))
  expect(await insic(['cache', 'import'], file)).toBe('Imported 300 entries.\n')
})

test('calls that share requests all succeed', async () => {
  await Promise.all(Array.from({ length: 40 }, (_, at) => insi.values.set(`shared:${at}`, '語'.repeat(16_000))))
  expect(await Readable.from(insi.values.keys('shared:')).toArray()).toHaveLength(40)
})

test('if a single value is too large for the proxy, the error names it', async () => {
  const outcome = await insi.values.set('large', '"'.repeat(600_000)).then(() => 'stored', String)
  expect(outcome).toMatch(
    CHOSEN_PROXY === 'nginx' ? /: 413 Request Entity Too Large \(from the proxy nginx.*\)\. Raise/ : 'stored',
  )
})

test('events arrive under the sub-path', async () => {
  const events = await insi.events.subscribe('news')
  await insi.events.publish('news', 'hello')
  expect(await Readable.from(events).take(1).toArray()).toMatchObject([{ data: 'hello' }])
})

// The job queue in examples/jobs. Its workers fetch pages, so the tests use their own server to control how long a job takes and whether it
// fails.
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

/** A request of a worker that has not been answered yet. */
interface Visit {
  readonly page: string
  readonly response: ServerResponse
}

let node: HttpNode
let key: string
let visits: Visit[]
const pages = createServer(({ url = '' }, response) => visits.push({ page: url, response }))

beforeAll(async () => {
  node = await HttpNode.start()
  node.services.upkeep.start() // removes expired leases
  await new Promise<void>((resolve) => pages.listen(0, '127.0.0.1', resolve))
})
beforeEach(async () => {
  key = await node.createKey()
  visits = []
})
afterAll(async () => {
  pages.closeAllConnections()
  pages.close()
  await node.stop()
})

const urlOf = (page: string): string => `http://127.0.0.1:${(pages.address() as AddressInfo).port}${page}`

function start(file: string, words: readonly string[] = [], leaseMs = 10_000): ExampleProgram {
  const env = { INSI_URL: `http://127.0.0.1:${node.port('public')}`, INSI_API_KEY: key, LEASE_MS: String(leaseMs) }
  return new ExampleProgram(['node', `jobs/${file}`, ...words], env)
}

const addJobs = async (...names: readonly string[]): Promise<void> => {
  expect(await start('add.ts', names.map(urlOf)).ended()).toBe('')
}

async function entriesOf(prefix: string): Promise<readonly { readonly value: string; readonly revision: number }[]> {
  const answer = await node.call('public', `/db/api/v1/iterate/entries?prefix=${prefix}`, { token: key })
  return (answer.json() as { entries: { value: string; revision: number }[] }).entries
}

const visited = (count: number): Promise<Visit> =>
  eventually(`${count} visits`, () => (visits.length >= count ? visits[count - 1] : undefined))

const everyJobDone = (): Promise<true> =>
  eventually('no job is left', async () => ((await entriesOf('')).length === 0 ? true : undefined), {
    timeoutMs: 20_000,
  })

test('three workers do every job once, and work at the same time', async () => {
  const names = Array.from({ length: 12 }, (_, at) => `/${at}`)
  await addJobs(...names)
  await using first = start('worker.ts')
  await using second = start('worker.ts')
  await using third = start('worker.ts')
  await visited(3)
  for (let count = 1; count <= names.length; count++) (await visited(count)).response.end('Hello')
  await everyJobDone()
  expect(visits.map(({ page }) => page).toSorted()).toEqual(names.toSorted())
  for (const { output } of [first, second, third]) expect(output).toMatch(/^(http:\S+ has 5 characters\n)+$/)
})

test('a worker that waits takes a new job, and keeps it for as long as it takes', async () => {
  await using one = start('worker.ts', [], 3_000)
  await using other = start('worker.ts', [], 3_000)
  await eventually('both wait', () => (node.services.watches.count === 2 ? true : undefined))
  await addJobs('/long')
  const { response } = await visited(1)
  const revisions = new Set<number>()
  await eventually('the first lease would have expired', async () => {
    for (const { revision } of await entriesOf('lease:')) revisions.add(revision)
    return revisions.size > 4 ? true : undefined
  })
  response.end()
  await everyJobDone()
  expect(visits).toHaveLength(1)
  expect(one.output + other.output).toBe(`${urlOf('/long')} has 0 characters\n`)
})

test('if a worker is killed in the middle of a job, another one finishes it', async () => {
  await addJobs('/page')
  await using killed = start('worker.ts', [], 5_000)
  await visited(1)
  await using other = start('worker.ts', [], 2_000)
  await eventually('the other one waits', () => (node.services.watches.count === 1 ? true : undefined))
  await killed.kill()
  expect(visits).toHaveLength(1)
  ;(await visited(2)).response.end('Hello')
  await everyJobDone()
  expect(other.output).toBe(`${urlOf('/page')} has 5 characters\n`)
})

test('a job that fails three times is kept for inspection', async () => {
  await addJobs('/broken')
  await using worker = start('worker.ts', [], 1_000)
  for (const count of [1, 2, 3]) (await visited(count)).response.writeHead(500).end()
  const failed = await eventually('it is kept', async () => (await entriesOf('failed:'))[0])
  expect(failed.value).toBe(urlOf('/broken'))
  expect(await entriesOf('')).toHaveLength(1)
  expect(visits).toHaveLength(3)
  expect(worker.output).toContain('Attempt 3 of 3 failed: Error: http')
})

test('large jobs of other workers do not hide a free one', async () => {
  const body = { value: 'x'.repeat(1024 * 1024) }
  for (const id of [1, 2, 3, 4, 5]) {
    await node.call('public', '/db/api/v1/set', { token: key, body: { ...body, key: `job:${id}` } })
    await node.call('public', '/db/api/v1/set', { token: key, body: { key: `lease:${id}`, value: 'another worker' } })
  }
  await node.call('public', '/db/api/v1/set', { token: key, body: { key: 'job:6', value: urlOf('/free') } })
  await using _worker = start('worker.ts')
  expect((await visited(1)).page).toBe('/free')
})

// The job queue in examples/jobs. Its workers fetch pages, so the tests use their own server to control how long a job takes and whether it
// fails.
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Queue } from 'bullmq'
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

/** A request of a worker that has not been answered yet. */
interface Visit {
  readonly page: string
  readonly response: ServerResponse
}

let node: RedisNode
let url: string
let queue: Queue<string>
let visits: Visit[]
const pages = createServer(({ url: page = '' }, response) => visits.push({ page, response }))

beforeAll(async () => {
  node = await RedisNode.start()
  await new Promise<void>((resolve) => pages.listen(0, '127.0.0.1', resolve))
})
beforeEach(async () => {
  url = `redis://:${await node.http.createKey()}@127.0.0.1:${node.port}/0`
  queue = new Queue('pages', { connection: { url } })
  visits = []
})
afterEach(() => queue.close())
afterAll(async () => {
  pages.closeAllConnections()
  pages.close()
  await node.stop()
})

const urlOf = (page: string): string => `http://127.0.0.1:${(pages.address() as AddressInfo).port}${page}`

const start = (file: string, words: readonly string[] = [], lockMs = 30_000): ExampleProgram =>
  new ExampleProgram(['node', `jobs/${file}`, ...words], { REDIS_URL: url, LOCK_MS: String(lockMs) })

const addJobs = async (...names: readonly string[]): Promise<void> => {
  expect(await start('add.ts', names.map(urlOf)).ended()).toBe('')
}

const visited = (count: number): Promise<Visit> => eventually(`${count} visits`, () => visits[count - 1])

const everyJobDone = (): Promise<true> =>
  eventually('no job is left', async () => (await queue.getJobCountByTypes()) === 0 || undefined)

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

test('if a worker is killed in the middle of a job, another one finishes it', async () => {
  await addJobs('/page')
  await using killed = start('worker.ts', [], 2_000)
  await visited(1)
  await killed.kill()
  await using other = start('worker.ts', [], 3_000)
  ;(await visited(2)).response.end('Hello')
  await everyJobDone()
  expect(other.output).toBe(`${urlOf('/page')} has 5 characters\n`)
})

test('a job that fails three times is kept for inspection', async () => {
  await addJobs('/broken')
  await using worker = start('worker.ts')
  for (const count of [1, 2, 3]) (await visited(count)).response.writeHead(500).end()
  await eventually('it gives up', () => worker.output.includes('Attempt 3 failed: http') || undefined)
  expect(await queue.getFailed()).toMatchObject([{ data: urlOf('/broken') }])
  expect(visits).toHaveLength(3)
})

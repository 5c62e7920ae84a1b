// Which requests share the executor's next batch, and how long it waits for the job streams that it has just answered.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { systemRandom } from '../../../src/base/random.ts'
import { BatchRunner } from '../../../src/executor/batch-runner.ts'
import { Executor } from '../../../src/executor/executor.ts'
import type { ExecutorDeps } from '../../../src/executor/executor.ts'
import type { Work } from '../../../src/executor/formats.ts'
import type { JobsRequest } from '../../../src/executor/pending-request.ts'
import { BASE_COMMAND_VERSION, COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const WORK = {
  auditOrigin: '',
  parcelId: 0,
  isOfSignedToken: false,
  isReader: false,
  jobCount: 1,
  jobs: Buffer.alloc(0),
} as Work
const original = Object.getOwnPropertyDescriptors(BatchRunner.prototype)
afterAll(() => Object.defineProperties(BatchRunner.prototype, original))

/** `a0` is a request from node a at 0 ms, or a batch with it that starts then. Node x has another API key, and so has X, which is node a. */
async function batchesOf(
  commitMs: number,
  arrivals: string,
  commandVersion = COMMAND_VERSION,
  work = WORK,
): Promise<string> {
  const clock = new VirtualClock()
  const batches: string[] = []
  BatchRunner.prototype.run = async (batch) => {
    batches.push(`${batch.map(({ address }) => address).join('')}${clock.monotonicMs()}`)
    await new Promise<void>((resolve) => clock.after(commitMs, resolve))
    const endings = new Map(batch.map((one) => [one, { type: 'committed', outcomes: [] } as const]))
    return { commitMs, endings, delivered: undefined, runningMs: 0 }
  }
  const replicator = { term: 1, channel: { commandVersion, respond() {}, schedule: setImmediate } }
  const executor = new Executor({ clock, random: systemRandom, replicator, services: {} } as unknown as ExecutorDeps)
  for (let ms = 0; ms < 3 * commitMs; ms += 1) {
    const node = arrivals.split(' ').find((one) => Number(one.slice(1)) === ms)?.[0]
    const request = {
      tenantId: 1,
      keyUuid: node?.toLowerCase() === 'x' ? 'other' : 'key',
      sequence: ms,
      space: 'value',
      term: 1,
    }
    if (node !== undefined)
      void executor.run(
        { ...request, jobStreamId: Uint8Array.from(Buffer.from(node)) } as JobsRequest,
        node === 'X' ? 'a' : node,
        work,
      )
    await nextTurn()
    clock.advance(1)
    await nextTurn()
  }
  return batches.join(' ')
}

test.each([
  ['job streams that return at once join the next batch', 24, 'a0 b5 a25 a50 b51', 'a0 ba25 ab51'],
  ['a job stream that does not return costs a quarter of a commit', 24, 'a0 b5', 'a0 b30'],
  ['it costs at most 10 ms', 80, 'a0 b5', 'a0 b90'],
  ['nothing waits if commits are fast', 7, 'a0 b5', 'a0 b7'],
  ['a single client that changes nodes does not wait', 24, 'a0 b25 c50', 'a0 b25 c50'],
  ['another API key joins the batch', 24, 'a0 b5 x6 a25', 'a0 bxa25'],
  ['it waits for each API key of a node', 24, 'a0 X5 a25 a50 X52', 'a0 aa25 aa52'],
  ['a job stream has one request in a batch', 7, 'a0 b1 b2 c3', 'a0 bc7 b14'],
  ['any number of job streams share a batch', 24, 'a0 b1 c2 d3 e4 f5 g6 h7 i8 j9 a25', 'a0 bcdefghija25'],
])('%s', async (_name, commitMs, arrivals, batches) => {
  expect(await batchesOf(commitMs, arrivals)).toBe(batches)
})

test.each([
  ['nothing waits beside another API key', 'a0 b5 x6', 'a0 b24 x48'],
  ['another API key ends the wait', 'a0 b5 x25', 'a0 b25 x49'],
])('until the upgrade is confirmed, %s', async (_name, arrivals, batches) => {
  expect(await batchesOf(24, arrivals, BASE_COMMAND_VERSION)).toBe(batches)
})

test.each([
  ['jobs', { jobCount: 256 }],
  ['bytes', { jobs: Buffer.alloc(2 * 1024 * 1024) }],
])('a batch has a budget of %s, and nothing waits after a full one', async (_name, more) => {
  expect(await batchesOf(24, 'a0 b1 c2 d3 a25', COMMAND_VERSION, { ...WORK, ...more })).toBe('a0 bc25 da49')
})

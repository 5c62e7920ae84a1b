// Acquiring and renewing a lock while responses are slow. test/http/clients/locks.test.ts covers the rest.
import type { HttpClient } from '../../../src/client/transport/http.ts'
import { connect } from '../../../src/client/client.ts'
import { acquireLock } from '../../../src/client/lock.ts'
import type { WriteOptions } from '../../../src/client/stored-entry.ts'
import type { Transactions } from '../../../src/client/transactions.ts'
import { TransportFailure } from '../../../src/client/transport/transport.ts'
import type { Transport } from '../../../src/client/transport/transport.ts'
import type { Values } from '../../../src/client/values.ts'
import { InsiError } from '../../../src/base/errors.ts'
import { eventually } from '../../support/eventually.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

test('a lock that has expired before the response arrives is acquired again', async () => {
  const clock = new VirtualClock()
  const calls: string[] = []
  const values = {
    setnx: async () => {
      calls.push('setnx')
      if (calls.length === 1) clock.advance(950)
      return calls.length
    },
    cas: async () => {
      calls.push('cas')
      throw new InsiError('CAS_MISMATCH', 'Another client has the lock')
    },
  }
  const deps = { values: values as unknown as Values, transactions: {} as Transactions, http: {} as HttpClient, clock }
  let token: number | undefined
  void acquireLock(deps, 'job', { ttlMs: 1_000 }).then((lock) => (token = lock.token))
  await eventually('the lock is acquired', () => {
    if (token === undefined) clock.advance(100)
    return token
  })
  expect([calls, token]).toEqual([['setnx', 'cas', 'setnx'], 3])
})

test('if the cluster does not respond, the wait ends soon after waitMs and says so', async () => {
  const clock = new VirtualClock()
  const values = {
    setnx: (_name: string, _holder: string, { signal }: WriteOptions) =>
      new Promise((_resolve, reject) => signal?.addEventListener('abort', () => reject(signal.reason as Error))),
  }
  const deps = { values: values as unknown as Values, transactions: {} as Transactions, http: {} as HttpClient, clock }
  const lock = acquireLock(deps, 'job', { waitMs: 1_000 })
  clock.advance(3_000)
  await expect(lock).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining("no response about the lock 'job'") as string,
  })
})

describe('a lock with a TTL of a second is kept', () => {
  /** Whether the lock is lost within five seconds after the nodes have begun to respond as late as `delaysMs`. */
  async function isLost(delaysMs: readonly number[], otherWrites = 0): Promise<boolean> {
    const clock = new VirtualClock()
    let isSlow = false
    const transport: Transport = {
      exchange: ({ signal, timeoutMs, url }) =>
        new Promise((resolve, reject) => {
          const answer = { status: 200, headers: { 'x-insi-revision': '1' }, text: '' }
          if (!isSlow) return resolve(answer)
          clock.after(delaysMs[Number(url.port) - 1] ?? 0, () => resolve(answer))
          clock.after(timeoutMs, () => reject(new TransportFailure('timeout', 'no answer')))
          signal?.addEventListener('abort', () => reject(signal.reason as Error))
        }),
      close: () => {},
    }
    const client = connect(
      delaysMs.map((_, at) => `http://127.0.0.1:${at + 1}`),
      'insi_key',
      { clock, transport },
    )
    const lock = await client.lock('job', { ttlMs: 1_000 })
    isSlow = true
    for (let step = 0; step < 500; step++) {
      if (step < otherWrites) void client.values.set(`key:${step}`, 'v').catch(() => {})
      if (step < otherWrites) void client.values.count('').catch(() => {})
      clock.advance(10)
      await new Promise(setImmediate)
    }
    return lock.signal.aborted
  }
  const HANGS = 3_600_000

  test('if its node hangs', async () => expect(await isLost([HANGS, 10, 10])).toBe(false))
  test('if two nodes hang', async () => expect(await isLost([HANGS, HANGS, 10, 10, 10])).toBe(false))
  test('if other calls wait for the node that hangs', async () => expect(await isLost([HANGS, 10, 10], 29)).toBe(false))
  test('if all nodes are slow', async () => expect(await isLost([250, 250, 250])).toBe(false))
  test('unless all nodes hang', async () => expect(await isLost([HANGS, HANGS, HANGS])).toBe(true))
})

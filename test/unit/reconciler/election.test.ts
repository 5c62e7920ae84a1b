// When a reconciler can take over the Lease. This depends on its own clock, and it is never possible while the holder keeps renewing the
// Lease.
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { Election, mayHold } from '../../../src/reconciler/election.ts'
import { Kube } from '../../../src/reconciler/kube.ts'
import type { LeaseView } from '../../../src/reconciler/kube.ts'
import { namesOf } from '../../../src/reconciler/deps.ts'
import { eventually } from '../../support/eventually.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'
import { KubeServer } from './kube-server.ts'

const lease = (more: Partial<LeaseView> = {}): LeaseView => ({
  version: '7',
  holder: 'other',
  durationSeconds: 15,
  transitions: 3,
  acquiredAt: null,
  ...more,
})
const seenAt = (seenAtMs: number) => ({ version: '7', seenAtMs })

test('the lease of another process expires if it has not been renewed for its duration since it was first seen', () => {
  expect(mayHold(lease(), seenAt(1_000), 'me', 16_000)).toBe(false)
  expect(mayHold(lease(), seenAt(1_000), 'me', 16_001)).toBe(true)
})

test("a free lease and the process's own lease can be taken immediately, and a lease without a duration is valid for a second", () => {
  expect(mayHold(lease({ holder: null }), seenAt(0), 'me', 0)).toBe(true)
  expect(mayHold(lease({ holder: 'me' }), seenAt(0), 'me', 0)).toBe(true)
  expect(mayHold(lease({ durationSeconds: 0 }), seenAt(0), 'me', 1_000)).toBe(false)
})

test('creates the Lease if there is none, because Argo CD never applies Leases', async () => {
  const server = await KubeServer.start()
  const store = new Kube(server.config, 'shop', { onWrite: () => undefined, onAnswer: () => undefined })
  const common = {
    kube: store,
    names: namesOf('insi'),
    clock: new VirtualClock(),
    random: systemRandom,
    log: silentLog,
  }
  const election = new Election({ ...common, self: 'me' })
  const stopping = new AbortController()
  const run = election.run(stopping.signal, () => undefined)
  try {
    // The clock stands still, so this is its first attempt.
    await eventually('it holds the Lease', () => election.isHolder || undefined)
    expect(await store.readLease('insi-reconciler')).toMatchObject({ holder: 'me', transitions: 1 })
  } finally {
    stopping.abort()
    await run
    await server.stop()
  }
})

test('if several processes create the Lease at the same time, only one of them holds it', async () => {
  const server = await KubeServer.start()
  const store = new Kube(server.config, 'shop', { onWrite: () => undefined, onAnswer: () => undefined })
  const found = [await store.readLease('insi-reconciler'), await store.readLease('insi-reconciler')]
  const held: boolean[] = []
  for (const [at, one] of found.entries()) {
    held.push(await store.applyLease('insi-reconciler', { ...one, holder: `process ${at}` }, new Date()))
  }
  await server.stop()
  expect(held).toEqual([true, false])
})

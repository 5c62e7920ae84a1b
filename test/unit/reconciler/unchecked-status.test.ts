// A status that is no longer being checked says so.
import { systemClock } from '../../../src/base/clock.ts'
import { eventually } from '../../support/eventually.ts'
import { ReconciledRelease } from './reconciled-release.ts'

const UNCHECKED = { state: 'unchecked', Available: 'Unknown', Progressing: 'Unknown', settledReplicas: '', voters: '' }

let release: ReconciledRelease
let stops: (() => Promise<void>)[]
beforeEach(async () => {
  release = await ReconciledRelease.start()
  stops = []
})
afterEach(async () => {
  for (const stop of stops) await stop()
  await release.stop()
})

const status = (): Record<string, string> => release.kube.data('insi-status')

function start(clock = systemClock) {
  const instance = release.begin(clock)
  const stopping = new AbortController()
  const run = instance.reconciler.run(stopping.signal)
  const stop = async (): Promise<void> => {
    stopping.abort()
    release.kube.endWatches()
    await run
  }
  stops.push(stop)
  const until = (what: string, holds: () => boolean): Promise<true> =>
    eventually(what, () => {
      if (holds()) return true
      instance.reconciler.poke()
      return undefined
    })
  return { ...instance, stop, until, reaches: (state: string) => until(state, () => status()['state'] === state) }
}

test('when the reconciler stops, until another one takes over', async () => {
  const first = start()
  await first.reaches('idle')
  await first.stop()
  expect(status()).toMatchObject({ ...UNCHECKED, reason: 'the reconciler has stopped', clusterId: 'c' })
  await start().reaches('idle')
  expect(status()).toMatchObject({ Available: 'True', settledReplicas: '3' })
})

test('not when a reconciler without the lease stops', async () => {
  await start().reaches('idle')
  const standby = start()
  await standby.until('it has seen the lease', () => standby.reconciler.notReadyReason() === null)
  await standby.stop()
  expect(status()['state']).toBe('idle')
})

test.each(['list pods', 'get statefulsets/insi'])('while the request to %s fails', async (request) => {
  const running = start()
  await running.reaches('idle')
  release.kube.denied.add(request)
  await running.reaches('unchecked')
  expect(status()).toMatchObject(UNCHECKED)
  release.kube.denied.clear()
  await running.reaches('idle')
})

test('while no reconciler can get the lease', async () => {
  release.kube.denied.add('patch leases/insi-reconciler')
  await start().reaches('unchecked')
  expect(status()['reason']).toContain('lease')
})

test('the time of the last check advances, so that it also reveals a reconciler that was killed', async () => {
  let aheadMs = 0
  const running = start({ ...systemClock, nowMs: () => systemClock.nowMs() + aheadMs })
  await running.until('there is a time', () => status()['checkedAt'] !== undefined)
  const firstMs = Date.parse(status()['checkedAt'] ?? '')
  aheadMs = 3_600_000
  await running.until('it advances', () => Date.parse(status()['checkedAt'] ?? '') >= firstMs + aheadMs)
})

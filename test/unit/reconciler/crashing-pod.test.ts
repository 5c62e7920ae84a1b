// A pod that Kubernetes reports as running, although its container keeps crashing.
import { ReconciledRelease } from './reconciled-release.ts'

test('while a pod that should be added does not respond, the status says why, and it does not count as a membership change', async () => {
  const release = await ReconciledRelease.start()
  const { close, metrics, reconciler } = release.begin()
  const run = async (replicas: number, stepCount = 10): Promise<void> => {
    for (let step = 0; step < stepCount; step++) {
      release.step(replicas)
      await reconciler.pass()
    }
  }
  try {
    await run(1)
    release.crashing.add('insi-1')
    await run(2, 6)
    expect(release.kube.data('insi-status')['reason']).toBe('insi-1 is about to join')
    await run(2)
    expect(release.kube.data('insi-status')).toMatchObject({ state: 'waiting', reason: 'no node responds' })
    // InsiReconcilerRunaway fires if this counter grows.
    expect(await metrics.text()).toContain('insi_reconciler_actions_total{action="add",result="failed"} 0')
    release.crashing.clear()
    await run(2)
    expect(release.isSettled() ? 'settled' : release.world.describe()).toBe('settled')
  } finally {
    close()
    await release.stop()
  }
})

// Stops the Kubernetes API server for a while.
import { eventually } from '../../support/eventually.ts'
import { given, kubectl, run } from './cluster-tools.ts'

const BEGIN = given('INSI_KUBE_OUTAGE_BEGIN', 'a shell command that stops the API server')
const END = given('INSI_KUBE_OUTAGE_END', 'a shell command that starts the API server again')

const answers = (): Promise<boolean> =>
  kubectl('get', '--raw', '/readyz', '--request-timeout=2s').then(
    () => true,
    () => false,
  )

/** The outage lasts at least `outageMs`, and until `work` is done. Always starts the API server again. */
export async function duringApiOutage(outageMs: number, work?: () => Promise<unknown>): Promise<void> {
  try {
    await run('bash', ['-c', BEGIN])
    expect(await answers()).toBe(false)
    const endMs = performance.now() + outageMs
    await eventually('the outage has lasted long enough', () => (performance.now() >= endMs ? true : undefined))
    await work?.()
    expect(await answers()).toBe(false)
  } finally {
    await run('bash', ['-c', END])
    await eventually('the API server is back', async () => (await answers()) || undefined)
  }
}

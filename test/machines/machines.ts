// Four machines without zone labels, whose power and network a test can cut.
import { IMAGE, given, kubectl, requireCluster, run } from '../kube/support/cluster-tools.ts'
import type { Release } from '../kube/support/release.ts'
import { waitDeadlineMs } from '../support/deadlines.ts'
import { DEADLINE } from '../kube/support/release.ts'

requireCluster()

const MACHINES = ['m1', 'm2', 'm3', 'm4']
const PROGRAM = given('INSI_KUBE_MACHINE', 'a program that adds machines to the cluster')
const OTHERS = `--selector=kubernetes.io/hostname notin (${MACHINES.join()})`

export const machine = (action: 'on' | 'off' | 'plug' | 'unplug', name: string): Promise<string> =>
  run(PROGRAM, [action, name.slice(1)])

/** Starts those that are off, and keeps pods away from all other machines. */
export async function startMachines(): Promise<void> {
  for (const name of MACHINES) await machine('on', name)
  await run(PROGRAM, ['load', IMAGE])
  await kubectl('uncordon', ...MACHINES)
  await kubectl('cordon', OTHERS)
}

export async function removeMachines(): Promise<void> {
  await run(PROGRAM, ['down'])
  await kubectl('uncordon', OTHERS)
}

/** New pods can only run on this machine during `work`. */
export async function onlyOn(name: string, work: () => Promise<unknown>): Promise<void> {
  const others = MACHINES.filter((other) => other !== name)
  await kubectl('cordon', ...others)
  await work()
  await kubectl('uncordon', ...others)
}

export const replaceDisk = (namespace: string, pod: string): Promise<string> =>
  run('k8s/replace-disk.sh', ['--namespace', namespace, '--timeout', String(waitDeadlineMs() / 1_000), pod])

/** Restarts the Deployments of a release on this machine. */
export async function moveDeployments(release: Release, name: string): Promise<void> {
  await onlyOn(name, async () => {
    await release.kubectl('rollout', 'restart', 'deployment')
    await release.kubectl('rollout', 'status', 'deployment', DEADLINE)
  })
}

// Writes the nodes' CA into the ConfigMaps that the chart has created for applications without a Secret.
import { messageOf } from '../base/errors.ts'
import type { ReconcilerDeps } from './deps.ts'
import { Kube, KubeFailure } from './kube.ts'
import type { EventNote, SecretName } from './kube.ts'
import { hasRoot } from './trusted-root.ts'

export const APPLY_AGAIN = 'Once the namespace exists, run helm upgrade or apply the manifests again'
const KEY = 'ca.crt'
const MISSING = `it or its Role does not exist. ${APPLY_AGAIN}`

/** Resolves with what has failed. One namespace does not hold up the others. */
export async function publishCa(
  deps: ReconcilerDeps,
  configMaps: readonly SecretName[],
  tell: (note: EventNote) => Promise<void>,
): Promise<string[]> {
  const ca = configMaps.length === 0 ? undefined : await deps.readCa()
  // The chart's list changes before the reconciler has been restarted with TLS.
  if (ca === undefined) return []
  const problems: string[] = []
  for (const one of configMaps) {
    const name = `the ConfigMap ${one.namespace}/${one.name}`
    try {
      if (!(await fill(deps, one, ca))) continue
      await tell({ reason: 'CaWritten', note: `wrote ${name}`, isWarning: false })
      const note = `${name} has no root certificate. If your CA is private, add ca.crt to the TLS Secret`
      if (!hasRoot(ca)) await tell({ reason: 'TenantCaUnusable', note, isWarning: true })
    } catch (error) {
      const note = `cannot write ${name}: ${error instanceof KubeFailure && error.isDenied ? MISSING : messageOf(error)}`
      problems.push(note)
      await tell({ reason: 'CaFailed', note, isWarning: true })
    }
  }
  return problems
}

/** Resolves with whether it had another content. */
async function fill({ kube, metrics }: ReconcilerDeps, { name, namespace }: SecretName, ca: string): Promise<boolean> {
  const onWrite = (object: string): void => metrics.count('insi_reconciler_writes_total', { object })
  // A refusal in an application's namespace says nothing about the reconciler's own Role.
  const there = new Kube(kube.config, namespace, { onWrite, onAnswer: () => {} })
  const found = await there.readConfigMap(name)
  if (found === null) throw new Error(MISSING)
  if (found[KEY] === ca) return false
  await there.applyConfigMap(name, { [KEY]: ca })
  return true
}

// Turns the objects of Kubernetes into what the planner needs to know about pods, their machines and their disks. Has no side effects.
import { z } from 'zod'
import type { V1PersistentVolume, V1Pod, V1StatefulSet } from '../kubernetes.ts'
import { ROLLOUT_FAILURES, ordinalOf } from '../snapshot.ts'
import type { Brake, PodView, SetView } from '../snapshot.ts'

/** Set by an operator to prevent all changes. */
const PAUSED_ANNOTATION = 'insi.io/paused'
export const BRAKE_ANNOTATION = 'insi.io/brake'
export const FIELD_MANAGER = 'insi-reconciler'
const MS_PER_SECOND = 1_000
const NODE_CONTAINER = 'insi'
/** Autoscalers also shorten the grace period, but leave more time. */
const HURRIED_SECONDS_MAX = 60
/** Labels that name one machine, such as kubernetes.io/hostname, topology.topolvm.io/node and openebs.io/nodename. */
const MACHINE_LABEL = /\/(hostname|node|nodename|nodeid)$/

const brakeSchema = z.object({
  revision: z.string(),
  partition: z.int().positive(),
  pod: z.string(),
  failure: z.enum(ROLLOUT_FAILURES),
})

export function setView(name: string, set: V1StatefulSet): SetView {
  const labels = Object.entries(set.spec?.selector.matchLabels ?? {})
  return {
    name,
    namespace: set.metadata?.namespace ?? '',
    release: set.metadata?.labels?.['app.kubernetes.io/instance'] ?? name,
    uid: set.metadata?.uid ?? '',
    replicas: set.spec?.replicas ?? 1,
    selector: labels.map(([key, value]) => `${key}=${value}`).join(','),
    firstOrdinal: set.spec?.ordinals?.start ?? 0,
    isDeleting: set.metadata?.deletionTimestamp !== undefined,
    isPaused: set.metadata?.annotations?.[PAUSED_ANNOTATION] === 'true',
    ...rolloutOf(set),
    memoryLimit: settingsOf(set.spec?.template?.spec).memoryLimit,
    storageClass: set.spec?.volumeClaimTemplates?.[0]?.spec?.storageClassName,
  }
}

function rolloutOf({ metadata, spec, status }: V1StatefulSet) {
  return {
    isRolling: status?.currentRevision !== status?.updateRevision,
    revision: status?.updateRevision,
    partition: spec?.updateStrategy?.rollingUpdate?.partition,
    brake: brakeIn(metadata?.annotations?.[BRAKE_ANNOTATION]),
    isStatusBehind: status?.observedGeneration !== metadata?.generation,
    resourceVersion: metadata?.resourceVersion,
    isManaged: (metadata?.managedFields ?? []).some(({ manager }) => manager === FIELD_MANAGER),
  }
}

/** Undefined if the annotation is missing or invalid. */
function brakeIn(annotation = ''): Brake | undefined {
  try {
    return brakeSchema.parse(JSON.parse(annotation))
  } catch {
    return undefined
  }
}

/** Empty for a pod that has the set's labels but does not belong to it. */
export function podView(setName: string, pod: V1Pod): PodView[] {
  const name = pod.metadata?.name ?? ''
  const ordinal = ordinalOf(setName, name)
  const isOurs = pod.metadata?.ownerReferences?.some((owner) => owner.kind === 'StatefulSet' && owner.name === setName)
  if (ordinal === null || isOurs !== true) return []
  const isReady = pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true
  const isRunning = pod.status?.phase === 'Running'
  const isTerminating = pod.metadata?.deletionTimestamp !== undefined
  const revision = pod.metadata?.labels?.['controller-revision-hash']
  const graceSeconds = pod.metadata?.deletionGracePeriodSeconds ?? Infinity
  const isHurried = graceSeconds <= HURRIED_SECONDS_MAX && graceSeconds !== pod.spec?.terminationGracePeriodSeconds
  const container = containerOf(pod.status)
  const isStarting = container?.state?.running !== undefined && !container.started
  const place = {
    uid: pod.metadata?.uid,
    machine: pod.spec?.nodeName,
    address: pod.status?.podIP,
    crash: crashOf(pod),
    ...settingsOf(pod.spec),
    obstacle: obstacleOf(pod),
    trouble: troubleOf(pod),
    hasStarted: container?.started === true,
    ...prospectsOf(pod),
    ...timesOf(pod),
  }
  return [{ name, ordinal, isRunning, isReady, isTerminating, isHurried, isStarting, revision, ...place }]
}

const containerOf = (status: V1Pod['status']) => status?.containerStatuses?.find(({ name }) => name === NODE_CONTAINER)

function settingsOf(spec: V1Pod['spec']): Pick<PodView, 'image' | 'memoryLimit'> {
  const { image, resources } = spec?.containers?.find(({ name }) => name === NODE_CONTAINER) ?? {}
  return { image, memoryLimit: resources?.limits?.['memory'] }
}

function crashOf({ status }: V1Pod): PodView['crash'] {
  const { lastState, state } = containerOf(status) ?? {}
  const {
    exitCode = 0,
    finishedAt,
    message: lastOutput = '',
    reason = '',
  } = state?.terminated ?? lastState?.terminated ?? {}
  // The reason is unknown after a restart of the machine.
  if (exitCode === 0 || reason.endsWith('Unknown')) return undefined
  const isMemory = reason === 'OOMKilled' || /heap out of memory|OOMErrorHandler|ProcessOutOfMemory/.test(lastOutput)
  return { cause: isMemory ? 'memory' : 'other', exitCode, atMs: finishedAt?.getTime() ?? -Infinity }
}

function prospectsOf({ spec, status }: V1Pod): Pick<PodView, 'cordonCount' | 'hasClaim' | 'isEvicted'> {
  const schedulerText = lacks(status, 'PodScheduled')?.message ?? ''
  return {
    hasClaim: (spec?.volumes ?? []).some((one) => one.name === 'data' && one.persistentVolumeClaim !== undefined),
    isEvicted: (status?.conditions ?? []).some((one) => one.type === 'DisruptionTarget' && one.status === 'True'),
    cordonCount: Number(/(\d+) node\(s\) were unschedulable/.exec(schedulerText)?.[1] ?? 0),
  }
}

function timesOf({ metadata, status }: V1Pod): Pick<PodView, 'changedAtMs' | 'deletion'> {
  const { creationTimestamp, deletionGracePeriodSeconds: graceSeconds = 0, deletionTimestamp: end } = metadata ?? {}
  const changes = [creationTimestamp, ...(status?.conditions ?? []).map((one) => one.lastTransitionTime)]
  return {
    changedAtMs: Math.max(...changes.map((time) => time?.getTime() ?? -Infinity)),
    deletion: end && { startedAtMs: end.getTime() - graceSeconds * MS_PER_SECOND, graceSeconds },
  }
}

const lacks = (status: V1Pod['status'], condition: string) =>
  status?.conditions?.find((one) => one.type === condition && one.status === 'False')

function obstacleOf({ spec, status }: V1Pod): string | undefined {
  const unscheduled = lacks(status, 'PodScheduled')
  if (unscheduled !== undefined) return unscheduled.message?.replace(/\.? (no new claims|preemption:).*/, '')
  const waiting = containerOf(status)?.state?.waiting
  if (waiting?.message !== undefined) return waiting.message
  if (lacks(status, 'PodReadyToStartContainers') === undefined) return undefined
  // Only the Events of the pod say which volume it is, and the Role does not allow reading them.
  const secrets = (spec?.volumes ?? []).flatMap(({ projected, secret }) => [
    secret?.secretName ?? [],
    ...(projected?.sources ?? []).map((source) => source.secret?.name ?? []),
  ])
  return `it waits for its image, its volumes or its network. It needs its claims, and the Secrets ${[...new Set(secrets.flat())].join(', ')}`
}

/** The reconciler may not read Nodes by default, so this uses only what Kubernetes writes into the pod. */
function troubleOf({ status }: V1Pod): PodView['trouble'] {
  const condition = (wanted: string) => status?.conditions?.find(({ type }) => type === wanted)
  const { message: schedulerText = '', status: scheduled } = condition('PodScheduled') ?? {}
  if (scheduled === 'False') {
    if (/persistentvolumeclaim "data-\S+ not found/.test(schedulerText)) return 'no_claim'
    if (/unbound .*claims|binding volumes/i.test(schedulerText)) return 'unbound_claim'
    if (/persistentvolumeclaim/i.test(schedulerText)) return undefined
    return /volume('s)? node affinity|volume zone|VolumeBinding|nodeinfo not found/i.test(schedulerText)
      ? 'disk_elsewhere'
      : 'no_room'
  }
  // The controller that notices a silent machine changes only this condition.
  const ready = condition('Ready')
  const isSilent =
    ready?.status === 'False' &&
    condition('ContainersReady')?.status === 'True' &&
    ready.reason !== 'ReadinessGatesNotReady'
  const isTainted = ready?.status !== 'True' && condition('DisruptionTarget')?.reason === 'DeletionByTaintManager'
  if (isSilent || isTainted) return 'unreachable'
  const { lastState, started, state } = containerOf(status) ?? {}
  if (lacks(status, 'PodReadyToStartContainers') && state?.waiting?.message === undefined) return 'no_volume'
  const { reason: waitsFor = '' } = state?.waiting ?? {}
  if (/Image|Registry/.test(waitsFor)) return 'no_image'
  if (waitsFor === 'ContainerCreating') return 'pulling'
  const lastOutput = (state?.terminated ?? lastState?.terminated)?.message ?? ''
  return !started && lastOutput.includes('the data directory belongs to the cluster') ? 'foreign_disk' : undefined
}

/** The only machine that can have this volume. Undefined if there may be others, such as those of a zone. */
export function homeOf({
  spec,
}: V1PersistentVolume): { readonly machine: string; readonly label?: string } | undefined {
  const [term, ...alternatives] = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []
  const rule = term?.matchExpressions?.find(({ key, operator }) => operator === 'In' && MACHINE_LABEL.test(key))
  const field = term?.matchFields?.find(({ key, operator }) => operator === 'In' && key === 'metadata.name')
  const [machine, ...others] = (rule ?? field)?.values ?? []
  if (machine === undefined || alternatives.length > 0 || others.length > 0) return undefined
  return { machine, ...(rule && { label: `${rule.key}=${machine}` }) }
}

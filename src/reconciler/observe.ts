// Reads everything that a pass needs: the StatefulSet, its pods, the ConfigMaps and the cluster. Nothing is cached.
import type { ReconcilerDeps } from './deps.ts'
import { CLUSTER_ID_KEY } from './identity-marker.ts'
import { KubeFailure } from './kube.ts'
import type { ConfigMapData } from './kube.ts'
import { hasJustChanged } from './snapshot.ts'
import type { PodView, Snapshot } from './snapshot.ts'

export const CLUSTER_FILE_KEY = 'cluster.yaml'

export interface Observation {
  readonly snapshot: Snapshot
  /** Null if the chart's ConfigMap does not exist. */
  readonly nodes: ConfigMapData | null
  readonly status: ConfigMapData | null
  readonly identity: ConfigMapData | null
}

/** Rejects with KubeFailure if required information is missing, which rules out any changes. */
export async function observe({ clock, kube, names, raft, replacesLostDisks }: ReconcilerDeps): Promise<Observation> {
  const [set, nodes, status, identity] = await Promise.all([
    kube.readSet(names.set),
    unlessDenied(kube.readConfigMap(names.nodes)),
    unlessDenied(kube.readConfigMap(names.status)),
    kube.readConfigMap(names.identity),
  ])
  const listed = set === null ? [] : await kube.listPods(names.set, set.selector)
  const withDisk = async (pod: PodView): Promise<PodView> =>
    pod.machine === undefined
      ? { ...pod, lostDisk: (await unlessDenied(kube.readLostDisk(pod.name))) ?? undefined }
      : pod
  const pods = replacesLostDisks ? await Promise.all(listed.map(withDisk)) : listed
  const marked = identity?.[CLUSTER_ID_KEY]?.trim() ?? ''
  const takenAtMs = clock.monotonicMs()
  const view = await raft.view(pods)
  const first = view === null ? pods.find(({ ordinal }) => ordinal === 0) : undefined
  const wallTimeMs = clock.nowMs()
  // The last pod has the newest values.
  const stuck = pods
    .toSorted((a, b) => a.ordinal - b.ordinal)
    .findLast((pod) => pod.obstacle && !pod.isTerminating && !hasJustChanged(pod, wallTimeMs))
  const delays = [first && (await raft.delayOf(first)), stuck && `${stuck.name} has not started: ${stuck.obstacle}`]
  const snapshot = {
    takenAtMs,
    wallTimeMs,
    set,
    pods,
    raft: view,
    hasAllFiles: view !== null && pods.some(({ lostDisk }) => lostDisk) && (await raft.hasAllFiles(view, pods)),
    delay: view === null ? delays.filter(Boolean).join('; ') || null : null,
    markedClusterId: marked === '' ? null : marked,
  }
  return { snapshot, nodes, status, identity }
}

/** Membership changes do not need this, so a missing permission must not block them. */
async function unlessDenied<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read
  } catch (error) {
    if (error instanceof KubeFailure && error.isDenied) return null
    throw error
  }
}

// Which pods the StatefulSet controller deletes for a rollout, and how Kubernetes shows a pod that does not work.
import type { PodView } from '../../../src/reconciler/snapshot.ts'

export const CONTROLLERS = ['1.34', '1.37'] as const
export type Controller = (typeof CONTROLLERS)[number]

interface RolledPod {
  readonly isOutdated: boolean
  readonly isTerminating: boolean
  readonly isAvailable: boolean
}

/** `pods` has the wanted pods, by their number. */
export function ordinalsToReplace(controller: Controller, pods: readonly RolledPod[], partition: number): number[] {
  const highestFirst = pods
    .map((pod, ordinal) => ({ ...pod, ordinal }))
    .slice(partition)
    .toReversed()
  if (controller === '1.34') {
    // It ignores pods with lower numbers.
    const next = highestFirst.find(({ isAvailable, isOutdated }) => isOutdated || !isAvailable)
    return next?.isOutdated && !next.isTerminating ? [next.ordinal] : []
  }
  const outdated = highestFirst.filter(({ isOutdated, isTerminating }) => isOutdated && !isTerminating)
  const chosen = pods.every(({ isAvailable }) => isAvailable)
    ? outdated.slice(0, 1)
    : outdated.filter(({ isAvailable }) => !isAvailable)
  return chosen.map(({ ordinal }) => ordinal)
}

export const SYMPTOMS = {
  image: () => ({ trouble: 'no_image', obstacle: 'not found' }),
  crash: (atMs) => ({ isRunning: true, crash: { cause: 'other', exitCode: 1, atMs } }),
  memory: (atMs) => ({ isRunning: true, hasStarted: true, crash: { cause: 'memory', exitCode: 137, atMs } }),
  'missing Secret': () => ({ obstacle: 'secret not found' }),
  'hang before the start': () => ({ isRunning: true, isStarting: true }),
  'hang after the start': () => ({ isRunning: true, hasStarted: true }),
  'no room': () => ({ trouble: 'no_room', obstacle: 'Insufficient memory', machine: undefined }),
} satisfies Record<string, (nowMs: number) => Partial<PodView>>
export type Symptom = keyof typeof SYMPTOMS

// Known bugs that keep a cluster from recovering, to prove that the recovery check finds them.
import { Deadlines } from '../../../src/services/fairness/deadlines.ts'
import { NodeLoad } from '../../../src/services/fairness/node-load.ts'
import { socketInternals } from '../../../src/services/fairness/socket-internals.ts'
import { WorkLines } from '../../../src/services/fairness/work-lines.ts'
import { replaceMethod } from '../replace-method.ts'
import type { Scenario } from './recovery.ts'

interface RecoveryBug {
  readonly name: string
  /** In which the bug shows. */
  readonly scenario: Partial<Scenario>
  /** For a bug that other rules often make up for. Default: 1. */
  readonly seed?: number
  /** Changes the program. Returns a function that reverts the change. */
  readonly activate: () => () => void
}

/** More than any window holds. */
const WINDOW_UNITS = 10_000

export const RECOVERY_BUGS: readonly RecoveryBug[] = [
  {
    name: 'connections are served although their clients have left',
    scenario: { doors: ['http'], trouble: 'a stall of 15 s', work: 'scripts and values', timeoutMs: 5_000 },
    seed: 11,
    activate: () => replaceMethod(socketInternals, 'stateOf', () => () => 'open'),
  },
  {
    name: 'a listener serves all connections in order, although their clients have left',
    scenario: { doors: ['http'], trouble: 'twice the capacity' },
    activate: () => {
      const undos = [
        replaceMethod(socketInternals, 'stateOf', () => () => 'open'),
        replaceMethod(NodeLoad.prototype, 'thrashingAt', () => () => 0),
      ]
      return () => undos.forEach((undo) => undo())
    },
  },
  {
    name: 'a line serves clients that have left first',
    scenario: { bottleneck: 'disks and threads', trouble: 'twice the capacity' },
    activate: () => replaceMethod(Deadlines.prototype, 'isLate', () => () => false),
  },
  {
    name: 'dropped work is tried again outside its window',
    scenario: { bottleneck: 'disks and threads' },
    activate: () =>
      replaceMethod(WorkLines.prototype, 'enter', (enter) => {
        return function retry(this: WorkLines, entityId, kind, units, ...rest) {
          const place = enter.call(this, entityId, kind, units, ...rest)
          return place instanceof Promise ? place.catch(() => enter.call(this, entityId, 'other', units)) : place
        }
      }),
  },
  {
    name: 'a window stays closed after a stall',
    scenario: { syncMs: 40 },
    activate: () =>
      replaceMethod(WorkLines.prototype, 'enter', (enter) => {
        let isClosed = false
        return function oneAtATime(this: WorkLines, entityId, kind, units, ...rest) {
          isClosed ||= rest[0]?.isGone === true
          return enter.call(this, entityId, kind, isClosed ? WINDOW_UNITS : units, ...rest)
        }
      }),
  },
]

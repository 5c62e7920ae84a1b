// Known bugs that keep a cluster from recovering, to prove that the recovery check finds them.
import { socketInternals } from '../../../src/services/admission/connections/socket-internals.ts'
import { Deadlines } from '../../../src/services/admission/deadlines.ts'
import type { Client } from '../../../src/services/admission/deadlines.ts'
import { NodeLoad } from '../../../src/services/admission/node-load.ts'
import { WorkQueues } from '../../../src/services/admission/work-queues.ts'
import { replaceMethod } from '../replace-method.ts'
import type { Scenario } from './recovery.ts'

interface RecoveryBug {
  readonly name: string
  /** In which the bug shows. */
  readonly scenario: Partial<Scenario>
  /** Changes the program. Returns a function that reverts the change. */
  readonly activate: () => () => void
}

/** More than any window holds. */
const WINDOW_UNITS = 10_000

export const RECOVERY_BUGS: readonly RecoveryBug[] = [
  {
    name: 'a listener serves all connections in order, although their clients have left',
    scenario: { trouble: 'twice the capacity', work: 'scripts and values', doors: ['http'] },
    activate: () => {
      const undos = [
        replaceMethod(socketInternals, 'stateOf', () => () => 'open'),
        replaceMethod(NodeLoad.prototype, 'thrashingAt', () => () => 0),
      ]
      return () => undos.forEach((undo) => undo())
    },
  },
  {
    name: 'a queue serves clients that have left first',
    scenario: { bottleneck: 'disks and threads', trouble: 'a stall of 15 s', slowness: 20 },
    activate: () => replaceMethod(Deadlines.prototype, 'isLate', () => () => false),
  },
  {
    name: 'a window stays large although its work ends too late',
    scenario: {
      bottleneck: 'disks and threads',
      trouble: 'twice the capacity',
      work: 'scripts',
      slowness: 20,
      batchMsMax: 100,
    },
    activate: () =>
      replaceMethod(
        Deadlines.prototype,
        'noteEnd',
        () => (load, _work, _startMs, nowMs) => ((load.progressMs = nowMs), false),
      ),
  },
  {
    name: 'dropped work is tried again outside its window',
    scenario: { bottleneck: 'disks and threads' },
    activate: () =>
      replaceMethod(WorkQueues.prototype, 'enter', (enter) => {
        return function retry(this: WorkQueues, tenantId, kind, units, ...rest) {
          const place = enter.call(this, tenantId, kind, units, ...rest)
          return place instanceof Promise ? place.catch(() => enter.call(this, tenantId, 'other', units)) : place
        }
      }),
  },
  {
    name: 'a window stays closed after a stall',
    scenario: { syncMs: 40 },
    activate: () =>
      replaceMethod(WorkQueues.prototype, 'enter', (enter) => {
        const clients = new Set<Client | undefined>()
        let isClosed = false
        return function oneAtATime(this: WorkQueues, tenantId, kind, units, ...rest) {
          isClosed ||= clients
            .add(rest[0])
            .values()
            .some((client) => client?.isGone === true)
          return enter.call(this, tenantId, kind, isClosed ? WINDOW_UNITS : units, ...rest)
        }
      }),
  },
]

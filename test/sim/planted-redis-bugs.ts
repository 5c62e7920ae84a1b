// Known bugs in the executor, large commits, live views and tracking that a test can add to the program, to prove that the simulation finds them.
import type { Node } from '../../src/collections/nodes.ts'
import { OverlayPages } from '../../src/collections/overlay-pages.ts'
import { Executor } from '../../src/executor/executor.ts'
import { Overlay } from '../../src/executor/overlay.ts'
import { Tracker } from '../../src/redis/session/tracker.ts'
import { WorkQueues } from '../../src/services/admission/work-queues.ts'
import { Proposer } from '../../src/services/requests/proposer.ts'
import { KeyWaiters } from '../../src/services/streams/changes/key-waiters.ts'
import { LivePage } from '../../src/services/streams/changes/live-pages.ts'
import { LargeCommits } from '../../src/services/values/large-commits.ts'
import { LockTable } from '../../src/state/tables/lock-table.ts'
import { blockingPops } from './clients/blocking-pops.ts'
import { fleet } from './clients/fleet.ts'
import { followers } from './clients/followers.ts'
import { impatient } from './clients/impatient.ts'
import { largeCommits } from './clients/large-commits.ts'
import { scripts } from './clients/scripts.ts'
import { stringParts } from './clients/string-parts.ts'
import { replaceMethod } from './replace-method.ts'
import type { PlantedBug } from './world/sim-world.ts'

export const PLANTED_REDIS_BUGS: readonly PlantedBug[] = [
  {
    name: 'place in a line never freed',
    seed: 1,
    application: impatient,
    symptom: /all queues are empty/,
    activate: () =>
      replaceMethod(WorkQueues.prototype, 'enter', (enter) => {
        return function enterTwice(this: WorkQueues, tenantId, kind, ...rest) {
          void enter.call(this, tenantId, kind, 1 / 16)
          return enter.call(this, tenantId, kind, ...rest)
        }
      }),
  },
  {
    name: 'repeated job not recognized',
    seed: 213,
    application: scripts,
    symptom: /ran twice|no client has got/,
    activate: () =>
      replaceMethod(Executor.prototype, 'run', (run) => {
        let sequence = 2 ** 40
        return function renumber(this: Executor, request) {
          return run.call(this, { ...request, sequence: (sequence += 1) })
        }
      }),
  },
  {
    name: 'commit names only the first API key of its batch',
    seed: 1,
    application: fleet,
    symptom: /a deleted API key has written/,
    activate: () =>
      replaceMethod(Proposer.prototype, 'submitFor', (submitFor) => {
        return function forFirst(this: Proposer, caller, ...rest) {
          return submitFor.call(this, { ...caller, otherKeyUuids: [] }, ...rest)
        }
      }),
  },
  {
    name: 'early read used although its key has a newer revision',
    seed: 2,
    application: stringParts,
    symptom: /an old value/,
    activate: () =>
      replaceMethod(Overlay.prototype, 'isUnchanged', () => {
        return function ignoreRevision(this: Overlay, { key, space }) {
          return !this.changedKeys(space).some((one) => one.equals(key))
        }
      }),
  },
  {
    name: 'page of a collection used after it has changed',
    seed: 1,
    application: scripts,
    symptom: /wrong collections|internal error/,
    activate: () =>
      replaceMethod(OverlayPages.prototype, 'read', (read) => {
        const known = new Map<string, Node>()
        return function readOnce(this: OverlayPages, id, number, following) {
          const name = `${id.toString('hex')} ${number}`
          const current = read.call(this, id, number, following)
          if (!known.has(name)) known.set(name, current)
          return known.get(name) ?? current
        }
      }),
  },
  {
    name: 'blocked client only woken by its first key',
    seed: 1,
    application: blockingPops,
    symptom: /last checks of blockingPops/,
    activate: () =>
      replaceMethod(KeyWaiters.prototype, 'add', (add) => {
        return function addFirst(this: KeyWaiters, wanted) {
          return add.call(this, { ...wanted, places: wanted.places.slice(0, 1) })
        }
      }),
  },
  {
    name: 'reads ignore the lock of a large commit',
    seed: 6,
    application: largeCommits,
    symptom: /a visible half/,
    activate: () => replaceMethod(LockTable.prototype, 'phaseOf', () => () => 'free'),
  },
  {
    name: 'large commit of an earlier leader not ended',
    seed: 3,
    application: largeCommits,
    symptom: /not within/,
    activate: () => replaceMethod(LargeCommits.prototype, 'start', () => () => {}),
  },
  {
    name: 'large flush leaves keys',
    seed: 3,
    application: largeCommits,
    symptom: /half of flushed/,
    activate: () => replaceMethod(LargeCommits.prototype, 'stageRemovals', () => async () => 0),
  },
  {
    name: 'part of a large commit applied twice',
    seed: 3,
    application: largeCommits,
    symptom: /applied twice|notice is missing or repeated/,
    activate: () =>
      replaceMethod(LargeCommits.prototype, 'stage', (stage) => {
        return function repeatLast(this: LargeCommits, commit, all, reply) {
          for (const one of all) Object.assign(one, { parts: [...one.parts, ...one.parts.slice(-1)] })
          return stage.call(this, commit, all, reply)
        }
      }),
  },
  {
    name: 'live view not read again when its page has room',
    seed: 1,
    application: followers,
    symptom: /a page.* is stale at rest/,
    activate: () =>
      replaceMethod(LivePage.prototype, 'hasRoomFor', (hasRoomFor) => {
        return function forgetSkip(this: LivePage, ...args) {
          const hasRoom = hasRoomFor.apply(this, args)
          this.hasSkipped = false
          return hasRoom
        }
      }),
  },
  {
    name: 'gap in a followed stream not reported',
    seed: 1,
    application: followers,
    symptom: /without a gap/,
    activate: () =>
      replaceMethod(LivePage.prototype, 'deliver', (deliver) => {
        return function hideGap(this: LivePage, follower, result, frames) {
          const json = Buffer.from(String(result.json).replace('"gap":true', '"gap":false'))
          deliver.call(this, follower, { ...result, json }, frames)
        }
      }),
  },
  {
    name: 'tracked key only invalidated once',
    seed: 1,
    application: followers,
    symptom: /TRACKING is stale at rest/,
    activate: () =>
      replaceMethod(Tracker.prototype, 'invalidate', (invalidate) => {
        const told = new Map<Tracker, Set<string>>()
        return function invalidateOnce(this: Tracker, name) {
          const names = told.get(this) ?? new Set()
          if (!names.has(name)) invalidate.call(this, name)
          told.set(this, names.add(name))
        }
      }),
  },
]

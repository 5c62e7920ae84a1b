// Known bugs in the cache that a test can add to the program, to prove that the simulation finds them.
import { CacheMachine } from '../../src/cache/cache-machine.ts'
import { dropHold } from '../../src/cache/mixed/finish-hold.ts'
import { MixedCommands } from '../../src/cache/mixed/mixed-commands.ts'
import { GrantedLeases, ReadLease } from '../../src/cache/replication/leases.ts'
import { UseOrder } from '../../src/cache/use-order.ts'
import { WatchService } from '../../src/services/streams/changes/watches.ts'
import { cacheEntries } from './clients/cache-entries.ts'
import { evictions } from './clients/evictions.ts'
import { replaceMethod } from './replace-method.ts'
import type { PlantedBug } from './world/sim-world.ts'

export const PLANTED_CACHE_BUGS: readonly PlantedBug[] = [
  {
    name: 'read after the lease has ended',
    seed: 21,
    application: cacheEntries,
    symptom: /an old value|has a lease outside/,
    activate: () =>
      replaceMethod(ReadLease.prototype, 'isHeld', (isHeld) => {
        const scopes = new WeakMap<ReadLease, string>()
        return function isHeldForever(this: ReadLease, scope) {
          if (isHeld.call(this, scope)) scopes.set(this, scope)
          return scopes.get(this) === scope
        }
      }),
  },
  {
    name: 'acknowledgment before the lease has ended',
    seed: 10,
    application: cacheEntries,
    symptom: /an old value|has a lease outside/,
    activate: () => {
      // Without the record of the grant, the primary's own assertion does not find it first.
      const removals = [
        replaceMethod(GrantedLeases.prototype, 'grant', () => () => {}),
        replaceMethod(GrantedLeases.prototype, 'leftMs', () => () => 0),
      ]
      return () => removals.forEach((remove) => remove())
    },
  },
  {
    name: 'mixed write of an earlier primary not finished',
    seed: 14,
    application: cacheEntries,
    symptom: /mixed .* an old value/,
    activate: () =>
      replaceMethod(MixedCommands.prototype, 'resumeAll', () => async (primary, ids) => {
        for (const id of ids) await dropHold(primary, Buffer.from(id, 'latin1'))
      }),
  },
  {
    name: 'read of a held entry',
    seed: 3,
    application: cacheEntries,
    symptom: /mixed .* an old value/,
    activate: () => replaceMethod(CacheMachine.prototype, 'isHeld', () => () => false),
  },
  {
    name: 'oldest entry not evicted',
    seed: 1,
    application: evictions,
    symptom: /evicted before/,
    activate: () =>
      replaceMethod(UseOrder.prototype, 'oldest', (oldest) => {
        let first: string | undefined
        return function keepFirst(this: UseOrder, tenantId, kept) {
          first ??= oldest.call(this, tenantId, kept)
          return oldest.call(this, tenantId, new Set([...kept, first ?? '']))
        }
      }),
  },
  {
    name: 'watchers not told about evictions',
    seed: 1,
    application: evictions,
    symptom: /a watcher has heard/,
    activate: () =>
      replaceMethod(WatchService.prototype, 'onApplied', (onApplied) => {
        return function leaveOut(this: WatchService, changes) {
          onApplied.call(
            this,
            changes.filter((one) => one.type !== 'write' || one.space !== 'cache' || one.value !== null),
          )
        }
      }),
  },
]

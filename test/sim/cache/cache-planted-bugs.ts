// Bugs in the cache that its simulation must find. Each function plants one, and returns a function that removes it.
import { dropHold } from '../../../src/cache/mixed/finish-hold.ts'
import { MixedCommands } from '../../../src/cache/mixed/mixed-commands.ts'
import { CacheMachine } from '../../../src/cache/cache-machine.ts'
import { GrantedLeases, ReadLease } from '../../../src/cache/replication/leases.ts'
import { replaceMethod } from '../replace-method.ts'

export const CACHE_BUGS: Readonly<Record<string, () => () => void>> = {
  'a read after the lease has ended': () => {
    const scopes = new WeakMap<ReadLease, string>()
    return replaceMethod(ReadLease.prototype, 'isHeld', (original) => {
      return function isHeldForever(this: ReadLease, scope) {
        if (original.call(this, scope)) scopes.set(this, scope)
        return scopes.get(this) === scope
      }
    })
  },
  'an acknowledgment before the lease has ended': () => {
    // Without the record of the grant, the primary's own assertion does not find it first.
    const removals = [
      replaceMethod(GrantedLeases.prototype, 'grant', () => () => {}),
      replaceMethod(GrantedLeases.prototype, 'leftMs', () => () => 0),
    ]
    return () => removals.forEach((remove) => remove())
  },
  'a mixed write that is not finished': () =>
    replaceMethod(MixedCommands.prototype, 'resumeAll', () => async (leader, ids) => {
      for (const id of ids) await dropHold(leader, Buffer.from(id, 'latin1'))
    }),
  'a read of an entry that is held': () => replaceMethod(CacheMachine.prototype, 'isHeld', () => () => false),
}

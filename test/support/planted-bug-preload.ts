// Preloaded into a node that runs from source: plants the bug that the query of this module's URL names. fwit-t passes it on to its nodes:
//
//   node --import "$PWD/test/support/planted-bug-preload.ts?no-lease" src/bin/fwit-t.ts --chaos
import { must } from '../../src/base/assert.ts'
import { delay, systemClock } from '../../src/base/clock.ts'
import { CacheGroup } from '../../src/cache/cache-group.ts'
import { CacheMachine } from '../../src/cache/cache-machine.ts'
import { ReadLease } from '../../src/cache/replication/leases.ts'
import { CachePrimary } from '../../src/cache/replication/primary.ts'
import type { Caller } from '../../src/services/requests/caller.ts'
import { ReadGate } from '../../src/services/requests/read-gate.ts'
import { TransactionService } from '../../src/services/values/transactions.ts'
import { decodeCommand } from '../../src/state/commands/command-codec.ts'
import { replaceMethod } from '../sim/replace-method.ts'

const HALF_DONE_MS = 100

const BUGS: Readonly<Record<string, () => void>> = {
  'no-checks': () => answerRedisFromCopy(() => true),
  'no-lease': () =>
    answerRedisFromCopy((group, { tenantId }, keys) => {
      const restore = replaceMethod(ReadLease.prototype, 'isHeld', () => () => true)
      const isCurrent = group.isCurrent(tenantId, keys)
      restore()
      return isCurrent
    }),
  'no-holds': () => {
    replaceMethod(CacheMachine.prototype, 'isHeld', () => () => false)
    replaceMethod(CacheMachine.prototype, 'holdsOn', () => () => [])
    prolongHolds()
  },
}

/** Not a bug in itself. Without it, a read only meets a half-done write by luck. */
function prolongHolds(): void {
  replaceMethod(CachePrimary.prototype, 'propose', (original) => {
    return async function propose(this: CachePrimary, command, options) {
      if (decodeCommand(command)?.type === 'hold.end') await delay(systemClock, HALF_DONE_MS)
      return original.call(this, command, options)
    }
  })
}

/** Followers answer Redis reads of the cache from their copy at once if `mayAnswer` says so. HTTP is not affected. */
function answerRedisFromCopy(
  mayAnswer: (group: CacheGroup, caller: Caller, keys: readonly Uint8Array[]) => boolean,
): void {
  const groups: CacheGroup[] = []
  const redisCallers = new WeakSet<Caller>()
  replaceMethod(CacheGroup.prototype, 'start', (original) => {
    return function start(this: CacheGroup) {
      groups.push(this)
      original.call(this)
    }
  })
  // Only the Redis protocol uses this method.
  replaceMethod(TransactionService.prototype, 'read', (original) => {
    return function read(this: TransactionService, caller, ...rest) {
      const marked = { ...caller }
      redisCallers.add(marked)
      return original.bind(this)(marked, ...rest)
    }
  })
  replaceMethod(ReadGate.prototype, 'read', (original) => {
    return async function read(this: ReadGate, caller, consistency, spaces, work, keys, series) {
      const [group] = groups
      const isAffected = redisCallers.has(caller) && !spaces.includes('value') && group?.isLeading === false
      if (isAffected && mayAnswer(group, caller, keys ?? [])) return work(group.reader)
      return original.bind(this)(caller, consistency, spaces, work, keys, series)
    }
  })
}

must(BUGS[new URL(import.meta.url).search.slice(1)], 'the name of a bug')()

// Known bugs in commands and services that a test can add to the program, to prove that the simulation finds them.
import type { Clock } from '../../src/base/clock.ts'
import type { Entry } from '../../src/raft/types.ts'
import { AuthorizationLease, Revocations } from '../../src/services/access/revocations.ts'
import { WatchService } from '../../src/services/streams/changes/watches.ts'
import type { WatchReservation } from '../../src/services/streams/changes/watches.ts'
import { EventHub } from '../../src/services/streams/events/hub.ts'
import type { EventSink } from '../../src/services/streams/events/subscriber.ts'
import { SubscriptionSlots } from '../../src/services/streams/events/subscription-slots.ts'
import { decodeCommand, encodeCommand } from '../../src/state/commands/command-codec.ts'
import { PendingWrites } from '../../src/state/pending-writes.ts'
import { StateMachine } from '../../src/state/state-machine.ts'
import { StateReader } from '../../src/state/state-reader.ts'
import { TenantTable } from '../../src/state/tables/tenant-table.ts'
import { UsageTable } from '../../src/state/tables/usage.ts'
import { PREFIXES, prefixRange } from '../../src/storage/keyspace.ts'
import { replaceMethod } from './replace-method.ts'
import type { PlantedBug } from './world/sim-world.ts'

const RESULTS_MAX = 10_000

/** Each node uses its own clock when it applies a command, instead of the time in the command. */
const EXPIRY_BY_LOCAL_CLOCK: PlantedBug = {
  name: 'expiration based on the local clock',
  seed: 2,
  seen: (entries, clock) => entries.map((entry) => restamped(entry, clock)),
}

function restamped(entry: Entry, clock: Clock): Entry {
  const command = entry.kind === 'command' ? decodeCommand(entry.data) : undefined
  return command === undefined ? entry : { ...entry, data: encodeCommand({ ...command, timeMs: clock.nowMs() }) }
}

const TXN_APPLIED_PARTLY: PlantedBug = {
  name: 'txn applied partially',
  seed: 4,
  activate: () =>
    replaceMethod(PendingWrites.prototype, 'rollback', () => {
      return function keepInstead(this: PendingWrites) {
        this.keep()
      }
    }),
}

/** The results of requests with an idempotency key do not survive a restart, so that repeated requests are applied again. */
const RESULTS_FORGOTTEN: PlantedBug = {
  name: 'results of requests forgotten on restart',
  seed: 3,
  activate: () =>
    replaceMethod(StateMachine as Pick<typeof StateMachine, 'open'>, 'open', (original) => {
      return async function openWithoutResults(stores) {
        const store = stores.current()
        const iterator = store.iterate({ ...prefixRange(PREFIXES.result), keysOnly: true })
        const entries = await iterator.next(RESULTS_MAX)
        await iterator.close()
        await store.batch(
          entries.map(({ key }) => ({ type: 'del', key })),
          { sync: true },
        )
        return original.call(StateMachine, stores)
      }
    }),
}

const USAGE_NOT_GIVEN_BACK: PlantedBug = {
  name: 'usage not reduced after a delete',
  seed: 3,
  activate: () =>
    replaceMethod(UsageTable.prototype, 'charge', (original) => {
      return function chargeOnly(this: UsageTable, tx, tenantId, space, deltaBytes) {
        if (deltaBytes > 0) original.call(this, tx, tenantId, space, deltaBytes)
      }
    }),
}

const KEY_LEFT_BEHIND: PlantedBug = {
  name: 'API key of a deleted entity not deleted',
  seed: 3,
  activate: () => replaceMethod(TenantTable.prototype, 'deleteKey', () => () => undefined),
}

/** A watcher that reconnects does not receive the first change that it missed. */
const WATCH_SKIPS_ON_RESUME: PlantedBug = {
  name: 'watch skips a change when it resumes',
  seed: 3,
  activate: () =>
    replaceMethod(WatchService.prototype, 'admit', (original) => {
      return async function admitAndSkip(this: WatchService, caller, request) {
        const reservation = await original.call(this, caller, request)
        return request.since === null
          ? reservation
          : { ...reservation, attach: (sink) => attachAndSkip(reservation, sink) }
      }
    }),
}

function attachAndSkip(reservation: WatchReservation, sink: EventSink): ReturnType<WatchReservation['attach']> {
  let [frameCount, isAttached] = [0, false]
  const skipping: EventSink = {
    send: (frame, onSent) => {
      frameCount += 1
      if (frameCount !== 2 || isAttached) sink.send(frame, onSent)
    },
    close: (end) => sink.close(end),
  }
  const watcher = reservation.attach(skipping)
  isAttached = true
  return watcher
}

const GAP_NOT_ANNOUNCED: PlantedBug = {
  name: 'missed events not reported',
  seed: 60,
  activate: () =>
    replaceMethod(EventHub.prototype, 'attach', (original) => {
      return function attachWithoutGaps(this: EventHub, request, sink) {
        return original.call(this, request, {
          send: (frame, onSent) => {
            if (frame.eventId !== null) sink.send(frame, onSent)
          },
          close: (end) => sink.close(end),
        })
      }
    }),
}

const STREAM_OUTLIVES_KEY: PlantedBug = {
  name: 'subscriber stays connected after its API key is deleted',
  seed: 235,
  activate: () =>
    replaceMethod(EventHub.prototype, 'onApplied', (original) => {
      return function passOver(this: EventHub, changes) {
        original.call(
          this,
          changes.filter(({ type }) => type !== 'key-deleted'),
        )
      }
    }),
}

/** After a restart, the slots of the previous process are not released. */
const SLOT_COUNTED_TWICE: PlantedBug = {
  name: 'slot counted twice after a restart',
  seed: 5,
  activate: () => {
    const undo = replaceMethod(SubscriptionSlots.prototype, 'start', () => () => undefined)
    const undoToo = replaceMethod(StateReader.prototype, 'membersWithSubscribers', () => () => [])
    return () => {
      undo()
      undoToo()
    }
  },
}

const DELETION_NOT_WAITED_FOR: PlantedBug = {
  name: 'deletion of an API key acknowledged before every node rejects the key',
  seed: 1,
  activate: () => replaceMethod(Revocations.prototype, 'settle', () => () => Promise.resolve()),
}

/** A node that once had an authorization lease keeps it forever. */
const LEASE_NEVER_ENDS: PlantedBug = {
  name: 'authorization lease that never expires',
  seed: 26,
  activate: () =>
    replaceMethod(AuthorizationLease.prototype, 'isHeld', (original) => {
      const sure = new WeakSet<AuthorizationLease>()
      return function remember(this: AuthorizationLease) {
        if (original.call(this)) sure.add(this)
        return sure.has(this)
      }
    }),
}

export const PLANTED_SERVICE_BUGS: readonly PlantedBug[] = [
  EXPIRY_BY_LOCAL_CLOCK,
  TXN_APPLIED_PARTLY,
  RESULTS_FORGOTTEN,
  USAGE_NOT_GIVEN_BACK,
  KEY_LEFT_BEHIND,
  WATCH_SKIPS_ON_RESUME,
  GAP_NOT_ANNOUNCED,
  STREAM_OUTLIVES_KEY,
  SLOT_COUNTED_TWICE,
  DELETION_NOT_WAITED_FOR,
  LEASE_NEVER_ENDS,
]

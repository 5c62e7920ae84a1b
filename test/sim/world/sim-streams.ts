// All subscribers and watchers of a run. Checks what they received, and the subscriber slots.
import { findStreamAnomaly } from '../../../src/check/stream-order.ts'
import type { TenantId } from '../../../src/state/commands/commands.ts'
import type { CommittedHistory } from '../checks/committed-history.ts'
import { byText } from '../model/model-tenant.ts'
import type { SimClock } from './sim-clock.ts'
import type { SimNode } from './sim-node.ts'
import type { SimRandom } from './sim-random.ts'
import { SimStream } from './sim-stream.ts'
import type { SimTrace } from './sim-trace.ts'
import { expectedOf, inClusterTime } from '../checks/expected-stream.ts'
import type { Interest } from '../checks/expected-stream.ts'
import { TOPICS } from '../workload-operations.ts'
import type { Workload } from '../workload.ts'

const SUBSCRIBERS_MAX = 4
const WATCHERS_MAX = 5
/** Topics and patterns to subscribe to, each with the topics that it matches. */
const SUBJECTS: readonly (readonly [topic: string, topics: readonly string[]])[] = [
  ['t.a', ['t.a']],
  ['u', ['u']],
  ['t.*', ['t.a', 't.b']],
  ['>', TOPICS],
]

export class SimStreams {
  readonly streams: SimStream[] = []
  readonly #world: { clock: SimClock; trace: SimTrace }
  readonly #nodes: readonly SimNode[]
  readonly #workload: Workload
  readonly #random: SimRandom
  #isSettling = false

  constructor(
    world: { clock: SimClock; trace: SimTrace },
    nodes: readonly SimNode[],
    workload: Workload,
    random: SimRandom,
  ) {
    this.#world = world
    this.#nodes = nodes
    this.#workload = workload
    this.#random = random
  }

  start(): void {
    for (let count = this.#random.between(1, SUBSCRIBERS_MAX); count > 0; count--) void this.#live('events')
    for (let count = this.#random.between(2, WATCHERS_MAX); count > 0; count--) void this.#live('writes')
  }

  /** From now on, streams do not disconnect by themselves. */
  settle(): void {
    this.#isSettling = true
    for (const stream of this.streams) stream.settle()
  }

  /** Checks that streams have caught up, slots are counted correctly, and deleted tenants are gone. Returns the first problem, or null. */
  unrest(history: CommittedHistory): string | null {
    for (const stream of this.streams) {
      const isGone = !isKnown(stream, history)
      if (isGone && stream.memberId !== null) return `${stream.name} is still connected, though its key is gone`
      // An expired key is deleted a little later.
      if (stream.isRevoked && !isGone) return `${stream.name} was refused, but its key exists`
      if (isGone || stream.isRetired || stream.refusal === 'SUBSCRIBER_LIMIT_EXCEEDED') continue
      if (stream.memberId === null) return `${stream.name} is not connected: ${stream.refusal ?? 'not tried'}`
      const missing = expectedOf(stream.interest, history, stream.position).at(-1)
      if (missing !== undefined) return `${stream.name} did not receive ${missing.json}`
    }
    for (const { tenantId, profile, slots } of history.model.tenants.values()) {
      if (profile.status === 'deleting') return `deleted entity ${tenantId} still exists`
      const counted = [...slots].map(([memberId, count]) => `${memberId} ${count}`).sort(byText)
      const held = this.#held(tenantId)
      if (counted.join() !== held.join()) return `the slots of ${tenantId} are ${counted.join()} and not ${held.join()}`
    }
    return null
  }

  /** Returns the slots that the subscribers of a tenant actually use, by member. */
  #held(tenantId: TenantId): string[] {
    const held = new Map<string, number>()
    for (const { interest, memberId } of this.streams) {
      if (interest.type !== 'events' || interest.tenantId !== tenantId || memberId === null) continue
      held.set(memberId, (held.get(memberId) ?? 0) + 1)
    }
    return [...held].map(([memberId, count]) => `${memberId} ${count}`).sort(byText)
  }

  findAnomaly(history: CommittedHistory): string | null {
    for (const stream of this.streams) {
      const expected = expectedOf(stream.interest, history)
      const received = stream.received.map((one) => inClusterTime(one, expected, history))
      const anomaly = findStreamAnomaly(received, expected)
      if (anomaly !== null) return `${stream.name}: ${anomaly}`
    }
    return null
  }

  async #live(type: Interest['type']): Promise<void> {
    for (;;) {
      const stream = this.#make(type)
      this.streams.push(stream)
      if (this.#isSettling) stream.settle()
      await stream.live(this.#nodes)
    }
  }

  #make(type: Interest['type']): SimStream {
    const caller = this.#workload.caller()
    const { tenantId, scope } = caller
    if (type === 'events') {
      const [topic, topics] = this.#random.pick(SUBJECTS)
      return new SimStream(this.#world, this.#random.fork(), {
        caller,
        topic,
        interest: { type, tenantId, scope, topics },
      })
    }
    const topic = this.#random.pick(['', '', 'p/', 'a'])
    return new SimStream(this.#world, this.#random.fork(), {
      caller,
      topic,
      interest: { type, tenantId, space: 'value', prefix: topic },
    })
  }
}

function isKnown({ caller }: SimStream, { model }: CommittedHistory): boolean {
  if (caller.kind === 'root') return true
  return model.keys.get(caller.presentedKeyUuid) !== undefined && model.tenants.get(caller.tenantId)?.isActive === true
}

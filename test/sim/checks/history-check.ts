// Checks that all operations of the clients are linearizable. The committed log defines a total order of all writes. Every response must
// be what a sequential store returns at that position, and the order must agree with real time.
import { must } from '../../../src/base/assert.ts'
import { RealTimeOrder } from '../../../src/check/real-time-order.ts'
import type { Floor } from '../../../src/check/real-time-order.ts'
import type { LogIndex } from '../../../src/raft/types.ts'
import type { CommittedHistory } from './committed-history.ts'
import type { Operation } from '../world/sim-clients.ts'
import { expectedText } from '../world/sim-reads.ts'
import { stableText } from '../stable-text.ts'

/** Longer responses are truncated in reports. */
const SHOWN_CHARS_MAX = 300

/** Returns the first error, or null. */
export function findAnomaly(all: readonly Operation[], history: CommittedHistory): string | null {
  // The log does not order the writes to the cache. The clients in test/sim/clients check those.
  const operations = all.filter(({ bytes, work }) => work.type === 'read' || bytes !== null)
  const ranks = new Map<Operation, LogIndex>()
  for (const operation of operations) {
    const anomaly =
      operation.work.type === 'write' ? checkWrite(operation, history, ranks) : checkRead(operation, history, ranks)
    if (anomaly !== null) return `${describe(operation)}: ${anomaly}`
  }
  return checkRealTime(operations, ranks)
}

function checkWrite(operation: Operation, history: CommittedHistory, ranks: Map<Operation, LogIndex>): string | null {
  const indexes = history.indexesOf(must(operation.bytes, 'a write has a command'))
  if (indexes.length > 1) return `was applied ${indexes.length} times, at ${indexes.join(', ')}`
  const [index] = indexes
  if (operation.outcome === 'not_applied' && index !== undefined) return `was rejected, but applied at ${index}`
  if (operation.outcome !== 'ok') return null
  if (index === undefined) return 'was acknowledged, but is not in the log'
  ranks.set(operation, index)
  return difference(stableText(operation.result), stableText(history.at(index).result))
}

function checkRead(operation: Operation, history: CommittedHistory, ranks: Map<Operation, LogIndex>): string | null {
  const { work, outcome, observed } = operation
  if (outcome !== 'ok' || work.type !== 'read') return null
  const observation = must(observed, 'a successful read has an observation')
  ranks.set(operation, observation.asOf)
  for (let index = observation.asOf + 1; index <= observation.through; index++) {
    if (observation.text === expectedText(history, work.request, observation, index)) return null
  }
  return difference(observation.text, expectedText(history, work.request, observation))
}

function difference(actual: string, expected: string): string | null {
  if (actual === expected) return null
  return `returned ${shown(actual)}, but a sequential store returns ${shown(expected)}`
}

function shown(text: string): string {
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text
}

/** Replays the starts and ends of all completed operations in order. */
function checkRealTime(operations: readonly Operation[], ranks: ReadonlyMap<Operation, LogIndex>): string | null {
  const order = new RealTimeOrder<Operation>()
  const floors = new Map<Operation, Floor<Operation>>()
  const moments = operations
    .filter((operation) => operation.outcome === 'ok')
    .flatMap((operation) => [
      { at: operation.startedAt, operation, isStart: true },
      { at: operation.endedAt, operation, isStart: false },
    ])
  for (const { isStart, operation } of moments.sort((one, other) => one.at - other.at)) {
    if (isStart) {
      floors.set(operation, order.floor)
      continue
    }
    const index = must(ranks.get(operation), 'a completed operation has an index')
    const floor = must(floors.get(operation), 'an operation starts before it ends')
    if (!order.end(operation, index, { floor, isWrite: operation.work.type === 'write' })) {
      const earlier = floor.by === null ? '' : ` (${describe(floor.by)})`
      return `${describe(operation)}: has index ${index}, but an operation with index ${floor.rank}${earlier} ended before it started`
    }
  }
  return null
}

function describe({ work, client, nodeId }: Operation): string {
  return `${work.name} by client ${client} at ${nodeId}`
}

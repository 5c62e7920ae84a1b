// Creates operations for the tests of the checkers.
import type { RecordedOperation } from '../../../src/stress/guarantees.ts'

let lastId = 0

/** `atMs`: when it starts. */
export function operation(name = 'operation', atMs = 0): RecordedOperation {
  return { id: ++lastId, name, startedMs: atMs, endedMs: null, node: null, outcome: '' }
}

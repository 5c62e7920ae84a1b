// Log entries for tests.
import type { Entry, LogIndex, Term } from '../../../../src/raft/types.ts'

/** A command whose data is unique to its index and term. */
export function entryOf(index: LogIndex, term: Term, sizeBytes = 40): Entry & { readonly data: Buffer } {
  return { index, term, kind: 'command', data: Buffer.alloc(sizeBytes, `${index}.${term};`) }
}

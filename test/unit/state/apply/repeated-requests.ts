// Generates requests with idempotency keys, and checks what the state remembers about them.
import * as fc from 'fast-check'
import { IDEMPOTENCY_WINDOW_MS } from '../../../../src/contract/limits.ts'
import type { DirectCommand, OnceCommand } from '../../../../src/state/commands/commands.ts'
import { ResultMemoryTable, sizeOfResult } from '../../../../src/state/tables/result-table.ts'
import { PREFIXES, tenantIdOfKey } from '../../../../src/storage/keyspace.ts'
import type { StoreEntry } from '../../../../src/storage/ordered-store.ts'
import { decodeRecord } from '../../../../src/storage/record.ts'
import { once } from '../state-fixtures.ts'

/** When a run starts. The first keys have already expired by then, and others expire in the course of the run. */
export const START_MS = IDEMPOTENCY_WINDOW_MS + 1000

/** There are only a few keys, so that most requests are repeated, some of them with different content. */
export const repeatedRequest = (command: fc.Arbitrary<DirectCommand>): fc.Arbitrary<OnceCommand> =>
  fc
    .record({ command, age: fc.nat({ max: 20 }), fingerprint: fc.constantFrom('a', 'a', 'a', 'b') })
    .map(({ age, command: one, fingerprint }) => once(one, { createdAtMs: 900 + 50 * age, fingerprint }))

/** Compares the recorded size of the remembered results of each tenant with a recount. */
export function expectResultSizes(content: readonly StoreEntry[]): void {
  const rows = new ResultMemoryTable()
  const sizes = new Map<number, number>()
  for (const { key, value } of content) {
    if (key[0] === PREFIXES.resultMemory) rows.load(key, value)
    if (key[0] !== PREFIXES.result) continue
    const tenantId = tenantIdOfKey(key)
    sizes.set(tenantId, (sizes.get(tenantId) ?? 0) + sizeOfResult(decodeRecord(key, value).payload))
  }
  for (const tenantId of new Set([...rows.tenantIds(), ...sizes.keys()])) {
    expect([tenantId, rows.get(tenantId).sizeBytes]).toEqual([tenantId, sizes.get(tenantId) ?? 0])
  }
}

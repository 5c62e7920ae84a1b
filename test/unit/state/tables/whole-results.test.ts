// A mixed write that is sent again after a failover needs its whole result.
import type { OnceCommand } from '../../../../src/state/commands/commands.ts'
import { WholeResults } from '../../../../src/state/tables/whole-results.ts'

test('the tenant with the most bytes loses its oldest results, and the others keep theirs', () => {
  const results = new WholeResults()
  const note = (tenantId: number, id: number, value: Buffer, timeMs = 0) => {
    const idempotencyKey = Buffer.alloc(16, id)
    idempotencyKey.writeUIntBE(timeMs, 0, 6)
    const command = { type: 'batch', commands: [{ type: 'kv.update' }] }
    const once = { type: 'once', tenantId, idempotencyKey, fingerprint: Buffer.alloc(1), command }
    void results.note(once as unknown as OnceCommand, { ok: true, revision: id, value })
    return () => results.get(tenantId, idempotencyKey) !== undefined
  }
  const isSmallKept = note(1, 0, Buffer.alloc(10))
  const large = Buffer.alloc(1024 * 1024)
  const checks = Array.from({ length: 40 }, (_, id) => note(2, id, large))
  expect(isSmallKept()).toBe(true)
  const areKept = checks.map((isKept) => isKept())
  expect(areKept.slice(-8)).not.toContain(false)
  expect(areKept.slice(0, -16)).not.toContain(true)
  // Otherwise, idle tenants would fill the table over time.
  for (let id = 0; id < 8; id += 1) note(2, id, large, 3_600_000)
  expect(isSmallKept()).toBe(false)
})

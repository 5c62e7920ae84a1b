// Random commands for keys.
import * as fc from 'fast-check'
import { ANY_UPLOAD } from '../../../../src/contract/grant.ts'
import type { DescribedCommand } from '../../../../src/state/commands/command-kinds.ts'

interface Parts {
  readonly timeMs: fc.Arbitrary<number>
  readonly tenantId: fc.Arbitrary<number>
  readonly keyUuid: fc.Arbitrary<string>
}

export function keyCommands({ timeMs, tenantId, keyUuid }: Parts): fc.Arbitrary<DescribedCommand> {
  const tokenDigest = fc.constant(Buffer.alloc(32, 9))
  const grant = fc.constantFrom(null, {
    rules: [
      {
        permissions: ['read'] as const,
        spaces: ['value', 'blob'] as const,
        keyPrefixes: ['a'],
        topics: null,
        ...ANY_UPLOAD,
      },
    ],
    requestsPerSecond: 7,
  })
  const durationMs = fc.constantFrom(0, 10)
  const target = { timeMs, tenantId, keyUuid }
  const type = <const Type extends string>(name: Type): fc.Arbitrary<Type> => fc.constant(name)
  const name = fc.constant('key')
  const check = fc.constantFrom(undefined, 'quota', 'quota-and-name', 'none')
  const sessionId = fc.constantFrom(1, 2, 3).map((byte) => Buffer.alloc(16, byte))
  return fc.oneof(
    fc.record({ type: type('key.create'), ...target, tokenDigest, name, grant, ttlMs: durationMs, check }),
    fc.record({ type: type('key.rotate'), ...target, newKeyUuid: keyUuid, tokenDigest, overlapMs: durationMs, check }),
    fc.record({ type: type('key.delete'), ...target }),
    fc.record({ type: type('keys.used'), timeMs, keyUuids: fc.array(keyUuid) }),
    fc.record({ type: type('session.end'), timeMs, tenantId, sessionId }),
  )
}

// Changes whether a tenant refuses tokens that allow too much by mistake.
import { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { CommandOf, EntityId } from '../../state/commands/commands.ts'
import type { Parts } from '../core/parts.ts'

const DURING_UPGRADE =
  'Strict tokens are still off, because they would prevent a rollback. Try again a day after all nodes were upgraded, or confirm the upgrade with keepFormatsOf: none'

/**
 * Applications do this whenever they start. Without a change, it writes nothing, so a rollback stays possible. Call this after a read barrier.
 * Resolves with whether it has changed anything.
 */
export async function setStrictTokens(
  { clock, reader }: Parts<'clock' | 'reader'>,
  { entityId }: { readonly entityId: EntityId },
  hasStrictTokens: boolean | null | undefined,
  apply: (command: CommandOf<'settings.tokens'>) => Promise<unknown>,
): Promise<boolean> {
  if (typeof hasStrictTokens !== 'boolean' || reader.entity(entityId)?.hasStrictTokens === hasStrictTokens) return false
  await apply({ type: 'settings.tokens', timeMs: clock.nowMs(), entityId, hasStrictTokens }).catch((error: unknown) => {
    throw error instanceof InsiError && error.code === 'UPGRADE_PENDING' ? insiError(error.code, DURING_UPGRADE) : error
  })
  return true
}

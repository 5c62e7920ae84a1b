// Remembers for a day that an API key has signed a token that allows more than its author probably meant. A warning is a value of root with a
// TTL, like the notes in entity-notes.ts, so that every node can show it.
import { InsiError, messageOf } from '../../base/errors.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { KeyRecord } from '../../state/state-reader.ts'
import { NOTE_MARK } from '../core/entity-notes.ts'
import type { Parts } from '../core/parts.ts'
import { keyIdOf } from './tokens.ts'

const KEPT_MS = 24 * 3_600_000
/** How often a node stores a warning about the same key. */
const RENEWAL_MS = 3_600_000
const RETRY_MS = 10_000
const KEYS_MAX = 10_000

/** The name of an entity is text, so it cannot begin with the mark. */
const storedKeyOf = (keyUuid: string): Buffer => Buffer.concat([Buffer.of(NOTE_MARK, NOTE_MARK), Buffer.from(keyUuid)])

export function createTokenWarnings({ clock, log, proposer, reader }: Parts<'clock' | 'log' | 'proposer' | 'reader'>) {
  const quietUntilMs = new RecentMap<string, number>(KEYS_MAX)
  return {
    /** Call this for every request with such a token. It never delays or fails the request. */
    note(key: KeyRecord, warning: string): void {
      const { entityId, keyUuid } = key
      if (clock.monotonicMs() < (quietUntilMs.get(keyUuid) ?? -Infinity)) return
      quietUntilMs.set(keyUuid, clock.monotonicMs() + RENEWAL_MS)
      const fields = { entity: reader.entity(entityId)?.name, keyId: keyIdOf(key), reason: warning }
      const target = { space: 'value', entityId: ROOT_ENTITY_ID, key: storedKeyOf(keyUuid) } as const
      proposer
        .apply({ type: 'kv.set', timeMs: clock.nowMs(), ...target, value: Buffer.from(warning), ttlMs: KEPT_MS })
        .then(
          () => log.warn(fields, 'a token may allow more than intended'),
          (error: unknown) => {
            quietUntilMs.set(keyUuid, clock.monotonicMs() + RETRY_MS)
            log.info({ ...fields, error: messageOf(error) }, 'could not store a warning about a token')
          },
        )
    },
  }
}

export function tokenWarningOf(
  { clock, reader }: Parts<'clock' | 'reader'>,
  { keyUuid }: KeyRecord,
): string | undefined {
  try {
    const found = reader.get('value', ROOT_ENTITY_ID, storedKeyOf(keyUuid), clock.nowMs())
    return found && Buffer.from(found.value).toString()
  } catch (error) {
    if (error instanceof InsiError && error.code === 'VALUE_LOST') return undefined
    throw error
  }
}

// After an upgrade or a salvage, counts the keys of all databases in the background, so that no request has to. See state/key-totals.ts.
import { delay } from '../../base/clock.ts'
import type { Parts } from '../parts.ts'

/** After each step of at most 1,000 keys or 1 MiB. */
const REST_MS = 20

export function createFirstCount({ clock, log, reader }: Parts<'clock' | 'log' | 'reader'>) {
  const stopping = new AbortController()
  return {
    start(): void {
      reader
        .countMissing(() => delay(clock, REST_MS, stopping.signal))
        .catch((err: unknown) => stopping.signal.aborted || log.warn({ err }, 'could not count the keys'))
    },
    stop: (): void => stopping.abort(),
  }
}

// `entries()` sends its first request at once, even if its loop starts later.
import { setImmediate } from 'node:timers/promises'
import { connect } from '../../../src/client/index.ts'

test('a refusal before the loop starts reaches the loop, and is not an unhandled rejection', async () => {
  const insi = connect('http://insi.invalid', 'insi_key')
  const unhandled: unknown[] = []
  const note = (reason: unknown): void => void unhandled.push(reason)
  process.on('unhandledRejection', note)
  try {
    const entries = insi.values.entries('', { signal: AbortSignal.abort('refused') })
    await setImmediate()
    expect(unhandled).toEqual([])
    await expect(entries[Symbol.asyncIterator]().next()).rejects.toBe('refused')
    await expect(entries).rejects.toBe('refused')
  } finally {
    process.off('unhandledRejection', note)
    insi.close()
  }
})

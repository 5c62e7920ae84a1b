// Follows a Redis command while the tab is visible.
import { useEffect, useState } from 'preact/hooks'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import type { Place } from '../databases.tsx'
import { useVisibility } from '../parts.tsx'
import { insi } from '../session.ts'
import { numberOf } from './commands.ts'

/**
 * The newest reply. Undefined at first, and if the command cannot be followed, for example because the tenant has too many subscribers. The
 * caller then shows what it has loaded itself. `reload` is called when that may be outdated.
 */
export function useLiveReply(
  place: Place,
  command: RedisCommand | undefined,
  reload: () => void,
): RedisReply | undefined {
  const [live, setLive] = useState<{ readonly id: string; readonly reply: RedisReply }>()
  const [id, isVisible] = [JSON.stringify(command), useVisibility()]
  useEffect(() => {
    if (command === undefined || !isVisible) return undefined
    const closing = new AbortController()
    let wasOnline = false
    // The database may have become a cache in the meantime.
    const onConnection = (isOnline: boolean): void => {
      if (isOnline && wasOnline) reload()
      wasOnline = true
    }
    const follow = async (): Promise<void> => {
      const options = { db: numberOf(place), raw: true, signal: closing.signal, waitForReady: true, onConnection }
      for await (const reply of insi.live<RedisReply>(command, options)) setLive({ id, reply })
    }
    const onEnd = (): void => {
      if (closing.signal.aborted) return
      setLive(undefined)
      reload()
    }
    follow().then(onEnd, onEnd)
    return () => closing.abort()
  }, [id, isVisible])
  return live?.id === id ? live?.reply : undefined
}

// Follows or repeats a Redis command while the tab is visible.
import { useEffect, useState } from 'preact/hooks'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import { numberOf } from '../databases.tsx'
import type { Place } from '../databases.tsx'
import { useVisibility } from '../listeners.ts'
import { useLoaded } from '../loaded.tsx'
import type { Loaded } from '../loaded.tsx'
import { useIdentity } from '../session.ts'
import { useSend } from './commands.ts'

const POLL_INTERVAL_MS = 3_000

/**
 * The newest reply. Undefined at first, and if the command cannot be followed, for example because the tenant has too many subscribers. The
 * caller then shows what it has loaded itself. `reload` is called when that may be outdated.
 */
export function useLiveReply(
  place: Place,
  command: RedisCommand | undefined,
  reload: () => void,
): RedisReply | undefined {
  const { insi } = useIdentity()
  const [live, setLive] = useState<{ readonly id: string; readonly reply: RedisReply }>()
  const id = JSON.stringify(command)
  const isVisible = useVisibility()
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

/** The reply to a command, which is sent again every few seconds. For commands that change too often to be followed. */
export function usePolledReply(place: Place, command: RedisCommand | undefined): Loaded<RedisReply | undefined> {
  const send = useSend(place)
  return useLoaded(async () => command && send(command), [JSON.stringify(command)], { refreshMs: POLL_INTERVAL_MS })
}

// The exports of insi-client/react. It imports only the types of the client, so that a page does not get two copies of it.
import { useMemo, useSyncExternalStore } from 'react'
import { delay, systemClock } from '../../base/clock.ts'
import type { InsiClient } from '../client.ts'
import type { ClientError } from '../errors.ts'
import type { LiveOptions } from '../live-commands.ts'
import type { RedisCommand } from '../redis.ts'
import { ON_NEW_TOKEN } from './new-token.ts'
import type { LiveResult } from './result-types.ts'

/** The pause after a node has refused a new view for now, for example because it is full, or the user is not logged in yet. */
const RETRY_MS = 3_000

export interface LiveState<Result> {
  /** Undefined until the first result of this command has arrived. While the page is offline, it is the last one. */
  readonly data: Result | undefined
  /** Why the view has ended, or why it is offline if that may need attention. */
  readonly error: ClientError | undefined
  readonly isOnline: boolean
}

export type UseLiveOptions = Pick<LiveOptions, 'db' | 'raw'>

const WAITING: LiveState<never> = { data: undefined, error: undefined, isOnline: false }

/** Follows a Redis command while the component is mounted. With `null`, or on a server, it follows nothing. */
export function useLive<Name extends string, const Args extends RedisCommand>(
  insi: Pick<InsiClient, 'live'>,
  command: readonly [Name, ...Args] | null,
  options?: UseLiveOptions & { readonly raw?: false | undefined },
): LiveState<LiveResult<Name, Args>>
export function useLive<Result = unknown>(
  insi: Pick<InsiClient, 'live'>,
  command: RedisCommand | null,
  options?: UseLiveOptions,
): LiveState<Result>
export function useLive(
  insi: Pick<InsiClient, 'live'>,
  command: RedisCommand | null,
  options: UseLiveOptions = {},
): LiveState<unknown> {
  if (/^xread$/i.test(String(command?.[0]))) {
    throw new TypeError('useLive keeps only the newest result, so XREAD would lose entries. Use XREVRANGE with COUNT')
  }
  // Each command has its own state, so no render can show the result of an earlier one.
  const id = JSON.stringify([command?.map((word) => (typeof word === 'bigint' ? String(word) : word)), options])
  const store = useMemo(() => storeOf(insi, command, options), [insi, id])
  return useSyncExternalStore(store.subscribe, store.state, () => WAITING)
}

function storeOf(insi: Pick<InsiClient, 'live'>, command: RedisCommand | null, options: UseLiveOptions) {
  let state: LiveState<unknown> = WAITING
  const subscribe = (onChange: () => void): (() => void) => {
    const leaving = new AbortController()
    const update = (change: Partial<LiveState<unknown>>): void => {
      if (leaving.signal.aborted) return
      state = { ...state, ...change }
      onChange()
    }
    if (command !== null) void follow(insi, command, { ...options, signal: leaving.signal }, update)
    return () => {
      leaving.abort()
      // React can subscribe again, for example when a hidden component is shown.
      if (state.isOnline) state = { ...state, isOnline: false }
    }
  }
  return { subscribe, state: () => state }
}

async function follow(
  insi: Pick<InsiClient, 'live'>,
  command: RedisCommand,
  options: LiveOptions & { readonly signal: AbortSignal },
  update: (change: Partial<LiveState<unknown>>) => void,
): Promise<void> {
  const onConnection = (isOnline: boolean, error?: ClientError): void => update({ isOnline, error })
  let wake = (): void => {}
  const following = { ...options, waitForReady: true, onConnection, [ON_NEW_TOKEN]: () => wake() }
  options.signal.addEventListener('abort', () => wake())
  while (!options.signal.aborted) {
    // The next token can arrive before the denial of the current one.
    const nextToken = new Promise<void>((resolve) => (wake = resolve))
    try {
      for await (const data of insi.live(command, following)) update({ data })
      return update({ isOnline: false })
    } catch (error) {
      update({ ...WAITING, error: error as ClientError })
      const { code, facts } = error as Partial<ClientError>
      if (code === 'PERMISSION_DENIED') await nextToken
      else if (code !== 'AUTHENTICATION_FAILED' && (facts?.status ?? 0) < 500) return
      else await delay(systemClock, RETRY_MS, options.signal).catch(() => {})
    }
  }
}

// Watches that only trigger a new pass. Their content is not used, so it does not matter if they are delayed, repeated or interrupted. A
// watch that ends is restarted.
import { Watch } from './kubernetes.ts'
import type { KubeConfig } from './kubernetes.ts'
import { delay } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { ReconcilerDeps } from './deps.ts'
import { RepeatedFailure } from './repeated-failure.ts'

/** The server ends a watch after this time. It must be shorter than the time after which the client treats a silent watch as dead. */
const WATCH_SECONDS = 25
const BACKOFF_MIN_MS = 250
const BACKOFF_MAX_MS = 30_000
/** Number of objects whose last seen version is remembered. */
const SEEN_MAX = 1_000
const OK = 200

interface WatchDeps extends Pick<ReconcilerDeps, 'clock' | 'random' | 'log'> {
  readonly config: KubeConfig
  readonly signal: AbortSignal
  /** Called with the HTTP status of each watch. */
  readonly onAnswer?: (status: number | null) => void
}

interface Seen {
  readonly metadata?: { readonly uid?: string; readonly resourceVersion?: string }
}

/** Calls `onChange` whenever an object at `path` is added, changed or deleted, until the signal aborts. Never rejects. */
export async function watchFor(
  deps: WatchDeps,
  path: string,
  query: Readonly<Record<string, string>>,
  onChange: () => void,
): Promise<void> {
  const { clock, random, signal } = deps
  const seen = new Map<string, string>()
  const ending = new RepeatedFailure(deps, 'a watch ended')
  let backoffMs = BACKOFF_MIN_MS
  while (!signal.aborted) {
    const failure = await watchOnce(deps, path, query, (phase, object) => {
      backoffMs = BACKOFF_MIN_MS
      // Each watch starts with all existing objects.
      const { resourceVersion = '', uid = '' } = object.metadata ?? {}
      if (phase !== 'DELETED' && seen.get(uid) === resourceVersion) return
      if (seen.size >= SEEN_MAX) seen.clear()
      seen.set(uid, resourceVersion)
      onChange()
    })
    if (failure === null) ending.succeeded()
    else ending.failed(failure, { path })
    await delay(clock, backoffMs + random.int(backoffMs), signal).catch(() => undefined)
    backoffMs = failure === null ? BACKOFF_MIN_MS : Math.min(BACKOFF_MAX_MS, backoffMs * 2)
  }
}

/** Why the watch ended, or null if it ended normally. */
async function watchOnce(
  { config, onAnswer, signal }: WatchDeps,
  path: string,
  query: Readonly<Record<string, string>>,
  onObject: (phase: string, object: Seen) => void,
): Promise<string | null> {
  const ended = Promise.withResolvers<string | null>()
  let hasEnded = false
  const onDone = (error: unknown): void => {
    const isSilence = error instanceof Error && ['TimeoutError', 'AbortError'].includes(error.name)
    const isOrderly = error === null || error === undefined || isSilence
    hasEnded = true
    if (!isOrderly) onAnswer?.(statusOf(error))
    ended.resolve(isOrderly ? null : messageOf(error))
  }
  try {
    const watching = await new Watch(config).watch(path, { ...query, timeoutSeconds: WATCH_SECONDS }, onObject, onDone)
    if (!hasEnded) onAnswer?.(OK)
    const stop = (): void => {
      watching.abort()
      ended.resolve(null)
    }
    signal.addEventListener('abort', stop, { once: true })
    if (signal.aborted) stop()
    const reason = await ended.promise
    // The signal outlives all watches, so remaining listeners would accumulate.
    signal.removeEventListener('abort', stop)
    return reason
  } catch (error) {
    return messageOf(error)
  }
}

/** The HTTP status if the response was not a watch. Null if there was no response. */
function statusOf(error: unknown): number | null {
  const status = error instanceof Error && 'statusCode' in error ? error.statusCode : null
  return typeof status === 'number' ? status : null
}

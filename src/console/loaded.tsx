// Loads data, and shows whether it is still loading, could not be loaded, or may be outdated.
import type { ComponentChildren } from 'preact'
import { useCallback, useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { useInterval, useListener } from './listeners.ts'
import { oneAtATime } from './one-at-a-time.ts'
import { Button, Problem } from './parts.tsx'

/** A load that shows nothing new for this long is called slow. */
const SLOW_MS = 3_000

export interface Loaded<Value> {
  readonly value: Value | undefined
  /** Of the last load. The value is then that of an earlier one. */
  readonly error: unknown
  /** Whether a load has been waiting for several seconds. */
  readonly isSlow?: boolean | undefined
  /** Loads the value again. The old one remains until the new one has arrived. */
  readonly reload: () => void
}

/**
 * Loads a value, and again every `refreshMs` while the tab is visible. `load` can show a part of it before it has finished. When `inputs`
 * change, the old value is removed and a new one is loaded. Reloading does not interrupt a load in progress. Otherwise, a page that reloads
 * often would never show a slow response, or that there was none.
 */
export function useLoaded<Value>(
  load: (signal: AbortSignal, show: (value: Value) => void) => Promise<Value>,
  inputs: readonly unknown[],
  { refreshMs }: { readonly refreshMs?: number | undefined } = {},
): Loaded<Value> {
  const id = useMemo(() => ({}), inputs)
  const [state, setState] = useState<Partial<Loaded<Value>> & { readonly id?: object }>({})
  const start = useRef((): void => undefined)
  useEffect(() => {
    const closing = new AbortController()
    const { signal } = closing
    const update = (change: Partial<Loaded<Value>>): void => {
      if (!signal.aborted) setState((before) => ({ ...(before.id === id ? before : { id }), ...change }))
    }
    start.current = oneAtATime(async () => {
      if (signal.aborted) return
      let timer: ReturnType<typeof setTimeout> | undefined
      const wait = (): void => {
        clearTimeout(timer)
        timer = setTimeout(() => update({ isSlow: true }), SLOW_MS)
      }
      const show = (value: Value): void => {
        update({ value, error: undefined, isSlow: false })
        wait()
      }
      wait()
      await load(signal, show).then(show, (error: unknown) => update({ error, isSlow: false }))
      clearTimeout(timer)
    })
    start.current()
    return () => closing.abort()
  }, [id])
  const reload = useCallback(() => start.current(), [])
  useInterval(reload, refreshMs)
  useListener(document, 'visibilitychange', () => refreshMs === undefined || document.hidden || reload())
  const { error, isSlow, value } = state.id === id ? state : {}
  return { value, error, isSlow, reload }
}

interface ShownProps<Value> {
  readonly of: Loaded<Value>
  /** As in `Loading tenants …`. */
  readonly what: string
  /** Only called once there is a value, so that an error never looks like an empty list. */
  readonly children?: (value: Value) => ComponentChildren
}

/** Shows a loaded value, and says if it is still loading, could not be loaded, or may be outdated. */
export function Shown<Value>({ children, of: { error, isSlow = false, reload, value }, what }: ShownProps<Value>) {
  const hasFailed = error !== undefined
  return (
    <>
      <Problem error={error} />
      {value === undefined && !hasFailed ? <p aria-busy="true">Loading {what} …</p> : null}
      {hasFailed || isSlow ? (
        <p role="status" class="dim">
          {isSlow ? 'The cluster has not responded yet. ' : null}
          {value === undefined ? null : 'What you see may be outdated. '}
          {isSlow ? null : <Button label="Try again" class="small secondary" onClick={reload} />}
        </p>
      ) : null}
      {value === undefined ? null : children?.(value)}
    </>
  )
}

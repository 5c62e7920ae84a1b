// Lets components react to events and to time.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { systemClock } from '../base/clock.ts'

/** Calls `listener` for every event of a type. */
export function useListener(target: EventTarget, type: string, listener: (event: Event) => void): void {
  const latest = useRef(listener)
  latest.current = listener
  // Subscribes only once. If another listener for the same event rendered this component again, a new subscription would miss that event.
  useLayoutEffect(() => {
    const call = (event: Event): void => latest.current(event)
    target.addEventListener(type, call)
    return () => target.removeEventListener(type, call)
  }, [target, type])
}

/** Whether the tab is visible. */
export function useVisibility(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useListener(document, 'visibilitychange', () => setVisible(!document.hidden))
  return isVisible
}

/** Calls `action` every `intervalMs` while the tab is visible. */
export function useInterval(action: () => void, intervalMs: number | undefined): void {
  useEffect(() => {
    if (intervalMs === undefined) return undefined
    const timer = systemClock.every(intervalMs, () => document.hidden || action())
    return () => timer.cancel()
  }, [action, intervalMs])
}

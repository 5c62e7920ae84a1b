// Counts down to the time at which something expires.
import { useCallback, useState } from 'preact/hooks'
import { clusterNowMs } from './cluster-time.ts'
import { duration } from './format.ts'
import { useInterval } from './listeners.ts'

const TICK_MS = 1_000

export const leftMsOf = (endMs: number): number => Math.max(0, endMs - clusterNowMs())

export function TimeLeft({ endMs }: { readonly endMs: number }) {
  const [, setCount] = useState(0)
  const tick = useCallback(() => setCount((count) => count + 1), [])
  useInterval(tick, TICK_MS)
  return <>{duration(leftMsOf(endMs))}</>
}

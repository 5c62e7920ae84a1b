// Waits for a condition instead of sleeping for a fixed time.

const POLL_INTERVAL_MS = Number(process.env['POLL_INTERVAL_MS'] ?? 25)
export const WAIT_MS_MAX = Number(process.env['WAIT_MS_MAX'] ?? 25_000)

/** `false` would end the wait, so the type rejects it. Write `condition || undefined`. */
type Result = true | object | string | number | bigint | null

/** Calls `check` until it returns a value other than undefined. Fails with its last error if that takes too long. */
export async function eventually<T extends Result>(
  what: string,
  check: () => Promise<T | undefined> | T | undefined,
  options: { readonly timeoutMs?: number; readonly pollMs?: number; readonly nowMs?: () => number } = {},
): Promise<T> {
  const { timeoutMs = WAIT_MS_MAX, pollMs = POLL_INTERVAL_MS, nowMs = () => performance.now() } = options
  const end = nowMs() + timeoutMs
  let last: unknown
  for (;;) {
    try {
      const value = await check()
      if (value !== undefined) return value
      last = undefined
    } catch (error) {
      last = error
    }
    if (nowMs() > end) throw new Error(`not within ${timeoutMs} ms: ${what}`, { cause: last })
    await new Promise((resolve) => setTimeout(resolve, pollMs))
  }
}

// HTTP writes at twice the capacity and then at half of it, from clients that give up after a second and try twice more.
import { setTimeout } from 'node:timers/promises'
import { httpPool, httpRequest } from './callers.ts'
import type { Door } from './callers.ts'

const [OVERLOAD_SECONDS, RECOVERY_SECONDS_MAX] = [8, 20]

export async function measureOverload(door: Door, capacity: number): Promise<string> {
  const [http, request] = [httpPool(door, 1_000), httpRequest(door, 'set', { key: 'k', value: 'v'.repeat(100) })]
  let [doneCount, failedCount] = [0, 0]
  const send = async (): Promise<void> => {
    for (let attempt = 0; attempt < 3; attempt += 1) {
      if (await http(request)) return void (doneCount += 1)
      failedCount += 1
    }
  }
  /** Resolves with the successes per second. */
  const offer = async (perSecond: number, seconds: number): Promise<number> => {
    ;[doneCount, failedCount] = [0, 0]
    const startMs = performance.now()
    const elapsed = (): number => (performance.now() - startMs) / 1_000
    for (let count = 0; elapsed() < seconds; await setTimeout(5))
      for (const dueCount = elapsed() * perSecond; count < dueCount; count += 1) void send()
    return doneCount / elapsed()
  }
  const useful = `${((await offer(2 * capacity, OVERLOAD_SECONDS)) / capacity).toFixed(2)} of ${capacity.toFixed(0)} a second`
  for (let seconds = 0; seconds < RECOVERY_SECONDS_MAX; seconds += 1) {
    if ((await offer(capacity / 2, 1)) > 0.45 * capacity && failedCount === 0)
      return `${useful}, recovered after ${seconds} s`
  }
  return `${useful}, not recovered after ${RECOVERY_SECONDS_MAX} s`
}

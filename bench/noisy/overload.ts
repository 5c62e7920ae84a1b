// HTTP writes at twice the capacity and then at half of it, from clients that give up after a second and try twice more.
import { setTimeout } from 'node:timers/promises'
import { httpPool, httpRequest } from './callers.ts'
import type { Door } from './callers.ts'

const [OVERLOAD_SECONDS, RECOVERY_SECONDS] = [8, 5]

/** Measures with one key for all writes, and with a key for each. */
export async function measureOverload(door: Door, capacity: number): Promise<string> {
  const [http, value] = [httpPool(door, 1_000), 'v'.repeat(100)]
  let keyCount = 0
  const offer = async (perSecond: number, seconds: number, hasOneKey: boolean) => {
    const sent: Promise<boolean>[] = []
    let doneCount = 0
    const send = async (): Promise<boolean> => {
      const request = httpRequest(door, 'set', { key: `k${hasOneKey ? '' : keyCount++}`, value })
      const isServed = (await http(request)) || (await http(request)) || (await http(request))
      doneCount += Number(isServed)
      return isServed
    }
    const startMs = performance.now()
    const elapsed = (): number => (performance.now() - startMs) / 1_000
    for (; elapsed() < seconds; await setTimeout(5))
      for (const dueCount = elapsed() * perSecond; sent.length < dueCount;) sent.push(send())
    return { sent, useful: doneCount / elapsed() / capacity }
  }
  const results = [`the capacity is ${capacity.toFixed(0)} a second`]
  for (const hasOneKey of [true, false]) {
    const { useful } = await offer(2 * capacity, OVERLOAD_SECONDS, hasOneKey)
    await offer(capacity / 2, RECOVERY_SECONDS, hasOneKey)
    const outcomes = await Promise.all((await offer(capacity / 2, RECOVERY_SECONDS, hasOneKey)).sent)
    const served = `${((100 * outcomes.filter(Boolean).length) / outcomes.length).toFixed(0)}%`
    results.push(
      `With ${hasOneKey ? 'one key' : 'many keys'}, the useful work is ${useful.toFixed(2)} of that, and ${served} are served 5 to 10 s afterward`,
    )
    await setTimeout(1_000 * RECOVERY_SECONDS)
  }
  return results.join('. ')
}

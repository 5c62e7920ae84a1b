// A quiet tenant that sends at a fixed rate without waiting for replies, and the probes of its cluster.
import { setTimeout } from 'node:timers/promises'
import { ACTIVE_MS } from '../../src/services/admission/work-shares.ts'
import { SECRET, asTenant, rootKey } from '../targets.ts'
import type { Target } from '../targets.ts'
import { httpPool, httpRequest, redisPool } from './callers.ts'
import type { Door } from './callers.ts'

const [REQUEST_INTERVAL_MS, PROBE_INTERVAL_MS, PROBE_TIMEOUT_MS] = [20, 500, 2_000]

export const doorOf = ({ nodes = [], token }: Target, at = 0): Door => ({ url: '', redisPort: 0, ...nodes[at], token })

const termOf = async ({ url }: Target): Promise<number> => Number((await fetch(url)).headers.get('x-insi-term'))

const asIdleTenant = (target: Target): Promise<Target> => asTenant({ ...target, token: rootKey(SECRET) }, 0, 'idle')

/** A new tenant that sends one ping a second. Resolves with a function that stops it. */
export async function startPing(target: Target): Promise<() => void> {
  const door = doorOf(await asIdleTenant(target))
  const ping = httpPool(door).bind(null, httpRequest(door, 'ping', Buffer.alloc(0), 'GET'))
  if (!(await ping())) throw new Error('The ping has failed')
  const timer = setInterval(() => void ping(), 1_000)
  return () => clearInterval(timer)
}

/** The same with a BullMQ worker that has no jobs. */
export async function startIdleWorker(target: Target): Promise<() => Promise<void>> {
  const { Worker } = await import('bullmq')
  const { redisPort: port, token: password } = doorOf(await asIdleTenant(target))
  const worker = new Worker('idle', async () => {}, { connection: { host: '127.0.0.1', port, password } })
  await worker.waitUntilReady()
  // It is not idle while it loads its scripts.
  await setTimeout(ACTIVE_MS)
  return () => worker.close()
}

export async function startQuiet(target: Target) {
  const door = doorOf(target)
  const [http, { close, send: redis }] = [httpPool(door), redisPool(door)]
  const calls = [
    () => http(httpRequest(door, 'set', { key: 'k', value: 'v' })),
    () => http(httpRequest(door, 'get', { key: 'k' })),
    () => redis('SET', 'r', 'v'),
    () => redis('GET', 'r'),
    () => http(httpRequest(door, 'cache/set', { key: 'k', value: 'v' })),
    () => redis('PUBLISH', 'topic', 'v'),
    () => redis('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'count'),
  ]
  for (const call of calls) await call()
  const firstTerm = await termOf(target)
  const seen = { latenciesMs: [] as number[], errorCount: 0, failedProbeCount: 0 }
  const running: Promise<void>[] = []
  let [count, isMeasuring] = [0, false]
  const send = async (): Promise<void> => {
    const [startMs, isMeasured] = [performance.now(), isMeasuring]
    if (!(await calls[count++ % calls.length]?.())) seen.errorCount += 1
    if (isMeasured) seen.latenciesMs.push(performance.now() - startMs)
  }
  const probe = async ({ privateUrl }: { readonly privateUrl: string }): Promise<void> => {
    const reason = await fetch(`${privateUrl}/readyz`, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
      .then((answer) => (answer.ok ? null : answer.text()))
      .catch(String)
    if (reason === null) return
    seen.failedProbeCount += 1
    console.error(`${privateUrl} is not ready: ${reason.replaceAll('\n', ' ')}`)
  }
  const timers = [
    setInterval(() => running.push(send()), REQUEST_INTERVAL_MS),
    setInterval(() => running.push(...(target.nodes ?? []).map(probe)), PROBE_INTERVAL_MS),
  ]
  return {
    /** Errors always count, and latencies only while this is on. */
    measure: (isOn: boolean) => void (isMeasuring = isOn),
    async stop() {
      timers.forEach(clearInterval)
      await Promise.all(running)
      close()
      return { ...seen, electionCount: (await termOf(target)) - firstTerm }
    },
  }
}

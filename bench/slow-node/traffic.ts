// Requests at a fixed rate through all nodes of a cluster, which do not wait for earlier replies.
import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { quantile } from '../compare.ts'
import { httpPool, httpRequest, redisPool } from '../noisy/callers.ts'
import type { Target } from '../targets.ts'

/** A failed request counts as if it had taken this long. */
export const TIMEOUT_MS = 5_000
const KEY_COUNT = 50
const value = 'v'.repeat(100)

/** The operations of one node. Each resolves with whether it has succeeded. */
export type Calls = Readonly<Record<string, (key: string) => Promise<boolean>>>

export interface Sample {
  readonly operation: string
  /** The position of the node. */
  readonly at: number
  readonly startMs: number
  readonly endMs: number
  readonly isOk: boolean
}

export function insiCalls({ nodes = [], token, urls = [] }: Target): Calls[] {
  return urls.map((url) => {
    const door = { url, token, redisPort: nodes.find((node) => node.url === url)?.redisPort ?? 0 }
    const [http, { send }] = [httpPool(door), redisPool(door)]
    return {
      set: (key) => http(httpRequest(door, 'set', { key, value })),
      get: (key) => http(httpRequest(door, 'get', { key })),
      'cache set': (key) => http(httpRequest(door, 'cache/set', { key, value })),
      'cache get': (key) => http(httpRequest(door, 'cache/get', { key })),
      SET: (key) => send('SET', key, value),
      LPUSH: (key) => send('LPUSH', `list:${key}`, value),
      script: (key) => send('EVAL', "return redis.call('INCR', KEYS[1])", 1, `count:${key}`),
    }
  })
}

export function etcdCalls({ urls = [] }: Target): Calls[] {
  return urls.map((url) => {
    const http = httpPool({ url, token: '', redisPort: 0 })
    const post = (route: string, content: object): Promise<boolean> => {
      const body = JSON.stringify(content)
      return http(
        Buffer.from(
          `POST /v3/kv/${route} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
        ),
      )
    }
    return {
      put: (key) => post('put', { key: btoa(key), value: btoa(value) }),
      get: (key) => post('range', { key: btoa(key) }),
    }
  })
}

/** Writes every key, and gives the just-in-time compiler more requests than the fixed rate would. */
export async function warmUp(
  nodes: readonly Calls[],
  operations: readonly string[],
  durationMs: number,
): Promise<void> {
  const endMs = performance.now() + durationMs
  const repeat = async (at: number): Promise<void> => {
    do for (const operation of operations) await nodes[at % nodes.length]?.[operation]?.(`k${at}`)
    while (performance.now() < endMs)
  }
  await Promise.all(Array.from({ length: KEY_COUNT }, (_, at) => repeat(at)))
}

/** Sends requests until `work` ends. It can read the samples of those that have finished. */
export async function withTraffic(
  nodes: readonly Calls[],
  operations: readonly string[],
  perSecond: number,
  work: (samples: readonly Sample[]) => Promise<unknown>,
): Promise<Sample[]> {
  const [samples, sent, firstMs] = [[] as Sample[], [] as Promise<void>[], performance.now()]
  const send = async (at: number): Promise<void> => {
    // In a fixed order, an operation would always wait behind the same other one.
    const [operation = '', startMs] = [operations[randomInt(operations.length)], performance.now()]
    const reply = nodes[at]?.[operation]?.(`k${randomInt(KEY_COUNT)}`).catch(() => false)
    const isOk = (await Promise.race([reply, setTimeout(TIMEOUT_MS, false, { ref: false })])) === true
    samples.push({ operation, at, startMs, endMs: performance.now(), isOk })
  }
  const timer = setInterval(() => {
    const dueCount = Math.floor(((performance.now() - firstMs) * perSecond) / 1_000)
    while (sent.length < dueCount) sent.push(send(sent.length % nodes.length))
  }, 1_000 / perSecond)
  await work(samples).finally(() => clearInterval(timer))
  await Promise.all(sent)
  return samples
}

export const medianMs = (samples: readonly Sample[], operation: string): number =>
  quantile(
    samples
      .filter((one) => one.operation === operation)
      .map((one) => (one.isOk ? one.endMs - one.startMs : TIMEOUT_MS)),
    0.5,
  )

// Everything with which one tenant could fill the heap of a node. docs/reference/MEMORY.md lists the limits that prevent it.
import { createHmac } from 'node:crypto'
import { KEY_ID_CHARS } from '../../../src/contract/limits.ts'
import { EVENT_STREAM, MIB, exchange } from './heap-cluster.ts'
import type { Tenant, Words } from './heap-cluster.ts'

/** Resolves when everything has been sent. Its connections stay open. `scale` is 1 for a heap of 96 MiB. */
type Workload = (tenant: Tenant, scale: number) => Promise<void>

/** With one such character, a string needs two bytes for each. */
const LARGE = `€${'x'.repeat(900_000)}`
const MANY_KEYS: Words = ['MGET', ...times(65_000, () => 'k')]

export function times<Item>(count: number, itemAt: (at: number) => Item): Item[] {
  return Array.from({ length: count }, (_, at) => itemAt(at))
}

/** A token for browsers. Each number gives another one. */
export function signedToken({ token }: Tenant, number: number): string {
  const rights = { permissions: ['read', 'subscribe'], all_keys: true, topics: ['>'] }
  const claims = { exp: Math.floor(Date.now() / 1000) + 3_600, ...rights, jti: `${number}` }
  const parts = [{ alg: 'HS256', typ: 'JWT', kid: token.slice(0, KEY_ID_CHARS) }, claims]
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${createHmac('sha256', token).update(signed).digest('base64url')}`
}

/** Runs commands in pipelines of 100, and accepts that the node is too busy for some. */
async function pipeline(tenant: Tenant, database: number, count: number, commandAt: (at: number) => Words) {
  let client = await tenant.redis()
  for (let start = 0; start < count; start += 100) {
    const replies = await client.sendAll([
      ['SELECT', database],
      ...times(Math.min(100, count - start), (at) => commandAt(start + at)),
    ])
    const refusal = replies.find((reply) => reply instanceof Error)
    if (refusal === undefined) continue
    expect(refusal.message).toMatch(/^LOADING TRYAGAIN/)
    client = await tenant.redis()
  }
}

export const fillCache: Workload = (tenant, scale) =>
  pipeline(tenant, 1, 5_000 * scale, (at) => ['SET', `${at}`.padEnd(8_000), 1, 'EX', 600])

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  'cache entries with long keys and a TTL': fillCache,

  'tiny cache entries in large commands': async (tenant, scale) => {
    const client = await tenant.redis()
    await client.send('SELECT', 1)
    for (let at = 0; at < 40 * scale; at += 1)
      await client.send('MSET', ...times(4_000, (one) => [`${at}.${one}`, 1]).flat())
  },

  'a transaction without EXEC': (tenant) => tenant.run(1, [['MULTI'], ...times(31, () => MANY_KEYS)]),

  'transactions on many connections': (tenant, scale) =>
    tenant.run(20 * scale, [['MULTI'], ...times(10_000, () => ['GET', 'k'])]),

  'watched keys': (tenant, scale) => tenant.run(40 * scale, [['WATCH', ...times(16_000, (at) => `${at}`)]]),

  'commands with many keys at the same time': (tenant, scale) => tenant.run(40 * scale, [MANY_KEYS.slice(0, 15_000)]),

  'commands whose last argument never arrives': (tenant, scale) =>
    tenant.send('redis', 80 * scale, tenant.commands([MANY_KEYS.slice(0, 15_000)]).subarray(0, -3)),

  'pipelines on many connections': (tenant, scale) =>
    tenant.run(
      100 * scale,
      times(1_000, () => ['GET', 'k']),
    ),

  'replies that are not read': async (tenant, scale) => {
    await tenant.call('/set', { key: 'page', value: 'x'.repeat(4_000) })
    await tenant.send('redis', 4 * scale, tenant.commands([['MGET', ...times(7_000, () => 'page')]]))
  },

  channels: (tenant, scale) => tenant.run(25 * scale, [['SUBSCRIBE', ...times(10_000, (at) => `${at}`.padEnd(200))]]),

  'a message that matches thousands of patterns': async (tenant, scale) => {
    await tenant.run(scale, [['PSUBSCRIBE', ...times(5_000, (at) => `[n${at}]ews`)]])
    await tenant.run(
      1,
      times(10, () => ['PUBLISH', 'news', 'x'.repeat(4_000)]),
    )
  },

  'a message of nested arrays': (tenant) =>
    tenant.run(1, [['PUBLISH', 'news', '['.repeat(4_000_000) + ']'.repeat(4_000_000)]]),

  'long names of connections': async (tenant, scale) => {
    for (let at = 0; at < 100 * scale; at += 1) await tenant.run(1, [['CLIENT', 'SETNAME', 'a'.repeat(900_000)]])
  },

  'scripts with large replies': (tenant, scale) =>
    tenant.run(
      scale,
      times(32, () => ['EVAL', "local list = {} for at = 1, 30000 do list[at] = 'x' end return list", 0]),
    ),

  'a script that publishes without end': (tenant) =>
    tenant.run(1, [['EVAL', "for at = 1, 200000 do redis.call('PUBLISH', 'a', 'b') end", 0]]),

  'lists of long keys': async (tenant, scale) => {
    await pipeline(tenant, 0, 500, (at) => ['SET', `long${at}`.padEnd(32_000, '\u0001') + ':', 1])
    await tenant.call('/iterate/groups?prefix=long')
    await tenant.run(4 * scale, [['KEYS', 'long*']])
  },

  'large values at the same time': async (tenant, scale) => {
    await tenant.call('/set', { key: 'large', value: LARGE })
    const operations = times(5, () => ({ op: 'get', key: 'large' }))
    await tenant.ask(60 * scale, () => tenant.request('/batch', { operations }))
  },

  'responses that are not read': async (tenant, scale) => {
    await tenant.call('/set', { key: 'large', value: LARGE })
    await tenant.ask(2 * scale, () => tenant.request('/get?key=large').repeat(64))
  },

  'batches at the same time': (tenant, scale) => {
    const batch = tenant.request('/batch', { operations: times(600, () => ({ op: 'delete', key: 'k' })) })
    return tenant.ask(250 * scale, () => batch)
  },

  'large headers of requests whose body never arrives': (tenant, scale) =>
    tenant.send(
      'http',
      400 * scale,
      tenant.request('/set', {}, times(1_500, (at) => `x-${at}: ${'x'.repeat(70)}\r\n`).join('')).slice(0, -1),
    ),

  'pipelined requests': (tenant, scale) =>
    tenant.ask(100 * scale, () => tenant.request('/set', { key: 'k', value: 'v' }).repeat(99)),

  'thousands of tiny pipelined requests, and then an upgrade': (tenant, scale) => {
    const upgrade = tenant.request('/events/subscribe?topic=a', {}, 'Connection: upgrade\r\nUpgrade: websocket\r\n')
    return tenant.ask(100 * scale, () => 'GET /a HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(1_500) + upgrade)
  },

  'subscribers with many patterns': (tenant, scale) =>
    tenant.ask(250 * scale, (at) => {
      const topics = times(32, (one) => `topic=${at}-${one}.${'a.'.repeat(14)}*`)
      return tenant.request(`/events/subscribe?${topics.join('&')}`, undefined, EVENT_STREAM)
    }),

  'a watched change of many large values': async (tenant) => {
    await tenant.call('/set', { key: 'escaped', value: '\u0001'.repeat(MIB / 2) })
    await tenant.ask(1, () => tenant.request('/watch?prefix=copy', undefined, EVENT_STREAM))
    await tenant.run(1, [['MULTI'], ...times(30, (at) => ['COPY', 'escaped', `copy${at}`]), ['EXEC']])
  },

  'tokens in long URLs': async (tenant, scale) => {
    for (const socket of await tenant.connect('http', 1)) {
      for (let at = 0; at < 800 * scale; at += 1) {
        const target = `/blob/get?key=k&token=${signedToken(tenant, at)}&more=${'x'.repeat(100_000)}`
        await exchange(socket, tenant.request(target).replace(/Authorization.*\r\n/, ''), '}\n')
      }
    }
  },
}

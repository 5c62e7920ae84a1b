// `npm run bench -- --growth`: how the cost of common operations grows with the amount of data, to find those that become slow before users
// do. Each operation runs at three sizes. If the time per unit of work stays the same, the cost grows no faster than the work.
import { get } from 'node:http'
import { AdminClient } from '../src/client/admin-client.ts'
import type { InsiClient } from '../src/client/client.ts'
import { NodeTransport } from '../src/client/transport/node-transport.ts'
import { systemClock } from '../src/base/clock.ts'
import { WritingAgent } from './memory.ts'
import { asTenant, startInsi, type Target } from './targets.ts'

/** The sizes, as shares of the largest one. */
const SHARES = [0.01, 0.1, 1]
const KEYS_PER_BATCH = 1_000
const BATCHES_AT_ONCE = 4
const PAGE_KEYS = 10_000
const SHORT_PAGE_KEYS = 100
const REQUESTS = 2_000
const RECORD_BYTES_MAX = 100
const CONNECTIONS = 32
const LARGE_VALUE_BYTES = 500_000
const COMPARISONS_MAX = 128
const CHANGES = 2_000
const WATCHERS_MAX = 100
/** `id`, `data` and an empty line. */
const LINES_PER_MESSAGE = 3
const NEWLINE = 0x0a
const VALUE = 'v'.repeat(20)

interface Bench {
  readonly target: Target
  readonly root: AdminClient
  /** Uses the tenant of `target`. */
  readonly client: InsiClient
  /** This size, as a share of the largest one. */
  readonly share: number
  readonly keyCount: number
  /** Runs `work` and records how long it took per unit. */
  readonly measure: (operation: string, unitCount: number, work: () => Promise<unknown>) => Promise<void>
}

function keyAt(number: number): string {
  return `key${String(number).padStart(9, '0')}`
}

async function atOnce(count: number, work: (worker: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, worker) => work(worker)))
}

async function fill(client: InsiClient, keyCount: number, expiresAtMs: number | null = null): Promise<void> {
  let next = 0
  await atOnce(BATCHES_AT_ONCE, async () => {
    while (next < keyCount) {
      const from = next
      next += KEYS_PER_BATCH
      const ttl = expiresAtMs === null ? {} : { ttlMs: expiresAtMs - Date.now() }
      const setOf = (_: unknown, at: number) => ({ op: 'set', key: keyAt(from + at), value: VALUE, ...ttl }) as const
      await client.transactions.batch(Array.from({ length: KEYS_PER_BATCH }, setOf))
    }
  })
}

/** Resolves once `isDone` resolves to true. */
async function until(isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await new Promise((resolve) => setTimeout(resolve, 5))
}

async function createTenant({ root }: Bench): Promise<{ readonly key: string; readonly client: InsiClient }> {
  const { key } = await root.entities.create('growth')
  return { key, client: root.withKey(key) }
}

async function measureStore(bench: Bench): Promise<void> {
  const { client, target, keyCount, measure } = bench
  await measure('write in batches, per key', keyCount, () => fill(client, keyCount))
  const agent = new WritingAgent(CONNECTIONS)
  const numberAt = (at: number): number => (at * 7_919) % keyCount
  await measure('set', REQUESTS, () =>
    atOnce(CONNECTIONS, async (worker) => {
      for (let at = worker; at < REQUESTS; at += CONNECTIONS) await agent.set(target, keyAt(numberAt(at)), VALUE)
    }),
  )
  agent.destroy()
  await measure('get', REQUESTS, () =>
    atOnce(CONNECTIONS, async (worker) => {
      for (let at = worker; at < REQUESTS; at += CONNECTIONS) await client.values.get(keyAt(numberAt(at)))
    }),
  )
  await measure('list all keys by cursor, per key', keyCount, async () => {
    let after: string | undefined
    do after = (await client.values.iterate('key', { limit: PAGE_KEYS, ...(after && { after }) })).at(-1)
    while (after !== undefined)
  })
  const limit = SHORT_PAGE_KEYS
  await measure('last page by cursor', 1, () => client.values.iterate('key', { limit, after: keyAt(keyCount - limit) }))
  await measure('last page by offset', 1, () => client.values.iterate('key', { limit, offset: keyCount - limit }))
  await measure('count, per key', keyCount, () => client.values.count('key'))
  await measure('delete/range, per key', keyCount, () =>
    until(async () => (await client.values.deleteRange('key')).done),
  )
  await measure('first page after delete/range', 1, () => client.values.iterate('key', { limit }))
}

/** Waits until only the tenant of `target` is left. */
async function deleteTenant({ root }: Bench, key: string): Promise<void> {
  await root.entities.delete(key)
  await until(async () => ((await root.insight.entities()).entities ?? []).length === 1)
}

async function measureTenants(bench: Bench): Promise<void> {
  const { keyCount, measure } = bench
  const deleted = await createTenant(bench)
  const began = Date.now()
  await fill(deleted.client, keyCount)
  const fillMs = Date.now() - began
  await measure('delete a tenant, per key', keyCount, () => deleteTenant(bench, deleted.key))
  const expiring = await createTenant(bench)
  const expiresAtMs = Date.now() + 2_000 + 2 * fillMs
  await fill(expiring.client, keyCount, expiresAtMs)
  await new Promise((resolve) => setTimeout(resolve, expiresAtMs - Date.now()))
  await measure('expire, per key', keyCount, () =>
    until(async () => (await expiring.client.limits.own()).usage.diskBytes === 0),
  )
  await deleteTenant(bench, expiring.key)
}

async function measureTxn({ client, share, measure }: Bench): Promise<void> {
  await client.values.set('large', 'v'.repeat(LARGE_VALUE_BYTES))
  const count = Math.ceil(COMPARISONS_MAX * share)
  const compare = Array.from({ length: count }, () => ({ op: 'exists', key: 'large' }) as const)
  await measure(`txn with up to ${COMPARISONS_MAX} comparisons on one 500 kB value`, 20, async () => {
    for (let run = 0; run < 20; run++) await client.transactions.txn({ compare })
  })
}

/** Opens a watch. `onMessages` is called with the number of new messages. */
function watch(target: Target, onMessages: (count: number) => void): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const headers = { authorization: target.token, accept: 'text/event-stream' }
    const request = get(`${target.url}/db/api/v1/watch?prefix=watched`, { headers, agent: false }, (response) => {
      resolve(() => request.destroy())
      response.on('error', () => {})
      response.on('data', (chunk: Buffer) => {
        let lineCount = 0
        for (const byte of chunk) if (byte === NEWLINE) lineCount += 1
        onMessages(lineCount / LINES_PER_MESSAGE)
      })
    })
    request.on('error', reject)
  })
}

async function measureWatchers({ target, share, measure }: Bench): Promise<void> {
  const count = Math.ceil(WATCHERS_MAX * share)
  let messageCount = 0
  const closers: (() => void)[] = []
  for (let at = 0; at < count; at++) closers.push(await watch(target, (added) => (messageCount += added)))
  const agent = new WritingAgent(CONNECTIONS)
  await measure(`${CHANGES} changes with up to ${WATCHERS_MAX} watchers, per delivery`, CHANGES * count, async () => {
    await atOnce(CONNECTIONS, async (worker) => {
      for (let at = worker; at < CHANGES; at += CONNECTIONS) await agent.set(target, `watched${at}`, VALUE)
    })
    await until(async () => messageCount >= CHANGES * count)
  })
  for (const close of closers) close()
  agent.destroy()
}

/** Prints a table; see docs/reference/PERFORMANCE.md. */
export async function measureGrowth(keysMax: number): Promise<void> {
  const timesUs = new Map<string, number[]>()
  const node = await startInsi(1)
  const target = await asTenant(node, keysMax * RECORD_BYTES_MAX)
  const endpoints = [{ publicUrl: target.url, ...(target.privateUrl && { privateUrl: target.privateUrl }) }]
  const transport = new NodeTransport({ clock: systemClock })
  const root = new AdminClient({ endpoints, apiKey: node.token, timeoutMs: 600_000, transport })
  // Without a warm-up, the smallest size would mostly measure the just-in-time compiler.
  const rounds = [{ share: SHARES[0] ?? 1, isWarmUp: true }, ...SHARES.map((share) => ({ share, isWarmUp: false }))]
  try {
    for (const { isWarmUp, share } of rounds) {
      const keyCount = keysMax * share
      const measure: Bench['measure'] = async (operation, unitCount, work) => {
        const began = performance.now()
        await work()
        const unitUs = ((performance.now() - began) * 1_000) / unitCount
        if (isWarmUp) return
        process.stderr.write(`${keyCount} keys: ${operation}: ${unitUs.toFixed(1)} µs\n`)
        timesUs.set(operation, [...(timesUs.get(operation) ?? []), unitUs])
      }
      const bench = { target, root, client: root.withKey(target.token), share, keyCount, measure }
      for (const part of [measureTxn, measureWatchers, measureStore, measureTenants]) await part(bench)
    }
  } finally {
    root.close()
    await target.stop()
  }
  const sizes = SHARES.map((share) => `${(keysMax * share).toLocaleString('en')} keys`)
  console.log(`| µs | ${sizes.join(' | ')} | growth |\n|${' --- |'.repeat(SHARES.length + 2)}`)
  for (const [operation, times] of timesUs) {
    const growth = (times.at(-1) ?? 0) / (times[0] ?? 1)
    console.log(`| ${operation} | ${times.map((time) => time.toFixed(1)).join(' | ')} | ${growth.toFixed(1)} |`)
  }
}

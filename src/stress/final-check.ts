// The final check of a tenant, after the load has ended: reads everything back, and compares the usage with what is stored.
import { delay } from '../base/clock.ts'
import { violation } from './operation.ts'
import type { Operation } from './operation.ts'
import { STORE_NAMES } from './entities.ts'
import type { StoreName } from './entities.ts'
import type { Tenant } from './tenant.ts'

const PAGE_ENTRIES = 1_000
/** A write with an unknown outcome can still be applied while the usage is compared. */
const ATTEMPTS_MAX = 5
const ATTEMPT_PAUSE_MS = 1_000
const EVENTS_WAIT_MS = 20_000
const EVENTS_POLL_MS = 50

/** Returns false if the cluster did not respond. */
export async function finalCheck(tenant: Tenant): Promise<boolean> {
  const { apiKey, sender, name } = tenant.context
  const endMs = sender.clock.monotonicMs() + EVENTS_WAIT_MS
  while (!tenant.topic.isComplete && sender.clock.monotonicMs() < endMs) await delay(sender.clock, EVENTS_POLL_MS)
  tenant.topic.finish()
  for (let attempt = 1; ; attempt++) {
    const operations: Operation[] = []
    const stored = { values: 0, cache: 0 }
    for (const space of STORE_NAMES) {
      const entries = await listed(tenant, space, operations)
      if (entries === null) return false
      for (const [key, value] of entries) stored[space] += Buffer.byteLength(key) + Buffer.byteLength(value)
    }
    const fileBytes = await tenant.files.checkAll()
    if (fileBytes === null) return false
    stored.values += fileBytes
    const operation = sender.operation(`usage of ${name}`)
    operations.push(operation)
    const outcome = await sender.call({
      apiKey,
      operation,
      send: async ({ limits }) => (await limits.own()).usage,
      describe: ({ diskBytes, memoryBytes }) =>
        `${diskBytes} bytes of values and files, ${memoryBytes} bytes in the cache`,
    })
    if (outcome.type !== 'ok') return false
    const isExact = outcome.value.diskBytes === stored.values && outcome.value.memoryBytes === stored.cache
    if (isExact || attempt === ATTEMPTS_MAX) {
      const message = `The usage is wrong. The actual size is ${stored.values} bytes of values and files, and ${stored.cache} bytes in the cache`
      sender.scorecard.checked('quotas', isExact ? null : violation('quotas', message, ...operations))
      return true
    }
    await delay(sender.clock, ATTEMPT_PAUSE_MS)
  }
}

/** Lists all entries of a space and checks them against the histories. Null if the cluster did not respond. */
async function listed(
  tenant: Tenant,
  space: StoreName,
  operations: Operation[],
): Promise<ReadonlyMap<string, string> | null> {
  const { apiKey, sender, name } = tenant.context
  const operation = sender.operation(`list ${space} of ${name}`)
  operations.push(operation)
  const reads = [...tenant.keys[space]].map(([key, history]) => ({
    key,
    history,
    call: history.begin(operation, 'read'),
  }))
  const counters = space === 'cache' ? [] : [...tenant.counters]
  const sums = counters.map(([key, history]) => ({ key, history, call: history.begin(operation, 0) }))
  const outcome = await sender.call({
    apiKey,
    operation,
    send: async ({ [space]: store }) => {
      const found = new Map<string, { readonly revision: number; readonly value: string }>()
      for (let after: string | undefined; ;) {
        const page = await store.entries('', { limit: PAGE_ENTRIES, ...(after === undefined ? {} : { after }) })
        for (const entry of page.entries) found.set(entry.key, entry)
        if (page.next === null) return found
        after = page.next
      }
    },
    describe: (found) => `${found.size} keys`,
  })
  if (outcome.type !== 'ok') {
    for (const { call, history } of reads) history.unknown(call)
    for (const { call, history } of sums) history.rejected(call)
    return null
  }
  const found = outcome.value
  for (const { call, history, key } of reads) {
    const entry = found.get(key)
    const anomaly = history.saw(call, entry && tenant.foundOf(entry))
    // No other operations are running, so anything missing now is lost.
    tenant.judge(
      history,
      'writes',
      anomaly && violation('writes', `${anomaly.message} (${key})`, ...anomaly.operations),
    )
  }
  for (const { call, history, key } of sums) {
    tenant.judge(history, 'counters', history.returned(call, Number(found.get(key)?.value ?? 0)))
  }
  return new Map([...found].map(([key, { value }]) => [key, value]))
}

// The tenants of a run: what their parts share, and how they are created and deleted.
import type { Random } from '../base/random.ts'
import type { RealTimeOrder } from '../check/real-time-order.ts'
import type { LimitChanges } from '../client/tenants.ts'
import { UNLIMITED } from '../contract/limits.ts'
import type { RecordedOperation } from './guarantees.ts'
import type { Sender } from './sender.ts'
import type { ValueTexts } from './load.ts'

/** What the parts of a run share. */
export interface RunContext {
  readonly sender: Sender
  readonly random: Random
  /** The names of all tenants of the run start with this. */
  readonly prefix: string
}

export type StoreName = 'values' | 'cache'
export const STORE_NAMES: readonly StoreName[] = ['values', 'cache']
/** Longer than any run. Otherwise, the cluster's default TTL applies, which may be short. */
export const CACHE_TTL_MS = 30 * 24 * 3_600_000

/** What the parts of a tenant share. */
export interface TenantContext {
  readonly name: string
  readonly apiKey: string
  readonly sender: Sender
  readonly random: Pick<Random, 'int'>
  readonly texts: ValueTexts
  /** The content of files. */
  readonly fileTexts: ValueTexts
  /** The order of all writes in the cluster. The cache has its own. */
  readonly writes: Readonly<Record<StoreName, RealTimeOrder<RecordedOperation>>>
  /** The order of all events in the cluster. */
  readonly events: RealTimeOrder<RecordedOperation>
}

/** Creates a tenant with only the given limits, whose database 1 is a cache. Returns its API key, or null if the cluster did not respond in time. */
export async function createTenant(
  context: RunContext,
  name: string,
  limits: LimitChanges = {},
): Promise<string | null> {
  const { sender, prefix } = context
  const created = await sender.call({
    operation: sender.operation(`create entity ${name}`),
    send: ({ entities }) => entities.create(prefix + name),
    describe: () => 'created',
  })
  if (created.type !== 'ok') return null
  const { key } = created.value
  const changed = await sender.call({
    operation: sender.operation(`set limits of ${name}`),
    send: (client) => client.limits.set(key, { ...UNLIMITED, ...limits }),
    describe: () => 'changed',
  })
  if (changed.type !== 'ok') return null
  const chosen = await sender.call({
    operation: sender.operation(`choose the cache of ${name}`),
    send: (client) => client.withKey(key).settings.set({ cacheDatabases: [1] }),
    describe: () => 'changed',
  })
  return chosen.type === 'ok' ? key : null
}

export async function deleteTenant({ sender }: RunContext, apiKey: string): Promise<void> {
  await sender.call({
    operation: sender.operation('delete entity'),
    expected: ['API_KEY_NOT_FOUND'],
    send: ({ entities }) => entities.delete(apiKey),
    describe: () => 'deleted',
  })
}

/** Deletes all tenants of this run, including those whose creation had an unknown outcome. Returns false if some may remain. */
export async function deleteTenants(context: RunContext): Promise<boolean> {
  for (const apiKey of (await listTenants(context)) ?? []) await deleteTenant(context, apiKey)
  return (await listTenants(context))?.length === 0
}

/** The API keys of this run's tenants, or null if the cluster did not respond. */
async function listTenants({ sender, prefix }: RunContext): Promise<readonly string[] | null> {
  const found: string[] = []
  for (let offset: number | null = 0; offset !== null;) {
    const from: number = offset
    const page = await sender.call({
      operation: sender.operation('list entities'),
      send: ({ insight }) => insight.entities({ offset: from }),
      describe: () => 'listed',
    })
    if (page.type !== 'ok') return null
    for (const { name, status, token } of page.value.entities ?? []) {
      if (status === 'active' && name.startsWith(prefix)) found.push(token)
    }
    offset = page.value.nextOffset
  }
  return found
}

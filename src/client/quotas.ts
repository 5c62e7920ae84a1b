// Puts each quota of a tenant beside its usage, for insic and the console.
import type { TenantReport } from '../contract/report-route.ts'
import type { UsageAndLimits } from '../contract/tenant-routes.ts'
import { sizeText } from './monitoring.ts'

export interface Quota {
  readonly title: string
  readonly used: number
  /** Null means unlimited. */
  readonly limit: number | null
  readonly format: (amount: number) => string
}

export const countText = (amount: number): string => amount.toLocaleString('en-US')

export function quotasOf({ limits, usage }: UsageAndLimits, { rates }: TenantReport): Quota[] {
  const quota = (title: string, used: number, limit: number | null, format = countText): Quota => ({
    title,
    used,
    limit,
    format,
  })
  return [
    quota('Disk', usage.diskBytes, limits.diskBytes, sizeText),
    quota('Cache', usage.memoryBytes, limits.memoryBytes, sizeText),
    quota('Events in 24 hours', usage.events, limits.eventsPerDay),
    quota('Subscribers', usage.subscribers, limits.subscribers),
    ...(usage.apiKeys === undefined ? [] : [quota('API keys', usage.apiKeys, limits.apiKeys)]),
    quota('Data requests a second', rates.dataRequestsPerSecond, limits.dataRequestsPerSecond),
    quota('Event requests a second', rates.eventRequestsPerSecond, limits.eventRequestsPerSecond),
    ...(rates.key === null
      ? []
      : [quota('Requests a second of this API key', rates.key.requestsPerSecond, rates.key.limit)]),
  ]
}

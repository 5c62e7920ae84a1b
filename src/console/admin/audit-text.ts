// Puts a record of the audit log into plain words. `insic` prints the stored names instead, because scripts read them.
import { authorOf, sizeText } from '../../client/monitoring.ts'
import type { AuditEntry } from '../../contract/insight-routes.ts'
import { duration } from '../format.ts'

type Names = Readonly<Record<string, string>>

const ACTION_WORDS: Names = {
  account: 'ServiceAccount',
  entity: 'tenant',
  key: 'API key',
  declare: 'create or update',
  blob: 'file',
  limits: 'quotas',
}
const DETAIL_NAMES: Names = {
  bytes_on_disk: 'disk',
  bytes_in_memory: 'cache',
  events_emitted: 'events in 24 hours',
  api_keys: 'API keys',
  rate_per_second_data_limit: 'requests per second',
  rate_per_second_event_limit: 'events per second',
  ttl_ms: 'expires after',
  overlap_ms: 'old API key works for',
  db: 'database',
}
const OWN_KEY_NAMES = new Set(['declared', 'chosen', 'chosen, guessable'])
const CHOSEN_KEY_CHANGES: Names = { set: 'has a chosen API key', none: 'has no chosen API key' }

/** Example: `entity.create` becomes `tenant: create`. */
export function actionText({ action }: AuditEntry): string {
  return action
    .split('.')
    .map((word) => ACTION_WORDS[word] ?? word.replaceAll('-', ' '))
    .join(': ')
}

/** Shows a tenant's own API keys by their IDs, because their stored names mean nothing to a reader. */
export function targetText({ details, target }: AuditEntry): string {
  if (target === null) return '–'
  const keyId = details['key_id']
  return typeof keyId === 'string' && OWN_KEY_NAMES.has(target) ? keyId : target
}

/** The names of a tenant's own API keys only say how they were made. */
export function authorText(record: AuditEntry): string {
  return authorOf(record.by?.kind === 'entity' ? { ...record, by: { ...record.by, key: '' } } : record)
}

/** Example: `disk: 1.0 KiB; subscribers: unlimited`. */
export function detailsText({ action, details }: AuditEntry): string {
  const hasLimits = action === 'limits.set' || action === 'entity.declare'
  return Object.entries(details)
    .flatMap(([name, value]) => {
      if (name.endsWith('key_id') || (value === null && !hasLimits)) return []
      const text = valueText(name, value)
      if (name === 'chosen_key') return CHOSEN_KEY_CHANGES[text] ?? []
      return `${DETAIL_NAMES[name] ?? name.replaceAll('_', ' ')}: ${text}`
    })
    .join('; ')
}

function valueText(name: string, value: unknown): string {
  if (value === null) return 'unlimited'
  if (typeof value === 'string') return value || 'none'
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  if (typeof value === 'number' && name.startsWith('bytes_')) return sizeText(value)
  if (typeof value === 'number' && name.endsWith('_ms')) return duration(value)
  return Array.isArray(value) ? value.join(', ') : JSON.stringify(value)
}

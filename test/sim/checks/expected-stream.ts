// Lists what subscribers and watchers must receive according to the committed log.
import type { Expected, Received } from '../../../src/check/stream-order.ts'
import type { Space, TenantId } from '../../../src/state/commands/commands.ts'
import type { ModelWrite } from '../model/model-tenant.ts'
import type { CommittedHistory } from './committed-history.ts'

/** The events or writes that a stream must receive. */
export type Interest = { readonly tenantId: TenantId } & (
  | { readonly type: 'events'; readonly scope: string; readonly topics: readonly string[] }
  | { readonly type: 'writes'; readonly space: Space; readonly prefix: string }
)

/** Returns everything that a stream must receive after a position, in order. */
export function expectedOf(interest: Interest, history: CommittedHistory, after = 0): readonly Expected[] {
  const { tenantId } = interest
  if (interest.type === 'events') {
    const { scope, topics } = interest
    return history.events
      .filter((event) => event.eventId > after && event.tenantId === tenantId && topics.includes(event.topic))
      .map(({ eventId, topic, data, timeMs }) => {
        const at = new Date(timeMs).toISOString()
        const text = /^[\d-]|[\r\n]/.test(data) ? `,"text":${JSON.stringify(data)}` : ''
        return {
          position: eventId,
          json: `{"topic":"${scope}:${topic}","data":${data},"emitted_at":"${at}","id":${eventId},"plain_topic":"${topic}"${text}}`,
        }
      })
  }
  const revisions = new Map<number, string[]>()
  for (const write of history.writes) {
    const { revision, space, key } = write
    if (revision <= after) continue
    if (write.tenantId !== tenantId || space !== interest.space || !key.startsWith(interest.prefix)) continue
    revisions.set(revision, [...(revisions.get(revision) ?? []), changeJson(write)])
  }
  return [...revisions].map(([revision, changes]) => ({
    position: revision,
    json: `{"revision":${revision},"changes":[${changes.join(',')}]}`,
  }))
}

/** Nodes subtract how far they know the clock to be ahead. This adds it again. */
export function inClusterTime(
  one: Received,
  expected: readonly Expected[],
  { excessesMs }: CommittedHistory,
): Received {
  if (one.type !== 'item') return one
  const wanted = expected.find(({ position }) => position === one.position)?.json
  for (const clockAheadMs of excessesMs) {
    const json = one.json.replaceAll(/(?<="(emitted|expires)_at":")[^"]+/g, (time) =>
      new Date(Date.parse(time) + clockAheadMs).toISOString(),
    )
    if (json === wanted) return { ...one, json }
  }
  return one
}

function changeJson({ key, record }: ModelWrite): string {
  if (record === null) return `{"key":${JSON.stringify(key)},"value":null}`
  const { value, expiresAtMs } = record
  const expiry = expiresAtMs === 0 ? 'null' : `"${new Date(expiresAtMs).toISOString()}"`
  return `{"key":${JSON.stringify(key)},"value":${JSON.stringify(value)},"expires_at":${expiry}}`
}

// The reads of simulated clients: single keys, and several kinds of prefix reads. Records each response as text, with its index and time,
// so that it can later be compared with the model.
import type { LogIndex } from '../../../src/raft/types.ts'
import type { Space, TenantId } from '../../../src/state/commands/commands.ts'
import type { StateReader, StoredRecord } from '../../../src/state/state-reader.ts'
import type { CommittedHistory, FoundRecord } from '../checks/committed-history.ts'
import { textOf } from '../model/model-operations.ts'

interface OnKeys {
  readonly space: Space
  readonly tenantId: TenantId
  /** The key for `get`, or the prefix for all other reads. */
  readonly key: string
}

export type ReadRequest = OnKeys &
  (
    | { readonly type: 'get' }
    | { readonly type: 'count' }
    | { readonly type: 'keys'; readonly offset: number; readonly limit: number }
    | { readonly type: 'entries'; readonly after: string | null; readonly reverse: boolean; readonly limit: number }
  )

export interface Observation {
  /** The index that the node had applied at the time of the read. */
  readonly asOf: LogIndex
  /** The last index of the batch that was being written. The read may already have seen it. */
  readonly through: LogIndex
  readonly nowMs: number
  readonly text: string
}

const DENIED = 'the entity is deleted'

/** Reads from the state of a node. Call this after the read barrier, like the services do. */
export async function observe(
  state: { readonly reader: StateReader; readonly applyingThrough: LogIndex },
  request: ReadRequest,
  wallMs: number,
): Promise<Observation> {
  const { reader, applyingThrough } = state
  const nowMs = Math.max(wallMs, reader.timeMs)
  const asOf = reader.appliedIndex
  const isActive = reader.tenant(request.tenantId)?.status === 'active'
  const text = isActive ? await answerOf(reader, request, nowMs) : DENIED
  // A count scans the store, which can begin later.
  return { asOf, through: request.type === 'count' ? state.applyingThrough : applyingThrough, nowMs, text }
}

async function answerOf(reader: StateReader, request: ReadRequest, nowMs: number): Promise<string> {
  const { space, tenantId } = request
  const key = Buffer.from(request.key, 'latin1')
  switch (request.type) {
    case 'get': {
      const record = reader.get(space, tenantId, key, nowMs)
      return record === undefined ? '' : lineOf(request.key, record)
    }
    case 'count':
      return String(await reader.count(space, tenantId, key, nowMs))
    case 'keys': {
      const { offset, limit } = request
      const keys = await reader.listKeys({ space, tenantId, prefix: key, offset, limit }, nowMs)
      return keys.map(textOf).join(' ')
    }
    case 'entries': {
      const { reverse, limit, after } = request
      const page = { space, tenantId, prefix: key, reverse, limit, sizeBytesMax: Number.POSITIVE_INFINITY }
      const behind = after === null ? {} : { after: Buffer.from(after, 'latin1') }
      const { records, hasMore } = await reader.list({ ...page, ...behind }, nowMs)
      const lines = records.map((record) => lineOf(textOf(record.key), record))
      return [...lines, hasMore ? 'more' : 'end'].join(' ')
    }
  }
}

/** Returns what a sequential store would return at an index. */
export function expectedText(
  history: CommittedHistory,
  request: ReadRequest,
  { asOf, nowMs }: Observation,
  index = asOf,
): string {
  const { space, tenantId, key } = request
  if (!history.isActive(tenantId, asOf)) return DENIED
  const found = history.recordsAt(space, tenantId, key, index, nowMs)
  switch (request.type) {
    case 'get':
      return found
        .filter((record) => record.key === key)
        .map(lineOfModel)
        .join('')
    case 'count':
      return String(found.length)
    case 'keys':
      return found
        .slice(request.offset, request.offset + request.limit)
        .map((record) => record.key)
        .join(' ')
    case 'entries': {
      const { after, reverse, limit } = request
      const inOrder = reverse ? found.toReversed() : found
      const behind = inOrder.filter((record) => after === null || (reverse ? record.key < after : record.key > after))
      return [...behind.slice(0, limit).map(lineOfModel), behind.length > limit ? 'more' : 'end'].join(' ')
    }
  }
}

function lineOf(key: string, { value, revision, expiresAtMs }: StoredRecord): string {
  return `${key}=${value.toString('latin1')}@${revision}!${expiresAtMs}`
}

function lineOfModel({ key, value, revision, expiresAtMs }: FoundRecord): string {
  return `${key}=${value}@${revision}!${expiresAtMs}`
}

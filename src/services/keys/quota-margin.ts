// Lets the workers of a queue exceed a quota a little, because taking a job needs room before finishing it frees any.
import { latin1Of } from '../../base/latin1.ts'
import { isPageKey } from '../../state/collection-records.ts'
import type { EntityId, Space } from '../../state/commands/commands.ts'
import { nameOf } from '../../state/database-keys.ts'
import type { Parts } from '../core/parts.ts'

const MARGIN_SHARE = 0.05
/** Far more than a producer needs between creating a job and pushing it. */
const DUE_AGE_MS_MIN = 250

/** Where workers keep jobs and results, with commands that look like those of any other client. */
const WORKER_KEYS = [
  // Celery
  /unacked_(index|mutex)$|_kombu\.binding\.|celery-task(set)?-meta-|\.reply\.celery\.pidbox/,
  // Sidekiq
  /^(retry|dead)$/,
  // BullMQ
  /:stalled-check$/,
]

export const isWorkerKey = (key: Buffer): boolean => WORKER_KEYS.some((pattern) => pattern.test(latin1Of(nameOf(key))))

export const isQuotaCode = (code: string): boolean => code === 'DISK_LIMIT_EXCEEDED' || code === 'MEMORY_LIMIT_EXCEEDED'

/** Sidekiq takes a job that is due with one command, and pushes it to its queue with another. Before version 8, its times are in seconds. */
function isDueJob(sent: string): boolean {
  const [createdMs = 0, pushedMs = 0] = ['"created_at":', '"enqueued_at":'].map((name) => {
    const at = sent.lastIndexOf(name)
    const time = at === -1 ? Number.NaN : Number.parseFloat(sent.slice(at + name.length))
    return time < 1e11 ? 1_000 * time : time
  })
  return pushedMs - createdMs >= DUE_AGE_MS_MIN
}

/** BullMQ also pauses a queue before it deletes it. */
const isPause = (sent: string, changed: readonly { readonly key: Buffer }[]): boolean =>
  sent.includes('paused') && changed.every(({ key }) => isPageKey(key) || /:(meta|events|marker)$/.test(latin1Of(key)))

export class QuotaMargin {
  readonly #deps: Parts<'clock' | 'reader'>

  constructor(deps: Parts<'clock' | 'reader'>) {
    this.#deps = deps
  }

  /** Whether a command keeps or finishes a job, although it takes none. `sent` contains its arguments. */
  isForJob(
    entityId: EntityId,
    sent: Buffer,
    changed: readonly { readonly space: Space; readonly key: Buffer }[],
  ): boolean {
    const { clock, reader } = this.#deps
    const text = latin1Of(sent)
    if (isDueJob(text) || isPause(text, changed)) return true
    return changed.some(({ key, space }) => {
      if (isPageKey(key)) return false
      // BullMQ has a lock beside the hash of an active job, whose progress and logs grow.
      const jobKey = latin1Of(key).replace(/:logs$/, '')
      const find = (name: string) => reader.get(space, entityId, Buffer.from(name, 'latin1'), clock.nowMs())
      return isWorkerKey(key) || (find(`${jobKey}:lock`) !== undefined && find(jobKey)?.collection?.type === 'hash')
    })
  }

  /** Only one commit at a time may rely on this. Other writes can fill the quota meanwhile, so the room below it does not count. */
  hasRoom(entityId: EntityId, space: Space, addedBytes: number): boolean {
    const { reader } = this.#deps
    const kind = space === 'value' ? 'diskBytes' : 'memoryBytes'
    const limit = reader.entity(entityId)?.limits[kind] ?? 0
    return Math.max(reader.usage(entityId)[kind], limit) + addedBytes <= (1 + MARGIN_SHARE) * limit
  }
}

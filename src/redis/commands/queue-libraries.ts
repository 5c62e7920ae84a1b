// Guesses whether a write comes from a queue's worker, and may therefore use the margin above a quota. Commands that take jobs are known
// from the table of commands. The writes here look like those of any other client. Do not add more guesses: each also matches the data of
// other applications. docs/reference/REDIS-REFERENCE.md lists them.
import { latin1Of } from '../../base/latin1.ts'
import type { Space } from '../../contract/limits.ts'
import { isPageKey } from '../../state/collection-records.ts'
import { nameOf } from '../../state/database-keys.ts'
import type { StoredRecord } from '../../state/state-reader.ts'

/** Far more than a producer needs between creating a job and pushing it. */
const DUE_AGE_MS_MIN = 250

interface Changed {
  readonly space: Space
  readonly key: Buffer
}

/** What only the executor knows about a write. */
interface Circumstances {
  /** Contains its arguments, with one character for each byte. */
  readonly sent: string
  readonly find: (space: Space, key: Buffer) => StoredRecord | undefined
}

interface QueueLibrary {
  readonly name: string
  readonly testedVersion: string
  /** Where its workers keep jobs and results. */
  readonly keys: RegExp
  readonly matches?: (changed: readonly Changed[], circumstances: Circumstances) => boolean
}

const QUEUE_LIBRARIES: readonly QueueLibrary[] = [
  {
    name: 'BullMQ',
    testedVersion: '6.9',
    keys: /:stalled-check$/,
    matches: (changed, { find, sent }) => isPause(sent, changed) || changed.some((one) => isActiveJob(one, find)),
  },
  {
    name: 'Celery',
    testedVersion: '5.7',
    keys: /unacked_(index|mutex)$|_kombu\.binding\.|celery-task(set)?-meta-|\.reply\.celery\.pidbox/,
  },
  { name: 'Sidekiq', testedVersion: '6.4', keys: /^(retry|dead)$/, matches: (_, { sent }) => isDueJob(sent) },
]

const WORKERS_KEYS = new RegExp(QUEUE_LIBRARIES.map(({ keys }) => keys.source).join('|'))

/** Whether a write keeps or finishes a job, although it takes none. Without `circumstances`, only the names of its keys count. */
export function isWorkersWrite(changed: readonly Changed[], circumstances?: Circumstances): boolean {
  const keys = changed.filter(({ key }) => !isPageKey(key))
  if (keys.some(({ key }) => WORKERS_KEYS.test(latin1Of(nameOf(key))))) return true
  return circumstances !== undefined && QUEUE_LIBRARIES.some(({ matches }) => matches?.(keys, circumstances))
}

/** BullMQ also pauses a queue before it deletes it. */
const isPause = (sent: string, changed: readonly Changed[]): boolean =>
  sent.includes('paused') && changed.every(({ key }) => /:(meta|events|marker)$/.test(latin1Of(key)))

/** BullMQ has a lock beside the hash of an active job, whose progress and logs grow. */
function isActiveJob({ key, space }: Changed, find: Circumstances['find']): boolean {
  const jobKey = latin1Of(key).replace(/:logs$/, '')
  const recordOf = (name: string) => find(space, Buffer.from(name, 'latin1'))
  return recordOf(`${jobKey}:lock`) !== undefined && recordOf(jobKey)?.collection?.type === 'hash'
}

/** Sidekiq takes a job that is due with one command, and pushes it to its queue with another. Before version 8, its times are in seconds. */
function isDueJob(sent: string): boolean {
  const [createdMs = 0, pushedMs = 0] = ['"created_at":', '"enqueued_at":'].map((name) => {
    const at = sent.lastIndexOf(name)
    const time = at === -1 ? Number.NaN : Number.parseFloat(sent.slice(at + name.length))
    return time < 1e11 ? 1_000 * time : time
  })
  return pushedMs - createdMs >= DUE_AGE_MS_MIN
}

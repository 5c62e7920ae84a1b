// Keeps the large replies of a transaction out of its receipt, and so out of the log. The client's node reads them first, and the job watches
// their keys instead. If one has changed, or this node was behind, the job does nothing, and the whole transaction is sent.
import { SEED_COUNT } from '../executor/formats.ts'
import type { Seen } from '../executor/formats.ts'
import { hasFlag } from '../redis/commands/command.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { placeId } from '../state/claims.ts'
import { readFetched } from '../state/fetching.ts'
import { BriefReads } from './brief-reads.ts'
import { onlyReads, placesOfReads } from './request.ts'
import type { Request } from './request.ts'

/** A reply up to this size is not worth watching its keys. */
const REPLY_BYTES_MAX = 1024
const WATCHED_COUNT_MAX = 256
/** A key that has changed is probably busy, and each miss costs a trip to the leader. */
const SKIPPED_COUNT = 64
const leftToSkip = new WeakMap<RedisConnection, number>()

export const noteMiss = (connection: RedisConnection): void => void leftToSkip.set(connection, SKIPPED_COUNT)

export interface EarlyReads {
  readonly replies: ReadonlyMap<Request, Buffer>
  readonly watched: readonly Seen[]
}

/** Whether it can only change the keys that it names. */
const isPlain = ({ command, context, error, places, plan }: Request): boolean =>
  error === null && context.space === 'value' && (plan !== null || places.length > 0) && !hasFlag(command, 'fills-key')

const idsOf = (request: Request): string[] =>
  request.command.access === 'publish' ? [] : placesOfReads([request]).map(({ key, space }) => placeId(space, key))

/** Leaves out the reads of keys that the transaction changes, because others often change those too. */
export async function readEarly(connection: RedisConnection, requests: readonly Request[]): Promise<EarlyReads> {
  const early = { replies: new Map<Request, Buffer>(), watched: [] as Seen[] }
  if (!requests.some(onlyReads) || !requests.every(isPlain)) return early
  const skipped = leftToSkip.get(connection) ?? 0
  if (skipped > 0) {
    leftToSkip.set(connection, skipped - 1)
    return early
  }
  const { random, reader, services } = connection.deps
  const { tenantId } = connection.caller
  const written = new Set(requests.filter((one) => !onlyReads(one)).flatMap(idsOf))
  const reads = requests.filter(
    (one) => onlyReads(one) && !hasFlag(one.command, 'depends-on-time') && !idsOf(one).some((id) => written.has(id)),
  )
  const [trials, brief] = [new BriefReads(connection, reader), new BriefReads(connection, reader)]
  const read = async (request: Request): Promise<void> => {
    const [seed, places] = [random.int(SEED_COUNT), placesOfReads([request])]
    const trial = await readFetched(reader, tenantId, () => trials.tryOut(request, seed), places)
    if (!Buffer.isBuffer(trial) || trial.length <= REPLY_BYTES_MAX) return
    // Unlike the trial, this counts as a hit, and creates cursors.
    const keep = (): void => {
      if (services.locks.isLocked(tenantId, ['value'])) return
      const seen: Seen[] = (brief.seen = [])
      const reply = brief.run(request, seed)
      if (!Buffer.isBuffer(reply) || early.watched.length + seen.length > WATCHED_COUNT_MAX) return
      early.replies.set(request, reply)
      early.watched.push(...seen)
    }
    await readFetched(reader, tenantId, keep, places)
  }
  // The job reports what is wrong with a record.
  await Promise.allSettled(reads.slice(0, WATCHED_COUNT_MAX).map(read))
  return early
}

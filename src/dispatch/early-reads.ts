// Keeps large replies out of the executor, its receipts and the log. The client's node reads them first, and sends the revisions of their
// keys. The leader only runs such a read if one of these has changed, or this node was behind.
import { SEED_COUNT } from '../executor/formats.ts'
import type { JobCommand, JobPart, Outcome, Seen, Submitted } from '../executor/formats.ts'
import { hasFlag } from '../redis/commands/command.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { placeId } from '../state/claims.ts'
import { readFetched } from '../state/fetching.ts'
import { BriefReads } from './brief-reads.ts'
import { readsLargerThan } from './joined-reads.ts'
import { isIdempotent, onlyReads, placesOfReads } from './request.ts'
import type { Request } from './request.ts'

/** A reply up to this size is not worth reading twice. */
const REPLY_BYTES_MAX = 1024
const KEY_COUNT_MAX = 256

/** Adds the replies that the leader has left out. */
type Complete = (submitted: Submitted, outcome: Outcome) => Outcome

const idsOf = (request: Request): string[] =>
  request.command.access === 'publish' ? [] : placesOfReads([request]).map(({ key, space }) => placeId(space, key))

/** It can change the database or the protocol of the commands after it. */
const isOfSession = ({ command }: Request): boolean => command.serve !== undefined

const isCandidate = ({ command, context, places, plan }: Request): boolean =>
  context.space === 'value' && (plan !== null || places.length > 0) && !hasFlag(command, 'depends-on-time')

/** Sets `known` in `parts`, which has one item for each request. Undefined if it has read nothing. */
export async function readEarly(
  connection: RedisConnection,
  requests: readonly Request[],
  parts: readonly (JobPart | Error | null)[],
): Promise<Complete | undefined> {
  const { random, reader, services } = connection.deps
  const { tenantId } = connection.caller
  // The retry for an idempotency key can reach another node.
  if (isIdempotent(connection) || requests.some(isOfSession)) return undefined
  const large = new Set(await readsLargerThan(connection, requests.filter(isCandidate), REPLY_BYTES_MAX))
  if (large.size === 0) return undefined
  const written = new Set(requests.filter((one) => !onlyReads(one)).flatMap(idsOf))
  const replies = new Map<JobCommand, Buffer>()
  const brief = new BriefReads(connection, reader)
  let keyCount = 0
  const read = (request: Request, { command }: JobPart): void => {
    if (services.locks.isLocked(tenantId, ['value'])) return
    const seen: Seen[] = (brief.seen = [])
    const reply = brief.run(request, random.int(SEED_COUNT))
    if (!Buffer.isBuffer(reply) || (keyCount += seen.length) > KEY_COUNT_MAX) return
    command.known = seen
    replies.set(command, reply)
  }
  const reading = requests.flatMap((request, at) => {
    const part = parts[at]
    if (!large.has(request) || !part || part instanceof Error || idsOf(request).some((id) => written.has(id))) return []
    return readFetched(reader, tenantId, () => read(request, part), placesOfReads([request]))
  })
  // The job reports what is wrong with a record.
  await Promise.allSettled(reading)
  return ({ job: { commands } }, outcome) => {
    const all = outcome.replies?.map((one, at) => (one.length === 0 && replies.get(commands[at] as JobCommand)) || one)
    return { ...outcome, replies: all ?? null }
  }
}

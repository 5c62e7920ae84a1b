// The path through the executor, for scripts, changes of collections, and the commands between them.
import { must } from '../base/assert.ts'
import { asError } from '../base/errors.ts'
import { BRIEF_KEYS_MAX } from '../contract/limits.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import { UNWANTED } from '../executor/formats.ts'
import type { Job, JobPart, Outcome, Place, Submitted } from '../executor/formats.ts'
import type { Later } from '../redis/commands/call.ts'
import { hashOf } from '../redis/commands/scripts.ts'
import { integerOf, placesOf } from '../redis/protocol/arguments.ts'
import { NO_SCRIPT, RedisError, isUnavailable } from '../redis/protocol/errors.ts'
import { isError } from '../redis/protocol/reply-writer.ts'
import { requiringSame } from '../services/requests/idempotency.ts'
import { accepted } from '../state/commands/commands.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import { readEarly } from './early-reads.ts'
import { REPLY_BYTES_AT_ONCE, commandsOf, isIdempotent } from './request.ts'
import type { DispatchContext, Request } from './request.ts'

const NO_BYTES = Buffer.alloc(0)

/** Answers the first requests. Each is one job. */
export async function runJobs(context: DispatchContext, requests: readonly Request[]): Promise<void> {
  const { answer, connection, jobs, report } = context
  const allParts: (JobPart | Error)[][] = []
  for (const request of requests) {
    const parts = []
    for (const one of request.transaction?.queued ?? [request]) parts.push(await partOrErrorOf(context, one))
    allParts.push(parts)
  }
  const complete = await readEarly(connection, commandsOf(requests), allParts.flat())
  const run = (job: Submitted): Promise<Outcome> =>
    complete === undefined ? jobs.run(job) : jobs.run(job).then((outcome) => complete(job, outcome))
  let isCut = false
  const isWanted = (): boolean => !isCut && !connection.hasQuit
  const running = allParts.map((parts, at) =>
    parts[0] instanceof Error && requests[at]?.transaction === undefined
      ? parts[0]
      : run({ ...jobOf(context, parts.filter(isPart)), isWanted }).catch(asError),
  )
  for (const request of requests) {
    const parts = must(allParts.shift(), 'each request has parts')
    const queued = request.transaction?.queued
    // Each reply is written and forgotten as soon as possible, because it can be large.
    const outcome = await must(running.shift(), 'each request has a job')
    if (outcome === UNWANTED) break
    if (outcome instanceof Error) {
      isCut ||= isUnavailable(outcome)
      if (queued !== undefined) context.onFailedTransaction(queued, runningMsOf(parts))
      answer(request, outcome, queued === undefined ? reportOf(parts[0]) : undefined)
      continue
    }
    report(outcome)
    if (queued === undefined) answer(request, withReceivers(request, replyOf(outcome)), reportOf(parts[0]))
    else answer(request, { replies: repliesOf(queued, parts, outcome), reports: parts.map(reportOf) })
    isCut ||= connection.out.sizeBytes > REPLY_BYTES_AT_ONCE
  }
}

const isPart = (part: JobPart | Error): part is JobPart => !(part instanceof Error)

function repliesOf(queued: readonly Request[], parts: readonly (JobPart | Error)[], { replies }: Outcome) {
  const left = must(replies ?? undefined, 'it has watched no keys').values()
  return queued.map((one, at) => {
    const part = parts[at]
    return part instanceof Error ? part : withReceivers(one, must(left.next().value, 'it has a reply'))
  })
}

export const runningMsOf = (parts: readonly (JobPart | Error)[]): number =>
  parts.reduce((sumMs, part) => sumMs + (reportOf(part)?.runningMs ?? 0), 0)

export const reportOf = (part: JobPart | Error | null | undefined): CommandReport | undefined =>
  part instanceof Error ? undefined : part?.command.report

/** Only this node knows its subscribers, so it makes the reply to PUBLISH. */
export const withReceivers = ({ command }: Request, reply: Buffer): Buffer | CommandResult[] =>
  command.access === 'publish' && !isError(reply) ? [accepted(0)] : reply

export const replyOf = ({ replies }: Outcome): Buffer => must(replies?.[0], 'a command has a reply')

export function jobOf(
  { caller, connection }: DispatchContext,
  parts: readonly JobPart[],
  more?: Partial<Job>,
): Submitted {
  const { database, out } = connection
  const commands = parts.map(({ command }) => command)
  const job = { grants: caller.grants, version: out.version, number: database.number, watched: [], commands, ...more }
  const hints: Place[] = [...job.watched]
  for (const part of parts) for (const hint of part.hints) hints.push(hint)
  const isWanted = (): boolean => connection.mayRun
  const onSent = connection.tracker?.ownWrites?.expect
  const { closeIfGivenUp: afterLongWait, hasMoved: isOutdated, id: connectionId } = connection
  const idempotency = idempotencyOf(caller, connection)
  return {
    caller,
    connectionId,
    afterLongWait,
    isOutdated,
    isWanted,
    onSent,
    client: connection,
    hints,
    job,
    idempotency,
  }
}

/** A retry runs no script that could be denied, so only a caller with the same permissions gets the replies. */
function idempotencyOf({ grants, tenantId }: Submitted['caller'], { client }: DispatchContext['connection']) {
  const idempotency = client.request?.idempotency
  if (idempotency === undefined) return undefined
  const permissions = Buffer.from(JSON.stringify(grants.map(({ rules }) => rules)))
  return requiringSame({ tenantId, idempotency }, permissions).idempotency
}

export function partOf({ args, places, plan }: Request): JobPart {
  const read = plan?.operations.filter((one) => one.op !== 'publish' && one.op !== 'replace')
  return { command: { args, text: null }, hints: read ?? places }
}

export const partOrErrorOf = (context: DispatchContext, request: Request): Later<JobPart | Error> =>
  request.error ?? (request.command.script ? scriptPartOf(context, request).catch(asError) : partOf(request))

async function scriptPartOf(
  { caller, connection }: DispatchContext,
  { args, command, context }: Request,
): Promise<JobPart> {
  const { questions } = connection.deps
  const keyCount = integerOf(args[2])
  if (keyCount < 0) throw new RedisError("ERR Number of keys can't be negative")
  if (3 + keyCount > args.length) throw new RedisError("ERR Number of keys can't be greater than number of args")
  const [, source = NO_BYTES] = args
  const hash = command.script === 'hash' ? hashOf(source) : questions.addScript(caller.tenantId, source)
  const text = await questions.scriptOf(caller, hash)
  // An earlier attempt may have had the script, so the executor answers.
  if (text === undefined && isIdempotent(connection)) return { command: { args, text: null }, hints: [] }
  if (text === undefined) throw new RedisError(NO_SCRIPT)
  return {
    command: { args: args.with(1, NO_BYTES), text },
    hints: placesOf(args.slice(3, 3 + Math.min(keyCount, BRIEF_KEYS_MAX)), context),
  }
}

// Checks that a request with an idempotency key takes effect at most once, however often clients repeat it.
import type { Command } from '../../../src/state/commands/commands.ts'
import type { CommittedHistory } from './committed-history.ts'
import { withoutRecords } from '../model/model-results.ts'
import type { Operation } from '../world/sim-clients.ts'
import { stableText } from '../stable-text.ts'

/** Identifies the request of a command. Null if it has no idempotency key. */
export function requestOf(command: Command): string | null {
  if (command.type === 'key.act') return requestOf(command.command)
  if (command.type !== 'once') return null
  return `${Buffer.from(command.idempotencyKey).toString('hex')} of ${command.tenantId}`
}

/** Returns the first error, or null. */
export function findRepetition(operations: readonly Operation[], history: CommittedHistory): string | null {
  const appliedAt = new Map<string, number>()
  for (const [at, { command, result }] of history.outcomes.entries()) {
    const request = command === undefined ? null : requestOf(command)
    // The result of a repeated request has the revision of the first one.
    if (request === null || result?.ok !== true || result.revision !== at + 1) continue
    const earlier = appliedAt.get(request)
    if (earlier !== undefined) return `the request ${request} was applied at ${earlier} and again at ${at + 1}`
    appliedAt.set(request, at + 1)
  }
  const answers = new Map<string, string>()
  for (const { result, work } of operations) {
    const request = work.type === 'write' ? requestOf(work.command) : null
    if (request === null || result?.ok !== true) continue
    const [answer, other] = [stableText(withoutRecords(result)), answers.get(request)]
    if (other !== undefined && other !== answer) return `the request ${request} returned ${other}, and then ${answer}`
    answers.set(request, answer)
  }
  return null
}

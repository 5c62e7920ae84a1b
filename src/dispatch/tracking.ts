// Tells the tracker of a connection what its commands are about to read and write.
import { needsDatabase, onlyReads } from '../redis/commands/access.ts'
import { keyNamesOf, waitOf } from '../redis/commands/command.ts'
import type { Tracker } from '../redis/session/tracker.ts'
import type { Request } from './request.ts'

/** CLIENT CACHING counts for the command after these. */
const TRANSPARENT: ReadonlySet<string> = new Set(['CLIENT', 'MULTI', 'EXEC'])

export async function track(tracker: Tracker, requests: readonly Request[], isTransaction = false): Promise<void> {
  for (const { args, command, context, error, transaction } of requests) {
    if (transaction !== undefined && error === null) await track(tracker, transaction.queued, true)
    const { access, fullName, name } = command
    tracker.isOverridden ||= isTransaction && fullName === 'client|caching' && tracker.options.flags.has('optin')
    // Invalidations would have to wait for as long as a command blocks.
    if (error === null && (access === 'get' || command.script) && waitOf(command, args) === null)
      await tracker.onRead(context, keyNamesOf(command, args))
    if (error === null && needsDatabase(access) && !onlyReads(access)) tracker.onWrite(context.space)
    tracker.isOverridden &&= isTransaction || TRANSPARENT.has(name)
  }
  if (isTransaction) tracker.isOverridden = false
}

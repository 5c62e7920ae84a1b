// What the audit log records about a change. The state machine stores it as JSON without interpreting it.
import type { AuditEntry } from '../../contract/insight-routes.ts'
import type { AuditedCommand, DirectCommand } from '../../state/commands/commands.ts'

/** The action whose target is a key prefix. */
export const VALUES_DELETED = 'values.delete'

/** What a record contains besides its time and the number of deleted keys, which the state machine adds. */
export type AuditNote = Omit<AuditEntry, 'id' | 'time'>
export type AuditChange = Pick<AuditNote, 'action' | 'entity' | 'target' | 'details'>
export type AuditDetails = AuditNote['details']
type AuditOrigin = Pick<AuditNote, 'address' | 'requestId' | 'nodeId'>

export interface RequestOrigin extends AuditOrigin {
  /** Root uses the tenant's key, in the console. */
  readonly isRootActing?: boolean | undefined
}

/** Records the changes of one request. */
export interface AuditTrail {
  /** What all records of the request have in common. */
  readonly origin: AuditOrigin & Pick<AuditNote, 'by'>
  /** Makes a command write an audit record if it changes anything. `details` adds what the command itself does not contain. */
  audited(command: DirectCommand, details?: AuditDetails): AuditedCommand
  /** For the next step of a deletion whose first step had the log index `revision`. */
  continuing(revision: number): AuditTrail
  /** Records a change that has already been made without a command. Never rejects, because the change cannot be undone. */
  note(change: AuditChange): Promise<void>
}

/** API keys, which begin with their ID, and root keys. People paste them where names belong, and apps use them in the names of values. */
const SECRETS = /(insi_[\w-]{24})[\w-]+|[\w+/]{80,}==/g

/** The record gets the cluster's time, so the note keeps how far that time is ahead. */
export function encodeAuditNote(note: AuditNote, clockAheadMs = 0): Buffer {
  return Buffer.from(
    JSON.stringify(clockAheadMs === 0 ? note : { ...note, excessMs: clockAheadMs }).replaceAll(SECRETS, '$1…'),
    'utf8',
  )
}

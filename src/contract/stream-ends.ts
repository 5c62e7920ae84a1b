// Why the server closes a stream: the close codes and reasons of WebSockets and of the last message in an event stream.

export interface StreamEnd {
  readonly code: number
  readonly reason: string
}

/** Separate, because they are all that the client needs, and its package has to be small. */
export const PURGED_CODE = 1001
export const ACCESS_ENDED_CODE = 4401

export const STREAM_ENDS = {
  /** The client has ended the stream. */
  left: { code: 1000, reason: '' },
  /** The caller used events/purge. */
  purged: { code: PURGED_CODE, reason: 'purged' },
  /** The caller used events/shake. */
  shaken: { code: 1001, reason: 'shaken' },
  /** The node is shutting down. Clients should subscribe on another node, starting after the last event they received. */
  stopping: { code: 1012, reason: 'node is stopping' },
  /** The subscriber's queue is full. Clients should subscribe again, starting after the last event they received. */
  tooSlow: { code: 1013, reason: 'too slow: resume since the last event' },
  /** The tenant's data was replaced with a backup. Clients should subscribe again, starting after the last event they received. */
  restored: { code: 1012, reason: 'entity was restored: resume' },
  /** The node had no free slots, and this key was using the most. */
  seatNeeded: { code: 1013, reason: 'node is full: resume on another node' },
  /** The node cannot tell whether the results of live views are current. Clients should connect again, if possible to another node. */
  notCurrent: { code: 1013, reason: 'results may be outdated: resume' },
  /** The node could not read the events that the client had missed. */
  failed: { code: 1011, reason: 'internal error' },
  /** The key was deleted, or it was an alias and its parent was deleted. */
  keyDeleted: { code: ACCESS_ENDED_CODE, reason: 'key deleted' },
  /** The signed token that opened the stream has expired. Clients should connect again with a new one. */
  tokenExpired: { code: ACCESS_ENDED_CODE, reason: 'token expired' },
  /** The ServiceAccount has been removed from its tenant, or has lost a permission. */
  accountRemoved: { code: ACCESS_ENDED_CODE, reason: 'account removed' },
  /** The watcher was too slow, or the node's state or the tenant's data was replaced. Clients should list the entries again, then watch. */
  changesLost: { code: 4410, reason: 'changes were lost: list again' },
  /** The client sent neither a message nor a pong in time. */
  silent: { code: 4408, reason: 'no pong' },
} as const satisfies Readonly<Record<string, StreamEnd>>

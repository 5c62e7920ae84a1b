// What a session needs from its client, which is a socket or an HTTP request: commands, a way for replies, and what it can put up with.
import type { Address } from '../../base/address.ts'
import type { ErrorDetails } from '../../base/errors.ts'
import type { TicketedRequest } from '../../services/admission/ticket.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import type { Outbox } from './outbox.ts'

/** A command with its arguments, or the reason why it has been discarded. */
export type Received = readonly Buffer[] | Error

interface Abilities {
  /** It can send more commands later, so settings for those make sense. */
  readonly canSendMore: boolean
  /** It would rather wait for an overloaded log than get an error. */
  readonly canWaitForLog: boolean
  /** It connects again after LOADING or a closed connection. */
  readonly canReconnect: boolean
}

interface Identity {
  readonly protocol: 'redis' | 'http'
  /** The port is 0 if it is not known. */
  readonly remoteAddress: Address
  /** Where the client has reached this node. */
  readonly localAddress: Address
  /** What HTTP has handed over. */
  readonly request: Pick<TicketedRequest, 'checkCaller' | 'idempotency' | 'isRootActing' | 'ticket'> | null
  /** Takes the room for one more client of the caller's tenant. Returns the error if there is none. */
  enter(caller: Caller): Error | null
  logFailedLogin(token: string, refusal?: ErrorDetails): void
  /** Adds the bytes that have been transferred since the last call. */
  countTraffic(tenant: { inputBytes: number; outputBytes: number }): void
}

interface Commands {
  /** Undefined if the next command has not arrived yet, or has to wait for memory. */
  take(): Received | undefined
  /** The commands that take() will return. */
  upcoming(): Iterable<readonly Buffer[]>
  /** Call this when take() has nothing, and all replies are sent. Returns a promise if it is worth asking again. Throws to end the session. */
  waitForMemory(): Promise<void> | undefined
  /** Resolves with false if nothing arrives in time. */
  moreData(untilMs: number): Promise<boolean>
  /** What has arrived, and has not been taken yet. */
  readonly heldBytes: number
  /** Whether a command has its memory, but is not complete yet. */
  readonly isInCommand: boolean
  /** The session has stopped taking commands. */
  onIdle(): void
}

interface Replies {
  /** Takes everything from `out`. The messages of `addMessages` follow in the same write. Returns a promise if further commands have to wait. */
  send(out: ReplyWriter, addMessages?: () => void): Promise<void> | undefined
  /** The same for the last reply, after which the connection is closed. */
  sendLast(out: ReplyWriter): void
  /** Whether more replies should be added before these are sent. */
  isTooSmall(out: ReplyWriter): boolean
  /** Where its messages wait. Null if it cannot receive any. */
  outbox(): Outbox | null
  readonly unsentBytes: number
}

interface Ending {
  /** Whether it may be gone. One that has only closed its side can still read replies. */
  readonly hasLeft: boolean
  /** Whether either side has begun to close the connection. */
  readonly isLeaving: boolean
  readonly isClosed: boolean
  /** What has arrived still runs if the client has closed the connection, but not if the node has. */
  readonly mayRun: boolean
  /** Closes the connection when the session is idle. */
  finish(): void
  /** Accepts no commands beyond those that have already arrived. */
  endSoon(): void
  /** Closes the connection at once. An HTTP request fails with `error`. */
  close(error?: Error): void
}

export interface SessionClient extends Abilities, Identity, Commands, Replies, Ending {}

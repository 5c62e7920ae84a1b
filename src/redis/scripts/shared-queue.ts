// While scripts on several nodes use the same keys, those of all nodes run on the leader, in one queue. Otherwise, the leader would be faster
// each time, and those of the other nodes would run again and again.
import type { Clock } from '../../base/clock.ts'
import { PEER_BATCH_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import type { Caller } from '../../services/caller.ts'
import { RedisError, errorReplyText } from '../errors.ts'
import { countWithRoom } from './script-messages.ts'
import type { Script, ScriptOutcome } from './script-messages.ts'

/** How long scripts run on the leader after a node has lost against another. */
const SHARED_MS = 10_000
const QUEUES_MAX = 1_000

/** Returns undefined if no other node is the leader, and resolves with null if there is no answer. */
export type AskLeader = (question: string) => Promise<string | null> | undefined

interface Request {
  readonly caller: Caller
  readonly scripts: readonly Script[]
  /** The term of the leader that should run them. Earlier releases do not send it. */
  readonly term?: number | undefined
}

type Answer = readonly (ScriptOutcome | { readonly error: string })[]

export class SharedQueue {
  readonly #clock: Clock
  readonly #askLeader: AskLeader
  /** Until when a queue is shared, in monotonic time. */
  readonly #untilMs = new RecentMap<string, number>(QUEUES_MAX)

  constructor(clock: Clock, askLeader: AskLeader) {
    this.#clock = clock
    this.#askLeader = askLeader
  }

  /** Called when the scripts of a queue have lost against other writers. */
  async begin(queueId: string): Promise<void> {
    // A leader without a listener for Redis clients does not answer.
    const canRun = (await this.#askLeader(jsonOf({ scripts: [] }))) === '[]'
    if (canRun) this.#untilMs.set(queueId, this.#clock.monotonicMs() + SHARED_MS)
  }

  /**
   * Runs the first scripts on the leader, as many as one message has room for, and resolves with an outcome or an error for each. Returns
   * undefined if they should run here.
   */
  run(queueId: string, { caller, scripts, term }: Request): Promise<readonly (ScriptOutcome | Error)[]> | undefined {
    if ((this.#untilMs.get(queueId) ?? 0) <= this.#clock.monotonicMs()) return undefined
    // This node has just checked the token, and its clock means nothing to others.
    const count = countWithRoom(scripts)
    if (count === 0) return undefined
    const request: Request = { caller: { ...caller, endsAtMs: null }, scripts: scripts.slice(0, count), term }
    return this.#askLeader(jsonOf(request))?.then((answer) => {
      if (answer === null) {
        // A new leader may be unable to run scripts.
        this.#untilMs.delete(queueId)
        throw insiError('OUTCOME_UNKNOWN')
      }
      return (valueOf(answer) as Answer).map((one) => ('error' in one ? new RedisError(one.error) : one))
    })
  }
}

/** Runs the scripts of another node. */
export async function answerScripts(
  text: string,
  run: (caller: Caller, script: Script, term: number | undefined) => Promise<ScriptOutcome>,
): Promise<string> {
  const { caller, scripts, term } = valueOf(text) as Request
  let sizeBytes = 0
  // Each outcome becomes text at once, because all of them together could fill the heap.
  const texts = scripts.map(async (script) => {
    const one = jsonOf(await run(caller, script, term).catch((error) => ({ error: errorReplyText(error) })))
    sizeBytes += one.length
    // The script has run, but the message has no room for its reply.
    return sizeBytes <= PEER_BATCH_SIZE_BYTES_MAX
      ? one
      : jsonOf({ error: errorReplyText(insiError('OUTCOME_UNKNOWN')) })
  })
  return `[${(await Promise.all(texts)).join(',')}]`
}

/** JSON in which bytes are base64. */
function jsonOf(value: unknown): string {
  return JSON.stringify(value, function (this: Readonly<Record<string, unknown>>, name, converted: unknown) {
    const original = this[name]
    if (!(original instanceof Uint8Array)) return converted
    return { base64: Buffer.from(original.buffer, original.byteOffset, original.length).toString('base64') }
  })
}

function valueOf(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown) => {
    const isBytes = typeof value === 'object' && value !== null && 'base64' in value
    return isBytes ? Buffer.from(String(value.base64), 'base64') : value
  })
}

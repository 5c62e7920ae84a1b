// Exchanges scripts with releases that have no executor. After a node has lost against other writers, it passes its scripts to the leader as
// JSON for some time. Otherwise, the leader would be faster each time.
import { PEER_BATCH_SIZE_BYTES_MAX, PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { ANY_UPLOAD, PERMISSIONS, SPACES } from '../../contract/grant.ts'
import type { Grant } from '../../contract/grant.ts'
import {
  UnexpectedShape,
  anything,
  boolean,
  count,
  integer,
  listOf,
  mapOf,
  named,
  nullable,
  object,
  optional,
  quantity,
  string,
} from '../../contract/shape.ts'
import type { Shape, ValueOf } from '../../contract/shape.ts'
import { STANDARD_DATABASES } from '../../state/database-keys.ts'
import { integerOf, word } from '../protocol/arguments.ts'
import { RedisError, errorReplyText } from '../protocol/errors.ts'
import { ReplyWriter } from '../protocol/reply-writer.ts'
import { writeValue } from '../lua/script-values.ts'
import type { ScriptValue } from '../lua/script-values.ts'
import { withoutShebang } from '../lua/shebang.ts'
import type { ExecutorDeps } from './executor.ts'
import type { Job, Outcome, Submitted } from './formats.ts'

/** How long scripts run on the leader after a node has lost against another. */
const SHARED_MS = 10_000
const LANES_MAX = 1_000
const ARGUMENT_OVERHEAD_BYTES = 64

/** The members of these messages keep their names from the code. */
const members: typeof object = (all) =>
  object(Object.fromEntries(Object.entries(all).map(([name, one]) => [name, named(name, one)])) as typeof all)

const checked = <Value>(is: (json: unknown) => json is Value): Shape<Value> => ({
  ...anything,
  fromWire: (json) => {
    if (!is(json)) throw new UnexpectedShape('invalid')
    return json
  },
})

function isValue(json: unknown): json is ScriptValue {
  if (json === null || Number.isInteger(json) || Buffer.isBuffer(json)) return true
  if (Array.isArray(json)) return json.every(isValue)
  return typeof json === 'object' && Buffer.isBuffer('ok' in json ? json.ok : 'err' in json && json.err)
}

const oneOf = <const Value>(...values: readonly Value[]) =>
  checked((json): json is Value => values.includes(json as Value))
const BYTES = checked((json) => Buffer.isBuffer(json))
const GRANTS = listOf(
  members({
    permissions: listOf(oneOf(...PERMISSIONS)),
    spaces: listOf(oneOf(...SPACES)),
    keyPrefixes: nullable(listOf(string())),
    topics: nullable(listOf(string())),
    requestsPerSecond: nullable(quantity),
  }),
)
const SCRIPT = members({
  text: BYTES,
  keys: listOf(BYTES),
  args: listOf(BYTES),
  isReadOnly: boolean(),
  space: oneOf('value', 'cache'),
  grants: GRANTS,
})
type Script = ValueOf<typeof SCRIPT>

const REQUEST = members({
  /** Absent if the node only asks whether the leader can run scripts. */
  caller: optional(
    members({
      kind: oneOf('root', 'entity', 'alias', 'key'),
      entityId: integer(),
      keyUuid: string(),
      presentedKeyUuid: string(),
      scope: string(),
      grants: GRANTS,
      endsAtMs: nullable(quantity),
    }),
  ),
  scripts: listOf(SCRIPT),
  /** The term of the leader that should run them. */
  term: optional(integer()),
})
const REPLY = members({ reply: checked(isValue), operationCount: count() })
const FAILURE = members({ error: string() })

/** One for each of the first scripts. Empty unless the answer is valid. */
function resultsOf(answer: string | null): readonly (ValueOf<typeof REPLY> | ValueOf<typeof FAILURE>)[] {
  try {
    const all = listOf(mapOf(anything)).fromWire(parsed(answer ?? '[]'))
    return all.map((one) => ('error' in one ? FAILURE : REPLY).fromWire(one))
  } catch {
    return []
  }
}

type LegacyDeps = Pick<ExecutorDeps, 'clock' | 'questions' | 'replicator'>

export class LegacyScripts {
  readonly #deps: LegacyDeps
  /** Until when a lane is shared, in monotonic time. */
  readonly #untilMs = new RecentMap<string, number>(LANES_MAX)

  constructor(deps: LegacyDeps, run: (submitted: Submitted) => Promise<Outcome>) {
    this.#deps = deps
    deps.questions.runScripts = (question) => this.#answer(question, run)
  }

  /** Called when the scripts of a lane have lost against other writers. */
  async begin(lane: string): Promise<void> {
    const { clock, questions } = this.#deps
    // An earlier release only answers if it has a listener for Redis clients.
    if ((await questions.runOnLeader(jsonOf({ scripts: [] }))) === '[]')
      this.#untilMs.set(lane, clock.monotonicMs() + SHARED_MS)
  }

  /** Runs the first jobs on the leader, and resolves with an outcome or an error for each. Returns undefined if they should run here. */
  run(lane: string, all: readonly Submitted[]): Promise<readonly (Outcome | Error)[]> | undefined {
    const { clock, questions, replicator } = this.#deps
    if ((this.#untilMs.get(lane) ?? 0) <= clock.monotonicMs()) return undefined
    const scripts: Script[] = []
    let sizeBytes = 0
    for (const { job } of all) {
      const script = scriptOf(job)
      if (script === null) break
      for (const { length } of [script.text, ...script.keys, ...script.args])
        sizeBytes += length + ARGUMENT_OVERHEAD_BYTES
      if (sizeBytes > PEER_VALUE_SIZE_BYTES_MAX) break
      scripts.push(script)
    }
    if (all[0] === undefined || scripts.length === 0) return undefined
    // This node has just checked the token, and its clock means nothing to others.
    const request: ValueOf<typeof REQUEST> = {
      caller: { ...all[0].caller, grants: legacyGrantsOf(all[0].caller.grants), endsAtMs: null },
      scripts,
      term: replicator.term,
    }
    return questions.runOnLeader(jsonOf(request))?.then((answer) => {
      const results = resultsOf(answer)
      if (results.length === 0 || results.length > scripts.length) {
        // A new leader may be unable to run scripts.
        this.#untilMs.delete(lane)
        throw insiError('OUTCOME_UNKNOWN')
      }
      return results.map((one, at) => {
        if ('error' in one) return new RedisError(one.error)
        const out = new ReplyWriter()
        out.version = all[at]?.job.version === 3 ? 3 : 2
        writeValue(out, one.reply)
        return { failure: null, replies: [out.take()], operationCount: one.operationCount }
      })
    })
  }

  async #answer(question: string, run: (submitted: Submitted) => Promise<Outcome>): Promise<string> {
    const { replicator } = this.#deps
    const { caller, scripts, term = replicator.term } = REQUEST.fromWire(parsed(question))
    if (caller === undefined) return '[]'
    // After a pause, a leader finds out that there is a later one. Other nodes no longer expect their scripts to take effect.
    const isWanted = (): boolean => term === replicator.term
    let sizeBytes = 0
    // Each outcome becomes text at once, because all of them together could fill the heap.
    const texts = scripts.map(async (script) => {
      const hints = script.keys.map((key) => ({ space: script.space, key }))
      const one = await run({
        caller: { ...caller, grants: grantsOf(caller.grants) },
        job: jobOf(script),
        hints,
        isWanted,
      }).then(
        ({ operationCount, replies }) =>
          jsonOf({ reply: valueOfReply(replies?.[0] ?? Buffer.alloc(0)), operationCount }),
        (error: unknown) => jsonOf({ error: errorReplyText(error) }),
      )
      sizeBytes += one.length
      // The script has run, but the message has no room for its reply.
      return sizeBytes <= PEER_BATCH_SIZE_BYTES_MAX
        ? one
        : jsonOf({ error: errorReplyText(insiError('OUTCOME_UNKNOWN')) })
    })
    return `[${(await Promise.all(texts)).join(',')}]`
  }
}

/** Null if earlier releases cannot run the job. */
function scriptOf({ commands: [command, more], grants, number, watched }: Job): Script | null {
  const space = Object.values(STANDARD_DATABASES).find((one) => one.number === number)?.space
  if (!command?.text || more !== undefined || watched.length > 0 || space === undefined) return null
  const [name, , keyCount, ...others] = command.args
  const { hasNoWrites, text } = withoutShebang(command.text)
  const isReadOnly = hasNoWrites || word(name).endsWith('_RO')
  return {
    text,
    keys: others.slice(0, integerOf(keyCount)),
    args: others.slice(integerOf(keyCount)),
    isReadOnly,
    space,
    grants: legacyGrantsOf(grants),
  }
}

/** Earlier releases require all of these rules to match, so they allow less. */
function legacyGrantsOf(grants: readonly Grant[]): ValueOf<typeof GRANTS> {
  return grants.flatMap(({ requestsPerSecond, rules }) => rules.map((rule) => ({ ...rule, requestsPerSecond })))
}

function grantsOf(legacy: ValueOf<typeof GRANTS>): Grant[] {
  return legacy.map(({ requestsPerSecond, ...rule }) => ({ rules: [{ ...rule, ...ANY_UPLOAD }], requestsPerSecond }))
}

function jobOf({ args, grants, isReadOnly, keys, space, text }: Script): Job {
  const start = [isReadOnly ? 'EVAL_RO' : 'EVAL', '', String(keys.length)].map((one) => Buffer.from(one))
  const commands = [{ args: [...start, ...keys, ...args], text }]
  return { grants: grantsOf(grants), version: 2, number: STANDARD_DATABASES[space].number, watched: [], commands }
}

/** Reverses writeValue(). */
function valueOfReply(reply: Buffer): ScriptValue {
  let at = 0
  const next = (): ScriptValue => {
    const end = reply.indexOf('\r\n', at)
    const [kind, line] = [reply.toString('latin1', at, at + 1), reply.subarray(at + 1, end)]
    const number = Number(line.toString())
    at = end + 2
    if (kind === '+' || kind === '-') return kind === '+' ? { ok: line } : { err: line }
    if (kind === ':') return number
    if (kind === '*') return Array.from({ length: number }, next)
    if (number < 0) return null
    at += number + 2
    return reply.subarray(end + 2, at - 2)
  }
  return next()
}

/** JSON in which bytes are base64. */
function jsonOf(value: unknown): string {
  return JSON.stringify(value, function (this: Readonly<Record<string, unknown>>, name, converted: unknown) {
    const original = this[name]
    return Buffer.isBuffer(original) ? { base64: original.toString('base64') } : converted
  })
}

function parsed(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown) => {
    const isBytes = typeof value === 'object' && value !== null && 'base64' in value
    return isBytes ? Buffer.from(String(value.base64), 'base64') : value
  })
}

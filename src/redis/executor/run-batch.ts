// Runs the jobs of a batch one after the other, each with the changes of those before it. It needs nothing else from the node than answers
// to its questions, so it can run in a thread.
import { latin1Of } from '../../base/latin1.ts'
import { requireAccess } from '../../services/authorization/grants.ts'
import type { Space } from '../../state/commands/commands.ts'
import type { ReadValue } from '../../state/thread-reader.ts'
import type { CollectionCommand } from '../commands/call.ts'
import { upper } from '../commands/options.ts'
import { authorize, isRead, planContextOf, routesOf, writeTime } from '../commands/plan.ts'
import type { PlanContext, Replies } from '../commands/plan.ts'
import { DATA_COMMANDS } from '../commands/strings.ts'
import { COLLECTION_COMMANDS } from '../commands/table.ts'
import { MIB } from '../lua/lua-stack.ts'
import type { Lua } from '../lua/lua.ts'
import { ReplyValue, writeValue } from '../lua/script-values.ts'
import type { ScriptValue } from '../lua/script-values.ts'
import { withoutShebang } from '../lua/shebang.ts'
import { databaseNumberOf, integerOf, isArityMet, word } from '../protocol/arguments.ts'
import { NO_DATABASE, RedisError, errorReplyText, isRefusal } from '../protocol/errors.ts'
import { ReplyWriter } from '../protocol/reply-writer.ts'
import { KEY_LIST_COMMANDS } from './batch-lists.ts'
import { CollectionCall } from './collection-call.ts'
import {
  EMPTY_OUTCOME,
  SEED_COUNT,
  answerFormat,
  batchFormat,
  decodeJobs,
  effectsFormat,
  failedOutcome,
  outcomeFormat,
  questionFormat,
} from './formats.ts'
import type { Batch, Found, Job, JobCommand } from './formats.ts'
import { Ended, NoRoom, Overlay } from './overlay.ts'

const WRONG_COUNT = 'ERR Wrong number of args calling command from script'
const READ_ONLY = 'ERR Write commands are not allowed from read-only scripts.'
/** No more jobs are added after this, because a batch has the same time limit as a single script. */
const FULL_STEPS = 5_000_000
/** The same, so that the reply of the next job still fits into the receipts. */
const FULL_REPLY_BYTES = 256 * 1024
/** Between the jobs of a request. Each of their commands takes the next seed. */
const SEED_STEP = 65_537

/** Takes and returns what formats.ts has encoded. `readValue` is much faster than a question. */
export function runBatch(lua: Lua, encoded: Buffer, ask: (question: Buffer) => Buffer, readValue?: ReadValue): Buffer {
  const batch = batchFormat.decode(encoded)
  lua.use(batch.entityId)
  const overlay = new Overlay(
    batch,
    (question) => answerFormat.decode(ask(questionFormat.encode(question))),
    readValue && !batch.isFrozen ? (key) => foundValue(readValue, batch, key) : undefined,
  )
  const outcomes: Buffer[][] = []
  let [jobCount, replyBytes] = [0, 0]
  const startStepCount = lua.stepCount
  const isFull = (): boolean =>
    jobCount >= batch.jobCountMax ||
    overlay.isFull ||
    replyBytes > FULL_REPLY_BYTES ||
    lua.stepCount - startStepCount > FULL_STEPS
  all: for (const { jobs, seed, spaces } of batch.requests) {
    const own: Buffer[] = []
    outcomes.push(own)
    for (const job of decodeJobs(jobs)) {
      const undo = overlay.mark()
      let outcome: Buffer
      try {
        outcome = new JobRun({ batch, job, lua, overlay, spaces, seed: seed + SEED_STEP * own.length }).run()
      } catch (error) {
        const isCut = error instanceof NoRoom || error instanceof Ended
        undo(!isCut)
        // It will be the first job of the next batch.
        if (isCut && (jobCount > 0 || error instanceof Ended)) break all
        outcome = failedOutcome(error)
      }
      own.push(outcome)
      jobCount += 1
      replyBytes += outcome.length
      if (isFull()) break all
    }
  }
  return effectsFormat.encode({ outcomes, ...overlay.effects })
}

/** Undefined if the record is damaged, because the node has to find that out itself. */
function foundValue(readValue: ReadValue, { entityId, nowMs }: Batch, key: Buffer): Found | undefined {
  try {
    const {
      expiresAtMs = 0,
      isCollection = false,
      isLost = false,
      payload = null,
      revision = 0,
    } = readValue(entityId, key, nowMs) ?? {}
    return isLost ? undefined : { space: 'value', key, revision, value: payload, expiresAtMs, isLost, isCollection }
  } catch {
    return undefined
  }
}

interface JobParts {
  readonly batch: Batch
  readonly job: Job
  readonly lua: Lua
  readonly overlay: Overlay
  readonly spaces: readonly Space[]
  readonly seed: number
}

/** What commands depend on. A script has its own. */
interface Scope {
  /** Of the database. Null if the last SELECT has failed. */
  number: number | null
  readonly isReadOnly: boolean
}

class JobRun {
  readonly #parts: JobParts
  #operationCount = 0
  #seedCount = 0

  constructor(parts: JobParts) {
    this.#parts = parts
  }

  run(): Buffer {
    const { job, overlay } = this.#parts
    overlay.prepare(job.watched)
    const replies = job.watched.every((one) => overlay.isUnchanged(one)) ? this.#replies() : null
    return outcomeFormat.encode({ ...EMPTY_OUTCOME, replies, operationCount: this.#operationCount })
  }

  #replies(): Buffer[] {
    const { commands, number, version } = this.#parts.job
    const scope: Scope = { number, isReadOnly: false }
    const out = new ReplyWriter()
    out.version = version === 3 ? 3 : 2
    const { replyBytesMax } = this.#parts.batch
    let sizeBytes = 0
    return commands.map(({ args, text }) => {
      try {
        if (text === null) this.#command(out, args, scope)
        else writeValue(out, this.#script(args, text, scope))
      } catch (error) {
        out.take()
        out.error(textOf(error))
      }
      sizeBytes += out.sizeBytes
      if (sizeBytes <= replyBytesMax) return out.take()
      throw new NoRoom(`ERR the replies of the transaction are too large. The limit is ${replyBytesMax / MIB} MiB`)
    })
  }

  #nextSeed(): number {
    this.#seedCount += 1
    return (this.#parts.seed + this.#seedCount) % SEED_COUNT
  }

  #script([name, , count, ...others]: JobCommand['args'], source: Buffer, { number }: Scope): ScriptValue {
    const { lua } = this.#parts
    const { hasNoWrites, text } = withoutShebang(source)
    if (word(name) === 'SCRIPT') return lua.check(text)
    if (number === null) throw new RedisError(NO_DATABASE)
    const scope: Scope = { number, isReadOnly: hasNoWrites || word(name).endsWith('_RO') }
    const keyCount = integerOf(count)
    const lists = { KEYS: others.slice(0, keyCount), ARGV: others.slice(keyCount) }
    return lua.run(text, lists, this.#nextSeed(), (args) => this.#call(args, scope))
  }

  /** Runs a command for a script. */
  #call(args: readonly (string | undefined)[], scope: Scope): ScriptValue {
    const reply = new ReplyValue()
    const name = upper(args[0])
    try {
      // The script can ignore an error, and would then change the wrong database.
      if (name === 'SELECT') scope.number = null
      const given = args.filter((one) => one !== undefined)
      if (args.length === 0) throw new RedisError('ERR Please specify at least one argument for this call')
      if (given.length < args.length) throw new RedisError('ERR Command arguments must be strings or integers')
      const command = COLLECTION_COMMANDS.get(name)
      const operationCount =
        command === undefined
          ? this.#command(
              reply,
              given.map((one) => Buffer.from(one, 'latin1')),
              scope,
            )
          : this.#collectionCommand(reply, command, given, scope)
      this.#operationCount += operationCount
      return reply.value
    } catch (error) {
      return { err: Buffer.from(textOf(error)) }
    }
  }

  /** Returns the number of operations. */
  #command(out: Replies, args: readonly Buffer[], scope: Scope): number {
    const name = word(args[0])
    const command = COLLECTION_COMMANDS.get(name)
    if (command !== undefined) return this.#collectionCommand(out, command, args.map(latin1Of), scope)
    if (Object.hasOwn(DATA_COMMANDS, name)) return this.#dataCommand(out, name, args, scope)
    if (Object.hasOwn(KEY_LIST_COMMANDS, name)) return this.#listCommand(out, name, args, scope)
    if (name === 'SELECT') {
      scope.number = null
      if (args.length !== 2) throw new RedisError(WRONG_COUNT)
      scope.number = databaseNumberOf(args[1])
      out.status('OK')
    } else if (name === 'PING' && args.length === 1) out.status('PONG')
    else if ((name === 'ECHO' || name === 'PING') && args.length === 2) out.bytes(args[1])
    else if (name === 'TIME') writeTime(out, this.#parts.batch.nowMs)
    else throw new RedisError(`ERR scripts cannot call the command '${name}'`)
    return 0
  }

  #dataCommand(out: Replies, name: string, args: readonly Buffer[], scope: Scope): number {
    const { job, overlay } = this.#parts
    const command = DATA_COMMANDS[name]
    if (command === undefined || !isArityMet(command.arity, args)) throw new RedisError(WRONG_COUNT)
    const number = scope.number ?? (name === 'PUBLISH' ? job.number : null)
    if (number === null) throw new RedisError(NO_DATABASE)
    const context = this.#contextOf(number)
    const plan = command.plan(args, context)
    authorize(job, command.route(context.space, args), plan)
    if (scope.isReadOnly && !plan.operations.every(isRead)) throw new RedisError(READ_ONLY)
    const isPossible = plan.together?.compare.every(({ key, space }) => !overlay.exists(space, key as Buffer)) ?? true
    plan.reply(out, isPossible ? overlay.run(plan.operations) : [])
    return plan.operations.length
  }

  #collectionCommand(out: Replies, command: CollectionCommand, args: readonly string[], scope: Scope): number {
    const { batch, job, overlay } = this.#parts
    if (!isArityMet(command.arity, args) || !passesCheck(command, args)) throw new RedisError(WRONG_COUNT)
    if (scope.number === null) throw new RedisError(NO_DATABASE)
    if (scope.isReadOnly && command.route !== 'get') throw new RedisError(READ_ONLY)
    const [context, seed, { replyBytesMax }] = [this.#contextOf(scope.number), this.#nextSeed(), batch]
    new CollectionCall({ overlay, context, grants: job.grants, out, seed, replyBytesMax }).run(command, args.slice(1))
    return 1
  }

  #contextOf(number: number): PlanContext {
    const { batch, spaces } = this.#parts
    return planContextOf(number, {
      spaceOf: (one) => spaces[one] ?? 'value',
      nowMs: () => batch.nowMs,
      valueBytesMax: batch.valueBytesMax,
      cacheTtlMs: batch.cacheTtlMs,
      // Only the client's node knows its subscribers.
      receiverCount: () => 0,
    })
  }

  #listCommand(out: Replies, name: string, args: readonly Buffer[], scope: Scope): number {
    const { job, overlay, spaces } = this.#parts
    const command = KEY_LIST_COMMANDS[name]
    if (command === undefined || !isArityMet(command.arity, args)) throw new RedisError(WRONG_COUNT)
    if (scope.number === null) throw new RedisError(NO_DATABASE)
    if (scope.isReadOnly && command.route === 'deleteRange') throw new RedisError(READ_ONLY)
    const seed = this.#nextSeed()
    const lists = (command.numbers ?? [scope.number]).map((number) => {
      const space = spaces[number] ?? 'value'
      const { grants } = requireAccess(job, routesOf(space)[command.route])
      return { overlay, grants, seed, database: { number, space } }
    })
    const replies = lists.map((one) => command.run(one, args))
    replies.at(-1)?.(out)
    return 1
  }
}

function passesCheck({ check }: CollectionCommand, args: readonly string[]): boolean {
  try {
    check?.(args.slice(1))
    return true
  } catch {
    return false
  }
}

/** Throws what ends the whole job. */
function textOf(error: unknown): string {
  if (isRefusal(error)) throw error
  return errorReplyText(error)
}

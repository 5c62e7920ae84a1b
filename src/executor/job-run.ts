// Runs the commands of one job against an overlay, and those that its scripts call.
import { must } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import { seededInt } from '../base/hash-mix.ts'
import { latin1Of } from '../base/latin1.ts'
import { insiError } from '../contract/errors.ts'
import type { Space } from '../contract/limits.ts'
import { authorize, needsDatabase, onlyReads, routeOf } from '../redis/commands/access.ts'
import { isForWorkers, keyNamesOf } from '../redis/commands/command.ts'
import type { TableEntry } from '../redis/commands/command.ts'
import { Hash } from '../redis/commands/hash.ts'
import { fail, upper } from '../redis/commands/options.ts'
import { isRead, planContextOf } from '../redis/commands/plan.ts'
import type { PlanContext } from '../redis/commands/plan.ts'
import { COMMANDS, lookUp } from '../redis/commands/table.ts'
import type { Lua } from '../redis/lua/lua.ts'
import { ReplyValue } from '../redis/lua/script-values.ts'
import type { ScriptValue } from '../redis/lua/script-values.ts'
import { withoutShebang } from '../redis/lua/shebang.ts'
import { databaseNumberOf, integerOf, isArityMet, placesOf, word } from '../redis/protocol/arguments.ts'
import {
  NO_DATABASE,
  NO_SCRIPT,
  RedisError,
  errorReplyText,
  isRefusal,
  tooMuchToCopy,
} from '../redis/protocol/errors.ts'
import { ReplyWriter } from '../redis/protocol/reply-writer.ts'
import type { Replies } from '../redis/protocol/reply-writer.ts'
import { requireAccess, requireFlushable, requireLists } from '../services/access/grants.ts'
import { hasSizeLimit } from '../services/access/value-sizes.ts'
import { batchListsOf } from './batch-lists.ts'
import { CollectionCall } from './collection-call.ts'
import type { Reporter } from './command-reports.ts'
import { EMPTY_OUTCOME, SEED_COUNT, encodeOutcomeFromPieces } from './formats.ts'
import type { Batch, Job, JobCommand } from './formats.ts'
import { runOperations } from './operations.ts'
import type { Overlay } from './overlay.ts'
import { SizeGuard } from './size-guard.ts'

const WRONG_COUNT = 'ERR Wrong number of args calling command from script'
const READ_ONLY = 'ERR Write commands are not allowed from read-only scripts.'
const NO_CACHE = 'A command on a cache database cannot have an Idempotency-Key. Nothing was changed'

const OUTCOME_BYTES = 32
const LENGTH_BYTES_MAX = 5

interface JobParts {
  readonly batch: Batch
  readonly job: Job
  /** Its position in its request. */
  readonly jobAt: number
  readonly lua: Lua | null
  readonly reporter: Reporter | null
  readonly overlay: Overlay
  readonly spaces: readonly Space[]
  readonly seed: number
  /** The leader records its flush, so the outcome does not ask the sender to. */
  readonly isAudited: boolean
  /** It has an idempotency key, whose result would outlive a change of the cache. */
  readonly isIdempotent: boolean
}

/** What commands depend on. A script has its own. */
interface Scope {
  /** Of the database. Null if the last SELECT has failed. */
  number: number | null
  readonly isScript: boolean
  readonly isReadOnly: boolean
  context?: PlanContext
}

export class JobRun {
  /** Whether it has taken or finished a job of a queue. */
  isWorker = false
  readonly #parts: JobParts
  readonly #outcome = { ...EMPTY_OUTCOME }
  #seedCount = 0
  #replyBytes = 0

  constructor(parts: JobParts) {
    this.#parts = parts
  }

  run(): Buffer {
    const { job, overlay } = this.#parts
    overlay.sizeGuard = undefined
    overlay.prepare(job.watched)
    const replies = job.watched.every((one) => overlay.isUnchanged(one)) ? this.#replies() : null
    const sizeBytes = this.#replyBytes + LENGTH_BYTES_MAX * (replies?.length ?? 0)
    overlay.noteCopy(sizeBytes)
    return encodeOutcomeFromPieces({ ...this.#outcome, replies }, OUTCOME_BYTES + sizeBytes)
  }

  /** Each in pieces. */
  #replies(): Buffer[][] {
    const { commands, number, version } = this.#parts.job
    const scope: Scope = { number, isScript: false, isReadOnly: false }
    const out = new ReplyWriter()
    out.version = version === 3 ? 3 : 2
    const { replyBytesMax } = this.#parts.batch.batchLimits
    return commands.map(({ args, known, text }, commandAt) => {
      try {
        if (known?.every((one) => this.#parts.overlay.isUnchanged(one)) === true) return []
        if (args[0]?.length === 0) this.#sweep(out, args, scope)
        else if (text === null) this.#command(out, withoutScript(lookUp(args)), args, scope)
        else this.#script(out, args, text, scope)
      } catch (error) {
        out.takeParts()
        out.error(textOf(error))
      } finally {
        this.#parts.reporter?.onCommand(this.#parts.jobAt, commandAt)
      }
      this.#replyBytes += out.sizeBytes
      this.#parts.overlay.noteCopy(out.sizeBytes)
      if (this.#replyBytes <= replyBytesMax) return out.takeParts()
      throw tooMuchToCopy(this.#replyBytes, replyBytesMax)
    })
  }

  /** For the command without a name, which only field-sweeper.ts can send. A key keeps its space if that of its database changes. */
  #sweep(out: Replies, [, space, name]: JobCommand['args'], scope: Scope): void {
    const { job, overlay } = this.#parts
    const context: PlanContext = { ...this.#contextOf(job.number, scope), space: String(space) as Space }
    const call = new CollectionCall({ overlay, context, grants: [], out, seed: 0, replyBytesMax: 0 })
    // It frees room, so a quota must not stop its batch.
    this.isWorker = true
    const remove = (): number => new Hash(call, name?.toString('latin1')).removeExpired(undefined, () => overlay.isFull)
    call.run('delete', () => out.integer(remove()), [])
  }

  #nextSeed(): number {
    this.#seedCount += 1
    return seededInt(this.#parts.seed, this.#seedCount, SEED_COUNT)
  }

  #script(out: ReplyWriter, [name, , count, ...others]: JobCommand['args'], source: Buffer, { number }: Scope): void {
    const lua = must(this.#parts.lua, 'scripts only run in a thread')
    const { hasNoWrites, text } = withoutShebang(source)
    if (word(name) === 'SCRIPT') return lua.check(out, text)
    if (number === null) throw new RedisError(NO_DATABASE)
    const scope: Scope = { number, isScript: true, isReadOnly: hasNoWrites || word(name).endsWith('_RO') }
    const keyCount = integerOf(count)
    const lists = { KEYS: others.slice(0, keyCount), ARGV: others.slice(keyCount) }
    lua.run(out, text, lists, this.#nextSeed(), (args, version) => this.#call(args, version, scope))
  }

  /** Runs a command for a script. */
  #call(args: readonly (string | undefined)[], version: 2 | 3, scope: Scope): ScriptValue {
    const reply = new ReplyValue(version)
    const name = COMMANDS.has(args[0] ?? '') ? (args[0] as string) : upper(args[0])
    try {
      // The script can ignore an error, and would then change the wrong database.
      if (name === 'SELECT') scope.number = null
      if (args.length === 0) throw new RedisError('ERR Please specify at least one argument for this call')
      if (args.includes(undefined)) throw new RedisError('ERR Command arguments must be strings or integers')
      const named = COMMANDS.get(name) ?? fail(cannotCall(name))
      const entry = named.children === null || args.length === 1 ? named : named.children.get(upper(args[1]))
      if (entry === undefined || !isArityMet(entry.arity, args)) throw new RedisError(WRONG_COUNT)
      const count = this.#calledCommand(reply, entry, args as readonly string[], scope)
      if (entry.access === 'publish') this.#outcome.eventCount += count
      else this.#outcome.operationCount += count
      return reply.value
    } catch (error) {
      return { err: Buffer.from(textOf(error)) }
    }
  }

  /** As in Valkey, MONITOR shows a call that has failed, but not one that was refused. AUTH and CONFIG are among those. */
  #calledCommand(out: Replies, entry: TableEntry, args: readonly string[], scope: Scope): number {
    const { job, reporter } = this.#parts
    if (reporter?.wantsCalls !== true) return this.#command(out, entry, args, scope)
    let isRefused = entry.name !== 'SELECT' && (entry.plan ?? entry.list ?? entry.run) === undefined
    try {
      return this.#command(out, entry, args, scope)
    } catch (error) {
      isRefused ||= error instanceof InsiError && error.code === 'PERMISSION_DENIED'
      throw error
    } finally {
      if (!isRefused) reporter.onCall(scope.number ?? job.number, args, entry.group === 'pubsub')
    }
  }

  /** Returns the number of operations. */
  #command(out: Replies, entry: TableEntry, args: readonly (Buffer | string)[], scope: Scope): number {
    const { batch, job, overlay } = this.#parts
    const { list, onlyAppends, plan, run } = entry
    const access = job.grants.length > 0 && onlyAppends?.(args.map(bytesOf)) ? 'append' : entry.access
    if (hasSizeLimit(job)) overlay.sizeGuard = new SizeGuard(job, access === 'append' ? access : 'write')
    overlay.tidy()
    overlay.onCommand?.(args.length)
    if (entry.name === 'SELECT') {
      scope.number = null
      scope.number = databaseNumberOf(args.map(bytesOf)[1])
      out.status('OK')
      return 0
    }
    if (scope.number === null && needsDatabase(access)) throw new RedisError(NO_DATABASE)
    if (scope.context?.number !== (scope.number ?? job.number))
      scope.context = this.#contextOf(scope.number ?? job.number, scope)
    const { context } = scope
    if (plan !== undefined) {
      const bytes = args.map(bytesOf)
      const { operations, reply } = plan(bytes, context)
      if (access !== null) authorize(job, routeOf(entry.accessWith?.(bytes) ?? access, context.space), operations)
      if (scope.isReadOnly && !operations.every(isRead)) throw new RedisError(READ_ONLY)
      reply(out, runOperations(overlay, operations))
      return operations.length
    }
    if (access === null || (list ?? run) === undefined) throw new RedisError(cannotCall(entry.name))
    if (scope.isReadOnly && !onlyReads(access)) throw new RedisError(READ_ONLY)
    const seed = this.#nextSeed()
    const { grants } = job
    const { replyBytesMax } = batch.batchLimits
    if (run === undefined) {
      requireLists(requireAccess(job, routeOf(access, context.space)), context)
      const open = (number = context.number) => {
        const space = context.spaceOf(number)
        if (access === 'deleteRange') requireFlushable(batch, space)
        return { overlay, grants: requireAccess(job, routeOf(access, space)).grants, database: { number, space } }
      }
      void list?.(batchListsOf(open, seed, this.#onFlush), args.map(bytesOf), out)
      return 1
    }
    // Otherwise, a wrong key would only be noticed when the others have members.
    if (grants.length > 0)
      authorize(job, routeOf(access, context.space), placesOf(keyNamesOf(entry, args.map(bytesOf)), context))
    const texts = args.slice(1).map((one) => (typeof one === 'string' ? one : latin1Of(one)))
    const { storeCount } = overlay
    new CollectionCall({ overlay, context, grants, out, seed, replyBytesMax }).run(access, run, texts)
    this.isWorker ||= overlay.storeCount > storeCount && isForWorkers(entry)
    return 1
  }

  readonly #onFlush = (number: number, afterIndex: number): void => {
    if (this.#parts.isAudited) return
    this.#outcome.flushedBits |= 1 << number
    this.#outcome.flushedAfter = afterIndex
  }

  #contextOf(number: number, { isScript }: Scope): PlanContext {
    const { batch, isIdempotent, overlay, spaces } = this.#parts
    return planContextOf(number, {
      spaceOf: (one) => {
        if (isIdempotent && spaces[one] === 'cache') throw insiError('IDEMPOTENCY_KEY_UNSUPPORTED', NO_CACHE)
        return spaces[one] ?? 'value'
      },
      nowMs: () => batch.nowMs,
      clockAheadMs: batch.clockAheadMs,
      valueBytesMax: batch.valueBytesMax,
      cacheTtlMs: batch.cacheTtlMs,
      hasReplicas: () => batch.hasReplicas,
      // Outside of scripts, the client's node fills it in.
      receiverCount: (topic) => (isScript ? overlay.ask({ type: 'receivers', topic }).count : 0),
    })
  }
}

/** The sender had no text for it. */
const withoutScript = (entry: TableEntry): TableEntry => (entry.script === undefined ? entry : fail(NO_SCRIPT))
const bytesOf = (one: Buffer | string): Buffer => (typeof one === 'string' ? Buffer.from(one, 'latin1') : one)
const cannotCall = (name: string): string => `ERR scripts cannot call the command '${name}'`

/** Throws what ends the whole job. */
function textOf(error: unknown): string {
  if (isRefusal(error)) throw error
  return errorReplyText(error)
}

// The program of a script thread. It runs scripts one after the other, without the rest of the node: it gets all records that they need, and
// returns all changes.
import { parentPort } from 'node:worker_threads'
import { GUARDED_COMMANDS_MAX } from '../../contract/limits.ts'
import type { EntityId, Space } from '../../state/commands/commands.ts'
import { databaseOf, word } from '../arguments.ts'
import { DATA_COMMANDS } from '../data-commands.ts'
import { NO_DATABASE, RedisError, errorReplyText } from '../errors.ts'
import { authorize, isRead } from '../plan.ts'
import type { Replies } from '../plan.ts'
import { ScriptEnd } from './lua-stack.ts'
import { Lua } from './lua.ts'
import { ScriptData } from './script-data.ts'
import { SCRIPT_KEYS_MAX } from './script-messages.ts'
import type { Script, ScriptAnswer, ScriptJob, ScriptOutcome, ScriptValue } from './script-messages.ts'

const MS_PER_SECOND = 1_000
const WRONG_COUNT = 'ERR Wrong number of args calling command from script'
/** Replies of all scripts together. */
const REPLY_BYTES_MAX = 2 * 1024 * 1024

/** Returns fewer results if the replies become too large. The other scripts have not run then. */
function runScripts(lua: Lua, job: ScriptJob): ScriptAnswer {
  const data = new ScriptData(job)
  const outcomes: ScriptOutcome[] = []
  let replyBytes = 0
  for (const [at, script] of job.scripts.entries()) {
    if (replyBytes > REPLY_BYTES_MAX || data.missing.length > SCRIPT_KEYS_MAX) break
    const undo = data.mark()
    const commands = new ScriptCommands(script, job, data)
    let reply: ScriptValue
    try {
      const lists = { KEYS: script.keys, ARGV: script.args }
      reply =
        job.isCheck === true
          ? lua.check(script.text)
          : lua.run(script.text, lists, job.seeds[at] ?? 0, (args) => commands.run(args))
    } catch (error) {
      if (!(error instanceof ScriptEnd)) throw error
      undo()
      reply = { err: Buffer.from(error.message) }
    }
    outcomes.push({ reply, operationCount: commands.operationCount })
    replyBytes += lua.returnedBytes
  }
  // The node refuses more than these anyway, so the others do not have to fill its heap.
  if (data.missing.length > 0) return { missing: data.missing.slice(0, SCRIPT_KEYS_MAX + 1) }
  return { outcomes, operations: data.changes().slice(0, GUARDED_COMMANDS_MAX + 1) }
}

/** The commands of one script. */
class ScriptCommands {
  operationCount = 0
  readonly #script: Script
  readonly #job: ScriptJob
  readonly #data: ScriptData
  /** Null if the last SELECT has failed. */
  #space: Space | null

  constructor(script: Script, job: ScriptJob, data: ScriptData) {
    this.#script = script
    this.#job = job
    this.#data = data
    this.#space = script.space
  }

  run(args: readonly (Buffer | undefined)[]): ScriptValue {
    const reply = new ReplyValue()
    try {
      // The script can ignore an error, and would then change the wrong database.
      if (word(args[0]) === 'SELECT') this.#space = null
      const given = args.filter((one) => one !== undefined)
      if (args.length === 0) throw new RedisError('ERR Please specify at least one argument for this call')
      if (given.length < args.length) throw new RedisError('ERR Command arguments must be strings or integers')
      this.#answer(reply, given)
      return reply.value
    } catch (error) {
      return { err: Buffer.from(errorReplyText(error)) }
    }
  }

  #answer(reply: ReplyValue, args: readonly Buffer[]): void {
    const name = word(args[0])
    const { nowMs, standardTtlMs, valueBytesMax } = this.#job
    if (name === 'SELECT') {
      if (args.length !== 2) throw new RedisError(WRONG_COUNT)
      this.#space = databaseOf(args[1])
      reply.status('OK')
    } else if (name === 'PING' && args.length === 1) reply.status('PONG')
    else if (name === 'ECHO' && args.length === 2) reply.bytes(args[1])
    else if (name === 'TIME') {
      reply.array(2)
      reply.bytes(String(Math.floor(nowMs / MS_PER_SECOND)))
      reply.bytes(String((nowMs % MS_PER_SECOND) * MS_PER_SECOND))
    } else {
      const command = Object.hasOwn(DATA_COMMANDS, name) ? DATA_COMMANDS[name] : undefined
      if (command === undefined) throw new RedisError(`ERR scripts cannot call the command '${name}'`)
      const { arity } = command
      if (arity < 0 ? args.length < -arity : args.length !== arity) throw new RedisError(WRONG_COUNT)
      const space = this.#space ?? (name === 'PUBLISH' ? this.#script.space : null)
      if (space === null) throw new RedisError(NO_DATABASE)
      const plan = command.plan(args, {
        space,
        nowMs: () => nowMs,
        valueBytesMax,
        standardTtlMs: standardTtlMs[space],
        // Only known after the script.
        receiverCount: () => 0,
      })
      authorize(this.#script, command.route(space, args), plan)
      if (this.#script.isReadOnly && !plan.operations.every(isRead)) {
        throw new RedisError('ERR Write commands are not allowed from read-only scripts.')
      }
      this.operationCount += plan.operations.length
      const isPossible = plan.together?.compare.every((one) => this.#data.isMissing(one)) ?? true
      plan.reply(reply, isPossible ? plan.operations.map((operation) => this.#data.run(operation)) : [])
    }
  }
}

/** Makes a value for Lua of a reply. */
class ReplyValue implements Replies {
  #list: ScriptValue[] | undefined
  #single: ScriptValue = null

  get value(): ScriptValue {
    return this.#list ?? this.#single
  }

  array(_count: number): void {
    this.#list = []
  }

  bytes(value: Buffer | string | null | undefined): void {
    this.#add(typeof value === 'string' ? Buffer.from(value) : (value ?? null))
  }

  integer(value: number | bigint | string): void {
    this.#add(Number(value))
  }

  null(): void {
    this.#add(null)
  }

  status(text: string): void {
    this.#add({ ok: Buffer.from(text) })
  }

  #add(value: ScriptValue): void {
    if (this.#list === undefined) this.#single = value
    else this.#list.push(value)
  }
}

const lua = new Lua()
let lastEntityId = 0
parentPort?.on('message', ({ entityId, job }: { readonly entityId: EntityId; readonly job: ScriptJob }) => {
  if (entityId !== lastEntityId) lua.forget()
  lastEntityId = entityId
  parentPort?.postMessage(runScripts(lua, job))
})
parentPort?.postMessage('ready')

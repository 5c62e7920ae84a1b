// Runs Redis commands in the shell. Requests have no state, so this remembers the database and collects the commands of a transaction.
import { REDIS_QUOTE_ADVICE, redisWordsOf, wordsOf } from '../../base/shell-quoted.ts'
import { InsiClient } from '../../client/client.ts'
import type { RedisReply } from '../../client/redis.ts'
import { printReply } from '../actions/redis.ts'
import { CommandFailure } from '../command.ts'
import type { CliCommand, CommandContext, Run } from '../command.ts'
import { parseCommandWords, parseGlobalFlags, requireCount } from '../command-line.ts'
import { findCommand } from '../commands.ts'
import { VALUE_COMMANDS } from '../table/key-values.ts'

/** Runs an action with the client of the shell, and hides its errors. */
type RunQuietly = (action: Run) => Promise<unknown>

type Command = readonly Buffer[]

const nameOf = (command: Command): string => String(command[0]).toUpperCase()

export class RedisSession {
  readonly #runQuietly: RunQuietly
  #names: readonly string[] | undefined
  /** Undefined for a durable database 0. */
  #selected: { readonly db: number; readonly isCache: boolean } | undefined
  /** The commands since MULTI. */
  #queued: Command[] | undefined

  constructor(runQuietly: RunQuietly) {
    this.#runQuietly = runQuietly
  }

  /** For the prompt, as in redis-cli. */
  get state(): string {
    return (this.#selected?.db ? `[${this.#selected.db}]` : '') + (this.#queued === undefined ? '' : '(TX)')
  }

  /** The server's commands in lower case, with subcommands such as `client|list`. Undefined if it cannot be asked. */
  async names(): Promise<readonly string[] | undefined> {
    if (this.#names === undefined) {
      await this.#runQuietly(async (context) => {
        this.#names = (await new InsiClient(context.http()).redis(['COMMAND', 'LIST'])) as string[]
      })
    }
    return this.#names
  }

  /** The action that runs the line, if it is a Redis command. A line that is valid for insic is one only within a transaction. */
  async actionFor(line: string): Promise<Run | undefined> {
    const command = redisWordsOf(Buffer.from(line).toString('latin1'))?.map((word) => Buffer.from(word, 'latin1'))
    if (command?.length === 0) return undefined
    const action: Run = (context) => this.#run(context, command)
    if (this.#queued !== undefined) return action
    const name = String(command?.[0] ?? wordsOf(line)?.[0]).toLowerCase()
    if (name === 'insic' || name.startsWith('-') || isForInsic(wordsOf(line) ?? [])) return undefined
    // Without the names, the action says why the server cannot be asked.
    return (await this.names())?.includes(name) === false ? undefined : action
  }

  /** A command of insic, changed so that it uses the selected database unless it names one. */
  placed(words: readonly string[]): readonly string[] {
    if (this.#selected === undefined) return words
    try {
      const { rest } = parseGlobalFlags(words)
      const found = findCommand(rest)
      if (found.type !== 'command' || found.command.path[0] === 'cache') return words
      const { command } = found
      const { args, flags } = parseCommandWords({ ...command, flags: withoutDefaults(command) }, found.rest)
      if (!command.flags?.some(({ name }) => name === 'db') || 'db' in flags || args[0]?.includes('://')) return words
      const space = this.#selected.isCache && VALUE_COMMANDS.includes(command) ? ['cache'] : []
      const globals = words.slice(0, words.length - rest.length)
      return [...globals, ...space, ...command.path, '--db', String(this.#selected.db), ...found.rest]
    } catch {
      // The command reports the invalid flag.
      return words
    }
  }

  async #run(context: CommandContext, command: Command | undefined): Promise<void> {
    if (command === undefined) {
      // The transaction must not run without it.
      this.#queued?.push([Buffer.from('(a line with invalid quotes)')])
      throw new CommandFailure([`Error: ${REDIS_QUOTE_ADVICE}${this.#queued === undefined ? '' : ' EXEC will fail.'}`])
    }
    const insi = new InsiClient(context.http())
    const [name, queued, db] = [nameOf(command), this.#queued, this.#selected?.db]
    let reply: RedisReply = 'OK'
    if (name === 'MULTI') {
      if (queued !== undefined) throw new CommandFailure(['Error: ERR MULTI calls can not be nested'])
      this.#queued = []
    } else if (name === 'EXEC' || name === 'DISCARD') {
      if (queued === undefined) throw new CommandFailure([`Error: ERR ${name} without MULTI`])
      this.#queued = undefined
      if (name === 'EXEC') {
        const replies = await insi.redis(queued, { db, atomic: true })
        printReply(context, replies as RedisReply)
        const select = queued.findLast((one, at) => nameOf(one) === 'SELECT' && replies[at] === 'OK')
        return select && this.#select(insi, select)
      }
    } else if (queued !== undefined) {
      queued.push(command)
      reply = 'QUEUED'
    } else if (name === 'SELECT') await this.#select(insi, command)
    else reply = await insi.redis(command, { db })
    printReply(context, reply)
  }

  async #select(insi: InsiClient, command: Command): Promise<void> {
    const replies = await insi.redis([command, ['CLIENT', 'INFO']])
    for (const reply of replies) if (reply instanceof Error) throw reply
    const [db, isCache] = [Number(String(command[1])), String(replies[1]).includes(' store=cache')]
    this.#selected = db === 0 && !isCache ? undefined : { db, isCache }
  }
}

const withoutDefaults = ({ flags = [] }: CliCommand) => flags.map(({ defaultText: _default, ...flag }) => flag)

/** Whether the words are meant for insic, even if they have a mistake. `set a 1 EX 5` and `expire a 5` are only valid for Redis. */
function isForInsic(words: readonly string[]): boolean {
  const found = findCommand(words)
  if (found.type !== 'command') return found.type === 'group'
  if (words.some((word) => word.startsWith('--'))) return true
  if (words[0] === 'expire' && /^[1-9]\d*$/.test(words[2] ?? '')) return false
  try {
    const parsed = parseCommandWords(found.command, found.rest)
    if (parsed.args.length > found.command.args.length) requireCount(found.command, parsed)
    return true
  } catch {
    return false
  }
}

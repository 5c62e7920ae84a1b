// The databases of a tenant as Redis commands reach them over HTTP. Each number is either durable or a cache.
import { messageOf } from '../../base/errors.ts'
import { ClientError, TooLargeReply, isErrorReply, isTooLargeForProxy } from '../../client/errors.ts'
import { runOneRedis, runRedis } from '../../client/redis.ts'
import type { HttpClient } from '../../client/transport/http.ts'
import type { Space } from '../../contract/limits.ts'
import type { Row } from '../transfer/collection-parts.ts'
import type { SourceReply } from '../transfer/collection-reader.ts'

export class RedisDatabases {
  readonly #http: HttpClient
  readonly #spaces = new Map<number, Space>()

  constructor(http: HttpClient) {
    this.#http = http
  }

  /** Returns a reply or an error for each command. If the request or its replies are too large for the server, all commands fail. */
  async ask(db: number, commands: readonly Row[], signal: AbortSignal): Promise<readonly SourceReply[]> {
    try {
      return await runRedis(this.#http, commands, { db, signal })
    } catch (error) {
      if (isTooLargeForProxy(error)) {
        if (commands.length === 1) return [new TooLargeReply(messageOf(error))]
        const middle = middleOf(commands)
        const replies = await this.ask(db, commands.slice(0, middle), signal)
        return [...replies, ...(await this.ask(db, commands.slice(middle), signal))]
      }
      const isTooLarge = error instanceof ClientError && (error.facts.status === 413 || isErrorReply(error, 'tooLarge'))
      if (!isTooLarge) throw error
      return commands.map(() => new TooLargeReply('too large'))
    }
  }

  /** What Redis clients see in a database. */
  async spaceOf(db: number, signal: AbortSignal): Promise<Space> {
    let space = this.#spaces.get(db)
    if (space === undefined) {
      const info = await runOneRedis(this.#http, ['CLIENT', 'INFO'], { db, signal })
      this.#spaces.set(db, (space = String(info).includes('store=cache') ? 'cache' : 'value'))
    }
    return space
  }
}

/** Where to split a request. If possible, the commands of a key stay together, so that it never remains without its TTL. */
function middleOf(commands: readonly Row[]): number {
  const keys = commands.map((words) => words[words[0] === 'XGROUP' ? 2 : 1])
  const starts = [...keys.keys()].filter((at) => at > 0 && keys[at] !== keys[at - 1])
  return starts[starts.length >> 1] ?? commands.length >> 1
}

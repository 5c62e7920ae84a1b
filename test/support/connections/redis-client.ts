// A small Redis client for tests. It returns every reply as the server sent it, including errors.
import { isUtf8 } from 'node:buffer'
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { eventually } from '../eventually.ts'

/** Text, or bytes that are not valid UTF-8. Maps have their names and values as pairs. */
export type Reply = string | number | bigint | null | Error | Buffer | readonly Reply[] | ReadonlyMap<Reply, Reply>

export class RedisClient {
  readonly socket: Socket
  /** Messages to subscribers, in RESP3. */
  readonly pushes: Reply[] = []
  /** Replies that no command is waiting for. These include messages to subscribers in RESP2. */
  readonly others: Reply[] = []
  readonly #waiting: ((reply: Reply) => void)[] = []

  constructor(socket: Socket) {
    this.socket = socket
    const reader = new ReplyReader((reply, isPush) => {
      const waiting = isPush ? undefined : this.#waiting.shift()
      if (waiting === undefined) (isPush ? this.pushes : this.others).push(reply)
      else waiting(reply)
    })
    socket.on('data', (chunk: Buffer) => reader.add(chunk))
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      for (const waiting of this.#waiting) waiting(new Error('closed'))
    })
  }

  /** Logs in if there is a key. */
  static async open(port: number, key?: string): Promise<RedisClient> {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    const client = new RedisClient(socket)
    if (key !== undefined) expect(await client.send('AUTH', key)).toBe('OK')
    return client
  }

  send(...words: readonly (string | number | Buffer)[]): Promise<Reply> {
    return this.write(encoded(words))
  }

  /** Sends commands at once, and returns their replies. */
  sendAll(commands: readonly (readonly (string | number | Buffer)[])[]): Promise<Reply[]> {
    const replies = commands.map(() => this.#next())
    this.socket.write(Buffer.concat(commands.map(encoded)))
    return Promise.all(replies)
  }

  /** Splits a line at its spaces. */
  line(text: string): Promise<Reply> {
    return this.send(...text.split(' '))
  }

  /** Sends bytes that one reply answers. */
  write(bytes: string | Buffer): Promise<Reply> {
    const reply = this.#next()
    this.socket.write(bytes)
    return reply
  }

  /** Resolves when the server has closed the connection. */
  async ended(): Promise<void> {
    await eventually('the connection has ended', () => this.socket.closed || this.socket.readableEnded || undefined)
  }

  close(): void {
    this.socket.destroy()
  }

  #next(): Promise<Reply> {
    return new Promise((resolve) => {
      if (this.socket.destroyed) resolve(new Error('closed'))
      else this.#waiting.push(resolve)
    })
  }
}

export function encoded(words: readonly (string | number | Buffer)[]): Buffer {
  const parts: Buffer[] = []
  let text = `*${words.length}\r\n`
  for (const word of words) {
    if (Buffer.isBuffer(word)) {
      parts.push(Buffer.from(`${text}$${word.length}\r\n`), word)
      text = '\r\n'
    } else text += `$${Buffer.byteLength(String(word))}\r\n${word}\r\n`
  }
  return Buffer.concat([...parts, Buffer.from(text)])
}

/** Reads each byte once, however many chunks a reply has. */
class ReplyReader {
  readonly #onReply: (reply: Reply, isPush: boolean) => void
  /** The arrays and maps that have begun, the innermost last. */
  readonly #open: { readonly type: string; readonly count: number; readonly items: Reply[] }[] = []
  #unread: Buffer[] = []
  /** How much of a string has yet to arrive. */
  #missingBytes = 0

  constructor(onReply: (reply: Reply, isPush: boolean) => void) {
    this.#onReply = onReply
  }

  add(chunk: Buffer): void {
    this.#unread.push(chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes > 0) return
    const data = Buffer.concat(this.#unread)
    let start = 0
    for (let lineEnd = data.indexOf('\r\n'); lineEnd !== -1; lineEnd = data.indexOf('\r\n', start)) {
      const type = String.fromCharCode(data[start] ?? 0)
      const line = data.toString('utf8', start + 1, lineEnd)
      const size = Number(line)
      if (type === '$' && size >= 0) {
        const end = lineEnd + 2 + size
        this.#missingBytes = end + 2 - data.length
        if (this.#missingBytes > 0) break
        const bytes = data.subarray(lineEnd + 2, end)
        start = end + 2
        this.#found(isUtf8(bytes) ? bytes.toString() : Buffer.from(bytes), type)
      } else {
        start = lineEnd + 2
        if ('*>%'.includes(type) && size > 0)
          this.#open.push({ type, count: type === '%' ? 2 * size : size, items: [] })
        else this.#found(lineReply(type, line), type)
      }
    }
    this.#unread = [data.subarray(start)]
  }

  #found(reply: Reply, type: string): void {
    const outer = this.#open.at(-1)
    if (outer === undefined) return this.#onReply(reply, type === '>')
    if (outer.items.push(reply) < outer.count) return
    this.#open.pop()
    this.#found(outer.type === '%' ? mapOf(outer.items) : outer.items, outer.type)
  }
}

const mapOf = (items: readonly Reply[]): Reply =>
  new Map(items.flatMap((name, at) => (at % 2 === 0 ? [[name, items[at + 1] ?? null] as const] : [])))

/** A reply that has only one line. */
function lineReply(type: string, line: string): Reply {
  switch (type) {
    case '+':
      return line
    case '-':
      return new Error(line)
    case ':':
      return Number.isSafeInteger(Number(line)) ? Number(line) : BigInt(line)
    case '_':
    case '$':
      return null
    case '*':
    case '>':
      return Number(line) < 0 ? null : []
    case '%':
      return new Map()
  }
  throw new Error(`unexpected reply: ${type}${line}`)
}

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
  #data = Buffer.alloc(0)
  readonly #waiting: ((reply: Reply) => void)[] = []

  constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => {
      this.#data = Buffer.concat([this.#data, chunk])
      for (let found = replyAt(this.#data, 0); found !== undefined; found = replyAt(this.#data, 0)) {
        const isPush = this.#data[0] === 0x3e
        this.#data = this.#data.subarray(found.end)
        const waiting = isPush ? undefined : this.#waiting.shift()
        if (waiting === undefined) (isPush ? this.pushes : this.others).push(found.reply)
        else waiting(found.reply)
      }
    })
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
  const parts = words.flatMap((word) => {
    const bytes = Buffer.isBuffer(word) ? word : Buffer.from(String(word))
    return [Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n')]
  })
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts])
}

interface Found {
  readonly reply: Reply
  readonly end: number
}

function replyAt(data: Buffer, start: number): Found | undefined {
  const lineEnd = data.indexOf('\r\n', start)
  if (lineEnd === -1) return undefined
  const type = data.toString('latin1', start, start + 1)
  const line = data.toString('utf8', start + 1, lineEnd)
  const end = lineEnd + 2
  switch (type) {
    case '+':
      return { reply: line, end }
    case '-':
      return { reply: new Error(line), end }
    case ':': {
      const value = Number(line)
      return { reply: Number.isSafeInteger(value) ? value : BigInt(line), end }
    }
    case '_':
      return { reply: null, end }
    case '$': {
      const size = Number(line)
      if (size < 0) return { reply: null, end }
      const bytes = data.subarray(end, end + size)
      if (data.length < end + size + 2) return undefined
      return { reply: isUtf8(bytes) ? bytes.toString() : Buffer.from(bytes), end: end + size + 2 }
    }
    case '*':
    case '>':
      return Number(line) < 0 ? { reply: null, end } : itemsAt(data, end, Number(line))
    case '%': {
      const found = itemsAt(data, end, 2 * Number(line))
      const pairs = found?.reply.flatMap((name, at) =>
        at % 2 === 0 ? [[name, found.reply[at + 1] ?? null] as const] : [],
      )
      return found && { ...found, reply: new Map(pairs) }
    }
  }
  throw new Error(`unexpected reply: ${type}${line}`)
}

function itemsAt(data: Buffer, start: number, count: number): { reply: Reply[]; end: number } | undefined {
  const reply: Reply[] = []
  let end = start
  while (reply.length < count) {
    const found = replyAt(data, end)
    if (found === undefined) return undefined
    reply.push(found.reply)
    end = found.end
  }
  return { reply, end }
}

// A small Redis server for tests. It supports the commands that `insic import` needs.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'

/** All text is Latin-1, so that it can contain any bytes. */
interface RedisKey {
  readonly value: string
  readonly type?: string
  readonly ttlMs?: number
}

const KEYS_PER_PAGE = 2

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
const list = (items: readonly string[]): string => `*${items.length}\r\n${items.join('')}`

export class RedisServer {
  readonly keys = new Map<string, RedisKey>()
  /** Replies to send instead of the usual ones, by complete command. An empty one closes the connection. */
  readonly replies = new Map<string, string>()
  readonly commands: string[] = []
  /** Delays the reply to a command that is sent alone. */
  readonly delays = new Map<string, () => Promise<unknown>>()
  #db = '0'
  readonly #server = createServer((socket) => this.#serve(socket))

  /** Returns the port. */
  async start(): Promise<number> {
    this.#server.listen(0, '127.0.0.1')
    await once(this.#server, 'listening')
    return (this.#server.address() as AddressInfo).port
  }

  async stop(): Promise<void> {
    this.#server.close()
    await once(this.#server, 'close')
  }

  #serve(socket: Socket): void {
    let input = ''
    socket.setEncoding('latin1')
    socket.on('error', () => {})
    socket.on('data', (text: string) => {
      input += text
      for (let words = wordsIn(input); words !== undefined; words = wordsIn(input)) {
        input = input.slice(list(words.map(bulk)).length)
        this.commands.push(words.join(' '))
        const reply = this.replies.get(words.join(' ')) ?? this.#replyTo(words)
        const delay = this.delays.get(words.join(' '))
        if (reply === '') socket.destroy()
        else if (delay) void delay().then(() => socket.write(reply, 'latin1'))
        else socket.write(reply, 'latin1')
      }
    })
  }

  #replyTo([command = '', word = '']: readonly string[]): string {
    if (command === 'SELECT') this.#db = word
    const { type = 'string', value, ttlMs = -1 } = this.keys.get(word) ?? { type: 'none', value: '', ttlMs: -2 }
    const isOther = type !== 'string' && type !== 'none'
    switch (command) {
      case 'SCAN': {
        const keys = [...this.keys.keys()].map(bulk)
        const end = Number(word) + KEYS_PER_PAGE
        return list([bulk(end < keys.length ? String(end) : '0'), list(keys.slice(Number(word), end))])
      }
      case 'INFO':
        return bulk('role:master\r\nrdb_changes_since_last_save:0\r\n')
      case 'DBSIZE':
        return `:${this.#db === '0' ? this.keys.size : 0}\r\n`
      case 'TYPE':
        return `+${type}\r\n`
      case 'STRLEN':
        return isOther
          ? '-WRONGTYPE Operation against a key holding the wrong kind of value\r\n'
          : `:${value.length}\r\n`
      case 'GET':
        return type === 'none' ? '$-1\r\n' : bulk(value)
      case 'PTTL':
        return `:${ttlMs}\r\n`
      case 'CLUSTER':
        return '-ERR This instance has cluster support disabled\r\n'
    }
    return '+OK\r\n'
  }
}

/** The words of the first command, or undefined if it is incomplete. */
function wordsIn(input: string): string[] | undefined {
  const count = Number(/^\*(\d+)\r\n/.exec(input)?.[1] ?? Infinity)
  const words: string[] = []
  for (let at = input.indexOf('\r\n') + 2; words.length < count;) {
    const [head = '', size = Infinity] = /^\$(\d+)\r\n/.exec(input.slice(at, at + 20)) ?? []
    const start = at + head.length
    at = start + Number(size) + 2
    if (at > input.length) return undefined
    words.push(input.slice(start, at - 2))
  }
  return words
}

// A small client for the Redis protocol, for our own programs. It speaks RESP2, and can send many commands at once.
import net from 'node:net'
import { unescape } from 'node:querystring'
import { addAbortSignal } from 'node:stream'
import tls from 'node:tls'
import { LONG_VALUE_BYTES_MAX, LONG_VALUE_BYTES_MAX_DEFAULT, redisRepliesBytesMax } from '../contract/limits.ts'
import { ClientError, TooLargeReply, isErrorReply } from './errors.ts'
import { TransportFailure, describeFailure } from './transport/transport.ts'

const PORT_DEFAULT = '6379'
/** How long to wait for a connection, and for the next part of a response. */
const SILENCE_MS_MAX = 15_000
/** Longest line in a response. Lines contain errors, sizes and numbers. */
const LINE_BYTES_MAX = 64 * 1024
/** How much of a string is skipped at a time. */
const STEP_BYTES = 4 * 1024 * 1024

/** The most that the replies of `tryAsk` can have together, and the longest string that a server can send. */
const REPLIES_BYTES_MAX = redisRepliesBytesMax(LONG_VALUE_BYTES_MAX_DEFAULT)
const SKIPPED_BYTES_MAX = 512 * 1024 * 1024
const TOO_LARGE = 'the response is too large'

/** What to do about an error, by its code. */
const ADVICE: Readonly<Record<string, string>> = {
  NOAUTH: '. Write redis://:PASSWORD@HOST, or set REDISCLI_AUTH',
  MOVED: '. Use a primary node of the cluster, and wait until the cluster has finished moving slots',
}

/** What the system and OpenSSL report if only one side uses TLS. The server can also close the connection, or stay silent. */
const MISMATCH = /ECONNRESET|wrong version/

/** Null if the key does not exist, or if the command does not support its type. */
export type Reply = Buffer | number | null | readonly Reply[]

type Command = readonly (string | Uint8Array)[]

/** The server has answered a command with an error. */
export class RedisReplyError extends Error {}

export class RedisClient {
  readonly #url: URL
  readonly #socket: net.Socket
  readonly #chunks: AsyncIterator<Buffer, undefined>
  #unread: Buffer = Buffer.alloc(0)
  /** How much `tryAsk` can still keep. Undefined during `ask`. */
  #leftBytes: number | undefined

  private constructor(url: URL, signal: AbortSignal, skipVerify: boolean) {
    this.#url = url
    const host = url.hostname.replace(/^\[(.*)\]$/, '$1')
    const destination = { host, port: Number(url.port || PORT_DEFAULT) }
    // The name selects the certificate. An address cannot.
    const servername = net.isIP(host) === 0 ? host : ''
    const security = { servername, rejectUnauthorized: !skipVerify }
    const socket = url.protocol === 'rediss:' ? tls.connect({ ...destination, ...security }) : net.connect(destination)
    const silence = `no response within ${SILENCE_MS_MAX / 1000} seconds`
    socket.on('timeout', () => socket.destroy(new TransportFailure('timeout', silence)))
    this.#socket = addAbortSignal(signal, socket)
    this.#chunks = socket[Symbol.asyncIterator]()
  }

  /** Connects to `redis://[user:password@]host[:port][/db]`. Uses `defaultPassword` if the address contains none. */
  static async connect(
    address: string,
    defaultPassword: string,
    signal: AbortSignal,
    { skipVerify = false } = {},
  ): Promise<RedisClient> {
    const url = URL.parse(address)
    const db = /^\/?(\d*)$/.exec(url?.pathname ?? '-')?.[1]
    if (url === null || db === undefined || !/^rediss?:\/\/[^?#]+$/i.test(address)) {
      // The address can contain a password.
      const form = 'redis://[user:password@]host[:port][/db], or rediss:// for TLS'
      throw new ClientError('INVALID_ARGUMENT', `the address must be ${form}. ${adviceFor(address)}`)
    }
    const client = new RedisClient(url, signal, skipVerify)
    const password = unescape(url.password) || defaultPassword
    const user = url.username === '' ? [] : [unescape(url.username)]
    if (password !== '') await client.ask([['AUTH', ...user, password]])
    if (db !== '') await client.ask([['SELECT', db]])
    return client
  }

  /** Sends all commands at once, and returns their replies. After an error, the client is closed. Its cause can be a RedisReplyError. */
  async ask(commands: readonly Command[]): Promise<Reply[]> {
    return (await this.#exchange(commands, undefined)) as Reply[]
  }

  /** Like `ask`, but returns the errors of commands and stays open. Replies that are too large become errors, too. */
  async tryAsk(commands: readonly Command[]): Promise<(Reply | RedisReplyError)[]> {
    return this.#exchange(commands, REPLIES_BYTES_MAX)
  }

  async #exchange(commands: readonly Command[], leftBytes: number | undefined): Promise<(Reply | RedisReplyError)[]> {
    const replies: (Reply | RedisReplyError)[] = []
    this.#leftBytes = leftBytes
    try {
      this.#socket.setTimeout(SILENCE_MS_MAX)
      this.#socket.write(commands.map(encodeCommand).join(''), 'latin1')
      while (replies.length < commands.length) replies.push(await this.#reply())
      this.#socket.setTimeout(0)
      return replies
    } catch (error) {
      const { host, protocol } = this.#url
      const reason = describeFailure(error as Error).trim()
      const isMismatch = this.#socket.bytesRead === 0 && (error instanceof TransportFailure || MISMATCH.test(reason))
      const other = protocol === 'redis:' ? 'uses TLS, write rediss://' : 'does not use TLS, write redis://'
      this.close()
      throw new Error(`cannot read from ${host}: ${reason}${isMismatch ? `. If the server ${other}` : ''}`, {
        cause: error,
      })
    }
  }

  close(): void {
    this.#socket.destroy()
  }

  async #reply(): Promise<Reply | RedisReplyError> {
    const line = await this.#line()
    const [type = '', rest] = [line[0], line.slice(1)]
    if (type === '+') return Buffer.from(rest)
    if (type === '-') {
      const error = errorOf(rest)
      if (this.#leftBytes !== undefined) return error
      if (isErrorReply(error, 'wrongType')) return null
      throw error
    }
    if (!/^[:$*]-?\d+$/.test(line)) throw new Error('it is not a Redis server')
    const size = Number(rest)
    if (type === ':') return size
    if (size < 0) return null
    if (size > (this.#leftBytes === undefined ? LONG_VALUE_BYTES_MAX : SKIPPED_BYTES_MAX)) throw new Error(TOO_LARGE)
    if (type === '$') {
      if (this.#leftBytes === undefined || (size <= REPLIES_BYTES_MAX && (this.#leftBytes -= size) >= 0))
        return (await this.#take(size + 2)).subarray(0, size)
      for (let left = size + 2; left > 0; left -= STEP_BYTES) await this.#take(Math.min(left, STEP_BYTES))
      return new TooLargeReply(TOO_LARGE)
    }
    const items: Reply[] = []
    let error: RedisReplyError | undefined
    for (let at = 0; at < size; at += 1) {
      const item = await this.#reply()
      if (item instanceof Error) error = item
      else if (error === undefined) items.push(item)
    }
    return error ?? items
  }

  async #line(): Promise<string> {
    for (;;) {
      const end = this.#unread.indexOf('\r\n')
      if (end !== -1) return (await this.#take(end + 2)).toString('utf8', 0, end)
      if (this.#unread.length > LINE_BYTES_MAX) throw new Error('it is not a Redis server')
      await this.#receive(this.#unread.length + 1)
    }
  }

  async #take(size: number): Promise<Buffer> {
    await this.#receive(size)
    const taken = this.#unread.subarray(0, size)
    this.#unread = this.#unread.subarray(size)
    return taken
  }

  /** Waits until there are `size` unread bytes. */
  async #receive(size: number): Promise<void> {
    if (this.#unread.length >= size) return
    const chunks = [this.#unread]
    for (let missing = size - this.#unread.length; missing > 0;) {
      const { value: chunk } = await this.#chunks.next()
      if (chunk === undefined) throw new TransportFailure('lost', 'the server closed the connection')
      chunks.push(chunk)
      missing -= chunk.length
    }
    this.#unread = Buffer.concat(chunks)
  }
}

/** With one character for each byte. */
function encodeCommand(words: Command): string {
  const texts = words.map((word) => Buffer.from(word).toString('latin1'))
  return `*${texts.length}\r\n${texts.map((text) => `$${text.length}\r\n${text}\r\n`).join('')}`
}

function errorOf(message: string): RedisReplyError {
  const [code = ''] = message.split(' ', 1)
  // A server that does not know a command repeats its arguments. The arguments of AUTH are secret.
  return new RedisReplyError(message.replace(/\.?$|, with args.*/s, '') + (ADVICE[code] ?? ''))
}

/** What to change in an address that is not valid. */
function adviceFor(address: string): string {
  if (!/^rediss?:\/\//i.test(address)) return 'Other schemes, and quotes around the address, are not supported'
  if (/\?[^@]*$/.test(address)) return 'Options after ? are not supported. Leave them out'
  if (/\/\/.*[/?#].*@/.test(address)) return 'Percent-encode special characters in the password'
  return 'Check the host, the port and the number of the database'
}

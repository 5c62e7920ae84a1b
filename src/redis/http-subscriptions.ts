// Runs SUBSCRIBE, PSUBSCRIBE or MONITOR for an HTTP request on a connection in memory, and sends its messages as Upstash's REST API does:
//
//   data: message,CHANNEL,TEXT
import { isUtf8 } from 'node:buffer'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { insiError } from '../contract/errors.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../contract/limits.ts'
import type { RedisSubscription } from '../contract/redis-routes.ts'
import { RedisError } from './protocol/errors.ts'
import { ReplyWriter } from './protocol/reply-writer.ts'
import { RedisConnection } from './session/connection.ts'
import type { ConnectionDeps } from './session/connection.ts'

const LINE_BREAKS = /[\r\n]/g

/** Resolves when the subscription has ended. Rejects if it is refused, and then nothing has been sent. */
export async function runSubscription(deps: ConnectionDeps, request: RedisSubscription): Promise<void> {
  const { address, command, send, signal, token } = request
  const messages = new MessageReader()
  const socket = new Duplex({
    signal,
    read: () => {},
    write: (chunk: Buffer, _encoding, done) => {
      const lines = messages.add(chunk)
      if (typeof lines === 'string') done(insiError('COMMAND_FAILED', lines))
      else if (lines.length === 0) done()
      else send(Buffer.concat(lines), () => done())
    },
  })
  Object.assign(socket, { remoteAddress: address, setNoDelay: () => {}, setTimeout: () => {} })
  const closed = new Promise((resolve) => socket.once('close', resolve))
  socket.once('finish', () => socket.destroy())
  const connection = new RedisConnection(socket as unknown as Socket, deps.nextId(), deps)
  connection.memory.isForRequest = true
  try {
    await connection.logIn(token)
    // The client may have left in the meantime.
    if (socket.destroyed) connection.memory.release()
  } catch (error) {
    socket.destroy()
    throw error instanceof RedisError ? insiError('AUTHENTICATION_FAILED') : error
  }
  const out = new ReplyWriter()
  out.list(command as readonly Buffer[])
  socket.push(out.take())
  const checks = deps.clock.every(SESSION_CHECK_INTERVAL_MS, () => connection.check(0), { unref: true })
  await closed
  checks.cancel()
  signal.throwIfAborted()
  if (socket.errored !== null) throw socket.errored
}

/** A subscriber only gets lists of strings and numbers, and a monitor only lines. Both can get an error. */
class MessageReader {
  #chunks: Buffer[] = []
  /** Before the next string is complete. */
  #missingBytes = 0
  #parts: Buffer[] = []
  #partCount = 0

  /** Returns the complete messages, or the text of an error. */
  add(chunk: Buffer): Buffer[] | string {
    this.#chunks.push(chunk)
    this.#missingBytes -= chunk.length
    if (this.#missingBytes > 0) return []
    const bytes = Buffer.concat(this.#chunks)
    const lines: Buffer[] = []
    let at = 0
    for (let end = bytes.indexOf('\r\n'); end !== -1; end = bytes.indexOf('\r\n', at)) {
      const [type, text] = [bytes.toString('latin1', at, at + 1), bytes.subarray(at + 1, end)]
      if (type === '-') return String(text)
      const next = end + 2 + (type === '$' ? Number(String(text)) + 2 : 0)
      this.#missingBytes = next - bytes.length
      if (this.#missingBytes > 0) break
      at = next
      if (type === '+') lines.push(lineOf([text.length === 'OK'.length ? Buffer.from('"OK"') : text]))
      else if (type === '*') this.#partCount = Number(String(text))
      else if (this.#parts.push(type === '$' ? bytes.subarray(end + 2, next - 2) : text) === this.#partCount)
        lines.push(lineOf(this.#parts.splice(0)))
    }
    this.#chunks = at === bytes.length ? [] : [bytes.subarray(at)]
    return lines
  }
}

/** After a line break, a publisher could make up messages of other channels. */
function lineOf(parts: readonly Buffer[]): Buffer {
  const texts = parts.map((part, at) => {
    const text = part.toString('latin1')
    if (text.search(LINE_BREAKS) === -1) return text
    // Upstash's library parses each message as JSON.
    const isQuoted = at === parts.length - 1 && !isJson(part)
    return isQuoted ? JSON.stringify(text) : text.replaceAll(LINE_BREAKS, ' ')
  })
  return Buffer.from(`data: ${texts.join(',')}\n\n`, 'latin1')
}

function isJson(bytes: Buffer): boolean {
  try {
    JSON.parse(String(bytes))
    return isUtf8(bytes)
  } catch {
    return false
  }
}

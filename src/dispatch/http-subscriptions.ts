// Runs SUBSCRIBE, PSUBSCRIBE or MONITOR for an HTTP request in a session, and sends its messages as Upstash's REST API does:
//
//   data: message,CHANNEL,TEXT
import { isUtf8 } from 'node:buffer'
import { Writable } from 'node:stream'
import { insiError } from '../contract/errors.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../contract/limits.ts'
import type { RedisSubscription } from '../contract/redis-routes.ts'
import type { ReplyWriter } from '../redis/protocol/reply-writer.ts'
import type { ConnectionDeps } from '../redis/session/connection.ts'
import type { Outbox } from '../redis/session/outbox.ts'
import { RequestClient } from '../redis/session/request-client.ts'

const LINE_BREAKS = /[\r\n]/g

/** Resolves when the subscription has ended. Rejects if it is refused, and then nothing has been sent. */
export function runSubscription(deps: ConnectionDeps, request: RedisSubscription): Promise<void> {
  return new SubscriptionClient(request, deps).run()
}

/** It stays after its only command. Its reply waits in the outbox, like its messages. */
class SubscriptionClient extends RequestClient {
  readonly #stream: Writable
  readonly #outbox: Outbox
  readonly #closed: Promise<void>
  #isEnding = false

  constructor({ address, command, send, signal, token }: RedisSubscription, deps: ConnectionDeps) {
    super({ address, commands: [command], isTransaction: false, receive: () => {}, signal, token }, deps)
    const messages = new MessageReader()
    this.#stream = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        const lines = messages.add(chunk)
        if (typeof lines === 'string') done(insiError('COMMAND_FAILED', lines))
        else if (lines.length === 0) done()
        else send(Buffer.concat(lines), () => done())
      },
    })
    this.#outbox = this.session.outboxOn(this.#stream)
    this.#stream.on('error', (error) => this.close(error)).once('close', () => this.#outbox.close())
    this.#closed = new Promise((resolve) => this.#stream.once('close', resolve))
  }

  protected override async serve(): Promise<void> {
    const { session } = this
    const check = (): void => session.check(this.#isEnding)
    const checks = session.deps.clock.every(SESSION_CHECK_INTERVAL_MS, check, { unref: true })
    await Promise.all([session.answerAll(), this.#closed]).finally(() => checks.cancel())
  }

  override send(out: ReplyWriter): undefined {
    if (!this.#stream.writable) return void out.take()
    this.#outbox.add(this.session.caller.tenantId, out, true)
    this.#outbox.release()
  }

  override outbox(): Outbox | null {
    return this.#stream.writable ? this.#outbox : null
  }

  override get unsentBytes(): number {
    return Math.max(this.#stream.writableLength, this.#outbox.behindBytes)
  }

  override get isClosed(): boolean {
    return this.#stream.destroyed
  }

  override onIdle(): void {
    if (this.#isEnding) this.finish()
  }

  override finish(): void {
    this.#isEnding = true
    if (this.session.isBusy) return
    this.#outbox.handOver()
    // The second time, the client has already had time to read the last message.
    if (this.#stream.writableEnded) this.close()
    else this.#stream.end()
  }

  override endSoon(): void {
    this.#isEnding = true
  }

  override close(error?: Error): void {
    super.close(error ?? this.#stream.errored ?? undefined)
    this.#stream.destroy()
  }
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

// Sends JSON with strings that are too long to be encoded at once.
import { pipeline } from 'node:stream/promises'
import { setImmediate } from 'node:timers/promises'
import { fileHeaders, sendJson } from './answers.ts'
import type { RequestContext } from './context.ts'

/** Stands for a long string. No text that was decoded from UTF-8 has a lone surrogate. */
export const LONG_TEXT = '\ud800'
/** A multiple of 3, so that pieces of base64 can be joined. */
const STEP_BYTES = 192 * 1024

export interface LongText {
  readonly bytes: Buffer
  readonly isBase64: boolean
}

/** Each LONG_TEXT in `value` is replaced with the next of `texts`. The caller counts their memory until this resolves. */
export async function sendLongJson(ctx: RequestContext, value: unknown, texts: readonly LongText[]): Promise<void> {
  const json = JSON.stringify(value)
  if (texts.length === 0) return sendJson(ctx, json)
  const between = json.split(JSON.stringify(LONG_TEXT))
  async function* pieces(): AsyncGenerator<Buffer> {
    for (const [at, { bytes, isBase64 }] of texts.entries()) {
      yield Buffer.from(`${between[at]}"`)
      for (let start = 0; start < bytes.length; start += STEP_BYTES) {
        // JSON only escapes ASCII, so the bytes of other characters pass unchanged, even if a step ends between them.
        const text = bytes.toString(isBase64 ? 'base64' : 'latin1', start, start + STEP_BYTES)
        yield Buffer.from(isBase64 ? text : JSON.stringify(text).slice(1, -1), 'latin1')
        await setImmediate()
      }
      yield Buffer.from('"')
    }
    yield Buffer.from(`${between.at(-1)}\n`)
  }
  ctx.res.writeHead(200, ['Content-Type', 'application/json', 'Cache-Control', 'no-store', ...fileHeaders(ctx)])
  ctx.state.trace?.enter('send')
  await pipeline(pieces(), ctx.res).catch(() => ctx.res.destroy())
}

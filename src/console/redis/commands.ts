// Sends Redis commands to the database that a page shows, and turns bytes into text and back.
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import { numberOf, spaceOf } from '../databases.tsx'
import type { Place } from '../databases.tsx'
import { hexOf } from '../format.ts'
import { useIdentity } from '../session.ts'

/** Of a member. */
export const SHOWN_CHARS_MAX = 10_000

/** Each number has values and a cache, but commands reach only one of them. They must not change a key that the page does not show. */
export function useSend(place: Place): (command: RedisCommand) => Promise<RedisReply> {
  const { insi } = useIdentity()
  const space = spaceOf(place.page)
  const db = numberOf(place)
  return async (command) => {
    if (!textOf(await insi.redis(['CLIENT', 'INFO'], { db })).includes(` store=${space}`)) {
      const other = space === 'cache' ? 'durable' : 'a cache'
      throw new Error(`Redis commands cannot reach these keys, because their database ${db} is ${other}.`)
    }
    return insi.redis(command, { db })
  }
}

export function textOf(reply: RedisReply | undefined): string {
  if (reply instanceof Uint8Array) return `(${reply.length} bytes) ${hexOf(reply.subarray(0, 256))}`
  return Array.isArray(reply) ? reply.map(textOf).join(' ') : String(reply ?? '(nil)')
}

export function shortened(reply: RedisReply | undefined, charsMax = SHOWN_CHARS_MAX): string {
  const text = textOf(reply)
  return text.length > charsMax ? `${text.slice(0, charsMax)} …` : text
}

// Clients choose the names of keys and their own, so only the beginning of each is remembered.
import { keyFields } from '../../contract/encoded-key.ts'
import { ACTIVITY_NAME_BYTES_MAX } from '../../contract/limits.ts'

const CONTINUATION_BYTES_MAX = 3

/** Does not cut a character in two. */
export function shortName(name: Buffer): Buffer {
  if (name.length <= ACTIVITY_NAME_BYTES_MAX) return name
  let end = ACTIVITY_NAME_BYTES_MAX
  while (end > ACTIVITY_NAME_BYTES_MAX - CONTINUATION_BYTES_MAX && (name[end] ?? 0) >> 6 === 0b10) end -= 1
  return name.subarray(0, end)
}

/** A copy, because a part of a string keeps all of it in memory. */
export const shortText = (text: string): string =>
  String(shortName(Buffer.from(text.slice(0, ACTIVITY_NAME_BYTES_MAX + 1))))

export const shortKeyFields = (name: Buffer): ReturnType<typeof keyFields> => keyFields(shortName(name))

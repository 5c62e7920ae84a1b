// Releases before 0.4.0 do not say which limit made a Redis job fail. These are the texts that they send, so they never change.
import type { LimitName } from '../base/errors.ts'

const BEGINNINGS: readonly (readonly [string, LimitName])[] = [
  ['ERR the command needs too much', 'commandMemory'],
  ['ERR the command needs more memory than', 'nodeMemory'],
  ['ERR the command or script takes too long', 'commandTime'],
  ['ERR more than ', 'foundKeys'],
  ['ERR comparing this pattern', 'keyPatternEffort'],
  ['ERR value is out of range. The limit', 'randomMembers'],
  ['ERR the strings are too long for LCS', 'subsequence'],
  ['ERR the polygon has too many', 'polygon'],
  ['Value is too large: ', 'redisValue'],
  ['The message is too large', 'message'],
  ['The topic is too long', 'topic'],
  ['There are too many operations', 'operations'],
  ['The operations together', 'operations'],
]

export const limitInOldText = (text: string): LimitName | undefined =>
  BEGINNINGS.find(([beginning]) => text.startsWith(beginning))?.[1]

// Patterns for keys and channels: * matches anything, ? one byte, [ab], [^a] and [a-c] one of several, and \ makes the next one literal.
// Patterns and texts are Latin-1, with one character for each byte. Patterns are compared as they are, because a parsed pattern can need
// hundreds of times its memory.
import { Refusal } from './errors.ts'

/** Characters of patterns that are compared to count the receivers of messages that are published together. */
export const COUNT_EFFORT_MAX = 500_000

const WILDCARD = /[*?[\\]/

/** The text before the first wildcard. */
export function literalStart(pattern: string): string {
  const at = pattern.search(WILDCARD)
  return at === -1 ? pattern : pattern.slice(0, at)
}

/** The texts before, between and after the wildcards. An escaped character counts as a wildcard. */
export function literalsOf(pattern: string): string[] {
  const pieces: string[] = []
  for (let at = 0; ; at = Math.abs(afterPart(pattern, at, 0))) {
    const piece = literalStart(pattern.slice(at))
    pieces.push(piece)
    at += piece.length
    if (at >= pattern.length) return pieces
  }
}

/** Limits how often characters are compared again, because clients can choose patterns and texts for which that takes minutes. */
export interface Effort {
  left: number
}

/** Returns a function that says whether a text matches. It throws when `effort` is used up. */
export function globOf(pattern: string): (text: string, effort: Effort) => boolean {
  const start = literalStart(pattern)
  if (start === pattern) return (text) => text === pattern
  if (pattern === '*') return () => true
  return (text, effort) => text !== '' && text.startsWith(start) && matches(pattern, text, start.length, effort)
}

/** In Redis, `*` matches the empty key, but not the empty channel. */
export function channelGlobOf(pattern: string): ReturnType<typeof globOf> {
  return pattern === '*' ? (text) => text !== '' : globOf(pattern)
}

/** Only the last `*` has to be tried again, because the text before it has been matched as early as possible. */
function matches(pattern: string, text: string, start: number, effort: Effort): boolean {
  let [at, patternAt] = [start, start]
  let retry: { at: number; readonly patternAt: number } | null = null
  while (at < text.length) {
    if (pattern[patternAt] === '*') {
      patternAt = afterStars(pattern, patternAt, effort)
      retry = { at, patternAt }
      continue
    }
    const after = afterPart(pattern, patternAt, text.charCodeAt(at))
    const end = Math.abs(after)
    if (pattern[patternAt] === '[') spend(effort, end - patternAt)
    if (after > 0) {
      patternAt = end
      at += 1
    } else if (retry === null) return false
    else {
      spend(effort, end - retry.patternAt)
      retry.at += 1
      ;({ at, patternAt } = retry)
    }
  }
  return afterStars(pattern, patternAt, effort) >= pattern.length
}

function afterStars(pattern: string, start: number, effort: Effort): number {
  let at = start
  while (pattern[at] === '*') at += 1
  if (at - start > 1) spend(effort, at - start)
  return at
}

/** Throws when `effort` is used up. */
export function spend(effort: Effort, count: number): void {
  effort.left -= count
  if (effort.left < 0)
    throw new Refusal('ERR comparing this pattern takes too long. Use a simpler one', { limit: 'keyPatternEffort' })
}

/** Where the part of the pattern ends that one byte has to match. Negative if `code` does not match it. */
function afterPart(pattern: string, start: number, code: number): number {
  if (pattern[start] === '[') return afterSet(pattern, start + 1, code)
  const at = pattern[start] === '\\' && start + 1 < pattern.length ? start + 1 : start
  return pattern[start] === '?' || pattern.charCodeAt(at) === code ? at + 1 : -(at + 1)
}

/** As in Redis, a set without a closing bracket ends with the pattern, and a range can end with `]`. */
function afterSet(pattern: string, start: number, code: number): number {
  const isNegated = pattern[start] === '^'
  let isFound = false
  let at = isNegated ? start + 1 : start
  for (; at < pattern.length && pattern[at] !== ']'; at += 1) {
    const isEscaped = pattern[at] === '\\' && at + 1 < pattern.length
    if (isEscaped) at += 1
    const from = pattern.charCodeAt(at)
    if (!isEscaped && pattern[at + 1] === '-' && at + 2 < pattern.length) at += 2
    const to = pattern.charCodeAt(at)
    isFound ||= code >= Math.min(from, to) && code <= Math.max(from, to)
  }
  const end = Math.min(at + 1, pattern.length)
  return isFound === isNegated ? -end : end
}

// Patterns for keys and channels: * matches anything, ? one character, [ab], [^a] and [a-c] one of several, and \ makes the next one literal.
// They are compared as they are, because a parsed pattern can need hundreds of times its memory.
import { RedisError } from './errors.ts'

const WILDCARD = /[*?[\\]/

/** The text before the first wildcard. */
export function literalStart(pattern: string): string {
  const at = pattern.search(WILDCARD)
  return at === -1 ? pattern : pattern.slice(0, at)
}

/** Limits how often characters are compared again, because clients can choose patterns and texts for which that takes minutes. */
export interface Effort {
  left: number
}

/** Returns a function that says whether a text matches. It throws when `effort` is used up. */
export function globOf(pattern: string): (text: string, effort: Effort) => boolean {
  const start = literalStart(pattern)
  if (start === pattern) return (text) => text === pattern
  return (text, effort) => text.startsWith(start) && matches(pattern, text, start.length, effort)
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
    const end = partEnd(pattern, patternAt)
    if (pattern[patternAt] === '[') spend(effort, end - patternAt)
    const code = text.codePointAt(at) ?? 0
    if (patternAt < pattern.length && isMatch(pattern, patternAt, end, code)) {
      patternAt = end
      at += sizeOf(code)
    } else if (retry === null) return false
    else {
      spend(effort, end - retry.patternAt)
      retry.at += sizeOf(text.codePointAt(retry.at) ?? 0)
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

function spend(effort: Effort, count: number): void {
  effort.left -= count
  if (effort.left < 0) throw new RedisError('ERR comparing this pattern takes too long. Use a simpler one')
}

const sizeOf = (code: number): number => (code > 0xff_ff ? 2 : 1)

/** Where the part of the pattern ends that one character has to match. */
function partEnd(pattern: string, start: number): number {
  if (pattern[start] === '\\' && start + 1 < pattern.length) return characterEnd(pattern, start + 1)
  if (pattern[start] !== '[') return characterEnd(pattern, start)
  let at = start + 1
  while (at < pattern.length && pattern[at] !== ']') at += pattern[at] === '\\' ? 2 : 1
  return Math.min(at + 1, pattern.length)
}

const characterEnd = (pattern: string, at: number): number => at + sizeOf(pattern.codePointAt(at) ?? 0)

function isMatch(pattern: string, start: number, end: number, code: number): boolean {
  if (pattern[start] === '?') return true
  if (pattern[start] === '[') return isInSet(pattern, start + 1, end, code)
  const isEscaped = pattern[start] === '\\' && start + 1 < end
  return pattern.codePointAt(isEscaped ? start + 1 : start) === code
}

/** `end` is after the closing bracket, or the end of the pattern if there is none. */
function isInSet(pattern: string, start: number, end: number, code: number): boolean {
  const isNegated = pattern[start] === '^'
  const last = pattern[end - 1] === ']' ? end - 1 : end
  for (let at = isNegated ? start + 1 : start; at < last;) {
    if (pattern[at] === '\\' && at + 1 < last) at += 1
    const from = pattern.codePointAt(at) ?? 0
    at = characterEnd(pattern, at)
    let to = from
    if (pattern[at] === '-' && at + 1 < last) {
      to = pattern.codePointAt(at + 1) ?? 0
      at = characterEnd(pattern, at + 1)
    }
    if (code >= Math.min(from, to) && code <= Math.max(from, to)) return !isNegated
  }
  return isNegated
}

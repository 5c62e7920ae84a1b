// Understands what is typed into the shell: finds the command in it, and says what could be typed next.
import { wordsOf } from '../../base/shell-quoted.ts'
import { visibleText } from '../../base/visible-text.ts'
import { parseGlobalFlags, argumentsText, GLOBAL_FLAGS } from '../command-line.ts'
import { findCommand, COMMANDS } from '../commands.ts'
import type { FoundCommand } from '../commands.ts'
import { offersFor } from '../completion.ts'
import { flagUsage } from '../flags.ts'

/** Skips the program's name and the global flags. */
export function commandIn(line: string): FoundCommand {
  const words = wordsOf(line) ?? []
  try {
    return findCommand(parseGlobalFlags(words[0] === 'insic' ? words.slice(1) : words).rest)
  } catch {
    return { type: 'unknown' }
  }
}

const PLAIN = /^[\w@%+=:,./*-]+$/u

/** The word with quotes, if it needs any. */
function quoted(word: string): string {
  return PLAIN.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`
}

const KEYS_MAX = 100

/** Runs a command and returns its output as JSON, or undefined if it fails. */
type Ask = (words: readonly string[]) => Promise<unknown>

/** The words that can replace the last word of `line`, and that last word. */
export async function completionsOf(
  line: string,
  ask: Ask,
  redisNames?: () => Promise<readonly string[] | undefined>,
): Promise<[string[], string]> {
  const last = /(?:'[^']*|"(?:\\.|[^"\\])*|(?:\\.|[^\s'"\\])*)$/su.exec(line)?.[0] ?? ''
  const words = wordsOf(line.slice(0, line.length - last.length))
  if (words === undefined) return [[], last]
  const typed = last.replace(/^['"]/u, '').replaceAll(/\\(.)/gsu, '$1')
  const offered = offersFor({ flags: GLOBAL_FLAGS, commands: COMMANDS }, [...words, typed]).split('\n')
  const offers = offered.flatMap((offer) => offer.split('\t')[0] || [])
  const found = commandIn(words.map(quoted).join(' '))
  const isAfterRedis = found.type === 'command' && found.command.path[0] === 'redis'
  const isRedis = found.type === 'unknown' && (words.length > 0 || typed !== '') && !typed.startsWith('-')
  // The first word can be either.
  const before = isAfterRedis ? found.rest.slice(found.rest[0] === '--db' ? 2 : 0) : words
  const names = (isRedis || isAfterRedis) && before.length < 2 ? ((await redisNames?.()) ?? []) : []
  const group = before.map((word) => `${word.toLowerCase()}|`).join('')
  const next = names.filter((name) => name.startsWith(group)).map((name) => name.slice(group.length))
  offers.push(
    ...spelledLike(
      typed,
      next.filter((name) => !name.includes('|')),
    ),
  )
  const isKey =
    (found.type === 'command' && found.command.args[found.rest.length]?.content === 'key') ||
    (next.length === 0 && names.includes(group.slice(0, -1)))
  if (isKey) {
    const keys = await keysWith(
      found.type === 'command' && found.command.path[0] === 'cache' ? ['cache'] : [],
      typed,
      ask,
    )
    // readline prints and inserts them as they are.
    offers.push(...keys.filter((key) => !/\p{Cc}/u.test(key) && visibleText(key) === key))
  }
  const quote = (word: string): string => (isRedis && !PLAIN.test(word) ? JSON.stringify(word) : quoted(word))
  return [[...new Set(offers)].map((offer) => `${quote(offer)} `), last]
}

/** The names that start with `typed`, continued in its case. */
function spelledLike(typed: string, names: readonly string[]): string[] {
  const rests = names.filter((name) => name.startsWith(typed.toLowerCase())).map((name) => name.slice(typed.length))
  return rests.toSorted().map((rest) => typed + (/[a-z]/u.test(typed) ? rest : rest.toUpperCase()))
}

async function keysWith(space: readonly string[], prefix: string, ask: Ask): Promise<readonly string[]> {
  const all = prefix === '' ? '*' : prefix
  const page = (await ask([...space, 'iterate', 'prefix', all, '0', String(KEYS_MAX)])) as Page | undefined
  const keys = page?.keys ?? []
  if (keys.length < KEYS_MAX) return keys
  // readline inserts what all offers have in common, so they must include the last key.
  const end = (await ask([...space, 'iterate', 'entries', all, '--reverse', '--limit', '1'])) as Page | undefined
  return [...keys, ...(end?.entries?.map(({ key }) => key) ?? [])]
}

interface Page {
  readonly keys?: readonly string[]
  readonly entries?: readonly { readonly key: string }[]
}

/** The arguments and flags that can follow, if `line` ends with a space. Leaves out the last ones if there is no room. */
export function hintFor(line: string, roomChars: number): string {
  const found = commandIn(line)
  if (found.type !== 'command' || !line.endsWith(' ')) return ''
  const { args, flags = [] } = found.command
  const missing = argumentsText({ args: args.slice(found.rest.length) })
  const parts = [missing, ...flags.map((flag) => `[${flagUsage(flag)}]`)].filter(Boolean)
  while (parts.length > 0 && parts.join(' ').length > roomChars) parts.pop()
  return parts.join(' ')
}

// Checks whether a secret is strong enough to protect a server that other machines can reach.
import { createHash } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Estimator from '@zxcvbn-ts/core'
import type * as Dictionaries from '@zxcvbn-ts/language-common'

/** Stands for the secret that an installation creates for itself. */
export const GENERATED_SECRET = 'generated'

export const SECRET_CHARS_MIN = 16
const CHARACTER_BITS_MIN = 48
const EASY_TO_GUESS = 'is too easy to guess'
/**
 * Anyone with a backup can test guesses offline, at about 10^10 guesses per second on one graphics card. At this rate, this number of guesses
 * takes three years.
 */
const GUESSES_LOG10_MIN = 18
/** Estimating only the beginning of a long secret is enough, and faster. */
const ESTIMATED_CHARS_MAX = 128

const PLACEHOLDERS: readonly RegExp[] = [
  /(change|replace)[\s_-]*(this|me)/i,
  /your[\s_-]+(own[\s_-]+|very[\s_-]+)?(secure|secret|instance)/i,
  /placeholder/i,
  /^<.*>$/,
]
/** The output of `openssl rand` for at least 32 bytes with -base64 or -hex. */
const RANDOM = /^(?=.*\d)(?:(?=.*[a-z])(?=.*[A-Z])[A-Za-z0-9+/]{42,}={0,2}|[0-9a-f]{64,})$/

/** 32 random bytes have about 29 different steps from one to the next. Fewer than one secret in 10^20 has this many or less. */
const PATTERN_STEPS_MAX = 12

/** Words with the same separator between them, as password managers create them: at least five, or four with a digit. */
const PASSPHRASE = /^(?=.*[a-z])(?=.*\d|([^ -]+[ -]){4})[A-Za-z0-9]+([ -])[A-Za-z0-9]+(\2[A-Za-z0-9]+){2,}$/
/** At least 64 bits in hexadecimal, which can follow a label such as `shop-test-secret`. */
const RANDOM_PART = /^(?=.*\d)(?=.*[a-f])(?!.*(0123|1234|abcd|(.)\2{3}))[\da-f]{16,}$/
/** Sentences have such words. Randomly chosen words rarely do. */
const SENTENCE = /\b(a|all|and|are|at|be|by|for|from|in|is|it|my|of|on|our|over|that|the|this|to|we|with|you|your)\b/i
/** Words of sentences, and words that people use when they describe a secret. */
const WRITTEN = new RegExp(
  `^(${SENTENCE.source}|api|db|dev|do|here|insi|k8s|key|me|no|not|now|password|prod|put|random|secret|set|token|use)$`,
  'i',
)
/** At least three letters, with a vowel, and without a long run of consonants. */
const WORD = /^(?=.*[aeiouy])(?!.*([^aeiouy]{5}|q[^u]|j[^aeiou]))[a-z]{3,14}$/i
const PHRASE_WORDS_MIN = 4
/** The share of all letters and digits that the words of a phrase have. */
const PHRASE_SHARE_MIN = 0.8
const HEX = /^[\da-f-]+$/i
/** A reference to a secret that is stored elsewhere. */
const REFERENCE = /^[\w+.-]+:\/\//
/** The hundred most common pairs of letters in English words. */
const COMMON_PAIRS = new Set(
  (
    'ab ac ad ag al am an ap ar as at ba bl ca ce ch ck co cr ct de di ea ec ed ee el en er es et ge gr ha he ic id il im in io is it ' +
    'iv ke la le li ll lo ly ma me mo mp na nc nd ne ng ni nt ol on oo or ot ou ov pa pe pl po pr ra re ri ro rt sa se sh si sp ss st ' +
    'su ta te th ti to tr ul un ur us ut ve vi'
  ).split(' '),
)
/** The share of these pairs among all pairs of letters. */
const COMMON_SHARE = 100 / 26 ** 2
/** By how many standard deviations random text can exceed this share. Almost none exceeds it by more. */
const DEVIATIONS_MAX = 5.5
/** Fewer can be a coincidence. */
const COMMON_COUNT_MIN = 8

/** What scripts hash by mistake if a variable is empty or a command fails, and what people hash to get something that looks random. */
const HASHED = ['', 'secret', 'password', 'insi', 'test', 'changeme'].flatMap((text) => [text, `${text}\n`])
const HASHES = ['md5', 'sha1', 'sha256', 'sha384', 'sha512']

/** The weakness of templates, commands, paths and other text that was written by a person. Estimates of guesses are too high for them. */
export const NOT_RANDOM = 'is a template, a well-known hash or other text, not a random secret'

/**
 * Whether a cluster can already have the weak secret, because it was created by a release that only looked at the characters. Such a cluster
 * must keep working.
 */
export function wasAccepted(secret: string, weakness: string): boolean {
  if (weakness === NOT_RANDOM) return true
  if (weakness !== EASY_TO_GUESS) return false
  const counts = Map.groupBy(secret, (char) => char).values()
  const bits = [...counts].map(({ length }) => length * Math.log2(secret.length / length))
  return bits.reduce((sum, one) => sum + one, 0) >= CHARACTER_BITS_MIN
}

/** Why `secret` is too weak for a server that others can reach, or null if it is strong enough. Completes "the secret …". */
export function secretWeakness(secret: string): string | null {
  // A random secret is still random if it was saved with a space or line break.
  const text = secret.trim()
  if (PLACEHOLDERS.some((pattern) => pattern.test(text))) return 'is a publicly known placeholder'
  if (secret.length < SECRET_CHARS_MIN) return `is shorter than ${SECRET_CHARS_MIN} characters`
  const words = text.split(/[ -]/)
  const isVaried = new Set(words).size === words.length
  const isPassphrase = isVaried && PASSPHRASE.test(text) && (/\d/.test(text) || !SENTENCE.test(text))
  const isText = /\s/.test(text) || REFERENCE.test(text) || hasWords(text) || isKnownHash(text)
  const isWritten = !isPassphrase && isText
  if (RANDOM.test(text) && isPattern(text)) return EASY_TO_GUESS
  // Existing clusters can have a phrase. It must be NOT_RANDOM, because other weaknesses would stop or confine them.
  if (!isWritten && RANDOM.test(text)) return !text.endsWith('=') && isPhrase(text) ? NOT_RANDOM : null
  const { guessesLog10 } = estimator().check(text.slice(0, ESTIMATED_CHARS_MAX))
  if (guessesLog10 < GUESSES_LOG10_MIN) return EASY_TO_GUESS
  if (isPassphrase && (isFromWordList(words) || words.some((word) => RANDOM_PART.test(word)))) return null
  const isTemplate = isPassphrase && words.filter((word) => WRITTEN.test(word)).length >= PHRASE_WORDS_MIN
  return isText || isTemplate || isPhrase(text) || isJoinedPhrase(text) ? NOT_RANDOM : null
}

/** Whether text that looks like encoded bytes repeats itself or counts, either as text or as bytes. */
function isPattern(text: string): boolean {
  const start = text.slice(0, ESTIMATED_CHARS_MAX)
  const bytes = Buffer.from(start, HEX.test(start) ? 'hex' : 'base64')
  const steps = new Set(bytes.subarray(1).map((byte, at) => byte - (bytes[at] ?? 0)))
  const triples = new Set(Array.from(start.slice(2), (_, at) => start.slice(at, at + 3)))
  return steps.size <= PATTERN_STEPS_MAX || triples.size <= start.length / 2
}

/** Whether a program may have chosen the words. People use common ones, and most of those are not on the list. */
function isFromWordList(words: readonly string[]): boolean {
  const list = dictionaries().dictionary['diceware-common']
  return words.every((word) => list.includes(word.toLowerCase().replace(/\d$/, '')) && !WRITTEN.test(word))
}

/** Whether the text mostly consists of what can be pronounced, with separators or capital letters between the words. */
function isPhrase(text: string): boolean {
  const words = (text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g) ?? []).filter(
    (word) => WRITTEN.test(word) || WORD.test(word),
  )
  return !HEX.test(text) && words.length >= PHRASE_WORDS_MIN && isMostOf(text, words)
}

/** Whether the text mostly consists of known words, even if nothing separates them. */
function isJoinedPhrase(text: string): boolean {
  const known = new Set<unknown>(Object.values(dictionaries().dictionary).flat())
  const letters = text.slice(0, ESTIMATED_CHARS_MAX).toLowerCase()
  /** For each length, the words that cover the most of this beginning. */
  const best: string[] = ['']
  for (let end = 1; end <= letters.length; end++) {
    const choices = best.map((before, start) => {
      const word = letters.slice(start, end)
      return WRITTEN.test(word) || (/^[a-z]{4,}$/.test(word) && known.has(word)) ? before + word : before
    })
    best.push(choices.reduce((one, other) => (other.length > one.length ? other : one)))
  }
  return isMostOf(letters, best.slice(-1))
}

function isMostOf(text: string, words: readonly string[]): boolean {
  return words.join('').length >= PHRASE_SHARE_MIN * text.replaceAll(/[^a-z\d]/gi, '').length
}

/** Whether more pairs of adjacent letters are common in words than in random text. Only looks at what could be a word. */
function hasWords(secret: string): boolean {
  if (HEX.test(secret)) return false
  const runs = secret.match(/[A-Z]?[a-z]{3,}|[A-Z]{4,}/g) ?? []
  const pairs = runs.flatMap((run) => Array.from(run.slice(1), (_, at) => run.slice(at, at + 2).toLowerCase()))
  const count = pairs.filter((pair) => COMMON_PAIRS.has(pair)).length
  const excess = count - pairs.length * COMMON_SHARE
  return (
    count >= COMMON_COUNT_MIN && excess > DEVIATIONS_MAX * Math.sqrt(pairs.length * COMMON_SHARE * (1 - COMMON_SHARE))
  )
}

function isKnownHash(secret: string): boolean {
  const digest = HEX.test(secret) ? secret.toLowerCase() : Buffer.from(secret, 'base64').toString('hex')
  return HASHES.some((hash) => HASHED.some((text) => createHash(hash).update(text).digest('hex') === digest))
}

const require = createRequire(import.meta.url)
const dictionaries = () => require('@zxcvbn-ts/language-common') as typeof Dictionaries
let loaded: Estimator.ZxcvbnFactory | undefined

/** Loaded only for secrets that do not look random, because loading the dictionaries takes longer than the rest of the startup. */
function estimator(): Estimator.ZxcvbnFactory {
  if (loaded === undefined) {
    const core = require('@zxcvbn-ts/core') as typeof Estimator
    const common = dictionaries()
    loaded = new core.ZxcvbnFactory({ dictionary: common.dictionary, graphs: common.adjacencyGraphs })
  }
  return loaded
}

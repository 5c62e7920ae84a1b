// Parses the command line of insic: the global flags, and the arguments and flags after a command's name.
import { CONFIG_PATH_DEFAULT } from '../config/file-path.ts'
import { nearestName } from '../config/spelling.ts'
import { CONSISTENCY_MODES } from '../contract/route.ts'
import { UsageFailure, nameOf } from './command.ts'
import type { Argument, CliCommand } from './command.ts'
import { combined, defaultsOf, parseFlags, parseInterleaved, flag } from './flags.ts'
import type { FlagSpec, FlagValues, ParsedFlags } from './flags.ts'
import type { Format } from './output.ts'

const FORMATS: readonly string[] = ['table', 'json'] satisfies Format[]

const OUTPUT_FLAG = flag(`-o <${FORMATS.join('|')}>`, 'Output format.', {
  choices: FORMATS,
  defaultText: 'table',
})

export const GLOBAL_FLAGS: readonly FlagSpec[] = [
  flag('--config <path>', 'The configuration file of the cluster (config mode).', { defaultText: CONFIG_PATH_DEFAULT }),
  flag('--context <name>', 'Use this context instead of the current one. See insic context add.'),
  flag('--target <node>', 'Connect only to this node. By default, the default leader is tried first, then the others.'),
  flag('--root', 'Use the root key, derived from the instance secret.'),
  flag('--public <address>', 'Public address of a node (direct mode).'),
  flag('--private <address>', 'Private address of a node (direct mode).'),
  flag(`--consistency <${CONSISTENCY_MODES.join('|')}>`, 'Consistency of reads. With local, they may be stale.', {
    choices: CONSISTENCY_MODES,
    defaultText: CONSISTENCY_MODES[0],
  }),
  flag('--explain', 'Print to stderr how long each phase of a request took.'),
  OUTPUT_FLAG,
]

export type GlobalOptions = ReturnType<typeof globalOptionsOf>

/** Splits `words` into global flags and the command. Throws FlagFailure. */
export function parseGlobalFlags(words: readonly string[]) {
  const { values, rest, isHelp } = parseFlags(GLOBAL_FLAGS, words)
  return { options: globalOptionsOf(values), values, rest, isHelp }
}

export function globalOptionsOf(values: FlagValues) {
  const text = (name: string): string => String(values[name] ?? '')
  const format: Format = values.o === 'json' ? 'json' : 'table'
  return {
    configPath: values.config === undefined ? undefined : text('config'),
    contextName: text('context'),
    target: text('target'),
    isRoot: values.root === true,
    publicAddress: text('public'),
    privateAddress: text('private'),
    consistency: CONSISTENCY_MODES.find((mode) => mode === values.consistency),
    format,
    isExplained: values.explain === true,
  }
}

export interface CommandWords {
  readonly givenFlags?: readonly string[]
  readonly args: readonly string[]
  readonly flags: FlagValues
  /** The global flags after the command. */
  readonly globals: FlagValues
  readonly isHelp: boolean
  /** The first argument before `--` that looks like a flag, without its value. */
  readonly strayFlag?: string | undefined
}

/** Words that ask for help. */
export const HELP_WORDS: readonly string[] = ['-h', '-help', '--help']

/**
 * Parses the words after a command's name. Its flags, global flags and `--help` are recognized right after the name and after the last
 * required argument. In between, every word is an argument. `--` ends the flags.
 * Throws FlagFailure if a flag is invalid.
 */
export function parseCommandWords(command: CliCommand, words: readonly string[]): CommandWords {
  const own = command.flags ?? []
  const all = [...own, ...GLOBAL_FLAGS.filter(({ name }) => !own.some((one) => one.name === name))]
  if (command.flags !== undefined && command.flagsAround === undefined) {
    const { values, rest, isHelp } = parseInterleaved(all, words)
    return { args: rest, ...splitGlobals(command, values), isHelp }
  }
  // If only the required arguments are there, a word such as --root is one of them.
  const plain = parseAround(command, [...own, OUTPUT_FLAG], words)
  return plain.isHelp || plain.args.length === requiredCount(command, plain.flags)
    ? plain
    : parseAround(command, all, words)
}

function parseAround(command: CliCommand, specs: readonly FlagSpec[], words: readonly string[]): CommandWords {
  const args: string[] = []
  let values: FlagValues = {}
  let rest = words
  let strayFlag: string | undefined
  // Between the arguments, `--` is one itself, unless the words after it are exactly the missing ones.
  const areMissing = (others: readonly string[]): boolean =>
    args.length + others.length === requiredCount(command, values) &&
    others.every((_, at) => readOption(specs, others.slice(at)) === undefined)
  while (rest.length > 0) {
    const [word = '', ...others] = rest
    // A flag replaces an argument only if a value follows. Otherwise, the word is the argument.
    const isInstead = others.length > 0 && word === `--${command.args[args.length]?.orFlag}`
    const isAfter = command.flagsAround !== 'before' && args.length >= requiredCount(command, values)
    const mayBeOption = isInstead || args.length === 0 || isAfter
    if (word === '--' && (mayBeOption || areMissing(others))) {
      args.push(...others)
      break
    }
    if (mayBeOption && HELP_WORDS.includes(word)) return { args, flags: {}, globals: {}, isHelp: true }
    const option = mayBeOption ? readOption(specs, rest) : undefined
    if (option === undefined) {
      args.push(word)
      strayFlag ??= flagIn(command, word)
    } else values = combined(specs, values, option.values)
    rest = option?.rest ?? others
  }
  return { args, ...splitGlobals(command, values), isHelp: false, strayFlag }
}

/** The flag that a word looks like, without its value: any name with two dashes, or a known one with one dash. */
function flagIn({ flags = [] }: CliCommand, word: string): string | undefined {
  const found = /^--?[a-z][a-z-]*(?==|$)/.exec(word)?.[0] ?? ''
  const isKnown = HELP_WORDS.includes(found) || [...flags, ...GLOBAL_FLAGS].some(({ name }) => found === `-${name}`)
  return isKnown || found.startsWith('--') ? found : undefined
}

/** The flag at the start of `words`, if there is one. `-5`, or `-o` with an unknown format, is an argument instead. */
function readOption(specs: readonly FlagSpec[], words: readonly string[]): ParsedFlags | undefined {
  const [word = '', next] = words
  const name = /^--?([^=-][^=]*)/.exec(word)?.[1]
  const spec = specs.find((candidate) => candidate.name === name)
  if (spec === undefined) return undefined
  const takesNext = spec.type !== 'boolean' && !word.includes('=')
  const value = takesNext ? next : word.slice(word.indexOf('=') + 1)
  if (spec === OUTPUT_FLAG && OUTPUT_FLAG.choices?.includes(value ?? '') !== true) return undefined
  const length = takesNext ? 2 : 1
  return { ...parseFlags([spec], words.slice(0, length)), rest: words.slice(length) }
}

function splitGlobals(
  { flags = [] }: CliCommand,
  values: FlagValues,
): Pick<CommandWords, 'flags' | 'givenFlags' | 'globals'> {
  const isOwn = ([name]: readonly [string, unknown]): boolean => flags.some((one) => one.name === name)
  const given = Object.entries(values)
  return {
    flags: { ...defaultsOf(flags), ...Object.fromEntries(given.filter(isOwn)) },
    givenFlags: Object.keys(values),
    globals: Object.fromEntries(given.filter((one) => !isOwn(one))),
  }
}

/** The arguments that are not replaced by a flag. */
const expectedArguments = (command: CliCommand, flags: FlagValues): readonly Argument[] =>
  command.args.filter(({ orFlag }) => orFlag === undefined || flags[orFlag] === undefined)

const requiredCount = (command: CliCommand, flags: FlagValues): number =>
  expectedArguments(command, flags).filter(({ usage }) => usage.startsWith('<')).length

/** Throws UsageFailure if the number of arguments is wrong, or if a flag would be stored in place of a missing one. */
export function requireCount(command: CliCommand, { args, flags, strayFlag }: CommandWords): void {
  const isRepeated = command.args.some(({ usage }) => usage.endsWith('...]'))
  const countMax = isRepeated ? Infinity : expectedArguments(command, flags).length
  const hasCount = args.length >= requiredCount(command, flags) && args.length <= countMax
  // Repeated arguments belong to a Redis command or to another program.
  const takesValue = !isRepeated && command.args.some(({ content }) => content === 'private')
  if (hasCount && (strayFlag === undefined || !takesValue)) return
  const name = nameOf(command)
  const wanted =
    command.args.length === 0 ? `${name}: does not take arguments` : `${name}: requires ${argumentsText(command)}`
  const hint = hasCount
    ? `${strayFlag} looks like a flag. To use it as an argument, put -- before the arguments`
    : hintFor(command, args)
  throw new UsageFailure(wanted, hint === undefined ? {} : { hint })
}

/** What is wrong with the first word that looks like a flag but was taken for an argument. */
function hintFor(command: CliCommand, args: readonly string[]): string | undefined {
  const name = nameOf(command)
  const known = [...(command.flags ?? []), ...GLOBAL_FLAGS]
  const misplaced = args
    .map((word) => flagIn(command, word))
    .find((word) => known.some((flag) => word === `-${flag.name}` || word === `--${flag.name}`))
  if (misplaced !== undefined) return `${misplaced} goes before or after the arguments, not between them`
  const unknown = args.find((word) => word.startsWith('--'))
  if (unknown === undefined) return undefined
  const nearest = nearestName(
    unknown,
    (command.flags ?? []).map((flag) => flag.name),
  )
  return `${name} has no flag ${unknown}${nearest === undefined ? '' : `. Did you mean --${nearest}?`}`
}

/** `<key> [offset] [limit]`. */
export const argumentsText = ({ args }: Pick<CliCommand, 'args'>): string => args.map(({ usage }) => usage).join(' ')

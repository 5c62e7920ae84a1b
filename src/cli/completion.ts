// Shell completion for insic and insid. The scripts only ask the program for completions, so they are short and all behave the same.
import type { Argument, CliCommand } from './command.ts'
import { flagWord } from './flags.ts'
import type { FlagSpec } from './flags.ts'

export const SHELLS = ['bash', 'zsh', 'fish'] as const
export type ShellName = (typeof SHELLS)[number]

/** The first argument when a shell asks for completions. It is followed by the words typed after the program's name. */
export const OFFERS_COMMAND = '__complete'

/** Printed instead of completions when the shell should complete file names. */
const FILES = ':files'

type CompletedCommand = Pick<CliCommand, 'path' | 'summary' | 'flags'> & {
  readonly args: readonly Pick<Argument, 'choices'>[]
}

export interface CompletedProgram {
  /** The flags before the command. */
  readonly flags: readonly FlagSpec[]
  readonly commands: readonly CompletedCommand[]
  /** These are completed only after their first word. */
  readonly older?: readonly CompletedCommand[]
}

type Offer = readonly [word: string, meaning: string]

/** Completions for the last one of `words`, one per line, each followed by a tab and its meaning if it has one. */
export function offersFor({ flags, commands, older = [] }: CompletedProgram, words: readonly string[]): string {
  const all = [...commands, ...older]
  const typed = words.slice(0, -1)
  const current = words.at(-1) ?? ''
  const path: string[] = []
  let available = flags
  let command: CompletedCommand | undefined
  for (let at = 0; at < typed.length; at++) {
    const word = typed[at] ?? ''
    const flag = available.find(({ name }) => word === `-${name}` || word === `--${name}`)
    if (flag !== undefined && flag.type !== 'boolean') {
      at += 1
      if (at === typed.length) return valuesOf(flag, current)
    } else if (!word.startsWith('-') && (word !== 'help' || path.length > 0)) {
      path.push(word)
      command = all.find((candidate) => candidate.path.join(' ') === path.join(' ')) ?? command
      available = command?.flags ?? flags
    }
  }
  if (current.startsWith('-')) {
    const offers = available.map((flag): Offer => [flagWord(flag), flag.meaning])
    return matching([...offers, ['--help', 'Print the help.']], current)
  }
  const choices = command?.args[path.length - command.path.length]?.choices
  if (choices !== undefined) return matching(offersOf(choices), current)
  return matching(wordsAfter(path, path.length === 0 ? commands : all), current)
}

function valuesOf({ choices = [], placeholder }: FlagSpec, current: string): string {
  return placeholder === 'path' ? `${FILES}\n` : matching(offersOf(choices), current)
}

const offersOf = (words: readonly string[]): Offer[] => words.map((word) => [word, ''])

function wordsAfter(path: readonly string[], commands: readonly CompletedCommand[]): Offer[] {
  const next = commands.filter(
    (command) => command.path.length > path.length && path.every((word, at) => command.path[at] === word),
  )
  const offers = next.map(({ path: words, summary }): Offer => {
    const isWhole = words.length === path.length + 1
    return [words[path.length] ?? '', isWhole ? summary : `${words.slice(0, path.length + 1).join(' ')} ...`]
  })
  return [...new Map(offers)]
}

function matching(offers: readonly Offer[], current: string): string {
  return offers
    .filter(([word]) => word.startsWith(current))
    .map(([word, meaning]) => (meaning === '' ? `${word}\n` : `${word}\t${meaning}\n`))
    .join('')
}

/** The script that a shell loads. It runs the program as it was typed, so that several installations do not get mixed up. */
export function completionScript(program: string, shell: ShellName): string {
  const scripts: Readonly<Record<ShellName, string>> = {
    bash: `# bash completion for ${program}
_${program}() {
  local IFS=$'\\n' word="\${COMP_WORDS[COMP_CWORD]}"
  COMPREPLY=($("\${COMP_WORDS[0]}" ${OFFERS_COMMAND} "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null | cut -f 1))
  if [[ "\${COMPREPLY[0]}" == ${FILES} ]]; then
    compopt -o filenames 2>/dev/null
    COMPREPLY=($(compgen -f -- "$word"))
  fi
}
complete -F _${program} ${program}
`,
    zsh: `#compdef ${program}
# zsh completion for ${program}
_${program}() {
  local -a offers
  offers=("\${(@f)$("\${(Q)words[1]}" ${OFFERS_COMMAND} "\${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ "$offers[1]" == ${FILES} ]]; then _files; return; fi
  offers=("\${(@)offers//:/\\\\:}")
  offers=("\${(@)offers/$'\\t'/:}")
  [[ -n "$offers[1]" ]] && _describe ${program} offers
}
if [[ "$funcstack[1]" == _${program} ]]; then _${program} "$@"; else compdef _${program} ${program}; fi
`,
    fish: `# fish completion for ${program}
function __${program}_offers
  set -l words (commandline -opc) (commandline -ct)
  set -l offers ($words[1] ${OFFERS_COMMAND} $words[2..] 2>/dev/null)
  if test "$offers[1]" = ${FILES}
    __fish_complete_path (commandline -ct)
  else
    string join \\n -- $offers
  end
end
complete -c ${program} -f -a '(__${program}_offers)'
`,
  }
  return scripts[shell]
}

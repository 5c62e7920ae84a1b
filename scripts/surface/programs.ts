// The commands, arguments, flags and exit codes of all programs.
import type { Command, Option } from 'commander'
import { EXIT as FWIT_T_EXIT, buildProgram as buildFwitT } from '../../src/bin/fwit-t/main.ts'
import { buildProgram as buildInsid } from '../../src/bin/insid/main.ts'
import { EXIT as RECONCILER_EXIT, buildProgram as buildReconciler } from '../../src/bin/reconciler/flags.ts'
import { nameOf, EXIT } from '../../src/cli/command.ts'
import type { CliCommand } from '../../src/cli/command.ts'
import { ALL_COMMANDS } from '../../src/cli/commands.ts'
import { flagWord } from '../../src/cli/flags.ts'
import type { FlagSpec } from '../../src/cli/flags.ts'
import { GLOBAL_FLAGS } from '../../src/cli/command-line.ts'
import { textOf } from './surface.ts'
import type { Surface, SurfaceMap } from './surface.ts'

export const programSurface = (): SurfaceMap => ({
  insic: {
    flags: Object.fromEntries(GLOBAL_FLAGS.map(insicFlag)),
    commands: Object.fromEntries(ALL_COMMANDS.map((command) => [nameOf(command), insicCommand(command)])),
    'exit codes': exitCodes(EXIT),
  },
  insid: programOf(buildInsid(() => undefined)),
  'fwit-t': { ...programOf(buildFwitT(undefined, async () => undefined)), 'exit codes': exitCodes(FWIT_T_EXIT) },
  'insi-reconciler': {
    ...programOf(buildReconciler(async () => undefined)),
    'exit codes': exitCodes(RECONCILER_EXIT),
  },
})

const exitCodes = (codes: Readonly<Record<string, number>>): SurfaceMap =>
  Object.fromEntries(Object.entries(codes).map(([reason, code]) => [reason, String(code)]))

function insicCommand({ access, args, flags = [] }: CliCommand): SurfaceMap {
  return {
    ...argumentSurface(
      args.map(({ usage }) => usage),
      access === 'root' ? ['--root'] : [],
    ),
    ...(flags.length === 0 ? {} : { flags: Object.fromEntries(flags.flatMap(withFormerName).map(insicFlag)) }),
  }
}

const withFormerName = (flag: FlagSpec): FlagSpec[] =>
  flag.formerName === undefined ? [flag] : [flag, { ...flag, name: flag.formerName }]

const insicFlag = (flag: FlagSpec): [string, Surface] => [
  flagWord(flag),
  flagType(flag.choices ?? (flag.type === 'boolean' ? 'no value' : flag.type), flag.defaultText),
]

function programOf(program: Command): SurfaceMap {
  const { commands, registeredArguments } = program
  const options = program.options.filter(({ hidden }) => !hidden)
  return {
    ...argumentSurface(registeredArguments.map((one) => (one.required ? `<${one.name()}>` : `[${one.name()}]`))),
    ...(options.length === 0 ? {} : { flags: Object.fromEntries(options.map(programFlag)) }),
    ...(commands.length === 0
      ? {}
      : { commands: Object.fromEntries(commands.map((command) => [command.name(), programOf(command)])) }),
  }
}

const programFlag = ({
  argChoices,
  defaultValue,
  defaultValueDescription,
  flags,
  required,
}: Option): [string, Surface] => [
  flags.replace(/ <.*/, ''),
  flagType(argChoices ?? (required ? 'text' : 'no value'), defaultValueDescription ?? defaultValue),
]

const flagType = (type: Surface, byDefault: unknown): Surface =>
  byDefault === undefined ? type : { type, default: textOf(byDefault) }

/** The required words are in one text, so that there can be no more of them. */
function argumentSurface(usages: readonly string[], flags: readonly string[] = []): SurfaceMap {
  const optional = usages.filter((usage) => !usage.startsWith('<'))
  const required = [...flags, ...usages.filter((usage) => usage.startsWith('<'))]
  return { requires: required.join(' ') || 'nothing', ...(optional.length === 0 ? {} : { accepts: optional }) }
}

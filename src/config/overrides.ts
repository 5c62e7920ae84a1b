// Overrides for the file, in order: environment variables, then flags. Values are parsed according to the option's type.
import path from 'node:path'
import type { Fault, Location } from './faults.ts'
import type { RawConfig, RawValue } from './file-values.ts'
import { CLUSTER_OPTIONS, NODE_OPTIONS, optionsOf } from './options.ts'
import type { Option } from './options.ts'
import { NODE_ID_PATTERN } from './schema.ts'
import { secretOf } from './secret-text.ts'
import { nearestName, spellingsOf } from './spelling.ts'

/** Environment variables by name. */
export type Environment = Readonly<Record<string, string | undefined>>

/** A flag that sets an option. `name` can have any accepted spelling, such as `raft.heartbeat`. */
export interface Setting {
  readonly name: string
  readonly text: string
  /** The flag as the user wrote it, for error messages. */
  readonly flag: string
}

const OPTIONS_BY_NAME: ReadonlyMap<string, Option> = new Map(
  optionsOf(CLUSTER_OPTIONS).map((option) => [option.name, option]),
)

/** Options whose value can be read from the file that INSI_..._FILE specifies. */
export const SECRET_VARIABLES: readonly string[] = [...OPTIONS_BY_NAME.values()].flatMap((option) =>
  option.secret ? [option.environment] : [],
)

/**
 * Overrides values from the file with environment variables. Empty variables are ignored. Variables can also set the addresses of one node:
 * the only one in the file, or the one that INSI_NODE_ID names, if that is `nodeId`. The file does not need to contain the latter, so that
 * a platform can start a node before the file is updated.
 */
export function applyEnvironment(
  environment: Environment,
  raw: RawConfig,
  { nodeId, warnings }: { readonly nodeId: string | undefined; readonly warnings: string[] },
): void {
  applyVariables(environment, OPTIONS_BY_NAME.values(), raw.values)
  const ownId = environment['INSI_NODE_ID']
  if (ownId === undefined || ownId === '') {
    const [only, ...others] = raw.nodes.values()
    if (others.length > 0) {
      for (const { environment: variable } of optionsOf(NODE_OPTIONS)) {
        if ((environment[variable] ?? '') === '') continue
        warnings.push(
          `${variable} is ignored, because there are several nodes. Set INSI_NODE_ID to say which one it is for`,
        )
      }
    } else if (only !== undefined) applyVariables(environment, optionsOf(NODE_OPTIONS), only.values)
  } else if (ownId === nodeId && NODE_ID_PATTERN.test(nodeId)) {
    const location: Location = { type: 'environment', variable: 'INSI_NODE_ID' }
    const node = raw.nodes.get(nodeId) ?? { location, values: new Map<string, RawValue>() }
    applyVariables(environment, optionsOf(NODE_OPTIONS), node.values)
    raw.nodes.set(nodeId, node)
  }
}

function applyVariables(environment: Environment, options: Iterable<Option>, values: Map<string, RawValue>): void {
  for (const option of options) {
    const variable = option.environment
    const text = environment[variable]
    if (text === undefined || text === '') continue
    values.set(option.name, { value: textFor(option, text), location: { type: 'environment', variable } })
  }
}

/** Overrides all other values with flags. */
export function applySettings(settings: readonly Setting[], values: Map<string, RawValue>, faults: Fault[]): void {
  for (const setting of settings) {
    const location: Location = { type: 'flag', flag: setting.flag }
    const option = findOption(setting.name)
    if (option === undefined) {
      const nearest = nearestName(setting.name, [...OPTIONS_BY_NAME.keys()])
      const suggestion = nearest === undefined ? '' : `: did you mean "${nearest}"?`
      faults.push({ location, message: `unknown option "${setting.name}"${suggestion}` })
    } else if (option.secret) {
      const message = `${option.name} cannot be set with a flag, because every user of this machine can see the flags of a process`
      faults.push({ location, message, hint: `Set it in the file or in ${option.environment}.` })
    } else {
      values.set(option.name, { value: textFor(option, setting.text), location })
    }
  }
}

/** The image sets INSI_HOME, so a volume at the path in the file would stay empty. */
export function warnOfUnusedHome(inFile: unknown, { values }: RawConfig, warnings: string[]): void {
  const used = values.get('insiHome')
  if (used?.location.type !== 'environment' || typeof inFile !== 'string' || !path.isAbsolute(inFile)) return
  const home = String(used.value)
  if (path.relative(inFile, home) === '') return
  warnings.push(
    `the data is in ${home}, not in ${inFile}, because INSI_HOME is set. In a container, ${home} must be on a volume`,
  )
}

/** Moves the values of former options to those that have replaced them. */
export function replaceFormerOptions(raw: RawConfig, warnings: string[]): void {
  replaceFormer(OPTIONS_BY_NAME.values(), raw.values, warnings)
  for (const { values } of raw.nodes.values()) replaceFormer(optionsOf(NODE_OPTIONS), values, warnings)
}

function replaceFormer(options: Iterable<Option>, values: Map<string, RawValue>, warnings: string[]): void {
  for (const { name, replacedBy } of options) {
    const given = values.get(name)
    if (replacedBy === undefined || given === undefined) continue
    values.delete(name)
    if (replacedBy === null) warnings.push(`${name} no longer does anything. Remove it`)
    else if (values.has(replacedBy)) warnings.push(`${name} is ignored, because ${replacedBy} is set`)
    else {
      values.set(replacedBy, given)
      warnings.push(`${name} is now called ${replacedBy}`)
    }
  }
}

function findOption(name: string): Option | undefined {
  const keys = name.split('.')
  return [...OPTIONS_BY_NAME.values()].find(
    (option) =>
      option.path.length === keys.length && option.path.every((key, at) => spellingsOf(key).includes(keys[at] ?? '')),
  )
}

/** Text without the space around it. Everything except a final line break is part of a secret. */
function textFor(option: Option, text: string): string {
  return option.secret ? secretOf(text) : text.trim()
}

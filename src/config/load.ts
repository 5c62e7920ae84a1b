// Builds the configuration from the file, environment variables and flags, or throws one error that lists everything that is wrong.
import { readFile } from 'node:fs/promises'
import { withoutPasswords } from '../base/address-passwords.ts'
import { messageOf } from '../base/errors.ts'
import { fileTextOf } from '../base/file-text.ts'
import { LOG_LEVELS } from '../base/log.ts'
import { checkDraft, checkKeyStrength, confineWeakNodes } from './checks.ts'
import { configOf } from './config.ts'
import type { Config } from './config.ts'
import { draftOf } from './draft.ts'
import { expandHome, resolvePath } from './file-path.ts'
import { hasCluster } from './existing-data.ts'
import { ConfigError } from './faults.ts'
import type { Fault } from './faults.ts'
import { readFileValues } from './file-values.ts'
import type { RawConfig } from './file-values.ts'
import { leftoversIn, oddCharactersIn } from './odd-characters.ts'
import {
  SECRET_VARIABLES,
  applyEnvironment,
  applySettings,
  replaceFormerOptions,
  warnOfUnusedHome,
} from './overrides.ts'
import type { Environment, Setting } from './overrides.ts'
import type { ClusterFile } from './schema.ts'
import { secretOf } from './secret-text.ts'
import { readSource } from './source-file.ts'
import { declaredKeysOf, declaredTenantsOf } from './tenants.ts'

export interface LoadOptions {
  /** Path of cluster.yaml. Also shown in errors. */
  readonly path: string
  readonly environment?: Environment
  readonly settings?: readonly Setting[]
  /** The node to run. */
  readonly nodeId?: string
  /** All nodes run on this machine, so they must all use different ports. */
  readonly oneMachine?: boolean
  /** With a weak secret, listen only on this machine instead of failing. */
  readonly confineWeak?: boolean
}

export interface LoadedConfig {
  readonly config: Config
  /** Messages about settings that are valid but probably unintended. */
  readonly warnings: readonly string[]
}

const CONFIG_SIZE_BYTES_MAX = 4 * 2 ** 20
const LEVELS: readonly string[] = LOG_LEVELS

/** Loads and validates a configuration. Throws ConfigError with all errors, in the order of the file. */
export async function loadConfig(options: LoadOptions): Promise<LoadedConfig> {
  const text = await readConfigFile(options.path)
  const environment = await readSecretFiles(options.path, options.environment ?? {})
  return parseConfig(text, { ...options, environment })
}

/** Like loadConfig(), but takes the content of the configuration file as `text`. */
export function parseConfig(text: string, options: LoadOptions): LoadedConfig {
  const source = readSource(text)
  if (source.root === null) throw new ConfigError(options.path, source.faults)
  const faults: Fault[] = [...source.faults]
  const warnings: string[] = []
  const raw = readFileValues(source.root, faults)
  const homeInFile = raw.values.get('insiHome')?.value
  applyEnvironment(options.environment ?? {}, raw, { nodeId: options.nodeId, warnings })
  applySettings(options.settings ?? [], raw.values, faults)
  warnOfUnusedHome(homeInFile, raw, warnings)
  replaceFormerOptions(raw, warnings)
  tolerateLevel(raw, warnings)
  const whole = draftOf(raw, faults)
  // Paths in variables and flags never depend on where the file is.
  const pathOf = (name: string, written: string): string => {
    const location = whole.locationOf(name)
    try {
      return location?.type === 'environment' || location?.type === 'flag'
        ? expandHome(written)
        : resolvePath(options.path, written)
    } catch (error) {
      throw new ConfigError(options.path, [{ location, message: `${name}: ${messageOf(error)}` }])
    }
  }
  const isExisting = (): boolean => {
    const { identityMarkerFile: marker, insiHome = '' } = whole.values
    const identityMarkerFile = marker === undefined ? null : pathOf('identityMarkerFile', marker)
    return hasCluster({ insiHome: pathOf('insiHome', insiHome), identityMarkerFile, nodeIds: Object.keys(whole.nodes) })
  }
  const keys = declaredKeysOf(whole, pathOf, faults, warnings)
  const draft = options.confineWeak === true ? confineWeakNodes(whole, keys, warnings) : whole
  const { nodeId, oneMachine = false } = options
  checkDraft(draft, { nodeId, oneMachine, hasCluster: isExisting }, faults, warnings)
  checkKeyStrength(draft, keys, faults, warnings)
  const odd = oddCharactersIn(text, faults)
  if (faults.length > 0) throw new ConfigError(options.path, [...leftoversIn(text), ...odd, ...faults])
  for (const { location, message } of odd) {
    // It may be part of a secret, which must not change.
    const [finding] = message.split('. ')
    warnings.push(`${options.path}:${location.line}:${location.column}: ${finding}. It is part of the value`)
  }
  const config = configOf(
    { ...draft.values, nodes: draft.nodes } as ClusterFile,
    declaredTenantsOf(draft, keys),
    pathOf,
  )
  for (const [name, limiter] of Object.entries(config.rateLimiters)) {
    if (limiter !== null || whole.locationOf(`rateLimiters.${name}.burst`) === null) continue
    warnings.push(
      `rateLimiters.${name}.burst has no effect without rateLimiters.${name}.limit, so requests are not limited`,
    )
  }
  const wildcards = config.allowedOrigins.filter((origin) => origin.includes('*'))
  if (wildcards.length > 0) {
    warnings.push(`allowedOrigins: ${wildcards.join(', ')} never matches. List each origin without wildcards`)
  }
  return { config, warnings }
}

async function readConfigFile(path: string): Promise<string> {
  const fail = (reason: string, hint: string): ConfigError =>
    new ConfigError(path, [{ location: null, message: `config file is unreadable: ${reason}`, hint }])
  let content: Buffer
  try {
    content = await readFile(path)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') throw fail('it does not exist', `Create one with: insid --new-cfg ${path}`)
    if (code === 'EISDIR') throw fail('it is a directory', 'Specify the path of the file.')
    if (code === 'EACCES') throw fail('permission denied', 'Allow the user that runs insid to read it.')
    throw fail(messageOf(error), 'Check the path.')
  }
  if (content.length > CONFIG_SIZE_BYTES_MAX)
    throw fail(`it is larger than ${CONFIG_SIZE_BYTES_MAX} bytes`, 'Check the path.')
  return fileTextOf(content)
}

/** Reads secrets from files. INSI_..._FILE contains the path of such a file, as is common on container platforms. */
async function readSecretFiles(path: string, environment: Environment): Promise<Environment> {
  const filled: Record<string, string | undefined> = { ...environment }
  const faults: Fault[] = []
  for (const variable of SECRET_VARIABLES) {
    const secretPath = environment[`${variable}_FILE`]
    if (secretPath === undefined || secretPath === '') continue
    const location = { type: 'environment', variable: `${variable}_FILE` } as const
    if ((environment[variable] ?? '') !== '') {
      faults.push({ location, message: `${variable} is also set. Remove one of them` })
      continue
    }
    try {
      filled[variable] = secretOf(await readFile(expandHome(secretPath), 'utf8'))
      if (filled[variable] === '') faults.push({ location, message: `${secretPath} is empty` })
    } catch (error) {
      const reason = (error as NodeJS.ErrnoException).code ?? messageOf(error)
      // Anything but an absolute path may be the secret itself.
      const shown = /^~?\//.test(secretPath) ? secretPath : 'the file'
      faults.push({ location, message: `${shown} cannot be read (${reason})` })
    }
  }
  if (faults.length > 0) throw new ConfigError(path, faults)
  return filled
}

/** An unknown log level should not keep a node from starting, so it is treated as info. */
function tolerateLevel(raw: RawConfig, warnings: string[]): void {
  const given = raw.values.get('logging.level')
  if (typeof given?.value !== 'string') return
  const level = given.value.toLowerCase()
  if (level !== '' && !LEVELS.includes(level)) {
    warnings.push(
      `Unknown logging level: ${withoutPasswords(given.value, [given.value]).slice(0, 40)}, defaulting to info`,
    )
  }
  raw.values.set('logging.level', { ...given, value: LEVELS.includes(level) ? level : 'info' })
}

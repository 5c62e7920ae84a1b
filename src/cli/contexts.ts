// The user's contexts, which are named clusters with an address and an API key: their file, and the commands that change it.
import { readFile, realpath, stat } from 'node:fs/promises'
import path from 'node:path'
import { messageOf } from '../base/errors.ts'
import { makeDirectory, replaceFile } from '../base/files.ts'
import type { Environment } from '../config/overrides.ts'
import { apiKeyIn, secretOf } from '../config/secret-text.ts'
import { textFlag } from './arguments.ts'
import { CommandFailure, argument, succeed } from './command.ts'
import type { CommandContext } from './command.ts'
import type { GlobalOptions } from './command-line.ts'
import { orRemark } from './output.ts'

/** The permissions of everyone except the owner. */
const OTHERS = 0o077

interface SavedContext {
  readonly public: string
  readonly private?: string | undefined
  readonly api_key: string
}

interface Contexts {
  /** The name of the context that is used by default. */
  readonly current?: string | undefined
  readonly contexts: Readonly<Record<string, SavedContext>>
}

const NONE: Contexts = { contexts: {} }

/** Where insic keeps the user's files. Undefined if there is no home directory. */
export function configFolder({
  USERPROFILE: profile,
  HOME: home = profile,
  XDG_CONFIG_HOME: configHome,
}: Environment): string | undefined {
  const folder = configHome || (home && path.join(home, '.config'))
  return folder ? path.join(folder, 'insi') : undefined
}

function pathOf(environment: Environment): string | undefined {
  const folder = configFolder(environment)
  return folder && path.join(folder, 'contexts.json')
}

/** Throws CommandFailure if other users can read the file, or if it is damaged. */
async function readContexts(environment: Environment): Promise<Contexts> {
  const file = pathOf(environment)
  if (file === undefined) return NONE
  try {
    const { mode } = await stat(file)
    // Windows has no such permissions, and reports every file as readable for all.
    if (process.platform !== 'win32' && (mode & OTHERS) !== 0) {
      throw new CommandFailure([`Error: other users can read the API keys in ${file}. Run: chmod 600 '${file}'`])
    }
    return JSON.parse(await readFile(file, 'utf8')) as Contexts
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return NONE
    throw error instanceof CommandFailure
      ? error
      : new CommandFailure([`Error: cannot read ${file}: ${messageOf(error)}`])
  }
}

async function writeContexts(environment: Environment, contexts: Contexts): Promise<void> {
  const file = pathOf(environment)
  if (file === undefined) throw new CommandFailure(['Error: HOME is not set, so contexts cannot be saved'])
  await makeDirectory(path.dirname(file))
  // The file may be a link into a folder with dotfiles.
  const target = await realpath(file).catch(() => file)
  await replaceFile(target, `${JSON.stringify(contexts, null, 2)}\n`)
}

/** The context with this name. Throws CommandFailure if there is none. */
function contextNamed({ contexts }: Contexts, name: string): SavedContext {
  const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined
  if (context !== undefined) return context
  const names = Object.keys(contexts).join(', ')
  throw new CommandFailure([
    `Error: there is no context '${name}'.`,
    names === '' ? 'Add one with insic context add' : `Available: ${names}`,
  ])
}

/** The environment variable that takes precedence over the current context, if one is set. */
function overridingVariable(environment: Environment): string | undefined {
  return ['INSI_API_KEY', 'INSI_TOKEN_FILE', 'INSI_PUBLIC_ADDRESS', 'INSI_PRIVATE_ADDRESS'].find(
    (name) => environment[name],
  )
}

/** The context in --context, or else the current one. Undefined if there is none, or if other flags or variables take precedence. */
export async function findContext(
  globals: GlobalOptions,
  environment: Environment,
): Promise<(SavedContext & { readonly name: string }) | undefined> {
  const { configPath, contextName, privateAddress, publicAddress } = globals
  const isElsewhere = configPath !== undefined || publicAddress !== '' || privateAddress !== ''
  if (contextName === '' && (isElsewhere || overridingVariable(environment) !== undefined)) return undefined
  if (isElsewhere) throw new CommandFailure(['Error: Cannot use --context flag with --config, --public or --private'])
  const all = await readContexts(environment)
  const name = contextName || all.current
  return name === undefined ? undefined : { name, ...contextNamed(all, name) }
}

/** The environment with the context's address and key. A key that is already set belongs to another cluster. */
export async function applyContext(globals: GlobalOptions, environment: Environment): Promise<Environment> {
  const context = await findContext(globals, environment)
  if (context === undefined) return environment
  return {
    ...environment,
    INSI_PUBLIC_ADDRESS: context.public,
    INSI_PRIVATE_ADDRESS: context.private,
    INSI_API_KEY: context.api_key,
  }
}

export async function addContext(context: CommandContext): Promise<void> {
  const { environment } = context
  const name = argument(context, 0)
  const { contexts, current = name } = await readContexts(environment)
  if (Object.hasOwn(contexts, name)) {
    throw new CommandFailure([`Error: the context '${name}' exists. To replace it, remove it first.`])
  }
  const added = {
    public: argument(context, 1),
    private: textFlag(context, 'private'),
    api_key: await askForKey(context),
  }
  await writeContexts(environment, { current, contexts: { ...contexts, [name]: added } })
  succeed(context)
}

/** Several lines, a damaged generated key, another line of `create-key`, or a variable that was not expanded. */
const NO_CHOSEN_KEY = /\n|^(insi_|API Key Name:|Tenant: |Key ID:)|^\$\{\w+\}$/

/** The key is never an argument, because other users could see it in the list of processes. */
async function askForKey({ output, input }: CommandContext): Promise<string> {
  const ask = (): void => (input.isTerminal ? output.complain('API key (not shown):') : undefined)
  const text = input.isTerminal ? ((await input.readHiddenLine(ask)) ?? '') : await textWithKey(input.chunks())
  if (text.trim() === '') throw new CommandFailure(['Error: no API key. Type it, or write it to stdin.'])
  const key = apiKeyIn(text) ?? (NO_CHOSEN_KEY.test(text.trim()) ? undefined : secretOf(text))
  if (key !== undefined) return key
  throw new CommandFailure(['Error: this is not an API key. To create one, run: insic tenant ensure NAME --key-only'])
}

/** The first line, or as many as needed for a key. Whoever writes them may not end the input. */
async function textWithKey(chunks: AsyncIterable<Buffer>): Promise<string> {
  let text = ''
  for await (const chunk of chunks) {
    text += chunk.toString()
    const lines = text.split('\n').slice(0, -1)
    const [first] = lines
    if (first !== undefined && first.trim() !== '' && !/^(API Key Name|Tenant|Key ID):/.test(first))
      return first.replace(/\r$/, '')
    if (apiKeyIn(lines.join('\n')) !== undefined) return lines.join('\n')
  }
  return text
}

export async function useContext(context: CommandContext): Promise<void> {
  const name = argument(context, 0)
  const all = await readContexts(context.environment)
  contextNamed(all, name)
  await writeContexts(context.environment, { ...all, current: name })
  succeed(context)
  const variable = overridingVariable(context.environment)
  if (variable !== undefined) context.output.log('WARN', `The context is not used while ${variable} is set`)
}

export async function removeContext(context: CommandContext): Promise<void> {
  const name = argument(context, 0)
  const all = await readContexts(context.environment)
  contextNamed(all, name)
  const { [name]: _removed, ...contexts } = all.contexts
  await writeContexts(context.environment, { current: all.current === name ? undefined : all.current, contexts })
  succeed(context)
}

export async function listContexts(context: CommandContext): Promise<void> {
  const { contexts, current } = await readContexts(context.environment)
  const all = Object.entries(contexts).map(([name, { public: address }]) => ({
    name,
    address,
    current: name === current,
  }))
  const nameChars = Math.max(0, ...all.map(({ name }) => name.length))
  const lines = all.map((one) => `${one.current ? '*' : ' '} ${one.name.padEnd(nameChars)}  ${one.address}`)
  context.result(orRemark(lines, 'There are no contexts. Add one with insic context add'), { contexts: all })
}

// Runs a Compose file from examples/ as a separate project, with free ports instead of fixed ones.
import { execFile, execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'

const EXAMPLES = path.resolve(import.meta.dirname, '../../examples')

interface ComposeFile {
  readonly services: Readonly<Record<string, { readonly ports?: readonly string[] }>>
}

export interface ComposeProject {
  /** Runs a command of Compose, and returns its output. */
  readonly compose: (...words: string[]) => Promise<string>
  readonly remove: () => Promise<void>
}

/** `changes` replace the settings of services, by their name. */
export async function composeProject(
  name: string,
  changes: Readonly<Record<string, object>>,
  variables: Readonly<Record<string, string>> = {},
): Promise<ComposeProject> {
  const { services, ...rest } = parse(await readFile(path.join(EXAMPLES, name), 'utf8'), { merge: true }) as ComposeFile
  const changed = Object.entries(services).map(([id, { ports = [], ...service }]): [string, object] => [
    id,
    { ...service, ports: ports.map((port) => port.replace(/:.+:/, '::')), ...changes[id] },
  ])
  const folder = await mkdtemp(path.join(tmpdir(), 'insi-compose-'))
  const file = path.join(folder, name)
  await writeFile(file, stringify({ ...rest, services: Object.fromEntries(changed) }))
  const [program, ...command] = composeCommand()
  const project = [
    '--project-directory',
    EXAMPLES,
    '--project-name',
    path.basename(folder).toLowerCase(),
    '--file',
    file,
  ]
  const env = { ...process.env, ...variables }
  const compose = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)(program, [...command, ...project, ...words], { env })).stdout.trim()
  const remove = async (): Promise<void> => {
    await compose('down', '--volumes')
    await rm(folder, { recursive: true, force: true })
  }
  return { compose, remove }
}

/** `docker compose`, or the older `docker-compose`. */
function composeCommand(): [string, ...string[]] {
  try {
    execFileSync('docker', ['compose', 'version'], { stdio: 'pipe' })
    return ['docker', 'compose']
  } catch {
    return ['docker-compose']
  }
}

// Runs the server of an example app.
import { eventually } from '../eventually.ts'
import { ExampleProgram } from './example-program.ts'
import { freePorts } from '../connections/ports.ts'

export interface ExampleAppOptions {
  /** The public address of a node. */
  readonly url: string
  readonly key: string
  readonly nodeOptions?: readonly string[]
}

/** Runs the app while `use` runs. */
export async function withExampleApp(
  name: 'todo' | 'chat',
  { url, key, nodeOptions = [] }: ExampleAppOptions,
  use: (address: string, app: ExampleProgram) => Promise<void>,
): Promise<void> {
  const [port = 0] = await freePorts(1)
  const env = { INSI_URL: url, INSI_API_KEY: key, PORT: String(port) }
  await using app = new ExampleProgram(['node', ...nodeOptions, `${name}/server.mts`], env)
  await use(await eventually('it listens', () => /http:\S+/.exec(app.output)?.[0]), app)
}

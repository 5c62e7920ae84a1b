// The lines that were typed in earlier sessions. Values, API keys and passwords are never written to the file.
import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import path from 'node:path'
import type { Environment } from '../../config/overrides.ts'
import { configFolder } from '../contexts.ts'
import { commandIn } from './typed-command.ts'

const LINES_MAX = 1_000
const FILE_MODE = 0o600
const FOLDER_MODE = 0o700

export class History {
  readonly #file: string | undefined

  constructor(environment: Environment) {
    const folder = configFolder(environment)
    this.#file = folder && path.join(folder, 'history')
  }

  /** Newest first, as readline expects them. */
  async read(): Promise<string[]> {
    if (this.#file === undefined) return []
    const text = await readFile(this.#file, 'utf8').catch(() => '')
    const lines = text.split('\n').filter((line) => line !== '')
    const kept = lines.slice(-LINES_MAX)
    if (lines.length > 2 * LINES_MAX) await writeFile(this.#file, `${kept.join('\n')}\n`, { mode: FILE_MODE })
    return kept.toReversed()
  }

  async add(line: string): Promise<void> {
    if (this.#file === undefined || !isPublic(line)) return
    try {
      await mkdir(path.dirname(this.#file), { recursive: true, mode: FOLDER_MODE })
      await appendFile(this.#file, `${line}\n`, { mode: FILE_MODE })
    } catch {
      // The shell is still useful without its history.
    }
  }
}

/** API keys, root keys, and addresses that can contain a password. */
const SECRET = /insi_|[\w+/]{80}==|:\/\/.*@/u

/** Whether the line is a command without values or secrets. An unknown command could contain anything. */
function isPublic(line: string): boolean {
  if (SECRET.test(line)) return false
  const found = commandIn(line)
  return (
    found.type === 'command' &&
    (found.rest.length === 0 || !found.command.args.some(({ content }) => content === 'private'))
  )
}

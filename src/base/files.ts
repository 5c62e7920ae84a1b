// Makes files and their names durable, and handles files that may not exist.
import { promises as fs } from 'node:fs'
import path from 'node:path'
import { systemRandom } from './random.ts'

/** Makes the names in a directory durable. */
export async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot sync a directory, and fails with EPERM.
  if (process.platform === 'win32') return
  const handle = await fs.open(directory, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}

/** Like syncDirectory(), for a directory that a user has chosen. It may be write-only, or on a file system that cannot sync it. */
export async function syncDirectoryIfPossible(directory: string): Promise<void> {
  await syncDirectory(directory).catch((error: NodeJS.ErrnoException) => {
    if (!['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP'].includes(error.code ?? '')) throw error
  })
}

/** Durably creates a directory and its parents, unless it exists. */
export async function makeDirectory(directory: string, mode = 0o700): Promise<void> {
  const target = path.resolve(directory)
  const first = await fs.mkdir(target, { recursive: true, mode })
  if (first === undefined) return
  for (let at = target; at.length >= first.length; at = path.dirname(at))
    await syncDirectoryIfPossible(path.dirname(at))
}

/** Durably writes a private file in one step. Several processes can do this at once. */
export async function replaceFile(file: string, content: string): Promise<void> {
  const draft = `${file}.${systemRandom.uuid()}.new`
  try {
    await fs.writeFile(draft, content, { mode: 0o600, flush: true })
    await fs.rename(draft, file)
  } catch (error) {
    await fs.rm(draft, { force: true }).catch(() => {})
    throw error
  }
  await syncDirectoryIfPossible(path.dirname(file))
}

/** Handles a file system error: returns undefined if the file does not exist, and rethrows any other error. */
export function missingAsUndefined(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}

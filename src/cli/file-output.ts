// Writes a file that appears only when it is complete, with the mode of the file that it replaces.
import { createWriteStream } from 'node:fs'
import type { Stats } from 'node:fs'
import { open, readlink, realpath, rename, rm, stat } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'
import { missingAsUndefined, syncDirectoryIfPossible } from '../base/files.ts'
import { systemRandom } from '../base/random.ts'

/** The umask applies to it. */
const NEW_FILE_MODE = 0o666
export const OWNER_ONLY = 0o600

/** False for a pipe, a device, or a file that the shell has opened, such as /dev/fd/1. */
export async function isReplaceable(file: string): Promise<boolean> {
  const found = await stat(file).catch(missingAsUndefined)
  return found === undefined || (found.isFile() && (await descriptorOf(file)) === undefined)
}

/** Writes without a draft. A file that the shell has opened is not opened again, because that would empty it even after `>>`. */
export async function writeInPlace(file: string, content: AsyncIterable<Uint8Array> | Uint8Array[]): Promise<void> {
  const isFile = (await stat(file).catch(missingAsUndefined))?.isFile() === true
  const fd = isFile ? await descriptorOf(file) : undefined
  await pipeline(content, createWriteStream(file, { fd, autoClose: fd === undefined }))
}

/** The descriptor of this process that an existing file names, also through links such as /dev/stdout. */
async function descriptorOf(file: string): Promise<number | undefined> {
  const [, number] = /^\/(?:dev|proc\/self)\/fd\/(\d+)$/.exec(path.resolve(file)) ?? []
  if (number !== undefined) return Number(number)
  const link = await readlink(file).catch(() => undefined)
  return link === undefined ? undefined : descriptorOf(path.resolve(await realpath(path.dirname(file)), link))
}

/** Creates or replaces `file`, or the target of a link. If `content` fails, nothing is changed. */
export async function writeWhole(
  file: string,
  content: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
  newMode = NEW_FILE_MODE,
): Promise<void> {
  const place = await targetOf(file)
  const replaced = await stat(place).catch(missingAsUndefined)
  // Two downloads must never write to the same file.
  const draft = path.join(path.dirname(place), `.insic-${systemRandom.uuid()}.part`)
  try {
    const handle = await open(draft, 'wx', replaced === undefined ? newMode : replaced.mode & OWNER_ONLY)
    if (replaced !== undefined) await copyAccess(handle, replaced)
    await pipeline(content, handle.createWriteStream({ flush: true }), { signal })
    await rename(draft, place)
  } catch (error) {
    await rm(draft, { force: true })
    throw error
  }
  await syncDirectoryIfPossible(path.dirname(place))
}

/** Unlike realpath(), also follows a link whose target does not exist yet. */
async function targetOf(file: string): Promise<string> {
  const existing = await realpath(file).catch(missingAsUndefined)
  if (existing !== undefined) return existing
  const link = await readlink(file).catch(missingAsUndefined)
  return link === undefined ? file : targetOf(path.resolve(await realpath(path.dirname(file)), link))
}

/**
 * Only root can keep the owner, and only a member can keep the group. Node.js cannot read an ACL, so that is lost, and the group gets the
 * rights of its mask.
 */
async function copyAccess(handle: FileHandle, { gid, mode, uid }: Stats): Promise<void> {
  await handle
    .chown(uid, gid)
    .catch(() => handle.chown(-1, gid))
    .catch(() => {})
  const hasGroup = (await handle.stat()).gid === gid
  // With another group, users move between the group and the others, so both get only what both had.
  const common = (mode >> 3) & mode & 0o7
  await handle.chmod(hasGroup ? mode & 0o777 : (mode & 0o700) | (common << 3) | common).catch(unlessUnsupported)
}

/** Some file systems, such as FAT, give all files the same mode. */
function unlessUnsupported(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPERM' && error.code !== 'ENOTSUP') throw error
}

// Encrypts and decrypts stored objects in the age format (https://age-encryption.org/v1), if there are keys.
import { peek } from '../../base/peek.ts'
import { BACKUP_KEY, UnusableKey, backupKeys } from '../../config/backup-keys.ts'
import { AGE_MAGIC } from '../../contract/backup-stream.ts'
import { snapshotCorrupt } from '../../contract/frames.ts'
import type { Decrypter, Encrypter } from './age.ts'

const MAGIC = Buffer.from(AGE_MAGIC)
/** The library reads a header of any length into memory. Ours has about 100 bytes for each key, or 1,500 for a post-quantum one. */
const HEADER_BYTES_MAX = 256 * 1024
const POST_QUANTUM = /^(AGE-SECRET-KEY-PQ-1|age1pq1|age1tagpq1)/

interface Ciphers {
  readonly encrypter: Encrypter
  readonly decrypter: Decrypter
}

let last: { readonly text: string; readonly ciphers: Promise<Ciphers> } | undefined

/** Null without keys. Throws UnusableKey if one of them is not valid. */
export async function ciphers(): Promise<Ciphers | null> {
  const keys = await backupKeys()
  if (keys.length === 0) return null
  if (last?.text !== keys.join()) last = { text: keys.join(), ciphers: ciphersOf(keys) }
  return last.ciphers
}

async function ciphersOf(keys: readonly string[]): Promise<Ciphers> {
  const age = await import('./age.ts')
  const encrypter = new age.Encrypter()
  const decrypter = new age.Decrypter()
  try {
    for (const key of keys) {
      const isPublic = key.startsWith('age1')
      if (!isPublic) decrypter.addIdentity(key)
      encrypter.addRecipient(isPublic ? key : await age.identityToRecipient(key))
    }
  } catch {
    // The library's message can contain the key.
    throw new UnusableKey(`${BACKUP_KEY} has something that is not an age key. Create one with age-keygen`)
  }
  return { encrypter, decrypter }
}

/** Each of the keys can decrypt the result. Without keys, it is `source`. */
export async function* encrypted(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const found = await ciphers()
  yield* found === null ? source : await found.encrypter.encrypt(ReadableStream.from(source))
}

/** A warning if a classic key undoes the protection of a post-quantum one. Throws UnusableKey if the keys cannot be read. */
export async function keyWarning(): Promise<string | null> {
  const kinds = new Set((await backupKeys()).map((key) => POST_QUANTUM.test(key)))
  if (kinds.size < 2) return null
  return `${BACKUP_KEY} has both post-quantum and classic keys, so backups are not safe from quantum computers. Use only one kind`
}

/** Reads only the first bytes, and closes `source`. */
export async function hasAgeHeader(source: AsyncIterable<Buffer>): Promise<boolean> {
  const first: Buffer[] = []
  for await (const chunk of source) {
    first.push(chunk)
    if (coversMagic(first)) break
  }
  return startsWithMagic(first)
}

/** Like hasAgeHeader(), but `all` still has the whole of `source`. */
export async function peekHeader(
  source: AsyncIterable<Buffer>,
): Promise<{ readonly isEncrypted: boolean; readonly all: AsyncGenerator<Buffer> }> {
  const { all, first } = await peek(source, coversMagic)
  return { isEncrypted: startsWithMagic(first), all }
}

const coversMagic = (chunks: readonly Buffer[]): boolean => Buffer.concat(chunks).length >= MAGIC.length
const startsWithMagic = (chunks: readonly Buffer[]): boolean => Buffer.concat(chunks, MAGIC.length).equals(MAGIC)

/** `source` does not have to be encrypted. Throws InsiError SNAPSHOT_CORRUPT, or UnusableKey without the right key. */
export async function* decrypted(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const { all, isEncrypted } = await peekHeader(source)
  if (!isEncrypted) return yield* all
  let sourceFailure: { readonly error: unknown } | undefined
  let headerBytes: number | null = 0
  const watched = async function* (): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of all) {
        // The library copies what it has not parsed yet for each line of the header.
        for (let at = 0; at < chunk.length;) {
          const piece = headerBytes === null ? chunk.subarray(at) : chunk.subarray(at, at + 4096)
          if (headerBytes !== null && (headerBytes += piece.length) > HEADER_BYTES_MAX) return
          at += piece.length
          yield piece
        }
      }
    } catch (error) {
      sourceFailure = { error }
    }
  }
  try {
    const found = await ciphers()
    if (found === null)
      throw new UnusableKey(`The backup is encrypted. Set ${BACKUP_KEY}_FILE to the file with its key`)
    try {
      const plain = await found.decrypter.decrypt(ReadableStream.from(watched()))
      headerBytes = null
      for await (const chunk of plain) yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    } catch (error) {
      if (sourceFailure) throw sourceFailure.error
      throw String(error).includes('no identity matched')
        ? new UnusableKey(
            `The backup was encrypted with another key than the secret ones in ${BACKUP_KEY} or its file, or its header is damaged. If you have changed the key, add the old one again`,
          )
        : snapshotCorrupt('its encrypted data is damaged or incomplete')
    }
  } finally {
    void all.return(undefined).catch(() => {})
  }
}

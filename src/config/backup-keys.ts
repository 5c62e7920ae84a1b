// Reads the age keys for backups from the environment. Like the credentials for S3, they are needed by programs that have no configuration.
import { readFile } from 'node:fs/promises'
import { InsiError, messageOf } from '../base/errors.ts'
import { fileTextOf } from '../base/file-text.ts'
import { refreshBackupEnvironment } from './backup-environment.ts'

export const BACKUP_KEY = 'INSI_BACKUP_KEY'
const KEY_FILE = 'INSI_BACKUP_KEY_FILE'

/** The keys, without the comments that age-keygen writes. Empty if neither variable is set. Throws UnusableKey. */
export async function backupKeys(): Promise<string[]> {
  try {
    refreshBackupEnvironment()
  } catch (error) {
    throw new UnusableKey(messageOf(error))
  }
  const { [BACKUP_KEY]: given, [KEY_FILE]: file } = process.env
  if (given === undefined && file === undefined) return []
  const inFile = await (file === undefined
    ? ''
    : readFile(file).then(
        fileTextOf,
        // The message would have the name, which may be the key itself by mistake.
        ({ code }: NodeJS.ErrnoException) =>
          Promise.reject(new UnusableKey(`the file in ${KEY_FILE} cannot be read (${code})`)),
      ))
  const keys = `${given ?? ''}\n${inFile}`.replaceAll(/#.*/g, '').match(/\S+/g)
  // Someone who sets it expects encryption.
  if (keys === null) throw new UnusableKey(`${given === undefined ? KEY_FILE : BACKUP_KEY} has no key`)
  return keys
}

export class UnusableKey extends InsiError {
  constructor(problem: string) {
    super('RESTORE_REFUSED', `${problem}.`)
  }
}

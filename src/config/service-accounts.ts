// Reads the file that says which ServiceAccounts can sign in. It is not a part of cluster.yaml, because earlier releases refuse unknown options.
import { constants, open, stat } from 'node:fs/promises'
import path from 'node:path'
import { messageOf } from '../base/errors.ts'
import { SERVICE_ACCOUNTS_FILE, serviceAccountsSchema } from '../contract/service-accounts.ts'
import type { ServiceAccountsConfig } from '../contract/service-accounts.ts'

const FILE_BYTES_MAX = 4 * 2 ** 20

/** The text of the file next to cluster.yaml, or null if there is none. */
export async function readServiceAccounts(configPath: string): Promise<string | null> {
  const filePath = path.join(path.dirname(configPath), SERVICE_ACCOUNTS_FILE)
  const file = await open(filePath, constants.O_RDONLY | constants.O_NONBLOCK).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? null : Promise.reject(error),
  )
  if (file === null) return null
  try {
    const { size, uid } = await file.stat()
    // In a directory such as /tmp, anyone could have created it.
    if (uid !== 0 && uid !== (await stat(configPath)).uid)
      throw new Error('it must belong to root or to the owner of the configuration file')
    if (size > FILE_BYTES_MAX) throw new Error(`it is larger than ${FILE_BYTES_MAX} bytes`)
    return await file.readFile('utf8')
  } finally {
    await file.close()
  }
}

/** Throws an error that lists what is wrong. */
export function parseServiceAccounts(text: string): ServiceAccountsConfig {
  const { data, error } = serviceAccountsSchema.safeParse(jsonOf(text))
  if (data !== undefined) return data
  throw new Error(error.issues.map((one) => [one.path.join('.'), one.message].filter(Boolean).join(': ')).join('; '))
}

/** Why a node would not use the file. Null if it is valid or missing. */
export async function serviceAccountsProblem(configPath: string): Promise<string | null> {
  try {
    const text = await readServiceAccounts(configPath)
    if (text !== null) parseServiceAccounts(text)
    return null
  } catch (error) {
    return `cannot use ${SERVICE_ACCOUNTS_FILE}, so no ServiceAccount can sign in after a start: ${messageOf(error)}`
  }
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // The parser's message quotes the text, which may be another program's secret.
    throw new Error('it is not valid JSON')
  }
}

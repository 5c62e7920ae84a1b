// Reads the ServiceAccounts in the ConfigMap of the nodes. Has no side effects.
import { isDeepStrictEqual } from 'node:util'
import { SERVICE_ACCOUNTS_FILE, idsIn, keptAccounts, serviceAccountsSchema } from '../contract/service-accounts.ts'
import type { ListedAccount, ServiceAccountsConfig } from '../contract/service-accounts.ts'

/** The accounts that 0.8.0 has admitted, until their tenants have a record. The nodes' file loses a removed account before that. */
export const UNRECORDED_KEY = 'unrecorded-accounts.json'

export type Files = Readonly<Record<string, string>>

/** Undefined if it is missing or invalid. */
export function fileIn(files: Files, key = SERVICE_ACCOUNTS_FILE): ServiceAccountsConfig | undefined {
  try {
    return serviceAccountsSchema.parse(JSON.parse(files[key] ?? ''))
  } catch {
    return undefined
  }
}

/** The accounts that 0.8.0 has admitted, of the tenants that `isWanted` selects. Undefined if there are none. */
export function unrecordedIn(files: Files, isWanted: (name: string) => boolean): ServiceAccountsConfig | undefined {
  const file = fileIn(files, UNRECORDED_KEY) ?? fileIn(files)
  const owners = Object.entries(file?.owners ?? {}).filter(([name, owner]) => idsIn(owner) === null && isWanted(name))
  if (file === undefined || owners.length === 0) return undefined
  const tenants = Object.fromEntries(owners.map(([name]) => [name, entryOf(file.tenants, name) ?? []]))
  return { ...file, keys: [], tenants, owners: Object.fromEntries(owners) }
}

/** Whether `earlier` has all accounts and permissions of `wanted`. */
export const covers = (earlier: readonly ListedAccount[], wanted: readonly ListedAccount[]): boolean =>
  isDeepStrictEqual(keptAccounts(earlier, wanted), wanted)

export const entryOf = <Value>(record: Readonly<Record<string, Value>> | undefined, name: string): Value | undefined =>
  record !== undefined && Object.hasOwn(record, name) ? record[name] : undefined

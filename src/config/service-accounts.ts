// Reads the section serviceAccounts. Unlike the options, it has lists of maps, no environment variables, and can change while a node runs.
import { serviceAccountsSchema } from '../contract/service-accounts.ts'
import type { ServiceAccountsConfig } from '../contract/service-accounts.ts'
import type { Fault } from './faults.ts'
import { SERVICE_ACCOUNTS } from './options.ts'
import type { SourceNode } from './source-file.ts'

/** Null if the file has no such section, or if it has faults. */
export function serviceAccountsIn(root: SourceNode, faults: Fault[]): ServiceAccountsConfig | null {
  const section = childOf(root, SERVICE_ACCOUNTS)
  const written = section === undefined ? null : plainOf(section)
  if (section === undefined || written === null) return null
  const { data = null, error } = serviceAccountsSchema.safeParse(written)
  for (const { message, path } of error?.issues ?? []) {
    const { location } = path.reduce((node: SourceNode, key) => childOf(node, key) ?? node, section)
    faults.push({ location, message: `${[SERVICE_ACCOUNTS, ...path].join('.')}: ${message}` })
  }
  return data
}

function childOf(node: SourceNode, key: PropertyKey): SourceNode | undefined {
  return node.type === 'map' ? node.entries.find((entry) => entry.key === key)?.node : node.items?.[Number(key)]
}

function plainOf(node: SourceNode): unknown {
  if (node.type === 'value') return node.items?.map(plainOf) ?? node.value
  return Object.fromEntries(node.entries.map((entry) => [entry.key, plainOf(entry.node)]))
}

// Collects the declared tenants from the file, the files of their keys and the environment, and checks them against each other.
import { readFileSync } from 'node:fs'
import { messageOf } from '../base/errors.ts'
import { chosenKeyFault } from './chosen-key.ts'
import type { Draft } from './draft.ts'
import type { Fault } from './faults.ts'
import { secretOf, strayTextIn } from './secret-text.ts'

/** The tenant of defaultApiKey. */
const DEFAULT_TENANT = 'default'

/** A chosen key, and the option that it comes from. */
export interface DeclaredKey {
  readonly entity: string
  readonly option: string
  readonly key: string
}

/** Reads the keys of all declared tenants. `pathOf` resolves the path in an option. */
export function declaredKeysOf(
  draft: Draft,
  pathOf: (name: string, written: string) => string,
  faults: Fault[],
  warnings: string[],
): DeclaredKey[] {
  const fail = (option: string, message: string): void =>
    void faults.push({ location: draft.locationOf(option), message })
  const keys: DeclaredKey[] = []
  const add = (tenant: string, option: string, text: string): void => {
    const key = secretOf(text)
    const fault = chosenKeyFault(key, draft.values)
    const rival = keys.find((other) => other.entity === tenant || other.key === key)
    if (fault !== null) return fail(option, `the key in ${option} ${fault}`)
    if (rival?.entity === tenant) return fail(option, `${rival.option} is also set. Remove one of them`)
    if (rival !== undefined) return fail(option, `${option} has the same key as ${rival.option}`)
    const stray = strayTextIn(key)
    if (stray !== null) warnings.push(`the key in ${option} ${stray}, which clients have to send as well`)
    keys.push({ entity: tenant, option, key })
  }
  const namesById = new Map<string, string>()
  for (const [tenant, { apiKey, apiKeyFile, id }] of draft.entities) {
    const prefix = `entities.${tenant}`
    if (apiKey !== undefined) add(tenant, `${prefix}.apiKey`, apiKey)
    if (apiKeyFile !== undefined) {
      const option = `${prefix}.apiKeyFile`
      const path = pathOf(option, apiKeyFile)
      try {
        add(tenant, option, readFileSync(path, 'utf8'))
      } catch (error) {
        fail(option, `${option} cannot be read (${(error as NodeJS.ErrnoException).code ?? messageOf(error)})`)
      }
    }
    if (id === undefined) continue
    const other = namesById.get(id.toLowerCase())
    if (other !== undefined) fail(`${prefix}.id`, `${prefix}.id is the same as entities.${other}.id`)
    namesById.set(id.toLowerCase(), tenant)
  }
  const { defaultApiKey } = draft.values
  if (defaultApiKey !== undefined) add(DEFAULT_TENANT, 'defaultApiKey', defaultApiKey)
  return keys
}

/** The declarations of a valid draft. */
export function declaredTenantsOf({ entities }: Draft, keys: readonly DeclaredKey[]) {
  const keysByTenant = new Map(keys.map(({ entity, key }) => [entity, key]))
  return [...new Set([...entities.keys(), ...keysByTenant.keys()])].map((name) => {
    const {
      cacheDatabases,
      flushProtection,
      id = null,
      keyOverlap: keyOverlapMs,
      limits = {},
      strictTokens,
    } = entities.get(name) ?? {}
    const { disk: diskBytes, memory: memoryBytes, ...rates } = limits
    return {
      name,
      id,
      limits: { diskBytes, memoryBytes, ...rates },
      cacheDatabases,
      flushProtection,
      strictTokens,
      keyOverlapMs,
      apiKey: keysByTenant.get(name) ?? null,
    }
  })
}

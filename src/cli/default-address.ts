// Decides where insic connects if no flag, variable or context gives it an address: to INSI_URL, the nodes in a file, or the default ports.
import { existsSync } from 'node:fs'
import { findConfig } from '../config/file-path.ts'
import type { Environment } from '../config/overrides.ts'
import type { Access } from './command.ts'
import type { GlobalOptions } from './command-line.ts'

const DEFAULT_ADDRESSES = { INSI_PUBLIC_ADDRESS: 'localhost:8080', INSI_PRIVATE_ADDRESS: 'localhost:8081' }

/** The environment with the addresses for direct mode. Unchanged if it has some, or if the configuration file is used. */
export async function applyDefaultAddress(
  globals: GlobalOptions,
  environment: Environment,
  access: Access,
): Promise<Environment> {
  const { INSI_PRIVATE_ADDRESS: privateAddress, INSI_PUBLIC_ADDRESS: publicAddress, INSI_URL: url } = environment
  const isChosen = [globals.configPath, globals.target, globals.publicAddress, globals.privateAddress].some(Boolean)
  if (isChosen || publicAddress) return environment
  const withUrl = { ...environment, INSI_PUBLIC_ADDRESS: url }
  if (privateAddress) return withUrl
  const file = findConfig()
  const isForTenant = access === 'key' && !globals.isRoot
  if (existsSync(file)) {
    // Only the file has the secret and the private addresses.
    return url && isForTenant && !(await hasCertificateFor(url, file, environment)) ? withUrl : environment
  }
  if (url) return withUrl
  const hasSecret = Boolean(environment.INSI_INSTANCE_SECRET || environment.INSI_INSTANCE_SECRET_FILE)
  const canLogIn = isForTenant || hasSecret || (access === 'implied-root' && Boolean(environment.INSI_API_KEY))
  // Otherwise, the error names the missing file.
  return canLogIn ? { ...environment, ...DEFAULT_ADDRESSES } : environment
}

/** Whether the URL is that of a node in the file, and needs its settings for TLS. */
async function hasCertificateFor(url: string, file: string, environment: Environment): Promise<boolean> {
  const first = URL.parse(url.split(',')[0] ?? '')
  if (first?.protocol !== 'https:') return false
  const cluster = await (await import('./cluster-file.ts')).readClusterFile(file, environment).catch(() => undefined)
  const endpoints = [...(cluster?.endpoints.values() ?? [])]
  return endpoints.some(({ publicUrl }) => originOf(publicUrl) === originOf(first.href))
}

const originOf = (url: string): string | undefined => URL.parse(url)?.origin.replace('//localhost', '//127.0.0.1')

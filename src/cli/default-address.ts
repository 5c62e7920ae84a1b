// Decides where insic connects if no flag, variable or context gives it an address: to the nodes in a file, INSI_URL, or the default ports.
import { existsSync } from 'node:fs'
import { findConfig } from '../config/file-path.ts'
import type { Environment } from '../config/overrides.ts'
import type { Access } from './command.ts'
import type { GlobalOptions } from './command-line.ts'
import { hasOperatorKey } from './connector.ts'

const DEFAULT_ADDRESSES = { INSI_PUBLIC_ADDRESS: 'localhost:8080', INSI_PRIVATE_ADDRESS: 'localhost:8081' }

/** The environment with the addresses for direct mode. Unchanged if it has some, or if the configuration file is used. */
export function applyDefaultAddress(globals: GlobalOptions, environment: Environment, access: Access): Environment {
  const { INSI_PRIVATE_ADDRESS: privateAddress, INSI_PUBLIC_ADDRESS: publicAddress, INSI_URL: url } = environment
  const isChosen = [globals.configPath, globals.target, globals.publicAddress, globals.privateAddress].some(Boolean)
  // Existing scripts rely on the file, even if INSI_URL is set for an application that uses another cluster.
  if (isChosen || publicAddress || privateAddress || existsSync(findConfig())) return environment
  if (url) return { ...environment, INSI_PUBLIC_ADDRESS: url }
  const isForTenant = access === 'key' && !globals.isRoot
  const hasSecret = Boolean(environment.INSI_INSTANCE_SECRET || environment.INSI_INSTANCE_SECRET_FILE)
  const canLogIn =
    isForTenant ||
    hasSecret ||
    hasOperatorKey(environment) ||
    (access === 'implied-root' && Boolean(environment.INSI_API_KEY))
  // Otherwise, the error names the missing file.
  return canLogIn ? { ...environment, ...DEFAULT_ADDRESSES } : environment
}

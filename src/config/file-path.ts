// Looks on the disk for the configuration file, and for what the paths in it refer to.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import path from 'node:path'

/**
 * Resolves a path in cluster.yaml. Relative paths are relative to the working directory, as existing scripts expect. But a path that exists only next to the configuration
 * file is resolved from there. Otherwise, a node started from another directory would create an empty cluster beside its data. `.` is
 * always the configuration file's directory.
 */
export function resolvePath(configPath: string, written: string): string {
  if (path.isAbsolute(written)) return written
  const besideConfig = path.join(path.dirname(configPath), written)
  return written === '.' || (!existsSync(written) && existsSync(besideConfig)) ? besideConfig : expandHome(written)
}

/**
 * `~` is the home directory, as in a shell. But existing nodes can have their data in a directory with this name. Throws if the path is in the
 * home directory of another user, which is not known.
 */
export function expandHome(written: string): string {
  const [first = ''] = written.split('/', 1)
  if (!first.startsWith('~') || existsSync(written)) return written
  if (first === '~') return path.join(homedir(), written.slice(1))
  if (first === written || existsSync(first)) return written
  throw new Error(
    `${written}: ${first} is not supported. Write the whole path, or ./${first} for a directory with this name`,
  )
}

export const CONFIG_PATH_DEFAULT = 'cluster.yaml'
/** The file that insid creates when it is started without arguments and without a configuration. */
export const OWN_CONFIG_PATH = 'data/cluster.yaml'
const CANDIDATES = [CONFIG_PATH_DEFAULT, '/etc/insi/cluster.yaml', OWN_CONFIG_PATH]

/** The first file that exists, or `cluster.yaml`. */
export function findConfig(): string {
  return CANDIDATES.find((candidate) => existsSync(candidate)) ?? CONFIG_PATH_DEFAULT
}

// Creates the log of a process. Selects the format based on stderr, and sets the secrets that must never be logged.
import path from 'node:path'
import type { Config } from '../../config/config.ts'
import { mayColor, processEnvironment } from '../../config/environment.ts'
import { rootKeyOf } from '../../contract/root-key.ts'
import { createLog } from '../../logging/pino-log.ts'
import type { AdjustableLog, LogLevel } from '../../base/log.ts'

export function formatOf(config: Config): 'json' | 'pretty' {
  const { format } = config.logging
  if (format !== 'auto') return format
  return process.stderr.isTTY ? 'pretty' : 'json'
}

/** By default, people who try the server in a terminal see what they can do next, and not a line for each request. */
export function levelOf(config: Config): LogLevel {
  return config.logging.level ?? (formatOf(config) === 'pretty' ? 'warn' : 'info')
}

/** `nodeId` is omitted for the parent process of several nodes. */
export function openLogger(config: Config, nodeId?: string): Promise<AdjustableLog> {
  const instanceSecrets = [config.instanceSecret, config.previousInstanceSecret].filter((secret) => secret !== null)
  const nodeSecrets = Object.values(config.nodes).flatMap(({ nodeSecret }) => (nodeSecret === null ? [] : [nodeSecret]))
  const chosenKeys = config.entities.flatMap(({ apiKey }) => apiKey ?? [])
  return createLog({
    level: levelOf(config),
    format: formatOf(config),
    color: mayColor(processEnvironment(), process.stderr),
    secrets: [...instanceSecrets, ...instanceSecrets.map(rootKeyOf), ...nodeSecrets, ...chosenKeys],
    nodeId,
    unreadPath: path.join(config.insiHome, nodeId === undefined ? 'unread.log' : `${nodeId}.unread.log`),
  })
}

// Configuration files for the tests in config/.
import type { LoadOptions, LoadedConfig } from '../../../src/config/load.ts'
import { parseConfig } from '../../../src/config/load.ts'
import { ConfigError } from '../../../src/config/faults.ts'

/** Recognized as random, which is faster than estimating how hard it is to guess. Tests also check that error messages do not contain it. */
export const STRONG_SECRET = 'kX9vQ2mTz7LwB4nRj8Yd5HsG1cPf6Ue3aW0bZ4tMoV8'

/** The sample for several nodes with `secret` instead of its placeholder. */
export function snakeCaseSample(secret: string): string {
  return [
    'default_leader: "node0"',
    `instance_secret: "${secret}"`,
    'nodes:',
    '  node0:',
    '    public_binding: "0.0.0.0:8080"',
    '    private_binding: "0.0.0.0:8081" ',
    '    raft_binding: "0.0.0.0:7000"',
    '  node1:',
    '    public_binding: "0.0.0.0:8082"',
    '    private_binding: "0.0.0.0:8083"',
    '    raft_binding: "0.0.0.0:7001"',
    '  # Add more nodes...',
    '',
  ].join('\n')
}

/** A single node on the loopback interface, after `lines`. */
export function singleNodeFile(...lines: string[]): string {
  return [
    ...lines,
    'nodes:',
    '  node0:',
    '    publicBinding: 127.0.0.1:8080',
    '    privateBinding: 127.0.0.1:8081',
    '    raftBinding: 127.0.0.1:7000',
    '',
  ].join('\n')
}

export const SECRET_LINE = `instanceSecret: ${STRONG_SECRET}`

/** Parses `text` as cluster.yaml. */
export function parse(text: string, options: Partial<LoadOptions> = {}): LoadedConfig {
  return parseConfig(text, { path: 'cluster.yaml', ...options })
}

/** The errors in `text` as `line:column message`, `- message` without a location, or `source message`. */
export function faultsOf(text: string, options: Partial<LoadOptions> = {}): string[] {
  return errorOf(text, options).faults.map(({ location, message }) => {
    if (location === null) return `- ${message}`
    if (location.type === 'file') return `${location.line}:${location.column} ${message}`
    return `${location.type === 'flag' ? location.flag : location.variable} ${message}`
  })
}

/** The error thrown when parsing `text`. */
export function errorOf(text: string, options: Partial<LoadOptions> = {}): ConfigError {
  try {
    parse(text, options)
  } catch (error) {
    if (error instanceof ConfigError) return error
    throw error
  }
  throw new Error('the text was accepted')
}

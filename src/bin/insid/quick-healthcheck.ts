// Runs the usual forms of `insid healthcheck` without the server and the schema of the configuration. A container runs it every few seconds,
// and loading those would cost more than an idle node.
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { parseAddress } from '../../base/address.ts'
import { findConfig } from '../../config/file-path.ts'
import type { Environment } from '../../config/overrides.ts'
import { readSource } from '../../config/source-file.ts'
import type { SourceNode } from '../../config/source-file.ts'
import { spellingsOf } from '../../config/spelling.ts'
import { isTimeout, probe, report } from './healthcheck.ts'
import type { Target } from './healthcheck.ts'

const FLAGS = { as: { type: 'string' }, config: { type: 'string' }, ready: { type: 'boolean' } } as const
const ADDRESS_VARIABLES = ['INSI_OPS_BINDING', 'INSI_PRIVATE_BINDING']

/** Resolves with the exit code, or with null if the whole program has to decide. It can explain an invalid flag or configuration. */
export async function quickHealthcheck(args: readonly string[], environment: Environment): Promise<number | null> {
  const target = quickTarget(args, environment)
  if (target === null) return null
  const outcome = await probe(target)
  return 'error' in outcome && !isTimeout(outcome.error) ? null : report(target, outcome)
}

/** Null unless the flags and the file say plainly where the node listens. */
export function quickTarget(args: readonly string[], environment: Environment): Target | null {
  if (ADDRESS_VARIABLES.some((name) => environment[name])) return null
  try {
    const { as, config = findConfig(), ready = false } = parseArgs({ args: [...args], options: FLAGS }).values
    const { faults, root } = readSource(readFileSync(config, 'utf8'))
    const nodes = child(root, 'nodes')
    if (faults.length > 0 || nodes?.type !== 'map') return null
    const own = nodes.entries.find(({ key }) => (as === undefined ? nodes.entries.length === 1 : key === as))
    const ops = valueOf(own?.node, 'opsBinding')
    const binding = parseAddress(String(ops ?? valueOf(own?.node, 'privateBinding')))
    if (own === undefined || binding === undefined) return null
    const mustUseTls = environment['INSI_SERVER_MUST_USE_TLS'] || valueOf(root, 'serverMustUseTLS')
    const hasTls = Boolean(environment['INSI_TLS_CERT'] || valueOf(child(root, 'tls'), 'cert'))
    const isPrivate = ops === null
    const isTls = isPrivate && (hasTls || String(mustUseTls) === 'true')
    return { nodeId: own.key, binding, isPrivate, isTls, mustBeReady: ready }
  } catch {
    return null
  }
}

function child(map: SourceNode | null | undefined, name: string): SourceNode | undefined {
  const spellings = spellingsOf(name)
  return map?.type === 'map' ? map.entries.find(({ key }) => spellings.includes(key))?.node : undefined
}

function valueOf(map: SourceNode | null | undefined, name: string): unknown {
  const node = child(map, name)
  return node?.type === 'value' ? node.value : null
}

// `insid healthcheck`: checks whether a node on this machine is live or ready. For containers that do not have curl.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import type { Address } from '../../base/address.ts'
import { dialedAddress, formatAddress } from '../../base/address.ts'
import type { Config } from '../../config/config.ts'

const TIMEOUT_MS = 3_000
const BODY_CHARS_MAX = 2_000

export interface Target {
  readonly nodeId: string
  readonly binding: Address
  readonly isPrivate: boolean
  readonly isTls: boolean
  readonly mustBeReady: boolean
}

type Outcome = { readonly status: number; readonly body: string } | { readonly error: Error }

export function targetOf(config: Config, nodeId: string, mustBeReady: boolean): Target {
  const node = must(config.nodes[nodeId], 'the node is configured')
  const isPrivate = node.opsBinding === null
  const isTls = isPrivate && (config.tls !== null || config.serverMustUseTls)
  return { nodeId, binding: node.opsBinding ?? node.privateBinding, isPrivate, isTls, mustBeReady }
}

/** Prints the node's response to /livez or /readyz. Returns the exit code, which is 0 for status 200. */
export function report(target: Target, outcome: Outcome): number {
  const subject = `${target.nodeId} ${urlOf(target)}`
  if ('error' in outcome) {
    process.stderr.write(`${subject}: ${messageOf(outcome.error)}\n`)
    return 1
  }
  const { body, status } = outcome
  const hint =
    status === 403 && target.isPrivate ? ' Add this machine to permittedIPs, or give the node an opsBinding.' : ''
  process.stdout.write(`${subject}: ${status} ${body.trim()}${hint}\n`)
  return status === 200 ? 0 : 1
}

export const isTimeout = (error: Error): boolean => error.name === 'AbortError'

const urlOf = ({ binding, isTls, mustBeReady }: Target): string =>
  `${isTls ? 'https' : 'http'}://${formatAddress(dialedAddress(binding, null))}/${mustBeReady ? 'readyz' : 'livez'}`

export function probe(target: Target): Promise<Outcome> {
  const url = urlOf(target)
  return new Promise<Outcome>((resolve, reject) => {
    const options = { timeout: TIMEOUT_MS, signal: AbortSignal.timeout(TIMEOUT_MS), agent: false }
    // The certificate contains the node's public names, not the local address. No secret is sent, so it does not have to be verified.
    const request = target.isTls
      ? process.getBuiltinModule('node:https').request(url, { ...options, rejectUnauthorized: false })
      : process
          .getBuiltinModule('node:http')
          .request(url, { ...options, host: dialedAddress(target.binding, null).host })
    request.on('error', reject)
    request.on('response', (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => {
        body = (body + chunk).slice(0, BODY_CHARS_MAX)
      })
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body }))
      response.on('error', reject)
    })
    request.end()
  }).catch((error: Error) => ({ error }))
}

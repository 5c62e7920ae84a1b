// Rejects clients whose address is not permitted, before doing anything else with the request.
import { isIP } from 'node:net'
import { NetworkList, plainAddress } from '../../base/network-list.ts'
import { insiError } from '../../contract/errors.ts'
import type { Listener } from '../../contract/route.ts'
import type { AppDeps, Middleware, RequestContext } from '../context.ts'

/** An empty list permits everyone. `*` does so only on the public listener, so that a wildcard never opens administration to everyone. */
export function filterAddress({ config, trustedProxies }: AppDeps, listener: Listener): Middleware {
  const permitted = new NetworkList(config.permittedIps)
  if (permitted.isEmpty || (listener === 'public' && permitted.includesEveryone)) return (_ctx, next) => next()
  return (ctx, next) => {
    if (!permitted.has(clientAddressOf(ctx, trustedProxies))) throw insiError('ADDRESS_NOT_PERMITTED')
    return next()
  }
}

/** The client's address, as far as it can be trusted. */
export function clientAddressOf({ req }: RequestContext, trustedProxies: NetworkList): string {
  const forwardedFor = req.headers['x-forwarded-for']
  const peer = req.socket.remoteAddress ?? ''
  return clientAddress(peer, Array.isArray(forwardedFor) ? forwardedFor.join(',') : forwardedFor, trustedProxies)
}

/**
 * The address of the client. If the peer is a trusted proxy, this is the rightmost entry of X-Forwarded-For that is not a trusted
 * proxy. Entries further to the left were sent by the client and cannot be trusted.
 */
export function clientAddress(peer: string, forwardedFor: string | undefined, trustedProxies: NetworkList): string {
  let address = plainAddress(peer)
  if (forwardedFor === undefined) return address
  const hops = forwardedFor.split(',')
  while (hops.length > 0 && trustedProxies.has(address)) {
    const hop = withoutPort(hops.pop()?.trim() ?? '')
    if (isIP(hop) === 0) break
    address = hop
  }
  return address
}

function withoutPort(hop: string): string {
  const bracketed = /^\[([^\]]+)\](?::\d+)?$/.exec(hop)?.[1]
  const withPort = /^(\d+\.\d+\.\d+\.\d+):\d+$/.exec(hop)?.[1]
  return plainAddress(bracketed ?? withPort ?? hop)
}

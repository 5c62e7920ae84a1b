// Puts the proxy that INSI_PROXY names between a test and its nodes. See test/proxies/jest.config.js.
import { startProxy } from './reverse-proxy.ts'
import type { ProxyKind, ReverseProxy } from './reverse-proxy.ts'

export const CHOSEN_PROXY = process.env['INSI_PROXY'] as ProxyKind | undefined

const urlOf = (port = 0): string => `http://127.0.0.1:${port}`

/** The proxy keeps its default limits. Without one, the URL is that of the first node. */
export async function startChosenProxy(
  nodes: readonly { readonly publicPort: number; readonly privatePort: number }[],
  port: 'publicPort' | 'privatePort',
  subPath = '/insi',
): Promise<ReverseProxy> {
  if (CHOSEN_PROXY === undefined) return { url: urlOf(nodes[0]?.[port]), output: () => '', stop: async () => {} }
  const proxied = nodes.map((node) => ({ url: urlOf(node[port]), readyUrl: urlOf(node.privatePort) }))
  return startProxy(CHOSEN_PROXY, proxied, { subPath, defaultLimits: true })
}

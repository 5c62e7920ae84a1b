// Which API keys an operator can choose, in the configuration and in a request.
import { isLoopbackHost } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import { GENERATED_KEY, SIGNED_TOKEN } from '../contract/key-shapes.ts'
import { CHOSEN_KEY_BYTES_MAX } from '../contract/limits.ts'
import { rootKeyOf } from '../contract/root-key.ts'
import { CONSOLE_API_KEY } from '../contract/route.ts'

export const BINDINGS = ['publicBinding', 'privateBinding', 'raftBinding', 'opsBinding', 'redisBinding'] as const

type Bindings = Readonly<Record<(typeof BINDINGS)[number], Address | null>>

interface Secrets {
  readonly instanceSecret?: string | undefined
  readonly previousInstanceSecret?: string | null | undefined
}

/** Why no tenant can have this key, however hard it is to guess. Null if it can. Completes "the key …". */
export function chosenKeyFault(key: string, { instanceSecret, previousInstanceSecret }: Secrets): string | null {
  if (key === '') return 'is empty'
  if (Buffer.byteLength(key) > CHOSEN_KEY_BYTES_MAX) return `is longer than ${CHOSEN_KEY_BYTES_MAX} bytes`
  if (!key.isWellFormed() || /[\uFFFD\0]/.test(key)) return 'is not valid UTF-8'
  if (key.endsWith('\n')) return 'ends with an empty line'
  if (GENERATED_KEY.test(key.trim())) {
    return 'begins with insi_, which is reserved for generated keys. To keep such a key, leave it out and set the ID of its tenant'
  }
  if (SIGNED_TOKEN.test(key)) return 'looks like a signed token'
  if (key === CONSOLE_API_KEY || key.startsWith(`${CONSOLE_API_KEY}:insi_`)) return 'is reserved for the console'
  const secrets = [instanceSecret ?? [], previousInstanceSecret ?? []].flat()
  const opensAll = secrets.some((secret) => key.trim() === secret.trim() || key.trim() === rootKeyOf(secret))
  return opensAll ? 'is the instance secret or the root key, which give access to all tenants' : null
}

/** Whether other machines can connect to a node. Only if they cannot, a key may be easy to guess. */
export function isReachable({ nodes }: { readonly nodes: Readonly<Record<string, Bindings>> }): boolean {
  const addresses = Object.values(nodes).flatMap((node) => BINDINGS.flatMap((name) => node[name] ?? []))
  return addresses.some(({ host }) => !isLoopbackHost(host))
}

// Signing in and out, and the client that all pages use. The API key is in a cookie that this code cannot read.
import { systemClock } from '../base/clock.ts'
import { AdminClient } from '../client/admin-client.ts'
import { ClientError } from '../client/errors.ts'
import { FetchTransport } from '../client/transport/fetch-transport.ts'
import { HttpClient } from '../client/transport/http.ts'
import type { Answer, Exchange } from '../client/transport/transport.ts'
import type { GrantSpace, Permission } from '../contract/grant.ts'
import { CONSOLE } from '../contract/node-routes.ts'
import { CONSOLE_API_KEY, CONSOLE_PATH, CONSOLE_PATH_HEADER, isOpenTo } from '../contract/route.ts'
import type { Route } from '../contract/route.ts'

const SIGN_OUT_TIMEOUT_MS = 6_000

/** Empty unless a proxy serves the console under a path. */
const BASE_PATH = location.pathname.replace(/\/+$/, '')
export const BASE_URL = location.origin + BASE_PATH

class ConsoleTransport extends FetchTransport {
  override exchange(exchange: Exchange): Promise<Answer> {
    return super.exchange({ ...exchange, headers: { ...exchange.headers, [CONSOLE_PATH_HEADER]: BASE_PATH } })
  }
}

const OPTIONS = {
  endpoints: [{ publicUrl: BASE_URL }],
  transport: new ConsoleTransport(systemClock),
  apiKey: CONSOLE_API_KEY,
}
export const http = new HttpClient(OPTIONS)
/** The data on the page. Usually that of the API key. Root can look at the data of each tenant. */
export let insi = new AdminClient(http)
let tenantKey = ''

/** Shows the data of a tenant to root, or root's own data if `id` is empty. Returns what can be done with it. */
export async function lookAt(id: string): Promise<Identity> {
  const admin = new AdminClient(http)
  tenantKey = id === '' ? '' : (await admin.insight.entity(id)).token
  insi = tenantKey === '' ? admin : new AdminClient(http.withKey(consoleKey()))
  return insi.keys.own()
}

/** What requests have instead of an API key. With the key of a tenant, root acts for that tenant. */
export function consoleKey(): string {
  return CONSOLE_API_KEY + (tenantKey === '' ? '' : `:${tenantKey}`)
}

/** Does not retry, to find out whether the node responds now. */
export const impatient = new HttpClient({ ...OPTIONS, timeoutMs: 5_000, retry: { roundsMax: 1 } })

/** Where apps send their requests. The port of the console may serve only the console. */
export const API_URL = apiUrl()

function apiUrl(): string {
  const url = new URL(location.origin)
  const { apiPort } = document.documentElement.dataset
  // The path ends up in code that people copy.
  if (apiPort === undefined) return CONSOLE_PATH.test(BASE_PATH) ? BASE_URL : url.origin
  url.port = apiPort
  return url.origin
}

/** All tabs share the session, so they tell each other when it changes. */
export const otherTabs = new BroadcastChannel('session')

export type StoreName = 'values' | 'cache'

/** What the API key may do. */
export type Identity = Awaited<ReturnType<typeof insi.keys.own>>

export async function signIn(apiKey: string): Promise<Identity> {
  await http.withKey(apiKey).ask(CONSOLE.signIn, {})
  otherTabs.postMessage(null)
  return insi.keys.own()
}

/** Always ends the session in this browser. Rejects if it may still be valid elsewhere. */
export async function signOut(): Promise<void> {
  try {
    await http.ask(CONSOLE.signOut, {}, { signal: AbortSignal.timeout(SIGN_OUT_TIMEOUT_MS) })
  } catch (error) {
    // Without the session, this only deletes the cookie.
    await http.withKey('none').ask(CONSOLE.signOut, {})
    throw new Error(
      'You are signed out in this browser, but the cluster could not be notified. Copies of your session remain valid for up to 12 hours.',
      { cause: error },
    )
  } finally {
    otherTabs.postMessage(null)
  }
}

/** Whether root or an operator is signed in, and may use this route. */
export function mayCall({ kind, role }: Identity, route: Pick<Route, 'name' | 'role'>): boolean {
  return kind === 'root' || (role !== undefined && isOpenTo(role, route))
}

export interface PageProps {
  readonly identity: Identity
}

/** Whether the key may list this kind of data. */
export function mayList(identity: Identity, space: GrantSpace): boolean {
  return may(identity, 'read') && identity.spaces?.includes(space) !== false
}

export function may({ permissions }: Identity, permission: Permission): boolean {
  return permissions === null || permissions.includes(permission)
}

/** For `catch`: turns the error with this code into undefined. */
export function unless(code: ClientError['code']): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof ClientError) || error.code !== code) throw error
  }
}

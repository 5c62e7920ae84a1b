// An identity: whose data a page shows, its client, its rights, and what this tab keeps for it. The API key is in a cookie that this code
// cannot read. All tabs share that cookie, so each request names its identity, and the server refuses it under another.
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { systemClock } from '../base/clock.ts'
import { AdminClient } from '../client/admin-client.ts'
import { ClientError } from '../client/errors.ts'
import { FetchTransport } from '../client/transport/fetch-transport.ts'
import { HttpClient } from '../client/transport/http.ts'
import type { Answer, Exchange } from '../client/transport/transport.ts'
import { ERRORS } from '../contract/errors.ts'
import type { Permission } from '../contract/grant.ts'
import { CONSOLE_API_KEY, CONSOLE_PATH_HEADER, isOpenTo } from '../contract/route.ts'
import type { Route } from '../contract/route.ts'
import { learnClusterTime } from './cluster-time.ts'
import type { Rights } from './reach.ts'

/** Empty unless a proxy serves the console under a path. */
export const BASE_PATH = location.pathname.replace(/\/+$/, '')
export const BASE_URL = location.origin + BASE_PATH

/** Dispatched when a response suggests that the session has ended, or that someone else has signed in. */
export const SESSION_DOUBTED = 'insi-session-doubted'
const DOUBTFUL_STATUSES: readonly number[] = [ERRORS.AUTHENTICATION_FAILED.status, ERRORS.IDENTITY_CHANGED.status]

class ConsoleTransport extends FetchTransport {
  readonly #id: string | undefined

  constructor(id: string | undefined) {
    super(systemClock)
    this.#id = id
  }

  override async exchange(exchange: Exchange): Promise<Answer> {
    const named = this.#id === undefined ? {} : { authorization: `${CONSOLE_API_KEY}:${this.#id}` }
    const headers = { ...exchange.headers, ...named, [CONSOLE_PATH_HEADER]: BASE_PATH }
    const answer = await super.exchange({ ...exchange, headers })
    learnClusterTime(answer.headers['date'])
    if (this.#id !== undefined && DOUBTFUL_STATUSES.includes(answer.status)) dispatchEvent(new Event(SESSION_DOUBTED))
    return answer
  }
}

/** They belong to this identity for their whole life. Without an ID, they can only sign in, and ask who is signed in. */
export function clientsOf(id?: string) {
  const options = { endpoints: [{ publicUrl: BASE_URL }], transport: new ConsoleTransport(id), apiKey: CONSOLE_API_KEY }
  const patient = new HttpClient(options)
  return {
    insi: new AdminClient(patient),
    http: patient,
    /** Does not retry, to find out whether the node responds now. */
    impatient: new HttpClient({ ...options, timeoutMs: 5_000, retry: { roundsMax: 1 } }),
  }
}

/** An API key or token that has signed in, or root while it has opened a tenant. */
export interface Identity extends Rights, Readonly<ReturnType<typeof clientsOf>> {
  readonly id: string
}

export interface PageProps {
  readonly identity: Identity
}

export const ShownIdentity = createContext<Identity | undefined>(undefined)

/** The identity of the page. It never changes for a component, so `const { insi } = useIdentity()` is safe to use after any wait. */
export function useIdentity(): Identity {
  const identity = useContext(ShownIdentity)
  if (identity === undefined) throw new Error('Nobody is signed in.')
  return identity
}

/** Lets root act for the tenant with this `scopeUuid`, which stays the same when its keys are replaced. */
export async function openTenant(root: Identity, scopeUuid: string, signal: AbortSignal): Promise<Identity> {
  const id = `${root.id}:${encodeURIComponent(scopeUuid)}`
  const clients = clientsOf(id)
  return { ...(await clients.insi.keys.own({ signal })), ...clients, id }
}

const storages: Map<string, unknown>[] = []

/**
 * Storage for drafts, messages and work, with one value for each identity. It survives a session that expires, and is emptied when the user
 * signs out or someone else signs in. Example: `const draftsOf = perIdentity(() => new Map<string, Draft>())`.
 */
export function perIdentity<Value>(create: () => Value) {
  const values = new Map<string, Value>()
  storages.push(values)
  const valueOf = ({ id }: Pick<Identity, 'id'>): Value => {
    const value = values.get(id) ?? create()
    values.set(id, value)
    return value
  }
  /** `all` also has those of the tenants that root has left. */
  return Object.assign(valueOf, { all: (): Value[] => [...values.values()] })
}

export function emptyStorages(): void {
  for (const values of storages) values.clear()
}

export type StoreName = 'values' | 'cache'

/** Whether root or an operator is signed in, and may use this route. */
export function mayCall({ kind, role }: Rights, route: Pick<Route, 'name' | 'role'>): boolean {
  return kind === 'root' || (role !== undefined && isOpenTo(role, route))
}

export function may({ permissions }: Rights, permission: Permission): boolean {
  return permissions === null || permissions.includes(permission)
}

/** For `catch`: turns the error with this code into undefined. */
export function unless(code: ClientError['code']): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof ClientError) || error.code !== code) throw error
  }
}

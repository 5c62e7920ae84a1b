// Knows who is signed in, and why a session has ended. All tabs share the session, so they tell each other when it changes.
import { useEffect, useState } from 'preact/hooks'
import { ClientError } from '../client/errors.ts'
import type { HttpClient } from '../client/transport/http.ts'
import { TENANT_KEYS } from '../contract/key-routes.ts'
import { GENERATED_KEY, OPERATOR_KEY, SIGNED_TOKEN, isIssued } from '../contract/key-shapes.ts'
import { CONSOLE } from '../contract/node-routes.ts'
import { giveAddressTo, hasAddressOwner } from './address.ts'
import { nameText } from './format.ts'
import { useInterval, useListener } from './listeners.ts'
import { oneAtATime } from './one-at-a-time.ts'
import type { Rights } from './reach.ts'
import { SESSION_DOUBTED, clientsOf, emptyStorages } from './session.ts'
import type { Identity } from './session.ts'

const CHECK_INTERVAL_MS = 5_000
const SIGN_OUT_TIMEOUT_MS = 6_000
const SIGNED_OUT = 'signed out'
const CHANGED = 'insi-session-changed'

interface Session {
  /** Null if nobody is signed in. Undefined until that is known. */
  readonly user?: Identity | null | undefined
  /** Why the session has ended, or why the tab shows someone else. */
  readonly notice?: string | undefined
  /** Why the node could not say who is signed in. */
  readonly error?: unknown
  readonly isLeaving?: boolean
}

const nobody = clientsOf()
const otherTabs = new BroadcastChannel('session')
let session: Session = {}
/** Whose drafts this tab has. It stays when the session expires. */
let owner: { readonly user: Identity; readonly rights: string } | undefined
/** Increases whenever the cookie may have changed, so that older responses are ignored. */
let changeCount = 0

function update(next: Session): void {
  session = next
  dispatchEvent(new Event(CHANGED))
}

export function useSession(): Session {
  const [, setShown] = useState(session)
  useListener(window, CHANGED, () => setShown(session))
  useListener(window, SESSION_DOUBTED, checkUser)
  useListener(otherTabs, 'message', (event) => {
    changeCount += 1
    if ((event as MessageEvent).data === SIGNED_OUT) leave(owner && 'You have signed out in another tab.')
    else checkSession()
  })
  useEffect(checkSession, [])
  useInterval(checkUser, CHECK_INTERVAL_MS)
  return session
}

function checkUser(): void {
  if (session.user) checkSession()
}

/** Only this check ends a session, because other requests can be refused for unrelated reasons. */
export const checkSession = oneAtATime(async () => {
  const countBefore = changeCount
  const isOutdated = (): boolean => countBefore !== changeCount || session.isLeaving === true
  try {
    const rights = await whoIsSignedIn(session.user ? nobody.impatient : nobody.http)
    if (isOutdated()) return
    const isNews = session.user !== undefined && rights.identityId !== owner?.user.id
    const news = `Someone has signed in as ${nameText(rights.entity)} in another tab, so this tab now shows that.`
    enter(rights, isNews ? news : session.user ? session.notice : undefined)
  } catch (error) {
    if (isOutdated() || session.user === null) return
    if (!isRefusal(error)) return update({ ...session, error })
    update({ user: null, notice: hasAddressOwner() ? (error.facts.hint ?? 'Your session has ended.') : undefined })
  }
})

const isRefusal = (error: unknown): error is ClientError =>
  error instanceof ClientError && error.code === 'AUTHENTICATION_FAILED'

type NamedRights = Rights & { readonly identityId: string }

async function whoIsSignedIn(http: HttpClient): Promise<NamedRights> {
  const { identityId, ...rights } = await http.ask(TENANT_KEYS.own, {})
  if (identityId === undefined) throw new Error('The node does not say who is signed in. Reload the page.')
  return { ...rights, identityId }
}

function enter(rights: NamedRights, notice?: string): void {
  const [id, text] = [rights.identityId, JSON.stringify(rights)]
  if (id !== owner?.user.id) emptyStorages()
  if (text !== owner?.rights) owner = { user: { ...rights, ...clientsOf(id), id }, rights: text }
  giveAddressTo(id)
  const { user } = owner
  if (user !== session.user || notice !== session.notice || session.error !== undefined) update({ user, notice })
}

/** Leaves nothing of the user in this tab. */
function leave(notice: string | undefined): void {
  owner = undefined
  emptyStorages()
  giveAddressTo(undefined)
  update({ user: null, notice })
}

export function dismissNotice(): void {
  update({ ...session, notice: undefined })
}

export async function signIn(typed: string): Promise<void> {
  // A chosen key can begin or end with a space.
  const apiKey = isIssued(typed.trim()) ? typed.trim() : typed
  try {
    await nobody.http.withKey(apiKey).ask(CONSOLE.signIn, {})
  } catch (error) {
    throw isRefusal(error) ? new Error(refusalText(apiKey, error), { cause: error }) : error
  }
  changeCount += 1
  otherTabs.postMessage(CHANGED)
  enter(await whoIsSignedIn(nobody.http))
}

/** The length of a generated key. */
const KEY_CHARS = 51

/** The server does not tell strangers which keys have existed, so this goes by the text. */
function refusalText(apiKey: string, { message }: ClientError): string {
  if (SIGNED_TOKEN.test(apiKey)) return message
  if (!GENERATED_KEY.test(apiKey)) return 'This API key is not valid. It may be mistyped, or may have been replaced.'
  if (apiKey.length !== KEY_CHARS)
    return 'This API key is not valid. Check that you have copied all of it, and no more.'
  return OPERATOR_KEY.test(apiKey)
    ? 'This operator key is not valid. It has been revoked, has expired, or belongs to another cluster.'
    : 'This API key is not valid. It has been deleted, replaced or revoked, has expired, or belongs to another cluster.'
}

/** Ends the session in this browser even if the cluster cannot be told. */
export async function signOut({ http }: Identity): Promise<void> {
  update({ ...session, isLeaving: true })
  let notice: string | undefined
  let isOwnSession = true
  try {
    await http.ask(CONSOLE.signOut, {}, { signal: AbortSignal.timeout(SIGN_OUT_TIMEOUT_MS) })
  } catch (error) {
    isOwnSession = !(error instanceof ClientError && error.code === 'IDENTITY_CHANGED')
    if (isOwnSession) notice = await deleteCookie()
  }
  changeCount += 1
  leave(notice)
  if (isOwnSession) otherTabs.postMessage(SIGNED_OUT)
  else checkSession()
}

/** Returns what the user has to know. */
function deleteCookie(): Promise<string> {
  // Without the session, signing out only deletes the cookie.
  return nobody.http
    .withKey('none')
    .ask(CONSOLE.signOut, {})
    .then(
      () =>
        'You are signed out in this browser, but the cluster could not be notified. Copies of your session remain valid for up to 12 hours.',
      () =>
        'The node does not respond, so this browser still has your session. Delete the cookies of this site, or reload the page later and sign out again.',
    )
}

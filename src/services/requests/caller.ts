// The authenticated caller of a request.
import { isDeepStrictEqual } from 'node:util'
import { ERRORS } from '../../contract/errors.ts'
import type { Grant, Role } from '../../contract/grant.ts'
import { ACCOUNT_PREFIX } from '../../contract/service-accounts.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { KeyKind } from '../../state/state-reader.ts'
import type { Requester } from './idempotency.ts'

/** The place of a write in its queue. See admission/ticket.ts. */
export interface QueueSlot {
  leave(): void
  /** Returns a promise only if it has to wait. */
  rejoin(): Promise<void> | undefined
}

/** A ServiceAccount of Kubernetes. See access/service-accounts.ts. */
export interface Account {
  readonly name: string
  /** The name of a declared tenant. */
  readonly tenant: string
  /** Tell that tenant from a later one with its name. */
  readonly tenantIds: readonly string[] | null
  readonly grants: readonly Grant[]
  /** It has been removed or has lost a permission. Its clients have to sign in again. */
  readonly hasEnded: boolean
}

export const LINK_REFUSED = 'A link only opens its file. Use an API key or a token'

export interface Caller extends Requester {
  readonly kind: 'root' | KeyKind
  /** The tenant whose data and limits the request uses. */
  readonly tenantId: TenantId
  /** The tenant's own key, even if another one was used. For root, the configured root prefix. */
  readonly keyUuid: string
  /** The key that was sent with the request, or that signed the token. For a ServiceAccount, the tenant's own key. */
  readonly presentedKeyUuid: string
  /** Only for a batch of the executor: its other API keys, if there are any. It only reads or writes while all of them exist. */
  readonly otherKeyUuids?: readonly string[]
  /** Name of the isolated namespace. For root, the configured root prefix. */
  readonly scope: string
  /** The caller may only do what all of these allow. Empty for callers that may do everything. */
  readonly grants: readonly Grant[]
  /** Monotonic time at which the request's signed token expires. Null for a key or a ServiceAccount. */
  readonly endsAtMs: number | null
  /** Only for an operator key. That is a key of root whose grant allows nothing. */
  readonly role?: Role
  /** The operator key may have been revoked, because the node has no quorum to ask. */
  readonly isUnconfirmed?: true
  /** Identifies a signed token without revealing it. All tokens of a ServiceAccount count as one. */
  readonly tokenId?: string
  /** The token is that of a link, which can only download its file. */
  readonly isLink?: true
  readonly account?: Account
  /** Only for writes. They give up their place while they wait for a lock or a claim. */
  readonly ticket?: QueueSlot
}

/** Says what a caller has signed in with. A script or transaction in the executor only has the grants. */
export type Holder = { readonly [Name in 'account' | 'kind' | 'tokenId']?: Caller[Name] | undefined }

/** `NAMESPACE/NAME`, from the claim `sub`. */
export const shortNameOf = (account: string): string => account.slice(ACCOUNT_PREFIX.length).replace(':', '/')

/** No message can contain 404, see docs/ARCHITECTURE.md. */
export const mayQuote = (text: string): boolean => !text.includes('404')

export const accountText = (account: string): string =>
  mayQuote(account) ? `ServiceAccount ${shortNameOf(account)}` : 'ServiceAccount of the token'

/** How a sentence about the caller begins. */
export function subjectOf({ account, kind, tokenId }: Holder): string {
  if (account !== undefined) return `The ${accountText(account.name)}`
  if (tokenId !== undefined) return 'This token'
  return kind === undefined ? 'This client' : 'This API key'
}

/** What to do about PERMISSION_DENIED. Its message says what is missing, and whether it can be granted. */
export function permissionHint(holder: (Holder & { readonly role?: Role }) | null): string {
  if (holder?.role !== undefined) return 'Ask someone who has the root key.'
  if (holder?.account !== undefined) return 'See docs/SERVICE-ACCOUNTS.md for what an account can do.'
  if (holder?.tokenId === undefined) return ERRORS.PERMISSION_DENIED.hint
  return 'See docs/TOKENS.md for what a token can allow.'
}

export const endOfAccount = ({ hasEnded, name }: Account): string =>
  hasEnded
    ? `The ${accountText(name)} has been removed from its tenant, or has lost a permission`
    : `The tenant of the ${accountText(name)} has been deleted or revoked, or its API key was replaced`

/** Whether a login changes nothing but when access ends, like that with a renewed token. An account may have gained permissions. */
export const isRenewal = (next: Caller, earlier: Caller): boolean =>
  next.account === earlier.account &&
  (next.account !== undefined ||
    (next.presentedKeyUuid === earlier.presentedKeyUuid && isDeepStrictEqual(next.grants, earlier.grants)))

/** Any user of an application may have a signed token, so their jobs get only a share of the time. An account is the application itself. */
export const usesSignedToken = ({ account, tokenId }: Holder): boolean => tokenId !== undefined && account === undefined

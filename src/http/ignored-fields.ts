// Finds the fields that a route would ignore. It rejects restrictions, conditions and databases. The others only cause a warning, because
// the Go client's requests can have any.
import { unknownMember } from '../base/member-finder.ts'
import { nearestName } from '../config/spelling.ts'
import { BLOBS } from '../contract/blob-routes.ts'
import { ALIASES, KEYS } from '../contract/entity-routes.ts'
import { insiError } from '../contract/errors.ts'
import { EVENTS } from '../contract/event-routes.ts'
import { CACHE, VALUES } from '../contract/key-value-routes.ts'
import { ITERATE_LIMIT_MAX } from '../contract/limits.ts'
import { REDIS } from '../contract/redis-routes.ts'
import { plainName, restrictionNamed } from '../contract/restriction-names.ts'
import type { Route } from '../contract/route.ts'
import { TRANSACTIONS } from '../contract/transaction-routes.ts'
import { STANDARD_DATABASES } from '../state/database-keys.ts'
import { canWarn, warn } from './answers.ts'
import type { RequestContext } from './context.ts'
import { COMMON_NAMES } from './input.ts'
import { queryOf } from './query.ts'
import { invalidField, queryFields } from './request-fields.ts'
import type { Fields } from './request-fields.ts'
import { warnOfDatabase } from './routes/warnings.ts'

const ALL_SUBSCRIPTIONS = 'The request ends all subscriptions of the tenant'
const IN_BODY = 'must be in the body, like the other fields'
const NO_TTL = 'Files do not expire. Delete them when they are no longer needed'

/** How to restrict what a request creates, if the request itself cannot do that. */
const ADVICE: Readonly<Record<string, string>> = {
  [KEYS.create.name]:
    'Change limits with admin/limits/set, choose a key with admin/api/ensure, and create keys with permissions with keys/create',
  [ALIASES.add.name]: 'An alias can do the same as its parent key. Create keys with permissions with keys/create',
  [VALUES.bump.name]: 'Set the TTL with expire',
  [EVENTS.purge.name]: ALL_SUBSCRIPTIONS,
  [EVENTS.shake.name]: ALL_SUBSCRIPTIONS,
  [BLOBS.set.name]: NO_TTL,
  [BLOBS.append.name]: NO_TTL,
  [BLOBS.commit.name]: NO_TTL,
}

/** A field that other stores have, and that would change the outcome of a write. */
interface Foreign {
  /** In lower case, without separators. */
  readonly names: RegExp
  /** The values that ask for what the write does anyway. */
  readonly harmless: readonly unknown[]
  readonly appliesTo?: (route: Route) => boolean
  readonly advice: string
}

const OFF = [false, 0, 'false', '0']
const ON = [true, 1, 'true', '1']
const CONDITIONS = 'For a conditional write, use setnx, cas or txn. For a file, use overwrite or If-Match'
const DELETIONS: readonly Route[] = [VALUES.delete, CACHE.delete, VALUES.getdel, CACHE.getdel, BLOBS.delete]
const VERSION = /^(rev(ision)?|version|etag)$/
const DATABASE = /^((redis)?(db|database)(s|id|idx|index|no|nr|num|number|name)?|select)$/
const SPACE = /^(space|store)$/
/** These are not among the fields of a route, but are read elsewhere, or are labels. */
const GENERAL_NAMES = [...COMMON_NAMES, 'consistency', 'token']
const NAME_CHARS_MAX = 64

const FOREIGN: readonly Foreign[] = [
  {
    names:
      /^((set)?nx|(only)?if(no[tn]exists?|absent|missing|new)|mustnotexist|(create|insert)only|no(overwrite|clobber|replace)|exclusive)$/,
    harmless: OFF,
    appliesTo: (route) => route !== VALUES.setnx && route !== CACHE.setnx,
    advice: CONDITIONS,
  },
  {
    names: /^(xx|gt|lt|mustexist|updateonly|(only)?if(exists?|present)?|unless|conditions?|compares?|atomic)$/,
    harmless: OFF,
    advice: CONDITIONS,
  },
  {
    // A revision of 0 is a condition, too. A plain `revision` is not, because programs that copy entries send it.
    names:
      /^(cas|expected|prevexists?|if((none)?match|eq|ne)|(if|old|prev(ious)?|expected)(value|rev(ision)?|version|index))$/,
    harmless: [],
    advice: CONDITIONS,
  },
  {
    names: /^(upsert|overwrite|replace)$/,
    harmless: ON,
    appliesTo: (route) => route !== VALUES.setnx && route !== CACHE.setnx,
    advice: CONDITIONS,
  },
  {
    names: /^keepttl$/,
    harmless: OFF,
    appliesTo: ({ fields }) => fields.some(({ name }) => name === 'ttl_ms'),
    advice: 'Send the TTL in ttl_ms',
  },
  {
    names: /^(value|(mod)?rev(ision)?|version|etag)$/,
    harmless: [''],
    appliesTo: (route) => DELETIONS.includes(route),
    advice:
      'For a conditional delete, use txn, or "value" or "revision" in the body of delete. For a file, use If-Match',
  },
  {
    names: /^cache$/,
    harmless: OFF,
    appliesTo: (route) => route === VALUES.delete || route === VALUES.getdel,
    advice: 'Only the routes that start with cache/ use the cache',
  },
  { names: /^dryrun$/, harmless: OFF, advice: 'This request has no dry run' },
  {
    names: /^((root)?(api)?key|token|secret|password|alias|(key|datascope)uuid)$/,
    harmless: [''],
    appliesTo: (route) => route === KEYS.create || route === ALIASES.add,
    advice: 'Insi generates the key and returns it in the response',
  },
]

/** `source` contains the fields that the route uses. */
export function checkIgnored(ctx: RequestContext, source: Fields, route: Route): void {
  const { headers, method, url = '' } = ctx.req
  const [isWrite, hasQuery] = [route.kind === 'write', queryOf(url) !== '']
  if (route.isExact === true) warnOfDatabase(ctx, route.space, source.get('db'))
  else if (hasQuery || source.source === 'body') checkNames(ctx, source, route)
  if (isWrite && route.space !== 'blob' && (headers['if-match'] ?? headers['if-none-match']) !== undefined) {
    const text = `If-Match and If-None-Match have no effect here. ${CONDITIONS}`
    if (DELETIONS.includes(route)) throw insiError('INVALID_PARAMETER', text)
    warn(ctx, `${text}.`)
  }
  if (source.source === 'body') {
    if (hasQuery) checkQueryBesideBody(ctx, route, source)
  } else if (method === 'GET' && (Number(headers['content-length'] ?? 0) > 0 || 'transfer-encoding' in headers)) {
    if (isWrite) throw invalidField(source, 'body', 'use POST to send one')
    warn(ctx, 'The body was ignored. Use POST to send one.')
  }
}

export function checkQueryBesideBody(ctx: RequestContext, route: Route, body?: Fields): void {
  const query = memoized(queryFields(ctx.req))
  const restricting = route.fields.flatMap((field) => (field.required ? [] : [field.name]))
  for (const name of query.names()) {
    if (route.kind === 'write' && !isRedis(route)) {
      const isRestriction = unknownMember([name], restricting) === undefined || restrictionNamed(name) !== undefined
      if (isRestriction || (route.isExact === true && !COMMON_NAMES.includes(name)))
        throw invalidField(query, name.slice(0, NAME_CHARS_MAX), IN_BODY)
      requireEffect(query, name, route)
    }
    requirePlace(query, name, route, body)
    if (!isGeneral(name))
      warn(ctx, `"${name.slice(0, NAME_CHARS_MAX)}" in the query was ignored, because the request has a body.`)
  }
}

/** Also for the fields of a form. */
export function checkNames(ctx: RequestContext, fields: Fields, route: Route): void {
  const names = namesOf(route)
  const sent = fields.names()
  // Most requests have the first fields of their route, in order.
  if (sent.every((name, at) => name === names[at] && name !== 'limit' && name !== 'db')) return
  const isBody = fields.source === 'body'
  const source = sent.length > names.length ? memoized(fields) : fields
  for (const [at, name] of sent.entries()) {
    if (/^db$/i.test(name) && names.includes('db')) warnOfDatabase(ctx, route.space, source.get('db'))
    if (names.includes(name)) {
      if (!isBody && at > 0 && route.stream !== true && sent.lastIndexOf(name, at - 1) !== -1)
        warn(ctx, `Only the first "${name}" was used.`)
      const limit = name === 'limit' ? source.get(name) : 0
      if (typeof limit !== 'object' && Number(limit) > ITERATE_LIMIT_MAX)
        warn(ctx, `"limit" was lowered to ${ITERATE_LIMIT_MAX}.`)
      continue
    }
    // Programs that copy entries send `"expires_at": null`. Only a body can have other spellings.
    if (isBody && (source.get(name) === null || unknownMember([name], names) === undefined)) continue
    if (isBody && (route === VALUES.delete || route === CACHE.delete) && isDeleteCondition(source, name)) continue
    const isUnsetCondition = isBody && DELETIONS.includes(route) && isUnset(source, name)
    if (route.kind === 'write' && !isUnsetCondition) requireEffect(source, name, route)
    requirePlace(source, name, route)
    if (!isGeneral(name) && canWarn(ctx)) warn(ctx, ignoredText(name.slice(0, NAME_CHARS_MAX), route))
  }
}

/** Go sends the zero value for a field that is not set. A value is a string, so the number 0 was set on purpose. */
function isUnset(source: Fields, name: string): boolean {
  const sent = source.get(name)
  return /^value$/i.test(name) ? (sent ?? '') === '' : !sent
}

export function isDeleteCondition(source: Fields, name: string): boolean {
  if (/^encoding$/i.test(name)) return isDeleteCondition(source, 'value')
  return /^(value|revision)$/i.test(name) && !isUnset(source, name)
}

function ignoredText(name: string, route: Route): string {
  const text = `"${name}" was ignored.`
  if (route.kind === 'write' && VERSION.test(plainName(name))) return `${text} ${CONDITIONS}.`
  // Any short name is similar to `db` or `key`.
  const meant = name.length > 3 ? nearestName(name, namesOf(route)) : undefined
  return meant === undefined ? text : `${text} Did you mean "${meant}"?`
}

/** Names with a missing or doubled letter, or with two swapped ones. Other similar names, such as `valid` and `region`, are real words. */
const TYPOS = new Map(
  ['database', 'revision', 'value'].flatMap((name) =>
    Array.from(name, (letter, at) => [
      [name.slice(0, at) + name.slice(at + 1), name] as const,
      [name.slice(0, at) + letter + name.slice(at), name] as const,
      [name.slice(0, at) + name.charAt(at + 1) + letter + name.slice(at + 2), name] as const,
    ]).flat(),
  ),
)

/** A deletion cannot be undone, so a typo there counts as the field that was meant. */
const correctedName = (name: string, route: Route): string =>
  (DELETIONS.includes(route) ? TYPOS.get(plainName(name)) : undefined) ?? plainName(name)

/** Rejects a restriction or a condition that a write does not have. */
function requireEffect(source: Fields, name: string, route: Route): void {
  const names = namesOf(route)
  if (isDisabled(name) || unknownMember([name], names) === undefined) return
  const plain = correctedName(name, route)
  const foreign = FOREIGN.find((one) => one.names.test(plain) && one.appliesTo?.(route) !== false)
  if (foreign !== undefined && !foreign.harmless.includes(source.get(name))) {
    throw invalidField(source, name.slice(0, NAME_CHARS_MAX), `has no effect here. ${foreign.advice}`)
  }
  const meant = restrictionNamed(name)
  if (meant === undefined) return
  if (names.includes(meant)) throw invalidField(source, name, `is unknown. Did you mean "${meant}"?`)
  const advice = ADVICE[route.name]
  if (advice !== undefined) throw invalidField(source, name, `has no effect here. ${advice}`)
}

/** Rejects an ignored field that names another database or space than the request would use. */
function requirePlace(source: Fields, name: string, route: Route, used = source): void {
  const plain = correctedName(name, route)
  const [isDatabase, isBatch] = [DATABASE.test(plain), route === TRANSACTIONS.batch]
  if (isDisabled(name) || !(isDatabase || SPACE.test(plain))) return
  if (!isBatch && !isRedis(route) && !namesOf(route).includes('db')) return
  const [value, space] = [source.get(name), route.space === 'cache' ? route.space : ('value' as const)]
  const db = (plain === 'db' && used === source ? null : used.get('db')) ?? STANDARD_DATABASES[space].number
  const isOther = isDatabase
    ? ![db, typeof db === 'number' ? String(db) : '', ''].includes(value as string)
    : value === (space === 'cache' ? 'value' : 'cache')
  if (!isOther) return
  const reject = (reason: string): Error => invalidField(source, name.slice(0, NAME_CHARS_MAX), reason)
  if (isBatch) throw reject('has no effect here. Set "db" or "space" in each operation')
  if (isRedis(route)) throw reject('has no effect here. Start a pipeline with SELECT')
  if (!isDatabase) throw reject('has no effect here. Only the routes that start with cache/ use the cache')
  throw reject(name === 'db' ? IN_BODY : 'is unknown. Did you mean "db"?')
}

/** Looking up a field can search all the others, and a request can have thousands. */
function memoized(fields: Fields): Fields {
  const known = new Map<string, unknown>()
  return { ...fields, get: (name) => (known.has(name) ? known : known.set(name, fields.get(name))).get(name) }
}

const namesByRoute = new WeakMap<Route, string[]>()
function namesOf(route: Route): string[] {
  let names = namesByRoute.get(route)
  if (names === undefined) namesByRoute.set(route, (names = route.fields.map(({ name }) => name)))
  return names
}

const isRedis = (route: Route): boolean => Object.values<Route>(REDIS).includes(route)
/** People disable a field with an underscore. */
const isDisabled = (name: string): boolean => name.startsWith('_')
const isGeneral = (name: string): boolean => isDisabled(name) || GENERAL_NAMES.includes(name)

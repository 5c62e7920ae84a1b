// Decides what a caller may do, and whether a grant is covered by another.
import { insiError } from '../../contract/errors.ts'
import { PERMISSIONS, SPACES, hasPermission, isNarrow } from '../../contract/grant.ts'
import type { Grant, GrantSpace, Permission, Rule } from '../../contract/grant.ts'
import type { Input } from '../../contract/route.ts'
import { databaseOfKey, nameOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import { mayQuote, subjectOf, usesSignedToken } from '../requests/caller.ts'
import type { Caller, Holder } from '../requests/caller.ts'
import { latin1OfTopic, unsharded } from '../streams/events/binary-topics.ts'
import { coversTopics, parsePattern } from '../streams/events/topics.ts'

export type Granted = Holder & Pick<Caller, 'grants'>

/** Whether a pattern allows everything that another one does. */
const COVERS = {
  keyPrefixes: (allowed: string, prefix: string) => prefix.startsWith(allowed),
  topics: coversTopics,
  uploadTypes: (allowed: string, type: string) => hasType([allowed], type),
} as const
type PatternName = keyof typeof COVERS

declare const narrowed: unique symbol

/** The rules that apply to one kind of request. A key or topic needs a rule in each of the grants. */
export interface Access extends Holder {
  readonly grants: readonly NarrowedGrant[]
  readonly [narrowed]: true
  readonly isPublishing?: boolean
}

interface NarrowedGrant extends Grant {
  /** The permission and the space that these rules were chosen for, if that has left out others. */
  readonly permission?: Permission | undefined
  readonly space?: GrantSpace | undefined
}

/** For grants that are already narrowed, and for requests that neither read nor write. */
export const accessOf = (caller: Granted): Access => caller as Access

/** Throws PERMISSION_DENIED if the caller may not send requests of this kind. Check their keys and topics with the result. */
export function requireAccess(
  caller: Granted,
  { needs, space }: Pick<Input, 'needs'> & { readonly space?: GrantSpace | undefined },
): Access {
  if (caller.grants.length === 0) return accessOf(caller)
  if (needs === null) throw insiError('PERMISSION_DENIED', "This needs the tenant's own API key or an alias")
  if (needs.length === 0 && space === undefined) return accessOf(caller)
  const grants: NarrowedGrant[] = []
  for (const { rules } of caller.grants) {
    // Each permission can come from a different rule.
    for (const permission of needs.length === 0 ? [undefined] : needs) {
      const permitted = permission === undefined ? rules : withPermission(caller, rules, permission)
      const named = permitted.length < rules.length ? nameFor(permission, rules) : undefined
      const found = space === undefined ? permitted : withSpace(caller, permitted, space, named)
      grants.push({
        rules: found,
        requestsPerSecond: null,
        permission: named,
        space: found.length < permitted.length ? space : undefined,
      })
    }
  }
  const { account, kind, tokenId } = caller
  return { ...accessOf({ grants, account, kind, tokenId }), isPublishing: needs.includes('publish') }
}

export function mayUse(caller: Granted, route: Parameters<typeof requireAccess>[1]): boolean {
  try {
    requireAccess(caller, route)
    return true
  } catch {
    return false
  }
}

function withPermission(holder: Holder, rules: readonly Rule[], permission: Permission): readonly Rule[] {
  const found = rules.filter((rule) => hasPermission(rule, permission))
  if (found.length > 0) return found
  const lack = `${subjectOf(holder)} does not have the permission "${nameFor(permission, rules)}"`
  if (permission === 'write' && rules.some(onlyAppends))
    throw insiError('PERMISSION_DENIED', `${lack}. With "append", it can only use XADD with the ID *, without trimming`)
  throw insiError('PERMISSION_DENIED', lack + adviceFor(holder, permission))
}

const onlyAppends = (rule: Rule): boolean => hasPermission(rule, 'append') && !hasPermission(rule, 'write')

/** A refusal only mentions `append` to those who have it. */
const nameFor = (permission: Permission | undefined, rules: readonly Rule[]): Permission | undefined =>
  permission === 'append' && !rules.some(onlyAppends) ? 'write' : permission

function adviceFor({ account, tokenId }: Holder, permission: Permission): string {
  if (tokenId !== undefined && permission === 'manage') return '. This needs an API key'
  return account === undefined ? '' : ". Add it to the account's permissions in the chart's values"
}

function withSpace(
  holder: Holder,
  rules: readonly Rule[],
  space: GrantSpace,
  permission: Permission | undefined,
): readonly Rule[] {
  const found = rules.filter(({ spaces }) => spaces.includes(space))
  // The database of a stored key depends on its space.
  if (found.length > 0) return found.map((rule) => (rule.db === undefined ? rule : { ...rule, spaces: [space] }))
  throw refusal(holder, 'use the spaces', rules, 'spaces', scopeOf({ permission }))
}

/** For one stored key. Throws PERMISSION_DENIED. */
export function requireKeys(access: Access, key: Uint8Array): void {
  for (const grant of access.grants) if (!grant.rules.some((rule) => hasKey(rule, key))) throw keyRefusal(access, grant)
}

/** For all keys that start with a stored prefix. Throws PERMISSION_DENIED. */
export function requirePrefix(access: Access, prefix: Uint8Array): void {
  for (const grant of access.grants) {
    if (!grant.rules.some((rule) => isInDatabase(rule, prefix) && hasPrefix(rule, nameOf(prefix))))
      throw keyRefusal(access, grant)
  }
}

/** Lists only have keys that a prefix allows. Throws PERMISSION_DENIED if a database would always look empty. */
export function requireLists(access: Access, { number }: Database): Access {
  for (const grant of access.grants) {
    const hasList = (rule: Rule): boolean => hasNumber(rule, number) && (!rule.keys || rule.keyPrefixes?.length !== 0)
    if (!grant.rules.some(hasList)) throw keyRefusal(access, grant)
  }
  return access
}

/** Whether the caller may use all keys of a database that start with `prefix`. */
export function mayList({ grants }: Access, number: number, prefix: Buffer): boolean {
  return grants.every(({ rules }) => rules.some((rule) => hasNumber(rule, number) && hasPrefix(rule, prefix)))
}

/** The parts of the keys with `prefix` that the caller may use, as prefixes in order. None is contained in another. */
export function permittedPrefixes({ grants }: Access, { number }: Database, prefix: Buffer): readonly Buffer[] {
  let permitted = [prefix]
  for (const { rules } of grants) {
    const allowed = patternsOf(
      rules.filter((rule) => hasNumber(rule, number)),
      'keyPrefixes',
    )?.map((text) => Buffer.from(text))
    if (allowed === undefined) continue
    permitted = outermost(
      permitted.flatMap((one) =>
        allowed.flatMap((other) => {
          const [short, long] = one.length < other.length ? [one, other] : [other, one]
          return long.subarray(0, short.length).equals(short) ? [long] : []
        }),
      ),
    )
  }
  return permitted
}

function outermost(prefixes: readonly Buffer[]): Buffer[] {
  const sorted = prefixes.toSorted((one, other) => one.compare(other))
  return sorted.filter((one, at) => !sorted.slice(0, at).some((other) => one.subarray(0, other.length).equals(other)))
}

/** Whether the caller may change any value or cache entry, with at least this permission. */
export function mayWriteKeys({ grants }: Granted, permission: 'append' | 'write' = 'append'): boolean {
  return grants.every(({ rules }) =>
    rules.some((rule) => hasPermission(rule, permission) && rule.spaces.some((one) => one !== 'blob')),
  )
}

export const mayOnlyAppend = (caller: Granted): boolean => !mayWriteKeys(caller, 'write') && mayWriteKeys(caller)

/** Whether the caller may read a key. Its `name` has one character for each byte. */
export function mayRead({ grants }: Granted, { name, number, space }: Database & { readonly name: string }): boolean {
  const isAllowed = (rule: Rule): boolean =>
    hasNumber(rule, number) && (rule.keyPrefixes === null || hasName(rule, Buffer.from(name, 'latin1')))
  return grants.every(({ rules }) =>
    rules.some((rule) => rule.permissions.includes('read') && rule.spaces.includes(space) && isAllowed(rule)),
  )
}

/** API keys and ServiceAccounts belong to the team that runs an application. Signed tokens are given to its users. */
export const isOfTeam = (caller: Holder): boolean => !usesSignedToken(caller)

/** For the usage, quotas and refusals of the whole tenant. Throws PERMISSION_DENIED. */
export function requireTeam(caller: Holder): void {
  if (!isOfTeam(caller)) throw insiError('PERMISSION_DENIED', 'This needs an API key or a ServiceAccount')
}

/** Signed tokens never may, because the users of an application must not observe each other. */
export function mayReadEverything(caller: Granted): boolean {
  const readsAll = (rule: Rule): boolean =>
    rule.permissions.includes('read') && rule.keyPrefixes === null && !isNarrow(rule)
  const hasAll = ({ rules }: Grant): boolean =>
    SPACES.every((space) => rules.some((rule) => readsAll(rule) && rule.spaces.includes(space)))
  return isOfTeam(caller) && caller.grants.every(hasAll)
}

/** For what shows the names of any keys, or other clients. Throws PERMISSION_DENIED. */
export function requireEverything(caller: Granted): void {
  if (!mayReadEverything(caller))
    throw insiError('PERMISSION_DENIED', 'This needs an API key or a ServiceAccount that may read everything')
}

/** MONITOR also shows arguments that are never stored, and an account can belong to another team. */
export const mayMonitor = (caller: Granted): boolean => caller.account === undefined && mayReadEverything(caller)

export function requireMonitor(caller: Granted): void {
  if (!mayMonitor(caller)) throw insiError('PERMISSION_DENIED', 'This needs an API key that may read everything')
}

/** Whether the caller has the permission for all values and cache entries. */
export function hasAllKeys({ grants }: Granted, permission: Permission): boolean {
  const isFor = (rule: Rule, space: GrantSpace): boolean =>
    rule.permissions.includes(permission) && rule.keyPrefixes === null && !isNarrow(rule) && rule.spaces.includes(space)
  return grants.every(
    ({ rules }) => rules.some((one) => isFor(one, 'value')) && rules.some((one) => isFor(one, 'cache')),
  )
}

/** For what affects all clients of a tenant. Throws PERMISSION_DENIED unless the caller has the permission for all keys. */
export function requireAllKeys(caller: Granted, permission: Permission): void {
  requireAccess(caller, { needs: [permission] })
  if (hasAllKeys(caller, permission)) return
  throw insiError(
    'PERMISSION_DENIED',
    `This affects the whole tenant, so it needs the permission "${permission}" for all keys`,
  )
}

/** For what manages the whole tenant. Throws PERMISSION_DENIED if the caller only manages some keys or some topics. */
export function requireTenantManager(caller: Granted): void {
  requireAllKeys(caller, 'manage')
  const { grants } = requireAccess(caller, { needs: ['manage'] })
  if (grants.every(({ rules }) => rules.some((rule) => hasTopic(rule, '>')))) return
  throw insiError(
    'PERMISSION_DENIED',
    'This affects the whole tenant, so it needs the permission "manage" for all topics',
  )
}

/** Whether the caller may receive an event with this topic. */
export function mayReceive({ grants }: Granted, topic: string): boolean {
  return grants.every(({ rules }) =>
    rules.some((rule) => rule.permissions.includes('subscribe') && hasTopic(rule, topic)),
  )
}

/** `topic` can be a pattern. Throws PERMISSION_DENIED. */
export function requireTopic(access: Access, topic: string): void {
  const { grants, isPublishing } = access
  // Subscribers would believe that a key has changed. The number of receivers would also reveal which keys are watched.
  if (isPublishing === true && /^__key(space|event)@/.test(latin1OfTopic(topic)))
    throw insiError('PERMISSION_DENIED', 'Only an API key without restrictions can publish keyspace notifications')
  for (const grant of grants) {
    if (!grant.rules.some((rule) => hasTopic(rule, topic))) throw topicRefusal(access, grant)
  }
}

/** The largest value or member that the caller may write to a key. Throws PERMISSION_DENIED. */
export function valueBytesMaxOf(caller: Granted, permission: Permission, space: GrantSpace, key: Uint8Array): number {
  return bytesMaxOf(requireAccess(caller, { needs: [permission], space }), (rule) => hasKey(rule, key))
}

/** The same for an event. */
export function eventBytesMaxOf(caller: Granted, topic: string): number {
  return bytesMaxOf(requireAccess(caller, { needs: ['publish'] }), (rule) => hasTopic(rule, topic))
}

/** In each grant, the most generous rule counts. */
function bytesMaxOf({ grants }: Access, applies: (rule: Rule) => boolean): number {
  return Math.min(...grants.map(({ rules }) => Math.max(0, ...rules.filter(applies).map(valueLimitOf))))
}

const valueLimitOf = ({ maxValueBytes }: Rule): number => maxValueBytes ?? Infinity
const uploadLimitOf = (rule: Rule): number => rule.maxUploadBytes ?? valueLimitOf(rule)

/** What is known about a file so far. */
export interface KnownFile {
  readonly key?: Uint8Array | undefined
  /** Empty if the file has none. */
  readonly contentType?: string | undefined
  readonly sizeBytes?: number
}

/** Returns the size that the file can have. Throws PERMISSION_DENIED if the caller may not upload it. */
export function requireUpload(caller: Granted, { contentType, key, sizeBytes = 0 }: KnownFile): number {
  const access = requireAccess(caller, { needs: ['write'], space: 'blob' })
  if (key !== undefined) requireKeys(access, key)
  let bytesMax = Infinity
  for (const { rules } of access.grants) {
    const withKey = rules.filter((rule) => key === undefined || hasKey(rule, key))
    const withType = withKey.filter(({ uploadTypes }) => contentType === undefined || hasType(uploadTypes, contentType))
    if (withType.length === 0) throw refusal(caller, 'upload files of the type', withKey, 'uploadTypes')
    bytesMax = Math.min(bytesMax, Math.max(...withType.map(uploadLimitOf)))
  }
  if (sizeBytes <= bytesMax) return bytesMax
  const limit = mayQuote(String(bytesMax)) ? `up to ${bytesMax} bytes` : 'a smaller size'
  throw insiError('PERMISSION_DENIED', `The file is too large. ${subjectOf(caller)} can only upload files of ${limit}`)
}

/** Whether the caller may do everything that `grant` allows. */
export function mayGrant({ grants }: Granted, { requestsPerSecond, rules }: Grant): boolean {
  return grants.every(
    (own) =>
      (requestsPerSecond ?? Infinity) <= (own.requestsPerSecond ?? Infinity) &&
      rules.every((rule) =>
        rule.permissions.every((permission) => own.rules.some((ownRule) => covers(ownRule, rule, permission))),
      ),
  )
}

/** Whether `own` allows everything that `rule` allows with this permission. */
function covers(own: Rule, rule: Rule, permission: Permission): boolean {
  const usesKeys = permission !== 'publish' && permission !== 'subscribe'
  const usesTopics = !usesKeys || permission === 'manage'
  const changes = permission === 'write' || permission === 'append'
  const hasSizes = permission === 'publish' || (changes && rule.spaces.some((space) => space !== 'blob'))
  const uploads = permission === 'write' && rule.spaces.includes('blob')
  return (
    hasPermission(own, permission) &&
    (!hasSizes || valueLimitOf(rule) <= valueLimitOf(own)) &&
    (!usesKeys || rule.spaces.every((space) => own.spaces.includes(space))) &&
    (!usesKeys || isWithin('keyPrefixes', rule.keyPrefixes, own.keyPrefixes)) &&
    (!usesTopics || isWithin('topics', rule.topics ?? (permission === 'manage' ? ['>'] : null), own.topics)) &&
    (!uploads || isWithin('uploadTypes', rule.uploadTypes, own.uploadTypes)) &&
    (!uploads || uploadLimitOf(rule) <= uploadLimitOf(own))
  )
}

/** Rules that allow what both lists allow, those of a key and those of its token. For display: patterns that only overlap are left out. */
export function commonRules(ones: readonly Rule[], others: readonly Rule[]): Rule[] {
  const rules = ones.flatMap((one) =>
    others.map((other): Rule => {
      const maxValueBytes = Math.min(valueLimitOf(one), valueLimitOf(other))
      const hasUploadLimit = (one.maxUploadBytes ?? other.maxUploadBytes) !== null
      const common = (name: PatternName): readonly string[] | null => {
        const [own, their] = [one[name], other[name]]
        if (own === null || their === null) return own ?? their
        const within = (texts: readonly string[], allowed: readonly string[]): string[] =>
          texts.filter((text) => isWithin(name, [text], allowed))
        return [...new Set([...within(own, their), ...within(their, own)])]
      }
      return {
        permissions: permissionsOf([one, other]).filter(
          (name) => hasPermission(one, name) && hasPermission(other, name),
        ),
        spaces: one.spaces.filter((space) => other.spaces.includes(space)),
        keyPrefixes: common('keyPrefixes'),
        ...(other.keys && { keys: other.keys.filter((key) => hasName(one, Buffer.from(key))) }),
        ...(other.db !== undefined && { db: other.db }),
        topics: common('topics'),
        ...(other.topicNames && { topicNames: other.topicNames.filter((topic) => hasTopic(one, topic)) }),
        maxUploadBytes: hasUploadLimit ? Math.min(uploadLimitOf(one), uploadLimitOf(other)) : null,
        uploadTypes: common('uploadTypes'),
        ...(maxValueBytes !== Infinity && { maxValueBytes }),
      }
    }),
  )
  return rules.filter(({ permissions }) => permissions.length > 0)
}

export const permissionsOf = (rules: readonly Rule[]): Permission[] =>
  PERMISSIONS.filter((one) => rules.some(({ permissions }) => permissions.includes(one)))

/** The prefixes, topics or types of all rules. Null if one of them has no such restriction. */
export function patternsOf(rules: readonly Rule[], name: PatternName): string[] | null {
  return rules.some((rule) => rule[name] === null) ? null : [...new Set(rules.flatMap((rule) => rule[name] ?? []))]
}

const hasKey = (rule: Rule, key: Uint8Array): boolean => isInDatabase(rule, key) && hasName(rule, nameOf(key))
const hasNumber = ({ db }: Rule, number: number): boolean => db === undefined || db === number

/** For a stored key or prefix. Files belong to no database. */
function isInDatabase({ db, spaces }: Rule, stored: Uint8Array): boolean {
  return db === undefined || spaces.every((space) => space === 'blob' || databaseOfKey(space, stored).number === db)
}

function hasName(rule: Rule, name: Uint8Array): boolean {
  return hasPrefix(rule, name) || rule.keys?.some((key) => Buffer.from(key).equals(name)) === true
}

function hasPrefix({ keyPrefixes }: Rule, name: Uint8Array): boolean {
  return keyPrefixes === null || keyPrefixes.some((prefix) => startsWith(name, prefix))
}

const isPattern = (text: string): boolean => Array.isArray(parsePattern(text))

function hasTopic({ topicNames, topics }: Rule, topic: string): boolean {
  if (topics === null) return true
  const name = unsharded(topic)
  // Over HTTP, a subscription to a name such as `user:*` would receive the events of all users.
  const isNamed = topicNames?.includes(name) === true && !isPattern(name)
  return isNamed || topics.some((allowed) => coversTopics(allowed, name))
}

function hasType(allowed: readonly string[] | null, contentType: string): boolean {
  const type = contentType.split(';')[0]?.trim().toLowerCase() ?? ''
  return allowed?.some((one) => [type, type.replace(/\/.*/, '/*')].includes(one.toLowerCase())) ?? true
}

function isWithin(name: PatternName, texts: readonly string[] | null, allowed: readonly string[] | null): boolean {
  return allowed === null || (texts !== null && texts.every((text) => allowed.some((one) => COVERS[name](one, text))))
}

function startsWith(bytes: Uint8Array, prefix: string): boolean {
  const start = Buffer.from(prefix)
  return start.equals(bytes.subarray(0, start.length))
}

/** The caller's other rules may allow more, so a refusal says which requests it is about. */
function scopeOf({ permission, space }: Pick<NarrowedGrant, 'permission' | 'space'>): string {
  const place = space === undefined ? '' : ` in the space "${space}"`
  return permission === undefined ? place : `${place} for requests that need the permission "${permission}"`
}

function keyRefusal(holder: Holder, { rules, ...scope }: NarrowedGrant): Error {
  if (!rules.some(isNarrow)) return refusal(holder, 'use keys that start with', rules, 'keyPrefixes', scopeOf(scope))
  const allowed = rules.map(({ db, keyPrefixes, keys = [] }) => {
    const named = keys.map((key) => `the key ${JSON.stringify(key)}`)
    const others = keyPrefixes?.map((prefix) => `keys that start with ${JSON.stringify(prefix)}`) ?? ['keys']
    return `${[...named, ...others].join(' or ') || 'no keys'}${db === undefined ? '' : ` in database ${db}`}`
  })
  return insiError('PERMISSION_DENIED', `This token can only use ${allowed.join(', or ')}${scopeOf(scope)}`)
}

function topicRefusal(holder: Holder, { rules, ...scope }: NarrowedGrant): Error {
  const names = rules.flatMap(({ topicNames = [] }) => topicNames)
  if (names.length === 0) return refusal(holder, 'use the topics', rules, 'topics', scopeOf(scope))
  const allowed = [
    ...names.filter((name) => !isPattern(name)).map((name) => `the exact topic ${JSON.stringify(name)}`),
    ...rules.flatMap(({ topics }) => topics ?? []).map((pattern) => `the topics ${JSON.stringify(pattern)}`),
  ]
  const sentences = [
    `This token ${allowed.length === 0 ? 'cannot use any topic' : `can only use ${allowed.join(' or ')}`}${scopeOf(scope)}`,
    ...names.filter(isPattern).map((name) => `The name ${JSON.stringify(name)} is a pattern, so it allows nothing`),
  ]
  return insiError('PERMISSION_DENIED', sentences.join('. '))
}

function refusal(
  holder: Holder,
  action: string,
  rules: readonly Rule[],
  name: PatternName | 'spaces',
  scope = '',
): Error {
  const texts = [...new Set(rules.flatMap((rule) => rule[name] ?? []))].map((text) => JSON.stringify(text))
  return insiError(
    'PERMISSION_DENIED',
    `${subjectOf(holder)} can only ${action} ${texts.join(' or ') || '(none)'}${scope}`,
  )
}

/** Throws FLUSH_PROTECTED. A cache can always be flushed. */
export function requireFlushable({ isProtected }: { readonly isProtected: boolean }, space: GrantSpace): void {
  if (isProtected && space !== 'cache') throw insiError('FLUSH_PROTECTED')
}

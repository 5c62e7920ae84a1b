// Applications can add their own claims to a token. One that was meant as a restriction must be refused, because ignoring it would allow
// more than its author intended.
import { nearestName } from '../../config/spelling.ts'
import { PERMISSIONS } from '../../contract/grant.ts'

/** These patterns match names in lower case, without separators. */
const RESTRICTIONS = [
  /^(permi(t|ssion)|perms?$|rights?$|allow(ed|s|list)?$|grants?$|acls?$|can$|den(y|ied)|restrict|(read|write)?only$)/,
  /^((exact|allowed)?keys$|keynames$|exact(key|topic)s?$|(allowed)?(key)?(prefix|pattern)|paths$|startswith)/,
  /^(allowed)?(topic|channels|(data|key)?spaces?$|upload(mime|media|content|file)?types?$)/,
  /^(max(imum)?upload(size|bytes)?|upload(size|bytes|limit|max)+|maxvalue(size|bytes)+)$/,
]
/** Inside another claim, these describe something of the application, such as a plan. */
const TOP_LEVEL_RESTRICTIONS = [
  /^(ttl|expir|lifetime|maxage|valid(for|until)$|(ex|px|exp)(at)?$|keys?$)/,
  /^((max|rate|disk|memory|events?)?(limit|quota)s?$|rps$|(requests|rate)per|bytes(on|in)|eventsemitted$|subscribers$)/,
  /^(max(file|blob)?(size|bytes)+|(allowed)?(allowed|file|mime|media|content)types)$/,
]
/** Identity providers use these for their own purposes, so their value decides. */
const SCOPES = /^(scopes?|scp|roles?|access|modes?|actions?|methods?|operations?|insi)$/
const DATABASE = /^(db|database)(s|index|number)?$/
/** The beginning of names such as `https://example.com/permissions` and `insi_topics`. */
const NAMESPACE = /^(.*[/:.#])?((x-)?insi[_-]?(?=.))?/i
const COMPARED_CHARS_MAX = 64

const plainOf = (name: string): string => name.toLowerCase().replaceAll(/[\s_-]/g, '')

/** For a claim at the top level that has no effect. */
export function looksLikeRestriction(name: string, value: unknown): boolean {
  // Claims such as `upload_time` are similar to `upload_types`, but are no lists.
  const spelled = [
    'permissions',
    'spaces',
    'key_prefixes',
    'topics',
    Array.isArray(value) ? 'upload_types' : 'max_upload_bytes',
  ]
  return (
    TOP_LEVEL_RESTRICTIONS.some((pattern) => pattern.test(plainOf(name))) ||
    nearestName(name.slice(0, COMPARED_CHARS_MAX), spelled) !== undefined ||
    (name.replace(NAMESPACE, '').toLowerCase() === 'insi' && typeof value === 'object') ||
    hasRestriction(name, value, false)
  )
}

function hasRestriction(name: string, value: unknown, isAboutInsi: boolean): boolean {
  const plain = plainOf(name.replace(NAMESPACE, ''))
  if (RESTRICTIONS.some((pattern) => pattern.test(plain))) return true
  if (typeof value === 'boolean') return /^(can)?(read|write)$/.test(plain)
  const words: unknown[] = Array.isArray(value)
    ? value
    : SCOPES.test(plain) && typeof value === 'string'
      ? value.split(/[\s,]+/)
      : []
  if (PERMISSIONS.some((permission) => words.includes(permission))) return true
  if (DATABASE.test(plain) && [value].flat().some(isWholeNumber)) return true
  const inner = typeof value === 'string' ? jsonIn(value) : value
  const isInside = isAboutInsi || /insi/i.test(name)
  // Identity providers list the roles that a user has in other applications.
  return (
    typeof inner === 'object' &&
    Object.entries(inner ?? {}).some(
      ([one, member]) => (one !== 'roles' || isInside) && hasRestriction(one, member, isInside),
    )
  )
}

/** Also accepts a string of digits. */
const isWholeNumber = (value: unknown): boolean =>
  (typeof value === 'string' || typeof value === 'number') && /^\d+$/.test(String(value))

/** Also for the value of a claim, because some identity providers only allow text there. */
export function jsonIn(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return /^\s*[[{]/.test(text) ? (JSON.parse(text) as Record<string, unknown>) : undefined
  } catch {
    return undefined
  }
}

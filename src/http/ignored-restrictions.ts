// Rejects restrictions and conditions that a write would ignore. Its other unknown fields are allowed, because the Go client's requests can have any.
import { unknownMember } from '../base/member-finder.ts'
import { BLOBS } from '../contract/blob-routes.ts'
import { ALIASES, KEYS } from '../contract/entity-routes.ts'
import { EVENTS } from '../contract/event-routes.ts'
import { CACHE, VALUES } from '../contract/key-value-routes.ts'
import { plainName, restrictionNamed } from '../contract/restriction-names.ts'
import type { Route } from '../contract/route.ts'
import type { RequestContext } from './context.ts'
import { COMMON_NAMES } from './input.ts'
import { queryOf } from './query.ts'
import { invalidField, queryFields } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

const ALL_SUBSCRIPTIONS = 'The request ends all subscriptions of the tenant'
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
  { names: /^dryrun$/, harmless: OFF, advice: 'This request has no dry run' },
  {
    names: /^((root)?(api)?key|token|secret|password|alias|(key|datascope)uuid)$/,
    harmless: [''],
    appliesTo: (route) => route === KEYS.create || route === ALIASES.add,
    advice: 'Insi generates the key and returns it in the response',
  },
]

/** `source` contains the fields that the route uses. */
export function requireNoIgnored({ req }: RequestContext, source: Fields, route: Route): void {
  if (route.isExact !== true) requireEffects(source, route)
  if (source.source === 'query') {
    const hasBody = Number(req.headers['content-length'] ?? 0) > 0 || req.headers['transfer-encoding'] !== undefined
    if (req.method === 'GET' && hasBody) throw invalidField(source, 'body', 'use POST to send one')
    return
  }
  if (queryOf(req.url ?? '') === '') return
  const query = queryFields(req)
  const restricting = route.fields.flatMap((field) => (field.required ? [] : [field.name]))
  for (const name of query.names()) {
    const isRestriction = unknownMember([name], restricting) === undefined || restrictionNamed(name) !== undefined
    const isIgnored = isRestriction || (route.isExact === true && !COMMON_NAMES.includes(name))
    if (isIgnored) throw invalidField(query, name.slice(0, 64), 'must be in the body, like the other fields')
  }
  requireEffects(query, route)
}

/** Also for the fields of a form. */
export function requireEffects(source: Fields, route: Route): void {
  const names = route.fields.map(({ name }) => name)
  for (const name of source.names()) {
    // Programs that copy entries send `"expires_at": null`, and people disable a field with an underscore.
    if (names.includes(name) || name.startsWith('_') || source.get(name) === null) continue
    if (unknownMember([name], names) === undefined) continue
    const plain = plainName(name)
    const foreign = FOREIGN.find((one) => one.names.test(plain) && one.appliesTo?.(route) !== false)
    if (foreign !== undefined && !foreign.harmless.includes(source.get(name))) {
      throw invalidField(source, name.slice(0, 64), `has no effect here. ${foreign.advice}`)
    }
    const meant = restrictionNamed(name)
    if (meant === undefined) continue
    if (names.includes(meant)) throw invalidField(source, name, `is unknown. Did you mean "${meant}"?`)
    const advice = ADVICE[route.name]
    if (advice !== undefined) throw invalidField(source, name, `has no effect here. ${advice}`)
  }
}

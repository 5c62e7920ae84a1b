// Rejects restrictions that a write would ignore. Its other unknown fields are allowed, because the Go client's requests can have any.
import { unknownMember } from '../base/member-finder.ts'
import { BLOBS } from '../contract/blob-routes.ts'
import { VALUES } from '../contract/data-routes.ts'
import { ALIASES, KEYS } from '../contract/entity-routes.ts'
import { EVENTS } from '../contract/event-routes.ts'
import { restrictionNamed } from '../contract/restriction-names.ts'
import type { Route } from '../contract/route.ts'
import type { RequestContext } from './context.ts'
import { invalidField, queryFields } from './fields.ts'
import type { Fields } from './fields.ts'
import { COMMON_NAMES } from './input.ts'
import { queryOf } from './query.ts'

const ALL_SUBSCRIPTIONS = 'The request ends all subscriptions of the entity'
const NO_TTL = 'Blobs do not expire. Delete them when they are no longer needed'

/** How to restrict what a request creates, if the request itself cannot do that. */
const ADVICE: Readonly<Record<string, string>> = {
  [KEYS.create.name]: 'Change limits with admin/limits/set, and create keys with permissions with keys/create',
  [ALIASES.add.name]: 'An alias can do the same as its parent key. Create keys with permissions with keys/create',
  [VALUES.bump.name]: 'Set the TTL with expire',
  [EVENTS.purge.name]: ALL_SUBSCRIPTIONS,
  [EVENTS.shake.name]: ALL_SUBSCRIPTIONS,
  [BLOBS.set.name]: NO_TTL,
  [BLOBS.append.name]: NO_TTL,
  [BLOBS.commit.name]: NO_TTL,
}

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
}

function requireEffects(source: Fields, route: Route): void {
  const names = route.fields.map(({ name }) => name)
  for (const name of source.names()) {
    // Programs that copy entries send `"expires_at": null`, and people disable a field with an underscore.
    if (names.includes(name) || name.startsWith('_') || source.get(name) === null) continue
    const meant = unknownMember([name], names) === undefined ? undefined : restrictionNamed(name)
    if (meant === undefined) continue
    if (names.includes(meant)) throw invalidField(source, name, `is unknown. Did you mean "${meant}"?`)
    const advice = ADVICE[route.name]
    if (advice !== undefined) throw invalidField(source, name, `has no effect here. ${advice}`)
  }
}

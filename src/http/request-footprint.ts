// Finds out which keys a request may write, by the types of its fields in the contract. See services/keys/abandoned-writes.ts.
import { InsiError } from '../base/errors.ts'
import { hasMoreValues } from '../base/json-values.ts'
import { BLOBS } from '../contract/blob-routes.ts'
import { REDIS } from '../contract/redis-routes.ts'
import type { Input, Route } from '../contract/route.ts'
import type { Caller } from '../services/core/caller.ts'
import { Footprint } from '../services/keys/footprint.ts'
import { nameOf } from '../state/database-keys.ts'
import type { HttpDeps, RequestContext } from './context.ts'
import { topicField } from './field-types.ts'
import { eachVariant } from './input.ts'
import { keyScopeOf } from './key-scope.ts'
import { commandIn } from './path-commands.ts'
import { commandsIn } from './redis-json.ts'
import { REQUEST_WORDS, bodyFields, queryFields } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

/** The body has not waited in a line yet, so a larger one is not parsed, and counts as using all that its route can. */
const [PARSED_BYTES_MAX, PARSED_VALUES_MAX] = [2 * 1024 * 1024, 10_000]

/** Null if it changes nothing that others can see. Never rejects. */
export async function footprintOfRequest(
  { req, state: { endpoint } }: RequestContext,
  { entityId }: Pick<Caller, 'entityId'>,
  body: Buffer,
  { footprintOfCommands, reader }: HttpDeps,
): Promise<Footprint | null> {
  if (endpoint === null || endpoint.route === BLOBS.append || endpoint.route === BLOBS.cancel) return null
  const { isPathCommand, route } = endpoint
  const databaseOf = (number: number) => reader.databaseOf(entityId, number)
  // The body is still being collected.
  if (route.upload !== true && req.readableDidRead && body.length === 0) return widestOf(route)
  try {
    if (isPathCommand === true) return footprintOfCommands([commandIn(req, body)], databaseOf)
    if (changesSettings(route) || body.length > PARSED_BYTES_MAX) return widestOf(route)
    if (route.upload !== true && hasMoreValues(body, PARSED_VALUES_MAX)) return widestOf(route)
    if (route.commands === true)
      return footprintOfCommands(await commandsIn(body, route !== REDIS.command, Infinity, new Map()), databaseOf)
    const fields = route.upload === true ? queryFields(req) : bodyFields({ state: { body } }, REQUEST_WORDS)
    const footprint = new Footprint()
    const spaces = new Set(addFields(footprint, fields, route))
    if (route.brief === true) footprint.way = spaces.size === 1 ? 'direct' : 'mixed'
    return footprint
  } catch (error) {
    // The route rejects an invalid request as a whole. A form can have its key in the body.
    return error instanceof InsiError && route.upload !== true ? null : widestOf(route)
  }
}

const changesSettings = ({ brief, commands, space }: Route): boolean => (space ?? brief ?? commands) === undefined

function widestOf(route: Route): Footprint {
  const footprint = new Footprint()
  if (changesSettings(route)) return footprint.addPrefix('settings')
  return route.space === undefined ? footprint.addEverything() : footprint.addPrefix(route.space)
}

/** Returns the spaces that the fields use. Events count as values. */
function addFields(footprint: Footprint, source: Fields, input: Input & Pick<Route, 'space'>): string[] {
  const scope = keyScopeOf(source, input)
  const { number, space } = scope.database
  const area = input.space === 'blob' ? 'blob' : space
  return input.fields.flatMap((field) => {
    const { name, type } = field
    if (type === 'variants' && (source.get(name) ?? null) !== null) {
      // Reads make nothing wait, but they decide the way.
      return eachVariant(source, field, name).flatMap(({ op, source: fields, variant }) =>
        addFields(op === 'get' ? new Footprint() : footprint, fields, variant),
      )
    }
    if (type === 'key') footprint.addKey(area, nameOf(scope.key(source, name)), number)
    else if (type === 'prefix') footprint.addPrefix(area, scope.prefix(source, name), number)
    else if (type === 'topic') footprint.addTopic(topicField(source, name))
    else return []
    return [space]
  })
}

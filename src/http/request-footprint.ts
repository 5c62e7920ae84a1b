// Finds out which keys a request may write, by the types of its fields in the contract. See services/keys/abandoned-writes.ts.
import { hasMoreValues } from '../base/json-values.ts'
import { BLOBS } from '../contract/blob-routes.ts'
import { REDIS } from '../contract/redis-routes.ts'
import type { Input, Route } from '../contract/route.ts'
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

/** The body has not waited in a line yet, so a larger one is not parsed, and counts as using everything. */
const [PARSED_BYTES_MAX, PARSED_VALUES_MAX] = [2 * 1024 * 1024, 10_000]

/** Null if it changes nothing that others can see. Never rejects. */
export async function footprintOfRequest(
  { req, state: { endpoint } }: RequestContext,
  body: Buffer,
  { footprintOfCommands }: HttpDeps,
): Promise<Footprint | null> {
  if (endpoint === null || endpoint.route === BLOBS.append || endpoint.route === BLOBS.cancel) return null
  const { isPathCommand, route } = endpoint
  const footprint = new Footprint(realmOf(route))
  try {
    if (isPathCommand === true) return footprintOfCommands([commandIn(req, body)])
    if (footprint.realm === 'settings' || body.length > PARSED_BYTES_MAX) return footprint.addEverything()
    if (route.upload !== true && hasMoreValues(body, PARSED_VALUES_MAX)) return footprint.addEverything()
    if (route.commands === true) return footprintOfCommands(await commandsIn(body, route !== REDIS.command, Infinity))
    const fields = route.upload === true ? queryFields(req) : bodyFields({ state: { body } }, REQUEST_WORDS)
    const spaces = new Set(addFields(footprint, fields, route))
    if (route.brief === true) footprint.way = spaces.size === 1 ? 'direct' : 'mixed'
    return footprint
  } catch {
    return footprint.addEverything()
  }
}

function realmOf({ brief, commands, space }: Route): Footprint['realm'] {
  if (space === 'blob') return 'files'
  return (space ?? brief ?? commands) === undefined ? 'settings' : 'keys'
}

/** Returns the spaces that the fields use. Events count as values. */
function addFields(footprint: Footprint, source: Fields, input: Input): string[] {
  const scope = keyScopeOf(source, input)
  return input.fields.flatMap((field) => {
    const { name, type } = field
    if (type === 'variants' && source.get(name) !== undefined)
      return eachVariant(source, field, name).flatMap((one) => addFields(footprint, one.source, one.variant))
    if (type === 'key') footprint.addKey(nameOf(scope.key(source, name)))
    else if (type === 'prefix') footprint.prefixes.add(scope.prefix(source, name).toString('latin1'))
    else if (type === 'topic') footprint.addTopic(topicField(source, name))
    else return []
    return [scope.database.space]
  })
}

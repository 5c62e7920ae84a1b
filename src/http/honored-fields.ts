// Refuses each field, query parameter, conditional header and checksum that a route would not honor.
import { knownName } from '../base/member-finder.ts'
import { unknownName } from '../config/spelling.ts'
import { BLOBS, CONDITIONAL_BLOB_ROUTES } from '../contract/blob-routes.ts'
import { insiError } from '../contract/errors.ts'
import { CONSOLE_PAGE } from '../contract/node-routes.ts'
import type { Input, Route } from '../contract/route.ts'
import { requireChecksumsOfBody } from './blobs/checksums.ts'
import type { RequestContext } from './context.ts'
import { commandNameIn, isSubscription } from './path-commands.ts'
import { PARAMETERS_MAX, queryNames, queryOf } from './query.ts'
import { REQUEST_WORDS, bodyFields, invalidField, queryFields } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

/** Programs add these for themselves. */
const LABELS = ['id', 'comment', 'description', 'note']
const ETAG_CONDITIONS = ['If-Match', 'If-None-Match']
const CONDITIONS = [...ETAG_CONDITIONS, 'If-Modified-Since', 'If-Unmodified-Since', 'If-Range', 'If'].map(
  (name) => [name, name.toLowerCase()] as const,
)

/** Checks everything except the fields in a body, which are checked when they are parsed. */
export function requireHonored(ctx: RequestContext, route: Route, isPathCommand: boolean): void {
  const { headers, method, url = '' } = ctx.req
  const hasBody = ctx.state.body.length > 0
  const isGet = method === 'GET' || method === 'HEAD'
  if (isGet && (hasBody || Number(headers['content-length'] ?? 0) > 0))
    throw insiError('INVALID_PARAMETER', `A ${method} request cannot have a body. Use the query, or POST`)
  if (route.kind === 'write' || (!isGet && !route.methods.includes('GET'))) {
    requireConditionsHonored(ctx, route)
    if (route.upload !== true && route !== BLOBS.commit) requireChecksumsOfBody(headers, ctx.state.body)
  }
  // The query of a command in the path has its arguments.
  if (isPathCommand && !isSubscription(commandNameIn(url))) return
  const query = queryOf(url)
  if (query !== '') requireKnownParameters(ctx, route, queryNames(query))
  if (hasBody && route.fields.length === 0 && route.commands !== true)
    requireKnownFields(bodyFields(ctx, REQUEST_WORDS), route)
}

function requireConditionsHonored({ req }: RequestContext, route: Route): void {
  for (const [name, header] of CONDITIONS) {
    if (req.headers[header] === undefined) continue
    const takesEtags = CONDITIONAL_BLOB_ROUTES.includes(route)
    if (takesEtags && ETAG_CONDITIONS.includes(name)) continue
    const advice = takesEtags ? 'Use If-Match with the ETag of the file' : 'For a conditional write, use cas or txn'
    throw insiError('INVALID_PARAMETER', `This route does not support the header ${name}. ${advice}`)
  }
}

function requireKnownParameters(ctx: RequestContext, route: Route, sent: readonly string[]): void {
  if (sent.length > PARAMETERS_MAX)
    throw insiError('INVALID_PARAMETER', `A query can have at most ${PARAMETERS_MAX} parameters`)
  const { fields, parameters } = namesOf(route)
  const usesBody = ctx.state.body.length > 0
  const refuse = (name: string, reason: string): Error => invalidField(queryFields(ctx.req), name, reason)
  for (let at = 0; at < sent.length; at += 1) {
    const name = sent[at] ?? ''
    if (parameters.includes(name) || fields.includes(name)) {
      if (usesBody && !parameters.includes(name)) throw refuse(name, 'must be in the body, like the other fields')
      if (sent.indexOf(name) < at && !route.fields.some((one) => one.name === name && one.isRepeatable))
        throw refuse(name, 'can appear only once')
      // Mail programs and login proxies add their own parameters to links.
    } else if (!isLabel(name) && route !== BLOBS.get && route !== CONSOLE_PAGE) {
      throw unknownField(queryFields(ctx.req), name, fields)
    }
  }
}

/** For a JSON object or a form. `others` are read elsewhere. */
export function requireKnownFields(source: Fields, input: Input, others: readonly string[] = []): void {
  const { fields } = namesOf(input)
  const sent = source.names()
  for (const name of sent) {
    if (fields.includes(name) || others.includes(name)) continue
    const known = source.source === 'body' ? knownName(name, fields) : undefined
    if (known !== undefined) {
      const first = sent.includes(known) ? known : sent.find((one) => knownName(one, [known]) !== undefined)
      if (first !== name) throw invalidField(source, name, `is another spelling of "${first}". Send only one of them`)
    } else if (!isLabel(name) && source.get(name) !== null) {
      throw unknownField(source, name, fields)
    }
  }
}

function unknownField(source: Fields, sent: string, known: readonly string[]): Error {
  const { advice, name } = unknownName(sent, known)
  if (source.source === 'body') return invalidField(source, name, `is unknown. ${advice}`)
  return insiError('INVALID_PARAMETER', `Unknown parameter "${name}". ${advice}`)
}

/** People disable a field with an underscore. */
export const isLabel = (name: string): boolean => name.startsWith('_') || LABELS.includes(name)

interface Names {
  readonly fields: readonly string[]
  /** What can be in the query, even beside a body. */
  readonly parameters: readonly string[]
}

const namesByInput = new WeakMap<Input, Names>()

function namesOf(input: Input & Partial<Route>): Names {
  let names = namesByInput.get(input)
  if (names === undefined) {
    const consistency = input.kind === 'read' ? ['consistency'] : []
    const fields = [...input.fields, ...(input.conditions ?? [])].map(({ name }) => name)
    const token = input.stream === true || input.linkable === true ? ['token'] : []
    const parameters = ['explain', ...consistency, ...token, ...(input.parameters ?? [])]
    namesByInput.set(input, (names = { fields: [...fields, ...consistency], parameters }))
  }
  return names
}

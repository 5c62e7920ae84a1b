// Defines what a route consists of, and derives the types of its requests and responses for the client and the server.
import type { ErrorCode } from './errors.ts'
import type { FieldType, ValueOfType } from './field-schemas.ts'
import type { Permission, GrantSpace, Role } from './grant.ts'
import { ITERATE_LIMIT_DEFAULT, ITERATE_LIMIT_MAX } from './limits.ts'
import type { Shape, ValueOf } from './shape.ts'

export const API_PREFIX = '/db/api/v1'

/** The path under which a proxy serves the console. Only the page knows it, and its cookie needs it. */
export const CONSOLE_PATH_HEADER = 'x-insi-console-path'
export const CONSOLE_PATH = /^\/[\w.~%:@+/-]{1,500}$/

/** What the console's API key begins with. The actual one is in a cookie. See src/http/console-session.ts. */
export const CONSOLE_API_KEY = 'session'

/** Content type of binary responses. */
export const BINARY_CONTENT_TYPE = 'application/octet-stream'

export type Method = 'GET' | 'POST' | 'PUT' | 'DELETE'

/** `ops` routes need no key. They are served by the private listener and, if one is configured, by the ops listener. */
export type Listener = 'public' | 'private' | 'ops'

/** `any`: a tenant, alias or root key. */
type Auth = 'none' | 'any' | 'root'

/** Which per-key rate limit applies. */
type KeyLimiter = 'data' | 'events' | 'none'

/** Which per-address rate limit applies. */
type AddressLimiter = 'values' | 'cache' | 'events' | 'system' | 'none'

export interface RequestField {
  readonly name: string
  readonly type: FieldType
  /** The shape of a field that is an object. */
  readonly shape?: Shape
  readonly required: boolean
  /** For a key: the permissions that are needed for it, if these are only some of those of the route. */
  readonly needs?: readonly Permission[]
  /** For a boolean: an earlier field that must be absent if it is true. */
  readonly excludes?: string
  /** Can appear several times in a query. */
  readonly isRepeatable?: true
  readonly meaning: string
  /** For a list of objects of different kinds: the kinds by name. Each object has the name of its kind in `op`. */
  readonly variants?: Variants
  /** The maximum length of such a list. */
  readonly countMax?: number
}

/** What a request or an object in it consists of. */
export interface Input {
  readonly fields: readonly RequestField[]
  /** The permissions that a key needs. Null means that only keys without a grant can send it. */
  readonly needs: readonly Permission[] | null
  /** Two optional fields, exactly one of which must be present. */
  readonly exactlyOneOf?: readonly [string, string] | undefined
}

export interface Variant extends Input {
  /** What the result contains. */
  readonly returns?: string | undefined
}
export type Variants = Readonly<Record<string, Variant>>

export interface Route extends Input {
  /** Unique. Words separated by dots. */
  readonly name: string
  readonly path: string
  readonly methods: readonly Method[]
  readonly listener: Listener
  readonly auth: Auth
  /** The lowest role of an operator key that may call it. Without this, none may. */
  readonly role?: Role
  /** Without a quorum, it accepts an operator key that the node last knew as valid. See services/monitoring/public-views.ts. */
  readonly onCall?: true
  readonly keyLimiter: KeyLimiter
  readonly addressLimiter: AddressLimiter
  /**
   * `read`: accepts `consistency`, and takes its fields from the query (GET) or a JSON body (POST). `write`: takes a JSON body.
   * `node`: applies only to the node that responds.
   */
  readonly kind: 'read' | 'write' | 'node'
  /** The kind of data that the route uses, if it is always the same. */
  readonly space?: GrantSpace
  /** It ends after one commit or read barrier, so the service level times it. Other routes depend on the client, or on the amount of data. */
  readonly brief?: true
  /** The write is not one change of the replicated state, so it cannot honor an Idempotency-Key. */
  readonly unreplicated?: true
  /** Repeating the request has no further effect, so it accepts any Idempotency-Key without remembering it. */
  readonly repeatable?: true
  /** Each request that changes something, or begins a backup, is recorded in the audit log. */
  readonly audited?: true
  /** Why requests that change something are not in the audit log. */
  readonly unaudited?: string
  /**
   * The response can contain API keys, the data of all tenants, or their changes, which the archiver polls. The node logs who asks for them,
   * at any log level.
   */
  readonly reveals?: 'keys' | 'data' | 'changes'
  /** The route whose metrics it shares, to keep the number of series low. */
  readonly countedAs?: string
  /** Responds with a WebSocket or an event stream. The key can also be sent in the query or in a subprotocol. */
  readonly stream?: true
  /** The body is a file of any size, or a form with a file. The other fields are in the query or the form. */
  readonly upload?: true
  /** The body has Redis commands instead of fields. The path works with and without the prefix, and errors also have their message in `error`. */
  readonly commands?: true
  /** A GET can have a signed token in its query, so that it can be used as a link. */
  readonly linkable?: true
  /** Further fields, which the handler parses itself. The operation with the same name does not have them. */
  readonly conditions?: readonly RequestField[]
  /** Query parameters that are not fields, so that clients do not offer them. */
  readonly parameters?: readonly string[]
  /** The JSON of the response. */
  readonly output?: Shape
  /** Describes the body of a response that is not JSON. Without this and `output`, the body is empty. */
  readonly answer?: string
  /** Content type of the response if it is neither JSON nor text. */
  readonly produces?: string
  /** The status of a successful response. Default: 200. */
  readonly status?: number
  /** A number that is sent in a response header. In the code, it is a member of the output. */
  readonly header?: { readonly name: string; readonly member: string }
  /** Error codes in addition to those that every route of this kind can return. */
  readonly errors: readonly ErrorCode[]
  readonly meaning: string
}

export type RouteInput = Pick<Route, 'name' | 'path' | 'meaning'> & Partial<Route>

/** Creates a route. Keeps the exact type of `input`, because the types of requests and responses are derived from it. */
export function route<const Input extends RouteInput>(
  kind: Route['kind'],
  group: Pick<Route, 'listener' | 'auth' | 'keyLimiter' | 'addressLimiter'> &
    Partial<Pick<Route, 'needs' | 'role' | 'space'>>,
  input: Input,
): Omit<Route, Exclude<keyof Input, 'path'>> & Omit<Input, 'path'> {
  return {
    kind,
    methods: kind === 'write' ? ['POST'] : ['GET', 'POST'],
    fields: [],
    errors: [],
    needs: null,
    ...group,
    ...input,
    path: (group.auth === 'none' || input.commands === true ? '' : API_PREFIX) + input.path,
  }
}

export function requiredField<const Name extends string, const Type extends FieldType>(
  name: Name,
  type: Type,
  meaning: string,
) {
  return { name, type, required: true, meaning } as const
}

export function optionalField<const Name extends string, const Type extends FieldType>(
  name: Name,
  type: Type,
  meaning: string,
) {
  return { name, type, required: false, meaning } as const
}

/** Whether an operator key with this role may call the route. */
export const isOpenTo = (role: Role, one: Pick<Route, 'role'>): boolean => one.role === 'viewer' || one.role === role

/** Whether clients can send the Idempotency-Key header to a route. Other writes reject it. Requests that write nothing ignore it. */
export function takesIdempotencyKey({ kind, unreplicated }: Route): boolean {
  return kind === 'write' && unreplicated !== true
}

/**
 * The method that clients use. Reads send their fields in the query, unless one of them is secret, because proxies log queries.
 */
export function methodOf({ fields, kind, methods, upload }: Route): Method {
  if (upload === true) return 'PUT'
  const hasBody = kind === 'write' || fields.some(({ type }) => type === 'token')
  return methods.find((method) => !hasBody || method !== 'GET') ?? 'POST'
}

export const STREAM_ANSWER = 'a WebSocket, or an event stream with Accept: text/event-stream'

/** The revision of a write. */
export const REVISION_HEADER = { name: 'X-Insi-Revision', member: 'revision' } as const

/** Present if a list of keys has another page. */
export const NEXT_OFFSET_HEADER = 'X-Insi-Next-Offset'
/** A request with this header is refused once its tenant has been restored or has other caches. `*` asks for the value to send. */
export const GENERATION_HEADER = 'X-Insi-Generation'
/** Present if a ranking has left out rows. Rankings have no pages. */
export const TRUNCATED_HEADER = 'X-Insi-Truncated'

export const OFFSET = optionalField(
  'offset',
  'offset',
  'How many to skip. Default 0. The request reads all that it skips.',
)
export const COUNT = optionalField(
  'limit',
  'count',
  `Maximum number to return. Default ${ITERATE_LIMIT_DEFAULT} (also for 0), at most ${ITERATE_LIMIT_MAX}.`,
)

/** Allowed values for `consistency`. The first is the default. */
export const CONSISTENCY_MODES = ['linearizable', 'local'] as const
export type Consistency = (typeof CONSISTENCY_MODES)[number]

export type FieldValue<Of extends RequestField> = Of extends { readonly isRepeatable: true }
  ? string | readonly string[]
  : Of extends { readonly shape: Shape }
    ? ValueOf<Of['shape']>
    : Of extends { readonly variants: infer Table extends Variants }
      ? readonly InputOfVariant<Table>[]
      : ValueOfType<Of['type']>

/** Converts node_id to nodeId. */
export type ProgramName<Name extends string> = Name extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<ProgramName<Tail>>}`
  : Name

type RequiredField<Of extends Input> = Extract<Of['fields'][number], { readonly required: true }>
type OptionalField<Of extends Input> = Exclude<Of['fields'][number], { readonly required: true }>

/** The fields of a request as the client accepts them, with camelCase names. */
export type InputOf<Of extends Input> = {
  readonly [One in RequiredField<Of> as ProgramName<One['name']>]: FieldValue<One>
} & {
  readonly [One in OptionalField<Of> as ProgramName<One['name']>]?: FieldValue<One> | null | undefined
}

/** An object in a list of variants as the client accepts it. */
export type InputOfVariant<Table extends Variants> = {
  readonly [Op in keyof Table]: { readonly op: Op } & InputOf<Table[Op]>
}[keyof Table]

type HeaderOf<Of extends Route> = Of extends { readonly header: { readonly member: infer Member extends string } }
  ? { readonly [Name in Member]: number }
  : void
/** The response as the client returns it: the JSON, plus the number in the header if there is one. */
export type OutputOf<Of extends Route> = Of extends { readonly output: Shape }
  ? ValueOf<Of['output']> & (HeaderOf<Of> extends void ? unknown : HeaderOf<Of>)
  : HeaderOf<Of>

/** The names that programNameOf has already converted. A batch has thousands of them. */
const programNames = new Map<string, string>()

/** Converts node_id to nodeId, for the names in routes. */
export function programNameOf(name: string): string {
  let found = programNames.get(name)
  if (found === undefined) {
    found = name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase())
    programNames.set(name, found)
  }
  return found
}

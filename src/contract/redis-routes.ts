// The routes that run Redis commands. They have the paths and the format of Upstash's REST API, so that its libraries work.
import { optionalField, route } from './route.ts'
import { anything } from './shape.ts'

/** Each command has its own permissions and rate limits. That of the address also applies to wrong keys. */
const GROUP = { listener: 'public', auth: 'any', keyLimiter: 'none', addressLimiter: 'values', needs: [] } as const
const COMMANDS = {
  commands: true,
  unaudited: 'Commands are recorded like those of Redis clients.',
  output: anything,
  errors: ['INVALID_JSON', 'INVALID_FIELD', 'BODY_TOO_LARGE', 'COMMAND_FAILED', 'IDEMPOTENCY_KEY_UNSUPPORTED'],
} as const

export const REDIS = {
  command: route('write', GROUP, {
    ...COMMANDS,
    name: 'redis.command',
    errors: [...COMMANDS.errors, 'REPLY_NOT_REMEMBERED'],
    path: '/',
    meaning: 'Runs a Redis command. The body is an array, such as `["HSET","user:1","name","Alice"]`.',
  }),
  pipeline: route('write', GROUP, {
    ...COMMANDS,
    name: 'redis.pipeline',
    path: '/pipeline',
    unreplicated: true,
    meaning: 'Runs an array of Redis commands in order. If one fails, the others still run.',
  }),
  transaction: route('write', GROUP, {
    ...COMMANDS,
    name: 'redis.transaction',
    errors: [...COMMANDS.errors, 'REPLY_NOT_REMEMBERED'],
    path: '/multi-exec',
    meaning: 'Runs an array of Redis commands between MULTI and EXEC.',
  }),
}

export const REDIS_LIVE = route(
  'node',
  { ...GROUP, keyLimiter: 'data' },
  {
    name: 'redis.live',
    countedAs: 'event.subscribe',
    needs: ['read'],
    path: '/redis/live',
    methods: ['GET'],
    stream: true,
    fields: [
      {
        name: 'command',
        type: 'text',
        required: true,
        isRepeatable: true,
        meaning: 'A JSON array in the query, such as `["HGETALL","user:1"]`. Repeat it to follow several commands.',
      },
      optionalField('db', 'database', 'The database, as Redis clients see it. Default 0.'),
      optionalField('raw', 'boolean', 'Send the replies as `/pipeline` does, without turning lists into objects.'),
      optionalField('since', 'text', 'Continue the streams after the message with this `id`, like `Last-Event-ID`.'),
    ],
    answer: 'an event stream, or a WebSocket',
    errors: [
      'COMMAND_FAILED',
      'UPGRADE_REQUIRED',
      'ORIGIN_NOT_ALLOWED',
      'SUBSCRIBER_LIMIT_EXCEEDED',
      'TOO_MANY_CONNECTIONS',
    ],
    meaning: 'Sends the results of Redis commands that only read, at once and whenever they change. See docs/LIVE.md.',
  },
)

export interface LiveRequest {
  /** An error says why one is not a command. */
  readonly commands: readonly (readonly Uint8Array[] | Error)[]
  readonly db: number
  readonly isRaw: boolean
  /** The positions of the streams. Commas separate the commands, and semicolons the streams of one. */
  readonly since: string
}

/** Each request begins in database 0. After an OK, the user's next command would change the wrong database. */
export const LONE_SELECT_REPLY =
  'ERR SELECT does not affect later requests. Use --db, the db option or the database selector'

export const UNKNOWN_OUTCOME_REPLY = 'ERR The outcome is unknown: the command may or may not have taken effect'

/** Runs commands for one HTTP request, like a Redis client that connects, sends them and leaves. */
export interface RedisRequest {
  readonly token: string
  readonly address: string
  /** Root uses the tenant's key, in the console. */
  readonly isRootActing?: boolean | undefined
  readonly commands: readonly (readonly Uint8Array[])[]
  readonly isTransaction: boolean
  /** Ends the commands. */
  readonly signal?: AbortSignal
  /** Called for each part of the replies. If it throws, no further commands run. */
  readonly receive: (bytes: Uint8Array) => void
}

/** Subscribes for one HTTP request, like a Redis client. */
export interface RedisSubscription extends Pick<RedisRequest, 'address' | 'token'> {
  readonly signal: AbortSignal
  readonly command: readonly Uint8Array[]
  /** Sends messages of an event stream. Further ones wait for `onSent`. */
  readonly send: (bytes: Uint8Array, onSent: () => void) => void
}

// The requests of each kind of work, through each door.
import { encoded } from '../../test/support/connections/redis-client.ts'
import type { Target } from '../targets.ts'
import { KEY_MARK, type Kind } from './clients.ts'

export const WORKS = ['values', 'cache', 'collections', 'transactions', 'scripts', 'mixed'] as const
export const DOORS = ['HTTP', 'Redis', 'both doors'] as const
export type Work = (typeof WORKS)[number]
export type Doors = (typeof DOORS)[number]

type Words = readonly (string | number)[]

interface Requests {
  readonly http: readonly [route: string, body: object]
  readonly redis: readonly Words[]
  readonly database?: number
  readonly etcd?: readonly [route: string, body: object]
}

/** Both are also valid as base64, which etcd needs. */
export const [VALUE_KEY, VALUE] = [`text${KEY_MARK}`, 'v'.repeat(100)]
const COUNTER_KEY = `count:${KEY_MARK}`
const PAIR = { key: VALUE_KEY, value: VALUE }
const CACHE_DATABASE = 1
const SCRIPT = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('STRLEN', KEYS[1])"

const command = (...words: Words): Requests => ({ http: ['/', words], redis: [words] })

const REQUESTS: Readonly<Record<Exclude<Work, 'mixed'> | 'reads', Requests>> = {
  values: { http: ['/db/api/v1/set', PAIR], redis: [['SET', VALUE_KEY, VALUE]], etcd: ['/v3/kv/put', PAIR] },
  reads: {
    http: ['/db/api/v1/get', { key: VALUE_KEY }],
    redis: [['GET', VALUE_KEY]],
    etcd: ['/v3/kv/range', { key: VALUE_KEY }],
  },
  cache: { http: ['/db/api/v1/cache/set', PAIR], redis: [['SET', VALUE_KEY, VALUE]], database: CACHE_DATABASE },
  // Setting the same field again would need no commit.
  collections: command('HINCRBY', `hash:${KEY_MARK}`, 'field', 1),
  transactions: {
    http: [
      '/db/api/v1/txn',
      {
        compare: [{ key: COUNTER_KEY, op: 'exists' }],
        then: [{ op: 'bump', key: COUNTER_KEY, value: '1' }],
        else: [{ op: 'set', key: COUNTER_KEY, value: '1' }],
      },
    ],
    redis: [['MULTI'], ['SET', COUNTER_KEY, 0, 'NX'], ['INCRBY', COUNTER_KEY, 1], ['PTTL', COUNTER_KEY], ['EXEC']],
    etcd: [
      '/v3/kv/txn',
      {
        compare: [{ key: VALUE_KEY, target: 'VERSION', result: 'GREATER', version: 0 }],
        success: [{ requestPut: PAIR }],
        failure: [{ requestPut: PAIR }],
      },
    ],
  },
  scripts: command('EVAL', SCRIPT, 1, VALUE_KEY, VALUE),
}

/** The ports of the nodes that the clients use, and their API key. */
export interface Access {
  readonly server: 'Insi' | 'etcd' | 'Valkey'
  readonly httpPorts: readonly number[]
  readonly redisPorts: readonly number[]
  readonly token: string
}

/** Leaves out the node with the position `skippedAt`. */
export function accessTo(server: Access['server'], target: Target, skippedAt = -1): Access {
  const urls = (target.urls ?? []).filter((_, at) => at !== skippedAt)
  const redisPorts = target.nodes?.filter(({ url }) => urls.includes(url)).map(({ redisPort }) => redisPort)
  return {
    server,
    httpPorts: urls.map((url) => Number(new URL(url).port)),
    redisPorts: redisPorts ?? (target.redisPort === undefined ? [] : [target.redisPort]),
    token: target.token,
  }
}

export const asText = (commands: readonly Words[]): string[] => commands.map((words) => String(encoded(words)))

/** Valkey has no password, so it accepts any for this user. */
export const loginOf = ({ server, token }: Access): Words =>
  server === 'Valkey' ? ['AUTH', 'default', 'none'] : ['AUTH', token]

function httpKind({ httpPorts, server, token }: Access, requests: Requests): Kind[] {
  const [route, content] = (server === 'etcd' ? requests.etcd : requests.http) ?? []
  if (route === undefined || httpPorts.length === 0) return []
  const body = JSON.stringify(content)
  const login = server === 'etcd' ? '' : `Authorization: ${token}\r\n`
  const head = `POST ${route} HTTP/1.1\r\nHost: localhost\r\n${login}Content-Length: ${body.length}\r\n\r\n`
  return [{ ports: httpPorts, greeting: [], request: [head + body] }]
}

function redisKind(access: Access, { database, redis }: Requests): Kind[] {
  if (access.redisPorts.length === 0) return []
  const greeting = asText([loginOf(access), ...(database === undefined ? [] : [['SELECT', database]])])
  return [{ ports: access.redisPorts, greeting, request: asText(redis) }]
}

/** Leaves out what the server does not have. */
export function kindsOf(access: Access, work: Work | 'reads', doors: Doors): Kind[] {
  if (work === 'mixed') return WORKS.flatMap((one) => (one === work ? [] : kindsOf(access, one, doors)))
  return [
    ...(doors === 'Redis' ? [] : httpKind(access, REQUESTS[work])),
    ...(doors === 'HTTP' ? [] : redisKind(access, REQUESTS[work])),
  ]
}

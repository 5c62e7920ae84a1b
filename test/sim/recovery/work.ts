// What the clients of the recovery check send, as Redis commands and as HTTP requests.
import type { Words } from '../world/sim-redis.ts'
import { CACHE, VALUES } from '../clients/tenant.ts'

export interface Request {
  readonly commands: readonly Words[]
  readonly path: string
  readonly body: unknown
}

interface Work {
  readonly database: number
  /** `at` counts the requests. */
  readonly requestOf: (key: string, at: number) => Request
}

const VALUE = 'v'.repeat(100)
const INCR = 'return redis.call("INCR", KEYS[1])'

const command = (...words: Words): Request => ({ commands: [words], path: '/', body: words })

const transaction = (...commands: Words[]): Request => ({
  commands: [['MULTI'], ...commands, ['EXEC']],
  path: '/multi-exec',
  body: commands,
})

const set = (base: string, key: string, value = VALUE): Request => ({
  commands: [['SET', key, value]],
  path: `/db/api/v1${base}/set`,
  body: { key, value },
})

const get = (base: string, key: string): Request => ({
  commands: [['GET', key]],
  path: `/db/api/v1${base}/get`,
  body: { key },
})

const script = (key: string): Request => command('EVAL', INCR, '1', key)

export const WORK = {
  values: { database: VALUES, requestOf: (key, at) => (at % 5 === 4 ? get('', key) : set('', key)) },
  cache: { database: CACHE, requestOf: (key, at) => (at % 5 === 4 ? get('/cache', key) : set('/cache', key)) },
  collections: { database: VALUES, requestOf: (key, at) => command('HSET', key, `f${at % 3}`, `${at}`) },
  transactions: {
    database: VALUES,
    requestOf: (key) => transaction(['SET', key, '0', 'NX'], ['INCRBY', key, '1'], ['PTTL', key]),
  },
  scripts: { database: VALUES, requestOf: script },
  'scripts and values': { database: VALUES, requestOf: (key, at) => (at % 2 ? script(key) : set('', key, `${at}`)) },
} satisfies Record<string, Work>

// The most expensive requests that a tenant may send, for noise.ts. Each of them stays below all limits.
import {
  BATCH_COMMANDS_MAX,
  ITERATE_LIMIT_MAX,
  TXN_OPERATIONS_MAX,
  VALUE_BYTES_MAX_DEFAULT,
} from '../src/contract/limits.ts'
import { JSON_VALUES_MAX } from '../src/http/request-fields.ts'

export interface ExpensiveRequest {
  readonly path: string
  readonly body: Buffer
}

/** Stored by `prepare` requests, and read by others. */
const KEYS = 100_000
const LARGE_KEYS = 16
const VALUE = 'v'.repeat(100)

const requestOf = (path: string, body: object | string): ExpensiveRequest => ({
  path: `/db/api/v1/${path}`,
  body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
})

const keyAt = (number: number): string => `key${String(number).padStart(9, '0')}`

function batchFrom(first: number): ExpensiveRequest {
  const operations = Array.from({ length: BATCH_COMMANDS_MAX }, (_, at) => ({
    op: 'set',
    key: keyAt(first + at),
    value: VALUE,
  }))
  return requestOf('batch', { operations })
}

function valuesOf(text: string): ExpensiveRequest[] {
  const value = text.repeat(VALUE_BYTES_MAX_DEFAULT)
  return Array.from({ length: LARGE_KEYS }, (_, at) => requestOf('set', { key: `large${at}`, value }))
}

function comparisons(): ExpensiveRequest {
  const compare = Array.from({ length: TXN_OPERATIONS_MAX }, (_, at) => ({
    op: 'exists',
    key: `large${at % LARGE_KEYS}`,
  }))
  return requestOf('txn', { compare, then: [], else: [] })
}

/** The data that the other requests read. */
export function preparation(): readonly ExpensiveRequest[] {
  const batches = Array.from({ length: KEYS / BATCH_COMMANDS_MAX }, (_, at) => batchFrom(at * BATCH_COMMANDS_MAX))
  return [...batches, ...valuesOf('x')]
}

/** By the names that noise.ts uses. Each list is sent repeatedly. */
export const EXPENSIVE: Readonly<Record<string, () => readonly ExpensiveRequest[]>> = {
  'large-values': () => valuesOf('x'),
  'escaped-values': () => valuesOf('\u0001'),
  'deep-json': () => {
    const depth = JSON_VALUES_MAX / 2 - 10
    return [requestOf('events', `{"topic":"t","data":${'['.repeat(depth)}${']'.repeat(depth)}}`)]
  },
  'wide-json': () => [requestOf('events', { topic: 't', data: Array.from({ length: JSON_VALUES_MAX - 10 }, () => 1) })],
  batches: () => Array.from({ length: 8 }, (_, at) => batchFrom(at * BATCH_COMMANDS_MAX)),
  comparisons: () => [comparisons()],
  entries: () => [requestOf('iterate/entries', { prefix: '', limit: ITERATE_LIMIT_MAX })],
  offsets: () => [requestOf('iterate/prefix', { prefix: '', limit: 1, offset: KEYS - 2_000 })],
  counts: () => [requestOf('count', { prefix: '' })],
}

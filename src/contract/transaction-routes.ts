// The routes that run several operations in one commit, included in routes.ts.
import { EVENTS } from './event-routes.ts'
import { DATA, ENCODING, KEY, SCOPE, VALUE, VALUES, VALUE_ENCODING } from './key-value-routes.ts'
import { BATCH_COMMANDS_MAX, TXN_OPERATIONS_MAX } from './limits.ts'
import { optionalField, requiredField, route } from './route.ts'
import type { Input } from './route.ts'
import { count, boolean, listOf, object, optional, string } from './shape.ts'

const SPACE = optionalField('space', 'space', '`value` (default) or `cache`.')
const REVISION = requiredField('revision', 'revision', 'The revision of the key.')
const BOUND = requiredField(
  'value',
  'bound',
  'The number to compare with: a decimal 64-bit integer as a string. Below 2^53, it can also be a JSON number.',
)

/** An operation or comparison on a single key. */
const onKey = <const Of extends Input>({ exactlyOneOf, fields, needs }: Of, returns?: string) =>
  ({ fields: [SPACE, ...(fields as Of['fields'])], needs, exactlyOneOf, returns }) as const

const READ = ['read'] as const

/** Each operation has the fields of the route with the same name, and needs the same permissions. */
export const OPERATIONS = {
  set: onKey(VALUES.set),
  setnx: onKey(VALUES.setnx),
  cas: onKey(VALUES.cas),
  bump: onKey(VALUES.bump, '`data`: the new number'),
  expire: onKey(VALUES.expire),
  get: onKey({ fields: [KEY, ...SCOPE], needs: READ }, '`data`: the value, if the key exists'),
  delete: onKey(VALUES.delete),
  publish: { fields: EVENTS.publish.fields, needs: EVENTS.publish.needs, returns: '`event_id`' },
} as const

export const COMPARISONS = {
  exists: onKey({ fields: [KEY, ...SCOPE], needs: READ }),
  missing: onKey({ fields: [KEY, ...SCOPE], needs: READ }),
  value: onKey({ fields: [KEY, VALUE, ENCODING, ...SCOPE], needs: READ }),
  revision: onKey({ fields: [KEY, REVISION, ...SCOPE], needs: READ }),
  less: onKey({ fields: [KEY, BOUND, ...SCOPE], needs: READ }),
  greater: onKey({ fields: [KEY, BOUND, ...SCOPE], needs: READ }),
} as const

/** The result of one operation. If it exceeded a quota, `current` is the usage and `limit` is the quota. */
export const OPERATION_RESULT = object({
  ok: boolean(),
  revision: optional(count(12)),
  data: optional(string('<value>')),
  encoding: VALUE_ENCODING,
  eventId: optional(count(7)),
  errorType: optional(string('KEY_EXISTS')),
  message: optional(string()),
  hint: optional(string()),
  current: optional(count()),
  limit: optional(count()),
})

const BRANCH = { type: 'variants', required: false, variants: OPERATIONS, countMax: TXN_OPERATIONS_MAX } as const

export const TRANSACTIONS = {
  batch: route('write', DATA, {
    name: 'batch',
    brief: true,
    path: '/batch',
    fields: [
      {
        name: 'operations',
        type: 'variants',
        required: true,
        variants: OPERATIONS,
        countMax: BATCH_COMMANDS_MAX,
        meaning: `1 to ${BATCH_COMMANDS_MAX} operations. See [Operations](API-REFERENCE.md#operations).`,
      },
    ],
    output: object({ results: listOf(OPERATION_RESULT) }),
    // A batch that only reads can fail like any other read.
    errors: ['READ_TIMEOUT', 'NODE_QUARANTINED', 'REPLY_NOT_REMEMBERED'],
    meaning:
      'Runs operations in order in a single commit. They are independent: if one fails, the others still take effect. A batch of only ' +
      '`get` operations writes nothing, and reads all keys at the same revision. The cache has its own revisions.',
  }),
  txn: route('write', DATA, {
    name: 'txn',
    brief: true,
    path: '/txn',
    fields: [
      {
        ...BRANCH,
        name: 'compare',
        variants: COMPARISONS,
        meaning: `Up to ${TXN_OPERATIONS_MAX} comparisons. See [Operations](API-REFERENCE.md#operations). Without any, \`then\` runs.`,
      },
      {
        ...BRANCH,
        name: 'then',
        meaning: `Up to ${TXN_OPERATIONS_MAX} operations to run if all comparisons are true. See [Operations](API-REFERENCE.md#operations).`,
      },
      { ...BRANCH, name: 'else', meaning: `Up to ${TXN_OPERATIONS_MAX} operations to run otherwise.` },
    ],
    output: object({ succeeded: boolean(), revision: count(12), results: listOf(OPERATION_RESULT) }),
    errors: [
      'KEY_NOT_FOUND',
      'KEY_EXISTS',
      'CAS_MISMATCH',
      'CAS_KEY_MISSING',
      'REVISION_MISMATCH',
      'NOT_AN_INTEGER',
      'INVALID_INCREMENT',
      'INTEGER_OVERFLOW',
      'TOO_MUCH_STORED_DATA',
      'INVALID_TOPIC',
      'DISK_LIMIT_EXCEEDED',
      'MEMORY_LIMIT_EXCEEDED',
      'EVENTS_LIMIT_EXCEEDED',
      'REPLY_NOT_REMEMBERED',
    ],
    meaning:
      'Evaluates the comparisons, then runs one of the two lists of operations atomically. If an operation fails, nothing is changed. The ' +
      'response then has the error code of that operation, and the message says which one it was.',
  }),
} as const

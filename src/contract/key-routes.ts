// The routes that manage the API keys of tenants and operators, included in routes.ts.
import { ROLES } from './grant.ts'
import { GRANT_RULES_MAX, KEY_OVERLAP_MS_DEFAULT, OPERATOR_KEYS_MAX } from './limits.ts'
import { optionalField, requiredField, route } from './route.ts'
import type { Permission, GrantSpace } from './grant.ts'
import { always, boolean, integer, listOf, nullable, object, optional, choice, string, time } from './shape.ts'
import type { Shape } from './shape.ts'
import { ROOT, TENANT_REFERENCE } from './tenant-routes.ts'

const GROUP = {
  listener: 'public',
  auth: 'any',
  keyLimiter: 'none',
  addressLimiter: 'system',
  needs: ['manage'],
} as const

/** How many API keys a page of the list has at most, and how many it looks at. */
export const KEY_PAGE_MAX = 2_000
export const KEY_PAGE_SEARCHED_MAX = 5_000

const KEY_ID = string('insi_AY7qX3…')
const NEW_KEY = object({ id: KEY_ID, key: string('insi_…') })
const TARGET = requiredField('key', 'token', 'The API key, or its ID.')
const OVERLAP = optionalField(
  'overlap_ms',
  'overlap',
  `How long the old API key remains valid, in milliseconds. Default ${KEY_OVERLAP_MS_DEFAULT} (a day). With 0, it stops working at once.`,
)
const TTL = optionalField('ttl_ms', 'ttl', 'TTL in milliseconds. By default, it never expires.')
const TEXTS = nullable(listOf(string()))
const PERMISSION_LIST = listOf(string('read') as Shape<Permission>)
const RULE_MEMBERS = {
  permissions: PERMISSION_LIST,
  spaces: optional(nullable(listOf(string('value') as Shape<GrantSpace>))),
  keyPrefixes: optional(TEXTS),
  topics: optional(TEXTS),
  maxUploadBytes: optional(nullable(integer(5_000_000))),
  uploadTypes: optional(TEXTS),
  maxValueBytes: optional(nullable(integer(1024))),
} as const
const RULES = listOf(object(RULE_MEMBERS))
/** What all rules allow together. Null if there is no restriction, as for the tenant's own key and its aliases. */
const RIGHTS = {
  permissions: nullable(listOf(string('read'))),
  spaces: nullable(listOf(string('value'))),
  keyPrefixes: TEXTS,
  topics: TEXTS,
  allow: optional(RULES),
} as const

const RULE_FIELDS = [
  optionalField(
    'permissions',
    'permissions',
    'A list of `read`, `write`, `publish`, `subscribe`, `manage` and `append`. By default, `read` and `write` if there are `key_prefixes`, and `publish` and `subscribe` if there are `topics`.',
  ),
  optionalField(
    'spaces',
    'spaces',
    'If present, the API key can only use these kinds of data: a list of `value`, `cache` and `blob`.',
  ),
  optionalField(
    'key_prefixes',
    'prefixes',
    'If present, the API key can only use keys that start with one of these strings. With `topics`, `read`, `write` and `append` need this.',
  ),
  optionalField(
    'topics',
    'topics',
    'If present, the API key can only use topics that match one of these topics or patterns. With `key_prefixes`, `publish` and `subscribe` need this. `>` matches all.',
  ),
  optionalField(
    'max_value_bytes',
    'sizeLimit',
    'If present, the API key can only write values, members, stream entries and events up to this size. It also limits files, unless there is `max_upload_bytes`.',
  ),
  optionalField('max_upload_bytes', 'sizeLimit', 'If present, the API key can only upload files up to this size.'),
  optionalField(
    'upload_types',
    'mediaTypes',
    'If present, the API key can only upload files with one of these types, such as `image/png` or `image/*`.',
  ),
] as const

/** An object in `allow`. */
export const RULE = {
  fields: RULE_FIELDS,
  needs: [],
} as const

export const TENANT_KEYS = {
  create: route('write', GROUP, {
    name: 'key.create',
    path: '/keys/create',
    reveals: 'keys',
    audited: true,
    fields: [
      requiredField('name', 'name', 'What the API key is for: 1 to 128 characters.'),
      ...RULE_FIELDS,
      {
        ...optionalField(
          'allow',
          'rules',
          `Instead of the fields from \`permissions\` to \`upload_types\`: up to ${GRANT_RULES_MAX} rules, each an object with those fields. The API key can do what any of them allows.`,
        ),
        shape: listOf(object({ ...RULE_MEMBERS, permissions: optional(PERMISSION_LIST) })),
      },
      optionalField(
        'requests_per_second',
        'rate',
        "A rate limit for this API key alone, in addition to the tenant's limits.",
      ),
      TTL,
      optionalField('if_absent', 'boolean', 'If true, only create it if no API key of the tenant has this name.'),
    ],
    output: NEW_KEY,
    errors: ['INVALID_NAME', 'KEY_LIMIT_REACHED', 'KEY_NAME_TAKEN'],
    meaning:
      'Creates an API key for the same data with only the given permissions. This is the only response that contains it. Its ID is its beginning, and is not secret.',
  }),
  list: route('read', GROUP, {
    name: 'key.list',
    path: '/keys/list',
    fields: [
      optionalField(
        'search',
        'text',
        'Only API keys whose names contain this text, in upper or lower case, or whose IDs start with it, including `insi_`.',
      ),
      optionalField('after', 'text', 'The `next` of the previous page.'),
      optionalField('limit', 'count', `Maximum number to return. By default (also for 0) and at most ${KEY_PAGE_MAX}.`),
    ],
    output: object({
      keys: listOf(
        object({
          id: KEY_ID,
          kind: choice('entity', 'alias', 'key'),
          name: string('billing'),
          ...RIGHTS,
          requestsPerSecond: nullable(integer(10)),
          createdAt: time,
          expiresAt: nullable(time),
          lastUsedAt: nullable(time),
        }),
      ),
      next: optional(nullable(string('<cursor>'))),
    }),
    meaning:
      `Lists the tenant's API keys: its own, and then the oldest first. A page looks at no more than ${KEY_PAGE_SEARCHED_MAX}, so it can be short or empty. ` +
      '`next` is null on the last page. An API key with permissions only sees those with the same or fewer rights. `permissions` is null for unrestricted ones. Those with several rules or with size or upload limits list them in `allow`. `last_used_at` is accurate to the hour.',
  }),
  own: route('node', GROUP, {
    name: 'key.own',
    onCall: true,
    role: 'viewer',
    needs: [],
    path: '/keys/own',
    output: object({
      kind: choice('root', 'entity', 'alias', 'key'),
      entity: string('myapp'),
      /** Only for an operator key. `entity` is then its name. */
      role: optional(choice(...ROLES)),
      /** Only for the console, which names it in all its other requests. */
      identityId: optional(string('9f86d081…')),
      /** Only for the console. A signed token gets no reports about its tenant. */
      isSignedToken: optional(boolean()),
      ...RIGHTS,
      allow: optional(
        listOf(
          object({
            ...RULE_MEMBERS,
            keys: optional(listOf(string())),
            topicNames: optional(listOf(string())),
            db: optional(integer(0)),
          }),
        ),
      ),
    }),
    meaning:
      'Shows what the API key or token in the request may do. `permissions` is null if it is unrestricted. An operator key has a `role`, and its name in `entity`.',
  }),
  signing: route('node', GROUP, {
    name: 'key.signing',
    needs: null,
    path: '/keys/signing-key',
    reveals: 'keys',
    countedAs: 'key.own',
    output: NEW_KEY,
    meaning:
      'Only for a chosen API key: returns a generated one that signs tokens in its place. It can do what the chosen one can, and ends with it.',
  }),
  rotate: route('write', GROUP, {
    name: 'key.rotate',
    path: '/keys/rotate',
    reveals: 'keys',
    audited: true,
    fields: [TARGET, OVERLAP],
    output: NEW_KEY,
    errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'KEY_LIMIT_REACHED'],
    meaning:
      "Replaces an API key with a new one that has the same permissions. A temporary one gets its whole lifetime again. This also works for the tenant's own API key.",
  }),
  delete: route('write', GROUP, {
    name: 'key.delete',
    path: '/keys/delete',
    audited: true,
    fields: [requiredField('key', 'token', 'The API key, its ID or its name.')],
    output: always('status', 'ok'),
    errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND'],
    meaning:
      'Deletes an API key, and the replaced ones with its name and rights that still overlap. A name deletes all API keys with that name that the caller may change. When the response arrives, no node accepts them anymore, and their streams are closed.',
  }),
} as const

export const TENANT_ROTATE = route('write', ROOT, {
  name: 'admin.api.rotate',
  countedAs: 'key.rotate',
  path: '/admin/api/rotate',
  reveals: 'keys',
  audited: true,
  fields: [requiredField('tenant', 'token', TENANT_REFERENCE), OVERLAP],
  output: object({
    name: string('myapp'),
    key: string('insi_…'),
    otherKeys: listOf(object({ name: string('billing'), key: string('insi_…') })),
    hasChosenKey: boolean(false),
  }),
  errors: ['INVALID_TARGET_KEY', 'API_KEY_NOT_FOUND', 'ENTITY_AMBIGUOUS', 'KEY_LIMIT_REACHED'],
  meaning:
    "Replaces all generated API keys of a tenant. `key` is the tenant's own. Aliases have an empty `name`. A chosen key stays valid until its declaration changes. The response has about 75 bytes and the name for each API key. If it does not arrive, repeat the request with the same `Idempotency-Key` to get the same keys, or with a new one to replace those too.",
})

export const KEY_SECRET_RENEW = route('write', ROOT, {
  name: 'admin.api.renewSecret',
  countedAs: 'key.rotate',
  path: '/admin/api/renew-secret',
  audited: true,
  unreplicated: true,
  output: always('status', 'ok'),
  errors: ['INVALID_PARAMETER', 'KEY_LIMIT_REACHED'],
  meaning:
    'Replaces the secret from which new API keys are derived, up to 100 times. Existing keys and tokens keep working. Console sessions end.',
})

export const OPERATOR_KEYS = {
  create: route('write', ROOT, {
    name: 'admin.operator.create',
    countedAs: 'key.create',
    path: '/admin/operators/create',
    reveals: 'keys',
    audited: true,
    fields: [
      requiredField('name', 'name', 'Who uses the key: 1 to 128 characters. The audit log shows it.'),
      requiredField('role', 'role', '`viewer` or `admin`.'),
      TTL,
    ],
    output: NEW_KEY,
    errors: ['INVALID_NAME', 'KEY_LIMIT_REACHED'],
    meaning: `Creates an [operator key](OPERATORS.md). This is the only response that contains it. A cluster can have ${OPERATOR_KEYS_MAX}.`,
  }),
  list: route('read', ROOT, {
    name: 'admin.operator.list',
    countedAs: 'key.list',
    path: '/admin/operators/list',
    output: object({
      keys: listOf(
        object({
          id: KEY_ID,
          name: string('ann'),
          role: choice(...ROLES),
          createdAt: time,
          expiresAt: nullable(time),
          lastUsedAt: nullable(time),
        }),
      ),
    }),
    meaning: 'Lists the operator keys, oldest first. `last_used_at` is accurate to the hour.',
  }),
  revoke: route('write', ROOT, {
    name: 'admin.operator.revoke',
    countedAs: 'key.delete',
    path: '/admin/operators/revoke',
    audited: true,
    fields: [requiredField('key', 'token', 'The name of the operator key, its ID, or the key.')],
    output: always('status', 'ok'),
    errors: ['API_KEY_NOT_FOUND'],
    meaning: 'Revokes an operator key. When the response arrives, no node accepts the key or its console sessions.',
  }),
} as const

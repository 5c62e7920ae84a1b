// The routes that show administrators the entities, the load and the audit log, included in routes.ts.
import { ROOT, STORAGE_LIMITS, USAGE } from './entity-routes.ts'
import { COUNT, OFFSET, optionalField, requiredField, route } from './route.ts'
import {
  anything,
  count,
  listOf,
  mapOf,
  named,
  nullable,
  nullableList,
  object,
  boolean,
  optional,
  choice,
  quantity,
  string,
  time,
} from './shape.ts'
import type { ValueOf } from './shape.ts'

const TOKEN = string('insi_…')
export const ENTITY = object({
  token: named('root_api_key', TOKEN),
  name: string('myapp'),
  aliases: listOf(TOKEN),
  scopeUuid: named('data_scope_uuid', string('<uuid>')),
  keyUuid: string('<uuid>'),
  /** `restoring`: it cannot be used yet. */
  status: choice('active', 'deleting', 'restoring'),
  /** True if the chart, the configuration or admin/api/ensure has declared it. */
  declared: optional(boolean()),
  /** What admin/api/ensure has stored, or else empty. Only for declared entities. */
  owner: optional(string('')),
  /** True if its keys do not work. */
  revoked: optional(boolean()),
  /** While the entity is being deleted, this is the usage of the remaining data. */
  usage: object({ usage: USAGE, limits: named('max_limits', object(STORAGE_LIMITS)) }),
})
export type EntityInsight = ValueOf<typeof ENTITY>

/** Operations per second across the whole cluster, by kind. */
export const OPERATION_RATES = object({
  values: named('op_vs', quantity),
  cache: named('op_cache', quantity),
  events: named('op_events', quantity),
  subscribers: named('op_subscribers', quantity),
  blobs: named('op_blobs', quantity),
  system: named('op_system', quantity),
})
export type OperationRates = ValueOf<typeof OPERATION_RATES>

export const INSIGHT = {
  entity: route('read', ROOT, {
    name: 'admin.insight.entity',
    path: '/admin/insight/entity',
    fields: [requiredField('root_api_key', 'token', 'The API key of the tenant, or its ID.')],
    output: object({ entity: ENTITY }),
    errors: ['API_KEY_NOT_FOUND', 'KEY_IS_ALIAS'],
    meaning: 'Looks up a tenant by its API key.',
  }),
  entities: route('read', ROOT, {
    name: 'admin.insight.entities',
    path: '/admin/insight/entities',
    fields: [OFFSET, { ...COUNT, meaning: 'Maximum number to return. 0 or absent returns all, at most 10000.' }],
    output: object({ entities: nullableList(ENTITY), nextOffset: nullable(count(10_000)) }),
    meaning:
      'Lists all tenants except root, sorted by key UUID. `entities` is null if there are none. `next_offset` is null if there are no more. A ' +
      'deleted tenant stays in the list with the status `deleting` and its remaining usage until all of its data is gone.',
  }),
  entityByAlias: route('read', ROOT, {
    name: 'admin.insight.entityByAlias',
    path: '/admin/insight/entity_by_alias',
    fields: [requiredField('alias', 'token', 'The alias to look up, or its ID.')],
    output: object({ entity: ENTITY }),
    errors: ['ALIAS_NOT_FOUND'],
    meaning: 'Looks up the tenant that an alias belongs to.',
  }),
  operations: route('node', ROOT, {
    name: 'admin.metrics.ops',
    path: '/admin/metrics/ops',
    output: OPERATION_RATES,
    meaning: 'Operations per second across the whole cluster, measured over the last second.',
  }),
} as const

/** An administrative change, and who made it. */
const AUDIT_RECORD = object({
  /** The log index of the change. */
  id: count(1234),
  time,
  action: string('key.delete'),
  /** Whose keys, limits or data have changed. Null for the cluster. */
  entity: nullable(string('myapp')),
  /** What has changed: the name or ID of a key, a prefix, or a member. */
  target: nullable(string('web page')),
  details: mapOf(anything),
  /** The key that made the request. Null for a command on the node's machine, such as `insid restore`, for a node that joins by itself, and for a declaration in the configuration. */
  by: nullable(
    object({
      kind: choice('root', 'entity', 'alias', 'key'),
      entity: string('myapp'),
      /** Empty for keys without a name: the root key, the entity's own key and aliases. */
      key: string('deployment'),
      keyId: nullable(string('insi_AY7qX3…')),
    }),
  ),
  address: nullable(string('192.0.2.1')),
  requestId: nullable(string('8f14e45f-1')),
  nodeId: string('node0'),
})
export type AuditEntry = ValueOf<typeof AUDIT_RECORD>

export const AUDIT = route('read', ROOT, {
  name: 'admin.audit',
  path: '/admin/audit',
  fields: [
    optionalField('entity', 'name', 'Only changes to the tenant with this name.'),
    optionalField('action', 'name', 'Only this action, such as `key.delete`, or this kind of action, such as `key`.'),
    optionalField('max_age_ms', 'ttl', 'Only changes made within this many milliseconds.'),
    optionalField('after', 'revision', 'The `next` of the previous page.'),
    COUNT,
  ],
  output: object({ records: listOf(AUDIT_RECORD), next: nullable(count(1234)) }),
  meaning:
    'Lists administrative changes and who made them, newest first. `next` is null on the last page. See "Audit log".',
})

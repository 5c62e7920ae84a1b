// What the methods for keys, aliases, limits and insight send and return.
import { API } from './client-call.ts'
import type { ClientCall } from './client-call.ts'
import { json } from './scripted-server.ts'
import {
  AUDIT_RECORD,
  LIMITS,
  PARSED_LIMITS,
  TENANT,
  UNLIMITED,
  WIRE_AUDIT_RECORD,
  WIRE_TENANT,
} from './wire-samples.ts'

const LISTED = {
  id: 'insi_id',
  kind: 'key',
  name: 'page',
  permissions: ['read'],
  spaces: ['value'],
  topics: null,
} as const

export const KEY_CALLS: readonly ClientCall[] = [
  {
    name: 'create a key',
    call: (client) =>
      client.keys.create('page', { permissions: ['read'], spaces: ['value'], keyPrefixes: ['todo:'], ttlMs: 5 }),
    answer: json({ id: 'insi_id', key: 'insi_id_secret' }),
    sent: {
      method: 'POST',
      path: `${API}/keys/create`,
      body: { name: 'page', permissions: ['read'], spaces: ['value'], key_prefixes: ['todo:'], ttl_ms: 5 },
    },
    result: { id: 'insi_id', key: 'insi_id_secret' },
  },
  {
    name: 'list keys',
    call: (client) => client.keys.list(),
    answer: json({
      keys: [
        {
          ...LISTED,
          key_prefixes: ['a'],
          requests_per_second: 5,
          created_at: 'now',
          expires_at: null,
          last_used_at: null,
        },
      ],
    }),
    sent: { method: 'GET', path: `${API}/keys/list`, query: {} },
    result: [
      { ...LISTED, keyPrefixes: ['a'], requestsPerSecond: 5, createdAt: 'now', expiresAt: null, lastUsedAt: null },
    ],
  },
  {
    name: "show what the client's own key may do",
    call: (client) => client.keys.own(),
    answer: json({
      kind: 'key',
      entity: 'shop',
      permissions: ['read'],
      spaces: null,
      key_prefixes: ['a'],
      topics: null,
    }),
    sent: { method: 'GET', path: `${API}/keys/own`, query: {} },
    result: { kind: 'key', entity: 'shop', permissions: ['read'], spaces: null, keyPrefixes: ['a'], topics: null },
  },
  {
    name: 'rotate a key',
    call: (client) => client.keys.rotate('insi_id', { overlapMs: 0 }),
    answer: json({ id: 'insi_new', key: 'insi_new_secret' }),
    sent: { method: 'POST', path: `${API}/keys/rotate`, body: { key: 'insi_id', overlap_ms: 0 } },
    result: { id: 'insi_new', key: 'insi_new_secret' },
  },
  {
    name: 'delete a key',
    call: (client) => client.keys.delete('insi_id'),
    answer: json({ status: 'ok' }),
    sent: { method: 'POST', path: `${API}/keys/delete`, body: { key: 'insi_id' } },
    result: undefined,
  },
  {
    name: 'alias list',
    call: (client) => client.aliases.list(),
    answer: json({ aliases: null }),
    sent: { method: 'GET', path: `${API}/alias/list`, query: {} },
    result: [],
  },
  {
    name: 'own limits',
    call: (client) => client.limits.own(),
    answer: json(LIMITS),
    sent: { method: 'GET', path: `${API}/limits`, query: {} },
    result: PARSED_LIMITS,
  },
  {
    name: 'limits of root, which has none',
    call: (client) => client.limits.own(),
    answer: json({ usage: LIMITS.usage, max_limits: {} }),
    sent: { method: 'GET', path: `${API}/limits`, query: {} },
    result: { usage: PARSED_LIMITS.usage, limits: UNLIMITED },
  },
  {
    name: 'limits of another key',
    call: (client) => client.limits.of('insi_tenant'),
    answer: json(LIMITS),
    sent: { method: 'POST', path: `${API}/admin/limits/get`, body: { api_key: 'insi_tenant' } },
    result: PARSED_LIMITS,
  },
  {
    name: 'settings',
    call: (client) => client.settings.get(),
    answer: json({ cache_databases: [1] }),
    sent: { method: 'GET', path: `${API}/settings` },
    result: { cacheDatabases: [1] },
  },
  {
    name: 'change the settings',
    call: (client) => client.settings.set({ cacheDatabases: [0] }),
    answer: json({ status: 'ok' }),
    sent: { method: 'POST', path: `${API}/settings/set`, body: { cache_databases: [0] } },
    result: undefined,
  },
  {
    name: 'set limits',
    call: (client) => client.limits.set('insi_tenant', { diskBytes: 5, eventRequestsPerSecond: 7 }),
    answer: json({ status: 'ok' }),
    sent: {
      method: 'POST',
      path: `${API}/admin/limits/set`,
      body: { api_key: 'insi_tenant', limits: { bytes_on_disk: 5, rate_per_second_event_limit: 7 } },
    },
    result: undefined,
  },
  {
    name: 'create an entity',
    call: (client) => client.entities.create('My App'),
    answer: json({ key_name: 'My App', key: 'insi_new' }),
    sent: { method: 'POST', path: `${API}/admin/api/create`, body: { key_name: 'My App' } },
    result: { name: 'My App', key: 'insi_new' },
  },
  {
    name: 'declare an entity',
    call: (client) => client.entities.ensure('shop', { limits: { diskBytes: null }, apiKey: null }),
    answer: json({ key_name: 'shop', key: 'insi_new', id: 'uuid', outcome: 'created' }),
    sent: {
      method: 'POST',
      path: `${API}/admin/api/ensure`,
      body: { key_name: 'shop', limits: { bytes_on_disk: null }, api_key: null },
    },
    result: { name: 'shop', key: 'insi_new', id: 'uuid', outcome: 'created' },
  },
  {
    name: 'delete an entity',
    call: (client) => client.entities.delete('insi_tenant'),
    answer: json({ success: 'true' }),
    sent: { method: 'POST', path: `${API}/admin/api/delete`, body: { key: 'insi_tenant' } },
    result: undefined,
  },
  {
    name: 'insight of a key, which is not put into a URL',
    call: (client) => client.insight.entity('insi_tenant'),
    answer: json({ entity: WIRE_TENANT }),
    sent: { method: 'POST', path: `${API}/admin/insight/entity`, body: { root_api_key: 'insi_tenant' } },
    result: TENANT,
  },
  {
    name: 'insight of all',
    call: (client) => client.insight.entities({ offset: 1, limit: 5 }),
    answer: json({ entities: [WIRE_TENANT], next_offset: 6 }),
    sent: { method: 'GET', path: `${API}/admin/insight/entities`, query: { offset: '1', limit: '5' } },
    result: { entities: [TENANT], nextOffset: 6 },
  },
  {
    name: 'insight by alias',
    call: (client) => client.insight.entityByAlias('insi_alias'),
    answer: json({ entity: { ...WIRE_TENANT, aliases: ['insi_alias'] } }),
    sent: { method: 'POST', path: `${API}/admin/insight/entity_by_alias`, body: { alias: 'insi_alias' } },
    result: { ...TENANT, aliases: ['insi_alias'] },
  },
  {
    name: 'audit log',
    call: (client) => client.insight.audit({ action: 'key', maxAgeMs: 1000, after: 9 }),
    answer: json({ records: [WIRE_AUDIT_RECORD], next: 7 }),
    sent: { method: 'GET', path: `${API}/admin/audit`, query: { action: 'key', max_age_ms: '1000', after: '9' } },
    result: { records: [AUDIT_RECORD], next: 7 },
  },
  {
    name: 'operation rates',
    call: (client) => client.insight.operationRates(),
    answer: json({ op_vs: 1, op_cache: 2, op_events: 3, op_subscribers: 4, op_blobs: 0, op_system: 5.5 }),
    sent: { method: 'GET', path: `${API}/admin/metrics/ops`, query: {} },
    result: { values: 1, cache: 2, events: 3, subscribers: 4, blobs: 0, system: 5.5 },
  },
  {
    name: 'ping',
    call: (client) => client.ping(),
    answer: json({ entity: 'root', leader: '', 'node-badge-id': 'n', status: 'ok', uptime: '1s' }),
    sent: { method: 'GET', path: `${API}/ping`, query: {} },
    result: { entity: 'root', leader: '', badgeId: 'n', status: 'ok', uptime: '1s' },
  },
]

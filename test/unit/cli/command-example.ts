// A command line with its request and output, and the tenant that the examples are about.
import type { ScriptedAnswer } from '../client/scripted-server.ts'

export interface CommandExample {
  readonly words: readonly string[]
  readonly answer?: ScriptedAnswer
  /** Route and fields of the request. Absent if no request is sent. */
  readonly sent?: readonly [route: string, fields: Record<string, unknown>]
  readonly sentNext?: CommandExample['sent']
  readonly stdout: string
  readonly stderr?: string
  readonly json: unknown
}

export const OK = { stdout: 'OK\n', json: { ok: true } }

export const TENANT = 'insi_tenant-key-0123456789'
export const SECRET = 'please_change_this'
export const ROOT_KEY = 'NTFhZTEyOThmNTkwMTAwYzg5MmI3OWJhMTgwNWRjMTZlOTBkZjQxZDYyY2FmNzIxOGE3NzJkZjRiZGRkOTZjZA=='

export const LIMITS = {
  usage: { bytes_on_disk: 1, bytes_in_memory: 2, events_emitted: 3, subscribers: 4 },
  max_limits: {
    bytes_on_disk: 10,
    bytes_in_memory: 20,
    events_emitted: 30,
    subscribers: 40,
    rate_per_second_data_limit: 50,
    rate_per_second_event_limit: 60,
  },
}
const { rate_per_second_data_limit: _data, rate_per_second_event_limit: _event, ...STORAGE_LIMITS } = LIMITS.max_limits
export const TENANT_INSIGHT = {
  root_api_key: TENANT,
  name: 'app',
  aliases: ['insi_alias1', 'insi_alias2'],
  data_scope_uuid: 'scope-uuid',
  created_by: 'root',
  key_uuid: 'key-uuid',
  status: 'active',
  usage: { usage: LIMITS.usage, max_limits: STORAGE_LIMITS },
}
export const PING = { entity: 'app', leader: '127.0.0.1:7000', 'node-badge-id': 'badge', status: 'ok', uptime: '39s' }
export const PING_TEXT =
  'Ping Response:\n  entity: app\n  leader: 127.0.0.1:7000\n  node-badge-id: badge\n  status: ok\n  uptime: 39s\n'
export const TENANT_TEXT = [
  'Entity Details:',
  '  Name:            app',
  `  Root API Key:    ${TENANT}`,
  '  Key UUID:        key-uuid',
  '  Data Scope UUID: scope-uuid',
  '  Aliases:',
  '    - insi_alias1',
  '    - insi_alias2',
  '',
  '  Maximum Limits:',
  '    Bytes on Disk:     10',
  '    Bytes in Memory:   20',
  '    Events Emitted:    30',
  '    Subscribers:       40',
  '',
  '  Current Usage:',
  '    Bytes on Disk:     1',
  '    Bytes in Memory:   2',
  '    Events Emitted:    3',
  '    Subscribers:       4',
  '',
  '',
].join('\n')
export const LIMITS_TEXT = (suffix: string): string =>
  [
    `Maximum Limits${suffix}`,
    '  Bytes on Disk:     10',
    '  Bytes in Memory:   20',
    '  Events per Day:    30',
    '  Subscribers:       40',
    '  RPS Data Limit:    50',
    '  RPS Event Limit:   60',
    '',
    `Current Usage${suffix}`,
    '  Bytes on Disk:     1',
    '  Bytes in Memory:   2',
    '  Events per Day:    3',
    '  Subscribers:       4',
    '',
  ].join('\n')

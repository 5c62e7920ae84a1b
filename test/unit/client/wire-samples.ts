// Responses from the server and the corresponding results of the client, shared by several tests.
export const LIMITS = {
  usage: { bytes_on_disk: 1, bytes_in_memory: 2, events_emitted: 3, subscribers: 4, api_keys: 7 },
  max_limits: {
    bytes_on_disk: 10,
    bytes_in_memory: 20,
    events_emitted: 30,
    subscribers: 40,
    api_keys: 70,
    rate_per_second_data_limit: 50,
    rate_per_second_event_limit: 60,
  },
}
const STORAGE_LIMITS = { diskBytes: 10, memoryBytes: 20, eventsPerDay: 30, subscribers: 40, apiKeys: 70 }
export const PARSED_LIMITS = {
  usage: { diskBytes: 1, memoryBytes: 2, events: 3, subscribers: 4, apiKeys: 7 },
  limits: { ...STORAGE_LIMITS, dataRequestsPerSecond: 50, eventRequestsPerSecond: 60 },
}
export const UNLIMITED = {
  diskBytes: null,
  memoryBytes: null,
  eventsPerDay: null,
  subscribers: null,
  apiKeys: null,
  dataRequestsPerSecond: null,
  eventRequestsPerSecond: null,
}
export const WIRE_TENANT = {
  root_api_key: 'insi_tenant',
  name: 'tenant',
  aliases: null,
  data_scope_uuid: 'scope',
  created_by: 'root',
  key_uuid: 'uuid',
  status: 'active',
  usage: LIMITS,
}
export const TENANT = {
  token: 'insi_tenant',
  name: 'tenant',
  aliases: [],
  scopeUuid: 'scope',
  createdBy: 'root',
  keyUuid: 'uuid',
  status: 'active',
  usage: { usage: PARSED_LIMITS.usage, limits: STORAGE_LIMITS },
}
export const WIRE_AUDIT_RECORD = {
  id: 8,
  time: '2026-01-02T03:04:05.678Z',
  action: 'key.delete',
  entity: 'myapp',
  target: 'page',
  details: { key_id: 'insi_AY7q' },
  by: { kind: 'key', entity: 'myapp', key: 'deployment', key_id: 'insi_AZ7q' },
  address: '192.0.2.1',
  request_id: 'r-1',
  node_id: 'node0',
}
const { request_id: requestId, node_id: nodeId, ...AUDITED } = WIRE_AUDIT_RECORD
export const AUDIT_RECORD = {
  ...AUDITED,
  by: { kind: 'key', entity: 'myapp', key: 'deployment', keyId: 'insi_AZ7q' },
  requestId,
  nodeId,
}

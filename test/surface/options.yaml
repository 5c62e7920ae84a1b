cluster.yaml:
  instanceSecret:
    type: text
    spellings:
      - instanceSecret
      - instance_secret
    environment: INSI_INSTANCE_SECRET
  previousInstanceSecret:
    type: text
    spellings:
      - previousInstanceSecret
      - previous_instance_secret
    environment: INSI_PREVIOUS_INSTANCE_SECRET
  defaultApiKey:
    type: text
    spellings:
      - defaultApiKey
      - default_api_key
    environment: INSI_DEFAULT_API_KEY
  rootPrefix:
    type: text
    default: root
    spellings:
      - rootPrefix
      - root_prefix
    environment: INSI_ROOT_PREFIX
  defaultLeader:
    type: text
    spellings:
      - defaultLeader
      - default_leader
    environment: INSI_DEFAULT_LEADER
  insiHome:
    type: text
    default: data/insi
    spellings:
      - insiHome
      - insi_home
      - insid_home
      - insidHome
    environment: INSI_HOME
    flag: --home
  identityMarkerFile:
    type: text
    spellings:
      - identityMarkerFile
      - identity_marker_file
    environment: INSI_IDENTITY_MARKER_FILE
  keepFormatsOf:
    type:
      - auto
      - none
      - 0.8.0
      - 0.4.0
      - 0.5.0
      - 0.6.0
      - 0.7.0
    default: auto
    spellings:
      - keepFormatsOf
      - keep_formats_of
    environment: INSI_KEEP_FORMATS_OF
  newNodesDomain:
    type: text
    spellings:
      - newNodesDomain
      - new_nodes_domain
    environment: INSI_NEW_NODES_DOMAIN
  tls.cert:
    type: text
    spellings:
      - cert
    environment: INSI_TLS_CERT
  tls.key:
    type: text
    spellings:
      - key
    environment: INSI_TLS_KEY
  clientSkipVerify:
    type: boolean
    default: 'false'
    spellings:
      - clientSkipVerify
      - client_skip_verify
    environment: INSI_CLIENT_SKIP_VERIFY
  serverMustUseTLS:
    type: boolean
    default: 'false'
    spellings:
      - serverMustUseTLS
      - server_must_use_tls
      - serverMustUseTls
    environment: INSI_SERVER_MUST_USE_TLS
  trustedProxies:
    type: list
    default: '[]'
    spellings:
      - trustedProxies
      - trusted_proxies
    environment: INSI_TRUSTED_PROXIES
  permittedIPs:
    type: list
    default: '[]'
    spellings:
      - permittedIPs
      - permitted_ips
      - permittedIps
    environment: INSI_PERMITTED_IPS
  allowedOrigins:
    type: list
    default: '[]'
    spellings:
      - allowedOrigins
      - allowed_origins
    environment: INSI_ALLOWED_ORIGINS
  console:
    type:
      - private
      - public
      - none
    default: private
    spellings:
      - console
    environment: INSI_CONSOLE
  cache.standard-ttl:
    type: duration
    default: 0s
    spellings:
      - standard-ttl
      - standard_ttl
      - standardTtl
      - standardTTL
    environment: INSI_CACHE_STANDARD_TTL
  cache.keys:
    type: duration, at least 1 ms
    default: 1h
    spellings:
      - keys
    environment: INSI_CACHE_KEYS
  cache.eviction:
    type:
      - refuse
      - evict
    default: evict
    spellings:
      - eviction
    environment: INSI_CACHE_EVICTION
  rateLimiters.values.limit:
    type: number
    default: unlimited
    spellings:
      - limit
    environment: INSI_RATE_LIMITERS_VALUES_LIMIT
  rateLimiters.values.burst:
    type: integer, at least 1 requests
    spellings:
      - burst
    environment: INSI_RATE_LIMITERS_VALUES_BURST
  rateLimiters.cache.limit:
    type: number
    default: unlimited
    spellings:
      - limit
    environment: INSI_RATE_LIMITERS_CACHE_LIMIT
  rateLimiters.cache.burst:
    type: integer, at least 1 requests
    spellings:
      - burst
    environment: INSI_RATE_LIMITERS_CACHE_BURST
  rateLimiters.events.limit:
    type: number
    default: unlimited
    spellings:
      - limit
    environment: INSI_RATE_LIMITERS_EVENTS_LIMIT
  rateLimiters.events.burst:
    type: integer, at least 1 requests
    spellings:
      - burst
    environment: INSI_RATE_LIMITERS_EVENTS_BURST
  rateLimiters.system.limit:
    type: number
    default: '500'
    spellings:
      - limit
    environment: INSI_RATE_LIMITERS_SYSTEM_LIMIT
  rateLimiters.system.burst:
    type: integer, at least 1 requests
    spellings:
      - burst
    environment: INSI_RATE_LIMITERS_SYSTEM_BURST
  rateLimiters.default.limit:
    type: number
    default: unlimited
    spellings:
      - limit
    environment: INSI_RATE_LIMITERS_DEFAULT_LIMIT
  rateLimiters.default.burst:
    type: integer, at least 1 requests
    spellings:
      - burst
    environment: INSI_RATE_LIMITERS_DEFAULT_BURST
  sessions.eventChannelSize:
    type: integer, at least 1 events, at most 1000000 events
    default: '1000'
    spellings:
      - eventChannelSize
      - event_channel_size
    environment: INSI_SESSIONS_EVENT_CHANNEL_SIZE
  sessions.webSocketReadBufferSize:
    type: size, at least 1 bytes, at most 67108864 bytes
    default: '4096'
    spellings:
      - webSocketReadBufferSize
      - web_socket_read_buffer_size
    environment: INSI_SESSIONS_WEB_SOCKET_READ_BUFFER_SIZE
  sessions.webSocketWriteBufferSize:
    type: size, at least 1 bytes, at most 67108864 bytes
    default: '4096'
    spellings:
      - webSocketWriteBufferSize
      - web_socket_write_buffer_size
    environment: INSI_SESSIONS_WEB_SOCKET_WRITE_BUFFER_SIZE
  sessions.maxConnections:
    type: integer, at least 1 connections, at most 1000000 connections
    default: '100000'
    spellings:
      - maxConnections
      - max_connections
    environment: INSI_SESSIONS_MAX_CONNECTIONS
  events.retain:
    type: duration, at least 1 ms
    default: '3600000'
    spellings:
      - retain
    environment: INSI_EVENTS_RETAIN
  events.retainSize:
    type: size, at least 1 bytes, at most 68719476736 bytes
    default: '67108864'
    spellings:
      - retainSize
      - retain_size
    environment: INSI_EVENTS_RETAIN_SIZE
  events.allowedOrigins:
    type: list
    default: '[]'
    spellings:
      - allowedOrigins
      - allowed_origins
    environment: INSI_EVENTS_ALLOWED_ORIGINS
  backup.location:
    type: text
    spellings:
      - location
    environment: INSI_BACKUP_LOCATION
  backup.archiveLog:
    type: boolean
    default: 'false'
    spellings:
      - archiveLog
      - archive_log
    environment: INSI_BACKUP_ARCHIVE_LOG
  backup.witness:
    type: text
    spellings:
      - witness
    environment: INSI_BACKUP_WITNESS
  backup.checkedBy:
    type: text
    spellings:
      - checkedBy
      - checked_by
    environment: INSI_BACKUP_CHECKED_BY
  backup.restore:
    type: text
    spellings:
      - restore
    environment: INSI_BACKUP_RESTORE
  backup.restoreFrom:
    type: text
    spellings:
      - restoreFrom
      - restore_from
    environment: INSI_BACKUP_RESTORE_FROM
  backup.restoreCluster:
    type: text
    spellings:
      - restoreCluster
      - restore_cluster
    environment: INSI_BACKUP_RESTORE_CLUSTER
  backup.owner:
    type: text
    spellings:
      - owner
    environment: INSI_BACKUP_OWNER
  audit.retain:
    type: duration, at least 1000 ms
    default: '7776000000'
    spellings:
      - retain
    environment: INSI_AUDIT_RETAIN
  logging.level:
    type:
      - debug
      - info
      - warn
      - error
    spellings:
      - level
    environment: INSI_LOGGING_LEVEL
    flag: --log-level
  logging.format:
    type:
      - auto
      - json
      - pretty
    default: auto
    spellings:
      - format
    environment: INSI_LOGGING_FORMAT
    flag: --log-format
  metrics.entities:
    type: boolean
    default: 'false'
    spellings:
      - entities
    environment: INSI_METRICS_ENTITIES
  metrics.entitiesTop:
    type: integer, at least 0 tenants, at most 1000 tenants
    default: '50'
    spellings:
      - entitiesTop
      - entities_top
    environment: INSI_METRICS_ENTITIES_TOP
  entityDefaults.disk:
    type: size
    default: 1GiB
    spellings:
      - disk
    environment: INSI_ENTITY_DEFAULTS_DISK
  entityDefaults.memory:
    type: size
    default: 250MiB
    spellings:
      - memory
    environment: INSI_ENTITY_DEFAULTS_MEMORY
  entityDefaults.eventsPerDay:
    type: integer
    default: '250000000'
    spellings:
      - eventsPerDay
      - events_per_day
    environment: INSI_ENTITY_DEFAULTS_EVENTS_PER_DAY
  entityDefaults.subscribers:
    type: integer
    default: '100000'
    spellings:
      - subscribers
    environment: INSI_ENTITY_DEFAULTS_SUBSCRIBERS
  entityDefaults.apiKeys:
    type: integer
    default: '10000'
    spellings:
      - apiKeys
      - api_keys
    environment: INSI_ENTITY_DEFAULTS_API_KEYS
  entityDefaults.dataRequestsPerSecond:
    type: integer
    default: '250000'
    spellings:
      - dataRequestsPerSecond
      - data_requests_per_second
    environment: INSI_ENTITY_DEFAULTS_DATA_REQUESTS_PER_SECOND
  entityDefaults.eventRequestsPerSecond:
    type: integer
    default: '5000'
    spellings:
      - eventRequestsPerSecond
      - event_requests_per_second
    environment: INSI_ENTITY_DEFAULTS_EVENT_REQUESTS_PER_SECOND
  limits.valueSizeMax:
    type: size, at least 1 bytes, at most 268435456 bytes
    spellings:
      - valueSizeMax
      - value_size_max
    environment: INSI_LIMITS_VALUE_SIZE_MAX
  limits.commandMemory:
    type: size, at least 67108864 bytes, at most 1073741824 bytes
    spellings:
      - commandMemory
      - command_memory
    environment: INSI_LIMITS_COMMAND_MEMORY
  limits.commandTime:
    type: duration, at least 100 ms, at most 20000 ms
    default: 5s
    spellings:
      - commandTime
      - command_time
    environment: INSI_LIMITS_COMMAND_TIME
  limits.bodySizeMax:
    type: size, at least 1 bytes, at most 1073741824 bytes
    spellings:
      - bodySizeMax
      - body_size_max
    environment: INSI_LIMITS_BODY_SIZE_MAX
  limits.requestTimeout:
    type: duration, at least 1 ms
    default: '60000'
    spellings:
      - requestTimeout
      - request_timeout
    environment: INSI_LIMITS_REQUEST_TIMEOUT
  limits.headersTimeout:
    type: duration, at least 1 ms
    default: '20000'
    spellings:
      - headersTimeout
      - headers_timeout
    environment: INSI_LIMITS_HEADERS_TIMEOUT
  limits.keepAliveTimeout:
    type: duration, at least 1000 ms
    default: '620000'
    spellings:
      - keepAliveTimeout
      - keep_alive_timeout
    environment: INSI_LIMITS_KEEP_ALIVE_TIMEOUT
  limits.answerTimeout:
    type: duration, at least 100 ms
    default: '60000'
    spellings:
      - answerTimeout
      - answer_timeout
    environment: INSI_LIMITS_ANSWER_TIMEOUT
  limits.connectionsMax:
    type: integer, at least 1 connections, at most 1000000 connections
    default: '15000'
    spellings:
      - connectionsMax
      - connections_max
    environment: INSI_LIMITS_CONNECTIONS_MAX
  limits.proposalTimeout:
    type: duration
    spellings:
      - proposalTimeout
      - proposal_timeout
    environment: INSI_LIMITS_PROPOSAL_TIMEOUT
  limits.readTimeout:
    type: duration, at least 10 ms
    default: 5s
    spellings:
      - readTimeout
      - read_timeout
    environment: INSI_LIMITS_READ_TIMEOUT
  limits.pendingProposalsMax:
    type: integer, at least 1 writes, at most 1000000 writes
    default: '30000'
    spellings:
      - pendingProposalsMax
      - pending_proposals_max
    environment: INSI_LIMITS_PENDING_PROPOSALS_MAX
  limits.drainTimeout:
    type: duration
    default: '5000'
    spellings:
      - drainTimeout
      - drain_timeout
    environment: INSI_LIMITS_DRAIN_TIMEOUT
  raft.heartbeat:
    type: duration, at least 5 ms, at most 60000 ms
    default: 50ms
    spellings:
      - heartbeat
    environment: INSI_RAFT_HEARTBEAT
  raft.electionTimeout:
    type: duration, at least 20 ms, at most 600000 ms
    default: 300ms
    spellings:
      - electionTimeout
      - election_timeout
    environment: INSI_RAFT_ELECTION_TIMEOUT
  raft.messageSizeMax:
    type: size, at least 1024 bytes, at most 4194304 bytes
    default: 1MiB
    spellings:
      - messageSizeMax
      - message_size_max
    environment: INSI_RAFT_MESSAGE_SIZE_MAX
  raft.inflightMessagesMax:
    type: integer, at least 1 messages, at most 10000 messages
    default: '32'
    spellings:
      - inflightMessagesMax
      - inflight_messages_max
    environment: INSI_RAFT_INFLIGHT_MESSAGES_MAX
  raft.inflightSizeMax:
    type: size, at least 1024 bytes
    default: 8MiB
    spellings:
      - inflightSizeMax
      - inflight_size_max
    environment: INSI_RAFT_INFLIGHT_SIZE_MAX
  raft.uncommittedSizeMax:
    type: size
    spellings:
      - uncommittedSizeMax
      - uncommitted_size_max
    environment: INSI_RAFT_UNCOMMITTED_SIZE_MAX
  raft.promotionLagEntriesMax:
    type: integer, at least 1 entries
    default: '1000'
    spellings:
      - promotionLagEntriesMax
      - promotion_lag_entries_max
    environment: INSI_RAFT_PROMOTION_LAG_ENTRIES_MAX
  raft.segmentSize:
    type: size, at least 65536 bytes, at most 1073741824 bytes
    default: 16MiB
    spellings:
      - segmentSize
      - segment_size
    environment: INSI_RAFT_SEGMENT_SIZE
  raft.logEntriesMax:
    type: integer, at least 100 entries
    default: '100000'
    spellings:
      - logEntriesMax
      - log_entries_max
    environment: INSI_RAFT_LOG_ENTRIES_MAX
  raft.logSizeMax:
    type: size, at least 65536 bytes
    default: 64MiB
    spellings:
      - logSizeMax
      - log_size_max
    environment: INSI_RAFT_LOG_SIZE_MAX
  raft.logRetainedEntries:
    type: integer, at least 0 entries
    default: '10000'
    spellings:
      - logRetainedEntries
      - log_retained_entries
    environment: INSI_RAFT_LOG_RETAINED_ENTRIES
  raft.snapshotChunkSize:
    type: size, at least 1024 bytes, at most 4194304 bytes
    default: 256KiB
    spellings:
      - snapshotChunkSize
      - snapshot_chunk_size
    environment: INSI_RAFT_SNAPSHOT_CHUNK_SIZE
  raft.peerQueueSizeMax:
    type: size
    spellings:
      - peerQueueSizeMax
      - peer_queue_size_max
    environment: INSI_RAFT_PEER_QUEUE_SIZE_MAX
  raft.retryMin:
    type: duration
    spellings:
      - retryMin
      - retry_min
    environment: INSI_RAFT_RETRY_MIN
  raft.retryMax:
    type: duration
    spellings:
      - retryMax
      - retry_max
    environment: INSI_RAFT_RETRY_MAX
cluster.yaml, each node:
  publicBinding:
    type: address
    spellings:
      - publicBinding
      - public_binding
    environment: INSI_PUBLIC_BINDING
  privateBinding:
    type: address
    spellings:
      - privateBinding
      - private_binding
    environment: INSI_PRIVATE_BINDING
  raftBinding:
    type: address
    spellings:
      - raftBinding
      - raft_binding
    environment: INSI_RAFT_BINDING
  opsBinding:
    type: address
    spellings:
      - opsBinding
      - ops_binding
    environment: INSI_OPS_BINDING
  redisBinding:
    type: address
    spellings:
      - redisBinding
      - redis_binding
    environment: INSI_REDIS_BINDING
  clientDomain:
    type: text
    spellings:
      - clientDomain
      - client_domain
    environment: INSI_CLIENT_DOMAIN
  raftAdvertise:
    type: address
    spellings:
      - raftAdvertise
      - raft_advertise
    environment: INSI_RAFT_ADVERTISE
  nodeSecret:
    type: text
    spellings:
      - nodeSecret
      - node_secret
    environment: INSI_NODE_SECRET
cluster.yaml, each entity:
  apiKey:
    type: text
  apiKeyFile:
    type: text
  id:
    type: text
  cacheDatabases:
    type: list
  flushProtection:
    type: boolean
  strictTokens:
    type: boolean
  keyOverlap:
    type: duration, at least 0 ms, at most 7776000000 ms
  limits.disk:
    type: size
  limits.memory:
    type: size
  limits.eventsPerDay:
    type: integer
  limits.subscribers:
    type: integer
  limits.apiKeys:
    type: integer
  limits.dataRequestsPerSecond:
    type: integer
  limits.eventRequestsPerSecond:
    type: integer
other environment variables:
  - INSI_INSTANCE_SECRET_FILE
  - INSI_PREVIOUS_INSTANCE_SECRET_FILE
  - INSI_DEFAULT_API_KEY_FILE
  - INSI_NODE_ID
  - INSI_ENDPOINTS_LIST
  - INSI_API_KEY
  - INSI_TOKEN_FILE
  - INSI_URL
  - INSI_PUBLIC_ADDRESS
  - INSI_PRIVATE_ADDRESS
  - INSI_INSTANCE_SECRET
  - NODE_EXTRA_CA_CERTS
  - INSI_SKIP_VERIFY
  - HTTP_PROXY
  - NO_COLOR

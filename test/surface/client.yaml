insi-client:
  new InsiClient:
    required arguments: '1'
    argument 1:
      endpoints, apiKey: as ClientOptions
      HttpClient: HttpClient
  connect:
    required arguments: '2'
    argument 1:
      string: string
      publicUrl: as EndpointOptions
      ReadonlyArray of:
        ReadonlyArray of: as Target
    argument 2: as ApiKey
    argument 3:
      timeoutMs?: number
      totalTimeoutMs?: number
      retry?:
        roundsMax?: number
        backoffMinMs?: number
        backoffMaxMs?: number
        retryAfterMaxMs?: number
      batching?: boolean
      followRedirects?: boolean
      consistency?:
        - linearizable
        - local
      onServerTiming?:
        required arguments: '1'
        argument 1: string
        returns: void
      transport?:
        exchange:
          required arguments: '1'
          argument 1:
            method: string
            url: URL
            headers: Readonly<Record<string, string>>
            body:
              string: string
              size, stream:
                size: number | null
                isRepeatable?: boolean
                stream:
                  required arguments: '0'
                  returns: AsyncIterable<Uint8Array<ArrayBufferLike>>
            timeoutMs: number
            extendsTimeout?: boolean
            signal: AbortSignal
            isStream?: boolean
          returns:
            Promise of:
              status: number
              headers: Readonly<Record<string, string | string[] | undefined>>
              text: string
              body?: AsyncIterable<Uint8Array<ArrayBufferLike>>
        close:
          required arguments: '0'
          returns: void
      clock?:
        nowMs:
          required arguments: '0'
          returns: number
        monotonicMs:
          required arguments: '0'
          returns: number
        after:
          required arguments: '2'
          argument 1: number
          argument 2:
            required arguments: '0'
            returns: void
          argument 3:
            unref?: boolean
          returns:
            cancel:
              required arguments: '0'
              returns: void
        every:
          required arguments: '2'
          argument 1: number
          argument 2:
            required arguments: '0'
            returns: void
          argument 3:
            unref?: boolean
          returns:
            cancel:
              required arguments: '0'
              returns: void
      random?:
        int:
          required arguments: '1'
          argument 1: number
          returns: number
    returns: InsiClient
  PingAnswer:
    entity: string
    leader: string
    badgeId: string
    status:
      - ok
    uptime: string
  Target:
    string: string
    publicUrl: as EndpointOptions
  bytesOf:
    required arguments: '1'
    argument 1: as EncodedValue
    returns: Uint8Array<ArrayBuffer>
  Value: string | Uint8Array<ArrayBufferLike>
  optionsFromEnvironment:
    required arguments: '1'
    argument 1: Readonly<Record<string, string | undefined>>
    returns: as ClientOptions
  tokenFile:
    required arguments: '1'
    argument 1: string
    returns:
      required arguments: '0'
      returns: Promise<string>
  CLIENT_ERRORS:
    UNREACHABLE: string
    TIMED_OUT: string
    CONNECTION_LOST: string
    UNEXPECTED_ANSWER: string
    REDIRECT_REFUSED: string
    INVALID_ARGUMENT: string
    NOT_TEXT: string
    NOT_JSON: string
    INEXACT_NUMBER: string
    CLIENT_CLOSED: string
    LOCK_LOST: string
  new ClientError:
    required arguments: '2'
    argument 1:
      - ADDRESS_NOT_PERMITTED
      - ALIAS_DELETE_BY_ALIAS
      - ALIAS_LIMIT_REACHED
      - ALIAS_NOT_FOUND
      - ALIAS_NOT_OWNED
      - ALIAS_OF_ALIAS
      - ALIAS_OF_ROOT
      - API_KEY_NOT_FOUND
      - AUTHENTICATION_FAILED
      - BACKUP_UNDER_WAY
      - BACKUP_UNUSABLE
      - BAD_REQUEST
      - BLOB_CHANGED
      - BLOB_EXISTS
      - BLOB_JUST_DELETED
      - BLOB_UNAVAILABLE
      - BODY_TOO_LARGE
      - CACHE_FULL
      - CAS_KEY_MISSING
      - CAS_MISMATCH
      - CHANGE_PENDING
      - CHOSEN_KEY_IN_USE
      - CLIENT_CLOSED
      - COMMAND_FAILED
      - COMMAND_UNKNOWN
      - CONFIG_INVALID
      - CONNECTION_LOST
      - DATABASE_NOT_EMPTY
      - DATA_DIRECTORY_LOCKED
      - DISK_FULL
      - DISK_LIMIT_EXCEEDED
      - ENTITY_AMBIGUOUS
      - ENTITY_EXISTS
      - ENTITY_NOT_DECLARED
      - ENTITY_NOT_FOUND
      - ENTITY_RESTORED
      - EVENTS_LIMIT_EXCEEDED
      - EXPIRED_DATA_LEFT
      - FLUSH_PROTECTED
      - GENERATION_CHANGED
      - HEADERS_TOO_LARGE
      - IDEMPOTENCY_KEY_EXPIRED
      - IDEMPOTENCY_KEY_REUSED
      - IDEMPOTENCY_KEY_TOO_NEW
      - IDEMPOTENCY_KEY_UNSUPPORTED
      - IDENTITY_CHANGED
      - IDENTITY_CORRUPT
      - IDENTITY_MISMATCH
      - INEXACT_NUMBER
      - INTEGER_OVERFLOW
      - INTERNAL
      - INVALID_ARGUMENT
      - INVALID_CHECKSUM
      - INVALID_CHOSEN_KEY
      - INVALID_FIELD
      - INVALID_IDEMPOTENCY_KEY
      - INVALID_INCREMENT
      - INVALID_JSON
      - INVALID_KEY
      - INVALID_LIMITS
      - INVALID_NAME
      - INVALID_PARAMETER
      - INVALID_TARGET_KEY
      - INVALID_TOPIC
      - INVALID_UPLOAD
      - INVALID_VALUE
      - JOIN_FAILED
      - KEY_EXISTS
      - KEY_IS_ALIAS
      - KEY_LIMIT_REACHED
      - KEY_NAME_TAKEN
      - KEY_NOT_FOUND
      - KEY_TOO_LARGE
      - LISTEN_FAILED
      - LOCK_LOST
      - LOG_CONFLICT
      - LOG_CORRUPT
      - MEMBER_EXISTS
      - MEMBER_LEADS
      - MEMBER_NOT_READY
      - MEMBER_UNKNOWN
      - MEMORY_LIMIT_EXCEEDED
      - METHOD_NOT_ALLOWED
      - MISSING_FIELD
      - NODE_QUARANTINED
      - NODE_STOPPING
      - NOT_AN_INTEGER
      - NOT_JSON
      - NOT_TEXT
      - NO_LEADER
      - ORIGIN_NOT_ALLOWED
      - OUTCOME_UNKNOWN
      - OVERLOADED
      - PEER_PROTOCOL
      - PERMISSION_DENIED
      - QUORUM_AT_RISK
      - RANGE_NOT_SATISFIABLE
      - RATE_LIMITED
      - READ_TIMEOUT
      - RECORD_CORRUPT
      - REDIRECT_REFUSED
      - REQUEST_TIMEOUT
      - RESTORE_FAILED
      - RESTORE_REFUSED
      - RESTORE_UNDER_WAY
      - RESTORE_UNFINISHED
      - REVISION_MISMATCH
      - ROOT_REQUIRED
      - ROUTE_NOT_FOUND
      - SNAPSHOT_CORRUPT
      - STATE_CORRUPT
      - STORAGE_CLOSED
      - STORAGE_FAILED
      - SUBSCRIBER_LIMIT_EXCEEDED
      - TIMED_OUT
      - TLS_FILES_UNREADABLE
      - TOO_MANY_CONNECTIONS
      - TOO_MUCH_STORED_DATA
      - TRANSFER_FAILED
      - UNEXPECTED_ANSWER
      - UNREACHABLE
      - UNSUPPORTED_MEDIA_TYPE
      - UPGRADE_PENDING
      - UPGRADE_REQUIRED
      - UPLOAD_CONFLICT
      - UPLOAD_EXPIRED
      - UPLOAD_INCOMPLETE
      - VALUE_LOST
      - VALUE_TOO_LARGE
      - WATCH_TOO_OLD
      - WRONG_TYPE
      - REPLY_NOT_REMEMBERED
    argument 2: string
    argument 3: as ErrorFacts
    argument 4: unknown
  ClientErrorCode:
    - CLIENT_CLOSED
    - CONNECTION_LOST
    - INEXACT_NUMBER
    - INVALID_ARGUMENT
    - LOCK_LOST
    - NOT_JSON
    - NOT_TEXT
    - REDIRECT_REFUSED
    - TIMED_OUT
    - UNEXPECTED_ANSWER
    - UNREACHABLE
  new InsiError:
    required arguments: '2'
    argument 1: string
    argument 2: string
    argument 3:
      details?: Readonly<Record<string, string | number>>
      cause?: unknown
  ErrorCode:
    - ADDRESS_NOT_PERMITTED
    - ALIAS_DELETE_BY_ALIAS
    - ALIAS_LIMIT_REACHED
    - ALIAS_NOT_FOUND
    - ALIAS_NOT_OWNED
    - ALIAS_OF_ALIAS
    - ALIAS_OF_ROOT
    - API_KEY_NOT_FOUND
    - AUTHENTICATION_FAILED
    - BACKUP_UNDER_WAY
    - BACKUP_UNUSABLE
    - BAD_REQUEST
    - BLOB_CHANGED
    - BLOB_EXISTS
    - BLOB_JUST_DELETED
    - BLOB_UNAVAILABLE
    - BODY_TOO_LARGE
    - CACHE_FULL
    - CAS_KEY_MISSING
    - CAS_MISMATCH
    - CHANGE_PENDING
    - CHOSEN_KEY_IN_USE
    - COMMAND_FAILED
    - COMMAND_UNKNOWN
    - CONFIG_INVALID
    - DATABASE_NOT_EMPTY
    - DATA_DIRECTORY_LOCKED
    - DISK_FULL
    - DISK_LIMIT_EXCEEDED
    - ENTITY_AMBIGUOUS
    - ENTITY_EXISTS
    - ENTITY_NOT_DECLARED
    - ENTITY_NOT_FOUND
    - ENTITY_RESTORED
    - EVENTS_LIMIT_EXCEEDED
    - EXPIRED_DATA_LEFT
    - FLUSH_PROTECTED
    - GENERATION_CHANGED
    - HEADERS_TOO_LARGE
    - IDEMPOTENCY_KEY_EXPIRED
    - IDEMPOTENCY_KEY_REUSED
    - IDEMPOTENCY_KEY_TOO_NEW
    - IDEMPOTENCY_KEY_UNSUPPORTED
    - IDENTITY_CHANGED
    - IDENTITY_CORRUPT
    - IDENTITY_MISMATCH
    - INTEGER_OVERFLOW
    - INTERNAL
    - INVALID_CHECKSUM
    - INVALID_CHOSEN_KEY
    - INVALID_FIELD
    - INVALID_IDEMPOTENCY_KEY
    - INVALID_INCREMENT
    - INVALID_JSON
    - INVALID_KEY
    - INVALID_LIMITS
    - INVALID_NAME
    - INVALID_PARAMETER
    - INVALID_TARGET_KEY
    - INVALID_TOPIC
    - INVALID_UPLOAD
    - INVALID_VALUE
    - JOIN_FAILED
    - KEY_EXISTS
    - KEY_IS_ALIAS
    - KEY_LIMIT_REACHED
    - KEY_NAME_TAKEN
    - KEY_NOT_FOUND
    - KEY_TOO_LARGE
    - LISTEN_FAILED
    - LOG_CONFLICT
    - LOG_CORRUPT
    - MEMBER_EXISTS
    - MEMBER_LEADS
    - MEMBER_NOT_READY
    - MEMBER_UNKNOWN
    - MEMORY_LIMIT_EXCEEDED
    - METHOD_NOT_ALLOWED
    - MISSING_FIELD
    - NODE_QUARANTINED
    - NODE_STOPPING
    - NOT_AN_INTEGER
    - NO_LEADER
    - ORIGIN_NOT_ALLOWED
    - OUTCOME_UNKNOWN
    - OVERLOADED
    - PEER_PROTOCOL
    - PERMISSION_DENIED
    - QUORUM_AT_RISK
    - RANGE_NOT_SATISFIABLE
    - RATE_LIMITED
    - READ_TIMEOUT
    - RECORD_CORRUPT
    - REQUEST_TIMEOUT
    - RESTORE_FAILED
    - RESTORE_REFUSED
    - RESTORE_UNDER_WAY
    - RESTORE_UNFINISHED
    - REVISION_MISMATCH
    - ROOT_REQUIRED
    - ROUTE_NOT_FOUND
    - SNAPSHOT_CORRUPT
    - STATE_CORRUPT
    - STORAGE_CLOSED
    - STORAGE_FAILED
    - SUBSCRIBER_LIMIT_EXCEEDED
    - TLS_FILES_UNREADABLE
    - TOO_MANY_CONNECTIONS
    - TOO_MUCH_STORED_DATA
    - TRANSFER_FAILED
    - UNSUPPORTED_MEDIA_TYPE
    - UPGRADE_PENDING
    - UPGRADE_REQUIRED
    - UPLOAD_CONFLICT
    - UPLOAD_EXPIRED
    - UPLOAD_INCOMPLETE
    - VALUE_LOST
    - VALUE_TOO_LARGE
    - WATCH_TOO_OLD
    - WRONG_TYPE
    - REPLY_NOT_REMEMBERED
  ApiKey:
    string: string
    function:
      required arguments: '0'
      returns: string | Promise<string>
  ConnectedClient:
    node: string
    id: number
    protocol:
      - http
      - redis
      - websocket
    address: string
    name: string
    library: string
    db: number | null
    ageSeconds: number
    idleSeconds: number
    lastCommand: string
    state:
      - blocked
      - monitoring
      - ready
      - subscribed
      - transaction
      - watching
    account?: string
  HotKey:
    key: string
    space:
      - cache
      - value
    db: number
    readsPerSecond: number
    writesPerSecond: number
    keyEncoding?:
      - base64
  LongCollection:
    key: string
    space:
      - cache
      - value
    db: number
    type:
      - list
      - stream
      - zset
    members: number
    growthPerMinute: number | null
    isGrowing: boolean
    isConsumed: boolean
    groups:
      ReadonlyArray of:
        name: string
        lag: number
        pending: number
        consumers: number
    groupCount: number
    keyEncoding?:
      - base64
  SlowCommand:
    node: string
    timeMs: number
    durationMs: number
    runningMs: number
    command: string
    key: string | null
    space:
      - 'null'
      - cache
      - value
    db: number | null
    script: string | null
    scriptName: string | null
    address: string
    clientName: string
    keyEncoding?:
      - base64
  SlowGroup:
    count: number
    totalRunningMs: number
    longestRunningMs: number
    longestWaitingMs: number
    example: as SlowCommand
  KeysPage:
    offset?: number
    limit?: number
    signal?: AbortSignal
    timeoutMs?: number
    waitForReady?: boolean
    consistency?:
      - linearizable
      - local
    after?: string | null
  KeyScope:
    db?: number | null
    keyEncoding?:
      - 'null'
      - base64
      - escaped
  FileContent:
    string: string
    ArrayBuffer: ArrayBuffer
    AsyncIterable<Uint8Array<ArrayBufferLike>>: AsyncIterable<Uint8Array<ArrayBufferLike>>
    Blob: Blob
    size, slice, stream: as FileBody
    ReadableStream<Uint8Array<ArrayBufferLike>>: ReadableStream<Uint8Array<ArrayBufferLike>>
    size, stream:
      size: number | null
      isRepeatable?: boolean
      stream:
        required arguments: '0'
        returns: AsyncIterable<Uint8Array<ArrayBufferLike>>
    Uint8Array<ArrayBuffer>: Uint8Array<ArrayBuffer>
  RedisCommand: readonly (string | number | bigint | Uint8Array<ArrayBufferLike>)[]
  RedisReply: string | number | RedisReply[] | Uint8Array<ArrayBufferLike> | null
  Comparison:
    greater:
      op:
        - greater
      db?: number | null
      key: string
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
      value: string | number | bigint
    less:
      op:
        - less
      db?: number | null
      key: string
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
      value: string | number | bigint
    exists:
      op:
        - exists
      key: string
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    missing:
      op:
        - missing
      key: string
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    revision:
      op:
        - revision
      key: string
      revision: number
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    value:
      op:
        - value
      key: string
      value: string
      db?: number | null
      encoding?:
        - 'null'
        - base64
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
  Operation:
    bump:
      op:
        - bump
      db?: number | null
      key: string
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      min?: number | null
      space?:
        - 'null'
        - cache
        - value
      ttlMs?: number | null
      value: string | number | bigint
    cas:
      op:
        - cas
      key: string
      newValue: string
      db?: number | null
      encoding?:
        - 'null'
        - base64
      keepTtl?: boolean | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      oldValue?: string | null
      revision?: number | null
      space?:
        - 'null'
        - cache
        - value
      ttlMs?: number | null
    delete:
      op:
        - delete
      key: string
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    expire:
      op:
        - expire
      key: string
      ttlMs: number | null
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    get:
      op:
        - get
      key: string
      db?: number | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
    publish:
      op:
        - publish
      data?: unknown
      topic?: string | null
      topicEncoding?:
        - 'null'
        - base64
    set:
      op:
        - set
      key: string
      value: string
      db?: number | null
      encoding?:
        - 'null'
        - base64
      keepTtl?: boolean | null
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
      ttlMs?: number | null
    setnx:
      op:
        - setnx
      key: string
      value: string
      db?: number | null
      encoding?:
        - 'null'
        - base64
      keyEncoding?:
        - 'null'
        - base64
        - escaped
      space?:
        - 'null'
        - cache
        - value
      ttlMs?: number | null
  OperationResult:
    ok: boolean
    revision?: number
    data?: string
    encoding?:
      - base64
    eventId?: number
    errorType?: string
    message?: string
    hint?: string
    current?: number
    limit?: number
  TxnOutcome:
    succeeded: boolean
    revision: number
    results:
      ReadonlyArray of: as OperationResult
  CasChange:
    oldValue, newValue:
      oldValue: Value
      newValue: Value
    revision, newValue:
      revision: number
      newValue: Value
  EntriesPage:
    entries:
      ReadonlyArray of: as StoredEntry
    next: string | null
    asOf: number
  StoredEntry:
    revision: number
    expiresAt: string | null
    key: string
    value: string
    encoding?:
      - base64
    type?:
      - hash
      - list
      - set
      - stream
      - string
      - zset
    sizeBytes?: number
    members?: number
    fields?:
      ReadonlyArray of:
        name: string
        value: string
  FileChange:
    key: string
    size: number | null
    type?: string
    uploadedAt?: string
  KeyChange:
    key: string
    value: string | null
    expiresAt: string | null
    keyEncoding?:
      - base64
    encoding?:
      - base64
    type?:
      - hash
      - list
      - set
      - stream
      - string
      - zset
    sizeBytes?: number
  WatchFrame:
    revision: number
    changes:
      ReadonlyArray of: as KeyChange
    gap?:
      missedAfter: number
      missedThrough: number
  Latency:
    requests: number
    p50:
      'null': 'null'
      durationMs, ownMs, clusterMs:
        durationMs: number
        ownMs: number
        clusterMs: number
    p99:
      'null': 'null'
      durationMs, ownMs, clusterMs:
        durationMs: number
        ownMs: number
        clusterMs: number
  Refusal:
    reason:
      - capacity
      - disk
      - events
      - flush
      - keys
      - memory
      - permission
      - protocol
      - rate
      - size
      - subscribers
      - time
    cause: string
    limit: string | null
    count: number
    lastAt: string
    lastRequest: string
    hint: string
  TenantReport:
    rates:
      dataRequestsPerSecond: number
      eventRequestsPerSecond: number
      key:
        'null': 'null'
        requestsPerSecond, limit:
          requestsPerSecond: number
          limit: number
    latency: as Latency
    slow:
      ReadonlyArray of: as SlowGroup
    refusals:
      ReadonlyArray of: as Refusal
    since: string
    partialNodes:
      ReadonlyArray of:
        node: string
        since: string
    silentNodes: readonly string[]
  Limits:
    diskBytes: number | null
    memoryBytes: number | null
    eventsPerDay: number | null
    subscribers: number | null
    apiKeys: number | null
    dataRequestsPerSecond: number | null
    eventRequestsPerSecond: number | null
  UsageAndLimits:
    usage:
      diskBytes: number
      memoryBytes: number
      events: number
      subscribers: number
      apiKeys?: number
    limits: as Limits
  CreatedEntity:
    name: string
    key: string
    sameName?: number
  EnsuredEntity:
    name: string
    key: string
    id: string
    outcome:
      - created
      - unchanged
      - updated
    warning?: string
  EntityDeclaration:
    accountNamespaces?: readonly string[] | null
    apiKey?: string | null
    cacheDatabases?: readonly number[] | null
    flushProtection?: boolean | null
    id?: string | null
    keyOverlapMs?: number | null
    knownKey?: string | null
    limits?:
      'null': 'null'
      '':
        diskBytes?: number | null
        memoryBytes?: number | null
        eventsPerDay?: number | null
        subscribers?: number | null
        apiKeys?: number | null
        dataRequestsPerSecond?: number | null
        eventRequestsPerSecond?: number | null
    movedFrom?: string | null
    owner?: string | null
    revoked?: boolean | null
    serviceAccounts?:
      'null': 'null'
      ReadonlyArray of:
        ReadonlyArray of:
          namespace: string
          name: string
          permissions:
            ReadonlyArray of:
              - publish
              - read
              - subscribe
              - write
    strictTokens?: boolean | null
    unlisted?: boolean | null
  KeyInfo:
    permissions: readonly string[] | null
    spaces: readonly string[] | null
    keyPrefixes: readonly string[] | null
    topics: readonly string[] | null
    id: string
    kind:
      - alias
      - entity
      - key
    name: string
    requestsPerSecond: number | null
    createdAt: string
    expiresAt: string | null
    lastUsedAt: string | null
    allow?:
      ReadonlyArray of:
        permissions:
          ReadonlyArray of: as Permission
        spaces?:
          'null': 'null'
          ReadonlyArray of:
            ReadonlyArray of: as Space
        keyPrefixes?: readonly string[] | null
        topics?: readonly string[] | null
        maxUploadBytes?: number | null
        uploadTypes?: readonly string[] | null
        maxValueBytes?: number | null
  KeyOptions:
    permissions:
      keyPrefixes?: readonly string[] | null
      maxUploadBytes?: number | null
      maxValueBytes?: number | null
      requestsPerSecond?: number | null
      spaces?:
        'null': 'null'
        ReadonlyArray of:
          ReadonlyArray of: as Space
      topics?: readonly string[] | null
      ttlMs?: number | null
      uploadTypes?: readonly string[] | null
      permissions:
        ReadonlyArray of: as Permission
    keyPrefixes:
      keyPrefixes?: readonly string[] | null
      maxUploadBytes?: number | null
      maxValueBytes?: number | null
      requestsPerSecond?: number | null
      spaces?:
        'null': 'null'
        ReadonlyArray of:
          ReadonlyArray of: as Space
      topics?: readonly string[] | null
      ttlMs?: number | null
      uploadTypes?: readonly string[] | null
      keyPrefixes: readonly string[]
    topics:
      keyPrefixes?: readonly string[] | null
      maxUploadBytes?: number | null
      maxValueBytes?: number | null
      requestsPerSecond?: number | null
      spaces?:
        'null': 'null'
        ReadonlyArray of:
          ReadonlyArray of: as Space
      topics?: readonly string[] | null
      ttlMs?: number | null
      uploadTypes?: readonly string[] | null
      topics: readonly string[]
  KeyRules:
    requestsPerSecond?: number | null
    ttlMs?: number | null
    allow:
      ReadonlyArray of:
        spaces?:
          'null': 'null'
          ReadonlyArray of:
            ReadonlyArray of: as Space
        keyPrefixes?: readonly string[] | null
        topics?: readonly string[] | null
        maxUploadBytes?: number | null
        uploadTypes?: readonly string[] | null
        maxValueBytes?: number | null
        permissions?:
          ReadonlyArray of: as Permission
  TokenRules:
    ttlMs?: number | null
    allKeys?: boolean
    allow:
      ReadonlyArray of:
        spaces?:
          'null': 'null'
          ReadonlyArray of:
            ReadonlyArray of: as Space
        keyPrefixes?: readonly string[] | null
        topics?: readonly string[] | null
        maxUploadBytes?: number | null
        uploadTypes?: readonly string[] | null
        maxValueBytes?: number | null
        permissions?:
          ReadonlyArray of: as Permission
        permissions:
          ReadonlyArray of: as Permission
        keys?: readonly string[]
        topicNames?: readonly string[]
        db?: number
  NewKey:
    id: string
    key: string
  TokenOptions:
    keyPrefixes?: readonly string[] | null
    maxUploadBytes?: number | null
    maxValueBytes?: number | null
    spaces?:
      'null': 'null'
      ReadonlyArray of:
        ReadonlyArray of: as Space
    topics?: readonly string[] | null
    ttlMs?: number | null
    uploadTypes?: readonly string[] | null
    permissions:
      ReadonlyArray of: as Permission
    keys?: readonly string[]
    topicNames?: readonly string[]
    db?: number
    allKeys?: boolean
  Permission:
    - append
    - manage
    - publish
    - read
    - subscribe
    - write
  Space:
    - blob
    - cache
    - value
  InsiClient:
    values: Values
    cache: KeyValueStore
    blobs: Blobs
    transactions: Transactions
    events: Events
    activity: Activity
    aliases: Aliases
    limits: LimitsClient
    settings: SettingsClient
    keys: Keys
    entities: Entities
    ping:
      required arguments: '0'
      argument 1: as CallOptions
      returns:
        Promise of: as PingAnswer
    lock:
      required arguments: '1'
      argument 1: string
      argument 2: as LockOptions
      returns: Promise<Lock>
    redis:
      required arguments: '1'
      argument 1: RedisCommand
      argument 2: as RedisOptions
      returns: Promise<RedisReply>
    live:
      required arguments: '1'
      argument 1: RedisCommand
      argument 2: as LiveOptions
      returns: 'AsyncGenerator<[Rest] extends [never] ? Result : Named, void, any>'
    export:
      required arguments: '0'
      argument 1: as ExportOptions
      returns: AsyncGenerator<Uint8Array<ArrayBufferLike>, void, any>
    refreshToken:
      required arguments: '0'
      argument 1:
        signal?: AbortSignal
      returns: Promise<void>
    withKey:
      required arguments: '1'
      argument 1: string
      returns: InsiClient
    close:
      required arguments: '0'
      returns: void
  HttpClient:
    withKey:
      required arguments: '1'
      argument 1: string
      returns: HttpClient
    apiKey: as ApiKey
    clock:
      nowMs:
        required arguments: '0'
        returns: number
      monotonicMs:
        required arguments: '0'
        returns: number
      after:
        required arguments: '2'
        argument 1: number
        argument 2:
          required arguments: '0'
          returns: void
        argument 3:
          unref?: boolean
        returns:
          cancel:
            required arguments: '0'
            returns: void
      every:
        required arguments: '2'
        argument 1: number
        argument 2:
          required arguments: '0'
          returns: void
        argument 3:
          unref?: boolean
        returns:
          cancel:
            required arguments: '0'
            returns: void
    ask:
      required arguments: '2'
      argument 1: Of
      argument 2: {}
      argument 3:
        content?:
          string: string
          size, stream:
            size: number | null
            isRepeatable?: boolean
            stream:
              required arguments: '0'
              returns: AsyncIterable<Uint8Array<ArrayBufferLike>>
        contentType?: string
        body?: string
        extendsTimeout?: boolean
        signal?: AbortSignal
        timeoutMs?: number
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
      argument 4:
        required arguments: '1'
        argument 1: OutputOf<Of>
        returns: boolean
      returns: Promise<OutputOf<Of>>
    open:
      required arguments: '2'
      argument 1: Of
      argument 2: {}
      argument 3:
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
        signal?: AbortSignal
        timeoutMs?: number
        accept?: string
      returns:
        Promise of:
          headers: Readonly<Record<string, string | string[] | undefined>>
    linkTo:
      required arguments: '3'
      argument 1: Of
      argument 2: {}
      argument 3: string
      returns: string
    token:
      required arguments: '0'
      argument 1: string
      returns: Promise<string>
    pauseMs:
      required arguments: '2'
      argument 1: number
      argument 2: number
      returns: number
    close:
      required arguments: '0'
      returns: void
  EncodedValue:
    value: string
    encoding?:
      - base64
  ClientError:
    code: string
    facts: as ErrorFacts
    message: string
    stack?: string
    cause?: unknown
    name:
      - InsiError
    details: Readonly<Record<string, string | number>>
  ErrorFacts:
    status?: number
    method?: string
    url?: string
    hint?: string
    requestId?: string
    isApiAnswer?: boolean
    retryAfterMs?: number
    rateLimit?:
      limit: number
      burst: number
    quota?:
      current: number
      limit: number
  InsiError:
    name:
      - InsiError
    code: string
    details: Readonly<Record<string, string | number>>
    message: string
    stack?: string
    cause?: unknown
  CallOptions:
    signal?: AbortSignal
    timeoutMs?: number
  ClientOptions:
    endpoints:
      ReadonlyArray of: as EndpointOptions
    apiKey: as ApiKey
    timeoutMs?: number
    totalTimeoutMs?: number
    retry?:
      roundsMax?: number
      backoffMinMs?: number
      backoffMaxMs?: number
      retryAfterMaxMs?: number
    batching?: boolean
    followRedirects?: boolean
    consistency?:
      - linearizable
      - local
    onServerTiming?:
      required arguments: '1'
      argument 1: string
      returns: void
    transport?:
      exchange:
        required arguments: '1'
        argument 1:
          method: string
          url: URL
          headers: Readonly<Record<string, string>>
          body:
            string: string
            size, stream:
              size: number | null
              isRepeatable?: boolean
              stream:
                required arguments: '0'
                returns: AsyncIterable<Uint8Array<ArrayBufferLike>>
          timeoutMs: number
          extendsTimeout?: boolean
          signal: AbortSignal
          isStream?: boolean
        returns:
          Promise of:
            status: number
            headers: Readonly<Record<string, string | string[] | undefined>>
            text: string
            body?: AsyncIterable<Uint8Array<ArrayBufferLike>>
      close:
        required arguments: '0'
        returns: void
    clock?:
      nowMs:
        required arguments: '0'
        returns: number
      monotonicMs:
        required arguments: '0'
        returns: number
      after:
        required arguments: '2'
        argument 1: number
        argument 2:
          required arguments: '0'
          returns: void
        argument 3:
          unref?: boolean
        returns:
          cancel:
            required arguments: '0'
            returns: void
      every:
        required arguments: '2'
        argument 1: number
        argument 2:
          required arguments: '0'
          returns: void
        argument 3:
          unref?: boolean
        returns:
          cancel:
            required arguments: '0'
            returns: void
    random?:
      int:
        required arguments: '1'
        argument 1: number
        returns: number
  EndpointOptions:
    publicUrl: string
    privateUrl?: string
  PageOptions:
    offset?: number
    limit?: number
    signal?: AbortSignal
    timeoutMs?: number
    waitForReady?: boolean
    consistency?:
      - linearizable
      - local
  ReadOptions:
    waitForReady?: boolean
    consistency?:
      - linearizable
      - local
    signal?: AbortSignal
    timeoutMs?: number
  RetryPolicy:
    roundsMax: number
    backoffMinMs: number
    backoffMaxMs: number
    retryAfterMaxMs: number
  Activity:
    collections:
      required arguments: '0'
      argument 1: as ActivityOptions
      returns:
        Promise of:
          collections:
            ReadonlyArray of: as LongCollection
    clients:
      required arguments: '0'
      argument 1: as ActivityOptions
      returns:
        Promise of:
          clients:
            ReadonlyArray of: as ConnectedClient
          count: number
          silentNodes: readonly string[]
    slow:
      required arguments: '0'
      argument 1: as ActivityOptions
      returns:
        Promise of:
          commands:
            ReadonlyArray of: as SlowCommand
          groups:
            ReadonlyArray of: as SlowGroup
          silentNodes: readonly string[]
    hotKeys:
      required arguments: '0'
      argument 1: as ActivityOptions
      returns:
        Promise of:
          keys:
            ReadonlyArray of: as HotKey
          windowSeconds: number
          silentNodes: readonly string[]
  ActivityOptions:
    limit?: number
    signal?: AbortSignal
    timeoutMs?: number
  ExportOptions:
    prefixes?: readonly string[]
    keys?: readonly string[]
    spaces?:
      ReadonlyArray of: as Space
    db?: number
    keyEncoding?:
      - base64
      - escaped
    signal?: AbortSignal
    timeoutMs?: number
  KeyValueStore:
    in:
      required arguments: '1'
      argument 1: as KeyScope
      returns: KeyValueStore
    databases:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<readonly number[]>
    get:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<string | undefined>
    getMany:
      required arguments: '1'
      argument 1: readonly string[]
      argument 2: as ReadOptions
      returns: Promise<(string | undefined)[]>
    getBytes:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<Uint8Array<ArrayBufferLike> | undefined>
    getEntry:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns:
        Promise of: as StoredValue
    set:
      required arguments: '2'
      argument 1: string
      argument 2: Value
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    setnx:
      required arguments: '2'
      argument 1: string
      argument 2: Value
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
      returns: Promise<number>
    cas:
      required arguments: '2'
      argument 1: string
      argument 2: as CasChange
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    getdel:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<string | undefined>
    getdelBytes:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<Uint8Array<ArrayBufferLike> | undefined>
    expire:
      required arguments: '2'
      argument 1: string
      argument 2: number | null
      argument 3: as CallOptions
      returns: Promise<number>
    delete:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        revision?: number
      returns: Promise<number>
    deleteRange:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        all?: boolean
      returns:
        Promise of:
          removed: number
          done: boolean
          revision: number
    count:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<number>
    groups:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: 'AsyncGenerator<readonly ObjectOf<{ readonly group: Shape<string>; readonly keys: Shape<number>; readonly bytes: Shape<number>; }>[], void, any>'
    entries:
      required arguments: '1'
      argument 1: string
      argument 2:
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
        signal?: AbortSignal
        timeoutMs?: number
        after?: string | null
        limit?: number
        reverse?: boolean
        previewBytes?: number
        previewFields?: number
      returns:
        Promise of: as EntriesPage
    watch:
      required arguments: '1'
      argument 1: string | readonly string[]
      argument 2: as SubscribeOptions
      returns: Promise<Watch>
    live:
      required arguments: '1'
      argument 1: string
      argument 2: as ResumingOptions
      returns: AsyncGenerator<LiveView, void, any>
    keys:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: AsyncGenerator<string, void, any>
    iterate:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: Promise<readonly string[]>
    pages:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: AsyncGenerator<readonly string[], void, any>
    json: JsonStore
  JsonEntry:
    key: string
    keyEncoding?:
      - base64
    value: Of
    type?:
      - hash
      - list
      - set
      - stream
      - zset
    revision: number
    expiresAt: string | null
  JsonStore:
    get:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<Of | undefined>
    getEntry:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<JsonEntry<Of> | undefined>
    set:
      required arguments: '2'
      argument 1: string
      argument 2: unknown
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    cas:
      required arguments: '3'
      argument 1: string
      argument 2: number
      argument 3: unknown
      argument 4:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    update:
      required arguments: '2'
      argument 1: string
      argument 2:
        required arguments: '1'
        argument 1: Of
        returns: Of | Promise<Of>
      argument 3: as UpdateOptions
      returns: Promise<Of>
    entries:
      required arguments: '1'
      argument 1: string
      argument 2:
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
        signal?: AbortSignal
        timeoutMs?: number
        after?: string | null
        limit?: number
        reverse?: boolean
        previewBytes?: number
        previewFields?: number
      returns: AsyncGenerator<JsonEntry<Of>, void, any>
    live:
      required arguments: '1'
      argument 1: string
      argument 2: as ResumingOptions
      returns: AsyncGenerator<JsonView<Of>, void, any>
  JsonView:
    entries: ReadonlyMap<string, JsonEntry<Of>>
  UpdateOptions:
    ttlMs?: number
    signal?: AbortSignal
    timeoutMs?: number
  Blobs:
    get:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<StoredFile | undefined>
    url:
      required arguments: '1'
      argument 1: string
      argument 2:
        expiresIn?: number
        download?: boolean
        filename?: string
      returns: Promise<string>
    set:
      required arguments: '2'
      argument 1: string
      argument 2: as FileContent
      argument 3: as UploadOptions
      returns: Promise<number>
    move:
      required arguments: '2'
      argument 1: string
      argument 2: string
      argument 3:
        overwrite?: boolean
        signal?: AbortSignal
        timeoutMs?: number
      returns: Promise<number>
    copy:
      required arguments: '2'
      argument 1: string
      argument 2: string
      argument 3:
        contentType?: string
        signal?: AbortSignal
        timeoutMs?: number
        contentDisposition?: string
        cacheControl?: string
        contentLanguage?: string
        overwrite?: boolean
      returns: Promise<number>
    delete:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<number>
    deleteRange:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        all?: boolean
      returns:
        Promise of:
          removed: number
          done: boolean
          revision: number
    keys:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: Promise<readonly string[]>
    entries:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
        limit?: number
        after?: string | null
      returns:
        Promise of:
          blobs:
            ReadonlyArray of:
              key: string
              size: number
              type: string
              uploadedAt: string
          next: string | null
    watch:
      required arguments: '1'
      argument 1: string | readonly string[]
      argument 2: as SubscribeOptions
      returns: Promise<FileWatch>
    groups:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: 'AsyncGenerator<readonly ObjectOf<{ readonly group: Shape<string>; readonly keys: Shape<number>; readonly bytes: Shape<number>; }>[], void, any>'
  UploadOptions:
    overwrite?: boolean
    contentType?: string
    size?: number
    upload?: string
    onProgress?:
      required arguments: '1'
      argument 1: number
      returns: void
    signal?: AbortSignal
    timeoutMs?: number
    contentDisposition?: string
    cacheControl?: string
    contentLanguage?: string
  StoredFile:
    type: string
    size: number
    headers: Readonly<Record<string, string | string[] | undefined>>
    stream: ReadableStream<Uint8Array<ArrayBuffer>>
    blob:
      required arguments: '0'
      returns: Promise<Blob>
    text:
      required arguments: '0'
      returns: Promise<string>
    json:
      required arguments: '0'
      returns: Promise<Of>
  FileBody:
    size: number
    slice:
      required arguments: '1'
      argument 1: number
      argument 2: number
      returns: FileBody
    isRepeatable?: boolean
    stream:
      required arguments: '0'
      returns: AsyncIterable<Uint8Array<ArrayBufferLike>>
  RedisOptions:
    db?: number
    atomic?: boolean
    idempotent?: boolean
    as?:
      - bytes
    signal?: AbortSignal
    timeoutMs?: number
  Values:
    in:
      required arguments: '1'
      argument 1: as KeyScope
      returns: Values
    bump:
      required arguments: '1'
      argument 1: string
      argument 2: string | number
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        floor?: number | bigint | null
        ttlMs?: number
      returns: Promise<number>
    databases:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<readonly number[]>
    get:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<string | undefined>
    getMany:
      required arguments: '1'
      argument 1: readonly string[]
      argument 2: as ReadOptions
      returns: Promise<(string | undefined)[]>
    getBytes:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<Uint8Array<ArrayBufferLike> | undefined>
    getEntry:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns:
        Promise of: as StoredValue
    set:
      required arguments: '2'
      argument 1: string
      argument 2: Value
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    setnx:
      required arguments: '2'
      argument 1: string
      argument 2: Value
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
      returns: Promise<number>
    cas:
      required arguments: '2'
      argument 1: string
      argument 2: as CasChange
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ttlMs?: number
        keepTtl?: boolean
      returns: Promise<number>
    getdel:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<string | undefined>
    getdelBytes:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<Uint8Array<ArrayBufferLike> | undefined>
    expire:
      required arguments: '2'
      argument 1: string
      argument 2: number | null
      argument 3: as CallOptions
      returns: Promise<number>
    delete:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        revision?: number
      returns: Promise<number>
    deleteRange:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        all?: boolean
      returns:
        Promise of:
          removed: number
          done: boolean
          revision: number
    count:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: Promise<number>
    groups:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns: 'AsyncGenerator<readonly ObjectOf<{ readonly group: Shape<string>; readonly keys: Shape<number>; readonly bytes: Shape<number>; }>[], void, any>'
    entries:
      required arguments: '1'
      argument 1: string
      argument 2:
        waitForReady?: boolean
        consistency?:
          - linearizable
          - local
        signal?: AbortSignal
        timeoutMs?: number
        after?: string | null
        limit?: number
        reverse?: boolean
        previewBytes?: number
        previewFields?: number
      returns:
        Promise of: as EntriesPage
    watch:
      required arguments: '1'
      argument 1: string | readonly string[]
      argument 2: as SubscribeOptions
      returns: Promise<Watch>
    live:
      required arguments: '1'
      argument 1: string
      argument 2: as ResumingOptions
      returns: AsyncGenerator<LiveView, void, any>
    keys:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: AsyncGenerator<string, void, any>
    iterate:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: Promise<readonly string[]>
    pages:
      required arguments: '1'
      argument 1: string
      argument 2: as KeysPage
      returns: AsyncGenerator<readonly string[], void, any>
    json: JsonStore
  Transactions:
    batch:
      required arguments: '1'
      argument 1:
        ReadonlyArray of: as Operation
      argument 2: as CallOptions
      returns:
        Promise of:
          ReadonlyArray of: as OperationResult
    txn:
      required arguments: '1'
      argument 1:
        compare?:
          ReadonlyArray of: as Comparison
        then?:
          ReadonlyArray of: as Operation
        else?:
          ReadonlyArray of: as Operation
      argument 2: as CallOptions
      returns:
        Promise of: as TxnOutcome
  StoredValue:
    ttlMs: number | null
    revision: number
    expiresAt: string | null
    key: string
    value: string
    encoding?:
      - base64
    type?:
      - hash
      - list
      - set
      - stream
      - string
      - zset
    sizeBytes?: number
    members?: number
    fields?:
      ReadonlyArray of:
        name: string
        value: string
  LiveOptions:
    db?: number
    raw?: boolean
    signal?: AbortSignal
    waitForReady?: boolean
    onConnection?:
      required arguments: '1'
      argument 1: boolean
      argument 2: ClientError
      returns: void
  StreamEntries:
    key: string | Uint8Array<ArrayBufferLike>
    entries:
      ReadonlyArray of:
        id: string
        fields: Readonly<Record<string, string | Uint8Array<ArrayBufferLike>>>
    gap: boolean
  LiveView:
    entries: 'ReadonlyMap<string, ObjectOf<{ readonly revision: Shape<number>; readonly expiresAt: Shape<string | null>; readonly key: Shape<string>; readonly value: Shape<string>; readonly encoding: Optional<"base64">; readonly type: Optional<"hash" | "list" | "set" | "stream" | "string" | "zset">; readonly sizeBytes: Optional<number>; readonly members: Optional<number>; readonly fields: Optional<readonly ObjectOf<{ readonly name: Shape<string>; readonly value: Shape<string>; }>[]>; }>>'
    changes:
      ReadonlyArray of: as KeyChange
  Lock:
    token: number
    signal: AbortSignal
    release:
      required arguments: '0'
      returns: Promise<void>
  LockOptions:
    ttlMs?: number
    waitMs?: number
    signal?: AbortSignal
  ResumingOptions:
    signal?: AbortSignal
    reconnectForMs?: number
    waitForReady?: boolean
    onConnection?:
      required arguments: '1'
      argument 1: boolean
      argument 2: ClientError
      returns: void
  FileWatch:
    ended:
      Promise of: as SubscriptionEnd
    open:
      required arguments: '1'
      argument 1:
        signal?: AbortSignal
        reconnectForMs?: number
        waitForReady?: boolean
        onConnection?:
          required arguments: '1'
          argument 1: boolean
          argument 2: ClientError
          returns: void
        since?: number
      returns: Promise<FileWatch>
    close:
      required arguments: '0'
      returns: void
    revision: number
  Watch:
    ended:
      Promise of: as SubscriptionEnd
    open:
      required arguments: '1'
      argument 1:
        signal?: AbortSignal
        reconnectForMs?: number
        waitForReady?: boolean
        onConnection?:
          required arguments: '1'
          argument 1: boolean
          argument 2: ClientError
          returns: void
        since?: number
      returns: Promise<Watch>
    close:
      required arguments: '0'
      returns: void
    revision: number
  WatchOptions:
    since?: number
    signal?: AbortSignal
    reconnectForMs?: number
    waitForReady?: boolean
    onConnection?:
      required arguments: '1'
      argument 1: boolean
      argument 2: ClientError
      returns: void
  Events:
    publish:
      required arguments: '2'
      argument 1: string
      argument 2: unknown
      argument 3: as CallOptions
      returns: Promise<number>
    subscribe:
      required arguments: '1'
      argument 1: string | readonly string[]
      argument 2: as SubscribeOptions
      returns: Promise<Subscription<Data>>
    purge:
      required arguments: '0'
      argument 1: as CallOptions
      returns: Promise<number>
    shake:
      required arguments: '0'
      argument 1: as CallOptions
      returns: Promise<number>
  InsiEvent:
    topic: string
    plainTopic: string
    data: Data
    text: string
    emittedAt: string
    id?: number
    gap?:
      missedAfter: number
      missedThrough: number
  SubscribeOptions:
    since?: number
    signal?: AbortSignal
    reconnectForMs?: number
    waitForReady?: boolean
    onConnection?:
      required arguments: '1'
      argument 1: boolean
      argument 2: ClientError
      returns: void
  Subscription:
    newestId: number
    ended:
      Promise of: as SubscriptionEnd
    open:
      required arguments: '1'
      argument 1:
        signal?: AbortSignal
        reconnectForMs?: number
        waitForReady?: boolean
        onConnection?:
          required arguments: '1'
          argument 1: boolean
          argument 2: ClientError
          returns: void
        since?: number
      returns: Promise<Subscription<Data>>
    close:
      required arguments: '0'
      returns: void
  SubscriptionEnd:
    code: number
    reason: string
  Aliases:
    add:
      required arguments: '0'
      argument 1: as CallOptions
      returns: Promise<string>
    delete:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<void>
    list:
      required arguments: '0'
      argument 1: as ReadOptions
      returns: Promise<readonly string[]>
  Entities:
    create:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns:
        Promise of: as CreatedEntity
    ensure:
      required arguments: '1'
      argument 1: string
      argument 2: as EntityDeclaration
      argument 3: as CallOptions
      returns:
        Promise of: as EnsuredEntity
    rotate:
      required arguments: '1'
      argument 1: string
      argument 2:
        overlapMs?: number
      argument 3: as CallOptions
      returns:
        Promise of:
          name: string
          key: string
          otherKeys:
            ReadonlyArray of:
              name: string
              key: string
          hasChosenKey: boolean
    delete:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<void>
  KeyInfoPage:
    keys:
      ReadonlyArray of: as KeyInfo
    next: string | null
  KeyListOptions:
    search?: string
    after?: string | null
    limit?: number
    signal?: AbortSignal
    timeoutMs?: number
    waitForReady?: boolean
    consistency?:
      - linearizable
      - local
  Keys:
    create:
      required arguments: '2'
      argument 1: string
      argument 2:
        allow: as KeyRules
        permissions:
          keyPrefixes?: readonly string[] | null
          maxUploadBytes?: number | null
          maxValueBytes?: number | null
          requestsPerSecond?: number | null
          spaces?:
            'null': 'null'
            ReadonlyArray of:
              ReadonlyArray of: as Space
          topics?: readonly string[] | null
          ttlMs?: number | null
          uploadTypes?: readonly string[] | null
          permissions:
            ReadonlyArray of: as Permission
        keyPrefixes:
          keyPrefixes?: readonly string[] | null
          maxUploadBytes?: number | null
          maxValueBytes?: number | null
          requestsPerSecond?: number | null
          spaces?:
            'null': 'null'
            ReadonlyArray of:
              ReadonlyArray of: as Space
          topics?: readonly string[] | null
          ttlMs?: number | null
          uploadTypes?: readonly string[] | null
          keyPrefixes: readonly string[]
        topics:
          keyPrefixes?: readonly string[] | null
          maxUploadBytes?: number | null
          maxValueBytes?: number | null
          requestsPerSecond?: number | null
          spaces?:
            'null': 'null'
            ReadonlyArray of:
              ReadonlyArray of: as Space
          topics?: readonly string[] | null
          ttlMs?: number | null
          uploadTypes?: readonly string[] | null
          topics: readonly string[]
      argument 3:
        signal?: AbortSignal
        timeoutMs?: number
        ifAbsent?: boolean
      returns:
        Promise of: as NewKey
    createToken:
      required arguments: '1'
      argument 1:
        permissions: as TokenOptions
        allow: as TokenRules
      returns: Promise<string>
    own:
      required arguments: '0'
      argument 1: as CallOptions
      returns:
        Promise of:
          permissions: readonly string[] | null
          spaces: readonly string[] | null
          keyPrefixes: readonly string[] | null
          topics: readonly string[] | null
          kind:
            - alias
            - entity
            - key
            - root
          entity: string
          role?:
            - admin
            - viewer
          identityId?: string
          isSignedToken?: boolean
          allow?:
            ReadonlyArray of:
              permissions:
                ReadonlyArray of: as Permission
              spaces?:
                'null': 'null'
                ReadonlyArray of:
                  ReadonlyArray of: as Space
              keyPrefixes?: readonly string[] | null
              topics?: readonly string[] | null
              maxUploadBytes?: number | null
              uploadTypes?: readonly string[] | null
              maxValueBytes?: number | null
              keys?: readonly string[]
              topicNames?: readonly string[]
              db?: number
    list:
      required arguments: '0'
      argument 1: as KeyListOptions
      returns:
        Promise of:
          ReadonlyArray of: as KeyInfo
    page:
      required arguments: '0'
      argument 1: as KeyListOptions
      returns:
        Promise of: as KeyInfoPage
    rotate:
      required arguments: '1'
      argument 1: string
      argument 2:
        signal?: AbortSignal
        timeoutMs?: number
        overlapMs?: number
      returns:
        Promise of: as NewKey
    delete:
      required arguments: '1'
      argument 1: string
      argument 2: as CallOptions
      returns: Promise<void>
  LimitsClient:
    own:
      required arguments: '0'
      argument 1: as ReadOptions
      returns:
        Promise of: as UsageAndLimits
    report:
      required arguments: '0'
      argument 1: as ReadOptions
      returns:
        Promise of:
          usage:
            diskBytes: number
            memoryBytes: number
            events: number
            subscribers: number
            apiKeys?: number
          limits: as Limits
          report: as TenantReport
    of:
      required arguments: '1'
      argument 1: string
      argument 2: as ReadOptions
      returns:
        Promise of: as UsageAndLimits
    set:
      required arguments: '2'
      argument 1: string
      argument 2:
        diskBytes?: number | null
        memoryBytes?: number | null
        eventsPerDay?: number | null
        subscribers?: number | null
        apiKeys?: number | null
        dataRequestsPerSecond?: number | null
        eventRequestsPerSecond?: number | null
      argument 3: as CallOptions
      returns: Promise<void>
  SettingsClient:
    get:
      required arguments: '0'
      argument 1: as ReadOptions
      returns:
        Promise of:
          cacheDatabases: readonly number[]
          flushProtection?: boolean
    set:
      required arguments: '1'
      argument 1:
        cacheDatabases?: readonly number[]
        flushProtection?: boolean
        strictTokens?: 'true'
      argument 2: as CallOptions
      returns: Promise<void>
insi-client/react:
  UseLiveOptions:
    db?: number
    raw?: boolean
  useLive:
    required arguments: '2'
    argument 1:
      live:
        required arguments: '1'
        argument 1: RedisCommand
        argument 2: as LiveOptions
        returns: 'AsyncGenerator<[Rest] extends [never] ? Result : Named, void, any>'
    argument 2: RedisCommand | null
    argument 3: as UseLiveOptions
    returns: LiveState<Result>
  LiveState:
    data: Result
    error: ClientError
    isOnline: boolean
insi/react:
  LiveState: as in insi-client
  UseLiveOptions: as in insi-client
  useLive: as in insi-client
insi/testing:
  startInsi:
    required arguments: '0'
    argument 1: as StartInsiOptions
    returns:
      Promise of: as TestInsi
  TestInsi:
    url: string
    privateUrl: string
    redisUrl: string
    apiKey: string
    rootKey: string
    stop:
      required arguments: '0'
      returns: Promise<void>
  StartInsiOptions:
    config?: string
insi/testing/container:
  startInsiContainer:
    required arguments: '1'
    argument 1: string
    argument 2: as StartInsiContainerOptions
    returns:
      Promise of: as TestInsiContainer
  StartInsiContainerOptions:
    config?: string
    nodes?: 1 | 3
    customize?:
      required arguments: '2'
      argument 1: GenericContainer
      argument 2: string
      returns: unknown
  TestNode:
    id: string
    url: string
    container: StartedTestContainer
  TestInsiContainer:
    nodes:
      ReadonlyArray of: as TestNode
    network: StartedNetwork
    url: string
    privateUrl: string
    redisUrl: string
    apiKey: string
    rootKey: string
    stop:
      required arguments: '0'
      returns: Promise<void>

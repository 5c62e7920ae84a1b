replicaCount:
  type: integer or null
  default: 'null'
image:
  registry:
    type: string
    default: ''
  repository:
    type: string
    default: insi
  tag:
    type: string
    default: ''
  digest:
    type: string
    default: ''
  pullPolicy:
    type:
      - Always
      - IfNotPresent
      - Never
    default: IfNotPresent
  pullSecrets:
    type: array of object
    default: '[]'
  allowVersionJump:
    type: boolean
    default: 'false'
secret:
  existingSecret:
    type: string
    default: ''
  key:
    type: string
    default: instanceSecret
tenants:
  type:
    any name:
      limits?:
        disk?: integer or string or null
        memory?: integer or string or null
        eventsPerDay?: integer or string or null
        subscribers?: integer or string or null
        apiKeys?: integer or string or null
        dataRequestsPerSecond?: integer or string or null
        eventRequestsPerSecond?: integer or string or null
      cacheDatabases?: array or null of integer
      flushProtection?: boolean or null
      strictTokens?: boolean or null
      keyOverlap?: string or null
      secret?:
        namespace?: string
        name?: string
        takeFrom?: string
      existingSecret?:
        namespace?: string
        name: string
        key?: string
      serviceAccounts?:
        array or null of:
          namespace: string
          name: string
          permissions?:
            array of:
              - read
              - write
              - publish
              - subscribe
      id?: string or null
      revoked?: boolean or null
      deleted?: boolean or null
      movedFrom?: string or null
  default: '{}'
defaultTenant:
  type: boolean
  default: 'true'
config:
  type:
    rootPrefix?: string
    keepFormatsOf?:
      - auto
      - none
      - 0.8.0
      - 0.4.0
      - 0.5.0
      - 0.6.0
      - 0.7.0
    clientSkipVerify?: boolean
    serverMustUseTLS?: boolean
    trustedProxies?: array of string
    permittedIPs?: array of string
    allowedOrigins?: array of string
    console?:
      - private
      - public
      - none
    cache?:
      standard-ttl?: string or integer
      keys?: string or integer
      eviction?:
        - refuse
        - evict
    rateLimiters?:
      values?:
        limit?: number or string
        burst?: integer
      cache?:
        limit?: number or string
        burst?: integer
      events?:
        limit?: number or string
        burst?: integer
      system?:
        limit?: number or string
        burst?: integer
      default?:
        limit?: number or string
        burst?: integer
    sessions?:
      eventChannelSize?: integer
      webSocketReadBufferSize?: string or integer
      webSocketWriteBufferSize?: string or integer
      maxConnections?: integer
    events?:
      retain?: string or integer
      retainSize?: string or integer
      allowedOrigins?: array of string
    audit?:
      retain?: string or integer
    logging?:
      level?:
        - debug
        - info
        - warn
        - error
      format?:
        - auto
        - json
        - pretty
    metrics?:
      entities?: boolean
      entitiesTop?: integer
    entityDefaults?:
      disk?: string or string or integer
      memory?: string or string or integer
      eventsPerDay?: integer or string
      subscribers?: integer or string
      apiKeys?: integer or string
      dataRequestsPerSecond?: integer or string
      eventRequestsPerSecond?: integer or string
    limits?:
      valueSizeMax?: string or integer
      commandMemory?: string or integer
      commandTime?: string or integer
      bodySizeMax?: string or integer
      requestTimeout?: string or integer
      headersTimeout?: string or integer
      keepAliveTimeout?: string or integer
      answerTimeout?: string or integer
      connectionsMax?: integer
      proposalTimeout?: string or integer
      readTimeout?: string or integer
      pendingProposalsMax?: integer
      drainTimeout?: string or integer
    raft?:
      heartbeat?: string or integer
      electionTimeout?: string or integer
      messageSizeMax?: string or integer
      inflightMessagesMax?: integer
      inflightSizeMax?: string or integer
      uncommittedSizeMax?: string or integer
      promotionLagEntriesMax?: integer
      segmentSize?: string or integer
      logEntriesMax?: integer
      logSizeMax?: string or integer
      logRetainedEntries?: integer
      snapshotChunkSize?: string or integer
      peerQueueSizeMax?: string or integer
      retryMin?: string or integer
      retryMax?: string or integer
  default: '{}'
tls:
  enabled:
    type: boolean
    default: 'false'
  existingSecret:
    type: string
    default: ''
  caNamespaces:
    type: array of string
    default: '[]'
  certManager:
    issuerRef:
      name:
        type: string
        default: ''
      kind:
        type: string
        default: Issuer
      group:
        type: string
        default: cert-manager.io
    dnsNames:
      type: array of string
      default: '[]'
persistence:
  enabled:
    type: boolean
    default: 'true'
  size:
    type: string
    default: 8Gi
  storageClass:
    type: string
    default: ''
  accessModes:
    type: array of string
    default: '["ReadWriteOnce"]'
  annotations:
    type:
      any name: string
    default: '{}'
service:
  type:
    type:
      - ClusterIP
      - NodePort
      - LoadBalancer
    default: ClusterIP
  port:
    type: integer
    default: '8080'
  annotations:
    type:
      any name: string
    default: '{}'
  clusterDomain:
    type: string
    default: cluster.local
redis:
  enabled:
    type: boolean
    default: 'true'
  external:
    type: boolean
    default: 'false'
httpRoute:
  enabled:
    type: boolean
    default: 'false'
  parentRefs:
    type: array of object
    default: '[]'
  hostnames:
    type: array of string
    default: '[]'
  requestTimeout:
    type: string
    default: 0s
  caConfigMap:
    type: string
    default: ''
  annotations:
    type:
      any name: string
    default: '{}'
ingress:
  enabled:
    type: boolean
    default: 'false'
  className:
    type: string
    default: ''
  host:
    type: string
    default: ''
  tlsSecret:
    type: string
    default: ''
  annotations:
    type:
      any name: string
    default: '{}'
resources:
  type: object
  default: '{"requests":{"cpu":"100m","memory":"1Gi"},"limits":{"memory":"2Gi"}}'
pod:
  labels:
    type:
      any name: string
    default: '{}'
  annotations:
    type:
      any name: string
    default: '{}'
  env:
    type: array of object
    default: '[]'
  affinity:
    type: object
    default: '{}'
  requireSpread:
    type: boolean
    default: 'false'
  topologySpreadConstraints:
    type: array or null of object
    default: 'null'
  nodeSelector:
    type:
      any name: string
    default: '{}'
  tolerations:
    type: array of object
    default: '[]'
  priorityClassName:
    type: string
    default: ''
  securityContext:
    type: object
    default: '{"runAsNonRoot":true,"runAsUser":65532,"runAsGroup":65532,"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","seccompProfile":{"type":"RuntimeDefault"}}'
  helperResources:
    type: object
    default: '{"requests":{"cpu":"50m","memory":"64Mi"},"limits":{"cpu":"1","memory":"256Mi"}}'
  preStopSleepSeconds:
    type: integer
    default: '5'
  terminationGracePeriodSeconds:
    type: integer
    default: '90'
  quorumWaitSeconds:
    type: integer
    default: '1710'
reconciler:
  enabled:
    type: boolean
    default: 'true'
  replicas:
    type: integer
    default: '1'
  settleSeconds:
    type: integer
    default: '30'
  replaceLostDisks:
    type: boolean
    default: 'false'
  logLevel:
    type:
      - debug
      - info
      - warn
      - error
    default: info
  resources:
    type: object
    default: '{"requests":{"cpu":"100m","memory":"96Mi"},"limits":{"cpu":"1","memory":"256Mi"}}'
backup:
  enabled:
    type: boolean
    default: 'false'
  archiveLog:
    type: boolean
    default: 'false'
  schedule:
    type: string
    default: 15 3 * * *
  timeZone:
    type: string
    default: ''
  keep:
    type: integer
    default: '7'
  verify:
    type: boolean
    default: 'true'
  scratchStorageClass:
    type: string
    default: ''
  existingClaim:
    type: string
    default: ''
  location:
    type: string
    default: ''
  restore:
    type: string
    default: ''
  restoreFrom:
    type: string
    default: ''
  restoreCluster:
    type: string
    default: ''
  replaceCluster:
    type: string
    default: ''
  encryption:
    existingSecret:
      type: string
      default: ''
    key:
      type: string
      default: key
  caBundle:
    existingSecret:
      type: string
      default: ''
    existingConfigMap:
      type: string
      default: ''
    key:
      type: string
      default: ca.crt
  env:
    type: array of object
    default: '[]'
  envFrom:
    type: array of object
    default: '[]'
  resources:
    type: object
    default: '{"requests":{"cpu":"50m","memory":"128Mi"},"limits":{"cpu":"1","memory":"512Mi"}}'
monitoring:
  enabled:
    type: boolean
    default: 'false'
  labels:
    type:
      any name: string
    default: '{}'
  interval:
    type: string
    default: 15s
  alerts:
    enabled:
      type: boolean
      default: 'true'
    labels:
      type:
        any name: string
      default: '{}'
    disabled:
      type:
        array of:
          - InsiNoLeader
          - InsiScaledBelowQuorum
          - InsiNotFounded
          - InsiTwoLeaders
          - InsiSplitBrainSuspected
          - InsiLeaderChanges
          - InsiQuorumMarginZero
          - InsiLearnerStuck
          - InsiFollowerLag
          - InsiApplyLag
          - InsiMetricsAbsent
          - InsiNodeDown
          - InsiMemberMissing
          - InsiNodeIsolated
          - InsiRestartLoop
          - InsiNodeQuarantined
          - InsiValuesLost
          - InsiBootstrapRefused
          - InsiEventLoopSlow
          - InsiPeerSlow
          - InsiCertExpiresSoon
          - InsiCertExpiresToday
          - InsiCertRefused
          - InsiServiceAccountsStale
          - InsiClockSkew
          - InsiCacheNoLeader
          - InsiCacheEmptied
          - InsiCacheDoesNotFit
          - InsiDeclarationRefused
          - InsiVersionSkew
          - InsiOverloaded
          - InsiErrorBudgetFast
          - InsiErrorBudgetSlow
          - InsiLatencyHigh
          - InsiReplicationSlow
          - InsiRateLimited
          - InsiQuotaReached
          - InsiTenantRefused
          - InsiQuotaNear
          - InsiDiskLow
          - InsiDiskFull
          - InsiWritesRejected
          - InsiDiskFillsUp
          - InsiFsyncSlow
          - InsiDiskStalled
          - InsiSnapshotsFail
          - InsiBlobsMissing
          - InsiNotProtected
          - InsiLogArchiveBehind
          - InsiLogArchiveGap
          - InsiReconcilerStalled
          - InsiReconcilerAbsent
          - InsiReconcilerApiErrors
          - InsiReconcilerRunaway
          - InsiStopBlocked
          - InsiRolloutStopped
          - InsiSharedMachine
          - InsiVoterCountMismatch
          - InsiBackupTooOld
      default: '[]'
    runbookBaseUrl:
      type: string
      default: ''
  dashboards:
    enabled:
      type: boolean
      default: 'true'
    labels:
      type:
        any name: string
      default: '{"grafana_dashboard":"1"}'
    annotations:
      type:
        any name: string
      default: '{}'
networkPolicy:
  enabled:
    type: boolean
    default: 'true'
  serviceMesh:
    type: boolean
    default: 'false'
  clients:
    type: array of object
    default: '[]'
  administration:
    type: array of object
    default: '[]'
  metrics:
    type: array of object
    default: '[]'
  storage:
    type: array of object
    default: '[]'
fullnameOverride:
  type: string
  default: ''
ignoreGlobal:
  type: boolean
  default: 'false'
commonLabels:
  type:
    any name: string
  default: '{}'
objectPatches:
  type:
    BackendTLSPolicy?: object
    Certificate?: object
    ConfigMap?: object
    ConfigMap-dashboards?: object
    ConfigMap-identity?: object
    ConfigMap-status?: object
    ConfigMap-tenants?: object
    CronJob-backup?: object
    Deployment-archive?: object
    Deployment-reconciler?: object
    HTTPRoute?: object
    Ingress?: object
    Job-backup-check?: object
    Job-secret?: object
    NetworkPolicy?: object
    NetworkPolicy-reconciler?: object
    NetworkPolicy-restore?: object
    Pod-test?: object
    PodDisruptionBudget?: object
    PodDisruptionBudget-reconciler?: object
    PodMonitor?: object
    PodMonitor-reconciler?: object
    PrometheusRule?: object
    Role-reconciler?: object
    Role-secret?: object
    Role-tenants?: object
    RoleBinding-reconciler?: object
    RoleBinding-secret?: object
    RoleBinding-tenants?: object
    Secret-tenants?: object
    Service?: object
    Service-headless?: object
    Service-internal?: object
    Service-reconciler?: object
    ServiceAccount?: object
    ServiceAccount-reconciler?: object
    ServiceAccount-secret?: object
    StatefulSet?: object
  default: '{}'
extraObjects:
  type: array of object or string
  default: '[]'

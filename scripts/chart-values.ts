// The values of charts/insi: their defaults, types and descriptions. `npm run generate` creates values.yaml, values.schema.json and
// README.md from them.
import { DATABASE_COUNT, TENANT_ACCOUNTS_MAX } from '../src/contract/limits.ts'
import { ACCOUNT_PERMISSIONS } from '../src/contract/service-accounts.ts'
import { ALERT_GROUPS } from './chart-alerts.ts'
import { jsonSchema } from './generate-config-docs.ts'

export type JsonSchema = Readonly<Record<string, unknown>>

export interface ValueField {
  readonly description: string
  readonly default: unknown
  readonly schema: JsonSchema
}
export interface ValueGroup {
  readonly description: string
  readonly fields: ValueTree
}
export interface ValueTree {
  readonly [name: string]: ValueField | ValueGroup
}

const field = (schema: JsonSchema, value: unknown, description: string): ValueField => ({
  description,
  default: value,
  schema,
})
const string = (value: string, description: string, more: JsonSchema = {}): ValueField =>
  field({ type: 'string', ...more }, value, description)
const boolean = (value: boolean, description: string): ValueField => field({ type: 'boolean' }, value, description)
const integer = (value: number, minimum: number, description: string): ValueField =>
  field({ type: 'integer', minimum }, value, description)
/** A Kubernetes object, which the API server validates. */
const object = (value: object, description: string): ValueField => field({ type: 'object' }, value, description)
const strings = (description: string): ValueField =>
  field({ type: 'object', additionalProperties: { type: 'string' } }, {}, description)
const list = (description: string, items: JsonSchema = { type: 'object' }): ValueField =>
  field({ type: 'array', items }, [], description)
const group = (description: string, fields: ValueTree): ValueGroup => ({ description, fields })

/** The format of Kubernetes quantities. */
const QUANTITY = '^[+-]?[0-9.]+[eEinumkKMGTP]*[-+]?[0-9]*$'

/** `@daily`, or five fields. Older versions of Kubernetes also accept a time zone in front. */
const SCHEDULE = String.raw`^\s*((CRON_)?TZ=\S+\s+)?(@.+|\S+(\s+\S+){4})\s*$`

const PORT = { type: 'integer', minimum: 1, maximum: 65_535 }

const only = (properties: JsonSchema): JsonSchema => ({
  type: 'object',
  additionalProperties: false,
  propertyNames: { enum: Object.keys(properties) },
  properties,
})
const amount = (text: string): JsonSchema => ({
  type: ['integer', 'string', 'null'],
  minimum: 0,
  pattern: `^(unlimited|${text})$`,
})
const SIZE = amount(String.raw`[0-9]+(\.[0-9]+)?([kMGTP]|[KMGTP]i)?`)
const COUNT = amount('[0-9]+')
const OBJECT_NAME = { type: 'string', pattern: '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$' }
const NAMESPACE = { type: 'string', pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', maxLength: 63 }
const SECRET_NAME = { namespace: OBJECT_NAME, name: OBJECT_NAME }

const SERVICE_ACCOUNT = {
  ...only({
    namespace: NAMESPACE,
    name: { ...OBJECT_NAME, maxLength: 253 },
    permissions: { type: 'array', items: { enum: ACCOUNT_PERMISSIONS }, minItems: 1 },
  }),
  required: ['namespace', 'name'],
}

/** In Helm, null removes a value. */
const TENANT = {
  ...only({
    limits: only({
      disk: SIZE,
      memory: SIZE,
      eventsPerDay: COUNT,
      subscribers: COUNT,
      apiKeys: COUNT,
      dataRequestsPerSecond: COUNT,
      eventRequestsPerSecond: COUNT,
    }),
    cacheDatabases: { type: ['array', 'null'], items: { type: 'integer', minimum: 0, maximum: DATABASE_COUNT - 1 } },
    flushProtection: { type: ['boolean', 'null'] },
    strictTokens: { type: ['boolean', 'null'], description: 'Has no effect, and must not be false.' },
    keyOverlap: { type: ['string', 'null'], pattern: '^[0-9]{1,7}[smh]$' },
    secret: { ...only({ ...SECRET_NAME, takeFrom: OBJECT_NAME }), type: ['object', 'null'] },
    existingSecret: {
      ...only({ ...SECRET_NAME, key: { type: 'string', pattern: '^[-._a-zA-Z0-9]+$' } }),
      type: ['string', 'object', 'null'],
      required: ['name'],
    },
    serviceAccounts: { type: ['array', 'null'], items: SERVICE_ACCOUNT, maxItems: TENANT_ACCOUNTS_MAX },
    id: { type: ['string', 'null'] },
    revoked: { type: ['boolean', 'null'] },
    deleted: { type: ['boolean', 'null'] },
    movedFrom: { ...OBJECT_NAME, type: ['string', 'null'] },
  }),
  type: ['object', 'null'],
}

/** Options of cluster.yaml that the chart sets itself. */
const SET_BY_CHART = [
  'backup',
  'defaultLeader',
  'defaultApiKey',
  'entities',
  'identityMarkerFile',
  'insiHome',
  'instanceSecret',
  'newNodesDomain',
  'nodes',
  'previousInstanceSecret',
  'tls',
]

/** The schema of cluster.yaml without these options. Each option has one spelling. Errors name the mistake and list the options. */
function configSchema(schema: JsonSchema, leftOut: readonly string[] = SET_BY_CHART): JsonSchema {
  if (schema['properties'] === undefined) return schema
  const all = Object.entries(schema['properties'] as Record<string, JsonSchema>)
  const kept = all.filter(([name, { doNotSuggest }]) => doNotSuggest !== true && !leftOut.includes(name))
  const properties = Object.fromEntries(kept.map(([name, option]) => [name, configSchema(option, [])]))
  return { ...schema, properties, propertyNames: { enum: Object.keys(properties) } }
}

const alertNames = (): string[] =>
  Object.values(ALERT_GROUPS)
    .flat()
    .map(({ name }) => name)

/** Every object that the chart can create: its kind, and the part of its name that follows the release name. */
export const PATCHED_OBJECTS = [
  'BackendTLSPolicy',
  'Certificate',
  'ConfigMap',
  'ConfigMap-dashboards',
  'ConfigMap-identity',
  'ConfigMap-status',
  'ConfigMap-tenants',
  'CronJob-backup',
  'Deployment-archive',
  'Deployment-reconciler',
  'HTTPRoute',
  'Ingress',
  'Job-backup-check',
  'Job-secret',
  'NetworkPolicy',
  'NetworkPolicy-reconciler',
  'NetworkPolicy-restore',
  'Pod-test',
  'PodDisruptionBudget',
  'PodDisruptionBudget-reconciler',
  'PodMonitor',
  'PodMonitor-reconciler',
  'PrometheusRule',
  'Role-reconciler',
  'Role-secret',
  'Role-tenants',
  'RoleBinding-reconciler',
  'RoleBinding-secret',
  'RoleBinding-tenants',
  'Secret-tenants',
  'Service',
  'Service-headless',
  'Service-internal',
  'Service-reconciler',
  'ServiceAccount',
  'ServiceAccount-reconciler',
  'ServiceAccount-secret',
  'StatefulSet',
] as const

/** Values that only a parent chart sets. They have no defaults, because one for `enabled` would override its other conditions and tags. */
export const PARENT_VALUES = {
  enabled: { type: 'boolean', description: 'For `condition: insi.enabled` in a parent chart.' },
  global: {
    type: 'object',
    description:
      'Values of a parent chart. This chart uses imageRegistry, imagePullSecrets, defaultStorageClass, storageClass and compatibility.openshift.adaptSecurityContext.',
  },
}

export const CHART_VALUES: ValueTree = {
  replicaCount: field(
    { type: ['integer', 'null'], minimum: 0, maximum: 9 },
    null,
    'Number of nodes: 1, 3 or 5. An even number tolerates no more failures than the odd number below it. null: the first install starts 3 nodes, and upgrades keep the current number, including one set with kubectl scale. 0: the first install starts no nodes.',
  ),
  image: group('The container image.', {
    registry: string(
      '',
      'Registry, such as registry.example.org. Empty: global.imageRegistry, or the default registry of the container runtime.',
    ),
    repository: string('insi', 'Repository.'),
    tag: string('', 'Tag. Empty: the appVersion of the chart.'),
    digest: string('', 'Digest, such as sha256:.... Takes precedence over the tag.', {
      pattern: '^$|^sha256:[0-9a-f]{64}$',
    }),
    pullPolicy: field({ type: 'string', enum: ['Always', 'IfNotPresent', 'Never'] }, 'IfNotPresent', 'Pull policy.'),
    pullSecrets: list('Secrets for pulling the image, in addition to global.imagePullSecrets: [{name: ...}].'),
    allowVersionJump: boolean(
      false,
      'Allow upgrades that skip a minor version, or that go back to an older one without helm rollback. Neither is tested.',
    ),
  }),
  secret: group(
    'The instance secret. The root key and the keys that encrypt the traffic between nodes are derived from it.',
    {
      existingSecret: string(
        '',
        'Name of an existing Secret. Empty: a Job creates a Secret on the first install. Upgrades do not change it, and it is kept after an uninstall.',
      ),
      key: string('instanceSecret', 'Key in that Secret.', { minLength: 1 }),
    },
  ),
  tenants: field(
    {
      type: 'object',
      propertyNames: { pattern: '^[a-zA-Z0-9]+([-_][a-zA-Z0-9]+)*$', maxLength: 128 },
      additionalProperties: TENANT,
    },
    {},
    'Tenants that the reconciler creates, by name: {shop: {limits: {disk: 2Gi, memory: 64Mi}, secret: {namespace: shop, name: shop-insi}}}. The Secret gets the address and the API key. To choose the API key, set existingSecret. serviceAccounts: [{namespace: shop, name: api}] lets pods sign in without a Secret, with a token for the audience SERVICE.NAMESPACE.svc, such as insi.insi.svc. cacheDatabases lists the Redis databases that are caches, such as [1]. A new tenant has none. flushProtection: true refuses to flush the others. revoked: true stops all its API keys, and deleted: true deletes its data. Removing a tenant does neither, and keeps its Secret. See "Tenants" in docs/reference/KUBERNETES-REFERENCE.md.',
  ),
  defaultTenant: boolean(
    true,
    'If tenants is empty, create the tenant default, with the Secret RELEASE-default. It stays when you list others. false: no such tenant, unless you list it. Needs the reconciler.',
  ),
  config: field(
    configSchema({ type: 'object', additionalProperties: false, properties: jsonSchema()['properties'] }),
    {},
    'Options for cluster.yaml (see docs/reference/CONFIG.md), such as {logging: {level: debug}}. A change restarts the pods one at a time. The chart itself sets the nodes, secrets, tls and the data directory.',
  ),
  tls: group('TLS for the two HTTP listeners and for Redis clients.', {
    enabled: boolean(false, 'Enable TLS. Set existingSecret or certManager as well.'),
    existingSecret: string('', 'Secret of type kubernetes.io/tls with tls.crt and tls.key.'),
    caNamespaces: field(
      { type: 'array', items: NAMESPACE },
      [],
      'Namespaces that get the CA as ca.crt in the ConfigMap SERVICE-ca.NAMESPACE, such as insi-ca.insi. For pods that have no Secret of a tenant.',
    ),
    certManager: group('A Certificate from cert-manager, instead of existingSecret.', {
      issuerRef: group('The issuer. It must be able to issue certificates for cluster-internal names.', {
        name: string('', 'Name. Empty: no Certificate.'),
        kind: string('Issuer', 'Issuer or ClusterIssuer.', { minLength: 1 }),
        group: string('cert-manager.io', 'API group.', { minLength: 1 }),
      }),
      dnsNames: field(
        { type: 'array', items: { type: 'string', minLength: 1 } },
        [],
        'DNS names in addition to those of the services.',
      ),
    }),
  }),
  persistence: group('Disks of the nodes.', {
    enabled: boolean(
      true,
      'Store data on persistent volumes. Otherwise data is lost with the pod, and only one node is allowed.',
    ),
    size: string('8Gi', 'Size of each disk, such as 20Gi. To enlarge existing disks, also run k8s/grow-disks.sh.', {
      pattern: QUANTITY,
    }),
    storageClass: string('', 'Storage class. Empty: global.storageClass, or the default class. "-": none.'),
    accessModes: field({ type: 'array', items: { type: 'string' }, minItems: 1 }, ['ReadWriteOnce'], 'Access modes.'),
    annotations: strings('Annotations for the volume claims.'),
  }),
  service: group('The service for clients. Every node can serve every request.', {
    type: field(
      { type: 'string', enum: ['ClusterIP', 'NodePort', 'LoadBalancer'] },
      'ClusterIP',
      'Type. Only a service of type ClusterIP includes the administration port, 8081.',
    ),
    port: field(PORT, 8080, 'Port for tenant requests.'),
    annotations: strings('Annotations.'),
    clusterDomain: string('cluster.local', 'DNS domain of the Kubernetes cluster.'),
  }),
  redis: group('Access for Redis clients (docs/REDIS.md), on port 6379.', {
    enabled: boolean(true, 'Let Redis clients connect.'),
    external: boolean(
      false,
      'Also include the port in a service of type NodePort or LoadBalancer. Enable TLS before you expose it to other networks. Inside the cluster, the service RELEASE-internal always has the port.',
    ),
  }),
  httpRoute: group(
    'An HTTPRoute of the Gateway API for tenant requests. The administration port is never reachable through it.',
    {
      enabled: boolean(
        false,
        'Create the HTTPRoute. With tls.enabled, also create a BackendTLSPolicy, which needs Gateway API 1.4.',
      ),
      parentRefs: list('Gateways that serve the route: [{name: ..., namespace: ..., sectionName: ...}].', {
        type: 'object',
        required: ['name'],
      }),
      hostnames: list('Host names, such as insi.example.org. Empty: those of the Gateway.', { type: 'string' }),
      requestTimeout: string(
        '0s',
        'Time limit for a request, which also ends streams and file transfers. 0s: no limit. Empty: for gateways that do not support timeouts in a route.',
        { pattern: '^([0-9]{1,5}(h|m|s|ms)){0,4}$' },
      ),
      caConfigMap: string(
        '',
        "With tls.enabled: ConfigMap whose ca.crt verifies the nodes' certificate. Empty: the gateway's system CAs.",
      ),
      annotations: strings('Annotations.'),
    },
  ),
  ingress: group('An Ingress for tenant requests. The administration port is never reachable through it.', {
    enabled: boolean(false, 'Create the Ingress.'),
    className: string('', 'Ingress class. Empty: the default class.'),
    host: string('', 'Host name, such as insi.example.org. Empty: all hosts.'),
    tlsSecret: string('', 'Secret of type kubernetes.io/tls with the certificate for the host. Empty: no TLS.'),
    annotations: strings('Annotations, for example for cert-manager or the ingress controller.'),
  }),
  resources: object(
    { requests: { cpu: '100m', memory: '1Gi' }, limits: { memory: '2Gi' } },
    'Resource requests and limits of the nodes. A busy node can use about two cores, so raise the CPU request for production. The heap gets 60% of the memory limit, and the cache of all tenants together 15%: about 300 MiB of 2Gi, which is enough for one tenant with the default quota of 250 MiB. For a larger cache, set the limit to seven times its size, and request half of that. Each entry needs about 250 bytes more than its quota counts (docs/reference/MEMORY.md). A memory request above the limit is lowered to the limit.',
  ),
  pod: group('Labels, scheduling, security and environment of the pods.', {
    labels: strings('Labels for the pods of the nodes.'),
    annotations: strings('Annotations for the pods of the nodes.'),
    env: list('Additional environment variables for the nodes: [{name: ..., value: ...}].'),
    affinity: object({}, 'Affinity of the nodes. A pod affinity term without labelSelector selects the nodes.'),
    requireSpread: boolean(false, 'Never run two nodes on one machine. A node waits until it has a machine to itself.'),
    topologySpreadConstraints: field(
      { type: ['array', 'null'], items: { type: 'object' } },
      null,
      'How to spread the nodes across machines and zones. null: spread them if possible. []: no constraints. A constraint without labelSelector selects the nodes.',
    ),
    nodeSelector: strings('Labels that a machine must have to run any pod of the release.'),
    tolerations: list('Tolerations of all pods of the release.'),
    priorityClassName: string('', 'Priority class of all pods of the release.'),
    securityContext: object(
      {
        runAsNonRoot: true,
        runAsUser: 65_532,
        runAsGroup: 65_532,
        fsGroup: 65_532,
        fsGroupChangePolicy: 'OnRootMismatch',
        seccompProfile: { type: 'RuntimeDefault' },
      },
      'Security context of all pods of the release.',
    ),
    helperResources: object(
      { requests: { cpu: '50m', memory: '64Mi' }, limits: { cpu: '1', memory: '256Mi' } },
      'Resource requests and limits of the pods that run for only a few seconds: the Job that creates the secret, and helm test.',
    ),
    preStopSleepSeconds: integer(
      5,
      0,
      'Minimum number of seconds to wait before stopping a node, so that services and load balancers stop sending requests to it first. Skipped if all nodes stop.',
    ),
    terminationGracePeriodSeconds: integer(
      90,
      10,
      'How many seconds a node gets to shut down. It waits until the cluster can do without it, at most until 15 s before this time is up.',
    ),
    quorumWaitSeconds: integer(
      1_710,
      0,
      'How much longer a node waits while the quorum needs it, for example in a rollout while a machine is down. After that, it stops anyway. This time is added to the grace period of the pods, for a default total of 30 minutes. Needs the reconciler.',
    ),
  }),
  reconciler: group(
    'Keeps the cluster members in sync with the StatefulSet, so that you can scale up and down. Also creates the tenants.',
    {
      enabled: boolean(
        true,
        'Run the reconciler. The cluster works without it, but then nodes are not removed when you scale down, and no tenants are created.',
      ),
      replicas: integer(
        1,
        1,
        'Number of pods. Only one is active, and another takes over immediately when it stops. They are spread over machines and zones if possible.',
      ),
      settleSeconds: integer(30, 1, 'How long a pod must be gone before its node is removed from the cluster.'),
      replaceLostDisks: boolean(
        false,
        'Give a node a new disk if its local one was deleted with its machine. Lets the reconciler read Nodes and PersistentVolumes, and delete the claims of the nodes.',
      ),
      logLevel: field({ type: 'string', enum: ['debug', 'info', 'warn', 'error'] }, 'info', 'Log level.'),
      resources: object(
        { requests: { cpu: '100m', memory: '96Mi' }, limits: { cpu: '1', memory: '256Mi' } },
        'Resource requests and limits.',
      ),
    },
  ),
  backup: group('Backups with a CronJob, RELEASE-backup (see docs/KUBERNETES-BACKUP.md).', {
    enabled: boolean(false, 'Create the CronJob.'),
    archiveLog: boolean(
      false,
      'Also archive the log, so that you can restore any point in time. Needs as much space again as the backups, plus all writes since the oldest one.',
    ),
    schedule: string(
      '15 3 * * *',
      'Schedule in cron format. If it is less frequent than once a day, add InsiBackupTooOld to monitoring.alerts.disabled.',
      { pattern: SCHEDULE },
    ),
    timeZone: string(
      '',
      'Time zone of the schedule, such as Europe/Zurich. Empty: the time zone of the Kubernetes control plane.',
    ),
    keep: integer(
      7,
      1,
      'Number of backups to keep. Older ones are deleted once a new backup has succeeded and, with verify, has been verified.',
    ),
    verify: boolean(
      true,
      'Verify each backup by restoring it into a temporary directory. The job fails if this fails.',
    ),
    scratchStorageClass: string(
      '',
      "Storage class for temporary volumes, in which backups are verified and tenants are restored. Empty: the machine's own disk, of which verification requests persistence.size, but at most 10Gi.",
    ),
    existingClaim: string(
      '',
      'PersistentVolumeClaim for the backups, with enough space for one more backup than keep. You create it yourself, so that helm uninstall cannot delete the backups.',
    ),
    location: string('', 'S3 location to use instead of a claim: s3://BUCKET/PREFIX/.', {
      pattern: '^$|^s3://[^/]+/(.*/)?$',
    }),
    restore: string(
      '',
      'What a cluster without data begins with. latest: everything up to the end of the archive, or nothing if the location is empty. A time such as 2026-11-23T09:15:00Z: that moment, once, and latest afterward. never: nothing. Empty: the nodes wait if the location has data.',
    ),
    restoreFrom: string(
      '',
      "Another cluster's S3 location to restore from, until this cluster has its own backups. Nothing is written there.",
      { pattern: '^$|^s3://[^/]+/(.*/)?$' },
    ),
    restoreCluster: string(
      '',
      'The first characters of the ID of the cluster to restore, in quotes. Only needed if the location has several timelines.',
      { pattern: '^[0-9a-f-]*$' },
    ),
    replaceCluster: string(
      '',
      'Replaces the cluster with this ID, and does nothing to any other: "ID with TIME", "ID with latest" or "ID with OTHER-ID". See docs/RESTORE.md.',
    ),
    encryption: group('Encrypts the backups and the archive with age.', {
      existingSecret: string('', 'Secret with a key from age-keygen. Empty: no encryption.'),
      key: string('key', 'Key in that Secret.', { minLength: 1 }),
    }),
    caBundle: group('The certificate authorities to trust for S3, instead of the public ones. Sets AWS_CA_BUNDLE.', {
      existingSecret: string('', 'Secret with the certificates in PEM format.'),
      existingConfigMap: string('', 'ConfigMap to use instead of a Secret.'),
      key: string('ca.crt', 'Key in that Secret or ConfigMap.', { minLength: 1 }),
    }),
    env: list(
      'Environment variables for reaching the location, such as AWS_REGION or HTTPS_PROXY: [{name: ..., value: ...}].',
    ),
    envFrom: list(
      'Secrets with environment variables for reaching the location, such as AWS_ACCESS_KEY_ID: [{secretRef: {name: ...}}].',
    ),
    resources: object(
      { requests: { cpu: '50m', memory: '128Mi' }, limits: { cpu: '1', memory: '512Mi' } },
      'Resource requests and limits.',
    ),
  }),
  monitoring: group(
    'Metrics and alerts (docs/reference/ALERTS.md) for the Prometheus Operator, and dashboards for Grafana. PodMonitors and the PrometheusRule are created only if their CRDs are installed.',
    {
      enabled: boolean(false, 'Create the PodMonitors, the PrometheusRule and the dashboards.'),
      labels: strings(
        'Labels by which your Prometheus selects PodMonitors and PrometheusRules, such as {release: prometheus}.',
      ),
      interval: string('15s', 'Scrape interval.', { minLength: 1 }),
      alerts: group('The alerts.', {
        enabled: boolean(true, 'Create the PrometheusRule.'),
        labels: strings('Labels for all alerts, in addition to their severity.'),
        disabled: field(
          { type: 'array', items: { type: 'string', enum: alertNames() }, uniqueItems: true },
          [],
          'Names of alerts to leave out.',
        ),
        runbookBaseUrl: string(
          '',
          'URL of your copy of docs/runbooks. Each alert links to its page there. Empty: no links.',
          { pattern: '^$|^https?://' },
        ),
      }),
      dashboards: group('Dashboards for cluster, nodes and tenants, in a ConfigMap that the Grafana sidecar loads.', {
        enabled: boolean(true, 'Create the ConfigMap.'),
        labels: field(
          { type: 'object', additionalProperties: { type: 'string' } },
          { grafana_dashboard: '1' },
          'Labels that the sidecar looks for.',
        ),
        annotations: strings('Annotations, such as {grafana_folder: Insi}.'),
      }),
    },
  ),
  networkPolicy: group('Controls who can connect to the pods. The Raft port is open only to the other nodes.', {
    enabled: boolean(true, 'Create the NetworkPolicy.'),
    serviceMesh: boolean(
      false,
      'Allow the traffic of Istio or Linkerd: their tunnels, and all outgoing connections. The lists below do not apply to traffic in a tunnel.',
    ),
    clients: list(
      'Peers that may connect to the public port, in the format of the from field of a NetworkPolicy. Empty: everyone.',
    ),
    administration: list('Peers that may connect to the private port, in addition to the nodes. Empty: none.'),
    metrics: list(
      'Peers that may connect to the ops port. Empty: everyone. The port shows no values, but the names of tenants and, with config.metrics.entities, of their longest collections.',
    ),
    storage: list(
      'Egress rules that let all nodes reach S3 and the source of its credentials, or your proxy: [{to: [{ipBlock: {cidr: 10.0.0.8/32}}], ports: [{port: 3128}]}]. Empty: with backups in S3, the nodes may connect to any address.',
    ),
  }),
  fullnameOverride: string(
    '',
    'Name of the StatefulSet and the service, and prefix of all other names. Empty: derived from the release name. It cannot be changed after the first install.',
    { pattern: '^$|^[a-z]([-a-z0-9]*[a-z0-9])?$', maxLength: 40 },
  ),
  ignoreGlobal: boolean(false, 'Do not use the global values of a parent chart.'),
  commonLabels: strings('Labels for all objects and pods.'),
  objectPatches: field(
    {
      type: 'object',
      additionalProperties: false,
      properties: Object.fromEntries(PATCHED_OBJECTS.map((name) => [name, { type: 'object' }])),
    },
    {},
    'Patches for objects in the chart, named by kind and the part of the name that follows the release name: StatefulSet, Service-headless. Each is a JSON merge patch (RFC 7386), in which null removes a field. To change individual items of a list, use a map with their names as keys: {spec: {template: {spec: {containers: {insi: {workingDir: /tmp}}}}}}.',
  ),
  extraObjects: list('Additional objects. Templates in them are rendered.', { type: ['object', 'string'] }),
}

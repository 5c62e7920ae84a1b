// The requests that the reconciler makes to Kubernetes. All reads go to the API server's storage and not to a cache. All writes are
// server-side applies of our own fields, or are checked against the version that was read.
import { readFile } from 'node:fs/promises'
import {
  AppsV1Api,
  ApiException,
  BatchV1Api,
  CoordinationV1Api,
  CoreV1Api,
  EventsV1Api,
  HttpMethod,
  KubeConfig,
  OpenidApi,
  PatchStrategy,
  ServerConfiguration,
  V1MicroTime,
  WellKnownApi,
  createConfiguration,
} from './kubernetes.ts'
import type { RequestContext, V1Lease } from './kubernetes.ts'
import { must } from '../base/assert.ts'
import { messageOf } from '../base/errors.ts'
import { FORBIDDEN } from './denials.ts'
import { BRAKE_ANNOTATION, FIELD_MANAGER, homeOf, podView, setView } from './machines/kube-views.ts'
import type { Brake, LostDisk, PodView, SetView } from './snapshot.ts'

const NAMESPACE_FILE = '/var/run/secrets/kubernetes.io/serviceaccount/namespace'
const NAMESPACE_DEFAULT = 'default'
const REQUEST_TIMEOUT_MS = 10_000
const OK = 200
const CONFLICT = 409
/** The API server rejects longer notes. */
const NOTE_CHARS_MAX = 1_000

/** A failed request. `status` is null if there was no response. */
export class KubeFailure extends Error {
  override readonly name = 'KubeFailure'
  readonly status: number | null

  constructor(asked: string, status: number | null, reason: string) {
    super(`${asked}: ${status ?? 'no response'}: ${reason}`)
    this.status = status
  }

  get isDenied(): boolean {
    return this.status === FORBIDDEN
  }
}

export type ConfigMapData = Readonly<Record<string, string>>

export interface SecretName {
  readonly namespace: string
  readonly name: string
}

/** The fields of a Lease that the election needs. An update fails if the object no longer has this `version`. */
export interface LeaseView {
  readonly version: string
  readonly holder: string | null
  readonly durationSeconds: number
  readonly transitions: number
  readonly acquiredAt: Date | null
}

export interface EventNote {
  readonly reason: string
  readonly note: string
  readonly isWarning: boolean
}

export interface KubeHooks {
  /** Called for each write with the kind of object. */
  readonly onWrite: (object: string) => void
  /** Called for each response with the verb and the object, such as `get configmaps/insi`. */
  readonly onAnswer: (request: string, status: number | null) => void
}

export class Kube {
  readonly config: KubeConfig
  readonly namespace: string
  readonly #hooks: KubeHooks
  readonly #apps: AppsV1Api
  readonly #batch: BatchV1Api
  readonly #core: CoreV1Api
  readonly #coordination: CoordinationV1Api
  readonly #events: EventsV1Api
  readonly #openid: OpenidApi
  readonly #wellKnown: WellKnownApi

  constructor(config: KubeConfig, namespace: string, hooks: KubeHooks) {
    this.config = config
    this.namespace = namespace
    this.#hooks = hooks
    const cluster = must(config.getCurrentCluster(), 'the Kubernetes configuration has a cluster')
    const patchingBy = (strategy: PatchStrategy) =>
      createConfiguration({
        baseServer: new ServerConfiguration(cluster.server, {}),
        authMethods: { default: config },
        promiseMiddleware: [
          { pre: (context) => Promise.resolve(bounded(context, strategy)), post: (answer) => Promise.resolve(answer) },
        ],
      })
    const configuration = patchingBy(PatchStrategy.ServerSideApply)
    this.#apps = new AppsV1Api(patchingBy(PatchStrategy.MergePatch))
    this.#batch = new BatchV1Api(configuration)
    this.#core = new CoreV1Api(configuration)
    this.#coordination = new CoordinationV1Api(configuration)
    this.#events = new EventsV1Api(configuration)
    this.#openid = new OpenidApi(configuration)
    this.#wellKnown = new WellKnownApi(configuration)
  }

  /**
   * Uses the pod's service account, or the user's kubeconfig when run by hand. Rejects if there is neither. `namespace` is by default the
   * pod's, or that of the kubeconfig's context.
   */
  static async connect(namespace: string | undefined, hooks: KubeHooks): Promise<Kube> {
    const config = new KubeConfig()
    config.loadFromDefault()
    const mounted = await readFile(NAMESPACE_FILE, 'utf8').catch(() => '')
    const context = config.getContextObject(config.getCurrentContext())
    return new Kube(config, namespace ?? (mounted.trim() || context?.namespace || NAMESPACE_DEFAULT), hooks)
  }

  /** Null if it does not exist. */
  async readSet(name: string): Promise<SetView | null> {
    const set = await this.#found(`get statefulsets/${name}`, () =>
      this.#apps.readNamespacedStatefulSet({ name, namespace: this.namespace }),
    )
    return set === null ? null : setView(name, set)
  }

  /** A release keeps a partition that someone else has set. Returns false if the StatefulSet has changed since it was read. */
  setBrake({ brake: old, name, partition, resourceVersion }: SetView, brake: Brake | undefined): Promise<boolean> {
    const annotations = { [BRAKE_ANNOTATION]: brake === undefined ? null : JSON.stringify(brake) }
    const spec = { updateStrategy: { rollingUpdate: { partition: brake?.partition ?? 0 } } }
    const isOurs = brake !== undefined || partition === old?.partition
    return this.#patchSet(name, { metadata: { resourceVersion, annotations }, ...(isOurs && { spec }) })
  }

  /**
   * Gives up the fields that setBrake() has written. Otherwise, server-side apply would refuse to change them, for example in a rollback.
   * Does nothing if the StatefulSet changes meanwhile.
   */
  async leaveSet(name: string): Promise<void> {
    const { metadata: { managedFields: all = [], resourceVersion } = {} } = await this.#call(
      `get statefulsets/${name}`,
      () => this.#apps.readNamespacedStatefulSet({ name, namespace: this.namespace }),
    )
    const managedFields = all.filter(({ manager }) => manager !== FIELD_MANAGER)
    if (managedFields.length < all.length) await this.#patchSet(name, { metadata: { resourceVersion, managedFields } })
  }

  async #patchSet(name: string, body: object): Promise<boolean> {
    const isDone = await this.#unlessChanged(`patch statefulsets/${name}`, () =>
      this.#apps.patchNamespacedStatefulSet({ name, namespace: this.namespace, body, fieldManager: FIELD_MANAGER }),
    )
    if (isDone) this.#hooks.onWrite('statefulset')
    return isDone
  }

  async listPods(setName: string, labelSelector: string): Promise<PodView[]> {
    const { namespace } = this
    const list = await this.#call('list pods', () => this.#core.listNamespacedPod({ namespace, labelSelector }))
    return list.items.flatMap((pod) => podView(setName, pod))
  }

  /** Undefined unless the pod's volume can only be on one machine, and no Node has that name or label. */
  async readLostDisk(podName: string): Promise<LostDisk | undefined> {
    const name = `data-${podName}`
    const claim = await this.#found(`get persistentvolumeclaims/${name}`, () =>
      this.#core.readNamespacedPersistentVolumeClaim({ name, namespace: this.namespace }),
    )
    const [claimUid, volumeName] = [claim?.metadata?.uid, claim?.spec?.volumeName]
    if (claimUid === undefined || !volumeName) return undefined
    const volume = await this.#found('get persistentvolumes', () =>
      this.#core.readPersistentVolume({ name: volumeName }),
    )
    const home = volume === null ? undefined : homeOf(volume)
    if (home === undefined) return undefined
    const byLabel = home.label === undefined ? [] : [{ labelSelector: home.label }]
    for (const query of [...byLabel, { fieldSelector: `metadata.name=${home.machine}` }]) {
      const { items } = await this.#call('list nodes', () => this.#core.listNode(query))
      if (items.length > 0) return undefined
    }
    return { machine: home.machine, claimUid }
  }

  /** Fails if another claim has taken its place. */
  async deleteClaim(podName: string, uid: string): Promise<void> {
    const name = `data-${podName}`
    await this.#found(`delete persistentvolumeclaims/${name}`, () =>
      this.#core.deleteNamespacedPersistentVolumeClaim({
        name,
        namespace: this.namespace,
        body: { preconditions: { uid } },
      }),
    )
    this.#hooks.onWrite('claim')
  }

  /** Fails if another pod has taken its place, or if the PodDisruptionBudget does not allow it. */
  async evict({ name, uid = '' }: PodView, gracePeriodSeconds?: number): Promise<void> {
    const { namespace } = this
    const body = {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name, namespace },
      deleteOptions: { preconditions: { uid }, ...(gracePeriodSeconds && { gracePeriodSeconds }) },
    }
    await this.#found(`create pods/eviction/${name}`, () =>
      this.#core.createNamespacedPodEviction({ name, namespace, body }),
    )
    this.#hooks.onWrite('pod')
  }

  /** Fails if the pod is gone, or if another one has taken its place. */
  async annotatePod({ name, uid = '' }: PodView, annotations: Readonly<Record<string, string>>): Promise<void> {
    const { namespace } = this
    const body = { apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, uid, annotations } }
    await this.#call(`patch pods/${name}`, () =>
      this.#core.patchNamespacedPod({ name, namespace, body, fieldManager: FIELD_MANAGER, force: true }),
    )
    this.#hooks.onWrite('pod')
  }

  /** Null if it does not exist. */
  async readConfigMap(name: string): Promise<ConfigMapData | null> {
    const map = await this.#found(`get configmaps/${name}`, () =>
      this.#core.readNamespacedConfigMap({ name, namespace: this.namespace }),
    )
    return map === null ? null : (map.data ?? {})
  }

  /** Sets these keys and takes ownership of them. Does not change fields owned by others. The object must exist. */
  async applyConfigMap(name: string, data: ConfigMapData): Promise<void> {
    await this.#applyData(name, data, FIELD_MANAGER)
    this.#hooks.onWrite('configmap')
  }

  /** Like applyConfigMap(), but leaves its keys alone. Like a renewal of the Lease, this does not count as a write. */
  applyHeartbeat(name: string, data: ConfigMapData): Promise<void> {
    return this.#applyData(name, data, `${FIELD_MANAGER}-heartbeat`)
  }

  /** Like applyHeartbeat(), for other keys. Removes those of earlier calls that are not in `data`. */
  applyFacts(name: string, data: ConfigMapData): Promise<void> {
    return this.#applyData(name, data, `${FIELD_MANAGER}-facts`)
  }

  /** Like applyConfigMap(), but leaves its keys alone. Removes the keys of earlier calls that are not in `data`. */
  async applyTenantStatus(name: string, data: ConfigMapData): Promise<void> {
    await this.#applyData(name, data, `${FIELD_MANAGER}-tenants`)
    this.#hooks.onWrite('configmap')
  }

  /** Like applyTenantStatus(), for other keys. */
  async applyServiceAccounts(name: string, data: ConfigMapData): Promise<void> {
    await this.#applyData(name, data, `${FIELD_MANAGER}-service-accounts`)
    this.#hooks.onWrite('configmap')
  }

  /** The issuer of ServiceAccount tokens and its public keys, unchecked. Asks only the API server, whatever address that names for the keys. */
  async readSigner(): Promise<{ readonly issuer: unknown; readonly keys: unknown }> {
    // The library declares both answers as strings, but parses them.
    const [discovery, keySet] = (await Promise.all([
      this.#call('get .well-known/openid-configuration', () =>
        this.#wellKnown.getServiceAccountIssuerOpenIDConfiguration(),
      ),
      this.#call('get openid/v1/jwks', () => this.#openid.getServiceAccountIssuerOpenIDKeyset()),
    ])) as unknown as (Readonly<Record<string, unknown>> | null)[]
    return { issuer: discovery?.['issuer'], keys: keySet?.['keys'] }
  }

  /** The fields as text. Null if it does not exist. Secrets do not reach `onAnswer`, because a failure is reported for its tenant. */
  async readSecret({ name, namespace }: SecretName): Promise<Readonly<Record<string, string>> | null> {
    try {
      const { data = {} } = await this.#core.readNamespacedSecret({ name, namespace })
      return Object.fromEntries(
        Object.entries(data).map(([key, text]) => [key, Buffer.from(text, 'base64').toString()]),
      )
    } catch (error) {
      const failure = failureOf(`get secrets/${name}`, error)
      if (failure.status === 404) return null
      throw failure
    }
  }

  /** Like applyConfigMap(). Removes the fields of earlier calls that are now undefined. */
  async applySecret(
    { name, namespace }: SecretName,
    fields: Readonly<Record<string, string | undefined>>,
  ): Promise<void> {
    const encoded = Object.entries(fields).map(([key, text]) => [key, text && Buffer.from(text).toString('base64')])
    const body = { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace }, data: Object.fromEntries(encoded) }
    try {
      await this.#core.patchNamespacedSecret({ name, namespace, body, fieldManager: FIELD_MANAGER, force: true })
    } catch (error) {
      throw failureOf(`patch secrets/${name}`, error)
    }
    this.#hooks.onWrite('secret')
  }

  async #applyData(name: string, data: ConfigMapData, fieldManager: string): Promise<void> {
    const { namespace } = this
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace }, data }
    await this.#call(`patch configmaps/${name}`, () =>
      this.#core.patchNamespacedConfigMap({ name, namespace, body, fieldManager, force: true }),
    )
  }

  /** Jobs that were started from it by hand also count as its success. */
  async readCronJob(name: string): Promise<{ createdAt: Date | undefined; succeededAt: Date | undefined }> {
    const { namespace } = this
    const job = await this.#found(`get cronjobs/${name}`, () => this.#batch.readNamespacedCronJob({ name, namespace }))
    return { createdAt: job?.metadata?.creationTimestamp, succeededAt: job?.status?.lastSuccessfulTime }
  }

  /** Creates a free one if it does not exist. */
  async readLease(name: string): Promise<LeaseView> {
    const lease = await this.#found(`get leases/${name}`, () =>
      this.#coordination.readNamespacedLease({ name, namespace: this.namespace }),
    )
    return leaseView(lease ?? (await this.#createLease(name)))
  }

  /** Changes nothing if another process has just created it, because this field manager owns no fields. */
  #createLease(name: string): Promise<V1Lease> {
    const { namespace } = this
    const body = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: { name, namespace } }
    return this.#call(`patch leases/${name}`, () =>
      this.#coordination.patchNamespacedLease({ name, namespace, body, fieldManager: `${FIELD_MANAGER}-creation` }),
    )
  }

  /** Returns false if the Lease has been changed since `lease.version`. */
  applyLease(name: string, lease: LeaseView, renewedAt: Date): Promise<boolean> {
    const { namespace } = this
    const { acquiredAt, durationSeconds, holder, transitions, version } = lease
    const body = {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name, namespace, resourceVersion: version },
      spec: {
        holderIdentity: holder ?? '',
        leaseDurationSeconds: durationSeconds,
        leaseTransitions: transitions,
        renewTime: new V1MicroTime(renewedAt),
        ...(acquiredAt === null ? {} : { acquireTime: new V1MicroTime(acquiredAt) }),
      },
    }
    return this.#unlessChanged(`patch leases/${name}`, () =>
      this.#coordination.patchNamespacedLease({ name, namespace, body, fieldManager: FIELD_MANAGER, force: true }),
    )
  }

  /** Creates an Event for the StatefulSet. `name` must be unique. */
  async createEvent(name: string, set: SetView, reporter: string, at: string, { reason, note, isWarning }: EventNote) {
    const { namespace } = this
    const body = {
      metadata: { name, namespace },
      eventTime: new V1MicroTime(at),
      reportingController: FIELD_MANAGER,
      reportingInstance: reporter,
      action: reason,
      reason,
      note: note.slice(0, NOTE_CHARS_MAX),
      type: isWarning ? 'Warning' : 'Normal',
      regarding: { apiVersion: 'apps/v1', kind: 'StatefulSet', name: set.name, namespace, uid: set.uid },
    }
    await this.#call('create events', () => this.#events.createNamespacedEvent({ namespace, body }))
    this.#hooks.onWrite('event')
  }

  /**
   * False if that is not certain. The Role cannot read the namespace, but Kubernetes says so when it refuses to create something. This is a
   * dry run, which stores nothing.
   */
  async isNamespaceDeleted(): Promise<boolean> {
    const { namespace } = this
    const body = {
      metadata: { name: FIELD_MANAGER, namespace },
      eventTime: new V1MicroTime(0),
      reportingController: FIELD_MANAGER,
      reportingInstance: FIELD_MANAGER,
      action: 'Check',
      reason: 'Check',
      type: 'Normal',
      regarding: { namespace },
    }
    return this.#events.createNamespacedEvent({ namespace, body, dryRun: 'All' }).then(() => false, isTerminating)
  }

  /** False if the object no longer has the version in the request. */
  async #unlessChanged(asked: string, request: () => Promise<unknown>): Promise<boolean> {
    try {
      await this.#call(asked, request)
      return true
    } catch (error) {
      if (error instanceof KubeFailure && error.status === CONFLICT) return false
      throw error
    }
  }

  async #found<T>(asked: string, request: () => Promise<T>): Promise<T | null> {
    try {
      return await this.#call(asked, request)
    } catch (error) {
      if (error instanceof KubeFailure && error.status === 404) return null
      throw error
    }
  }

  /** `asked` is the verb and the object, such as `get configmaps/insi` or `list pods`. */
  async #call<T>(asked: string, request: () => Promise<T>): Promise<T> {
    try {
      const answer = await request()
      this.#hooks.onAnswer(asked, OK)
      return answer
    } catch (error) {
      const failure = failureOf(asked, error)
      this.#hooks.onAnswer(asked, failure.status)
      throw failure
    }
  }
}

/** The API client has no timeout of its own, and takes every patch for a JSON Patch. */
function bounded(context: RequestContext, strategy: PatchStrategy): RequestContext {
  context.setSignal(AbortSignal.timeout(REQUEST_TIMEOUT_MS))
  if (context.getHttpMethod() === HttpMethod.PATCH) context.setHeaderParam('Content-Type', strategy)
  return context
}

function isTerminating(error: unknown): boolean {
  if (!(error instanceof ApiException)) return false
  try {
    const { details } = JSON.parse(error.body as string) as { details?: { causes?: { reason?: string }[] } }
    return details?.causes?.some(({ reason }) => reason === 'NamespaceTerminating') === true
  } catch {
    return false
  }
}

function failureOf(asked: string, error: unknown): KubeFailure {
  if (!(error instanceof ApiException)) {
    const cause = error instanceof Error ? error.cause : undefined
    return new KubeFailure(asked, null, cause === undefined ? messageOf(error) : messageOf(cause))
  }
  const body: unknown = error.body
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const told = /"message":"((?:[^"\\]|\\.)*)"/.exec(text)?.[1]
  return new KubeFailure(asked, error.code, told ?? text.slice(0, 200))
}

function leaseView({ metadata, spec }: V1Lease): LeaseView {
  return {
    version: metadata?.resourceVersion ?? '',
    holder: spec?.holderIdentity === undefined || spec.holderIdentity === '' ? null : spec.holderIdentity,
    durationSeconds: spec?.leaseDurationSeconds ?? 0,
    transitions: spec?.leaseTransitions ?? 0,
    acquiredAt: spec?.acquireTime ?? null,
  }
}

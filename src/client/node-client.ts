// The exports of `insi/client`: the client for programs in which this whole package is installed. It can also administer the cluster, and
// accepts other TLS certificates. It also has the names that earlier releases used.
import { Readable } from 'node:stream'
import { systemClock } from '../base/clock.ts'
import type { ClusterMember as CurrentMember } from '../contract/cluster-view.ts'
import type { Limits as CurrentLimits } from '../contract/entity-routes.ts'
import { ERRORS as CATALOG } from '../contract/errors.ts'
import type { ErrorEntry } from '../contract/errors.ts'
import type { EntityInsight as CurrentEntity } from '../contract/insight-routes.ts'
import { ROOT_KEY } from '../contract/key-shapes.ts'
import { AdminClient } from './admin-client.ts'
import { Blobs, UPLOAD_OPTIONS } from './blobs.ts'
import type { FileContent, UploadOptions } from './blobs.ts'
import type { Target } from './client.ts'
import { Cluster as CurrentCluster } from './cluster.ts'
import type { ClusterStep as CurrentStep } from './cluster.ts'
import { Entities as EntitiesByKey, LimitsClient as CurrentLimitsClient } from './entities.ts'
import type { CreatedEntity, LimitChanges } from './entities.ts'
import { Insight as CurrentInsight } from './insight.ts'
import type { KeyValueStore } from './key-values.ts'
import { Keys as CurrentKeys } from './keys.ts'
import type { KeyOptions, KeyRules, NewKey } from './keys.ts'
import { checked, withoutAbsent } from './options.ts'
import type { ApiKey, CallOptions, ClientOptions, PageOptions, ReadOptions } from './options.ts'
import { Transactions as CurrentTransactions } from './transactions.ts'
import type { Operation, OperationResult } from './transactions.ts'
import { HttpClient } from './transport/http.ts'
import { NodeTransport } from './transport/node-transport.ts'
import type { NodeTransportOptions } from './transport/node-transport.ts'

export * from './index.ts'
export type { ErrorEntry } from '../contract/errors.ts'
export type { Quorum, StepOutcome, StepPlan } from '../contract/cluster-view.ts'
export type { OperationRates } from '../contract/insight-routes.ts'
export type { Cluster, Insight, Keys, Transactions }
export { ENTITY_LIMITS_DEFAULT, Entities, Entity } from './named-entities.ts'
export { ScopedStore } from './named-entities.ts'

/** All errors of the API by code. */
export const ERRORS: Readonly<Record<string, ErrorEntry>> = CATALOG

export type NodeClientOptions = ClientOptions & Pick<NodeTransportOptions, 'ca' | 'connectTimeoutMs' | 'skipVerify'>

// Types of earlier releases. Responses have both the current names and the former ones.
export type Cache = KeyValueStore
export type ClusterMember = ReturnType<typeof memberOf>
export type ClusterStatus = Awaited<ReturnType<Cluster['status']>>
/** `nodeId` is the former name of a transfer's `target`. */
type Transfer = Extract<CurrentStep, { action: 'transfer' }> & { readonly nodeId?: string }
export type ClusterStep = Exclude<CurrentStep, { action: 'transfer' }> | Transfer
export type CreatedKey = CreatedEntity
export type EntityInsight = ReturnType<typeof entityOf>
export type KeysOptions = PageOptions
export type Limits = LimitChanges
export type PingAnswer = Awaited<ReturnType<InsiClient['ping']>>
export type Usage = UsageAndLimits['usage']
export type UsageAndLimits = Awaited<ReturnType<LimitsClient['own']>>

const limitsOf = <Of extends Pick<CurrentLimits, 'eventsPerDay'>>(limits: Of) => ({
  ...limits,
  events: limits.eventsPerDay,
})
function stepOf(step: ClusterStep): CurrentStep {
  if (step.action !== 'transfer') return step
  const { nodeId, ...rest } = step
  return { target: nodeId, ...rest }
}
const memberOf = (member: CurrentMember) => ({ ...member, leader: member.isLeader })
const resultOf = (result: OperationResult) => ({ ...result, error_type: result.errorType, event_id: result.eventId })
const entityOf = (entity: CurrentEntity) => ({
  ...entity,
  key: entity.token,
  dataScopeUuid: entity.scopeUuid,
  usage: { ...entity.usage, ...entity.usage.usage },
  limits: limitsOf(entity.usage.limits),
})

class LimitsClient extends CurrentLimitsClient {
  override async own(options?: ReadOptions) {
    const { limits, usage } = await super.own(options)
    return { usage, limits: limitsOf(limits) }
  }

  override async of(apiKey: string, options?: ReadOptions) {
    const { limits, usage } = await super.of(apiKey, options)
    return { usage, limits: limitsOf(limits) }
  }
}

class Transactions extends CurrentTransactions {
  override async batch(operations: readonly Operation[], options?: CallOptions) {
    return (await super.batch(operations, options)).map(resultOf)
  }

  override async txn(lists: Parameters<CurrentTransactions['txn']>[0], options?: CallOptions) {
    const outcome = await super.txn(lists, options)
    return { ...outcome, results: outcome.results.map(resultOf) }
  }
}

class Insight extends CurrentInsight {
  override async entity(key: string, options?: ReadOptions) {
    return entityOf(await super.entity(key, options))
  }

  override async entityByAlias(alias: string, options?: ReadOptions) {
    return entityOf(await super.entityByAlias(alias, options))
  }

  /** The page is also the list of its entities. */
  override async entities(options?: PageOptions) {
    const { entities, nextOffset } = await super.entities(options)
    const all = entities.map(entityOf)
    return Object.assign([...all], { entities: all, nextOffset })
  }
}

class Cluster extends CurrentCluster {
  override async status(options?: CallOptions) {
    const status = await super.status(options)
    return { ...status, members: status.members.map(memberOf) }
  }

  override async members(options?: CallOptions) {
    return (await super.members(options)).map(memberOf)
  }

  override async step(step: ClusterStep, options?: CallOptions) {
    return super.step(stepOf(step), options)
  }

  override async plan(step: ClusterStep, options?: CallOptions) {
    return super.plan(stepOf(step), options)
  }

  override async backup(options?: ReadOptions): Promise<Readable> {
    return Readable.from(await super.backup(options))
  }
}

/** Only replaces a file if `overwrite` is true, as in earlier releases. */
class CarefulBlobs extends Blobs {
  override async set(key: string, content: FileContent, options: UploadOptions = {}): Promise<number> {
    return super.set(key, content, { overwrite: false, ...checked(options, ...UPLOAD_OPTIONS) })
  }
}

/** With the root key, these methods create and delete entities, because earlier releases had no `entities`. */
class Keys extends CurrentKeys {
  override async create(name: string, rights: KeyOptions | KeyRules, options?: CallOptions): Promise<NewKey>
  override async create(name: string, options?: CallOptions): Promise<CreatedEntity>
  override async create(
    name: string,
    rights: KeyOptions | KeyRules | CallOptions = {},
    options?: CallOptions,
  ): Promise<CreatedEntity | NewKey> {
    if ('permissions' in rights || 'allow' in rights || 'keyPrefixes' in rights || 'topics' in rights)
      return super.create(name, rights, options)
    return new EntitiesByKey(this.http).create(name, rights)
  }

  override async delete(key: string, options?: CallOptions): Promise<void> {
    const { apiKey } = this.http
    const isRoot = typeof apiKey === 'string' && ROOT_KEY.test(apiKey)
    await (isRoot ? new EntitiesByKey(this.http).delete(key, options) : super.delete(key, options))
  }
}

export class InsiClient extends AdminClient {
  override readonly blobs: Blobs
  override readonly keys: Keys
  override readonly limits: LimitsClient
  override readonly transactions: Transactions
  override readonly insight: Insight
  override readonly cluster: Cluster
  readonly #http: HttpClient

  constructor(options: NodeClientOptions | HttpClient) {
    const http = options instanceof HttpClient ? options : httpClientOf(options)
    super(http)
    this.#http = http
    this.blobs = new CarefulBlobs(http)
    this.keys = new Keys(http)
    this.limits = new LimitsClient(http)
    this.transactions = new Transactions(http)
    this.insight = new Insight(http)
    this.cluster = new Cluster(http)
  }

  override async ping(options?: CallOptions) {
    const answer = await super.ping(options)
    return { ...answer, 'node-badge-id': answer.badgeId }
  }

  override withKey(apiKey: string): InsiClient {
    return new InsiClient(this.#http.withKey(apiKey))
  }
}

function httpClientOf(given: NodeClientOptions): HttpClient {
  const { ca, connectTimeoutMs, skipVerify, ...options } = withoutAbsent(given)
  const { clock = systemClock } = options
  return new HttpClient({ transport: new NodeTransport({ clock, ca, connectTimeoutMs, skipVerify }), ...options })
}

/** Like connect() in `insi-client`. */
export function connect(
  target: Target | readonly Target[],
  apiKey: ApiKey,
  options: Omit<NodeClientOptions, 'endpoints' | 'apiKey'> = {},
): InsiClient {
  const endpoints = [target].flat().map((one) => (typeof one === 'string' ? { publicUrl: one } : one))
  return new InsiClient({ ...options, endpoints, apiKey })
}

// A node for HTTP tests: the real services and listeners on free ports, with an in-memory state machine and no replication.
import { mkdtemp, rm } from 'node:fs/promises'
import { Agent } from 'node:http'
import os from 'node:os'
import path from 'node:path'
import { silentLog } from '../../../src/base/log.ts'
import type { Log, LogLevel, LogLevelControl } from '../../../src/base/log.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Random } from '../../../src/base/random.ts'
import type { TlsMaterial } from '../../../src/tls/tls-material.ts'
import { rootKeyOf } from '../../../src/contract/root-key.ts'
import type { WitnessReport } from '../../../src/contract/cluster-view.ts'
import { createHttp } from '../../../src/http/create-http.ts'
import type { HttpListeners } from '../../../src/http/create-http.ts'
import { Metrics } from '../../../src/metrics/metrics.ts'
import { activityOf } from '../../../src/redis/session/activity.ts'
import { reportOf } from '../../../src/redis/session/tenant-report.ts'
import type { ConnectionDeps } from '../../../src/redis/session/connection.ts'
import { openCacheState } from '../../../src/cache/cache-state.ts'
import type { CacheState } from '../../../src/cache/cache-state.ts'
import { HEAD_READERS, runRequest, worksOverHttp } from '../../../src/dispatch/http-requests.ts'
import { runSubscription } from '../../../src/dispatch/http-subscriptions.ts'
import { liveCommandsOf } from '../../../src/dispatch/live/sources.ts'
import { connectionDepsOf, createRedisService } from '../../../src/dispatch/redis-service.ts'
import type { RedisService } from '../../../src/dispatch/redis-service.ts'
import type { Engine } from '../../../src/executor/formats.ts'
import type { ClusterAdmin } from '../../../src/services/maintenance/cluster.ts'
import { createServices } from '../../../src/services/services.ts'
import type { Services, ServicesDeps } from '../../../src/services/services.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { BlobFiles } from '../../../src/storage/blob-files.ts'
import { ReplaceableMemoryStore } from '../memory/replaceable-memory-store.ts'
import { checkAnswer } from '../answer-check.ts'
import { SECRET, configOf } from './config-of.ts'
import { startChosenProxy } from '../connections/chosen-proxy.ts'
import type { ReverseProxy } from '../connections/reverse-proxy.ts'
import { sendRequest } from '../connections/http-call.ts'
import type { Answer } from '../connections/http-call.ts'
import { reusedThreads } from './reused-threads.ts'
import { SingleNodeAdmin } from './single-node-admin.ts'
import { chooseCache } from './choose-cache.ts'
import { CACHE_BYTES_MAX, startCache } from './start-cache.ts'
import { SingleNodeReplicator } from './single-node-replicator.ts'
import { unwatched } from './unwatched.ts'

export { SECRET } from './config-of.ts'
export type { Answer } from '../connections/http-call.ts'

export const ROOT_KEY = rootKeyOf(SECRET)

export interface HttpNodeOptions {
  readonly engineOf?: (clock: Clock) => Engine
  /** Additional lines for cluster.yaml. */
  readonly config?: string
  readonly clock?: Clock
  readonly random?: Random
  readonly log?: Log
  /** By default, the node is the only member, and membership changes do nothing. */
  readonly clusterAdmin?: ClusterAdmin
  /** The log level that the log routes change. By default, changing it has no effect. */
  readonly logLevel?: LogLevelControl
  /** Certificate and key of the public and private listeners. By default, they use plain HTTP. */
  readonly tls?: TlsMaterial
  readonly services?: Partial<ServicesDeps>
  readonly stores?: ReplaceableMemoryStore
}

class PlainLevel implements LogLevelControl {
  level: LogLevel = 'warn'

  setLevel(level: LogLevel): void {
    this.level = level
  }
}

export interface CallOptions {
  readonly method?: string
  /** Sent as `Authorization: Bearer <token>`. */
  readonly token?: string
  /** Strings and buffers are sent unchanged, and other values as JSON. */
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
}

export class HttpNode {
  readonly witnessReports: WitnessReport[] = []
  readonly services: Services
  readonly servicesDeps: ServicesDeps
  readonly metrics: Metrics
  readonly replicator: SingleNodeReplicator
  readonly state: StateMachine
  readonly cacheState: CacheState
  readonly listeners: HttpListeners
  readonly redis: RedisService
  readonly connectionDeps: ConnectionDeps
  /** What the services and listeners have in common. */
  readonly parts: Pick<Parameters<typeof createHttp>[0], 'config' | 'clock' | 'random' | 'log' | 'reader'>
  /** The directory with the blob files. */
  readonly directory: string
  readonly #agent = new Agent({ keepAlive: true })
  #ports = { public: 0, private: 0, ops: 0 }
  #proxy: ReverseProxy | undefined

  private constructor(
    state: StateMachine,
    cacheState: CacheState,
    blobs: { files: BlobFiles; directory: string },
    options: HttpNodeOptions,
  ) {
    const config = configOf(`rootPrefix: the-root-prefix\n${options.config ?? ''}`)
    this.state = state
    this.cacheState = cacheState
    this.directory = blobs.directory
    const clock = options.clock ?? systemClock
    this.replicator = new SingleNodeReplicator(state, clock)
    this.metrics = new Metrics({ version: '1.2.3', runtimeVersion: 'v26', nodeId: 'node0' })
    const deps = {
      cacheState,
      config,
      clock,
      random: options.random ?? systemRandom,
      log: options.log ?? silentLog,
      reader: state.reader,
      replicator: this.replicator,
      clusterAdmin: options.clusterAdmin ?? new SingleNodeAdmin(),
      snapshots: state,
      blobFiles: blobs.files,
    }
    this.parts = deps
    this.servicesDeps = {
      ...unwatched(deps.clock),
      ...deps,
      version: '1.2.3',
      rateObserver: this.metrics.rates,
      ...options.services,
    }
    this.services = createServices(this.servicesDeps)
    state.setChangeListener(this.services.changes)
    this.services.subscriptions.start()
    const redisDeps = {
      ...deps,
      nodeId: 'node0',
      services: this.services,
      metrics: this.metrics.redis,
      version: '1.2.3',
    }
    const engine = (options.engineOf ?? reusedThreads)(deps.clock)
    this.redis = createRedisService(redisDeps, engine)
    this.connectionDeps = connectionDepsOf(redisDeps, this.redis)
    this.listeners = createHttp({
      ...deps,
      ...HEAD_READERS,
      onLocationChecked: () => {},
      onWitnessReport: (witnessReport) => this.witnessReports.push(witnessReport),
      onReplacement: ({ clusterId }) => ({
        state: 'leader',
        clusterId,
        formerIds: [],
        through: 0,
        checkedValue: null,
        problem: null,
      }),
      isRedisCommand: worksOverHttp,
      activityOf: (caller) => activityOf(this.connectionDeps, caller),
      reportOf: (caller) => reportOf(this.connectionDeps, caller),
      subscribeRedis: (request) => runSubscription(this.connectionDeps, request),
      runRedis: (request) => runRequest(this.connectionDeps, request),
      liveCommandsOf: (caller, request) => liveCommandsOf(this.connectionDeps, caller, request),
      nodeId: 'node0',
      services: this.services,
      metrics: this.metrics,
      logLevel: options.logLevel ?? new PlainLevel(),
      tls: options.tls ?? null,
      version: '1.2.3',
      runtimeVersion: 'v26',
    })
  }

  static async start(options: HttpNodeOptions = {}): Promise<HttpNode> {
    const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-http-'))
    const blobs = { directory, files: await BlobFiles.open(directory) }
    const state = await StateMachine.open(options.stores ?? new ReplaceableMemoryStore())
    const node = new HttpNode(state, await openCacheState(state, CACHE_BYTES_MAX), blobs, options)
    const { listeners, services } = node
    await startCache(services.cacheGroup)
    node.#ports = {
      public: await listeners.public.start(),
      private: await listeners.private.start(),
      ops: (await listeners.ops?.start()) ?? 0,
    }
    if (options.tls === undefined) {
      const ports = { publicPort: node.#ports.public, privatePort: node.#ports.private }
      node.#proxy = await startChosenProxy([ports], 'publicPort', '')
      node.#ports.public = Number(new URL(node.#proxy.url).port)
    }
    return node
  }

  port(listener: 'public' | 'private' | 'ops'): number {
    return this.#ports[listener]
  }

  /** Sends a request, and checks the response against the API description. */
  async call(listener: 'public' | 'private' | 'ops', path: string, options: CallOptions = {}): Promise<Answer> {
    const { method = options.body === undefined ? 'GET' : 'POST', token, body } = options
    const bytes = body === undefined || typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body)
    const headers: Record<string, string> = { ...options.headers }
    if (token !== undefined) headers['Authorization'] = `Bearer ${token}`
    const place = { host: '127.0.0.1', port: this.port(listener), path, agent: this.#agent }
    const answer = await sendRequest({ ...place, method, headers }, bytes)
    checkAnswer(method, path, answer)
    return answer
  }

  /** Creates a tenant that has chosen database 1 as its cache, so that a test has both kinds. Returns its API key. */
  async createKey(name = 'test'): Promise<string> {
    const key = await this.createDurableKey(name)
    await chooseCache(this.services, key)
    return key
  }

  /** Creates a tenant with the default settings. */
  async createDurableKey(name = 'test'): Promise<string> {
    const answer = await this.call('private', '/db/api/v1/admin/api/create', {
      token: ROOT_KEY,
      body: { key_name: name },
    })
    return (answer.json() as { readonly key: string }).key
  }

  async stop(): Promise<void> {
    await this.#proxy?.stop()
    await this.services.cacheGroup.stop()
    this.#agent.destroy()
    this.services.health.stop()
    await this.services.subscriptions.stop()
    await this.services.upkeep.stop()
    const { public: publicListener, private: privateListener, ops } = this.listeners
    await Promise.all([publicListener.stop(), privateListener.stop(), ops?.stop()])
    this.redis.close()
    await this.services.blobs.staged.keep()
    await this.state.close()
    await rm(this.directory, { recursive: true })
  }
}

// A release on a simulated StatefulSet. The API server and the nodes respond over real HTTP, and the reconciler is the real one. A
// test can kill it after any of its actions.
import { CLUSTER_STATUS } from '../../../src/contract/cluster-view.ts'
import type { ClusterStatus } from '../../../src/contract/cluster-view.ts'
import { LOADED_ACCOUNTS } from '../../../src/contract/insight-routes.ts'
import { SERVICE_ACCOUNTS_FILE } from '../../../src/contract/service-accounts.ts'
import { hash } from 'node:crypto'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import { silentLog } from '../../../src/base/log.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { secretOf } from '../../../src/config/secret-text.ts'
import { planStep } from '../../../src/replication/membership/cluster-plan.ts'
import { quorumOf } from '../../../src/replication/membership/cluster-view.ts'
import { ReconcilerMetrics } from '../../../src/metrics/reconciler-metrics.ts'
import { Denials } from '../../../src/reconciler/denials.ts'
import { Kube } from '../../../src/reconciler/kube.ts'
import { namesOf } from '../../../src/reconciler/deps.ts'
import type { ReconcilerDeps } from '../../../src/reconciler/deps.ts'
import type { Action } from '../../../src/reconciler/plan.ts'
import { RaftAccess } from '../../../src/reconciler/raft-access.ts'
import { Reconciler } from '../../../src/reconciler/reconciler.ts'
import { KubeServer } from './kube-server.ts'
import { SimulatedSet } from './simulated-set.ts'

const PREFIX = '/db/api/v1/cluster/'
export const OPTIONS = { settleMs: 30_000, inviteMs: 5_000 }
const ADDRESSING = {
  headlessService: 'insi-headless',
  namespace: 'shop',
  clusterDomain: 'cluster.local',
  ports: { public: 8080, private: 8081, raft: 7000, ops: 9090 },
}

type Fields = Readonly<Record<string, unknown>>

export interface Instance {
  readonly reconciler: Reconciler
  readonly metrics: ReconcilerMetrics
  readonly denials: Denials
  readonly kube: Kube
  readonly deps: ReconcilerDeps
  close(): void
}

export class ReconciledRelease {
  readonly world: SimulatedSet
  readonly kube: KubeServer
  /** The keys that the reconciler has, and the one that each node accepts. */
  apiKeys = ['root']
  keyOf: (nodeId: string) => string = () => 'root'
  /** All nodes have an address on this machine. */
  hostOf = (nodeId: string): string => `127.0.0.${10 + Number(nodeId.slice(5))}`
  /** The nodes that are still copying files from others. */
  readonly copying = new Set<string>()
  /** The nodes whose container keeps crashing. Their pods are running all the same. */
  readonly crashing = new Set<string>()
  /** What a node says about its data, where that differs from a healthy one. */
  readonly dataStatus = new Map<string, object>()
  /** Answers the requests that are not about the members. */
  admin: (url: string, text: string) => Promise<{ status: number; body: unknown }> = () =>
    Promise.resolve({ status: 404, body: {} })
  /** The ServiceAccounts that a node has loaded. Undefined for a node of 0.8.0. */
  loadedBy = (_nodeId: string): string | undefined => this.kube.data('insi')[SERVICE_ACCOUNTS_FILE]
  /** All actions in order: writes to Kubernetes and membership changes. */
  readonly effects: string[] = []
  /** The number of actions left until the reconciler is cut off. It does not learn the result of the last one. */
  #livesFor = Number.POSITIVE_INFINITY
  #isDead = false
  readonly #nodes = createServer((request, response) => void this.#answerAsNode(request, response))

  private constructor(kube: KubeServer, world: SimulatedSet) {
    this.world = world
    this.kube = kube
    kube.gate = (request, isDone) =>
      request.includes('leases/') ? true : isDone ? this.#happened(request) : !this.#isDead
    kube.pods = () => this.#pods()
    kube.put('statefulsets', 'apps/v1', 'StatefulSet', 'insi')
    kube.put('configmaps', 'v1', 'ConfigMap', 'insi')
    for (const name of ['insi-status', 'insi-identity']) kube.put('configmaps', 'v1', 'ConfigMap', name)
    this.#showSet()
  }

  static async start(volumes?: 'local'): Promise<ReconciledRelease> {
    const release = new ReconciledRelease(await KubeServer.start(), new SimulatedSet(volumes))
    await new Promise<void>((resolve) => release.#nodes.listen(0, '0.0.0.0', resolve))
    return release
  }

  async stop(): Promise<void> {
    await this.kube.stop()
    this.#nodes.closeAllConnections()
    await new Promise((resolve) => this.#nodes.close(resolve))
  }

  /** A new reconciler without any memory. Uses the time of the world unless `clock` is given. */
  begin(clock: Clock = this.#clock()): Instance {
    this.#livesFor = Number.POSITIVE_INFINITY
    this.#isDead = false
    const metrics = new ReconcilerMetrics({ version: '1', runtimeVersion: 'v26' })
    const denials = new Denials(clock, (request, isDenied) =>
      metrics.set('insi_reconciler_denied', isDenied ? 1 : 0, { request }),
    )
    const kube = new Kube(this.kube.config, 'shop', {
      onWrite: (object) => metrics.count('insi_reconciler_writes_total', { object }),
      onAnswer: (request, status) => denials.answered(request, status),
    })
    const { port } = this.#nodes.address() as AddressInfo
    const credentials = () => ({ apiKeys: this.apiKeys, skipVerify: false, ca: undefined })
    const endpointOf = (nodeId: string) => ({ publicUrl: `http://${this.hostOf(nodeId)}:${port}` })
    const raft = new RaftAccess({ credentials, addressing: ADDRESSING, endpointOf, nodeUrl: undefined })
    const log = silentLog
    const names = namesOf('insi')
    const rest = {
      addressing: ADDRESSING,
      random: systemRandom,
      self: systemRandom.uuid(),
      backupCronJob: null,
      readCa: () => Promise.resolve(undefined),
      secretOf,
    }
    const deps = { kube, raft, denials, names, clock, log, metrics, ...rest }
    return { reconciler: new Reconciler(deps, OPTIONS), metrics, denials, kube, deps, close: () => raft.close() }
  }

  /** Cuts off the next reconciler after this number of actions. */
  killAfter(effects: number): void {
    this.#livesFor = effects
    this.#isDead = effects === 0
  }

  get isDead(): boolean {
    return this.#isDead
  }

  /** Advances the time and lets the Kubernetes controllers work. */
  step(replicas: number): void {
    this.world.replicas = replicas
    this.world.step()
    this.#showSet()
  }

  /** The members match the StatefulSet, and the reconciler says so. */
  isSettled(): boolean {
    return this.world.isConverged() && this.kube.data('insi-status')['settledReplicas'] === String(this.world.replicas)
  }

  #clock(): Clock {
    return {
      nowMs: () => this.world.nowMs,
      monotonicMs: () => this.world.nowMs,
      after: (delayMs, callback) => systemClock.after(delayMs, callback),
      every: (intervalMs, callback) => systemClock.every(intervalMs, callback),
    }
  }

  #showSet(): void {
    const set = this.kube.objects.get('statefulsets/insi')
    if (set !== undefined) set['spec'] = { replicas: this.world.replicas, selector: { matchLabels: { app: 'insi' } } }
  }

  #pods() {
    return this.world.snapshot(0).pods.map((pod) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        name: pod.name,
        uid: pod.uid,
        ownerReferences: [{ kind: 'StatefulSet', name: 'insi' }],
        ...(pod.isTerminating ? { deletionTimestamp: '2026-01-01T00:00:00Z' } : {}),
      },
      status: {
        phase: pod.isRunning ? 'Running' : 'Pending',
        conditions: [{ type: 'Ready', status: pod.isReady ? 'True' : 'False' }],
      },
    }))
  }

  /** Returns whether the reconciler receives the response. */
  #happened(effect: string): boolean {
    this.effects.push(effect)
    this.#livesFor -= 1
    if (this.#livesFor <= 0) this.#isDead = true
    return !this.#isDead
  }

  async #answerAsNode(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const text = await textOf(request)
    const path = (request.url ?? '').slice(PREFIX.length)
    const nodeId = `insi-${Number(request.socket.localAddress?.split('.').at(-1)) - 10}`
    const fields = (text === '' ? {} : JSON.parse(text)) as Fields
    const isWrite = request.method !== 'GET'
    const isUp = this.world.snapshot(0).pods.some((pod) => pod.name === nodeId && pod.isRunning)
    if (!isUp || (isWrite && this.#isDead)) {
      request.socket.destroy()
      return
    }
    if (request.headers.authorization !== this.keyOf(nodeId)) {
      const refusal = { error_type: 'AUTHENTICATION_FAILED', message: 'unknown key', hint: '', request_id: '1' }
      response.writeHead(401, { 'content-type': 'application/json' }).end(JSON.stringify(refusal))
      return
    }
    const loaded = request.url === LOADED_ACCOUNTS.path ? this.loadedBy(nodeId) : undefined
    if (loaded !== undefined) {
      const body = { node_id: nodeId, sha256: hash('sha256', loaded) }
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body))
      return
    }
    if (request.url?.startsWith(PREFIX) === false || path === 'testify') {
      const { status, body } = await this.admin(request.url ?? '', text)
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
      return
    }
    const isCrashing = path === 'add' && this.crashing.has(String(fields['node_id']))
    const refusal = isCrashing ? refusalOf('MEMBER_NOT_READY', 'no node responds') : this.#refusalOf(path, fields)
    const { status, body } = refusal ?? this.#answer(nodeId, path, fields)
    if (isWrite && status === 200 && !this.#happened(path)) request.socket.destroy()
    else response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  }

  /** The answer of a leader that refuses to remove a member. Null if it agrees. */
  #refusalOf(path: string, fields: Fields): { status: number; body: unknown } | null {
    if (path !== 'remove') return null
    const status = this.#clusterStatus('insi-0')
    const view = { ...status, quorum: quorumOf(status.members) }
    if (view.leader === null) return null
    const which = { nodeId: String(fields['node_id']), incarnation: String(fields['incarnation']) }
    const step = { type: 'remove' as const, ...which, force: fields['force'] === true }
    const { code, reason, verdict } = planStep(view, step, (memberId) => this.copying.has(memberId.split('/')[0] ?? ''))
    return verdict === 'refused' ? refusalOf(code, reason) : null
  }

  #answer(nodeId: string, path: string, fields: Fields): { status: number; body: unknown } {
    if (path === 'status') return { status: 200, body: CLUSTER_STATUS.toWire(this.#clusterStatus(nodeId)) }
    const id = String(fields['node_id'])
    const member = { memberId: `${id}/${String(fields['incarnation'])}` }
    const target = String(fields['target'])
    const action = { type: path, nodeId: path === 'transfer' ? target : id, member } as unknown as Action
    const before = this.world.describe()
    this.world.perform(action)
    return { status: 200, body: { changed: this.world.describe() !== before, plan: PLAN } }
  }

  #clusterStatus(nodeId: string): ClusterStatus {
    const { raft } = this.world.snapshot(0)
    return {
      state: raft === null ? 'no_quorum' : 'ok',
      clusterId: 'c',
      leader: raft?.leader ?? null,
      term: 1,
      commitIndex: 1,
      membershipIndex: 1,
      settled: raft?.isSettled === true,
      quorum: { voters: 1, size: 1, active: null, margin: null },
      members: (raft?.members ?? []).map((member) => ({
        ...member,
        raftAddress: `${nodeId}:7000`,
        storing: member.active,
        problem: null,
        diskRoom: 'ample',
      })),
      data: {
        nodeId,
        isChecking: false,
        checkedAt: null,
        lostValues: 0,
        hasAllFiles: true,
        ...this.dataStatus.get(nodeId),
      },
    }
  }
}

export function refusalOf(code: string | null, message: string) {
  return { status: 409, body: { error_type: code, message, hint: '', request_id: '1' } }
}

const QUORUM = { voters: 1, size: 1, active: 1, margin: 0 }
const PLAN = {
  action: 'add',
  member_id: null,
  verdict: 'allowed',
  code: null,
  reason: 'it is',
  warnings: [],
  voters_before: [],
  voters_after: [],
  quorum_before: QUORUM,
  quorum_after: QUORUM,
}

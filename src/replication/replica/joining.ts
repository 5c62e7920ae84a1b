// Adds a new node to a cluster. Finds or creates the cluster, and durably records it before the node acts as a member.
import { delay } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { majorityOf } from '../../raft/quorum.ts'
import { clearFirstEntries, decideStart, writeFirstEntries } from '../membership/bootstrap.ts'
import type { PeerAnswer, StartDecision } from '../membership/bootstrap.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { IdentityResponse, PeerRequestOf } from '../peer-messages.ts'
import type { PeerRequests } from '../peer-requests.ts'
import type { PeerIdentity } from '../ports.ts'

const PROBE_TIMEOUT_MS = 500
const JOIN_TIMEOUT_MS = 2_000
/** Maximum number of redirects to another leader per attempt. */
const REDIRECTS_MAX = 3
/** The default leader retries more often than the others, because they are waiting for it. */
const BOOTSTRAP_PAUSE_MS_MAX = 1_000
/** How often an unchanged reason for waiting is logged again. */
const REMINDER_INTERVAL_MS = 10_000

export interface JoiningDeps extends Pick<
  ReplicaDeps,
  'clock' | 'firstStart' | 'identity' | 'log' | 'logger' | 'random' | 'marker' | 'options' | 'transport'
> {
  readonly requests: PeerRequests
  readonly signal: AbortSignal
}

export class Joining {
  readonly #deps: JoiningDeps
  #obstacle: string | null = null
  /** Until then, a node that finds no cluster assumes that it is still being turned away. */
  #duplicateUntilMs = -Infinity
  /** The last reason for waiting that was logged, and when to log it again. */
  #reminder = { reason: '', nextMs: 0 }

  constructor(deps: JoiningDeps) {
    this.#deps = deps
  }

  /** Why the node is not a member yet, or is a member of the wrong cluster, and how to fix it. Null if there is no problem. */
  get obstacle(): string | null {
    return this.#obstacle ?? this.#wrongCluster()
  }

  /**
   * After a restore or a recovery, the other nodes may still be running with the data of the original cluster. Two clusters would then be
   * serving requests at the same time. The one with most of the configured nodes is assumed to be the right one.
   */
  #wrongCluster(): string | null {
    const { identity, options, transport } = this.#deps
    const foreign = transport.foreignNodes?.()
    if (identity.clusterId === null || foreign === undefined || foreign.size === 0) return null
    const others = options.peers.filter(({ nodeId }) => foreign.has(nodeId))
    const [other] = others
    if (other === undefined || others.length < majorityOf(options.peers.length + 1)) return null
    const names = others.map(({ nodeId }) => nodeId).join(' and ')
    return (
      `it belongs to the cluster ${identity.clusterId}, but ${names} have data from ${foreign.get(other.nodeId) ?? 'a different one'}. ` +
      'Keep only one of the two clusters: stop the nodes of the other one and empty their data directories'
    )
  }

  /** A peer has turned this node away, because a running member has its name and address. */
  onDuplicate(): void {
    this.#duplicateUntilMs = this.#deps.clock.monotonicMs() + REMINDER_INTERVAL_MS
  }

  /** The configured nodes that reject this one because of its instance secret. */
  get otherSecretNodes(): string[] {
    const { options, transport } = this.#deps
    return options.peers.flatMap(({ nodeId, raftAddress }) =>
      transport.hasOtherSecret?.(raftAddress) === true ? nodeId : [],
    )
  }

  /** True if the node would bootstrap a new cluster, but cannot rule out that one already exists. */
  get isBootstrapRefused(): boolean {
    return this.#deps.options.mayBootstrap && this.#obstacle !== null && !this.isRestoring
  }

  get isRestoring(): boolean {
    return this.#deps.firstStart?.isRestoring === true
  }

  /**
   * The response to a peer that asks which cluster this node belongs to. Null while the node's damaged data is set aside and it is not a
   * member yet. A cluster exists in that case, but a response without its ID could make the peer bootstrap another one.
   */
  async identify(from: PeerIdentity, leader: IdentityResponse['leader']): Promise<IdentityResponse | null> {
    const { identity, marker } = this.#deps
    const { clusterId, nodeId, repair } = identity
    const plain = { type: 'identity', nodeId, clusterId, leader } as const
    if (clusterId !== null) return plain
    if (repair !== null) return null
    // A member asks because it wants to add this node. It never bootstraps, and its release may not know the other response.
    if (typeof from.clusterId === 'string') return plain
    const marked = { type: 'marked', nodeId, clusterId, leader: null, path: marker.path } as const
    return marker.read().then(
      (markedClusterId) => (markedClusterId === null ? plain : { ...marked, markedClusterId }),
      () => ({ ...marked, markedClusterId: null }),
    )
  }

  /** Resolves with the cluster that the node has joined or created. Rejects if the signal aborts or a disk fails. */
  async run(): Promise<string> {
    const { identity, log, logger, options, random } = this.#deps
    const joined = await this.#findCluster()
    await this.#deps.firstStart?.discard(joined)
    const clusterId = joined ?? random.uuid()
    if (joined === null) await writeFirstEntries(log, identity, options)
    else await clearFirstEntries(log)
    await identity.setClusterId(clusterId)
    await this.#writeMarker(clusterId)
    this.#obstacle = null
    logger.info({ clusterId }, joined === null ? 'cluster bootstrapped' : 'cluster joined')
    return clusterId
  }

  /** Contacts peers until one of their clusters admits this node, or resolves with null if it must create one. Retries with backoff. */
  async #findCluster(): Promise<string | null> {
    const { clock, identity, options, random, signal } = this.#deps
    const { retryMaxMs, retryMinMs } = options
    const pauseMsMax = this.#mayBootstrap ? Math.min(BOOTSTRAP_PAUSE_MS_MAX, retryMaxMs) : retryMaxMs
    let pauseMs = retryMinMs
    for (;;) {
      const decision = await this.#look()
      signal.throwIfAborted()
      if (decision.type === 'bootstrap') {
        const obstacle = (await this.#deps.firstStart?.obstacle(signal)) ?? null
        if (obstacle === null) return null
        this.#remind(obstacle)
      } else if (decision.type === 'wait') {
        this.#remind(decision.reason)
      } else {
        const outcome = await askToJoin(this.#deps, decision)
        if (outcome === 'admitted') return decision.clusterId
        if (outcome === 'in_progress') pauseMs = retryMinMs
        this.#obstacle = obstacleOf(outcome, identity.nodeId, decision.clusterId)
        if (outcome === 'duplicate_node' || outcome === 'no_leader') this.#remind(this.#obstacle)
      }
      await delay(clock, pauseMs + random.int(Math.ceil(pauseMs / 2) + 1), signal)
      pauseMs = Math.min(pauseMsMax, pauseMs * 2)
    }
  }

  async #look(): Promise<StartDecision> {
    const retired = this.#deps.firstStart?.retired ?? null
    const waiting = retired && ({ type: 'wait', reason: retired.reason } as const)
    if (waiting !== null && !(retired?.mayBootstrap && this.#mayBootstrap)) return waiting
    const answers = await this.#probePeers()
    this.#deps.signal.throwIfAborted()
    const decision = await this.#decide(answers)
    if (decision.type !== 'join' && this.#deps.clock.monotonicMs() < this.#duplicateUntilMs)
      return { type: 'wait', reason: `the cluster ${rejectsDuplicate(this.#deps.identity.nodeId)}` }
    return decision.type === 'bootstrap' ? decision : (waiting ?? decision)
  }

  /** Data that was set aside proves that a cluster exists. */
  get #mayBootstrap(): boolean {
    return this.#deps.options.mayBootstrap && this.#deps.identity.repair === null
  }

  async #decide(answers: readonly PeerAnswer[]): Promise<StartDecision> {
    const { identity, marker, options } = this.#deps
    const { repair } = identity
    try {
      return decideStart(answers, {
        mayBootstrap: this.#mayBootstrap,
        peers: options.peers,
        markedClusterId: (await marker.read()) ?? repair?.clusterId ?? null,
        // The damaged data is deleted once the node is a member, so it must rejoin the same cluster.
        marker: { path: marker.path, write: repair === null ? marker.write : null },
      })
    } catch (error) {
      return { type: 'wait', reason: `the identity marker ${marker.path} cannot be read: ${messageOf(error)}` }
    }
  }

  /** Logs why the node is waiting: immediately if the reason is new, and then at regular intervals. */
  #remind(reason: string): void {
    const { clock, logger } = this.#deps
    this.#obstacle = reason
    const nowMs = clock.monotonicMs()
    // Progress is no new reason.
    const kind = reason.replace(/: \d.*/, '')
    if (kind === this.#reminder.reason && nowMs < this.#reminder.nextMs) return
    this.#reminder = { reason: kind, nextMs: nowMs + REMINDER_INTERVAL_MS }
    logger[this.isRestoring ? 'info' : 'warn']({ reason }, 'waiting for a cluster')
  }

  async #probePeers(): Promise<PeerAnswer[]> {
    const { options, requests } = this.#deps
    const answers: PeerAnswer[] = []
    await Promise.all(
      options.peers.map(async ({ raftAddress }) => {
        const response = await requests.ask(raftAddress, { type: 'identity' }, PROBE_TIMEOUT_MS)
        if (response !== null) answers.push({ raftAddress, response })
      }),
    )
    return answers
  }

  /**
   * Called on startup. The node updates its own marker to match its data, for example after a recovery or a restore. If the marker is
   * managed externally, a node with a different cluster's data does not start. Throws InsiError IDENTITY_MISMATCH.
   */
  async checkMarker(): Promise<void> {
    const { identity, logger, marker } = this.#deps
    if (identity.clusterId === null) return
    const marked = await marker.read().catch((error: unknown) => {
      logger.warn({ path: marker.path, reason: messageOf(error) }, 'the identity marker cannot be read')
      return null
    })
    if (marked === identity.clusterId) return
    if (marker.write !== null) return this.#writeMarker(identity.clusterId)
    if (marked === null) return
    throw new InsiError(
      'IDENTITY_MISMATCH',
      `the data directory belongs to the cluster ${identity.clusterId}, but the identity marker contains ${marked}. After ` +
        'insid recover-alone, write the new ID to the marker. If the marker is right, the disk is from a different cluster. ' +
        'In that case, start the node with an empty data directory, so that it joins as a new member',
      { details: { found: identity.clusterId, expected: marked } },
    )
  }

  /** The node also works without a marker, but is less protected. */
  async #writeMarker(clusterId: string): Promise<void> {
    const { logger, marker } = this.#deps
    try {
      await marker.write?.(clusterId)
    } catch (error) {
      const fields = { path: marker.path, reason: messageOf(error) }
      logger.warn(
        fields,
        'the identity marker cannot be written. If this node loses its data, it may create a new cluster',
      )
    }
  }
}

/** `in_progress`: the leader is working on it, so the node should ask again soon. `unanswered`: no member has responded. */
type JoinOutcome = 'admitted' | 'in_progress' | 'duplicate_node' | 'no_leader' | 'refused' | 'unanswered'

/** Asks members one by one and follows their redirects to the leader. */
async function askToJoin(
  deps: JoiningDeps,
  cluster: { readonly clusterId: string; readonly raftAddresses: readonly string[] },
): Promise<JoinOutcome> {
  const { logger } = deps
  const toAsk = [...cluster.raftAddresses]
  let outcome: JoinOutcome = 'unanswered'
  for (let asked = 0; asked < cluster.raftAddresses.length + REDIRECTS_MAX; asked++) {
    const raftAddress = toAsk.shift()
    if (raftAddress === undefined) break
    const response = await deps.requests.ask(raftAddress, joinRequest(deps), JOIN_TIMEOUT_MS)
    if (response === null) continue
    if (response.accepted) {
      if (response.clusterId === cluster.clusterId) return 'admitted'
      logger.error({ raftAddress, clusterId: response.clusterId }, 'a peer from a different cluster responded')
      continue
    }
    logger.info({ raftAddress, reason: response.reason }, 'not a member yet')
    if (response.reason === 'in_progress' || response.reason === 'duplicate_node') return response.reason
    outcome = response.reason === 'not_leader' && response.leaderAddress === null ? 'no_leader' : 'refused'
    if (response.leaderAddress !== null && response.leaderAddress !== raftAddress) toAsk.unshift(response.leaderAddress)
  }
  return outcome
}

const rejectsDuplicate = (nodeId: string): string =>
  `rejects the node, because another ${nodeId} is running with a different disk. Stop the one that should not be running`

/** Describes why a node was not admitted, and how to fix it. */
function obstacleOf(outcome: JoinOutcome, nodeId: string, clusterId: string): string {
  switch (outcome) {
    case 'duplicate_node':
      return `the cluster ${clusterId} ${rejectsDuplicate(nodeId)}`
    case 'no_leader':
      return `the cluster ${clusterId} has no leader to admit the node. Start its other nodes with their disks. Only if most of these disks are permanently lost, run insid recover-alone --as NODE on one of the remaining nodes`
    case 'unanswered':
      return `the members of the cluster ${clusterId} do not respond to join requests`
    default:
      return `the cluster ${clusterId} has not admitted the node yet`
  }
}

export function joinRequest({ identity, options }: Pick<JoiningDeps, 'identity' | 'options'>): PeerRequestOf<'join'> {
  const { memberId, nodeId } = identity
  return { type: 'join', nodeId, memberId, raftAddress: options.raftAddress }
}

// A Replicator without a log and without other nodes. It applies proposals directly to the state machine, in order and in batches.
import type { Clock } from '../../../src/base/clock.ts'
import { insiError } from '../../../src/contract/errors.ts'
import type { ErrorCode } from '../../../src/contract/errors.ts'
import type { PeerChannel, Replicator } from '../../../src/peers/replicator.ts'
import type { ReplicaStatus } from '../../../src/contract/replica-status.ts'
import { Waits } from '../../../src/peers/waits.ts'
import { COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'
import { ledBy } from './leadership.ts'

interface Waiting {
  readonly command: Uint8Array
  resolve(result: unknown): void
  reject(error: unknown): void
}

const TERM = 1

/** The channel of a node that is the only member of its cluster. */
const loneChannel = (clock: Clock): PeerChannel => ({
  leadership: ledBy('self'),
  waits: new Waits(clock, (callback) => void setImmediate(callback)),
  memberCount: 1,
  commandVersion: COMMAND_VERSION,
  startNumber: 1,
  voters: { count: 1, isSelfVoter: true, addresses: [] },
  otherAddresses: () => [],
  appliedMembers: { isSelfMember: true, others: [], noneRemovedSinceMs: Number.NEGATIVE_INFINITY },
  ask: () => Promise.resolve(null),
  respond: () => {},
  setCopying: () => {},
  schedule: (callback) => void setImmediate(callback),
})

export class SingleNodeReplicator implements Replicator {
  channel: PeerChannel
  readonly term = TERM
  /** The cluster time. null: use the clock of the services. */
  clusterTimeMs: number | null = null
  /** What most clocks show. null: the same as the clock of the services. */
  wallTimeMs: number | null = null
  clockAheadMs = 0
  readonly #state: StateMachine
  #queue: Waiting[] = []
  #applying: Promise<void> | null = null
  /** Overrides for status(), which otherwise reports a healthy leader. */
  #changes: Partial<ReplicaStatus> = {}
  #refusal: ErrorCode | null = null

  constructor(state: StateMachine, clock: Clock) {
    this.channel = loneChannel(clock)
    this.#state = state
  }

  /** Makes proposals and read barriers fail with `code`. null: they succeed again. */
  refuseWith(code: ErrorCode | null): void {
    this.#refusal = code
  }

  /** Changes which commands all members support. */
  announce(commandVersion: number): void {
    this.channel = { ...this.channel, commandVersion }
  }

  changeStatus(changes: Partial<ReplicaStatus>): void {
    this.#changes = changes
    const { leader, role } = this.status()
    const who = role === 'leader' ? 'self' : (leader?.raftAddress ?? 'none')
    const { epoch, leader: before } = this.channel.leadership
    if (who !== before) this.channel = { ...this.channel, leadership: ledBy(who, epoch + 1) }
    this.channel.waits.announce()
  }

  propose(command: Uint8Array): Promise<unknown> {
    if (this.#refusal !== null) return Promise.reject(insiError(this.#refusal))
    if ((command[0] ?? 0) > this.channel.commandVersion) return Promise.reject(insiError('UPGRADE_PENDING'))
    const refusal = this.#state.refuse(command)
    if (refusal !== undefined) return Promise.resolve(refusal)
    return new Promise((resolve, reject) => {
      this.#queue.push({ command, resolve, reject })
      this.#applying ??= this.#applyAll()
    })
  }

  async readBarrier(): Promise<void> {
    if (this.#refusal !== null) throw insiError(this.#refusal)
    await this.#applying
  }

  get isRepairing(): boolean {
    return this.status().repairing !== null
  }

  status(): ReplicaStatus {
    const { appliedIndex } = this.#state
    return {
      nodeId: 'node0',
      memberId: 'node0/6f0fd7a4-3b0a-4b43-9d5c-0f3a2f6c8c11',
      clusterId: 'c2d8b6b0-57a5-4d6e-8f4b-7f6b2f1f2f10',
      role: 'leader',
      term: TERM,
      leader: { nodeId: 'node0', raftAddress: '127.0.0.1:7000' },
      commitIndex: appliedIndex,
      clusterCommitIndex: appliedIndex,
      clockSkewMs: null,
      appliedIndex,
      lastIndex: appliedIndex,
      quarantined: null,
      repairing: null,
      obstacle: null,
      diskBusySinceMs: null,
      diskRoom: 'ample',
      areDisksFull: false,
      ...this.#changes,
    }
  }

  async #applyAll(): Promise<void> {
    // Wait, so that everything proposed in this turn of the event loop shares a batch.
    await Promise.resolve()
    while (this.#queue.length > 0) {
      const batch = this.#queue
      this.#queue = []
      try {
        const first = this.#state.appliedIndex + 1
        const entries = batch.map(({ command }, at) => ({
          index: first + at,
          term: TERM,
          kind: 'command' as const,
          data: command,
        }))
        const results = await this.#state.apply(entries)
        results.forEach((result, at) => batch[at]?.resolve(result))
        // The state machine may apply only part of a batch. Try the rest again.
        this.#queue = [...batch.slice(results.length), ...this.#queue]
      } catch (error) {
        for (const { reject } of batch) reject(error)
      }
    }
    // There is no await since the last check of the queue, so no proposal can be missed.
    this.#applying = null
  }
}

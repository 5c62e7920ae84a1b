// A cluster of replicas in this process, with real disks, databases and TLS connections.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { TlsPeerTransport } from '../../../src/replication/transport/peer-transport.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { silentObserver } from './silent-observer.ts'
import { REPLICA_DEFAULTS } from './replica-defaults.ts'
import type { ReplicaOptions } from '../../../src/replication/replica-options.ts'
import { SegmentedLog } from '../../../src/replication/log/segmented-log.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'
import { STATE_HASH_INTERVAL } from '../../../src/state/state-hash.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'
import { ownMarker } from '../../../src/storage/marker-file.ts'
import { NodeDisk } from '../../../src/storage/node-disk.ts'
import { openState } from '../../../src/recovery/node-files.ts'
import { NodeIdentity } from '../../../src/replication/identity/identity.ts'
import { eventually } from '../eventually.ts'
import { freePorts } from '../connections/ports.ts'
import type { TcpProxy } from '../connections/tcp-proxy.ts'

const HOST = '127.0.0.1'

interface Running {
  readonly replica: Replica
  readonly state: StateMachine
  readonly log: SegmentedLog
  installedCount: number
}

export class ReplicaCluster {
  readonly nodeIds: readonly string[]
  /** The external identity marker of all nodes. null: each node has its own. Takes effect when a node starts. */
  marker: string | null = null
  /** Proxies through which the others reach a node. Takes effect when the nodes start. */
  readonly proxies = new Map<string, TcpProxy>()
  readonly #directory: string
  readonly #options: Partial<ReplicaOptions>
  readonly #ports = new Map<string, number>()
  readonly #running = new Map<string, Running>()
  #nextTimeMs = 1

  private constructor(directory: string, nodeCount: number, options: Partial<ReplicaOptions>) {
    this.#directory = directory
    this.#options = options
    this.nodeIds = Array.from({ length: nodeCount }, (_, position) => `n${position}`)
  }

  static async create(nodeCount: number, options: Partial<ReplicaOptions> = {}): Promise<ReplicaCluster> {
    const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-replicas-'))
    const cluster = new ReplicaCluster(directory, nodeCount, options)
    await cluster.chooseAddresses()
    return cluster
  }

  /** Gives every node a new address. It takes effect when the node is restarted. */
  async chooseAddresses(): Promise<void> {
    const ports = await freePorts(this.nodeIds.length)
    for (const [at, nodeId] of this.nodeIds.entries()) this.#ports.set(nodeId, must(ports[at], 'every node has a port'))
  }

  addressOf(nodeId: string): string {
    return this.proxies.get(nodeId)?.address ?? `${HOST}:${must(this.#ports.get(nodeId), 'every node has a port')}`
  }

  replica(nodeId: string): Replica {
    return must(this.#running.get(nodeId), `${nodeId} runs`).replica
  }

  /** The first and last index in the log of a running node. */
  logEnds(nodeId: string): { readonly firstIndex: number; readonly lastIndex: number } {
    const { firstIndex, lastIndex } = must(this.#running.get(nodeId), `${nodeId} runs`).log
    return { firstIndex, lastIndex }
  }

  /** Number of snapshots that the node has installed since it started. */
  installedCount(nodeId: string): number {
    return must(this.#running.get(nodeId), `${nodeId} runs`).installedCount
  }

  async start(nodeId: string): Promise<void> {
    const root = this.#rootOf(nodeId)
    await mkdir(root, { recursive: true })
    const disk = new NodeDisk(root)
    const identity = await NodeIdentity.open({ disk, nodeId, random: systemRandom })
    const create = identity.clusterId === null
    const log = await SegmentedLog.open({ disk, directory: 'log', random: systemRandom, create })
    const state = await openState(root)
    const raftAddress = this.addressOf(nodeId)
    const { memberId } = identity
    const { commandVersion } = REPLICA_DEFAULTS
    const transport = new TlsPeerTransport({
      listen: { host: HOST, port: must(this.#ports.get(nodeId), 'every node has a port') },
      secrets: ['a secret of this test alone'],
      identity: () => {
        const { clusterId, runs } = identity
        return { nodeId, memberId, raftAddress, commandVersion, clusterId, ...(runs === undefined ? {} : { runs }) }
      },
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      onError: (error) => {
        throw error
      },
    })
    const replica = new Replica(
      {
        identity,
        log,
        state,
        transport,
        diskRoom: { room: 'ample', allowSpending() {}, hasFree: () => true },
        clock: systemClock,
        random: systemRandom,
        logger: silentLog,
        observer: {
          ...silentObserver,
          onSnapshot: ({ direction, ok }) => {
            if (direction === 'installed' && ok) running.installedCount++
          },
        },
        schedule: (callback) => void setImmediate(callback),
        onFatal: (error) => {
          throw error
        },
        marker:
          this.marker === null
            ? ownMarker(this.#directory, nodeId)
            : { path: 'kept', read: () => Promise.resolve(this.marker), write: null },
      },
      {
        ...REPLICA_DEFAULTS,
        raftAddress,
        peers: this.nodeIds
          .filter((peerId) => peerId !== nodeId)
          .map((peerId) => ({ nodeId: peerId, raftAddress: this.addressOf(peerId) })),
        mayBootstrap: nodeId === this.nodeIds[0],
        stateHashIntervalEntries: STATE_HASH_INTERVAL,
        ...this.#options,
      },
    )
    const running: Running = { replica, state, log, installedCount: 0 }
    this.#running.set(nodeId, running)
    await replica.start()
  }

  async startAll(): Promise<void> {
    await Promise.all(this.nodeIds.map((nodeId) => this.start(nodeId)))
  }

  async stop(nodeId: string): Promise<void> {
    const running = this.#running.get(nodeId)
    this.#running.delete(nodeId)
    await running?.replica.stop()
  }

  /** Deletes the data directory of a stopped node. */
  async wipe(nodeId: string): Promise<void> {
    await rm(this.#rootOf(nodeId), { recursive: true, force: true, maxRetries: 5 })
  }

  async removeIdentity(nodeId: string): Promise<void> {
    await rm(path.join(this.#rootOf(nodeId), 'identity.json'))
  }

  async destroy(): Promise<void> {
    await Promise.all(this.nodeIds.map((nodeId) => this.stop(nodeId)))
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 5 })
  }

  /** Waits until every running node is a voter and knows the leader. Returns the leader. */
  formed(): Promise<string> {
    return eventually('every node votes and knows the leader', () => {
      const states = [...this.#running.values()].map(({ replica }) => replica.status())
      const isFormed = states.every(({ leader, role }) => leader !== null && (role === 'leader' || role === 'follower'))
      return isFormed ? states.find(({ role }) => role === 'leader')?.nodeId : undefined
    })
  }

  set(nodeId: string, key: string, value: string): Promise<unknown> {
    const target = {
      space: 'value',
      tenantId: ROOT_TENANT_ID,
      key: Buffer.from(key),
      timeMs: this.#nextTimeMs++,
    } as const
    return this.replica(nodeId).propose(
      encodeCommand({ type: 'kv.set', ...target, value: Buffer.from(value), ttlMs: 0 }),
    )
  }

  /** Reads a value (linearizable). */
  async get(nodeId: string, key: string): Promise<string | undefined> {
    const { replica, state } = must(this.#running.get(nodeId), `${nodeId} runs`)
    await replica.readBarrier()
    return state.reader.get('value', ROOT_TENANT_ID, Buffer.from(key), 0)?.value.toString()
  }

  #rootOf(nodeId: string): string {
    return path.join(this.#directory, nodeId)
  }
}

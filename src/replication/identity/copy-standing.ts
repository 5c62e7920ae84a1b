// Keeps a node that was rejected as a copy from opening connections, so that no member admits it while the original is unreachable.
// This ends when a member connects to the node, because the cluster then expects it at this address.
import { messageOf } from '../../base/errors.ts'
import type { PeerTransport } from '../ports.ts'
import type { ReplicaDeps } from '../replica-options.ts'

export class CopyStanding {
  /** What the node says about itself. Null unless it is a copy. */
  problem: string | null = null
  /** Opens no connections while the node is a copy. */
  readonly transport: Required<PeerTransport>
  /** Settles when the note on disk is up to date. */
  saved: Promise<void> = Promise.resolve()
  readonly #deps: Pick<ReplicaDeps, 'identity' | 'logger' | 'options'>

  constructor(deps: Pick<ReplicaDeps, 'identity' | 'logger' | 'options' | 'transport'>) {
    const { identity, options, transport } = deps
    this.#deps = deps
    this.transport = {
      start: (handlers) => transport.start(handlers),
      send: (raftAddress, message) => this.problem === null && transport.send(raftAddress, message),
      reach: (raftAddress) => (this.problem === null ? transport.reach(raftAddress) : null),
      foreignNodes: () => transport.foreignNodes?.() ?? new Map(),
      hasOtherSecret: (raftAddress) => transport.hasOtherSecret?.(raftAddress) === true,
      dialErrorOf: (raftAddress) => transport.dialErrorOf?.(raftAddress) ?? '',
      disconnect: (raftAddress) => transport.disconnect(raftAddress),
      close: () => transport.close(),
    }
    if (identity.copyNote.appliesTo({ ...options, clusterId: identity.clusterId })) this.#announce()
  }

  /** `called` are all addresses that the node may be connected to. */
  begin(refusedBy: string, called: readonly string[]): void {
    const { identity, options } = this.#deps
    this.#announce()
    for (const raftAddress of called) this.transport.disconnect(raftAddress)
    this.#save(() => identity.copyNote.write({ ...options, clusterId: identity.clusterId }, refusedBy))
  }

  end(calledBy: string): void {
    const { identity, logger } = this.#deps
    this.problem = null
    logger.info({ calledBy }, 'a member has called this node, so it no longer counts as a copy')
    this.#save(() => identity.copyNote.remove())
  }

  #announce(): void {
    this.problem =
      `this node is a copy of ${this.#deps.identity.nodeId}, which was already running elsewhere, so it stays out of the cluster. ` +
      'To replace the original or to run a separate cluster, see docs/reference/COPIES.md'
    this.#deps.logger.error({}, this.problem)
  }

  #save(change: () => Promise<void>): void {
    this.saved = this.saved.then(change).catch((error: unknown) => {
      this.#deps.logger.warn({ reason: messageOf(error) }, 'could not record on disk whether this node is a copy')
    })
  }
}

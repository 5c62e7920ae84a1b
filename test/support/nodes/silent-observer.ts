// An observer for tests that do not check events.
import type { ReplicaObserver } from '../../../src/replication/replica-observer.ts'

export const silentObserver: ReplicaObserver = {
  onRole() {},
  onMembership() {},
  onJoin() {},
  onElection() {},
  onFlush() {},
  onApply() {},
  onProposalBatch() {},
  onProposalOutcome() {},
  onWritePhase() {},
  onForwarded() {},
  onReadRound() {},
  onSnapshot() {},
  onLogCut() {},
  onMessageDropped() {},
}

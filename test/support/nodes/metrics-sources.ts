// Metrics sources for a node without replication. They pretend that it leads two peers, one of which is 4 entries behind.
import { systemClock } from '../../../src/base/clock.ts'
import type { MetricsSources } from '../../../src/metrics/metrics.ts'
import { replicaReadings, tenantReadings, tenantSamples } from '../../../src/node/node-metrics.ts'
import type { PeerStatus, RaftStatus } from '../../../src/raft/types.ts'
import type { HttpNode } from './http-node.ts'

const LAST_INDEX = 13
const LOAD = { pendingProposalCount: 0, pendingReadCount: 0, logEntryCount: LAST_INDEX, logSizeBytes: 1_000 }

const peerAt = (matchIndex: number): PeerStatus => ({
  matchIndex,
  nextIndex: matchIndex + 1,
  state: 'replicate',
  inflightMessages: 0,
  active: true,
  storing: true,
})

const RAFT: RaftStatus = {
  id: 'node0/a',
  role: 'leader',
  term: 7,
  leader: 'node0/a',
  commitIndex: 12,
  clusterCommitIndex: 12,
  lastIndex: LAST_INDEX,
  membership: {
    members: ['node0/a', 'node1/b', 'node2/c'].map((id) => ({ id, role: 'voter', raftAddress: `${id}:7000` })),
  },
  membershipIndex: 3,
  committedInTerm: true,
  committing: true,
  storing: true,
  peers: new Map([
    ['node1/b', peerAt(LAST_INDEX - 4)],
    ['node2/c', peerAt(LAST_INDEX)],
  ]),
}

export function metricsSourcesOf({ replicator, services, state }: HttpNode): MetricsSources {
  const replica = {
    status: () => ({
      ...replicator.status(),
      ...RAFT,
      leader: replicator.status().leader,
      isBootstrapRefused: false,
      isRestoring: false,
    }),
    load: () => LOAD,
    raftStatus: () => RAFT,
    usualRoundTripsMs: new Map<string, number>(),
  }
  return {
    node: async () => ({
      ...replicaReadings({ clock: systemClock, replica }),
      ...(await tenantReadings({ services, state })),
    }),
    entities: () => tenantSamples(services, state.reader),
  }
}

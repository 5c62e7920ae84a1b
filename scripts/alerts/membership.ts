// Alerts about the quorum and about members that fall behind.
import { CURES } from '../../src/services/monitoring/health.ts'
import { COPY_PROGRESSES, SNAPSHOT_PROGRESSES, growing, lasting, onNodes, onPod, ours } from './rule.ts'
import type { AlertRule } from './rule.ts'

const MINUTES = 40
const ALWAYS_1 = lasting(1, MINUTES)
const ALWAYS_0 = lasting(0, MINUTES)
const LEARNER = onNodes('insi_raft_members', [ALWAYS_1, ALWAYS_1], 'role="learner"')
const LONG_LEARNER = onPod('insi_raft_members', 'RELEASE-0', '1x120', 'role="learner"')
const GROWING_SNAPSHOTS = Array.from({ length: 6 }, (_, round) => growing(5e8 + round * 5e5, 20)).join(' ')
const sentSnapshot = (values: string) => onPod('insi_snapshot_progress_bytes', 'RELEASE-0', values, 'peer="RELEASE-2"')

export const MEMBERSHIP_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiQuorumMarginZero',
    severity: 'critical',
    for: '5m',
    // With one or two voters, the margin is always 0.
    expression: `max(${ours('insi_raft_quorum_margin')}) == 0 and max(${ours('insi_raft_members', 'role="voter"')}) > 2`,
    summary: 'If one more node fails, all writes stop.',
    advice: 'Find the missing voter (`insic cluster status`) and bring it back before you restart anything else.',
    companions: ['InsiNodeDown', 'InsiMemberMissing', 'InsiNodeIsolated', 'InsiDiskStalled', 'InsiNodeQuarantined'],
    cases: [
      {
        when: 'one of three nodes is down and no longer scraped',
        series: [
          ...onNodes('insi_raft_quorum_margin', [lasting('NaN', 12), '1 1 0x20', '_']),
          ...onNodes('insi_raft_members', ['3x20', '3x20', '3 3 stale'], 'role="voter"'),
        ],
        pendingAtMinute: 5,
        atMinute: 8,
        fires: [{ labels: {}, summary: 'If one more node fails, all writes stop.' }],
      },
      {
        when: 'a pod is replaced within three minutes',
        series: [
          ...onNodes('insi_raft_quorum_margin', ['1 1 0 0 0 1x20']),
          ...onNodes('insi_raft_members', ['3x20'], 'role="voter"'),
        ],
        atMinute: 6,
        fires: [],
      },
      {
        when: 'the cluster has two nodes',
        series: [
          ...onNodes('insi_raft_quorum_margin', [ALWAYS_0, lasting('NaN', 20)]),
          ...onNodes('insi_raft_members', ['2x20', '2x20'], 'role="voter"'),
        ],
        atMinute: 15,
        fires: [],
      },
      {
        when: 'the cluster has one node',
        series: [
          ...onNodes('insi_raft_quorum_margin', [ALWAYS_0]),
          ...onNodes('insi_raft_members', ['1x20'], 'role="voter"'),
        ],
        atMinute: 15,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiLearnerStuck',
    severity: 'warning',
    for: '30m',
    expression: `max(${ours('insi_raft_members', 'role="learner"')}) > 0 unless on () (${COPY_PROGRESSES})`,
    summary: 'A learner has made no progress for half an hour.',
    advice: CURES.InsiLearnerStuck,
    companions: ['InsiNodeDown', 'InsiMemberMissing', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'a learner never catches up',
        series: onNodes('insi_raft_members', ['0 0 1x38', '0 0 1x38'], 'role="learner"'),
        pendingAtMinute: 20,
        atMinute: 35,
        fires: [{ labels: {}, summary: 'A learner has made no progress for half an hour.' }],
      },
      {
        when: 'a learner receives a large snapshot',
        series: [...LEARNER, sentSnapshot(growing(1e9, MINUTES))],
        atMinute: 38,
        fires: [],
      },
      {
        when: 'a learner copies many files',
        series: [
          ...LEARNER,
          ...onNodes('insi_raft_role', [ALWAYS_0, ALWAYS_1], 'role="learner"'),
          ...onNodes('insi_blobs_missing', [ALWAYS_0, '9000-100x39']),
        ],
        atMinute: 38,
        fires: [],
      },
      {
        when: 'the snapshot for a learner starts over and over',
        series: [...LEARNER, sentSnapshot(lasting('1 2 3', 14))],
        atMinute: 38,
        fires: [{ labels: {}, summary: 'A learner has made no progress for half an hour.' }],
      },
      {
        when: 'each snapshot for a learner is a little larger than the last',
        series: [LONG_LEARNER, sentSnapshot(GROWING_SNAPSHOTS)],
        pendingAtMinute: 45,
        atMinute: 100,
        fires: [{ labels: {}, summary: 'A learner has made no progress for half an hour.' }],
      },
      {
        when: 'the snapshot for a learner starts over once',
        series: [LONG_LEARNER, sentSnapshot(`${growing(1e9, 10)} ${growing(1e9, 110)}`)],
        atMinute: 100,
        fires: [],
      },
      {
        when: 'a learner lacks more and more files',
        series: [
          ...LEARNER,
          ...onNodes('insi_raft_role', [ALWAYS_0, ALWAYS_1], 'role="learner"'),
          ...onNodes('insi_blobs_missing', [ALWAYS_0, growing(1, MINUTES, 100)]),
        ],
        atMinute: 38,
        fires: [{ labels: {}, summary: 'A learner has made no progress for half an hour.' }],
      },
      {
        when: 'a learner catches up in 20 minutes',
        series: onNodes('insi_raft_members', [`0 0 ${lasting(1, 20)} ${lasting(0, 20)}`], 'role="learner"'),
        atMinute: 35,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiFollowerLag',
    severity: 'warning',
    for: '5m',
    expression: `max by (peer) (${ours('insi_raft_peer_lag_entries')}) > 10000 and on (peer) max by (peer) (${ours('insi_raft_peer_active')}) == 1 unless on (peer) (${SNAPSHOT_PROGRESSES})`,
    summary: 'The log of {{ $labels.peer }} is {{ $value }} entries behind the leader.',
    advice: 'A node that is behind cannot become the leader, and reads on it wait. Check its disk and CPU.',
    companions: ['InsiFsyncSlow', 'InsiEventLoopSlow', 'InsiApplyLag', 'InsiDiskStalled'],
    cases: [
      {
        when: 'a peer that still responds falls behind',
        series: [
          onPod('insi_raft_peer_lag_entries', 'RELEASE-0', '0 0 20000x20', 'peer="RELEASE-2"'),
          onPod('insi_raft_peer_active', 'RELEASE-0', ALWAYS_1, 'peer="RELEASE-2"'),
        ],
        pendingAtMinute: 5,
        atMinute: 8,
        fires: [{ labels: { peer: 'RELEASE-2' }, summary: 'The log of RELEASE-2 is 20000 entries behind the leader.' }],
      },
      {
        when: 'the peer receives a large snapshot',
        series: [
          onPod('insi_raft_peer_lag_entries', 'RELEASE-0', '20000x20', 'peer="RELEASE-2"'),
          onPod('insi_raft_peer_active', 'RELEASE-0', ALWAYS_1, 'peer="RELEASE-2"'),
          sentSnapshot(growing(1e9, MINUTES)),
        ],
        atMinute: 15,
        fires: [],
      },
      {
        when: 'the peer is down, which another alert reports',
        series: [
          onPod('insi_raft_peer_lag_entries', 'RELEASE-0', '0 0 20000x20', 'peer="RELEASE-2"'),
          onPod('insi_raft_peer_active', 'RELEASE-0', '1 1 0x20', 'peer="RELEASE-2"'),
        ],
        atMinute: 8,
        fires: [],
      },
      {
        when: 'a restarted peer catches up within minutes',
        series: [
          onPod('insi_raft_peer_lag_entries', 'RELEASE-0', '30000 25000 15000 5000 0x20', 'peer="RELEASE-2"'),
          onPod('insi_raft_peer_active', 'RELEASE-0', ALWAYS_1, 'peer="RELEASE-2"'),
        ],
        atMinute: 6,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiApplyLag',
    severity: 'warning',
    for: '5m',
    expression: `max by (pod) (${ours('insi_raft_commit_index')}) - max by (pod) (${ours('insi_raft_applied_index')}) > 10000`,
    summary: '{{ $labels.pod }} still has to apply {{ $value }} committed entries.',
    advice: CURES.InsiApplyLag,
    companions: ['InsiEventLoopSlow', 'InsiDiskStalled', 'InsiLatencyHigh'],
    cases: [
      {
        when: 'a node applies entries more slowly than they are committed',
        series: [
          ...onNodes('insi_raft_commit_index', [growing(20_000, 20), growing(20_000, 20)]),
          ...onNodes('insi_raft_applied_index', [growing(20_000, 20), growing(10_000, 20)]),
        ],
        pendingAtMinute: 5,
        atMinute: 10,
        fires: [
          {
            labels: { pod: 'RELEASE-1' },
            summary: 'RELEASE-1 still has to apply 100000 committed entries.',
          },
        ],
      },
      {
        when: 'a replaced node starts from index 0',
        series: [
          ...onNodes('insi_raft_commit_index', ['500000x5 0 500000x20']),
          ...onNodes('insi_raft_applied_index', ['500000x5 0 500000x20']),
        ],
        atMinute: 12,
        fires: [],
      },
    ],
  },
]

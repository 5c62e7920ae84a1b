// Alerts about the leader and elections.
import { CURES } from '../../src/services/monitoring/health.ts'
import { UNSEEN_SUMMARY } from './nodes.ts'
import { UNLESS_SCALED_TO_ZERO, WANTED, firing, lasting, onNodes, onPod, ours, wantedNodes } from './rule.ts'
import type { AlertRule } from './rule.ts'

const MINUTES = 40
const ALWAYS_1 = lasting(1, MINUTES)
const ALWAYS_0 = lasting(0, MINUTES)

const HAS_LEADER = ours('insi_raft_has_leader')
const leaderWithin = (window: string): string => `max(max_over_time(${HAS_LEADER}[${window}]))`
const HAS_FIRED = `group(${firing(['InsiNoLeader'])})`
/** Nodes that return from an outage with empty disks are not a new cluster. */
const WAS_UNSEEN = `group(last_over_time(${firing(['InsiMetricsAbsent'])}[5m])) and ${leaderWithin('1d')} == 1`
const NO_LEADER =
  `(max(${HAS_LEADER}) == 0 unless (max(${ours('insi_raft_term')}) == 0 unless (${HAS_FIRED} or ${WAS_UNSEEN})))` +
  ` or (${HAS_FIRED} and ${leaderWithin('1d')} unless max(${HAS_LEADER}))`
const KEEPS_FAILING = `max(resets(${ours('up')}[10m])) >= 3`
/** InsiMetricsAbsent misses an outage if it is disabled, or if crashing nodes respond now and then. */
const UNREPORTED =
  `${leaderWithin('1h')} == 1 and max(${ours('up')}) == 0 unless (${leaderWithin('2m')} == 1 unless ${KEEPS_FAILING})` +
  ` unless group(${firing(['InsiMetricsAbsent'])})`
const SUMMARY = 'The nodes that Prometheus reaches have no leader, so writes to them fail.'

export const LEADERSHIP_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiNoLeader',
    severity: 'critical',
    for: '15s',
    // A cluster that does not exist yet has no term. InsiNotFounded covers that case. Once the alert fires, it lasts until there is a
    // leader, even if the nodes are stopped for repairs. Its value is then 1.
    expression: `${NO_LEADER} or (${UNREPORTED} ${UNLESS_SCALED_TO_ZERO})`,
    expressionOnMachines: `${NO_LEADER} or (${UNREPORTED})`,
    summary: `{{ if $value }}${UNSEEN_SUMMARY}{{ else }}${SUMMARY}{{ end }}`,
    advice: CURES.InsiNoLeader,
    companions: [
      'InsiErrorBudgetFast',
      'InsiErrorBudgetSlow',
      'InsiLatencyHigh',
      'InsiNodeDown',
      'InsiMemberMissing',
      'InsiMetricsAbsent',
    ],
    cases: [
      {
        when: 'two of three nodes are down',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 0x20', '1 1 stale', '1 1 stale']),
          ...onNodes('insi_raft_term', ['4x22', '4 4 stale', '4 4 stale']),
        ],
        pendingAtMinute: 2,
        atMinute: 3,
        fires: [{ labels: {}, summary: SUMMARY }],
      },
      {
        when: 'all nodes crash, and each responds for a moment now and then',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 stale', '1 1 stale _ _ 0 stale', '1 1 stale']),
          ...onNodes('insi_raft_term', ['4 4 stale', '4 4 stale _ _ 4 stale', '4 4 stale']),
          ...onNodes('up', ['1 1 0x20', '1 1 0 0 0 1 0x20', '1 1 0x20']),
        ],
        pendingAtMinute: 2,
        atMinute: 8,
        fires: [{ labels: {}, summary: UNSEEN_SUMMARY }],
      },
      {
        when: 'all nodes are stopped for repairs while there is no leader',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 0 0 0 stale', '1 1 stale', '1 1 stale']),
          ...onNodes('insi_raft_term', ['4 4 4 4 4 stale', '4 4 stale', '4 4 stale']),
          ...onNodes('up', ['1 1 1 1 1 stale', '1 1 0 0 0 stale', '1 1 0 0 0 stale']),
        ],
        pendingAtMinute: 2,
        atMinute: 20,
        fires: [{ labels: {}, summary: UNSEEN_SUMMARY }],
      },
      {
        when: 'the nodes have a leader again after the repairs',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 0 0 0 stale _ _ 0 1x20', '1 1 stale', '1 1 stale']),
          ...onNodes('insi_raft_term', ['4 4 4 4 4 stale _ _ 4 5x20', '4 4 stale', '4 4 stale']),
        ],
        atMinute: 10,
        fires: [],
      },
      {
        when: 'the cluster is stopped on purpose, so there is nothing to scrape',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 stale', '1 1 stale']),
          ...onNodes('up', ['1 1 stale', '1 1 stale']),
        ],
        atMinute: 5,
        fires: [],
      },
      {
        when: 'no node was seen, and then one returns with an empty disk',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 stale _ 0x20']),
          ...onNodes('insi_raft_term', ['3 stale _ 0x20']),
          { series: firing(['InsiMetricsAbsent']).replace('=~', '='), values: '_ _ 1 stale' },
        ],
        atMinute: 12,
        fires: [{ labels: {}, summary: SUMMARY }],
      },
      {
        when: 'all scrapes fail, and InsiMetricsAbsent is disabled',
        series: [...onNodes('insi_raft_has_leader', ['1 1 stale']), ...onNodes('up', ['1 1 0x20'])],
        pendingAtMinute: 3,
        atMinute: 5,
        fires: [{ labels: {}, summary: UNSEEN_SUMMARY }],
      },
      {
        when: 'the pods take long to stop after the cluster was scaled to zero',
        needsKubernetes: true,
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 stale']),
          ...onNodes('up', ['1 1 0x20']),
          wantedNodes('3 3 0x20', 'a'),
        ],
        atMinute: 5,
        fires: [],
      },
      {
        when: 'the pods take long to stop, and only they have the label `cluster`',
        needsKubernetes: true,
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 stale'], 'cluster="a"'),
          ...onNodes('up', ['1 1 0x20'], 'cluster="a"'),
          wantedNodes('3 3 0x20'),
        ],
        atMinute: 8,
        fires: [],
      },
      {
        when: 'an election ended between two scrapes',
        series: [
          ...onNodes('insi_raft_has_leader', ['1 1 0 1x20', '1 1 0 1x20', '1 1 0 1x20']),
          ...onNodes('insi_raft_term', ['4x22', '4x22', '4x22']),
        ],
        atMinute: 3,
        fires: [],
      },
      {
        when: 'the leader is not scraped, but the other nodes know it',
        series: [...onNodes('insi_raft_has_leader', [null, ALWAYS_1]), ...onNodes('insi_raft_term', [null, '4x40'])],
        atMinute: 10,
        fires: [],
      },
      {
        when: 'a new cluster is waiting for its other pods',
        series: [...onNodes('insi_raft_has_leader', [ALWAYS_0]), ...onNodes('insi_raft_term', [ALWAYS_0])],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiScaledBelowQuorum',
    severity: 'critical',
    // No longer than that of InsiNoLeader, which would otherwise page first.
    for: '15s',
    expression:
      `max(${ours('insi_raft_members', 'role="voter"')}) >= 2 * (${WANTED} > 0)` +
      ` and on () max(${ours('insi_raft_has_leader')}) == 0`,
    expressionOnMachines: null,
    summary:
      'Too few pods for a quorum. Scale up again: kubectl -n NAMESPACE scale statefulset/RELEASE --replicas={{ $value }}',
    advice:
      'The StatefulSet was scaled down, but the removed pods are still voters. Writes fail until these pods are back.',
    companions: ['InsiNoLeader', 'InsiMemberMissing', 'InsiReconcilerStalled', 'InsiReconcilerAbsent'],
    cases: [
      {
        when: 'the cluster was scaled from three nodes to one without a reconciler',
        series: [
          ...onNodes('insi_raft_members', ['3x40', '3 3 stale', '3 3 stale'], 'role="voter"'),
          ...onNodes('insi_raft_has_leader', ['1 1 0x40', '1 1 stale', '1 1 stale']),
          wantedNodes('3 1x40'),
        ],
        pendingAtMinute: 2,
        atMinute: 5,
        fires: [
          {
            labels: {},
            summary:
              'Too few pods for a quorum. Scale up again: kubectl -n NAMESPACE scale statefulset/RELEASE --replicas=3',
          },
        ],
      },
      {
        when: 'there is no kube-state-metrics, only a reconciler that cannot reach the cluster, and an idle one with an old number',
        series: [
          ...onNodes('insi_raft_members', ['3x40', '3 3 stale', '3 3 stale'], 'role="voter"'),
          ...onNodes('insi_raft_has_leader', ['1 1 0x40', '1 1 stale', '1 1 stale']),
          onPod('insi_reconciler_voters_wanted', 'RELEASE-reconciler-0', '3 1x40'),
          onPod('insi_reconciler_is_lease_holder', 'RELEASE-reconciler-0', ALWAYS_1),
          onPod('insi_reconciler_voters_wanted', 'RELEASE-reconciler-idle', '3x40'),
          onPod('insi_reconciler_is_lease_holder', 'RELEASE-reconciler-idle', lasting(0, 40)),
        ],
        atMinute: 5,
        fires: [
          {
            labels: {},
            summary:
              'Too few pods for a quorum. Scale up again: kubectl -n NAMESPACE scale statefulset/RELEASE --replicas=3',
          },
        ],
      },
      {
        when: 'the pods are missing for another reason',
        series: [
          ...onNodes('insi_raft_members', ['3x40', '3 3 stale', '3 3 stale'], 'role="voter"'),
          ...onNodes('insi_raft_has_leader', ['1 1 0x40', '1 1 stale', '1 1 stale']),
          wantedNodes('3x40'),
        ],
        atMinute: 10,
        fires: [],
      },
      {
        when: 'the removed pods keep their votes, but wait for the reconciler',
        series: [
          ...onNodes('insi_raft_members', ['3x40', '3x40', '3x40'], 'role="voter"'),
          ...onNodes('insi_raft_has_leader', ['1x40', '1x40', '1x40']),
          wantedNodes('3 1x40'),
        ],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiNotFounded',
    severity: 'warning',
    for: '15m',
    expression: `max(${ours('insi_raft_term')}) == 0 unless max(${ours('insi_raft_restoring')}) == 1`,
    summary: 'Nodes are running, but no cluster was created within 15 minutes.',
    advice:
      'All nodes must be running and able to reach each other on the raft port before the default leader can bootstrap the cluster.',
    companions: ['InsiBootstrapRefused'],
    cases: [
      {
        when: 'only one of three pods could be scheduled',
        series: onNodes('insi_raft_term', [ALWAYS_0]),
        pendingAtMinute: 10,
        atMinute: 20,
        fires: [
          {
            labels: {},
            summary: 'Nodes are running, but no cluster was created within 15 minutes.',
          },
        ],
      },
      {
        when: 'a restore takes long',
        series: [...onNodes('insi_raft_term', [ALWAYS_0]), ...onNodes('insi_raft_restoring', ['1x40'])],
        atMinute: 20,
        fires: [],
      },
      {
        when: 'images are pulled for ten minutes',
        series: onNodes('insi_raft_term', [`${lasting(0, 10)} 1x30`, `${lasting('_', 10)} 1x30`]),
        atMinute: 20,
        fires: [],
      },
      {
        when: 'only a node with a new disk has no term yet',
        series: onNodes('insi_raft_term', ['9x40', ALWAYS_0, '9x40']),
        atMinute: 30,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiTwoLeaders',
    severity: 'critical',
    for: '3m',
    expression: `count(max by (pod) (${ours('insi_raft_is_leader')}) == 1) > 1`,
    summary: 'Two nodes have claimed to be the leader for several minutes.',
    advice:
      'Writes are safe if the terms of the two leaders differ, because only the one with a majority can commit. The cause is a network partition, a frozen node or a second cluster.',
    companions: ['InsiSplitBrainSuspected', 'InsiQuorumMarginZero'],
    cases: [
      {
        when: 'an old leader does not notice that it was replaced',
        series: onNodes('insi_raft_is_leader', [ALWAYS_1, `0 0 1x30`, ALWAYS_0]),
        pendingAtMinute: 4,
        atMinute: 8,
        fires: [{ labels: {}, summary: 'Two nodes have claimed to be the leader for several minutes.' }],
      },
      {
        when: 'both leaders are scraped during a leader change',
        series: onNodes('insi_raft_is_leader', ['1 1 1 0x30', '0 0 1 1x30', ALWAYS_0]),
        atMinute: 6,
        fires: [],
      },
      {
        when: 'a pod is scraped by two monitors',
        series: [
          onPod('insi_raft_is_leader', 'RELEASE-0', ALWAYS_1, 'job="a"'),
          onPod('insi_raft_is_leader', 'RELEASE-0', ALWAYS_1, 'job="b"'),
        ],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiSplitBrainSuspected',
    severity: 'critical',
    for: '0m',
    expression: `count_values("term", max by (pod) (${ours('insi_raft_term')}) and on (pod) max by (pod) (${ours('insi_raft_is_leader')}) == 1) > 1`,
    summary: 'Two nodes are leaders in term {{ $labels.term }}: there are two clusters, or a node has voted twice.',
    advice:
      'This must never happen. Leave every disk as it is, and first find out which nodes belong to which cluster.',
    companions: ['InsiTwoLeaders'],
    cases: [
      {
        when: 'two nodes lead in the same term',
        series: [
          ...onNodes('insi_raft_is_leader', [ALWAYS_1, ALWAYS_1, ALWAYS_0]),
          ...onNodes('insi_raft_term', ['7x40', '7x40', '7x40']),
        ],
        atMinute: 1,
        fires: [
          {
            labels: { term: '7' },
            summary: 'Two nodes are leaders in term 7: there are two clusters, or a node has voted twice.',
          },
        ],
      },
      {
        when: 'the leader of a previous term is still scraped',
        series: [
          ...onNodes('insi_raft_is_leader', [ALWAYS_1, ALWAYS_1, ALWAYS_0]),
          ...onNodes('insi_raft_term', ['7x40', '8x40', '8x40']),
        ],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiLeaderChanges',
    severity: 'warning',
    for: '5m',
    expression: `max(increase(${ours('insi_raft_leader_changes_total')}[15m])) > 4`,
    summary: 'The leader keeps changing, and each change briefly stops writes.',
    advice:
      'The usual causes are slow disks, too little CPU and packet loss. Check the latency of fsync and of the event loop.',
    companions: ['InsiFsyncSlow', 'InsiEventLoopSlow'],
    cases: [
      {
        when: 'the leader changes every two minutes',
        series: onNodes('insi_raft_leader_changes_total', ['0 0 1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9 9 10 10']),
        pendingAtMinute: 11,
        atMinute: 20,
        fires: [{ labels: {}, summary: 'The leader keeps changing, and each change briefly stops writes.' }],
      },
      {
        when: 'a rolling restart resets all counters and causes a few leader changes',
        series: onNodes('insi_raft_leader_changes_total', [
          '12 12 12 12 13 13 13 1x20',
          '12 12 12 12 1x23',
          '12 12 1x25',
        ]),
        atMinute: 15,
        fires: [],
      },
    ],
  },
]

// Alerts about nodes that are not running, not scraped or isolated.
import { CURES } from '../../src/services/monitoring/health.ts'
import { UNSEEN } from './records.ts'
import { UNLESS_SCALED_TO_ZERO, lasting, onNodes, onPod, ours, recorded, wantedNodes } from './rule.ts'
import type { AlertRule } from './rule.ts'

const ALWAYS_1 = lasting(1, 40)
const ALWAYS_0 = lasting(0, 40)
const UP = 'up'

export const UNSEEN_SUMMARY = 'Prometheus reaches no node. The cluster may be down, or only its metrics may be missing.'
/** A cluster that was never seen gets four more minutes to start. */
const UNEXPECTEDLY_UNSEEN = `${UNSEEN} and group(last_over_time(${ours('insi_build_info')}[1d]) or last_over_time(${recorded('insi:unseen')}[1d] offset 4m))`

export const NODE_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiMetricsAbsent',
    severity: 'critical',
    for: '1m',
    expression: `${UNEXPECTEDLY_UNSEEN} ${UNLESS_SCALED_TO_ZERO}`,
    expressionOnMachines: UNEXPECTEDLY_UNSEEN,
    summary: UNSEEN_SUMMARY,
    advice:
      'Check whether the nodes are running. The Targets page of Prometheus shows the error of each scrape. Until it reaches a node, the other alerts cannot fire.',
    companions: ['InsiNodeDown', 'InsiReconcilerAbsent', 'InsiReconcilerStalled'],
    cases: [
      {
        when: 'all pods are gone',
        series: [...onNodes('insi_build_info', ['1 1 stale', '1 1 stale', '1 1 stale']), wantedNodes('3x20')],
        pendingAtMinute: 2,
        atMinute: 3,
        fires: [
          {
            labels: { namespace: 'NAMESPACE' },
            summary: UNSEEN_SUMMARY,
          },
        ],
      },
      {
        when: 'all pods are gone, and there is no kube-state-metrics',
        series: onNodes('insi_build_info', ['1 1 stale']),
        atMinute: 8,
        fires: [
          {
            labels: { namespace: 'NAMESPACE' },
            summary: UNSEEN_SUMMARY,
          },
        ],
      },
      {
        when: 'one node is scraped',
        series: [...onNodes('insi_build_info', [ALWAYS_1]), ...onNodes(UP, [ALWAYS_1, ALWAYS_0])],
        atMinute: 10,
        fires: [],
      },
      {
        when: 'the cluster was scaled to zero, and only kube-state-metrics has the label `cluster`',
        needsKubernetes: true,
        series: [...onNodes('insi_build_info', ['1 1 stale']), wantedNodes('3 3 0x20', 'a')],
        atMinute: 15,
        fires: [],
      },
      {
        when: 'the cluster was scaled to zero',
        needsKubernetes: true,
        series: [...onNodes('insi_build_info', ['1 1 stale']), wantedNodes('3 3 0x20')],
        atMinute: 15,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiNodeDown',
    severity: 'warning',
    for: '5m',
    expression: `max by (pod) (${ours(UP)}) == 0`,
    summary: 'Prometheus cannot reach {{ $labels.pod }}.',
    advice:
      'The Targets page of Prometheus shows the error, and `insic cluster status` shows whether the other nodes reach it. If the node has stopped, the end of its log says why.',
    companions: ['InsiQuorumMarginZero', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'one of three nodes does not respond',
        series: onNodes(UP, [ALWAYS_1, '1 1 0x20', ALWAYS_1]),
        pendingAtMinute: 5,
        atMinute: 8,
        fires: [{ labels: { pod: 'RELEASE-1' }, summary: 'Prometheus cannot reach RELEASE-1.' }],
      },
      {
        when: 'a pod is replaced within three minutes, with a new address',
        series: [
          onPod(UP, 'RELEASE-1', '1 1 0 0 stale', 'instance="10.0.0.1:9090"'),
          onPod(UP, 'RELEASE-1', `${lasting('_', 4)} 0 1x20`, 'instance="10.0.0.9:9090"'),
        ],
        atMinute: 8,
        fires: [],
      },
      {
        when: 'only /metrics/entities is not served',
        series: [
          onPod(UP, 'RELEASE-1', ALWAYS_1, 'endpoint="ops"'),
          onPod(UP, 'RELEASE-1', ALWAYS_0, 'endpoint="entities"'),
        ],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiMemberMissing',
    severity: 'warning',
    for: '10m',
    // A pod that cannot be scheduled is not a scrape target, so it has no `up` series.
    expression: `count(count by (pod) (${ours(UP)})) < max(${ours('insi_raft_members', 'role="voter"')})`,
    summary: 'The cluster has more voters than the {{ $value }} nodes that Prometheus knows about.',
    advice:
      'A voter no longer exists, was never started, or is not a scrape target. `insic cluster members` lists all voters.',
    companions: ['InsiQuorumMarginZero', 'InsiVoterCountMismatch', 'InsiNoLeader'],
    cases: [
      {
        when: 'a pod cannot be scheduled and is no longer a scrape target',
        series: [
          ...onNodes(UP, [ALWAYS_1, ALWAYS_1, '1 1 stale']),
          ...onNodes('insi_raft_members', ['3x40', '3x40', '3 3 stale'], 'role="voter"'),
        ],
        pendingAtMinute: 8,
        atMinute: 15,
        fires: [{ labels: {}, summary: 'The cluster has more voters than the 2 nodes that Prometheus knows about.' }],
      },
      {
        when: 'a node is down but still a scrape target',
        series: [
          ...onNodes(UP, [ALWAYS_1, ALWAYS_1, '1 1 0x38']),
          ...onNodes('insi_raft_members', ['3x40', '3x40', '3 3 stale'], 'role="voter"'),
        ],
        atMinute: 20,
        fires: [],
      },
      {
        when: 'the cluster is scaled down, one voter at a time',
        series: [
          ...onNodes(UP, [ALWAYS_1, ALWAYS_1, ALWAYS_1, '1 1 1 1 stale', '1 1 stale']),
          ...onNodes('insi_raft_members', ['5 5 5 4 4 3x35'], 'role="voter"'),
        ],
        atMinute: 15,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiNodeIsolated',
    severity: 'warning',
    for: '3m',
    expression:
      `max by (pod) (${ours('insi_raft_has_leader')}) == 0` +
      ` unless on (pod) max by (pod) (${ours('insi_raft_quarantined')}) == 1` +
      ` unless on (pod) max by (pod) (${ours('insi_raft_bootstrap_refused')}) == 1` +
      ` and on () max(${ours('insi_raft_has_leader')}) == 1`,
    summary: '{{ $labels.pod }} is running but does not know who the leader is, although other nodes do.',
    advice: CURES.InsiNodeIsolated,
    companions: ['InsiQuorumMarginZero', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'only Prometheus can still reach one of the nodes',
        series: [
          ...onNodes('insi_raft_has_leader', [ALWAYS_1, ALWAYS_1, '1 1 0x30']),
          ...onNodes('insi_raft_quarantined', [ALWAYS_0, ALWAYS_0, ALWAYS_0]),
          ...onNodes('insi_raft_bootstrap_refused', [ALWAYS_0, ALWAYS_0, ALWAYS_0]),
        ],
        pendingAtMinute: 4,
        atMinute: 6,
        fires: [
          {
            labels: { pod: 'RELEASE-2' },
            summary: 'RELEASE-2 is running but does not know who the leader is, although other nodes do.',
          },
        ],
      },
      {
        when: 'no node knows a leader, which another alert reports',
        series: onNodes('insi_raft_has_leader', [ALWAYS_0, ALWAYS_0, ALWAYS_0]),
        atMinute: 10,
        fires: [],
      },
      {
        when: 'it is quarantined or refuses to bootstrap, which other alerts report',
        series: [
          ...onNodes('insi_raft_has_leader', [ALWAYS_0, ALWAYS_0, ALWAYS_1]),
          ...onNodes('insi_raft_quarantined', [ALWAYS_0, ALWAYS_1, ALWAYS_0]),
          ...onNodes('insi_raft_bootstrap_refused', [ALWAYS_1, ALWAYS_0, ALWAYS_0]),
        ],
        atMinute: 10,
        fires: [],
      },
      {
        when: 'a node starts and finds the others within a minute',
        series: onNodes('insi_raft_has_leader', [ALWAYS_1, ALWAYS_1, '_ _ 0 0 1x30']),
        atMinute: 6,
        fires: [],
      },
    ],
  },
]

// Alerts about the reconciler, the number of voters, and backups. The chart omits them if the reconciler is disabled.
import { COPY_PROGRESSES, WANTED, growing, lasting, onNodes, onPod, ours, reconcilers, wantedNodes } from './rule.ts'
import { installationsWith } from './per-cluster.ts'
import type { AlertRule, InputSeries } from './rule.ts'

const POD = 'RELEASE-reconciler-5d8f-x2x'
const ALWAYS_1 = lasting(1, 60)

const ofReconciler = (series: string, values: string, labels = ''): InputSeries => onPod(series, POD, values, labels)
/** Written by examples/backup.sh. */
const BACKUP_ON_MACHINES = 'insi_backup_last_success_timestamp_seconds{namespace="NAMESPACE"}'
/** From kube-state-metrics, for clusters without a reconciler. */
const ofCronJob = (series: string): string => `${series}{namespace="NAMESPACE",cronjob="RELEASE-backup"}`
const SUCCEEDED = `${reconcilers('insi_reconciler_backup_last_success_timestamp_seconds')} or ${ofCronJob('kube_cronjob_status_last_successful_time')} or ${ofCronJob('kube_cronjob_created')}`
const backupSucceeded = (values: string): InputSeries[] => [
  ofReconciler('insi_reconciler_backup_last_success_timestamp_seconds', values),
  { series: BACKUP_ON_MACHINES, values },
]
const voters = (values: string): InputSeries[] => [
  ...onNodes('insi_raft_members', [values, values], 'role="voter"'),
  ...onNodes('insi_raft_is_leader', [ALWAYS_1, lasting(0, 60)]),
]

const BUILD_INFO = reconcilers('insi_reconciler_build_info')

export const RECONCILER_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiReconcilerStalled',
    severity: 'warning',
    for: '5m',
    expression: `time() - max(${reconcilers('insi_reconciler_last_success_timestamp_seconds')}) > 300`,
    expressionOnMachines: null,
    summary: 'The reconciler last read both the cluster and the StatefulSet {{ $value | humanizeDuration }} ago.',
    advice:
      'The cluster works, but scaling and the replacement of lost disks are on hold. The log shows the reason: no leader, no API server, or a missing permission.',
    companions: ['InsiReconcilerApiErrors', 'InsiNoLeader', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'all passes have failed for 18 minutes',
        series: [ofReconciler('insi_reconciler_last_success_timestamp_seconds', '0 60 120x30')],
        pendingAtMinute: 10,
        atMinute: 20,
        fires: [{ labels: {}, summary: 'The reconciler last read both the cluster and the StatefulSet 18m 0s ago.' }],
      },
      {
        when: 'one of two reconcilers is on standby, and the other one works',
        series: [
          ofReconciler('insi_reconciler_last_success_timestamp_seconds', '0+60x30'),
          onPod('insi_reconciler_last_success_timestamp_seconds', 'RELEASE-reconciler-idle', lasting(0, 30)),
        ],
        atMinute: 20,
        fires: [],
      },
      {
        when: 'the API server was down for five minutes',
        series: [ofReconciler('insi_reconciler_last_success_timestamp_seconds', '0 0 0 0 0 0 0+60x1 480+60x30')],
        atMinute: 12,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiReconcilerAbsent',
    severity: 'warning',
    for: '15m',
    expression: `${installationsWith(BUILD_INFO)} unless group(${BUILD_INFO})`,
    expressionOnMachines: null,
    summary: 'The reconciler is not running or is not scraped.',
    advice:
      'If it is not running, scaling and the replacement of lost disks are on hold. See `kubectl -n NAMESPACE get deploy`.',
    companions: ['InsiMetricsAbsent', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'its pod is gone',
        series: [ofReconciler('insi_reconciler_build_info', '1 1 stale')],
        pendingAtMinute: 10,
        atMinute: 20,
        fires: [{ labels: { namespace: 'NAMESPACE' }, summary: 'The reconciler is not running or is not scraped.' }],
      },
      {
        when: 'its machine was drained, and it runs elsewhere within ten minutes',
        series: [
          ofReconciler('insi_reconciler_build_info', '1 1 stale'),
          onPod('insi_reconciler_build_info', 'RELEASE-reconciler-other', `${lasting('_', 10)} ${lasting(1, 30)}`),
        ],
        atMinute: 22,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiReconcilerApiErrors',
    severity: 'warning',
    for: '15m',
    expression: `sum(rate(${reconcilers('insi_reconciler_api_errors_total')}[5m])) > 0.05`,
    expressionOnMachines: null,
    summary: 'Requests from the reconciler to the API server keep failing.',
    advice:
      'The log names each request and its status. A 403 means that the Role of the chart was changed or is not bound.',
    companions: ['InsiReconcilerStalled'],
    cases: [
      {
        when: 'a permission is missing',
        series: [ofReconciler('insi_reconciler_api_errors_total', growing(6, 40), 'code="403",verb="patch"')],
        pendingAtMinute: 10,
        atMinute: 25,
        fires: [{ labels: {}, summary: 'Requests from the reconciler to the API server keep failing.' }],
      },
      {
        when: 'some requests failed while the API server was upgraded',
        series: [ofReconciler('insi_reconciler_api_errors_total', '0+6x5 30x30', 'code="none",verb="get"')],
        atMinute: 25,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiReconcilerRunaway',
    severity: 'warning',
    for: '0m',
    expression: `sum(increase(${reconcilers('insi_reconciler_actions_total')}[30m])) > 30`,
    expressionOnMachines: null,
    summary: 'The reconciler has changed the membership {{ $value | humanize }} times within half an hour.',
    advice:
      'Something keeps adding and removing members. Pause the reconciler (`kubectl -n NAMESPACE annotate statefulset RELEASE insi.io/paused=true`) and check the Events of the StatefulSet.',
    companions: ['InsiRestartLoop', 'InsiLearnerStuck', 'InsiVoterCountMismatch'],
    cases: [
      {
        when: 'it makes two changes per minute',
        series: [ofReconciler('insi_reconciler_actions_total', growing(2, 60), 'action="add",result="done"')],
        atMinute: 45,
        fires: [{ labels: {}, summary: 'The reconciler has changed the membership 60 times within half an hour.' }],
      },
      {
        when: 'the cluster is scaled from three nodes to five and back',
        series: [ofReconciler('insi_reconciler_actions_total', '0 2 4 4 4 6 8 10x40', 'action="add",result="done"')],
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiStopBlocked',
    severity: 'critical',
    for: '5m',
    expression: `max(${reconcilers('insi_reconciler_waiting_nodes')} * ${reconcilers('insi_reconciler_is_lease_holder')}) > 0`,
    expressionOnMachines: null,
    summary: 'A node has to stop, but the quorum needs it. When its wait ends, the cluster stops.',
    advice:
      'Bring back the missing voter. `kubectl -n NAMESPACE describe configmap RELEASE-status` shows the deadline.',
    companions: ['InsiQuorumMarginZero', 'InsiNodeDown', 'InsiMemberMissing'],
    cases: [
      {
        when: 'a rollout waits for a node that is down',
        series: [
          ofReconciler('insi_reconciler_waiting_nodes', '0 1x20'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        pendingAtMinute: 4,
        atMinute: 7,
        fires: [
          {
            labels: {},
            summary: 'A node has to stop, but the quorum needs it. When its wait ends, the cluster stops.',
          },
        ],
      },
      {
        when: 'all pods restart one after another',
        series: [
          ofReconciler('insi_reconciler_waiting_nodes', '0 2 2 1 1 0x10'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        atMinute: 7,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiRolloutStopped',
    severity: 'warning',
    for: '5m',
    expression: `max by (failure) (${reconcilers('insi_reconciler_rollout_stopped')} * ignoring (failure) group_left ${reconcilers('insi_reconciler_is_lease_holder')}) == 1`,
    expressionOnMachines: null,
    summary: 'The rollout has stopped, because a pod has failed with the new values ({{ $labels.failure }}).',
    advice:
      'Correct the values, or run `helm rollback`. `kubectl -n NAMESPACE describe configmap RELEASE-status` names the pod and the cause.',
    companions: ['InsiQuorumMarginZero', 'InsiNodeDown', 'InsiVersionSkew'],
    cases: [
      {
        when: 'the new image cannot be pulled',
        series: [
          ofReconciler('insi_reconciler_rollout_stopped', '0 1x20', 'failure="image"'),
          ofReconciler('insi_reconciler_rollout_stopped', '0x21', 'failure="crash"'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        pendingAtMinute: 4,
        atMinute: 7,
        fires: [
          {
            labels: { failure: 'image' },
            summary: 'The rollout has stopped, because a pod has failed with the new values (image).',
          },
        ],
      },
      {
        when: 'the second attempt to pull it succeeds',
        series: [
          ofReconciler('insi_reconciler_rollout_stopped', '0 1 1 0x10', 'failure="image"'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        atMinute: 7,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiSharedMachine',
    severity: 'warning',
    for: '15m',
    expression: `max(${reconcilers('insi_reconciler_shared_machine')} * ${reconcilers('insi_reconciler_is_lease_holder')}) == 1`,
    expressionOnMachines: null,
    summary: 'One machine runs so many nodes that the cluster stops if it fails.',
    advice:
      'Move a node: cordon the machine, and run `k8s/replace-disk.sh`. `kubectl -n NAMESPACE describe configmap RELEASE-status` shows the commands.',
    companions: ['InsiQuorumMarginZero'],
    cases: [
      {
        when: 'two of three nodes share a machine',
        series: [
          ofReconciler('insi_reconciler_shared_machine', ALWAYS_1),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        pendingAtMinute: 10,
        atMinute: 20,
        fires: [{ labels: {}, summary: 'One machine runs so many nodes that the cluster stops if it fails.' }],
      },
      {
        when: 'only a standby reconciler still reports it',
        series: [
          ofReconciler('insi_reconciler_shared_machine', ALWAYS_1),
          ofReconciler('insi_reconciler_is_lease_holder', '0x60'),
        ],
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiVoterCountMismatch',
    severity: 'warning',
    for: '15m',
    // Uses the leader's number of voters, because an isolated node may have an old one.
    expression:
      `max(${ours('insi_raft_members', 'role="voter"')} and on (pod) max by (pod) (${ours('insi_raft_is_leader')}) == 1)` +
      ` != (${WANTED} > 0) unless on () (${COPY_PROGRESSES})`,
    expressionOnMachines: null,
    summary: 'The cluster has {{ $value }} voters, but the StatefulSet has a different number of replicas.',
    advice:
      'A member is waiting to join or to be removed. The Events of the StatefulSet show which step was rejected, and why.',
    companions: ['InsiLearnerStuck', 'InsiMemberMissing', 'InsiReconcilerStalled', 'InsiReconcilerAbsent'],
    cases: [
      {
        when: 'the cluster is scaled to five nodes, but two of them never join',
        series: [...voters('3x60'), wantedNodes('3 3 5x60')],
        pendingAtMinute: 10,
        atMinute: 25,
        fires: [
          { labels: {}, summary: 'The cluster has 3 voters, but the StatefulSet has a different number of replicas.' },
        ],
      },
      {
        when: 'a new node receives a large snapshot',
        series: [
          ...voters('3x60'),
          wantedNodes('4x60'),
          onPod('insi_snapshot_progress_bytes', 'RELEASE-0', growing(1e9, 60), 'peer="RELEASE-3"'),
        ],
        atMinute: 25,
        fires: [],
      },
      {
        when: 'a new node copies many files',
        series: [
          ...voters('3x60'),
          wantedNodes('4x60'),
          onPod('insi_raft_role', 'RELEASE-3', ALWAYS_1, 'role="learner"'),
          onPod('insi_blobs_missing', 'RELEASE-3', '9000-100x60'),
        ],
        atMinute: 25,
        fires: [],
      },
      {
        when: 'there is no kube-state-metrics, only the reconciler',
        series: [
          ...voters('5x60'),
          ofReconciler('insi_reconciler_voters_wanted', '5 3x60'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
        ],
        atMinute: 25,
        fires: [
          { labels: {}, summary: 'The cluster has 5 voters, but the StatefulSet has a different number of replicas.' },
        ],
      },
      {
        when: 'a standby reconciler still reports an old number',
        series: [
          ...voters('3x60'),
          ofReconciler('insi_reconciler_voters_wanted', '3x60'),
          ofReconciler('insi_reconciler_is_lease_holder', ALWAYS_1),
          onPod('insi_reconciler_voters_wanted', 'RELEASE-reconciler-idle', '5x60'),
          onPod('insi_reconciler_is_lease_holder', 'RELEASE-reconciler-idle', lasting(0, 60)),
        ],
        atMinute: 25,
        fires: [],
      },
      {
        when: 'an isolated node still reports more voters',
        series: [
          ...onNodes('insi_raft_members', ['3x60', '3x60', '3x60', '5x60'], 'role="voter"'),
          ...onNodes('insi_raft_is_leader', [ALWAYS_1, lasting(0, 60), lasting(0, 60), lasting(0, 60)]),
          wantedNodes('3x60'),
        ],
        atMinute: 25,
        fires: [],
      },
      {
        when: 'the cluster is scaled to 0, which removes no members',
        series: [...voters('3x60'), wantedNodes('0x60')],
        atMinute: 25,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiBackupTooOld',
    severity: 'warning',
    for: '30m',
    // One day, plus two hours for a slow backup. The metric is 0 if there is no backup job.
    expression: `time() - (max(${SUCCEEDED}) > 0) > 93600`,
    expressionOnMachines: `time() - max(${BACKUP_ON_MACHINES}) > 93600`,
    summary: 'No backup has succeeded for {{ $value | humanizeDuration }}.',
    advice:
      'A backup counts only after it has been verified. The log of the backup job shows which part fails, and why.',
    companions: ['InsiNoLeader', 'InsiReconcilerApiErrors'],
    cases: [
      {
        when: 'the job fails every night',
        series: backupSucceeded(lasting(60, 2_000)),
        pendingAtMinute: 1_575,
        atMinute: 1_700,
        fires: [{ labels: {}, summary: 'No backup has succeeded for 1d 4h 19m 0s.' }],
      },
      {
        when: 'there is no reconciler, only kube-state-metrics',
        series: [{ series: ofCronJob('kube_cronjob_created'), values: lasting(60, 2_000) }],
        atMinute: 1_700,
        fires: [{ labels: {}, summary: 'No backup has succeeded for 1d 4h 19m 0s.' }],
        needsKubernetes: true,
      },
      {
        when: 'the job succeeds every night and takes an hour',
        series: backupSucceeded(`${lasting(60, 1_440 + 60)} ${lasting(90_000, 500)}`),
        atMinute: 1_700,
        fires: [],
      },
      {
        when: 'there is no backup job',
        series: [ofReconciler('insi_reconciler_backup_last_success_timestamp_seconds', lasting(0, 2_000))],
        atMinute: 1_700,
        fires: [],
      },
    ],
  },
]

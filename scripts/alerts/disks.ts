// Alerts about disks and snapshots.
import { CURES } from '../../src/services/monitoring/health.ts'
import { LEARNER_COPIES_FILES, asPod, growing, lasting, onNodes, onPod, ours } from './rule.ts'
import type { AlertRule } from './rule.ts'

const FREE = ours('insi_disk_free_bytes')
const SIZE = ours('insi_disk_size_bytes')
const freeRatio = `max by (pod) (${FREE}) / max by (pod) (${SIZE})`
/** On a small disk, the node's reserve is a larger share than the thresholds of the alerts. */
const IS_SHORT = `${ours('insi_disk_short')} == 1`
const STORES_NOTHING = asPod(`${ours('insi_raft_peer_storing')} == 0`)
const LOW = 'The disk of RELEASE-0 is low on space, or lacks room for a copy of the data'
const GIB = 1_073_741_824
const sizes = onNodes('insi_disk_size_bytes', [`${10 * GIB}x500`])
const free = (values: string): typeof sizes => [...sizes, ...onNodes('insi_disk_free_bytes', [values])]
const atReserve = (isStoring: number): typeof sizes => [
  ...free(`${2 * GIB}x20`),
  ...onNodes('insi_disk_short', ['1x20']),
  onPod('insi_raft_peer_storing', 'RELEASE-1', `${isStoring}x20`, 'peer="RELEASE-0"'),
]

/** A histogram in which every sync takes longer than `above` seconds, and at most as long as the next bound. */
const fsyncs = (above: number): typeof sizes =>
  ['0.01', '0.1', '0.25', '1', '+Inf'].map((bound) =>
    onPod(
      'insi_log_fsync_duration_seconds_bucket',
      'RELEASE-1',
      growing(bound === '+Inf' || Number(bound) > above ? 60 : 0, 60),
      `le="${bound}"`,
    ),
  )

export const DISK_ALERTS: readonly AlertRule[] = [
  {
    name: 'InsiDiskLow',
    severity: 'warning',
    for: '5m',
    expression: `${freeRatio} < 0.15 or (${freeRatio} and on (pod) (${IS_SHORT} or ${ours('insi_copy_lacks_room')} == 1))`,
    summary:
      'The disk of {{ $labels.pod }} is low on space, or lacks room for a copy of the data: {{ $value | humanizePercentage }} is free.',
    advice: CURES.InsiDiskLow,
    companions: ['InsiDiskFull', 'InsiDiskFillsUp'],
    cases: [
      {
        when: 'a tenth is free',
        series: free(`${GIB}x20`),
        pendingAtMinute: 3,
        atMinute: 10,
        fires: [{ labels: { pod: 'RELEASE-0' }, summary: `${LOW}: 10% is free.` }],
      },
      {
        when: 'a fifth is free, but the node reserves it',
        series: atReserve(1),
        atMinute: 10,
        fires: [{ labels: { pod: 'RELEASE-0' }, summary: `${LOW}: 20% is free.` }],
      },
      { when: 'half is free', series: free(`${5 * GIB}x20`), atMinute: 10, fires: [] },
      {
        when: 'half is free, but that is too little for a copy of the data',
        series: [...free(`${5 * GIB}x20`), ...onNodes('insi_copy_lacks_room', ['1x20'])],
        atMinute: 10,
        fires: [{ labels: { pod: 'RELEASE-0' }, summary: `${LOW}: 50% is free.` }],
      },
      {
        when: 'the file system does not report its size',
        series: [
          ...onNodes('insi_disk_size_bytes', [lasting('NaN', 20)]),
          ...onNodes('insi_disk_free_bytes', [lasting('NaN', 20)]),
        ],
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiDiskFull',
    severity: 'critical',
    for: '1m',
    expression: `${freeRatio} < 0.05 or (${freeRatio} and on (pod) ${IS_SHORT} and on (pod) ${STORES_NOTHING})`,
    summary: 'The disk of {{ $labels.pod }} is almost full.',
    advice: CURES.InsiDiskFull,
    companions: ['InsiWritesRejected', 'InsiDiskLow', 'InsiDiskFillsUp', 'InsiRestartLoop', 'InsiNodeDown'],
    cases: [
      {
        when: 'one percent is free',
        series: free(`${GIB / 8}x20`),
        pendingAtMinute: 0,
        atMinute: 5,
        fires: [
          {
            labels: { pod: 'RELEASE-0' },
            summary: 'The disk of RELEASE-0 is almost full.',
          },
        ],
      },
      {
        when: 'a fifth is free, but that is too little for the node to store anything',
        series: atReserve(0),
        atMinute: 5,
        fires: [{ labels: { pod: 'RELEASE-0' }, summary: 'The disk of RELEASE-0 is almost full.' }],
      },
      { when: 'the node is low on space, but still stores', series: atReserve(1), atMinute: 5, fires: [] },
      { when: 'a tenth is free', series: free(`${GIB}x20`), atMinute: 10, fires: [] },
    ],
  },
  {
    name: 'InsiWritesRejected',
    severity: 'critical',
    for: '1m',
    expression: `max(${ours('insi_disk_writes_rejected')}) > 0`,
    summary: 'The disks of most nodes are almost full, so writes that add data are rejected.',
    advice: CURES.InsiWritesRejected,
    companions: ['InsiDiskFull', 'InsiDiskLow', 'InsiDiskFillsUp', 'InsiErrorBudgetFast', 'InsiErrorBudgetSlow'],
    cases: [
      {
        when: 'one tenant filled the disks',
        series: onNodes('insi_disk_writes_rejected', ['0 0 1x10', '0 0 1x10', '0 0 1x10']),
        pendingAtMinute: 2,
        atMinute: 5,
        fires: [
          {
            labels: {},
            summary: 'The disks of most nodes are almost full, so writes that add data are rejected.',
          },
        ],
      },
      {
        when: 'there is enough space again',
        series: onNodes('insi_disk_writes_rejected', ['0 1 1 1 0x10', '0 1 1 1 0x10', '0 1 1 1 0x10']),
        atMinute: 8,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiDiskFillsUp',
    severity: 'warning',
    for: '1h',
    // Aggregated by pod, because a replaced pod has a new address and therefore new series.
    expression: `predict_linear(max by (pod) (${FREE})[6h:5m], 86400) < 0 and on (pod) ${freeRatio} < 0.4`,
    summary: 'The disk of {{ $labels.pod }} will be full within a day at the rate of the last six hours.',
    advice:
      'Find out which tenant is growing (`insic --root top`), then enlarge the disks or lower the limit of that tenant.',
    companions: ['InsiDiskLow', 'InsiDiskFull'],
    cases: [
      {
        when: 'a fortieth of the disk is written every hour',
        series: free(`${4.5 * GIB}-${Math.round(GIB / 240)}x500`),
        pendingAtMinute: 150,
        atMinute: 480,
        fires: [
          {
            labels: { pod: 'RELEASE-0' },
            summary: 'The disk of RELEASE-0 will be full within a day at the rate of the last six hours.',
          },
        ],
      },
      {
        when: 'it fills up just as fast, but has enough space for a day',
        series: free(`${9.9 * GIB}-${Math.round(GIB / 240)}x500`),
        atMinute: 480,
        fires: [],
      },
      { when: 'a third is free, and usage does not grow', series: free(`${3.5 * GIB}x500`), atMinute: 480, fires: [] },
    ],
  },
  {
    name: 'InsiFsyncSlow',
    severity: 'warning',
    for: '10m',
    expression: `histogram_quantile(0.99, sum by (pod, le) (rate(${ours('insi_log_fsync_duration_seconds_bucket')}[5m]))) > 0.25`,
    summary: 'The slowest 1% of log syncs on {{ $labels.pod }} take more than {{ $value | humanizeDuration }}.',
    advice:
      'Every write waits for the disks of a majority. Look for a throttled volume or a noisy neighbor, or use a faster storage class.',
    companions: ['InsiLatencyHigh', 'InsiReplicationSlow', 'InsiDiskStalled', 'InsiLeaderChanges'],
    cases: [
      {
        when: 'each sync takes half a second',
        series: fsyncs(0.25),
        pendingAtMinute: 8,
        atMinute: 20,
        fires: [
          { labels: { pod: 'RELEASE-1' }, summary: 'The slowest 1% of log syncs on RELEASE-1 take more than 992.5ms.' },
        ],
      },
      { when: 'each sync takes a few milliseconds', series: fsyncs(0.01), atMinute: 20, fires: [] },
      {
        when: 'nothing is written',
        series: fsyncs(0.25).map(({ series }) => ({ series, values: lasting(9, 30) })),
        atMinute: 20,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiDiskStalled',
    severity: 'critical',
    for: '0m',
    // The liveness probe restarts a stalled node before a `for` would be over, so this looks at the last five minutes instead.
    expression: `max by (pod) (max_over_time(${ours('insi_disk_stalled_seconds')}[5m])) > 10`,
    summary:
      'The disk of {{ $labels.pod }} did not respond for {{ $value | humanize }} s within the last five minutes.',
    advice: CURES.InsiDiskStalled,
    companions: ['InsiQuorumMarginZero', 'InsiNodeDown', 'InsiRestartLoop', 'InsiErrorBudgetFast', 'InsiNodeIsolated'],
    cases: [
      {
        when: 'a disk hangs for half a minute, then its node is restarted',
        series: onNodes('insi_disk_stalled_seconds', ['0 0 0 0', '0 30 0 0']),
        atMinute: 3,
        fires: [
          {
            labels: { pod: 'RELEASE-1' },
            summary: 'The disk of RELEASE-1 did not respond for 30 s within the last five minutes.',
          },
        ],
      },
      {
        when: 'the stall ended ten minutes ago',
        series: onNodes('insi_disk_stalled_seconds', ['0x20', '0 30 0x20']),
        atMinute: 12,
        fires: [],
      },
      {
        when: 'a sync takes a few seconds on a busy disk',
        series: onNodes('insi_disk_stalled_seconds', ['0x9', '0 4 6 3 0x9']),
        atMinute: 4,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiSnapshotsFail',
    severity: 'warning',
    for: '0m',
    expression: `sum by (pod, direction) (increase(${ours('insi_snapshots_total', 'result="failed"')}[30m])) > 2`,
    summary: 'Snapshots on {{ $labels.pod }} keep failing (direction {{ $labels.direction }}).',
    advice: 'A node that needs a snapshot cannot catch up without one. Check the disk of the receiving node.',
    companions: ['InsiFollowerLag', 'InsiLearnerStuck', 'InsiNodeIsolated', 'InsiQuorumMarginZero'],
    cases: [
      {
        when: 'every snapshot fails',
        series: onNodes(
          'insi_snapshots_total',
          ['0 0 1 2 3 4 5 5x10', lasting(0, 17)],
          'direction="sent",result="failed"',
        ),
        atMinute: 10,
        fires: [
          {
            labels: { pod: 'RELEASE-0', direction: 'sent' },
            summary: 'Snapshots on RELEASE-0 keep failing (direction sent).',
          },
        ],
      },
      {
        when: 'one snapshot failed because its receiver was restarted',
        series: onNodes('insi_snapshots_total', ['0 0 1x10'], 'direction="sent",result="failed"'),
        atMinute: 10,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiBlobsMissing',
    severity: 'warning',
    for: '30m',
    expression: `max by (pod) (${ours('insi_blobs_missing')}) > 0 unless on (pod) (${LEARNER_COPIES_FILES})`,
    summary: '{{ $labels.pod }} is missing the content of {{ $value | humanize }} files.',
    advice:
      'It reads them from other nodes and keeps trying to copy them. If another node loses its disk now, files can be lost. Start any nodes that are down.',
    companions: ['InsiNodeDown', 'InsiMemberMissing', 'InsiLearnerStuck', 'InsiDiskLow', 'InsiDiskFull'],
    cases: [
      {
        when: 'files cannot be copied',
        series: onNodes('insi_blobs_missing', ['0x60', '0x4 3x56']),
        pendingAtMinute: 20,
        atMinute: 40,
        fires: [{ labels: { pod: 'RELEASE-1' }, summary: 'RELEASE-1 is missing the content of 3 files.' }],
      },
      {
        when: 'of two learners and a voter, only one learner and the voter make progress',
        series: [
          ...onNodes('insi_raft_role', ['1x60', '1x60', '0x60'], 'role="learner"'),
          ...onNodes('insi_blobs_missing', ['900-10x60', '3x60', '900-10x60']),
        ],
        atMinute: 40,
        fires: [
          { labels: { pod: 'RELEASE-1' }, summary: 'RELEASE-1 is missing the content of 3 files.' },
          { labels: { pod: 'RELEASE-2' }, summary: 'RELEASE-2 is missing the content of 500 files.' },
        ],
      },
      {
        when: 'new files always arrive within minutes',
        series: onNodes('insi_blobs_missing', [
          '0 2 1 0 0 0 0 0 4 2 0 0 0 0 0 0 1 0 0 0 0 0 0 0 3 0 0 0 0 0 0 1 0 0 0 0 0 0 0 2 0x10',
        ]),
        atMinute: 45,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiNotProtected',
    severity: 'warning',
    for: '15m',
    expression: `min(${ours('insi_backup_protected')}) == 0`,
    summary: 'If the cluster were lost now, it would not be restored with its recent data.',
    advice: 'The cluster works as usual. `insic --root cluster status` says why it is not protected.',
    companions: ['InsiLogArchiveBehind', 'InsiBackupTooOld'],
    cases: [
      {
        when: 'one node knows of a problem, and another knows nothing',
        series: onNodes('insi_backup_protected', [Array<string>(21).fill('NaN').join(' '), '1x20', '1 0x20']),
        pendingAtMinute: 10,
        atMinute: 17,
        fires: [
          { labels: {}, summary: 'If the cluster were lost now, it would not be restored with its recent data.' },
        ],
      },
      {
        when: 'the first full copy takes ten minutes',
        series: onNodes('insi_backup_protected', ['0x10 1x10']),
        atMinute: 17,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiLogArchiveBehind',
    severity: 'warning',
    for: '3m',
    // Nodes forget the time when they restart.
    expression: `time() - (max(max_over_time(${ours('insi_log_archived_timestamp_seconds')}[1d])) > 0) > 120`,
    summary: 'The archive of the log is minutes behind.',
    advice: 'The cluster is not affected, but recent writes cannot be restored. The log of the archiver says why.',
    companions: ['InsiNoLeader', 'InsiBackupTooOld'],
    cases: [
      {
        when: 'the archiver stops, and the node restarts',
        series: onNodes('insi_log_archived_timestamp_seconds', ['0 60 120 0x20', '0x23']),
        pendingAtMinute: 6,
        atMinute: 15,
        fires: [{ labels: {}, summary: 'The archive of the log is minutes behind.' }],
      },
      {
        when: 'the archiver continues with another node',
        series: onNodes('insi_log_archived_timestamp_seconds', ['60x20', growing(60, 20)]),
        atMinute: 15,
        fires: [],
      },
      {
        when: 'the log is not archived',
        series: onNodes('insi_log_archived_timestamp_seconds', ['0x20']),
        atMinute: 15,
        fires: [],
      },
    ],
  },
  {
    name: 'InsiLogArchiveGap',
    severity: 'warning',
    for: '1m',
    expression: `time() - (max(max_over_time(${ours('insi_log_archive_gap_timestamp_seconds')}[1h])) > 0) < 3600`,
    summary: 'The archive of the log has a new gap.',
    advice:
      'The cluster is not affected, but times inside the gap cannot be restored. The archiver was stopped or too slow.',
    companions: ['InsiLogArchiveBehind'],
    cases: [
      {
        when: 'there is a gap, and the node restarts',
        series: onNodes('insi_log_archive_gap_timestamp_seconds', ['0 0 120 0x20', '0x23']),
        pendingAtMinute: 2,
        atMinute: 15,
        fires: [{ labels: {}, summary: 'The archive of the log has a new gap.' }],
      },
      {
        when: 'the gap is an hour old',
        series: onNodes('insi_log_archive_gap_timestamp_seconds', ['60x70', '0x70']),
        atMinute: 65,
        fires: [],
      },
    ],
  },
]

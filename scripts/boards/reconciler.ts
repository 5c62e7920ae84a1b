// The reconciler's panels in the cluster dashboard.
import { STRIP_HEIGHT, graph, stat } from './board.ts'
import type { Panel } from './board.ts'
import { rate, recently, reconcilers } from './promql.ts'

export const RECONCILER: readonly Panel[] = [
  stat(
    4,
    'Last success',
    {
      description: 'Time since a pass last read both the cluster and the StatefulSet.',
      unit: 's',
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'green'],
        [120, 'orange'],
        [300, 'red'],
      ],
    },
    [`time() - max(${reconcilers('insi_reconciler_last_success_timestamp_seconds')})`, 'ago'],
  ),
  stat(
    4,
    'Active reconcilers',
    {
      description: 'Must be 1.',
      height: STRIP_HEIGHT,
      thresholds: [
        [null, 'red'],
        [1, 'green'],
        [2, 'red'],
      ],
    },
    [`sum(${reconcilers('insi_reconciler_is_lease_holder')})`, 'holders'],
  ),
  stat(
    8,
    'Voters',
    {
      description: 'Voters in the cluster, and replicas in the StatefulSet.',

      height: STRIP_HEIGHT,
    },
    [`max(${reconcilers('insi_reconciler_voters')})`, 'now'],
    [`max(${reconcilers('insi_reconciler_voters_wanted')})`, 'wanted'],
  ),
  stat(4, 'Last pass', { description: 'Duration of the last pass.', unit: 's', height: STRIP_HEIGHT }, [
    `max(${reconcilers('insi_reconciler_pass_duration_seconds')})`,
    'took',
  ]),
  stat(
    4,
    'Failed requests',
    {
      description: 'Failed requests to Kubernetes in the selected time range.',
      height: STRIP_HEIGHT,
      decimals: 0,
      thresholds: [
        [null, 'green'],
        [1, 'orange'],
      ],
    },
    [`sum(increase(${reconcilers('insi_reconciler_api_errors_total')}[$__range])) or vector(0)`, 'failed'],
  ),
  graph(
    12,
    'Passes by result',
    { description: 'If many are not `idle`, a change is in progress or stuck.', unit: 'count:passes/s', min: 0 },
    [`sum by (result) (${rate(reconcilers('insi_reconciler_passes_total'))})`, '{{result}}'],
  ),
  graph(
    12,
    'Changes, rejections and writes',
    {
      description: 'In ten minutes: membership changes, changes rejected by guards, and writes to Kubernetes.',
      unit: 'count:actions',
      decimals: 0,
      min: 0,
    },
    [`sum by (action) (${recently(reconcilers('insi_reconciler_actions_total'))})`, '{{action}}'],
    [`sum by (guard) (${recently(reconcilers('insi_reconciler_refusals_total'))})`, 'refused: {{guard}}'],
    [`sum by (object) (${recently(reconcilers('insi_reconciler_writes_total'))})`, 'wrote {{object}}'],
  ),
]

// The reconciler's panels in the cluster dashboard.
import { graph, stat } from './board.ts'
import type { Panel } from './board.ts'
import { recently, reconcilers } from './promql.ts'

const HEIGHT = 7

export const RECONCILER: readonly Panel[] = [
  stat(
    4,
    'Last success',
    {
      description: 'Time since a pass last read both the cluster and the StatefulSet.',
      unit: 's',
      height: HEIGHT,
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
      height: HEIGHT,
      thresholds: [
        [null, 'red'],
        [1, 'green'],
        [2, 'red'],
      ],
    },
    [`sum(${reconcilers('insi_reconciler_is_lease_holder')})`, 'holders'],
  ),
  stat(
    4,
    'Voters',
    {
      description: 'Voters in the cluster, and replicas in the StatefulSet.',
      height: HEIGHT,
    },
    [`max(${reconcilers('insi_reconciler_voters')})`, 'now'],
    [`max(${reconcilers('insi_reconciler_voters_wanted')})`, 'wanted'],
  ),
  graph(
    12,
    'Changes, rejections and writes',
    {
      description: 'In ten minutes: membership changes, changes rejected by guards, and writes to Kubernetes.',
      unit: 'count:actions',
      decimals: 0,
      min: 0,
      height: HEIGHT,
    },
    [`sum by (action) (${recently(reconcilers('insi_reconciler_actions_total'))})`, '{{action}}'],
    [`sum by (guard) (${recently(reconcilers('insi_reconciler_refusals_total'))})`, 'refused: {{guard}}'],
    [`sum by (object) (${recently(reconcilers('insi_reconciler_writes_total'))})`, 'wrote {{object}}'],
  ),
]

// The alerts and recording rules. `npm run generate` creates the rules of the chart, those for machines without Kubernetes, and
// docs/reference/ALERTS.md from them.
import { DISK_ALERTS } from './alerts/disks.ts'
import { FITNESS_ALERTS } from './alerts/fitness.ts'
import { NODE_ALERTS } from './alerts/nodes.ts'
import { LEADERSHIP_ALERTS } from './alerts/leadership.ts'
import { MEMBERSHIP_ALERTS } from './alerts/membership.ts'
import { RECONCILER_ALERTS } from './alerts/reconciler.ts'
import { REQUEST_ALERTS } from './alerts/requests.ts'
import type { AlertRule } from './alerts/rule.ts'

export { RECORDING_RULES } from './alerts/records.ts'
export { alertsOn, expressionOn } from './alerts/rule.ts'
export type { AlertCase, AlertRule, Platform, RecordingRule } from './alerts/rule.ts'

export const ALERT_GROUPS: Readonly<Record<string, readonly AlertRule[]>> = {
  quorum: [...LEADERSHIP_ALERTS, ...MEMBERSHIP_ALERTS],
  nodes: NODE_ALERTS,
  fitness: FITNESS_ALERTS,
  requests: REQUEST_ALERTS,
  disks: DISK_ALERTS,
  reconciler: RECONCILER_ALERTS,
}

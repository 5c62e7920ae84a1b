// Shows in words whether the cluster and each node work, and if not, why.
import { SLOW_CAUSES } from '../../src/contract/cluster-view.ts'
import { PROTOCOLS, serviceRequests } from '../alerts/records.ts'
import { asPod } from '../alerts/rule.ts'
import type { Color, Thresholds } from './board.ts'
import { cluster, rate } from './promql.ts'

type State = readonly [text: string, color: Color, condition: string]

/** The query returns the number of the first state whose condition has a value. `by`: the label to keep. */
function firstOf(states: readonly State[], by = '') {
  const thresholds: Thresholds = states.map(([, color], at) => [at === 0 ? null : at, color])
  return {
    expression: states.map(([, , condition], at) => `${at} * group by (${by}) (${condition})`).join(' or '),
    look: { thresholds, texts: Object.fromEntries(states.map(([text], at) => [at, text])) },
  }
}

const HAS_LEADER = cluster('insi_raft_has_leader')
const failsMoreThan = (share: number): string =>
  PROTOCOLS.map(
    (one) =>
      `sum(${rate(cluster(...serviceRequests(one, 'failed')))}) > ${share} * sum(${rate(cluster(...serviceRequests(one)))})`,
  ).join(' or ')

export const SERVING = firstOf([
  ['no node seen', 'red', `absent(${HAS_LEADER})`],
  ['no leader', 'red', `max(${HAS_LEADER}) == 0`],
  ['disks full', 'red', `${cluster('insi_disk_writes_rejected')} == 1`],
  ['cache down', 'red', `${cluster('insi_cache_leader_waiting')} == 1`],
  ['failing', 'red', failsMoreThan(0.5)],
  ['with errors', 'orange', failsMoreThan(0.01)],
  ['yes', 'green', `${HAS_LEADER} == 1`],
])

export const PROTECTION = firstOf([
  ['unprotected', 'red', `${cluster('insi_backup_protected')} == 0`],
  ['protected', 'green', `${cluster('insi_backup_protected')} == 1`],
  ['none known', 'orange', HAS_LEADER],
])

/** What the leader reports about each of the other nodes. */
export const ofPeers = (series: string): string => `label_replace(${cluster(series)}, "pod", "$1", "peer", "(.*)")`

export const NODE_ROLE = {
  expression: `max by (pod) (${cluster('insi_raft_is_leader')} or 2 * ${cluster('insi_raft_role', 'role="learner"')})`,
  texts: { 0: 'follower', 1: 'leader', 2: 'learner' },
}

const slowNode = (cause: string): string => asPod(`max by (peer) (${cluster('insi_peer_slow', `cause="${cause}"`)})`)

export const NODE_STATE = firstOf(
  [
    ['up, not scraped', 'orange', `${ofPeers('insi_raft_peer_active')} == 1 unless on (pod) ${HAS_LEADER}`],
    ['down', 'red', `(${cluster('up')} or ${ofPeers('insi_raft_peer_active')}) unless on (pod) ${HAS_LEADER}`],
    ['up, damaged data', 'red', `${cluster('insi_raft_quarantined')} == 1`],
    ['up, disk hangs', 'red', `${cluster('insi_disk_stalled_seconds')} > 2`],
    ['up, disk almost full', 'red', `${cluster('insi_disk_short')} == 1`],
    ['up, no leader', 'red', `${HAS_LEADER} == 0`],
    ['up, not storing', 'orange', `${ofPeers('insi_raft_peer_storing')} == 0`],
    ...SLOW_CAUSES.map((cause): State => [`up, slow ${cause}`, 'orange', slowNode(cause)]),
    ['up', 'green', `${HAS_LEADER} == 1`],
  ],
  'pod',
)

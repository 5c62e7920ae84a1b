// Describes the nodes that do not respond: to whom, and with what error. Such a node may well be running.
import { AWAY } from '../../contract/cluster-view.ts'
import type { ClusterMember } from '../../contract/cluster-view.ts'
import type { NodeProblems } from '../../contract/node-routes.ts'

interface View {
  readonly leader: string | null
  readonly members: readonly Pick<ClusterMember, 'active' | 'awaited' | 'nodeId' | 'problem' | 'raftAddress'>[]
}

/** The node that was asked for the overview. */
interface Observer {
  readonly nodeId: string
  readonly responding: readonly string[]
  readonly dialErrorOf: (raftAddress: string) => string
}

const SILENT = {
  runbook: 'InsiNodeDown',
  cure: 'If it has stopped, the end of its log shows why. If it is running, check DNS and the raft port between the nodes.',
}
const CUT_OFF = { runbook: 'InsiNodeIsolated', cure: 'Check DNS and the raft port between this node and the leader.' }
const OTHER_SECRET = {
  runbook: 'InsiNodeIsolated',
  cure: 'Give it the same `instanceSecret` as the other nodes, and restart it.',
}

/** The nodes that the leader does not hear from. Without a leader, those that the observer does not hear from. */
export function silentNodes({ leader, members }: View, observer: Observer): NodeProblems[] {
  const describe = ({ nodeId, problem, raftAddress }: View['members'][number]) => {
    // The leader may be of another release, and sends only the text.
    if (problem?.includes('instance secret')) return { text: `the node ${problem}`, ...OTHER_SECRET }
    if (problem !== null && problem !== AWAY) return { text: `the node ${problem}`, ...SILENT }
    const askers = [...new Set([leader ?? observer.nodeId, observer.nodeId])]
    if (askers.length > 1 && observer.responding.includes(nodeId))
      return { text: `the node ${AWAY} to ${leader}, but it is running and answers ${observer.nodeId}`, ...CUT_OFF }
    const error = withoutAddress(observer.dialErrorOf(raftAddress))
    return { text: `the node ${AWAY} to ${askers.join(' or to ')}${error && ` (${error})`}`, ...SILENT }
  }
  return members
    .filter(({ active, awaited, nodeId }) => awaited !== true && !(active ?? observer.responding.includes(nodeId)))
    .map((member) => ({ nodeId: member.nodeId, problems: [{ check: 'connection', since: null, ...describe(member) }] }))
}

/** Operators whose key cannot be confirmed see these problems too, but must see no addresses. Errors of the system end with one. */
function withoutAddress(detail: string): string {
  const [, call, code = detail] = /^(\w+) ([A-Z_]{4,})\b/.exec(detail) ?? []
  return call === 'getaddrinfo' ? `DNS: ${code}` : code
}

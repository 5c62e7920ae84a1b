// Shows the cluster as a whole: its nodes, its load, and what has changed recently.
import { busyTenants, sizeText } from '../../client/monitoring.ts'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { LIMITED_TEXT, encryptionText, isNewLeader, noLeaderText, toleratedText } from '../../contract/cluster-view.ts'
import type { ClusterStatus } from '../../contract/cluster-view.ts'
import { LOAD_STEP_MS } from '../../contract/limits.ts'
import { OVERVIEW, REQUESTS } from '../../contract/node-routes.ts'
import type { Overview } from '../../contract/node-routes.ts'
import { nameText, number, time } from '../format.ts'
import { Shown, useLoaded } from '../loaded.tsx'
import { FactList, Problem } from '../parts.tsx'
import type { Facts } from '../parts.tsx'
import { RunbookLink, inline } from '../runbooks.tsx'
import { mayCall } from '../session.ts'
import type { PageProps } from '../session.ts'
import { BackupButton } from './backup.tsx'
import { MemberTable, NewNode } from './members.tsx'
import { Requests } from './requests.tsx'
import { Restore } from './restore.tsx'

const POLL_INTERVAL_MS = 2_000

/** `nodeId` is the node that serves the page. */
const statesOf = ({ cluster, nodeId }: Overview) =>
  ({
    ok: ['good', 'All nodes are up.'],
    attention: ['warn', 'All nodes are up, but something needs your attention.'],
    refusing: ['warn', 'All nodes are up now, but requests were refused in the last five minutes.'],
    degraded: ['warn', 'A node is down or cannot store data. Everything still works.'],
    no_spare: ['warn', 'All nodes are up, but if one fails, nothing can be written. Add a node.'],
    full: ['bad', 'The disks are full. You can still read and delete data.'],
    no_quorum: ['bad', 'Too few nodes can store data, so nothing can be written.'],
    no_leader: ['bad', noLeaderText(nodeId)],
    elected: ['warn', `${cluster?.leader} has just become the leader, and is contacting the other nodes.`],
    removed: [
      'bad',
      `${nodeId} has been removed from the cluster, so it cannot see the other nodes. Open the console of one of them.`,
    ],
    silent: [
      'bad stale',
      `This page cannot get the status from ${nodeId}. The cluster may still work. The details below are out of date.`,
    ],
  }) as const

export function ClusterPage({ identity }: PageProps) {
  const { http, impatient } = identity
  const overview = useLoaded(() => impatient.ask(OVERVIEW, {}), [], { refreshMs: POLL_INTERVAL_MS })
  const { error, reload, value } = overview
  const mayAsk = value?.cluster?.limited !== true
  const requests = useLoaded(async () => (mayAsk ? http.ask(REQUESTS, {}) : { nodes: [] }), [mayAsk], {
    refreshMs: LOAD_STEP_MS,
  })
  const nodes = requests.value?.nodes ?? []
  if (value === undefined) return <Shown of={overview} what="the cluster" />
  const { cluster, history, problems } = value
  const refusals = problems.filter(({ check }) => check === 'tenants')
  const faults = problems.filter(({ check }) => check !== 'tenants')
  const [className, text] = statesOf(value)[error === undefined ? stateOf(value) : 'silent']
  return (
    <>
      <p role="status" class={`state ${className}`}>
        {text}
      </p>
      <Problem error={error} />
      <Problems problems={faults} />
      <FactList facts={factsOf(value)} />
      {mayCall(identity, CLUSTER.add) && (
        <div class="bar">
          {mayCall(identity, CLUSTER.backup) && (
            <>
              <BackupButton />
              <Restore onChange={reload} />
            </>
          )}
          <NewNode onChange={reload} />
        </div>
      )}
      <BusyTenants entities={value.entities} />
      <h2>Nodes</h2>
      {cluster === null ? null : (
        <MemberTable mayChange={mayCall(identity, CLUSTER.remove)} cluster={cluster} nodes={nodes} onChange={reload} />
      )}
      {refusals.length > 0 && <h2>Refused requests</h2>}
      <Problems problems={refusals} />
      {cluster?.limited ? (
        <p class="notice">{LIMITED_TEXT}</p>
      ) : (
        <>
          <Shown of={requests} what="requests">
            {(report) => <Requests {...report} />}
          </Shown>
          <h2>Recent changes</h2>
        </>
      )}
      <ol class="events">
        {history.map(({ text: change, time: changed }, at) => (
          <li key={`${changed} ${at}`}>
            <time dateTime={changed}>{new Date(changed).toLocaleString()}</time> {change}
          </li>
        ))}
      </ol>
    </>
  )
}

function stateOf({ cluster, problems }: Overview) {
  if (problems.some(({ check }) => check === 'removed')) return 'removed'
  if (!cluster?.leader) return 'no_leader'
  if (isNewLeader(cluster)) return 'elected'
  if (cluster.state === 'degraded') return weaknessOf(cluster)
  if (cluster.state !== 'ok' || problems.length === 0) return cluster.state
  return problems.every(({ check }) => check === 'tenants') ? 'refusing' : 'attention'
}

/** Why the state of the cluster is `degraded`. */
function weaknessOf({ members, quorum }: ClusterStatus) {
  if (members.some(({ role, storing }) => role === 'voter' && storing !== true)) return 'degraded'
  return quorum.margin === 0 ? 'no_spare' : 'full'
}

/** These problems are not about a part of one node. Nodes that report the same one share a card. */
const SHARED_CHECKS: ReadonlySet<string> = new Set(['tenants', 'leader'])

function Problems({ problems }: Pick<Overview, 'problems'>) {
  const groups = Map.groupBy(problems, ({ check, nodeId, runbook, text }) =>
    SHARED_CHECKS.has(check) ? text : `${nodeId} ${check} ${runbook || text}`,
  )
  const cards = [...groups].flatMap(([key, group]) => {
    const [oldest] = group.toSorted((one, other) => (one.since ?? '').localeCompare(other.since ?? ''))
    return oldest === undefined
      ? []
      : { ...oldest, key, nodes: [...new Set(group.map(({ nodeId }) => nodeId))].join(', ') }
  })
  return cards.map(({ check, cure, key, nodeId, nodes, runbook, since, text }) => (
    <p key={key} class={check === 'tenants' ? 'problem refusal' : 'problem'}>
      <strong>{SHARED_CHECKS.has(check) ? nodes : `${nodes}, ${check}`}:</strong>{' '}
      {check === 'tenants' || check === 'keys' ? nameText(text) : text}
      {since === null ? '' : ` (since ${time(since)})`}
      <small>{inline(cure)}</small>
      {runbook !== '' && <RunbookLink name={runbook} nodeId={SHARED_CHECKS.has(check) ? undefined : nodeId} />}
    </p>
  ))
}

function BusyTenants({ entities }: Pick<Overview, 'entities'>) {
  return busyTenants(entities).map(({ keyUuid, name, text, waiting }) => (
    <p key={keyUuid} class={waiting > 0 ? 'notice' : 'dim'}>
      <strong>{nameText(name)}</strong> {text}.
    </p>
  ))
}

function factsOf({ cluster, entities, hasBackupLocation, nodeId, protection, version }: Overview): Facts {
  const until = protection?.restorableUntil
  // The reason is among the problems.
  const backup: Facts = until === undefined ? [] : [['Can be restored up to', until === null ? 'unknown' : time(until)]]
  const encryption = encryptionText(protection)
  return [
    ['Leader', cluster?.leader ?? 'unknown'],
    ['Failures tolerated', toleratedText(cluster)],
    ...backup,
    ...(encryption === '' ? [] : [['Backups', encryption] as const]),
    ...(hasBackupLocation === false ? [['Backups', 'no location is configured'] as const] : []),
    ['Tenants', number(entities.active)],
    ['Disk', sizeText(entities.diskBytes)],
    ['Cache', sizeText(entities.memoryBytes)],
    ['Subscribers', number(entities.subscribers)],
    ['This node', `${nodeId}, ${version}`],
  ]
}

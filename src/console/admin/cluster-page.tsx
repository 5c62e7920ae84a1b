// Shows the cluster as a whole: its nodes, its load, and what has changed recently. Operators also change it here.
import { useState } from 'preact/hooks'
import { CLUSTER } from '../../contract/cluster-routes.ts'
import { AWAY, LIMITED_TEXT, encryptionText, noLeaderText } from '../../contract/cluster-view.ts'
import type { ClusterStatus, ClusterMember } from '../../contract/cluster-view.ts'
import { LOAD_STEP_MS } from '../../contract/limits.ts'
import { OVERVIEW, REQUESTS } from '../../contract/node-routes.ts'
import type { NodeRequests, Overview } from '../../contract/node-routes.ts'
import { busyTenants, roleText, sizeText, stateText } from '../../client/monitoring.ts'
import type { ClusterStep } from '../../client/cluster.ts'
import { nameText, number, time } from '../format.ts'
import {
  FactList,
  Problem,
  useInterval,
  useLoaded,
  Button,
  LabeledInput,
  FormButton,
  ActionForm,
  Dialog,
  Table,
  saveFile,
} from '../parts.tsx'
import type { Facts } from '../parts.tsx'
import { Requests } from './requests.tsx'
import { RunbookLink, inline } from '../runbooks.tsx'
import { http, impatient, insi, mayCall } from '../session.ts'
import type { PageProps } from '../session.ts'
import { linkTo } from '../address.ts'

const POLL_INTERVAL_MS = 2_000
const NO_NODES: readonly NodeRequests[] = []

/** `nodeId` is the node that serves the page. */
const statesOf = (nodeId: string) =>
  ({
    ok: ['good', 'All nodes are up.'],
    attention: ['warn', 'All nodes are up, but something needs your attention.'],
    refusing: ['warn', 'All nodes are up now, but requests were refused in the last five minutes.'],
    degraded: ['warn', 'A node is down or cannot store data. Everything still works.'],
    no_spare: ['warn', 'All nodes are up, but if one fails, nothing can be written. Add a node.'],
    full: ['bad', 'The disks are full. You can still read and delete data.'],
    no_quorum: ['bad', 'Too few nodes can store data, so nothing can be written.'],
    no_leader: ['bad', noLeaderText(nodeId)],
    silent: [
      'bad stale',
      `This page cannot get the status from ${nodeId}. The cluster may still work. The details below are out of date.`,
    ],
  }) as const

export function ClusterPage({ identity }: PageProps) {
  const { error, reload, value } = useLoaded(() => impatient.ask(OVERVIEW, {}), [])
  useInterval(reload, POLL_INTERVAL_MS)
  const mayAsk = value?.cluster?.limited !== true
  const requests = useLoaded(async () => (mayAsk ? (await http.ask(REQUESTS, {})).nodes : NO_NODES), [mayAsk])
  useInterval(requests.reload, LOAD_STEP_MS)
  const nodes = requests.value ?? NO_NODES
  if (value === undefined) return <Problem error={error} />
  const { cluster, history, problems } = value
  const state = cluster?.leader ? cluster.state : 'no_leader'
  const refusals = problems.filter(({ check }) => check === 'tenants')
  const faults = problems.filter(({ check }) => check !== 'tenants')
  const concern = faults.length > 0 ? 'attention' : 'refusing'
  const shown = state === 'ok' && problems.length > 0 ? concern : state === 'degraded' ? weaknessOf(cluster) : state
  const [className, text] = statesOf(value.nodeId)[error === undefined ? shown : 'silent']
  return (
    <>
      <p role="status" class={`state ${className}`}>
        {text}
      </p>
      <Problem error={error} />
      <Problems problems={faults} />
      <FactList facts={factsOf(value)} />
      {mayCall(identity, CLUSTER.add) && <Operations identity={identity} onChange={reload} />}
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
          <Problem error={requests.error} />
          <Requests nodes={nodes} />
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

/** Why the state of the cluster is `degraded`. */
function weaknessOf(cluster: ClusterStatus | null) {
  const { members = [], quorum } = cluster ?? {}
  if (members.some(({ role, storing }) => role === 'voter' && storing !== true)) return 'degraded'
  return quorum?.margin === 0 ? 'no_spare' : 'full'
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
  return cards.map(({ check, cure, key, nodes, runbook, since, text }) => (
    <p key={key} class={check === 'tenants' ? 'problem refusal' : 'problem'}>
      <strong>{SHARED_CHECKS.has(check) ? nodes : `${nodes}, ${check}`}:</strong>{' '}
      {check === 'tenants' || check === 'keys' ? nameText(text) : text}
      {since === null ? '' : ` (since ${time(since)})`}
      <small>{inline(cure)}</small>
      {runbook !== '' && <RunbookLink name={runbook} />}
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
    ['Failures tolerated', number(cluster?.quorum.margin)],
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

/** What operators do with the whole cluster: back it up and add a node. */
function Operations({ identity, onChange }: PageProps & { readonly onChange: () => void }) {
  const [received, setReceived] = useState<number | null>(null)
  const [failure, setFailure] = useState<unknown>()
  const backUp = async (): Promise<void> => {
    setFailure(undefined)
    setReceived(0)
    const chunks: BlobPart[] = []
    let sizeBytes = 0
    try {
      for await (const chunk of await insi.cluster.backup()) {
        chunks.push(chunk as BlobPart)
        sizeBytes += chunk.length
        setReceived(sizeBytes)
      }
      saveFile(`insi-${new Date().toISOString().slice(0, 16).replaceAll(':', '')}.insi`, ...chunks)
    } catch (error) {
      setFailure(error)
    }
    setReceived(null)
  }
  const add = async (field: (name: string) => string): Promise<void> => {
    await insi.cluster.step({ action: 'add', nodeId: field('node'), raftAddress: field('address') })
    onChange()
  }
  return (
    <>
      <Problem error={failure} />
      <div class="bar">
        {mayCall(identity, CLUSTER.backup) && (
          <>
            <Button
              label={received === null ? 'Back up now' : `Backing up: ${sizeText(received)}`}
              disabled={received !== null}
              onClick={() => void backUp()}
            />
            <FormButton label="Restore" class="secondary" submit="Choose a tenant" action={chooseTenant}>
              <p>
                You can restore a single tenant from a backup while the cluster keeps running. All others stay as they
                are.
              </p>
              <p>
                To restore everything, start a new cluster from the backup: <code>insid restore --help</code>
              </p>
            </FormButton>
          </>
        )}
        <FormButton label="Add a node" class="secondary" submit="Add" action={add}>
          <p>
            Add the node to <code>cluster.yaml</code> and start it first. It copies all data as a learner, and then
            becomes a voter. On Kubernetes, scale the StatefulSet instead.
          </p>
          <LabeledInput label="Name in cluster.yaml" name="node" placeholder="node3" required autofocus />
          <LabeledInput label="Raft address" name="address" placeholder="10.0.0.4:7000" required />
        </FormButton>
      </div>
    </>
  )
}

async function chooseTenant(): Promise<void> {
  location.hash = linkTo({ page: 'tenants' })
}

type Action = 'transfer' | 'demote' | 'promote' | 'remove'

const TITLES: Readonly<Record<Action, string>> = {
  transfer: 'Make leader',
  demote: 'Demote to learner',
  promote: 'Promote to voter',
  remove: 'Remove',
}

interface MemberTableProps {
  readonly cluster: ClusterStatus
  readonly nodes: readonly NodeRequests[]
  readonly mayChange: boolean
  readonly onChange: () => void
}

const COLUMNS = ['Node', 'Role', 'State', 'Lag (entries)', 'Version', 'Free disk', 'Address']

function MemberTable({ cluster, mayChange, nodes, onChange }: MemberTableProps) {
  const [step, setStep] = useState<ClusterStep | null>(null)
  return (
    <>
      <Table label="Nodes" columns={COLUMNS} hasActions={mayChange} hasCards>
        {cluster.members.map((member) => (
          <tr key={member.memberId}>
            <MemberCells member={member} node={nodes.find(({ nodeId }) => nodeId === member.nodeId)} />
            {mayChange && (
              <td>
                <select
                  aria-label={`Change ${member.nodeId}`}
                  value=""
                  onChange={({ currentTarget }) => {
                    const { incarnation, nodeId } = member
                    const action = currentTarget.value as Action
                    setStep(action === 'transfer' ? { action, target: nodeId } : { action, nodeId, incarnation })
                    currentTarget.value = ''
                  }}
                >
                  <option value="">Change …</option>
                  {actionsFor(member).map((action) => (
                    <option key={action} value={action}>
                      {TITLES[action]}
                    </option>
                  ))}
                </select>
              </td>
            )}
          </tr>
        ))}
      </Table>
      {step === null ? null : (
        <Step
          step={step}
          onClose={() => setStep(null)}
          onDone={() => {
            setStep(null)
            onChange()
          }}
        />
      )}
    </>
  )
}

function actionsFor({ isLeader, role }: ClusterMember): readonly Action[] {
  if (role === 'learner') return ['promote', 'remove']
  return isLeader ? [] : ['transfer', 'demote', 'remove']
}

function MemberCells({ member, node }: { readonly member: ClusterMember; readonly node: NodeRequests | undefined }) {
  const freeBytes = node?.diskFreeBytes ?? null
  return (
    <>
      <td>{member.nodeId}</td>
      <td data-title="Role">{roleText(member)}</td>
      <td data-title="State">
        <span class={colorOf(member)}>{stateText(member)}</span>
        {member.problem !== null && member.problem !== AWAY && <small class="note dim">{member.problem}</small>}
      </td>
      <td data-title="Lag (entries)">{number(member.lagEntries)}</td>
      <td data-title="Version">{node?.version ?? '–'}</td>
      <td data-title="Free disk">{freeBytes === null ? '–' : sizeText(freeBytes)}</td>
      <td data-title="Address">{member.raftAddress}</td>
    </>
  )
}

function colorOf({ active, diskRoom, slow, storing }: ClusterMember): string {
  if (active === null) return 'dim'
  if (storing !== true || diskRoom === 'full' || diskRoom === 'short') return 'bad'
  return slow ? 'warn' : 'good'
}

function Step(props: { readonly step: ClusterStep; readonly onClose: () => void; readonly onDone: () => void }) {
  const { onClose, onDone, step } = props
  const { error, value: plan } = useLoaded((signal) => insi.cluster.plan(step, { signal }), [step])
  const run = async (): Promise<void> => {
    await insi.cluster.step(step)
    onDone()
  }
  return (
    <Dialog
      title={`${TITLES[step.action as Action]}: ${'nodeId' in step ? step.nodeId : step.target}`}
      onClose={onClose}
    >
      <Problem error={error} />
      {plan === undefined ? null : (
        <>
          <p>{plan.reason}</p>
          <p>
            Voters: {plan.votersBefore.length} → {plan.votersAfter.length}. Failures tolerated afterward:{' '}
            {number(plan.quorumAfter.margin)}.
          </p>
          {plan.warnings.map((warning) => (
            <p key={warning} class="problem">
              {warning}
            </p>
          ))}
          {plan.verdict === 'allowed' ? (
            <ActionForm label={TITLES[step.action as Action]} isDangerous={step.action === 'remove'} action={run} />
          ) : null}
        </>
      )}
    </Dialog>
  )
}

// Lists the nodes of the cluster, adds one, and changes their roles.
import { useState } from 'preact/hooks'
import type { ClusterStep } from '../../client/cluster.ts'
import { roleText, sizeText, stateText } from '../../client/monitoring.ts'
import { AWAY } from '../../contract/cluster-view.ts'
import type { ClusterMember, ClusterStatus } from '../../contract/cluster-view.ts'
import type { NodeRequests } from '../../contract/node-routes.ts'
import type { Fields } from '../fields.tsx'
import { number } from '../format.ts'
import { ActionForm, FormButton } from '../forms.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import { Dialog, LabeledInput, Table } from '../parts.tsx'
import { useIdentity } from '../session.ts'
import type { Work } from '../work.tsx'

export function NewNode({ onChange }: { readonly onChange: () => void }) {
  const add = async (field: Fields, { insi }: Work): Promise<void> => {
    await insi.cluster.step({ action: 'add', nodeId: field('node'), raftAddress: field('address') })
    onChange()
  }
  return (
    <FormButton label="Add a node" class="secondary" submit="Add" action={add}>
      <p>
        Add the node to <code>cluster.yaml</code> and start it first. It copies all data as a learner, and then becomes
        a voter. On Kubernetes, scale the StatefulSet instead.
      </p>
      <LabeledInput label="Name in cluster.yaml" name="node" placeholder="node3" required autofocus />
      <LabeledInput label="Raft address" name="address" placeholder="10.0.0.4:7000" required />
    </FormButton>
  )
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

export function MemberTable({ cluster, mayChange, nodes, onChange }: MemberTableProps) {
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
            // The user may have opened another change meanwhile.
            setStep((shown) => (shown === step ? null : shown))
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

function colorOf({ active, awaited, diskRoom, slow, storing }: ClusterMember): string {
  if (active === null || awaited === true) return 'dim'
  if (storing !== true || diskRoom === 'full' || diskRoom === 'short') return 'bad'
  return slow ? 'warn' : 'good'
}

function Step(props: { readonly step: ClusterStep; readonly onClose: () => void; readonly onDone: () => void }) {
  const { onClose, onDone, step } = props
  const { insi } = useIdentity()
  const planned = useLoaded((signal) => insi.cluster.plan(step, { signal }), [step])
  const label = TITLES[step.action as Action]
  const title = `${label}: ${'nodeId' in step ? step.nodeId : step.target}`
  const run = async (): Promise<void> => {
    await insi.cluster.step(step)
    onDone()
  }
  return (
    <Dialog title={title} onClose={onClose}>
      <Shown of={planned} what="the effect of this change">
        {({ quorumAfter, reason, verdict, votersAfter, votersBefore, warnings }) =>
          verdict === 'refused' ? (
            <p role="alert" class="problem">
              This change is refused: {reason}.
            </p>
          ) : verdict === 'nothing' ? (
            <p>There is nothing to do: {reason}.</p>
          ) : (
            <>
              <p>This change is possible: {reason}.</p>
              <p>
                Voters: {votersBefore.length} → {votersAfter.length}. Failures tolerated afterward:{' '}
                {number(quorumAfter.margin)}.
              </p>
              {warnings.map((warning) => (
                <p key={warning} class="problem">
                  {warning}
                </p>
              ))}
              <ActionForm label={label} title={title} isDangerous={step.action === 'remove'} action={run} />
            </>
          )
        }
      </Shown>
    </Dialog>
  )
}

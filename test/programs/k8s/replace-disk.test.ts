// k8s/replace-disk.sh with a kubectl that fails or is slow. The real insic decides, with a leader that uses the real membership rules.
import { CLUSTER_STATUS, STEP_OUTCOME } from '../../../src/contract/cluster-view.ts'
import type { ClusterMember, ClusterStatus } from '../../../src/contract/cluster-view.ts'
import { planStep } from '../../../src/replication/membership/cluster-plan.ts'
import type { IdentifiedStep } from '../../../src/replication/membership/cluster-plan.ts'
import { quorumOf } from '../../../src/replication/membership/cluster-view.ts'
import { run } from '../../unit/cli/run.ts'
import { ScriptedServer, apiError, json } from '../../unit/client/scripted-server.ts'
import type { ReceivedRequest, ScriptedAnswer } from '../../unit/client/scripted-server.ts'
import { runScript, withEveryFault } from './faulty-kubectl.ts'
import type { Answer } from './faulty-kubectl.ts'
import { ModeledRelease } from './modeled-release.ts'

const COMMAND = 'replace-disk.sh insi-0'

let server: ScriptedServer
beforeAll(async () => {
  server = await ScriptedServer.start()
})
afterAll(() => server.stop())

class RunningRelease extends ModeledRelease {
  leader: string | null = 'insi-1'
  roles = new Map<string, 'voter' | 'demoted'>(this.pods.map((pod) => [pod, 'voter']))
  full: string[] = []
  copying: string[] = []
  isSettled = true
  /** The pod that is the only member of another cluster. */
  foreign = ''
  /** The number of polls for which the new disk is incomplete. Each poll counts as 1,000 s. */
  incompleteCount = 0

  /** The StatefulSet creates a new claim with the same name. */
  override answer(line: string, stdin: string): ReturnType<ModeledRelease['answer']> {
    this.disks = [...new Set([...this.disks, ...this.pods])]
    return super.answer(line, stdin)
  }

  override onDelete(node: string): void {
    if (this.roles.get(node) === 'voter') throw new Error(`the disk of the voter ${node} was deleted`)
  }

  /** The reconciler adds running pods that are not members. */
  override timePasses(): void {
    for (const pod of this.pods) this.roles.set(pod, this.roles.get(pod) ?? 'voter')
  }

  override async exec(pod: string, command: string): Promise<Answer> {
    if (command.startsWith('insid healthcheck')) return { code: pod === this.foreign ? 1 : 0, stdout: '' }
    if (command.startsWith('insic join')) {
      const hasJoined = this.deleted.length > 0 && this.incompleteCount-- <= 0
      return hasJoined ? { code: 0, stdout: '' } : { code: 1, stdout: 'insic: the node is unreachable' }
    }
    const cluster = pod === this.foreign ? releaseWith({ leader: pod, roles: new Map([[pod, 'voter']]) }) : this
    server.script = (request) => cluster.#respond(request)
    const environment = { INSI_PUBLIC_ADDRESS: server.address, INSI_INSTANCE_SECRET: 'please_change_this' }
    return run(command.split(' ').slice(1), environment)
  }

  #status(): ClusterStatus {
    const members = [...this.roles].map(([nodeId, role]): ClusterMember => ({
      memberId: `${nodeId}/1`,
      nodeId,
      incarnation: '1',
      role: role === 'voter' ? role : 'learner',
      demoted: role === 'demoted',
      raftAddress: `${nodeId}:7000`,
      isLeader: nodeId === this.leader,
      lagEntries: 0,
      active: true,
      storing: !this.full.includes(nodeId),
      problem: this.deleted.includes(nodeId) ? `lacks ${this.incompleteCount} parts` : null,
      diskRoom: 'ample',
    }))
    const quorum = quorumOf(members)
    return {
      state: this.leader === null || (quorum.margin ?? 0) < 0 ? 'no_quorum' : 'ok',
      clusterId: 'old',
      leader: this.leader,
      term: 1,
      commitIndex: 1,
      membershipIndex: 1,
      settled: this.isSettled,
      quorum,
      members,
      data: { nodeId: 'insi-1', isChecking: false, checkedAt: null, lostValues: 0 },
    }
  }

  #respond({ body, path }: ReceivedRequest): ScriptedAnswer {
    const type = path.split('/').at(-1)
    if (type === 'status' || type === 'members') return json(CLUSTER_STATUS.toWire(this.#status()))
    if (type === 'overview') return apiError('ROUTE_NOT_FOUND')
    if (this.leader === null) return apiError('QUORUM_AT_RISK')
    const { node_id: nodeId = '', plan: isDry } = body as { node_id?: string; plan?: boolean }
    const step = { type, nodeId, incarnation: null, target: null, force: false } as IdentifiedStep
    const plan = planStep(this.#status(), step, (id) => this.copying.some((pod) => id.startsWith(pod)))
    if (isDry === true) return json(STEP_OUTCOME.toWire({ changed: false, plan }))
    if (plan.verdict === 'refused') return apiError('QUORUM_AT_RISK')
    if (type === 'transfer') this.leader = plan.memberId?.split('/')[0] ?? null
    else if (type === 'demote') this.roles.set(nodeId, 'demoted')
    else this.roles.delete(nodeId)
    return json(STEP_OUTCOME.toWire({ changed: true, plan }))
  }
}

function releaseWith(changes: Partial<RunningRelease>): RunningRelease {
  return Object.assign(new RunningRelease(), changes)
}

const others = (): RunningRelease['roles'] => new Map(['insi-1', 'insi-2'].map((pod) => [pod, 'voter']))

test.each<[string, () => Partial<RunningRelease>]>([
  ['another disk is full', () => ({ full: ['insi-2'] })],
  ['it may have the only copy of a file', () => ({ copying: ['insi-2'] })],
  ['there is no leader', () => ({ leader: null })],
  ['its removal is not committed', () => ({ roles: others(), isSettled: false })],
  ['a node of another cluster does not know it', () => ({ foreign: 'insi-1', leader: 'insi-2', full: ['insi-1'] })],
])('the disk is never deleted if %s', (_, changes) =>
  withEveryFault(
    () => releaseWith(changes()),
    COMMAND,
    ({ deleted }, { code }) => expect([deleted, code === 0]).toEqual([[], false]),
  ),
)

test.each<[string, Partial<RunningRelease>]>([
  ['a follower', {}],
  ['the leader', { leader: 'insi-0' }],
  ['a node whose disk is full', { full: ['insi-0'] }],
])('the disk of %s is deleted only while it has no vote, and a second run finishes the job', (_, changes) =>
  withEveryFault(
    () => releaseWith(changes),
    COMMAND,
    async (release, { code }) => {
      if (code !== 0) expect(await runScript(release, COMMAND)).toMatchObject({ code: 0 })
      expect(new Set(release.deleted)).toEqual(new Set(['insi-0']))
    },
  ),
)

test('a leader that is needed does not hand over, because its successor would not know yet which disks are full', async () => {
  const release = releaseWith({ leader: 'insi-0', full: ['insi-2'] })
  expect((await runScript(release, COMMAND)).code).toBe(1)
  expect([release.leader, release.deleted]).toEqual(['insi-0', []])
})


test('the disk of a former member is deleted without waiting for its pod', async () => {
  const release = releaseWith({ disks: ['insi-0', 'insi-1', 'insi-2', 'insi-3'] })
  const { calls, code } = await runScript(release, 'replace-disk.sh insi-3')
  expect([code, release.deleted, calls.at(-1)]).toEqual([0, ['insi-3'], expect.stringContaining('delete pod')])
})

test('the disk of another application is not deleted', async () => {
  const release = releaseWith({})
  expect([(await runScript(release, 'replace-disk.sh postgres-0')).code, release.deleted]).toEqual([1, []])
})

test('a mistyped name is not taken for a former member', async () => {
  const release = releaseWith({})
  expect(await release.exec('insi-1', 'insic --root cluster release insi0')).toMatchObject({ code: 1 })
})

test('copying the data can take hours and shows its progress, unless it has a timeout', async () => {
  const run = (options: string) => runScript(releaseWith({ incompleteCount: 6 }), `replace-disk.sh ${options}insi-0`)
  expect(await run('')).toMatchObject({ code: 0, output: expect.stringContaining('insi-0 lacks 3 parts') })
  expect(await run('--timeout 2000 ')).toMatchObject({ code: 1, output: expect.stringContaining('within 2000 s') })
})

test('the reason why the node cannot join is shown only if the script fails', async () => {
  const run = (options: string) => runScript(releaseWith({ incompleteCount: 6 }), `replace-disk.sh ${options}insi-0`)
  expect((await run('')).output).not.toContain('the node is unreachable')
  expect((await run('--timeout 2000 ')).output).toContain('the node is unreachable')
})

test('a pod on a dead machine does not make the script wait in silence', async () => {
  const { calls, output } = await runScript(releaseWith({ deletedAt: '2026-01-01T00:00:00Z' }), `${COMMAND} --timeout 3000`)
  expect(calls.find((call) => call.includes('delete pod'))).toContain('--wait=false')
  expect(output).toContain('kubectl delete node m1')
})

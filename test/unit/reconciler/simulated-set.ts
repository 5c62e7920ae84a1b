// A simple model of a StatefulSet, its kubelet and a Raft cluster for property tests of the planner. Pods and machines come and go, disks
// are lost, majorities acknowledge writes, and every membership change is checked when it is made.
import { readFileSync } from 'node:fs'
import { systemClock } from '../../../src/base/clock.ts'
import { StopDecision } from '../../../src/cli/stop-decision.ts'
import type { ClusterView } from '../../../src/contract/cluster-view.ts'
import type { PodRepair } from '../../../src/reconciler/machines/repairs.ts'
import { verdictOf } from '../../../src/reconciler/machines/verdict.ts'
import { LeavePermits } from '../../../src/replication/membership/leaving.ts'
import type { Action } from '../../../src/reconciler/plan.ts'
import type { Brake, PodView, RaftView, SetView, Snapshot } from '../../../src/reconciler/snapshot.ts'
import { set } from './samples.ts'
import { SYMPTOMS, ordinalsToReplace } from './simulated-rollout.ts'
import type { Controller, Symptom } from './simulated-rollout.ts'

const STEP_MS = 5_000
const CHART = JSON.parse(readFileSync('charts/insi/files/defaults.json', 'utf8')) as Record<string, unknown>
const HOOK_TIMEOUT_MS = (Number(CHART['pod.terminationGracePeriodSeconds']) - 15) * 1_000
const QUORUM_WAIT_MS = Number(CHART['pod.quorumWaitSeconds']) * 1_000
const NAME = 'insi'
/** Leaves a minute for Kubernetes to notice a dead machine. */
const DRAIN_DELAY_MS_MAX = 120_000
const RETURN_MS_MIN = 300_000

interface Disk {
  incarnation: string
  isMember: boolean
  /** The entries that it has stored. */
  length: number
  /** The only machine that can use it. */
  home?: string
  /** How many files it has. */
  fileCount: number
  /** When its machine last had a Node, or the cluster last lacked a quorum. */
  keptAtMs?: number
  isErased?: boolean
}
interface Pod {
  isTerminating: boolean
  isUp: boolean
  allLeave?: boolean
  hook?: { readonly decision: StopDecision; readonly startedAtMs: number }
  readonly uid: string
  readonly revision: number
  readonly readyAtMs: number
  frozenUntilMs?: number
  machine?: string | undefined
  deletion?: PodView['deletion']
  /** How long a reconciler has let it delay the drain of a dead machine. */
  delayedMs?: number
}

interface Machine {
  isOn: boolean
  isCordoned: boolean
}

export class SimulatedSet {
  replicas = 3
  nowMs = 0
  /** Entries that have been acknowledged to clients. */
  acknowledged = 0
  voterChanges = 0
  /** Whether the leader promotes learners by itself. */
  promotesByItself = true
  revision = 0
  /** Whether a node keeps crashing with a revision. */
  crashes: (ordinal: number, revision: number) => boolean = () => false
  /** How Kubernetes shows such a node. By default, it gives no reason. */
  symptom: Symptom | undefined
  /** How long a new pod takes until it is ready. It passes its startup probe one step earlier. */
  startMs = 0
  controller: Controller = '1.37'
  brake: Brake | undefined
  /** The last one that all pods had. */
  #oldRevision = 0
  hasReconciler = true
  /** False for pod.quorumWaitSeconds=0. */
  waitsForQuorum = true
  /** Empty unless the constructor gets a kind of volume. Each runs one node at most. */
  readonly machines = new Map<string, Machine>()
  readonly #volumes: 'local' | 'network' | undefined
  readonly #permits = new LeavePermits({ ...systemClock, monotonicMs: () => this.nowMs })
  #nameCount = 0
  #fileCount = 0
  readonly violations: string[] = []
  readonly #disks = new Map<number, Disk>()
  readonly #pods = new Map<number, Pod>()
  readonly #members = new Map<string, 'voter' | 'learner'>()
  readonly #history: { set: SetView; pods: PodView[] }[] = []
  #leader: string | null = null
  #incarnations = 0

  constructor(volumes?: 'local' | 'network') {
    this.#volumes = volumes
    if (volumes !== undefined) while (this.machines.size < 6) this.addMachine()
    for (const ordinal of [0, 1, 2]) {
      const disk = { ...this.#emptyDisk(), isMember: true }
      this.#disks.set(ordinal, disk)
      this.#members.set(idOf(ordinal, disk), 'voter')
    }
    this.step()
  }

  /** Runs the controllers, the kubelet, joining, promotion, an election and a write. */
  step(): void {
    this.nowMs += STEP_MS
    this.#runSet()
    this.#runKubelet()
    this.#elect()
    this.#write()
    this.#join()
    this.#promote()
    this.#copyFiles()
    this.#watchMachines()
    this.#history.push({ set: this.#setView(), pods: this.#podViews() })
  }

  addMachine(name = `m${this.#nameCount++}`): void {
    this.machines.set(name, { isOn: true, isCordoned: false })
  }

  machineOf(ordinal: number): string | undefined {
    return this.#pods.get(ordinal)?.machine
  }

  turnOff(name: string): void {
    this.machines.set(name, { isOn: false, isCordoned: false })
    for (const pod of this.#pods.values()) if (pod.machine === name) pod.isUp = false
  }

  drain(name: string): void {
    this.machines.set(name, { isOn: true, isCordoned: true })
    for (const [ordinal, pod] of this.#pods) if (pod.machine === name) this.evict(ordinal)
  }

  drainDead(name: string): void {
    this.drain(name)
    this.turnOff(name)
  }

  /** The machine is back under its name, without its volumes. */
  recreateMachine(name: string): void {
    this.deleteMachine(name)
    this.addMachine(name)
    for (const disk of this.#disks.values()) if (disk.home === name) disk.isErased = true
  }

  /** Its disks remain, in case it registers again. */
  deleteMachine(name: string): void {
    this.machines.delete(name)
    for (const [ordinal, pod] of this.#pods) if (pod.machine === name) this.kill(ordinal)
  }

  /** Adds a file whose other copies are damaged. */
  keepOnlyCopyOn(ordinal: number): void {
    const disk = this.#disks.get(ordinal)
    if (disk?.fileCount === this.#fileCount) disk.fileCount = ++this.#fileCount
  }

  repair({ claimUid, graceSeconds, pod: { ordinal, uid } }: PodRepair): void {
    if (graceSeconds !== undefined) return this.#shorten(ordinal, graceSeconds)
    const disk = this.#disks.get(ordinal)
    if (claimUid !== undefined) {
      if (disk?.incarnation !== claimUid) return
      this.#disks.delete(ordinal)
      const rest = [...this.#disks]
      const faults = {
        'of a member': this.#members.has(idOf(ordinal, disk)),
        'whose machine may return': this.#mayReturn(disk),
        'without a quorum': !this.#hasQuorum(),
        'with the last copy of a write': rest.every(([, { length }]) => length < this.acknowledged),
        'with the last copy of a file': rest.every(([, { fileCount }]) => fileCount < this.#fileCount),
        'while another node joins': rest.some(
          ([at, one]) => at < this.replicas && this.#isUp(at) && !this.voters().includes(idOf(at, one)),
        ),
      }
      for (const [fault, isFound] of Object.entries(faults))
        if (isFound) this.violations.push(`deleted a disk ${fault}`)
    }
    if (this.#pods.get(ordinal)?.uid === uid) this.evict(ordinal)
  }

  /** Every wanted node runs and votes. */
  isComplete(): boolean {
    return this.#alive().filter((id) => ordinalIn(id) < this.replicas).length === this.replicas
  }

  kill(ordinal: number): void {
    this.#pods.delete(ordinal)
  }

  /** Makes this node the leader. */
  leadership(nodeId: string): void {
    this.#leader = this.voters().find((id) => id.startsWith(`${nodeId}/`)) ?? this.#leader
  }

  evict(ordinal: number): void {
    const pod = this.#pods.get(ordinal)
    if (pod !== undefined) pod.isTerminating = true
    if (pod !== undefined) pod.deletion ??= { startedAtMs: this.nowMs, graceSeconds: 1_800 }
  }

  crash(ordinal: number): void {
    const pod = this.#pods.get(ordinal)
    if (pod !== undefined) pod.isUp = false
  }

  freeze(ordinal: number, durationMs: number): void {
    this.crash(ordinal)
    Object.assign(this.#pods.get(ordinal) ?? {}, { frozenUntilMs: this.nowMs + durationMs })
  }

  /** What Helm, kubectl, Flux and Argo CD take for the end of a rollout. */
  looksRolledOut(): boolean {
    const updated = [...this.#pods.values()].filter((pod) => pod.revision === this.revision && !pod.isTerminating)
    return this.isComplete() && updated.length >= this.replicas - (this.brake?.partition ?? 0)
  }

  /** Does nothing if the remaining disks are not a majority, because no planner could recover from that. */
  loseDisk(ordinal: number): void {
    const disk = this.#disks.get(ordinal)
    const intact = this.voters().filter((id) => this.#diskOf(id) !== undefined && this.#diskOf(id) !== disk)
    if (disk === undefined || intact.length < majority(this.voters().length)) return
    this.#disks.delete(ordinal)
    this.#pods.delete(ordinal)
  }

  /** What a pass sees: the current state of Raft, and the state of Kubernetes from `lagSteps` ago. */
  snapshot(lagSteps: number): Snapshot {
    const seen = this.#history.at(-1 - lagSteps) ?? this.#history[0] ?? { set: this.#setView(), pods: [] }
    return {
      takenAtMs: this.nowMs,
      wallTimeMs: this.nowMs,
      set: { ...seen.set, brake: this.brake, partition: this.brake?.partition ?? 0 },
      hasAllFiles: this.#alive().every((id) => this.#diskOf(id)?.fileCount === this.#fileCount),
      pods: seen.pods,
      raft: this.#raftView(),
      markedClusterId: 'c',
    }
  }

  perform(action: Action): void {
    this.#elect()
    if (this.#leader === null) return
    const before = this.voters().length
    switch (action.type) {
      case 'add': {
        const ordinal = Number(action.nodeId.slice(NAME.length + 1))
        const disk = this.#disks.get(ordinal)
        if (disk !== undefined && this.#isUp(ordinal)) this.#addLearner(ordinal, disk)
        break
      }
      case 'promote':
        this.#members.set(action.member.memberId, 'voter')
        break
      case 'transfer':
        this.#leader = this.voters().find((id) => id.startsWith(`${action.nodeId}/`)) ?? this.#leader
        break
      case 'remove': {
        const { memberId } = action.member
        if (memberId === this.#leader) this.violations.push(`removed the leader ${memberId}`)
        if (!action.isLeaving && ordinalIn(memberId) < this.replicas && this.#mayReturn(this.#diskOf(memberId)))
          this.violations.push('removed a member whose machine may return')
        this.#members.delete(memberId)
        break
      }
    }
    const changed = Math.abs(this.voters().length - before)
    this.voterChanges += changed
    if (changed > 1) this.violations.push(`${changed} voters changed at once`)
    if (!this.#hasQuorum())
      this.violations.push(`${action.type} left ${this.#alive().length} of ${this.voters().length}`)
  }

  voters(): string[] {
    return [...this.#members].filter(([, role]) => role === 'voter').map(([id]) => id)
  }

  /** The cluster matches the StatefulSet exactly, and all members are running. */
  isConverged(): boolean {
    const areCurrent = [...this.#pods.values()].every((pod) => pod.revision === this.revision && !pod.isTerminating)
    return this.isComplete() && areCurrent && this.#members.size === this.replicas && this.#pods.size === this.replicas
  }

  describe(): string {
    const pods = [...this.#pods].map(
      ([ordinal, pod]) => `${ordinal}${pod.isTerminating ? 'T' : ''}${pod.isUp ? '' : 'x'}`,
    )
    return `replicas ${this.replicas}, leader ${this.#leader}, members ${JSON.stringify([...this.#members])}, pods ${pods.join(' ')}`
  }

  #setView(): SetView {
    return set(this.replicas, { revision: String(this.revision), isRolling: this.revision !== this.#oldRevision })
  }

  #runSet(): void {
    const partition = this.brake?.partition ?? 0
    for (let ordinal = 0; ordinal < this.replicas; ordinal++) {
      if (this.#pods.has(ordinal)) continue
      this.#pods.set(ordinal, {
        isTerminating: false,
        isUp: false,
        uid: `p${this.#nameCount++}`,
        revision: ordinal < partition ? this.#oldRevision : this.revision,
        readyAtMs: this.nowMs + this.startMs,
      })
      if (!this.#disks.has(ordinal)) this.#disks.set(ordinal, this.#emptyDisk())
    }
    for (const ordinal of this.#pods.keys()) if (ordinal >= this.replicas) this.evict(ordinal)
    const wanted = [...this.#pods].filter(([ordinal]) => ordinal < this.replicas).sort(([a], [b]) => a - b)
    const rolled = wanted.map(([, { isTerminating, isUp, revision }]) => ({
      isOutdated: revision !== this.revision,
      isTerminating,
      isAvailable: isUp && !isTerminating && this.#hasQuorum(),
    }))
    for (const ordinal of ordinalsToReplace(this.controller, rolled, partition)) this.evict(ordinal)
    if (rolled.every(({ isAvailable, isOutdated }) => isAvailable && !isOutdated)) this.#oldRevision = this.revision
  }

  #schedule(disk: Disk | undefined): string | undefined {
    if (this.#volumes === undefined) return `m${this.#nameCount++}`
    const taken = [
      ...[...this.#pods.values()].map(({ machine }) => machine),
      ...[...this.#disks.values()].map(({ home }) => home),
    ]
    const fits = (name: string): boolean => (disk?.home === undefined ? !taken.includes(name) : name === disk.home)
    const [machine] = [...this.machines].find(([name, { isCordoned, isOn }]) => isOn && !isCordoned && fits(name)) ?? []
    if (disk !== undefined && machine !== undefined && this.#volumes === 'local') disk.home = machine
    return machine
  }

  #isUnreachable({ machine = '' }: Pod): boolean {
    return this.machines.get(machine)?.isOn === false
  }

  #isCordoned({ machine = '' }: Pod): boolean {
    return this.machines.get(machine)?.isCordoned === true
  }

  #watchMachines(): void {
    for (const disk of this.#disks.values())
      if (disk.home !== undefined && (this.machines.has(disk.home) || this.#leader === null)) disk.keptAtMs = this.nowMs
    for (const pod of this.#pods.values()) {
      const { graceSeconds = 0, startedAtMs = 0 } = pod.deletion ?? {}
      const isDelaying = this.#isUnreachable(pod) && startedAtMs + graceSeconds * 1_000 > this.nowMs
      pod.delayedMs = isDelaying && this.hasReconciler ? (pod.delayedMs ?? 0) + STEP_MS : 0
      if (pod.delayedMs > DRAIN_DELAY_MS_MAX) this.violations.push('a dead machine blocks its drain')
    }
  }

  #mayReturn(disk: Disk | undefined): boolean {
    return this.nowMs - (disk?.keptAtMs ?? -Infinity) < RETURN_MS_MIN
  }

  #shorten(ordinal: number, graceSeconds: number): void {
    const pod = this.#pods.get(ordinal)
    if (pod?.deletion === undefined || pod.isUp) return void this.violations.push('hurried a pod that may be needed')
    // With 0, Kubernetes starts a second pod. With a period that is over, it kills this one as soon as its machine returns.
    if (pod.deletion.startedAtMs + graceSeconds * 1_000 <= this.nowMs) this.violations.push('left a pod no time')
    pod.deletion = { ...pod.deletion, graceSeconds }
  }

  #copyFiles(): void {
    const disks = [...this.#disks].filter(([ordinal]) => this.#isUp(ordinal)).map(([, disk]) => disk)
    for (const disk of disks) disk.fileCount = Math.max(...disks.map(({ fileCount }) => fileCount))
  }

  #emptyDisk(): Disk {
    return { incarnation: `i${this.#incarnations++}`, isMember: false, length: 0, fileCount: 0 }
  }

  #runKubelet(): void {
    for (const [ordinal, pod] of this.#pods) {
      if (this.#isUnreachable(pod)) continue
      if (!pod.isTerminating) {
        pod.machine ??= this.#schedule(this.#disks.get(ordinal))
        const isDue = this.nowMs >= Math.max(pod.readyAtMs, pod.frozenUntilMs ?? 0)
        pod.isUp =
          isDue &&
          pod.machine !== undefined &&
          !this.crashes(ordinal, pod.revision) &&
          !this.#disks.get(ordinal)?.isErased
        continue
      }
      if (pod.isUp && !this.#mayLeave(ordinal, pod)) continue
      // Without a reconciler, voters that all ask to stop cannot tell a restart from a deleted namespace.
      const isShutdown = !this.hasReconciler && !this.#hasStayingVoter() && pod.allLeave === true
      const mustKeepQuorum = this.#volumes !== undefined && this.replicas >= 3 && !isShutdown && this.#hasQuorum()
      const helpsGateways = !this.#hasStayingVoter() && !this.#isCordoned(pod) && !this.crashes(ordinal, this.revision)
      this.#pods.delete(ordinal)
      if (mustKeepQuorum && !(this.hasReconciler && helpsGateways) && !this.#hasQuorum())
        this.violations.push('a pod stopped at the cost of the quorum')
    }
  }

  /** The gate before a pod stops, with the real decisions of the reconciler, the leader and the hook. */
  #mayLeave(ordinal: number, pod: Pod): boolean {
    const disk = this.#disks.get(ordinal)
    if (disk === undefined || !this.#members.has(idOf(ordinal, disk))) return true
    const quorumWaitMs = this.waitsForQuorum ? QUORUM_WAIT_MS : 0
    const { decision, startedAtMs } = (pod.hook ??= {
      decision: new StopDecision({ timeoutMs: HOOK_TIMEOUT_MS, removalTimeoutMs: HOOK_TIMEOUT_MS, quorumWaitMs }),
      startedAtMs: this.nowMs,
    })
    const atMs = this.nowMs - startedAtMs
    const seen = {
      pods: this.#podViews(),
      set: this.#setView(),
      wallTimeMs: this.nowMs,
    }
    decision.nodeCount = Math.max(this.replicas, this.#members.size)
    decision.hear(this.hasReconciler ? verdictOf(seen, `${NAME}-${ordinal}`) : null, atMs)
    const raft = this.#raftView()
    const members = raft?.members.map((member) => ({ ...member, storing: member.active }))
    const view = { members, quorum: { size: majority(this.voters().length) } } as unknown as ClusterView
    const permit =
      raft === null || decision.verdict === 'condemned'
        ? null
        : this.#permits.ask(view, idOf(ordinal, disk), 2 * STEP_MS)
    const facts = {
      isReleased: permit?.granted === true,
      hasLeader: raft !== null,
      hasQuorum: this.#hasQuorum(),
      othersStay: permit?.granted === false && this.#hasStayingVoter(),
      allLeave: permit?.allLeave === true,
      isHopeless: permit?.possible === false,
      isOnlyVoter: this.voters().length === 1,
    }
    pod.allLeave = facts.allLeave
    return decision.decide(facts, atMs) !== 'wait'
  }

  #elect(): void {
    if (!this.#hasQuorum()) this.#leader = null
    else if (this.#leader === null || !this.#alive().includes(this.#leader)) {
      this.#leader = this.#alive().toSorted((a, b) => this.#lengthOf(b) - this.#lengthOf(a))[0] ?? null
      if (this.#leader !== null && this.#lengthOf(this.#leader) < this.acknowledged) {
        this.violations.push(`${this.#leader} leads and lacks acknowledged entries`)
      }
    }
  }

  /** Stored by the leader and only as many other members as necessary. Which member is slowest changes over time. */
  #write(): void {
    if (this.#leader === null) return
    this.acknowledged = Math.max(this.acknowledged, this.#lengthOf(this.#leader)) + 1
    const others = this.#alive().filter((id) => id !== this.#leader)
    const turn = this.acknowledged % Math.max(1, others.length)
    const first = [...others.slice(turn), ...others.slice(0, turn)].slice(0, majority(this.voters().length) - 1)
    for (const id of [this.#leader, ...first]) {
      const disk = this.#diskOf(id)
      if (disk !== undefined) disk.length = this.acknowledged
    }
  }

  #join(): void {
    for (const [ordinal, disk] of this.#disks) {
      if (this.#leader === null || disk.isMember || !this.#isUp(ordinal)) continue
      const former = [...this.#members.keys()].find((id) => id.startsWith(`${NAME}-${ordinal}/`))
      if (former !== undefined) this.#members.delete(former)
      this.#elect()
      if (this.#leader !== null) this.#addLearner(ordinal, disk)
    }
  }

  #addLearner(ordinal: number, disk: Disk): void {
    this.#members.set(idOf(ordinal, disk), 'learner')
    disk.isMember = true
  }

  #promote(): void {
    for (const [id, role] of this.#members) {
      const disk = this.#diskOf(id)
      if (this.#leader === null || role !== 'learner' || disk === undefined || !this.#isUp(ordinalIn(id))) continue
      if (disk.length < this.acknowledged - 2) disk.length = this.acknowledged
      else if (this.promotesByItself) {
        this.#members.set(id, 'voter')
        return
      }
    }
  }

  #raftView(): RaftView | null {
    this.#elect()
    if (this.#leader === null) return null
    return {
      clusterId: 'c',
      leader: this.#leader.split('/')[0] ?? '',
      isSettled: true,
      members: [...this.#members].map(([memberId, role]) => ({
        memberId,
        nodeId: memberId.split('/')[0] ?? '',
        incarnation: memberId.split('/')[1] ?? '',
        role,
        demoted: false,
        isLeader: memberId === this.#leader,
        active: this.#diskOf(memberId) !== undefined && this.#isUp(ordinalIn(memberId)),
        lagEntries: Math.max(0, this.acknowledged - this.#lengthOf(memberId)),
      })),
    }
  }

  #podViews(): PodView[] {
    return [...this.#pods].map(([ordinal, pod]) => ({
      name: `${NAME}-${ordinal}`,
      ordinal,
      isRunning: pod.isUp,
      isReady: pod.isUp,
      isTerminating: pod.isTerminating,
      uid: pod.uid,
      revision: String(pod.revision),
      machine: pod.machine,
      deletion: pod.deletion,
      hasClaim: true,
      isEvicted: pod.isTerminating && this.#isCordoned(pod),
      ...this.#troubleOf(pod, this.#disks.get(ordinal)),
      ...this.#startOf(ordinal, pod),
    }))
  }

  #startOf(ordinal: number, pod: Pod): Partial<PodView> {
    const leftMs = pod.readyAtMs - this.nowMs
    if (leftMs > STEP_MS) return { isRunning: true, isStarting: true }
    if (!this.crashes(ordinal, pod.revision)) return { hasStarted: pod.isUp || leftMs > 0 }
    return this.symptom === undefined ? {} : SYMPTOMS[this.symptom](this.nowMs)
  }

  #troubleOf(pod: Pod, disk: Disk | undefined): Partial<PodView> {
    if (disk?.isErased) return { trouble: 'no_volume', obstacle: 'it waits for its volumes' }
    if (pod.machine !== undefined) return this.#isUnreachable(pod) ? { trouble: 'unreachable', isRunning: true } : {}
    if (disk?.home === undefined) return { trouble: 'no_room' }
    const lostDisk = this.machines.has(disk.home) ? undefined : { machine: disk.home, claimUid: disk.incarnation }
    return { trouble: 'disk_elsewhere', lostDisk }
  }

  #isUp(ordinal: number): boolean {
    return this.#pods.get(ordinal)?.isUp === true
  }

  #alive(): string[] {
    return this.voters().filter((id) => this.#diskOf(id) !== undefined && this.#isUp(ordinalIn(id)))
  }

  #hasStayingVoter(): boolean {
    return this.#alive().some((id) => this.#pods.get(ordinalIn(id))?.isTerminating === false)
  }

  #hasQuorum(): boolean {
    return this.#alive().length >= majority(this.voters().length)
  }

  /** The disk of exactly this incarnation. */
  #diskOf(id: string): Disk | undefined {
    const disk = this.#disks.get(ordinalIn(id))
    return disk !== undefined && id.endsWith(`/${disk.incarnation}`) ? disk : undefined
  }

  #lengthOf(id: string): number {
    return this.#diskOf(id)?.length ?? 0
  }
}

function idOf(ordinal: number, disk: Disk): string {
  return `${NAME}-${ordinal}/${disk.incarnation}`
}

function ordinalIn(id: string): number {
  return Number(id.slice(NAME.length + 1, id.indexOf('/')))
}

function majority(count: number): number {
  return Math.floor(count / 2) + 1
}

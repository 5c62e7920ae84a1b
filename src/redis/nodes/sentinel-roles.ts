// Which nodes serve Redis clients, and which of them Sentinel clients are sent to. Every node serves every command, so a role is only
// advice: no data is at risk if the nodes disagree.
// The nodes only ask each other while something may have changed. A node that has news says so in its questions, which makes the others
// ask too. A node that is dead, frozen or cut off cannot do that, but it stops answering the pace reports.
import type { Address } from '../../base/address.ts'
import { delay } from '../../base/clock.ts'
import type { Timer } from '../../base/clock.ts'
import { WAITING_MS_MAX } from '../../contract/limits.ts'
import type { RedisDeps } from './deps.ts'
import { ABOUT_NO_TENANT } from './questions.ts'
import type { AnswerTo, ClusterQuestions } from './questions.ts'

const LOOK_INTERVAL_MS = 500
/** A node is gone when it has not answered twice. */
const REPORT_WAIT_MS = 1_500
/** After this time, a node has left a pace report unanswered. */
const SILENCE_MS_MAX = 750

type Report = AnswerTo<'sentinel'>

export interface SentinelNode extends Address {
  readonly id: string
}

export interface RoleChange {
  readonly gone: readonly SentinelNode[]
  readonly added: readonly SentinelNode[]
  /** The nodes that were named as partners, and that their clients should leave. */
  readonly formerPartners: readonly SentinelNode[]
}

export class SentinelRoles {
  /** Those that are ready, in the order of their IDs. */
  nodes: readonly SentinelNode[] = []
  /** The same on all nodes. It only changes when it is gone, because a switch interrupts commands. */
  master: SentinelNode | undefined
  /** The master for clients that keep asking this node. It is a different node, so that both do not freeze together. */
  partner: SentinelNode | undefined
  readonly #deps: RedisDeps
  readonly #questions: ClusterQuestions
  /** The nodes that were named as partners. The nodes tell each other, so that this outlasts a restart. */
  readonly #named = new Set<string>()
  /** Null unless this node listens. */
  #own: Address | null = null
  #timer: Timer | undefined
  #onChange: (change: RoleChange) => void = () => {}
  /** The own state at the last look, if that found all nodes ready and unchanged. The others have heard of it then. */
  #settledState: string | null = null
  #hasOwnNews = false
  #hasOthersNews = false
  #isResting = false
  #isLooking = false

  constructor(deps: RedisDeps, questions: ClusterQuestions) {
    this.#deps = deps
    this.#questions = questions
    questions.answer('sentinel', ({ details }) => {
      if ((details as { hasNews: boolean }).hasNews) this.#onOthersNews()
      return this.report()
    })
  }

  start(own: Address, onChange: (change: RoleChange) => void): void {
    this.#own = own
    this.#onChange = onChange
    this.#timer = this.#deps.clock.every(LOOK_INTERVAL_MS, () => void this.#lookIfNeeded(), { unref: true })
  }

  stop(): void {
    if (this.#own === null) return
    this.#own = null
    this.#timer?.cancel()
    this.#hasOwnNews = true
    void this.#reports()
  }

  onNamedAsPartner(id: string): void {
    this.#named.add(id)
  }

  /** Null unless this node is ready. */
  report(): Report | null {
    const { nodeId: id, services } = this.#deps
    const { health } = services
    if (this.#own === null || health.sendsClientsAway || !health.started()) return null
    return { id, ...this.#own, master: this.master?.id ?? null, partners: [...this.#named].filter((one) => one !== id) }
  }

  #onOthersNews(): void {
    this.#hasOthersNews = true
    if (this.#isResting && this.#own !== null) void this.#lookIfNeeded()
  }

  async #lookIfNeeded(): Promise<void> {
    if (this.#isLooking) return
    const { leadership, memberCount, silenceMs = Infinity } = this.#deps.replicator.channel
    const state = JSON.stringify([this.report(), leadership.epoch, memberCount])
    const wasResting = this.#isResting
    this.#hasOwnNews = state !== this.#settledState
    this.#isResting = !this.#hasOwnNews && !this.#hasOthersNews && silenceMs <= SILENCE_MS_MAX
    if (this.#isResting) return
    this.#hasOthersNews = false
    this.#isLooking = true
    // Without the rest, it would have found a silent node this much earlier.
    const lateMs = wasResting ? Math.min(Math.max(0, silenceMs - LOOK_INTERVAL_MS), SILENCE_MS_MAX) : 0
    const before = this.nodes
    const change = await this.#look(lateMs)
    this.#isLooking = false
    // A look that has come to no result leaves `nodes` alone.
    const isSettled = change === null && this.nodes !== before && this.nodes.length === memberCount
    this.#settledState = isSettled ? state : null
    if (change !== null && this.#own !== null) this.#onChange(change)
  }

  /** Of the nodes that are ready. */
  async #reports(): Promise<Report[]> {
    const asked = { ...ABOUT_NO_TENANT, details: { hasNews: this.#hasOwnNews } }
    const others = await this.#questions.answersOfOthers('sentinel', asked, REPORT_WAIT_MS)
    return [...others, this.report()].flatMap((one) => one ?? []).sort((left, right) => (left.id < right.id ? -1 : 1))
  }

  /** Null if the same nodes are ready as before. */
  async #look(lateMs: number): Promise<RoleChange | null> {
    const { clock, nodeId, replicator } = this.#deps
    const startMs = clock.monotonicMs()
    let reports = await this.#reports()
    const isSame = reports.length === this.nodes.length && without(reports, this.nodes).length === 0
    const tookMs = clock.monotonicMs() - startMs
    const isSilent = tookMs > REPORT_WAIT_MS / 2
    if (!isSame) {
      // A silent node may wake up. Its clients only leave when it would no longer retry their writes.
      if (isSilent) await delay(clock, Math.max(0, WAITING_MS_MAX - tookMs - lateMs))
      // To a node that is cut off or was frozen, all others seem to be gone. It must not call their clients to itself.
      try {
        await replicator.readBarrier()
      } catch {
        return null
      }
      const earlier = reports
      reports = await this.#reports()
      // A node that has only now become silent has not had its time to wake up.
      if (without(earlier, reports).length > 0) return null
    }
    const [before, partnerBefore] = [this.nodes, this.partner]
    const ready = (id: string | null | undefined) => reports.find((one) => one.id === id)
    const leader = ready(replicator.status().leader?.nodeId)
    this.nodes = reports
    this.master = ready(leader?.master) ?? leader ?? reports[0]
    this.partner = [ready(this.partner?.id), this.master, ...reports].find((one) => one && one.id !== nodeId)
    for (const id of reports.flatMap(({ partners }) => partners)) if (id !== nodeId && ready(id)) this.#named.add(id)
    if (isSame) return null
    const gone = without(before, reports)
    // This node has stood in for a partner that it did not have.
    const own = this.partner?.id === partnerBefore?.id ? [] : reports.filter(({ id }) => id === nodeId)
    const named = [...gone, ...own].filter(({ id }) => this.#named.delete(id))
    // A node that has ended has closed its connections. ioredis gives up for good if a message arrives while it reconnects.
    const formerPartners = named.filter(({ id }) => isSilent || id === nodeId)
    return { gone, added: without(reports, before), formerPartners }
  }
}

const without = (nodes: readonly SentinelNode[], others: readonly SentinelNode[]): SentinelNode[] =>
  nodes.filter(({ id }) => !others.some((other) => other.id === id))

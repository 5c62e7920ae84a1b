// Takes all members through the steps of node-steps.ts, one at a time. A node only works while it is asked, so a compaction ends with its
// request, and leaves nothing to clean up.
import { delay } from '../../../base/clock.ts'
import { HintedError, InsiError, messageOf } from '../../../base/errors.ts'
import type { ClusterMember, ClusterView, CompactionProgress } from '../../../contract/cluster-view.ts'
import { insiError } from '../../../contract/errors.ts'
import type { ServiceRequestOf, ServiceResponseTo } from '../../../peers/service-messages.ts'
import type { Parts } from '../../parts.ts'
import type { AuditTrail } from '../../requests/audit-note.ts'
import type { ClusterAdmin } from '../cluster.ts'
import { NodeSteps, requireRoom } from './node-steps.ts'
import type { StepsDeps } from './node-steps.ts'

/** A node answers after this time, even if its step takes longer. */
const STEP_WAIT_MS = 500
const ANSWER_MS_MAX = 5_000
/** Once the work has begun, a member can miss so many answers in a row. */
const ATTEMPTS_MAX = 5

type Request = ServiceRequestOf<'compaction'>
type Answer = ServiceResponseTo<'compaction'>

interface CompactionDeps extends StepsDeps, Parts<'random'> {
  readonly clusterAdmin: Pick<ClusterAdmin, 'view'>
  readonly strain: { tell(): void }
}

/** This node's part in a compaction. */
interface Run {
  readonly id: number
  readonly steps: AsyncGenerator<string, string[]>
  answer: Answer
}

export class CompactionService {
  readonly #deps: CompactionDeps
  #run: Run | undefined
  /** The step in progress, which can belong to an earlier run. Never rejects. */
  #step: Promise<unknown> | undefined

  constructor(deps: CompactionDeps) {
    this.#deps = deps
    deps.replicator.channel.respond('compaction', (request) => this.#answer(request))
    deps.replicator.channel.respond('archived', ({ type }) => ({ type, index: this.#deps.logFeed.archivedIndex }))
  }

  /** Yields nothing before all members have agreed. Rejects with NO_LEADER, MEMBER_NOT_READY or DISK_FULL. */
  async *compact(ignoresArchive: boolean, audit?: AuditTrail): AsyncGenerator<CompactionProgress> {
    const run = { type: 'compaction', runId: this.#deps.random.int(2 ** 32), ignoresArchive } as const
    const done = new Set<string>()
    const note = (stage: string) =>
      audit?.note({
        action: 'cluster.compact',
        entity: null,
        target: null,
        details: { stage, ...(ignoresArchive && { ignore_archive: true }) },
      })
    for (let term = 0; ;) {
      const view = await this.#view()
      // A new member can have the log of one that was not compacted yet. A new leader has not checked the cache.
      const members = view.members.filter(
        ({ isLeader, memberId }) => !done.has(memberId) || (isLeader && view.term !== term),
      )
      if (members.length === 0) break
      term = view.term
      // The others may still need the leader's log.
      members.sort((one, other) => Number(one.isLeader) - Number(other.isLeader))
      await Promise.all(members.map((member) => this.#ask(member, { ...run, isFirst: true })))
      if (done.size === 0) await note('started')
      for (const member of members) {
        yield* this.#follow(member, { ...run, isFirst: false })
        done.add(member.memberId)
      }
    }
    await note('finished')
    yield { state: 'done', text: `Compacted ${done.size === 1 ? 'the only node' : `all ${done.size} nodes`}.` }
  }

  async #view(): Promise<ClusterView> {
    await this.#deps.replicator.readBarrier()
    const view = await this.#deps.clusterAdmin.view()
    if (view.leader === null) throw insiError('NO_LEADER')
    return view
  }

  async *#follow(member: ClusterMember, request: Omit<Request, 'memberId'>): AsyncGenerator<CompactionProgress> {
    const { nodeId } = member
    for (;;) {
      const { left, state, text } = await this.#ask(member, request)
      if (state === 'done') return yield { state: 'node_done', nodeId, text, left }
      yield { state: 'working', nodeId, text }
    }
  }

  async #ask({ memberId, nodeId, raftAddress }: ClusterMember, asked: Omit<Request, 'memberId'>): Promise<Answer> {
    const { clock, replicator } = this.#deps
    const request = { ...asked, memberId }
    const failure = (reason: string, code: 'DISK_FULL' | 'MEMBER_NOT_READY' = 'MEMBER_NOT_READY'): InsiError =>
      new HintedError(
        code,
        `${nodeId} cannot be compacted: ${reason}`,
        'See docs/reference/ERASURE.md, and run it again.',
      )
    for (let attempt = 1; ; attempt += 1) {
      const { channel } = replicator
      const address = channel.appliedMembers?.others.find((one) => one.memberId === memberId)?.address ?? raftAddress
      const isSelf = memberId === replicator.status().memberId
      const answer = await (isSelf ? this.#answer(request) : channel.ask(address, request, ANSWER_MS_MAX))
      if (answer?.state === 'full') throw failure(answer.text, 'DISK_FULL')
      if (answer?.state === 'failed') throw failure(answer.text)
      if (answer !== null) return answer
      if (attempt === ATTEMPTS_MAX) throw failure('it does not respond')
      await delay(clock, STEP_WAIT_MS)
    }
  }

  async #answer(request: Request): Promise<Answer> {
    const { clock, replicator } = this.#deps
    if (request.memberId !== replicator.status().memberId) return answerOf('failed', 'another member has its address')
    if (request.isFirst) return this.#begin(request).catch(failureOf)
    const run = this.#run
    if (run?.id !== request.runId) return answerOf('failed', run ? 'another compaction has begun' : 'it has restarted')
    if (run.answer.state !== 'working') return run.answer
    replicator.noteCopying?.()
    // LevelDB blocks lookups, and with them the event loop, while it deletes the replaced tables.
    this.#deps.strain.tell()
    this.#step ??= this.#advance(run).finally(() => (this.#step = undefined))
    await Promise.race([this.#step, delay(clock, STEP_WAIT_MS)])
    return run.answer
  }

  async #begin({ ignoresArchive, runId }: Request): Promise<Answer> {
    // This comes first, because a node with a full disk cannot pass the barrier.
    await requireRoom(this.#deps)
    await this.#deps.replicator.readBarrier()
    const steps = new NodeSteps(this.#deps, ignoresArchive ? null : () => this.#archivedIndex()).run()
    this.#run = { id: runId, steps, answer: answerOf('working', 'starting') }
    return this.#run.answer
  }

  async #advance(run: Run): Promise<void> {
    const { log } = this.#deps
    try {
      const { done, value } = await run.steps.next()
      run.answer = done === true ? answerOf('done', 'done', value) : answerOf('working', value)
      if (done === true) log.info({ leftCount: value.length }, 'removed deleted data from the files of this node')
    } catch (error) {
      run.answer = failureOf(error)
      log.warn({ reason: run.answer.text }, 'could not remove deleted data from the files of this node')
    }
  }

  /** The archiver may not reach every node. */
  async #archivedIndex(): Promise<number> {
    const { channel } = this.#deps.replicator
    const others = channel.otherAddresses().map(async (address) => {
      const answer = await channel.ask(address, { type: 'archived' }, ANSWER_MS_MAX)
      if (answer === null) throw insiError('MEMBER_NOT_READY', `another member (${address}) does not respond`)
      return answer.index
    })
    const known = [this.#deps.logFeed.archivedIndex, ...(await Promise.all(others))].filter((index) => index !== null)
    return known.length === 0 ? Infinity : Math.max(...known)
  }
}

function answerOf(state: Answer['state'], text: string, left: readonly string[] = []): Answer {
  return { type: 'compaction', state, text, left }
}

function failureOf(error: unknown): Answer {
  const code = error instanceof InsiError ? error.code : ''
  if (code === 'STORAGE_CLOSED') return answerOf('failed', 'it is stopping, or has received a new copy of the data')
  return answerOf(code === 'DISK_FULL' ? 'full' : 'failed', messageOf(error))
}

// What the nodes ask each other: where a SCAN continues, which scripts were loaded, and what a tenant's clients are doing.
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { WAITING_REQUESTS_PER_TENANT_MAX } from '../../contract/limits.ts'
import {
  anything,
  boolean,
  choice,
  count,
  integer,
  listOf,
  named,
  nullable,
  object,
  string,
} from '../../contract/shape.ts'
import type { Shape, ValueOf } from '../../contract/shape.ts'
import { askNode, askOtherNodes } from '../../peers/json-questions.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { hasAllKeys } from '../../services/access/grants.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { KeyedSemaphore } from '../../services/requests/keyed-semaphore.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { TimeSlicer } from '../protocol/time-slicer.ts'
import { Cursors } from './cursors.ts'
import type { ScanBookmark } from './cursors.ts'
import type { RedisDeps } from './deps.ts'
import { LoadedScripts } from './loaded-scripts.ts'

type ScriptUser = Pick<Caller, 'tenantId' | 'grants'>

const ANSWER_WAIT_MS = 1_000
const ANSWER_BYTES_MAX = PEER_MESSAGE_SIZE_BYTES_MAX - 1024
/** Cursors are numbers, and some clients store them in 53 bits. */
const CURSOR_BYTES = 6
/** A node that has restarted learns it after this time. */
const ANNOUNCE_MS = 2_000
/** Names of channels share their connection with the log. This limits those of a tenant that are under way, and how many questions are. */
const NAMES_CHARS_MAX = 256 * 1024
const QUESTION_CHARS = 1024

/** How many subscribers each channel has over any protocol, and how many different patterns they have. */
export interface ChannelCounts {
  readonly channels: Map<string, number>
  readonly patternCount: number
}

const TENANT_ID = named('entityId', integer())
const ABOUT = object({ tenantId: TENANT_ID, details: anything })
const about = <Answer>(answer: Shape<Answer>) => ({ asked: ABOUT, answer })
export const ABOUT_NO_TENANT = { tenantId: 0, details: {} }

/**
 * The shapes of each question and of its answer. The name of the first four is their first member. The others are sent with their name in
 * `about`, and a release that does not know one answers null.
 */
const QUESTIONS = {
  cursor: {
    asked: object({ cursor: integer() }),
    answer: object({ tenantId: TENANT_ID, space: choice('value', 'cache'), after: string() }),
  },
  channelsOf: {
    asked: object({ channelsOf: named('channelsOf', integer()) }),
    // There can be too many channels to check in one turn.
    answer: object({
      channels: anything,
      patternCount: named('patternCount', count()),
      patterns: listOf(string()),
    }),
  },
  script: { asked: object({ script: string(), tenantId: TENANT_ID }), answer: string() },
  forgetScriptsOf: { asked: object({ forgetScriptsOf: named('forgetScriptsOf', integer()) }), answer: anything },
  // How many subscribers each of the topics in `details` has.
  subscribers: about(listOf(count())),
  threads: about(anything),
  sentinel: about(
    object({ id: string(), host: string(), port: integer(), master: nullable(string()), partners: listOf(string()) }),
  ),
  sentinelClient: about(anything),
  // Nodes of 0.8.0 ask this before they use some filters of CLIENT LIST.
  hasTests: about(anything),
  // Whether a script came from SCRIPT LOAD.
  isLoaded: about(boolean()),
  // session/all-clients.ts answers the others, and has their types.
  list: about(string()),
  kill: about(count()),
  unblock: about(count()),
  invalidate: about(boolean()),
  figures: about(anything),
  slow: about(anything),
  slowGroups: about(anything),
  clients: about(anything),
  hotKeys: about(anything),
  monitor: about(anything),
  report: about(anything),
}
type Name = keyof typeof QUESTIONS
type Asked<Of extends Name> = ValueOf<(typeof QUESTIONS)[Of]['asked']>
export type AnswerTo<Of extends Name> = ValueOf<(typeof QUESTIONS)[Of]['answer']>

function questionOf<Of extends Name>(name: Of, asked: Asked<Of>, waitMs = ANSWER_WAIT_MS) {
  const shapes: { readonly asked: Shape; readonly answer: Shape } = QUESTIONS[name]
  const members = shapes.asked.toWire(asked) as object
  const json = JSON.stringify(shapes.asked === ABOUT ? { about: name, ...members } : members)
  return { request: { type: 'redis', json } as const, shape: shapes.answer as Shape<AnswerTo<Of>>, waitMs }
}

type QuestionsDeps = Pick<RedisDeps, 'clock' | 'random' | 'replicator' | 'services'>

export class ClusterQuestions {
  /** Clients rely on the scripts from SCRIPT LOAD, so those from EVAL have their own room. */
  readonly #loaded = new LoadedScripts()
  readonly #evaluated = new LoadedScripts()
  readonly #deps: QuestionsDeps
  readonly #channel: PeerChannel
  readonly #slicer = new TimeSlicer(() => new Promise((resolve) => this.#channel.schedule(resolve)))
  readonly cursors = new Cursors()
  /** By the name of a question. They return JSON. */
  readonly #answerers = new Map<string, (sent: unknown) => Promise<string>>()
  #announcedMs = -Infinity
  /** For questions whose answers contain all channels or connections of a tenant. */
  readonly longAnswers = new KeyedSemaphore({ runningMax: 1, waitingMax: WAITING_REQUESTS_PER_TENANT_MAX })
  readonly #askedNames = new KeyedSemaphore({
    runningMax: NAMES_CHARS_MAX,
    waitingMax: WAITING_REQUESTS_PER_TENANT_MAX,
  })

  constructor(deps: QuestionsDeps) {
    this.#deps = deps
    this.#channel = deps.replicator.channel
    this.#channel.respond('redis', async ({ json }) => {
      try {
        const sent = JSON.parse(json) as { readonly about?: string }
        const answer = (await this.#answerers.get(sent.about ?? Object.keys(sent)[0] ?? '')?.(sent)) ?? 'null'
        return Buffer.byteLength(answer) > ANSWER_BYTES_MAX ? null : { type: 'redis', json: answer }
      } catch {
        return null
      }
    })
    this.#answerers.set('channelsOf', (sent) =>
      this.#ownChannelsJson(QUESTIONS.channelsOf.asked.fromWire(sent).channelsOf),
    )
    this.answer('subscribers', ({ details, tenantId }) =>
      listOf(string())
        .fromWire(details)
        .map((topic) => deps.services.events.hub.exactCountOf(tenantId, topic)),
    )
    this.answer('script', ({ tenantId, script }) => this.knownScriptOf(tenantId, script)?.toString('base64'))
    this.answer('forgetScriptsOf', ({ forgetScriptsOf }) => this.#forgetOwnScripts(forgetScriptsOf))
    this.answer(
      'isLoaded',
      ({ details, tenantId }) => typeof details === 'string' && this.#loaded.get(tenantId, details) !== undefined,
    )
    this.answer('hasTests', () => true)
    this.answer('cursor', ({ cursor }) => {
      const bookmark = this.cursors.use(cursor)
      return bookmark && { ...bookmark, after: bookmark.after.toString('base64') }
    })
  }

  /** Until this is called, the node answers null. */
  answer<Of extends Name>(name: Of, answerer: (asked: Asked<Of>) => unknown): void {
    const shapes: { readonly asked: Shape; readonly answer: Shape } = QUESTIONS[name]
    this.#answerers.set(name, async (sent) => {
      const answer = await answerer(shapes.asked.fromWire(sent) as Asked<Of>)
      return JSON.stringify(nullable(shapes.answer).toWire(answer ?? null))
    })
  }

  /** Returns the cursor from which any node continues. */
  remember(bookmark: ScanBookmark): number {
    const cursor = Buffer.from(this.#deps.random.bytes(CURSOR_BYTES)).readUIntBE(0, CURSOR_BYTES) + 1
    this.cursors.add(cursor, bookmark)
    return cursor
  }

  /** Undefined if the node that returned the cursor is gone or has forgotten it. */
  async bookmarkOf(cursor: number): Promise<ScanBookmark | undefined> {
    const own = this.cursors.use(cursor)
    if (own !== undefined) return own
    const [found] = await this.answersOfOthers('cursor', { cursor })
    return found && { ...found, after: Buffer.from(found.after, 'base64') }
  }

  /** Returns the hash by which every node finds the script while this one is running. */
  addScript(tenantId: TenantId, text: Buffer): string {
    return this.#evaluated.add(tenantId, text, this.#loaded)
  }

  /** The same for SCRIPT LOAD. Whoever may not flush the loaded scripts cannot push them out either. */
  loadScript(caller: ScriptUser, text: Buffer): string {
    const { tenantId } = caller
    if (!hasAllKeys(caller, 'write') && !this.#loaded.hasSpareRoom(tenantId, text))
      return this.addScript(tenantId, text)
    const hash = this.#loaded.add(tenantId, text)
    this.#evaluated.delete(tenantId, hash)
    return hash
  }

  /** Undefined if this node does not know the script. */
  knownScriptOf(tenantId: TenantId, hash: string): Buffer | undefined {
    return this.#loaded.get(tenantId, hash) ?? this.#evaluated.get(tenantId, hash)
  }

  /** Undefined if no node knows the script. */
  async scriptOf(caller: ScriptUser, hash: string): Promise<Buffer | undefined> {
    const { tenantId } = caller
    const own = this.knownScriptOf(tenantId, hash)
    if (own !== undefined) return own
    const knowing = (await this.askOthers('script', { script: hash, tenantId })).filter(
      ({ answer }) => answer !== undefined,
    )
    const found = knowing[0]?.answer
    if (found === undefined) return undefined
    const areLoaded = await Promise.all(
      knowing.map(({ address }) => this.ask(address, 'isLoaded', { tenantId, details: hash })),
    )
    // A silent node's clients may rely on the script.
    if (areLoaded.some((one) => one !== false)) this.loadScript(caller, Buffer.from(found, 'base64'))
    else this.addScript(tenantId, Buffer.from(found, 'base64'))
    return this.knownScriptOf(tenantId, hash)
  }

  #forgetOwnScripts(tenantId: TenantId): void {
    for (const scripts of [this.#loaded, this.#evaluated]) scripts.forget(tenantId)
  }

  async forgetScripts(tenantId: TenantId): Promise<void> {
    this.#forgetOwnScripts(tenantId)
    await this.askOthers('forgetScriptsOf', { forgetScriptsOf: tenantId })
  }

  /** Tells the other nodes that batches need a thread, because any of them can be the next leader. Call it as often as you like. */
  announceThreads(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs - this.#announcedMs < ANNOUNCE_MS) return
    this.#announcedMs = nowMs
    void this.askOthers('threads', ABOUT_NO_TENANT)
  }

  /** Of all nodes that respond in time. */
  channelCounts(tenantId: TenantId): Promise<ChannelCounts> {
    return this.longAnswers.run(tenantId, () => this.#channelCounts(tenantId))
  }

  /** The same for some channels. The cost does not depend on the others, unless there are too many names to send. */
  async subscriberCounts(tenantId: TenantId, topics: ReadonlySet<string>): Promise<ReadonlyMap<string, number>> {
    if (topics.size === 0) return new Map()
    const countAll = async () => (await this.channelCounts(tenantId)).channels
    const names = [...topics]
    const charCount = names.reduce((sum, { length }) => sum + length + 1, QUESTION_CHARS)
    if (charCount > NAMES_CHARS_MAX) return countAll()
    const ask = () => this.answersOfOthers('subscribers', { tenantId, details: names })
    const answers = await this.#askedNames.run(tenantId, ask, charCount)
    // A node of 0.8.0 does not know the question.
    if (answers.some(({ length }) => length !== names.length)) return countAll()
    const { hub } = this.#deps.services.events
    const totalOf = (topic: string, at: number): number =>
      answers.reduce((sum, counts) => sum + (counts[at] ?? 0), hub.exactCountOf(tenantId, topic))
    return new Map(names.map((topic, at) => [topic, totalOf(topic, at)]))
  }

  /** Of the scripts that this node knows. */
  scriptUsageOf(tenantId: TenantId): ReturnType<LoadedScripts['usageOf']> {
    const loaded = this.#loaded.usageOf(tenantId)
    const evaluated = this.#evaluated.usageOf(tenantId)
    return { count: loaded.count + evaluated.count, sizeBytes: loaded.sizeBytes + evaluated.sizeBytes }
  }

  async #channelCounts(tenantId: TenantId): Promise<ChannelCounts> {
    const { channels, patterns } = await this.#ownChannels(tenantId)
    for (const other of await this.answersOfOthers('channelsOf', { channelsOf: tenantId })) {
      const counts = Object(other.channels) as Readonly<Record<string, unknown>>
      await this.#slicer.each(Object.keys(counts), (name) => {
        const added = counts[name]
        if (typeof added === 'number') channels.set(name, (channels.get(name) ?? 0) + added)
      })
      await this.#slicer.each(other.patterns, (name) => patterns.add(name))
    }
    return { channels, patternCount: patterns.size }
  }

  async #ownChannels(tenantId: TenantId) {
    const channels = new Map<string, number>()
    const patterns = new Set<string>()
    const { hub } = this.#deps.services.events
    await this.#slicer.each(hub.patternsOf(tenantId), (name) => patterns.add(name))
    await this.#slicer.each(hub.exactTopicsOf(tenantId), (name) => {
      const subscriberCount = hub.exactCountOf(tenantId, name)
      // The last one may have left during a pause.
      if (subscriberCount > 0) channels.set(name, subscriberCount)
    })
    return { channels, patterns }
  }

  /** The answer to `channelsOf`. */
  async #ownChannelsJson(tenantId: TenantId): Promise<string> {
    const { channels, patterns } = await this.#ownChannels(tenantId)
    const counts: string[] = []
    const names: string[] = []
    await this.#slicer.each(channels.keys(), (name) => counts.push(`${JSON.stringify(name)}:${channels.get(name)}`))
    await this.#slicer.each(patterns, (name) => names.push(JSON.stringify(name)))
    return `{"channels":{${counts.join()}},"patternCount":${names.length},"patterns":[${names.join()}]}`
  }

  ask<Of extends Name>(address: string, name: Of, asked: Asked<Of>, waitMs?: number) {
    return askNode(this.#channel, address, questionOf(name, asked, waitMs))
  }

  askOthers<Of extends Name>(name: Of, asked: Asked<Of>, waitMs?: number) {
    return askOtherNodes(this.#channel, questionOf(name, asked, waitMs))
  }

  /** Leaves out the nodes that have no answer. */
  async answersOfOthers<Of extends Name>(name: Of, asked: Asked<Of>, waitMs?: number): Promise<AnswerTo<Of>[]> {
    return (await this.askOthers(name, asked, waitMs)).map(({ answer }) => answer).filter((one) => one !== undefined)
  }
}

// What the nodes ask each other: where a SCAN continues, which scripts were loaded, and what a tenant's clients are doing.
import { PEER_MESSAGE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { WAITING_REQUESTS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import { anything, choice, count, integer, listOf, named, object, optional, string } from '../../contract/shape.ts'
import type { Shape } from '../../contract/shape.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { Turns } from '../../services/fairness/turns.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import { Pace } from '../protocol/pace.ts'
import { Cursors } from './cursors.ts'
import type { ScanBookmark } from './cursors.ts'
import type { RedisDeps } from './deps.ts'
import { LoadedScripts } from './loaded-scripts.ts'

const ANSWER_WAIT_MS = 1_000
const ANSWER_BYTES_MAX = PEER_MESSAGE_SIZE_BYTES_MAX - 1024
/** Cursors are numbers, and some clients store them in 53 bits. */
const CURSOR_BYTES = 6
/** Earlier releases answer it with null. */
const ABOUT_THREADS = 'threads'
/** A node that has restarted learns it after this time. */
const ANNOUNCE_MS = 2_000

/** How many connections have subscribed to each channel, and how many different patterns they have. */
export interface ChannelCounts {
  readonly channels: Map<string, number>
  readonly patternCount: number
}

/** The names of one connection. */
interface Subscribed {
  readonly channels: ReadonlyMap<string, unknown>
  readonly shards: ReadonlyMap<string, unknown>
  readonly patterns: ReadonlyMap<string, unknown>
}

/** See session/all-clients.ts. */
export interface ClientsQuestion {
  readonly about: string
  readonly entityId: EntityId
  readonly details: object
}

/** Sent as JSON, because earlier releases only know that. */
type Question =
  | { readonly cursor: number }
  | { readonly channelsOf: EntityId }
  | { readonly script: string; readonly entityId: EntityId }
  | { readonly forgetScriptsOf: EntityId }
  | ClientsQuestion

/** The members of each question, with their types. */
const QUESTION_SHAPES: ReadonlySet<string> = new Set([
  'cursor number',
  'channelsOf number',
  'script string,entityId number',
  'forgetScriptsOf number',
  'about string,entityId number,details object',
])

/** Throws unless it is a question. */
function questionOf(json: string): Question {
  const value: unknown = JSON.parse(json)
  const shape = Object.entries(value ?? {}).map(([name, member]) => `${name} ${typeof member}`)
  if (!QUESTION_SHAPES.has(shape.join())) throw new Error('the question is unknown')
  return value as Question
}

const BOOKMARK = object({ entityId: named('entityId', integer()), space: choice('value', 'cache'), after: string() })
/** Earlier releases send no `patterns`. */
const COUNTS = object({
  // There can be too many to check in one turn.
  channels: anything,
  patternCount: named('patternCount', count()),
  patterns: optional(listOf(string())),
})

type QuestionsDeps = Pick<RedisDeps, 'clock' | 'random' | 'replicator'>

export class ClusterQuestions {
  readonly #scripts = new LoadedScripts()
  readonly #deps: QuestionsDeps
  readonly #channel: PeerChannel
  readonly #pace = new Pace(() => new Promise((resolve) => this.#channel.schedule(resolve)))
  readonly cursors = new Cursors()
  /** Replaced once the node can have connections. */
  subscriptionsOf = (_entityId: EntityId): readonly Subscribed[] => []
  /** The same. */
  answerAboutClients = (_question: ClientsQuestion): unknown => null
  /** Called when any node has needed a thread. */
  onThreads = (): void => {}
  #announcedMs = -Infinity
  /** For questions whose answers contain all channels or connections of an entity. */
  readonly longAnswers = new Turns({ runningMax: 1, waitingMax: WAITING_REQUESTS_PER_ENTITY_MAX })

  constructor(deps: QuestionsDeps) {
    this.#deps = deps
    this.#channel = deps.replicator.channel
    this.#channel.respond('redis', async ({ json }) => {
      try {
        const answer = await this.#answer(questionOf(json))
        return Buffer.byteLength(answer) > ANSWER_BYTES_MAX ? null : { type: 'redis', json: answer }
      } catch {
        return null
      }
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
    const [found] = await this.#askAll({ cursor }, BOOKMARK)
    return found && { ...found, after: Buffer.from(found.after, 'base64') }
  }

  /** Returns the hash by which every node finds the script while this one is running. */
  addScript(entityId: EntityId, text: Buffer): string {
    return this.#scripts.add(entityId, text)
  }

  /** Undefined if this node does not know the script. */
  knownScriptOf(entityId: EntityId, hash: string): Buffer | undefined {
    return this.#scripts.get(entityId, hash)
  }

  /** Undefined if no node knows the script. */
  async scriptOf(entityId: EntityId, hash: string): Promise<Buffer | undefined> {
    const own = this.#scripts.get(entityId, hash)
    if (own !== undefined) return own
    const [found] = await this.#askAll({ script: hash, entityId }, string())
    if (found === undefined) return undefined
    this.#scripts.add(entityId, Buffer.from(found, 'base64'))
    return this.#scripts.get(entityId, hash)
  }

  async forgetScripts(entityId: EntityId): Promise<void> {
    this.#scripts.forget(entityId)
    await this.#askAll({ forgetScriptsOf: entityId }, anything)
  }

  /** Tells all nodes that batches need a thread, because any of them can be the next leader. Call it as often as you like. */
  announceThreads(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs - this.#announcedMs < ANNOUNCE_MS) return
    this.#announcedMs = nowMs
    this.onThreads()
    void this.#askAll({ about: ABOUT_THREADS, entityId: 0, details: {} }, anything)
  }

  /** Of all nodes that respond in time. */
  channelCounts(entityId: EntityId): Promise<ChannelCounts> {
    return this.longAnswers.run(entityId, () => this.#channelCounts(entityId))
  }

  /** Of the scripts that this node knows. */
  scriptUsageOf(entityId: EntityId): ReturnType<LoadedScripts['usageOf']> {
    return this.#scripts.usageOf(entityId)
  }

  async #channelCounts(entityId: EntityId): Promise<ChannelCounts> {
    const { channels, patterns } = await this.#ownChannels(entityId)
    let unnamedCount = 0
    for (const other of await this.#askAll({ channelsOf: entityId }, COUNTS)) {
      const counts = Object(other.channels) as Readonly<Record<string, unknown>>
      await this.#pace.each(Object.keys(counts), (name) => {
        const added = counts[name]
        if (typeof added === 'number') channels.set(name, (channels.get(name) ?? 0) + added)
      })
      if (other.patterns === undefined) unnamedCount += other.patternCount
      else await this.#pace.each(other.patterns, (name) => patterns.add(name))
    }
    return { channels, patternCount: patterns.size + unnamedCount }
  }

  async #ownChannels(entityId: EntityId) {
    const [channels, patterns] = [new Map<string, number>(), new Set<string>()]
    for (const one of this.subscriptionsOf(entityId)) {
      await this.#pace.each(one.patterns.keys(), (name) => patterns.add(name))
      for (const names of [one.channels, one.shards])
        await this.#pace.each(names.keys(), (name) => channels.set(name, (channels.get(name) ?? 0) + 1))
    }
    return { channels, patterns }
  }

  /** In the shape of COUNTS. */
  async #ownChannelsJson(entityId: EntityId): Promise<string> {
    const { channels, patterns } = await this.#ownChannels(entityId)
    const [counts, names]: [string[], string[]] = [[], []]
    await this.#pace.each(channels.keys(), (name) => counts.push(`${JSON.stringify(name)}:${channels.get(name)}`))
    await this.#pace.each(patterns, (name) => names.push(JSON.stringify(name)))
    return `{"channels":{${counts.join()}},"patternCount":${names.length},"patterns":[${names.join()}]}`
  }

  async #answer(question: Question): Promise<string> {
    if ('about' in question && question.about === ABOUT_THREADS) {
      this.onThreads()
      return 'null'
    }
    if ('about' in question) return JSON.stringify(await this.answerAboutClients(question))
    if ('channelsOf' in question) return this.#ownChannelsJson(question.channelsOf)
    if ('script' in question) {
      return JSON.stringify(this.#scripts.get(question.entityId, question.script)?.toString('base64') ?? null)
    }
    if ('forgetScriptsOf' in question) {
      this.#scripts.forget(question.forgetScriptsOf)
      return 'null'
    }
    const bookmark = this.cursors.use(question.cursor)
    return JSON.stringify(bookmark === undefined ? null : { ...bookmark, after: bookmark.after.toString('base64') })
  }

  /** Undefined if no answer comes in time, or one of another shape, such as null from a node that does not know. */
  async ask<Answer>(
    address: string,
    question: Question,
    shape: Shape<Answer>,
    waitMs = ANSWER_WAIT_MS,
  ): Promise<Answer | undefined> {
    const response = await this.#channel.ask(address, { type: 'redis', json: JSON.stringify(question) }, waitMs)
    try {
      return response === null ? undefined : shape.fromWire(JSON.parse(response.json))
    } catch {
      return undefined
    }
  }

  async #askAll<Answer>(question: Question, shape: Shape<Answer>): Promise<Answer[]> {
    const answers = await Promise.all(
      this.#channel.otherAddresses().map((address) => this.ask(address, question, shape)),
    )
    return answers.filter((one) => one !== undefined)
  }
}

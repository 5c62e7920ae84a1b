// What the nodes ask each other: where a SCAN continues, which scripts were loaded, and who has subscribed.
import { WAITING_REQUESTS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import { anything, choice, count, integer, mapOf, named, object, string } from '../../contract/shape.ts'
import type { Shape } from '../../contract/shape.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { Turns } from '../../services/fairness/turns.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import { Cursors } from './cursors.ts'
import type { ScanPlace } from './cursors.ts'
import type { RedisDeps } from './deps.ts'
import { LoadedScripts } from './loaded-scripts.ts'

const ANSWER_WAIT_MS = 1_000
/** Cursors are numbers, and some clients store them in 53 bits. */
const CURSOR_BYTES = 6

/** How many connections have subscribed to each channel, and to any pattern. */
export interface ChannelCounts {
  readonly channels: Readonly<Record<string, number>>
  readonly patternCount: number
}

/** Sent as JSON, because earlier releases only know that. */
type Question =
  | { readonly cursor: number }
  | { readonly channelsOf: EntityId }
  | { readonly script: string; readonly entityId: EntityId }
  | { readonly forgetScriptsOf: EntityId }

/** The members of each question, with their types. */
const QUESTION_SHAPES: ReadonlySet<string> = new Set([
  'cursor number',
  'channelsOf number',
  'script string,entityId number',
  'forgetScriptsOf number',
])

/** Throws unless it is a question. */
function questionOf(json: string): Question {
  const value: unknown = JSON.parse(json)
  const shape = Object.entries(value ?? {}).map(([name, member]) => `${name} ${typeof member}`)
  if (!QUESTION_SHAPES.has(shape.join())) throw new Error('the question is unknown')
  return value as Question
}

const PLACE = object({ entityId: named('entityId', integer()), space: choice('value', 'cache'), after: string() })
const COUNTS = object({ channels: mapOf(count()), patternCount: named('patternCount', count()) })

type QuestionsDeps = Pick<RedisDeps, 'random' | 'replicator'>

export class ClusterQuestions {
  readonly #scripts = new LoadedScripts()
  readonly #deps: QuestionsDeps
  readonly #channel: PeerChannel
  readonly cursors = new Cursors()
  /** The listener replaces this. */
  countsOf = (_entityId: EntityId): ChannelCounts => ({ channels: {}, patternCount: 0 })
  /** The counts contain all channels of an entity. */
  readonly #counting = new Turns({ runningMax: 1, waitingMax: WAITING_REQUESTS_PER_ENTITY_MAX })

  constructor(deps: QuestionsDeps) {
    this.#deps = deps
    this.#channel = deps.replicator.channel
    this.#channel.respond('redis', ({ json }) => {
      try {
        return { type: 'redis', json: this.#answer(questionOf(json)) }
      } catch {
        return null
      }
    })
  }

  /** Returns the cursor from which any node continues. */
  remember(place: ScanPlace): number {
    const cursor = Buffer.from(this.#deps.random.bytes(CURSOR_BYTES)).readUIntBE(0, CURSOR_BYTES) + 1
    this.cursors.add(cursor, place)
    return cursor
  }

  /** Undefined if the node that returned the cursor is gone or has forgotten it. */
  async placeOf(cursor: number): Promise<ScanPlace | undefined> {
    const own = this.cursors.use(cursor)
    if (own !== undefined) return own
    const [found] = await this.#askAll({ cursor }, PLACE)
    return found && { ...found, after: Buffer.from(found.after, 'base64') }
  }

  /** Returns the hash by which every node finds the script while this one is running. */
  addScript(entityId: EntityId, text: Buffer): string {
    return this.#scripts.add(entityId, text)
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

  /** Of all nodes that respond in time. */
  channelCounts(entityId: EntityId): Promise<ChannelCounts> {
    return this.#counting.run(entityId, () => this.#channelCounts(entityId))
  }

  async #channelCounts(entityId: EntityId): Promise<ChannelCounts> {
    const counts = [this.countsOf(entityId), ...(await this.#askAll({ channelsOf: entityId }, COUNTS))]
    const channels = new Map<string, number>()
    for (const [name, count] of counts.flatMap((one) => Object.entries(one.channels))) {
      channels.set(name, (channels.get(name) ?? 0) + count)
    }
    return {
      channels: Object.fromEntries(channels),
      patternCount: counts.reduce((sum, one) => sum + one.patternCount, 0),
    }
  }

  #answer(question: Question): string {
    if ('channelsOf' in question) return JSON.stringify(this.countsOf(question.channelsOf))
    if ('script' in question) {
      return JSON.stringify(this.#scripts.get(question.entityId, question.script)?.toString('base64') ?? null)
    }
    if ('forgetScriptsOf' in question) {
      this.#scripts.forget(question.forgetScriptsOf)
      return 'null'
    }
    const place = this.cursors.use(question.cursor)
    return JSON.stringify(place === undefined ? null : { ...place, after: place.after.toString('base64') })
  }

  /** Leaves out the answers that have another shape, such as null from a node that does not know. */
  async #askAll<Answer>(question: Question, shape: Shape<Answer>): Promise<Answer[]> {
    const request = { type: 'redis', json: JSON.stringify(question) } as const
    const answers = this.#channel.otherAddresses().map(async (address) => {
      const response = await this.#channel.ask(address, request, ANSWER_WAIT_MS)
      try {
        return response === null ? [] : [shape.fromWire(JSON.parse(response.json))]
      } catch {
        return []
      }
    })
    return (await Promise.all(answers)).flat()
  }
}

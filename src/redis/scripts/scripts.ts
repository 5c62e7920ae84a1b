// Makes scripts atomic and durable without a place in the log. The node runs them on an up-to-date state and proposes their changes as one
// transaction, which requires that everything they have read is unchanged. Scripts that arrive in the meantime wait, and then share the next
// transaction, in which each sees the changes of those before it.
import { must } from '../../base/assert.ts'
import { insiError } from '../../contract/errors.ts'
import { WAITING_REQUESTS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import type { Caller } from '../../services/caller.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import type { Compare } from '../../state/commands/commands.ts'
import type { RedisDeps } from '../deps.ts'
import { RedisError, isUnavailable } from '../errors.ts'
import { bufferOf } from './script-data.ts'
import { SCRIPT_KEYS_MAX, countWithRoom } from './script-messages.ts'
import type { KnownRecord, RecordName, Script, ScriptJob, ScriptOutcome, ScriptValue } from './script-messages.ts'
import { ScriptThreads } from './script-threads.ts'
import { SharedQueue, answerScripts } from './shared-queue.ts'
import type { AskLeader } from './shared-queue.ts'

/** Scripts that share a commit. */
const SCRIPTS_AT_ONCE_MAX = 256
/** How often scripts run again because other clients have changed their keys. */
const ATTEMPTS_MAX = 100
const SEED_COUNT = 2 ** 31

interface Waiting {
  readonly caller: Caller
  readonly script: Script
  /** Scripts of other nodes only run in this term, and only here. */
  readonly term: number | undefined
  readonly done: PromiseWithResolvers<ScriptOutcome>
}

type ScriptsDeps = Pick<RedisDeps, 'clock' | 'config' | 'random' | 'reader' | 'replicator' | 'services'>

export class Scripts {
  readonly #deps: ScriptsDeps
  readonly #threads: ScriptThreads
  readonly #shared: SharedQueue
  /** By database and API key, because a commit of both databases takes longer. Only contains those that have scripts. */
  readonly #queues = new Map<string, Waiting[]>()

  constructor(deps: ScriptsDeps, askLeader: AskLeader) {
    this.#deps = deps
    this.#shared = new SharedQueue(deps.clock, askLeader)
    this.#threads = new ScriptThreads(deps.clock)
  }

  close(): void {
    this.#threads.close()
  }

  /** Runs the script after those that the caller has passed before. */
  run(caller: Caller, script: Script, term?: number): Promise<ScriptOutcome> {
    const { endsAtMs, entityId, presentedKeyUuid } = caller
    const id = `${script.space} ${entityId} ${presentedKeyUuid} ${endsAtMs}`
    const queue = this.#queues.get(id) ?? []
    if (queue.length >= WAITING_REQUESTS_PER_ENTITY_MAX + SCRIPTS_AT_ONCE_MAX)
      return Promise.reject(insiError('OVERLOADED'))
    const done = Promise.withResolvers<ScriptOutcome>()
    queue.push({ caller, script, term, done })
    if (!this.#queues.has(id)) {
      this.#queues.set(id, queue)
      void this.#runQueue(id, queue)
    }
    return done.promise
  }

  /** Resolves with the error of a script that cannot be compiled, and otherwise with null. */
  async check({ entityId }: Caller, text: Uint8Array): Promise<ScriptValue> {
    const script: Script = { text, keys: [], args: [], isReadOnly: true, space: 'value', grants: [] }
    const job = { scripts: [script], seeds: [], records: [], nowMs: 0, isCheck: true, ...this.#limits }
    const answer = await this.#threads.run(entityId, job)
    return 'outcomes' in answer ? (answer.outcomes[0]?.reply ?? null) : null
  }

  get #limits(): Pick<ScriptJob, 'standardTtlMs' | 'valueBytesMax'> {
    const { cache, limits } = this.#deps.config
    return { valueBytesMax: limits.valueSizeBytesMax, standardTtlMs: { value: 0, cache: cache.standardTtlMs } }
  }

  /** Answers the question of another node that wants to run scripts here. */
  answer(question: string): Promise<string> {
    return answerScripts(question, (...request) => this.run(...request))
  }

  async #runQueue(id: string, queue: Waiting[]): Promise<void> {
    // Other connections may have sent scripts at the same time.
    await new Promise<void>((resolve) => this.#deps.replicator.channel.schedule(resolve))
    /** How many of the next scripts run one by one. */
    let aloneCount = 0
    while (queue.length > 0) {
      const first = queue.slice(0, aloneCount > 0 ? 1 : SCRIPTS_AT_ONCE_MAX).map(({ script }) => script)
      const count = Math.max(1, countWithRoom(first))
      const isAnswered = await this.#runFirst(id, queue, count)
      aloneCount = isAnswered ? Math.max(0, aloneCount - 1) : count
    }
    this.#queues.delete(id)
  }

  /** Takes the scripts that it answers out of the queue. Returns false if there are none, because one may be too slow or too large. */
  async #runFirst(id: string, queue: Waiting[], count: number): Promise<boolean> {
    try {
      for (const outcome of await this.#outcomesOf(id, queue.slice(0, count))) {
        const { done } = must(queue.shift(), 'each outcome belongs to a script')
        if (outcome instanceof Error) done.reject(outcome)
        else done.resolve(outcome)
      }
    } catch (error) {
      if (count > 1 && !isUnavailable(error)) return false
      for (const { done } of queue.splice(0, count)) done.reject(error)
    }
    return true
  }

  async #outcomesOf(id: string, waiting: readonly Waiting[]): Promise<readonly (ScriptOutcome | Error)[]> {
    const { caller } = must(waiting.at(-1), 'someone is waiting')
    const scripts = waiting.map(({ script }) => script)
    const isAsked = waiting.some(({ term }) => term !== undefined)
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const shared = isAsked ? undefined : this.#shared.run(id, { caller, scripts, term: this.#deps.replicator.term })
      if (shared !== undefined) return shared
      const outcomes = await this.#attempt(caller, waiting)
      if (outcomes !== null) return outcomes
      await this.#shared.begin(id)
    }
    throw insiError('OVERLOADED', `Other clients have changed the script's keys ${ATTEMPTS_MAX} times`)
  }

  /** Returns null, and has changed nothing, if other clients have changed what the scripts have read. */
  async #attempt(caller: Caller, waiting: readonly Waiting[]): Promise<readonly ScriptOutcome[] | null> {
    const { random, replicator, services } = this.#deps
    const scripts = waiting.map(({ script }) => script)
    const reads = new ScriptReads(this.#deps)
    for (const { keys, space } of scripts) for (const key of keys) reads.add({ space, key })
    const seeds = scripts.map(() => random.int(SEED_COUNT))
    for (;;) {
      const { compare, nowMs, records } = await reads.read(caller)
      // After a pause, a leader finds out here that there is a later one. Other nodes no longer expect their scripts to take effect.
      if (waiting.some(({ term = replicator.term }) => term !== replicator.term)) throw insiError('NO_LEADER')
      const answer = await this.#threads.run(caller.entityId, { scripts, seeds, records, nowMs, ...this.#limits })
      if ('missing' in answer) for (const name of answer.missing) reads.add(name)
      else {
        // Only the comparisons show that values and cache entries were not read in the middle of a write of both.
        const isMixed = compare.some(({ space }) => space !== compare[0]?.space)
        if (answer.operations.length === 0 && !isMixed) return answer.outcomes
        const options = { compare, isGuarded: true, isAtomic: true }
        const { succeeded } = await services.transactions.run(caller, answer.operations.map(withBuffers), options)
        return succeeded ? answer.outcomes : null
      }
    }
  }
}

/** Messages between threads turn buffers into plain arrays of bytes. */
function withBuffers(operation: StoreOperation): StoreOperation {
  if (operation.op === 'publish') return { ...operation, data: bufferOf(operation.data) }
  return { ...operation, key: bufferOf(operation.key) }
}

const MIB = 1024 * 1024
const RECORDS_BYTES_MAX = 32 * MIB
/** Each time a script needs another key, it gets all records again. */
const READ_BYTES_MAX = 8 * RECORDS_BYTES_MAX

interface Reads {
  readonly records: readonly KnownRecord[]
  readonly compare: readonly Compare[]
  /** The time at which the scripts run. */
  readonly nowMs: number
}

/** Reads the records that scripts need from a single state, and remembers what must still be true when their changes are stored. */
class ScriptReads {
  readonly #deps: ScriptsDeps
  readonly #names = new Map<string, RecordName>()
  #readBytes = 0

  constructor(deps: ScriptsDeps) {
    this.#deps = deps
  }

  add(name: RecordName): void {
    this.#names.set(`${name.space} ${bufferOf(name.key).toString('latin1')}`, name)
    if (this.#names.size <= SCRIPT_KEYS_MAX) return
    throw new RedisError(`ERR the script uses too many keys. The limit is ${SCRIPT_KEYS_MAX}`)
  }

  read(caller: Caller): Promise<Reads> {
    const { services } = this.#deps
    return services.transactions.read(caller, [...this.#names.values()], (_read, entries) => {
      const nowMs = services.clock.nowMs()
      const compare: Compare[] = []
      let sizeBytes = 0
      const records = Array.from(this.#names.values(), ({ key: bytes, space }): KnownRecord => {
        const key = bufferOf(bytes)
        const stored = entries.get(space, caller.entityId, key, nowMs)
        if (stored === undefined) {
          compare.push({ type: 'missing', space, key })
          return { space, key, record: null }
        }
        const { expiresAtMs, revision, value } = stored
        compare.push({ type: 'revision', space, key, revision })
        sizeBytes += value.length
        if (sizeBytes <= RECORDS_BYTES_MAX) return { space, key, record: { payload: value, expiresAtMs } }
        throw new RedisError(`ERR the script uses too much data. The limit is ${RECORDS_BYTES_MAX / MIB} MiB`)
      })
      this.#readBytes += sizeBytes
      if (this.#readBytes <= READ_BYTES_MAX) return { records, compare, nowMs }
      throw new RedisError('ERR the script uses too much data. Pass all of its keys in KEYS')
    })
  }
}

// Pages with live views, on slow connections. They never go back in time, and miss no entry of a stream without being told.
import { must } from '../../../src/base/assert.ts'
import { delay } from '../../../src/base/clock.ts'
import { STREAM_ENDS } from '../../../src/contract/stream-ends.ts'
import { liveCommandsOf } from '../../../src/dispatch/live/sources.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { Words } from '../world/sim-redis.ts'
import { VALUES } from './tenant.ts'
import type { Tenant } from './tenant.ts'

const [SEND_MS_MAX, STAY_MS_MAX, POLL_MS] = [400, 3_000, 250]

interface Frame {
  readonly view: number
  readonly result?: unknown
  readonly position?: string
  readonly error?: string
}

interface Request {
  readonly db: number
  readonly commands: readonly Words[]
  readonly since: string
}

/** Resolves when the connection has ended. */
async function follow(
  tenant: Tenant,
  node: SimNode,
  request: Request,
  take: (frame: Frame) => void,
  isOver: () => boolean,
) {
  const { caller, random, world } = tenant
  const { deps } = must(node.redis, 'the node is running')
  const isAlive = (): boolean => node.services === deps.services
  const commands = request.commands.map((words) => words.map((word) => Buffer.from(word)))
  const followed = await liveCommandsOf(deps, caller, { ...request, commands, isRaw: false })
  const admission = await deps.services.liveViews.admit(caller, followed)
  if (!isAlive()) return
  let [isOpen, sentMs] = [true, 0]
  const stream = admission.attach({
    send: ({ json }, onSent) => {
      if (!isOpen || !isAlive()) return
      const frame = JSON.parse(String(json)) as Frame
      world.trace.line(`a page at ${node.nodeId} has got ${String(json)}`)
      if (frame.error === undefined) take(frame)
      else world.trace.violate(`a live view has failed: ${frame.error}`)
      const nowMs = world.clock.monotonicMs()
      sentMs = Math.max(sentMs + 1, nowMs + random.int(SEND_MS_MAX))
      world.clock.after(sentMs - nowMs, () => isAlive() && node.run(onSent))
    },
    close: () => (isOpen = false),
  })
  const isStaying = (): boolean => isOpen && isAlive() && !isOver()
  while (isStaying()) await delay(world.clock, POLL_MS)
  isOpen = false
  if (isAlive()) node.run(() => stream?.close(STREAM_ENDS.left))
}

/** It only leaves a node if it has to, because a new connection would cover up a missed change. */
export class KeysPage {
  readonly name = 'a page'
  readonly database: number
  readonly keys: readonly string[]
  readonly #tenant: Tenant
  readonly #shown = new Map<string | undefined, string | null>()

  constructor(tenant: Tenant, database: number, keys: readonly string[]) {
    this.#tenant = tenant
    this.database = database
    this.keys = keys
  }

  agreesWith(key: string, value: string | null): boolean {
    return this.#shown.get(key) === value
  }

  visit(node: SimNode, isOver: () => boolean): Promise<void> {
    const request = { db: this.database, commands: this.keys.map((key) => ['GET', key]), since: '' }
    return follow(this.#tenant, node, request, (frame) => this.#take(frame), isOver)
  }

  #take({ result, view }: Frame): void {
    const key = this.keys[view]
    const before = this.#shown.get(key) ?? 0
    const mayBeLost = this.database !== VALUES && this.#tenant.lossCount > 0
    if (Number(result) < Number(before) && !mayBeLost)
      this.#tenant.world.trace.violate(`a page has gone back from ${before} to ${Number(result)}`)
    this.#shown.set(key, result as string | null)
  }
}

interface Entries {
  readonly key: string
  readonly entries: readonly { readonly id: string; readonly fields: { readonly n: string } }[]
  readonly gap: boolean
}

/** It often moves to another node, and resumes at its position. */
export class StreamsPage {
  readonly name = 'a page with streams'
  readonly database = VALUES
  readonly keys: readonly string[]
  readonly #tenant: Tenant
  readonly #streams: readonly string[]
  /** The number of the last entry of each stream, and whether a gap has followed it. */
  readonly #last = new Map<string, { number: number; hasGap: boolean }>()
  #since = ''

  constructor(tenant: Tenant, streams: readonly string[]) {
    this.#tenant = tenant
    this.#streams = streams
    this.keys = streams.map((name) => `${name}:n`)
  }

  agreesWith(key: string, value: string | null): boolean {
    const last = this.#last.get(key)
    return last !== undefined && (last.number === Number(value) || (last.hasGap && key !== 'trimmed:n'))
  }

  visit(node: SimNode, isOver: () => boolean): Promise<void> {
    const { random, world } = this.#tenant
    const endMs = world.clock.monotonicMs() + random.int(STAY_MS_MAX)
    const commands = [['XREAD', 'STREAMS', ...this.#streams, ...this.#streams.map(() => '+')]]
    const request = { db: VALUES, commands, since: this.#since }
    const isLeaving = (): boolean => isOver() || world.clock.monotonicMs() > endMs
    return follow(this.#tenant, node, request, (frame) => this.#take(frame), isLeaving)
  }

  #take({ position = '', result }: Frame): void {
    const { trace } = this.#tenant.world
    const { entries, gap, key } = result as Entries
    const numbers = entries.map(({ fields }) => Number(fields.n))
    const last = this.#last.get(`${key}:n`) ?? { number: (numbers[0] ?? 1) - 1, hasGap: false }
    this.#last.set(`${key}:n`, last)
    this.#since = position
    last.hasGap ||= gap
    // A stream that was created and deleted before the page saw any of it leaves no trace. See docs/reference/LIVE-REFERENCE.md.
    if (key === 'replaced' && last.number === 0 && entries[0]?.id === '0-1') last.hasGap = true
    if (gap) trace.reach(`gap in a ${key} stream`)
    for (const number of numbers) {
      if (number <= last.number) trace.violate(`a page has got entry ${number} of ${key} after ${last.number}`)
      if (number > last.number + 1 && !last.hasGap) trace.violate(`a page has missed entries of ${key} without a gap`)
      Object.assign(last, { number, hasGap: false })
    }
  }
}

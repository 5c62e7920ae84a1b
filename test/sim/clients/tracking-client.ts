// A Redis client with its own cache. It only reads a key again after an invalidation, or on a new connection.
import { must } from '../../../src/base/assert.ts'
import { delay } from '../../../src/base/clock.ts'
import type { SimNode } from '../world/sim-node.ts'
import type { Tenant } from './tenant.ts'

const PAUSE_MS_MAX = 400
const READY = '+PONG\r\n'
/** An invalidation or a value. */
const MESSAGE =
  /^(?:>2\r\n\$10\r\ninvalidate\r\n(?<names>_\r\n|\*\d+\r\n(?:\$\d+\r\n[a-z:]+\r\n)+)|_\r\n|\$\d+\r\n(?<value>\d+)\r\n)/

export class TrackingClient {
  readonly name = 'a client with CLIENT TRACKING'
  readonly database: number
  readonly keys: readonly string[]
  readonly #tenant: Tenant
  #cached = new Map<string, string | null>()

  constructor(tenant: Tenant, database: number, keys: readonly string[]) {
    this.#tenant = tenant
    this.database = database
    this.keys = keys
  }

  /** It has to have every key, so that the next change must invalidate it. */
  agreesWith(key: string, value: string | null): boolean {
    return this.#cached.get(key) === value
  }

  async visit(node: SimNode, isOver: () => boolean): Promise<void> {
    const { random, token, world } = this.#tenant
    const { connect, deps } = must(node.redis, 'the node is running')
    const cached = (this.#cached = new Map<string, string | null>())
    const asked: string[] = []
    let [text, isReady, hasFailed] = ['', false, false]
    const connection = connect((chunk) => {
      world.trace.line(`a tracking client at ${node.nodeId} has got ${JSON.stringify(chunk.slice(-200))}`)
      text += chunk
      hasFailed ||= /^-/m.test(text)
      if (!isReady && text.includes(READY)) [text, isReady] = [text.slice(text.indexOf(READY) + READY.length), true]
      if (!isReady) return
      for (let found; (found = MESSAGE.exec(text)) !== null; text = text.slice(found[0].length)) {
        const { names, value = null } = found.groups ?? {}
        if (names === undefined) cached.set(must(asked.shift(), 'it has asked'), value)
        else for (const key of this.keys) if (names.startsWith('_') || names.includes(`\n${key}\r`)) cached.delete(key)
        if (names !== undefined) world.trace.reach('invalidation heard')
      }
    })
    const isAlive = (): boolean => node.services === deps.services
    const isStaying = (): boolean => isAlive() && !connection.socket.destroyed && !hasFailed && !isOver()
    const tracking = ['CLIENT', 'TRACKING', 'ON', ...(random.chance(0.3) ? ['BCAST'] : [])]
    connection.send([['HELLO', '3', 'AUTH', 'default', token], ['SELECT', `${this.database}`], tracking, ['PING']])
    while (isStaying()) {
      const missing = this.keys.filter((key) => !cached.has(key) && !asked.includes(key))
      asked.push(...missing)
      if (missing.length > 0) node.run(() => connection.send(missing.map((key) => ['GET', key])))
      await delay(world.clock, 1 + random.int(PAUSE_MS_MAX))
    }
    cached.clear()
    if (isAlive()) node.run(() => connection.socket.destroy())
  }
}

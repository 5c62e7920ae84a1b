// Runs the cache as on a badly overloaded machine: leaders change all the time, and pauses and delays take many seconds, but no process
// ends. So every acknowledged entry must be on every node afterward.
import type { InsiError } from '../../../src/base/errors.ts'
import type { Command } from '../../../src/state/commands/commands.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { CacheWorld } from './cache-world.ts'

const STEP_COUNT = 120
const PAUSES_MS = [300, 1_000, 5_000, 12_000]
const DELAYS_MS = [0, 0, 0, 400, 900, 3_500, 8_000]
const STEPS_MS = [5, 30, 100, 400, 1_500]
/** After this, the network works for a moment. A new primary waits longer than that for a copy. */
const TROUBLE_MS_MAX = 20_000
const ATTEMPTS_MAX = 8
/** How soon the cache must work after the last fault. */
const RECOVERY_MS_MAX = 15_000

/** Resolves with the number of acknowledged writes. */
export async function simulateChurn(seed: number): Promise<number> {
  const random = new SeededRandom(seed)
  const world = new CacheWorld(random)
  const { clock, nodes } = world
  const pick = <Item>(items: readonly Item[]): Item => items[random.int(items.length)] as Item
  const pass = (ms: number): Promise<void> => world.run(new Promise((resolve) => void clock.after(ms, resolve)))
  const delaysMs = new Map<unknown, number>()
  world.delayOf = (to) => random.int((delaysMs.get(to) ?? 0) + 1)
  for (const node of nodes) await world.start(node)
  const acknowledged: string[] = []

  /** A batch with a value and a cache entry that no other write uses. It is retried with its idempotency key. */
  const write = async (key: string): Promise<void> => {
    const whole = { timeMs: clock.nowMs(), entityId: 0 }
    const idempotencyKey = Buffer.from(random.bytes(16))
    idempotencyKey.writeUIntBE(whole.timeMs, 0, 6)
    const entry = { type: 'kv.set', ...whole, key: Buffer.from(key), value: Buffer.from(key), ttlMs: 0 } as const
    const commands = (['value', 'cache'] as const).map((space) => ({ ...entry, space }))
    const command = { type: 'batch', ...whole, commands } as const
    const request: Command = { type: 'once', ...whole, idempotencyKey, fingerprint: Buffer.alloc(16), command }
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const result = await world.propose(pick(nodes), request).catch(() => null)
      if (result?.ok === true && result.results?.every((one) => one.ok) === true) return void acknowledged.push(key)
    }
  }

  /** The values that each counter may have. Each is incremented once, without an idempotency key. */
  const counters = new Map<string, readonly (string | undefined)[]>()
  const bump = async (key: string): Promise<void> => {
    const target = { timeMs: 1, entityId: 0, space: 'cache', key: Buffer.from(key) } as const
    const possible = await world
      .propose(pick(nodes), { type: 'kv.bump', ...target, delta: 1n, min: null, ttlMs: 0 })
      .then(
        () => ['1'],
        ({ code }: InsiError) => (code === 'OUTCOME_UNKNOWN' ? ['1', undefined] : [undefined]),
      )
    counters.set(key, possible)
  }

  const recover = async (): Promise<void> => {
    world.heal()
    delaysMs.clear()
    await world.run(world.quiet())
    world.elect(pick(nodes))
    const endMs = clock.monotonicMs() + RECOVERY_MS_MAX
    while (!nodes.some(({ leadsSinceMs, process }) => leadsSinceMs !== null && process?.group.isLeading)) {
      if (clock.monotonicMs() > endMs) throw new Error('the cache does not recover')
      await pass(100)
    }
  }

  await recover()
  const writes: Promise<void>[] = []
  let recoveredMs = clock.monotonicMs()
  for (let step = 0; step < STEP_COUNT; step += 1) {
    const action = random.int(10)
    if (action < 4) world.elect(pick(nodes))
    else if (action < 6) world.cut(pick(nodes), pick(nodes))
    else if (action < 8) world.heal()
    else if (action < 9) delaysMs.set(pick(nodes), pick(DELAYS_MS))
    else world.pause(pick(nodes), pick(PAUSES_MS))
    writes.push(write(`${step}a`), write(`${step}b`), bump(`${step}n`))
    await pass(random.int(pick(STEPS_MS)))
    if (clock.monotonicMs() - recoveredMs < TROUBLE_MS_MAX) continue
    await recover()
    recoveredMs = clock.monotonicMs()
  }
  await recover()
  await world.run(Promise.all(writes))
  for (const node of nodes) {
    while ((await world.run(world.read(node, 'any').catch(() => null))) === null);
    const valueOf = (key: string): string | undefined =>
      node.process?.group.reader.get('cache', 0, Buffer.from(key), clock.nowMs())?.value.toString()
    for (const [key, possible] of counters) {
      if (!possible.includes(valueOf(key))) throw new Error(`the counter ${key} is ${valueOf(key)} on ${node.address}`)
    }
    const missing = acknowledged.filter((key) => valueOf(key) === undefined)
    if (missing.length > 0) throw new Error(`${node.address} lacks ${missing.length} of ${acknowledged.length} entries`)
  }
  for (const node of nodes) world.kill(node)
  return acknowledged.length
}

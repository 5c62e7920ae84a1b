// Three nodes with a cache, for tests that arrange each fault themselves.
import type { Command, CommandResult } from '../../../src/state/commands/commands.ts'
import { CacheWorld } from './cache-world.ts'
import type { CacheNode } from './cache-world.ts'

export const at = (key: string) => ({ timeMs: 1, tenantId: 0, key: Buffer.from(key) }) as const

export const set = (key: string, value: string, space: 'cache' | 'value' = 'cache') =>
  ({ type: 'kv.set', ...at(key), space, value: Buffer.from(value), ttlMs: 0 }) as const

export function scenario() {
  const world = new CacheWorld()
  const [a, b, c] = world.nodes as [CacheNode, CacheNode, CacheNode]
  return {
    world,
    a,
    b,
    c,
    startAll: async (): Promise<void> => {
      for (const node of world.nodes) await world.run(world.start(node))
    },
    pass: (ms: number): Promise<void> => world.run(new Promise((resolve) => void world.clock.after(ms, resolve))),
    read: (node: CacheNode, key: string): Promise<string | undefined> => world.run(world.read(node, key)),
    submit: async (node: CacheNode, command: Command): Promise<CommandResult> => {
      const result = await world.run(world.submit(node, command))
      expect(result).toMatchObject({ ok: true })
      return result
    },
  }
}

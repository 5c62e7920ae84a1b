// Nodes restart with less memory, or get their copy slowly.
import { must } from '../../../src/base/assert.ts'
import { at, scenario, set } from './cache-scenario.ts'
import type { CacheNode } from './cache-world.ts'

const MIB = 1024 * 1024
const KEYS = Array.from({ length: 10 }, (_, number) => `key${number}`)
const processOf = (node: CacheNode) => must(node.process, 'it runs')
const guardOf = (node: CacheNode) => processOf(node).group.guard
const isReady = (node: CacheNode): boolean => guardOf(node).isReady
const silence = (node: CacheNode) => processOf(node).responders.delete('cache-status')

/** The cache has 5 MiB. After a restart, a node has room for 2 MiB. */
async function prepare() {
  const all = scenario()
  const { a, pass, startAll, submit, world } = all
  await startAll()
  world.elect(a)
  for (const key of KEYS) await submit(a, set(key, 'x'.repeat(MIB / 2)))
  await submit(a, set('x', 'kept'))
  await pass(1_000)
  world.sizeBytesMax = MIB
  const restart = async (...nodes: CacheNode[]): Promise<void> => {
    for (const node of nodes) await world.run(world.end(node))
    for (const node of nodes) await world.run(world.start(node))
    await pass(3_000)
  }
  const shrink = async (): Promise<void> => {
    for (const key of KEYS) await submit(a, { type: 'kv.delete', ...at(key), space: 'cache' })
  }
  const mayStop = (...nodes: CacheNode[]): Promise<boolean[]> => {
    for (const node of nodes) node.leaving.state = 'waits'
    return world.run(Promise.all(nodes.map(async (node) => (await guardOf(node).reasonToStay()) === null)))
  }
  return { ...all, mayStop, restart, shrink }
}

test('a small node loads neither its file nor a copy, and is ready once the cache is smaller', async () => {
  const { c, pass, read, restart, shrink, world } = await prepare()
  const sizes: number[] = []
  world.delayOf = (to, { type }) => {
    if (type === 'cache-copy') sizes.push(processOf(to).stores.replacementBytes)
    return 0
  }
  await restart(c)
  await pass(40_000)
  expect([isReady(c), processOf(c).stores.sizeBytes, processOf(c).stores.replacementBytes]).toEqual([false, 0, 0])
  expect(Math.max(...sizes)).toBeLessThan(4 * MIB)
  expect(sizes.length).toBeLessThan(6)
  expect(guardOf(c).problem?.text).toMatch(/6 MiB does not fit.*2 MiB/)
  await shrink()
  await pass(3_000)
  expect([isReady(c), guardOf(c).problem, await read(c, 'x')]).toEqual([true, null, 'kept'])
})

test('a node accepts almost twice what it would allow as the leader', async () => {
  const { c, restart, world } = await prepare()
  world.sizeBytesMax = 2.6 * MIB
  await restart(c)
  expect(isReady(c)).toBe(true)
})

test('a node is not ready during a slow copy', async () => {
  const { c, pass, restart, world } = await prepare()
  world.sizeBytesMax = Infinity
  world.delayOf = (_, { type }) => (type === 'cache-copy' ? 15_000 : 0)
  world.kill(c)
  await restart(c)
  await pass(35_000)
  expect(isReady(c)).toBe(false)
  world.delayOf = () => 0
  await pass(15_000)
  expect(isReady(c)).toBe(true)
})

test.each([true, false])('a small leader hands over, or else empties the cache. Handovers work: %s', async (works) => {
  const { b, c, pass, read, world } = await prepare()
  world.allowsHandovers = works
  world.kill(c)
  await world.run(world.start(c))
  world.elect(c)
  await pass(works ? 1_000 : 65_000)
  expect([isReady(c), await read(b, 'x')]).toEqual(works ? [false, 'kept'] : [true, undefined])
})

test('nodes that are all too small are ready, and keep their files until one has room', async () => {
  const { a, b, c, pass, read, restart, shrink, world } = await prepare()
  await restart(a, b, c)
  await restart(a, b, c)
  world.elect(b)
  await pass(70_000)
  expect([world.nodes.every(isReady), processOf(b).group.isWaiting]).toEqual([true, true])
  expect(guardOf(c).problem?.cure).toMatch(/more memory.*delete \/data\/cache/)
  await expect(read(c, 'x')).rejects.toThrow('does not fit')
  world.sizeBytesMax = Infinity
  await restart(a)
  expect(await read(a, 'x')).toBe('kept')
  await pass(2_000)
  expect([isReady(b), isReady(c)]).toEqual([false, false])
  await shrink()
  await pass(5_000)
  expect([isReady(b), b.saved.length]).toEqual([true, 0])
})

test('the cache is given up with the last up-to-date file, and an outdated one never counts', async () => {
  const { a, b, c, pass, read, restart, submit, world } = await prepare()
  await restart(b, c)
  await submit(a, set('x', 'newer'))
  await restart(a)
  world.sizeBytesMax = Infinity
  await restart(b)
  world.elect(b)
  await pass(70_000)
  expect(processOf(b).group.isWaiting).toBe(true)
  a.saved = []
  await restart(a)
  expect([await read(b, 'x'), world.nodes.every(isReady)]).toEqual([undefined, true])
})

test('the leader waits for the node with the last file for as long as it takes to give it more memory', async () => {
  const { a, b, c, pass, read, restart, submit, world } = await prepare()
  await restart(b, c)
  await submit(a, set('x', 'newer'))
  await restart(a)
  world.elect(b)
  await pass(10_000)
  await world.run(world.end(a))
  await pass(70_000)
  world.sizeBytesMax = Infinity
  await restart(a)
  expect(await read(a, 'x')).toBe('newer')
})

test('nodes that have declined wait for the last copy, and are only ready until it is back', async () => {
  const { a, b, c, mayStop, pass, read, restart, world } = await prepare()
  await restart(b, c)
  await mayStop(a)
  await pass(2_000)
  await world.run(world.end(a))
  world.elect(b)
  for (const waitMs of [1, 2_000, 40_000]) {
    await pass(waitMs)
    expect([isReady(b), isReady(c)]).toEqual([true, true])
  }
  world.sizeBytesMax = Infinity
  a.leaving.state = 'stays'
  await restart(a)
  expect(await read(a, 'x')).toBe('kept')
  await pass(2_000)
  expect([isReady(b), isReady(c)]).toEqual([false, false])
})

test('nodes are ready while the leader keeps waiting for the only copy', async () => {
  const { a, b, c, pass, restart, submit, world } = await prepare()
  world.sizeBytesMax = Infinity
  for (const node of [b, c]) processOf(node).responders.clear()
  await submit(a, set('x', 'newer'))
  world.kill(a)
  await restart(b, c)
  world.elect(b)
  await pass(35_000)
  expect([processOf(b).group.isWaiting, isReady(b), isReady(c)]).toEqual([true, true, true])
})

test('the last node with a copy stays until another has one, and the others take its clients', async () => {
  const { a, b, c, mayStop, pass, restart, shrink } = await prepare()
  await restart(b, c)
  expect([isReady(b), await mayStop(a)]).toEqual([false, [false]])
  await pass(2_000)
  expect([isReady(b), await mayStop(c)]).toEqual([true, [true]])
  await shrink()
  await pass(5_000)
  expect(await mayStop(a)).toEqual([true])
})

test('the last two do not rely on each other, but the whole cluster can stop', async () => {
  const { a, b, c, mayStop, restart } = await prepare()
  await restart(c)
  expect(await mayStop(a)).toEqual([true])
  expect(await mayStop(a, b)).toEqual([false, false])
  expect(await mayStop(a, b, c)).toEqual([true, true, true])
})

test('a copy on a node that does not tell its status counts', async () => {
  const { a, b, c, mayStop, restart } = await prepare()
  silence(a)
  await restart(c)
  expect(await mayStop(b)).toEqual([true])
})

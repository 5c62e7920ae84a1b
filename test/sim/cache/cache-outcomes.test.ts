// A node finds out what has happened to its write to the cache when the primary or the connection to it fails.
import type { Command } from '../../../src/state/commands/commands.ts'
import { at, scenario, set } from './cache-scenario.ts'

const BUMP: Command = { type: 'kv.bump', ...at('n'), space: 'cache', delta: 1n, min: null, ttlMs: 0 }
const FIRST = { ok: true, value: Buffer.from('1') }

async function prepare() {
  const all = scenario()
  await all.startAll()
  all.world.elect(all.a)
  await all.submit(all.a, set('x', 'old'))
  await all.pass(1_000)
  return all
}

test.each([0, 2, 4, 6, 8, 10, 12])('it is applied once if the primary dies after %d ms', async (delayMs) => {
  const { a, b, c, pass, read, world } = await prepare()
  const result = world.submit(c, BUMP)
  await pass(delayMs)
  world.kill(a)
  world.elect(b)
  expect(await world.run(result)).toMatchObject(FIRST)
  expect(await read(b, 'n')).toBe('1')
})

test.each([0, 2, 4, 6])('it is applied once if its own node stops leading after %d ms', async (delayMs) => {
  const { a, b, pass, read, world } = await prepare()
  const result = world.submit(a, BUMP)
  await pass(delayMs)
  world.elect(b)
  expect(await world.run(result)).toMatchObject(FIRST)
  expect(await read(b, 'n')).toBe('1')
})

test('the time that it has waited for the old primary is not taken from the failover', async () => {
  const { a, b, c, pass, read, world } = await prepare()
  world.pause(a, 60_000)
  const result = world.submit(c, BUMP).catch((error: unknown) => error)
  await pass(3_000)
  world.kill(a)
  c.leader = null
  c.epoch += 1
  await pass(3_000)
  world.elect(b)
  expect(await world.run(result)).toMatchObject(FIRST)
  expect(await read(b, 'n')).toBe('1')
})

test('it waits no longer than 5 s for a leader', async () => {
  const { c, world } = await prepare()
  c.leader = null
  const startMs = world.clock.monotonicMs()
  await expect(world.run(world.submit(c, BUMP))).rejects.toMatchObject({ code: 'NO_LEADER' })
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(5_100)
})

test('a first attempt that arrives after the second is not applied', async () => {
  const { a, c, pass, read, world } = await prepare()
  world.delayOf = (_to, request) => (request.type === 'cache-propose' && !request.isRepeated ? 2_000 : 0)
  const result = world.submit(c, BUMP)
  await pass(100)
  // As if it had lost contact with its leader for a moment.
  c.epoch += 1
  expect(await world.run(result)).toMatchObject(FIRST)
  await pass(3_000)
  expect(await read(a, 'n')).toBe('1')
})

test('the outcome stays unknown if the cache is lost', async () => {
  const { a, b, c, pass, read, world } = await prepare()
  world.cut(a, c)
  await world.run(world.submit(a, set('x', 'new')))
  const result = world.submit(c, BUMP).catch((error: unknown) => error)
  await pass(100)
  for (const node of [a, b]) {
    world.kill(node)
    await world.run(world.start(node))
  }
  world.heal()
  world.elect(b)
  expect(await world.run(result)).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(await read(b, 'n')).toBeUndefined()
})

test('a mixed write gets its late result if the primary is only slow', async () => {
  const { c, submit, world } = await prepare()
  world.logDelayMs = 3_000
  const commands = [set('v', 'new', 'value'), set('x', 'new')]
  expect(await submit(c, { type: 'batch', ...at(''), commands })).toMatchObject({
    results: [{ ok: true }, { ok: true }],
  })
})

test('many large results do not hold up the followers', async () => {
  const { a, c, submit, world } = await prepare()
  await submit(a, set('large', 'x'.repeat(60_000)))
  const get: Command = {
    type: 'txn',
    ...at(''),
    compare: [],
    then: [{ type: 'kv.get', ...at('large'), space: 'cache' }],
    else: [],
  }
  const startMs = world.clock.monotonicMs()
  await world.run(Promise.all(Array.from({ length: 200 }, () => world.submit(c, get))))
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(300)
})

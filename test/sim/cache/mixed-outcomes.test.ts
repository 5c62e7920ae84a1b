// A write of both the cache and values gets its true result, and takes effect once, when the primary or the connection to it fails.
import { must } from '../../../src/base/assert.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { SEND_AGAIN } from '../../../src/state/commands/commands.ts'
import type { Command, OperationCommand, Space } from '../../../src/state/commands/commands.ts'
import { at, scenario, set } from './cache-scenario.ts'

const append = (space: Space, key = 'x'): OperationCommand => ({
  type: 'kv.update',
  ...at(key),
  space,
  conditions: [],
  change: { type: 'append', value: Buffer.from('+') },
  expiry: { type: 'keep', ms: 0 },
  withValue: true,
  valueBytesMax: 100,
})
const bump = (key: string) => ({ type: 'kv.bump', ...at(key), space: 'cache', delta: 1n, min: null, ttlMs: 0 }) as const
const GET = { type: 'kv.get', ...at('x'), space: 'cache' } as const
const IS_OLD = { type: 'value', space: 'cache', key: Buffer.from('x'), value: Buffer.from('old') } as const
const FOUND_OLD = { ok: true, record: { sizeBytes: 3, value: Buffer.from('old') } }
const BOTH = [append('cache'), append('value')]

const txn = (then: OperationCommand[], otherwise: OperationCommand[] = []): Command => {
  return { type: 'txn', ...at(''), compare: [IS_OLD], then, else: otherwise }
}

/** The command, its results, and the cache entry afterward. */
const WRITES: Record<string, readonly [Command, object[], string]> = {
  batch: [{ type: 'batch', ...at(''), commands: BOTH }, [FOUND_OLD, FOUND_OLD], 'old+'],
  txn: [txn(BOTH), [FOUND_OLD, FOUND_OLD], 'old+'],
  guarded: [
    { type: 'guarded', ...at(''), compare: [IS_OLD], commands: BOTH, isAtomic: false },
    [FOUND_OLD, FOUND_OLD],
    'old+',
  ],
  'txn that only reads the cache': [txn([GET, append('value')]), [{ value: Buffer.from('old') }, FOUND_OLD], 'old'],
  'txn that only compares the cache': [txn([append('value')]), [FOUND_OLD], 'old'],
}
const DELAYS_MS = Array.from({ length: 16 }, (_, step) => step * 4)

async function prepare() {
  const all = scenario()
  await all.startAll()
  all.world.elect(all.a)
  await all.submit(all.a, set('x', 'old'))
  await all.world.changeState(set('x', 'old', 'value'))
  await all.pass(1_000)
  return all
}

describe.each(Object.entries(WRITES))('a %s', (_name, [command, results, entry]) => {
  test.each(['dies', 'is replaced', 'is asked again'])('takes effect once if the primary %s', async (fault) => {
    for (const delayMs of DELAYS_MS) {
      const { a, b, c, pass, read, world } = await prepare()
      const result = world.submit(c, command).catch((error: unknown) => error)
      await pass(delayMs)
      if (fault === 'dies') world.kill(a)
      if (fault === 'is asked again') c.epoch += 1
      else world.elect(b)
      expect([delayMs, await world.run(result)]).toMatchObject([delayMs, { ok: true, results }])
      expect([await read(b, 'x'), await world.valueOf('x')]).toEqual([entry, 'old+'])
    }
  })
})

test('a txn returns what it has read, although the entry has changed before it is sent again', async () => {
  const { a, b, c, pass, submit, world } = await prepare()
  world.delayOf = (_to, request) => (request.type === 'cache-propose' && request.isRepeated ? 1_000 : 0)
  const result = world.submit(c, txn([GET, append('value')]))
  while ((await world.valueOf('x')) === 'old') await pass(1)
  world.kill(a)
  world.elect(b)
  await submit(b, set('x', 'new'))
  expect(await world.run(result)).toMatchObject({ results: [{ value: Buffer.from('old') }, FOUND_OLD] })
})

test('a first attempt that arrives after the second was rejected is not applied', async () => {
  const { a, c, pass, submit, world } = await prepare()
  await submit(a, set('n', 'text'))
  world.delayOf = (_to, request) => (request.type === 'cache-propose' && !request.isRepeated ? 2_000 : 0)
  const result = world.submit(c, txn([bump('n'), append('value')]))
  await pass(100)
  c.epoch += 1
  expect(await world.run(result)).toMatchObject({ code: 'NOT_AN_INTEGER' })
  await submit(a, set('n', '1'))
  await pass(3_000)
  expect(await world.valueOf('x')).toBe('old')
})

test('a write of the executor starts again if the clock jumps before it reaches the log', async () => {
  const { a, read, world } = await prepare()
  const { group } = must(a.process, 'it runs')
  const { appliedIndex } = group.reader
  const result = group.proposeHere(encodeCommand(txn(BOTH)))
  while (group.reader.appliedIndex === appliedIndex) await world.step()
  // The hold has its ID by now, which begins with the time.
  world.clock.stepWallClock(3_600_000)
  await world.changeState({ ...set('y', 'new', 'value'), timeMs: world.clock.nowMs() })
  expect(await world.run(result)).toMatchObject({ code: SEND_AGAIN })
  expect([await read(a, 'x'), await world.valueOf('x')]).toEqual(['old', 'old'])
})

test('the outcome stays unknown if the cache is lost after the values have changed', async () => {
  const { a, b, c, pass, world } = await prepare()
  world.cut(a, c)
  await world.run(world.submit(a, set('y', 'new')))
  world.heal()
  world.delayOf = (to, request) => (to === c && request.type !== 'cache-propose' ? 60_000 : 0)
  const result = world.submit(c, txn(BOTH)).catch((error: unknown) => error)
  while ((await world.valueOf('x')) === 'old') await pass(1)
  for (const node of [a, b]) world.kill(node)
  world.delayOf = () => 0
  for (const node of [a, b]) await world.run(world.start(node))
  world.elect(b)
  expect(await world.run(result)).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(await world.valueOf('x')).toBe('old+')
})

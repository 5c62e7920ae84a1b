// Commands that choose at random are even on every route, and no choice depends on the one before it.
import { ITERATE_LIMIT_MAX } from '../../../src/contract/limits.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const DRAW_COUNT = 160
/** Members are numbers, and are counted by the quarter that they are in. */
const PARTS = 4
/** Even choices exceed these values of chi-squared once in 10^7 runs, with 3 and with 15 degrees of freedom. */
const [SINGLES_MAX, PAIRS_MAX] = [36, 63]

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => (node = await RedisNode.start({ random: new SeededRandom(1) })))
afterAll(() => node.stop())

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))

function chiSquared(cells: readonly number[], cellCount: number): number {
  const expected = cells.length / cellCount
  const counts = times(cellCount, (cell) => cells.filter((one) => one === cell).length)
  return counts.reduce((sum, count) => sum + (count - expected) ** 2 / expected, 0)
}

function expectEven(replies: unknown, size: number): void {
  const parts = [replies].flat(2).map((one) => Math.floor((Number(one) * PARTS) / size))
  const pairs = times(parts.length / 2, (at) => parts[2 * at]! * PARTS + parts[2 * at + 1]!)
  expect(parts.length).toBeGreaterThanOrEqual(DRAW_COUNT)
  expect(chiSquared(parts, PARTS)).toBeLessThan(SINGLES_MAX)
  expect(chiSquared(pairs, PARTS ** 2)).toBeLessThan(PAIRS_MAX)
}

async function connect(number: number): Promise<void> {
  token = await node.http.createKey()
  client = await node.connect(token)
  await client.send('SELECT', number)
}

type Commands = readonly (readonly string[])[]
const textOf = (args: readonly string[]): string => `redis.call('${args.join("','")}')`

const ROUTES: Record<string, (commands: Commands, number: number) => Promise<unknown[]>> = {
  async alone(commands) {
    const replies = []
    for (const args of commands) replies.push(await client.send(...args))
    return replies
  },
  pipeline: (commands) => client.sendAll(commands),
  transaction: async (commands) => (await client.sendAll([['MULTI'], ...commands, ['EXEC']])).at(-1) as unknown[],
  script: async (commands) => (await client.send('EVAL', `return {${commands.map(textOf).join()}}`, 0)) as unknown[],
  scripts: (commands) => client.sendAll(commands.map((args) => ['EVAL', `return ${textOf(args)}`, 0])),
  async http(commands, number) {
    const answer = await node.http.call('public', '/pipeline', { token, body: [['SELECT', number], ...commands] })
    return (answer.json() as { result: unknown }[]).slice(1).map(({ result }) => result)
  },
}

describe.each([
  [0, 4],
  [1, 4],
  [0, 2_000],
  [1, 2_000],
])('in database %d, of %d members', (number, size) => {
  const members = times(size, String)
  beforeAll(async () => {
    await connect(number)
    const pairs = members.flatMap((one) => [one, one])
    await client.sendAll([
      ['SADD', 'set', ...members],
      ['HSET', 'hash', ...pairs],
      ['ZADD', 'sorted', ...pairs],
    ])
  })

  test.each(Object.entries(ROUTES))('members are even: %s', async (_, run) => {
    const kinds = ['SRANDMEMBER set', 'HRANDFIELD hash', 'ZRANDMEMBER sorted']
    for (const count of ['', ' 1', ' -2']) {
      const commands = times(DRAW_COUNT, (at) => `${kinds[at % kinds.length]}${count}`.split(' '))
      expectEven(await run(commands, number), size)
    }
  })

  test('SPOP is even, and so is each place of a longer reply', async () => {
    const popping = (args: string[]) => [['COPY', 'set', 'copy', 'REPLACE'], args]
    for (const args of [
      ['SPOP', 'copy'],
      ['SPOP', 'copy', '1'],
    ]) {
      const replies = await client.sendAll(times(DRAW_COUNT, () => popping(args)).flat())
      expectEven(
        replies.filter((_, at) => at % 2 === 1),
        size,
      )
    }
    const samples = (await client.sendAll(times(DRAW_COUNT, () => ['SRANDMEMBER', 'set', 3]))) as string[][]
    for (const place of [0, 1, 2])
      expectEven(
        samples.map((one) => one[place]),
        size,
      )
  })
})

test.each(Object.entries(ROUTES))('RANDOMKEY is even: %s', async (_, run) => {
  await connect(0)
  await client.line('MSET 0 x 1 x 2 x 3 x')
  const commands = times(DRAW_COUNT, () => ['RANDOMKEY'])

  expectEven(await run(commands, 0), 4)
})

test('RANDOMKEY in a script reaches all pages of keys, and those that the script has written', async () => {
  await connect(1)
  await client.send(
    'MSET',
    ...times(ITERATE_LIMIT_MAX + 4_000, (at) => [at < ITERATE_LIMIT_MAX ? `a${at}` : `b${at}`, 1]).flat(),
  )
  const text = `for n = 1, 4000 do redis.call('SET', 'c' .. n, 1) end
    local seen = {}
    for n = 1, 80 do
      seen[redis.call('RANDOMKEY'):sub(1, 1)] = 1
      if seen.a and seen.b and seen.c then return 1 end
    end`

  expect(await client.send('EVAL', text, 0)).toBe(1)
})

test('math.random is even in the scripts of a pipeline and of a transaction', async () => {
  await connect(1)
  const scripts = times(DRAW_COUNT, () => ['EVAL', 'return math.random(0, 3)', '0'])

  for (const name of ['pipeline', 'transaction']) expectEven(await ROUTES[name]!(scripts, 1), 4)
})

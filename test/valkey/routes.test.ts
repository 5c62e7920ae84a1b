// Runs every command alone, in pipelines, in transactions and in a script. The results must agree wherever those of Valkey do.
import { readFile } from 'node:fs/promises'
import { inspect } from 'node:util'
import { COMMANDS, lookUp } from '../../src/redis/commands/table.ts'
import { RedisClient } from '../support/connections/redis-client.ts'
import type { Reply } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { SeededRandom } from '../support/seeded-random.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { EXAMPLES, KEYS, SETUP } from './examples.ts'
import { startValkey } from './valkey.ts'

type Words = readonly string[]

const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
/** They change nothing, but decide the route of the commands beside them. */
const [DIRECT, JOB] = [
  ['DEL', 'none'],
  ['SREM', 'none', 'a'],
]

async function exec(client: RedisClient, ...commands: readonly Words[]): Promise<Reply | undefined> {
  const reply = (await client.sendAll([['MULTI'], ...commands, ['EXEC']])).at(-1)
  return Array.isArray(reply) ? (reply.at(-1) as Reply) : reply
}

const WAYS: Readonly<Record<string, (client: RedisClient, words: Words) => Promise<Reply | undefined>>> = {
  alone: (client, words) => client.send(...words),
  'between strings': async (client, words) => (await client.sendAll([DIRECT, words, DIRECT]))[1],
  'between sets': async (client, words) => (await client.sendAll([JOB, words, JOB]))[1],
  'in a transaction': (client, words) => exec(client, words),
  'in a transaction with a set': (client, words) => exec(client, JOB, words),
  'in a script': (client, words) => client.send('EVAL', 'return redis.pcall(unpack(ARGV))', 0, ...words),
}

const DUMP = `local all, reads = {}, {string = {'GET'}, hash = {'HGETALL'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'},
    zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}, none = {'GET'}}
  for at, key in ipairs(KEYS) do
    local read = reads[redis.call('TYPE', key).ok]
    all[at] = {redis.call(read[1], key, unpack(read, 2)), redis.call('TTL', key) > 0, redis.pcall('XINFO', 'GROUPS', key)}
  end
  return all`

const shown = (reply: unknown): unknown =>
  reply instanceof Error ? `-${reply.message}` : Array.isArray(reply) ? reply.map(shown) : reply

let node: RedisNode
let valkey: Awaited<ReturnType<typeof startValkey>>
beforeAll(async () => {
  node = await RedisNode.start({ config: 'cache:\n  standard-ttl: 1h\n  eviction: refuse\n' })
  valkey = await startValkey()
})
afterAll(async () => {
  valkey.child.kill()
  await node.stop()
})

async function sideOf(port: number, number: number, key?: string) {
  const [owner, subscriber] = [await RedisClient.open(port, key), await RedisClient.open(port, key)]
  await subscriber.line('SUBSCRIBE news')
  const reset = async (): Promise<void> => {
    const clear = ['DEL', 'n', ...KEYS]
    await owner.sendAll([['SELECT', 2], clear, ['SELECT', number], clear])
    // In the cache, the standard TTL would make replies depend on the time.
    expect(await exec(owner, ...SETUP, ...KEYS.map((one) => ['PERSIST', one]))).toBe(0)
  }
  /** The reply and the data afterward, for each way. */
  const resultsOf = async (words: Words, isSteady: boolean): Promise<string[]> => {
    const results: string[] = []
    for (const run of Object.values(WAYS)) {
      const client = await RedisClient.open(port, key)
      await Promise.all([reset(), client.send('SELECT', number)])
      const reply = await run(client, words)
      client.close()
      const data = await owner.send('EVAL', DUMP, KEYS.length + 1, 'n', ...KEYS)
      results.push(
        inspect(shown([isSteady || reply instanceof Error ? reply : 'any', data]), {
          depth: null,
          breakLength: Infinity,
          compact: true,
        }),
      )
    }
    return results
  }
  return { owner, reset, resultsOf, close: () => [owner, subscriber].forEach((one) => one.close()) }
}

const ENTRIES = [...COMMANDS.values()].flatMap((one) => [one, ...(one.children?.values() ?? [])])
const entryOf = (words: Words) => lookUp(words.map((one) => Buffer.from(one)))

const CASES: [number, string][] = [
  [0, 'at'],
  [1, 'below'],
]
if (HAS_ALL_CASES) CASES.push([0, 'below'], [1, 'at'])

test.each(CASES)('in database %d, %s the quota, a command does the same on every route', async (number, place) => {
  const random = new SeededRandom(FIRST_SEED + number + (place === 'at' ? 2 : 0))
  const key = await node.http.createKey()
  const [ours, theirs] = [await sideOf(node.port, number, key), await sideOf(valkey.port, number)]
  await ours.reset()
  if (place === 'at') {
    const usedBytes = Number(/used_memory:(\d+)/.exec((await ours.owner.line('INFO memory')) as string)?.[1])
    const body = { api_key: key, limits: { bytes_on_disk: usedBytes, bytes_in_memory: usedBytes } }
    await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
    expect(shown(await ours.owner.line('APPEND a x'))).toMatch(/^-OOM/)
  }
  const filled = (word: string): string => {
    if (word === '#') return String(random.int(4) - 1)
    return word.startsWith('$') ? (KEYS[random.int(4 * KEYS.length)] ?? word.slice(1)) : word
  }
  const differences: object[] = []
  for (const example of EXAMPLES) {
    const words = example.words.map(filled)
    const [results, expected] = await Promise.all([
      ours.resultsOf(words, example.isSteady),
      theirs.resultsOf(words, example.isSteady),
    ])
    for (const [at, way] of Object.keys(WAYS).entries()) {
      // Scripts run on the leader, so they cannot ask about the client's node.
      const isRefused =
        way === 'in a script' &&
        entryOf(words).serve !== undefined &&
        results[at]?.includes('scripts cannot call') === true
      if (!isRefused && expected[at] === expected[0] && results[at] !== results[0])
        differences.push({ command: words.join(' '), alone: results[0], [way]: results[at] })
    }
  }
  for (const side of [ours, theirs]) side.close()
  expect(differences).toEqual([])
})

test('COMMAND describes the arguments and keys as Valkey does', async () => {
  // Valkey only has SENTINEL in another mode.
  const entries = ENTRIES.filter(({ name }) => name !== 'SENTINEL')
  const examples = EXAMPLES.filter(({ words }) => words[0] !== 'SENTINEL')
  const factsOf = async (client: RedisClient): Promise<string[]> => {
    const infos = (await client.send('COMMAND', 'INFO', ...entries.map(({ fullName }) => fullName))) as [
      string,
      number,
      string[],
      ...number[],
    ][]
    const keys = await client.sendAll(examples.map(({ words }) => ['COMMAND', 'GETKEYS', ...words]))
    client.close()
    const flagsIn = (flags: Words) => ['write', 'readonly', 'movablekeys'].filter((one) => flags.includes(one))
    return [
      ...infos.map(([name, arity, flags, ...more]) => [name, arity, flagsIn(flags), more.slice(0, 3)].join(' ')),
      ...keys.map((names) => inspect(shown(names))),
    ]
  }
  expect(await factsOf(await node.connect())).toEqual(await factsOf(await RedisClient.open(valkey.port)))
})

test('the reference lists exactly the commands of Valkey that are missing', async () => {
  const client = await RedisClient.open(valkey.port)
  const all = ((await client.line('COMMAND LIST')) as string[]).map((one) => one.toUpperCase().split('|'))
  client.close()
  const missing = all.filter(([name = '', child]) =>
    child === undefined ? !COMMANDS.has(name) : child !== 'HELP' && COMMANDS.get(name)?.children?.has(child) === false,
  )
  const page = await readFile(new URL('../../docs/reference/REDIS-REFERENCE.md', import.meta.url), 'utf8')
  const table = /^## What does not work[^|]*((?:\|.*\n)+)/m.exec(page)![1]!

  expect(Array.from(table.matchAll(/`(.+?)`/g), ([, name]) => name!).toSorted()).toEqual(
    missing.map((words) => words.join(' ')).toSorted(),
  )
})

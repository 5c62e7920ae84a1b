import { LoadedScripts } from '../../../../src/redis/nodes/loaded-scripts.ts'
import { ClusterQuestions } from '../../../../src/redis/nodes/questions.ts'
import { RedisNode } from '../../../support/nodes/redis-node.ts'

test('scripts from EVAL do not push out one from SCRIPT LOAD', async () => {
  const node = await RedisNode.start()
  try {
    const client = await node.connect()
    const script = "return redis.call('INCR', KEYS[1])"
    await client.send('EVAL', script, 1, 'orders')
    const hash = (await client.send('SCRIPT', 'LOAD', script)) as string
    await client.sendAll(Array.from({ length: 30 }, (_, at) => ['EVAL', `return ${at}`.padEnd(100_000), 0]))
    const replies = await client.sendAll([['MULTI'], ['SET', 'order', 1], ['EVALSHA', hash, 1, 'orders'], ['EXEC']])
    expect(replies.at(-1)).toEqual(['OK', 2])
  } finally {
    await node.stop()
  }
})

test.each([
  [undefined, true],
  [true, true],
  [false, false],
])('if another node answers %s to whether a script was loaded, it is kept: %s', async (isLoaded, isKept) => {
  const text = Buffer.from('return 1')
  const hash = new LoadedScripts().add(1, text)
  const questions = new ClusterQuestions({ replicator: { channel: { respond: () => undefined } } } as never)
  Object.assign(questions, {
    askOthers: () => Promise.resolve([{ address: 'other', answer: text.toString('base64') }]),
    ask: () => Promise.resolve(isLoaded),
  })
  expect(await questions.scriptOf({ tenantId: 1, grants: [] }, hash)).toEqual(text)
  for (let at = 0; at < 30; at += 1) questions.addScript(1, Buffer.alloc(100_000, at))
  expect(questions.knownScriptOf(1, hash) !== undefined).toBe(isKept)
})

test('a tenant that sends many different scripts only loses its own', () => {
  const scripts = new LoadedScripts()
  const kept = scripts.add(1, Buffer.from('return 1'))
  const [first, second] = Array.from({ length: 100 }, (_, at) => scripts.add(2, Buffer.alloc(1e6, String(at)))).slice(
    -2,
  )
  expect(scripts.get(1, kept)?.toString()).toBe('return 1')
  expect(scripts.get(2, first ?? '')).toBeDefined()
  expect(scripts.get(2, second ?? '')).toBeDefined()
  expect(scripts.get(2, scripts.add(2, Buffer.alloc(1e6, 'x')))).toBeDefined()
  expect(scripts.get(2, first ?? '')).toBeUndefined()
})

test.each([
  [1, 1, 16],
  [200, 41, 12],
])('of %i tenants with few scripts, %i keep them beside %i with many', (count, keptCount, largeCount) => {
  const scripts = new LoadedScripts()
  const sizes = Array.from({ length: count + 20 }, (_, at) => (at < count ? 1e5 : 1e6))
  const hashes = sizes.map((size, at) => scripts.add(at, Buffer.alloc(size)))
  const kept = hashes.flatMap((hash, at) => scripts.get(at, hash)?.length ?? [])
  expect(kept).toEqual([...sizes.slice(0, keptCount), ...sizes.slice(-largeCount)])
})

test('all tenants together have a limit', () => {
  const scripts = new LoadedScripts()
  const hashes = Array.from({ length: 20 }, (_, at) => scripts.add(at, Buffer.alloc(1e6)))
  expect(hashes.map((hash, at) => scripts.get(at, hash) !== undefined)).toEqual(hashes.map((_, at) => at > 3))
  scripts.forget(19)
  expect(scripts.get(19, hashes[19] ?? '')).toBeUndefined()
})

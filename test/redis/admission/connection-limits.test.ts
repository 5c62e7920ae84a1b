// How many clients a node holds, and what happens to one more.
import { Patterns } from '../../../src/redis/session/patterns.ts'
import { channelGlobOf } from '../../../src/redis/protocol/glob.ts'
import { clientsMaxIn } from '../../../src/redis/session/tenants.ts'
import { CONNECTIONS_MAX } from '../../../src/contract/limits.ts'
import { AuthorizationLease } from '../../../src/services/access/revocations.ts'
import { createConnectionCapacities } from '../../../src/services/admission/connections/connection-capacity.ts'
import { RecordingLog } from '../../support/memory/recording-log.ts'
import { metricsSourcesOf } from '../../support/nodes/metrics-sources.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode | undefined
afterEach(() => node?.stop().then(() => (node = undefined)))

test('listeners share the open files, and each keeps some', () => {
  const socketsMax = 17_500
  const capacities = createConnectionCapacities({ connectionsMax: CONNECTIONS_MAX, socketsMax })
  expect(clientsMaxIn(capacities.redis)).toBeGreaterThan(10_000)
  for (const capacity of Object.values(capacities)) capacity.count = capacity.countMax
  expect(Object.values(capacities).map(({ count }) => count)).toEqual([15_000, 1_732, 256, 256])
  capacities.public.count = capacities.private.count = 0
  expect(capacities.redis.countMax).toBe(CONNECTIONS_MAX)
})

test('a tenant can have maxclients connections, and refusals are counted', async () => {
  const small = (node = await RedisNode.start({ config: 'limits: { connectionsMax: 10 }' }))
  const key = await small.http.createKey('shop')
  const first = await small.connect(key)
  expect(await first.line('CONFIG GET maxclients')).toEqual(['maxclients', '9'])
  for (let count = 1; count < 9; count += 1) await small.connect(key)
  const late = await small.connect(null)
  const stranger = await small.connect(null)
  await stranger.ended()
  expect(stranger.others).toEqual([new Error('ERR max number of clients reached')])
  // redis-py compares the whole text.
  expect(await late.send('AUTH', key)).toEqual(new Error('ERR max number of clients reached'))
  expect(small.http.services.refusals.problems().at(-1)).toMatchObject({
    text: expect.stringMatching(/of shop .*connections of a listener \(9\)/) as string,
    cure: expect.stringContaining('limits.connectionsMax') as string,
  })
  expect(await first.line('INFO')).toMatch(/maxclients:9\r[^]*rejected_connections:2\r/)
  expect(small.http.services.refusals.recent.map(({ tenant }) => tenant)).toEqual(['(unknown)', 'shop'])
})

test('Redis subscribers leave the seats for streams to HTTP clients', async () => {
  const small = (node = await RedisNode.start({ config: 'limits: { connectionsMax: 10 }' }))
  const key = await small.http.createKey()
  for (let count = 0; count < 9; count += 1)
    expect(await (await small.connect(key)).line('SUBSCRIBE a')).toEqual(['subscribe', 'a', 1])
})

test('a tenant at its quota of subscribers is not a failure of the server', async () => {
  const log = new RecordingLog()
  const small = (node = await RedisNode.start({ config: 'entityDefaults: { subscribers: 1 }', log }))
  small.http.metrics.readFrom(metricsSourcesOf(small.http))
  const key = await small.http.createKey('shop')
  await (await small.connect(key)).line('SUBSCRIBE a')
  const late = await small.connect(key)
  for (let count = 0; count < 2; count += 1)
    expect(((await late.line('SUBSCRIBE a')) as Error).message).toMatch(/"shop".*subscribers \(1\)/)
  expect(await small.http.metrics.text()).toMatch(/^insi_redis_server_errors_total\S* 0$/m)
  expect(log.lines.filter(({ level }) => level === 'warn')).toMatchObject([{ fields: { entity: 'shop' } }])
})

test('clients that have waited for the same barrier do not all continue in one turn', async () => {
  const { parts, replicator } = (node = await RedisNode.start()).http
  const lease = new AuthorizationLease({ clock: parts.clock, replicator })
  let doneCount = 0
  const all = Array.from({ length: 1_000 }, () => lease.take().then(() => (doneCount += 1)))
  await Promise.race(all)
  await new Promise(setImmediate)
  expect(doneCount).toBeLessThan(200)
  await Promise.all(all)
})

test('the index of patterns finds the same as comparing all of them', () => {
  const textsOf = (letters: string, length: number): string[] =>
    length === 0
      ? ['']
      : ['', ...textsOf(letters, length - 1).flatMap((text) => letters.split('').map((one) => one + text))]
  const all = [...textsOf('a*?[]\\', 3), ...textsOf('ab*', 4), '[a-]b]a', '*[^a]b*', 'a[b]a[a', 'a\\*b*']
  const names = [...new Set(all)]
  const patterns = new Patterns()
  for (const name of names) patterns.add(name, () => 0)
  for (const name of names.splice(100, 50)) patterns.delete(name)
  const globs = names.map((name) => ({ name, matches: channelGlobOf(name) }))
  const effort = { left: Infinity }
  for (const channel of textsOf('ab*]', 4)) {
    const expected = globs.filter(({ matches }) => matches(channel, effort)).map(({ name }) => name)
    expect([channel, patterns.matching(channel, effort)?.join(' ')]).toEqual([channel, expected.join(' ')])
  }
})

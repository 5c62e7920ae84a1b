// What happens to keys over time: their use is recorded, expired ones are deleted, and their secret follows the instance secret.
import { ANY_UPLOAD } from '../../../../src/contract/grant.ts'
import { EXPIRY_POLL_INTERVAL_MS, KEY_USE_RESOLUTION_MS } from '../../../../src/contract/limits.ts'
import { KEY_USE_REPORT_INTERVAL_MS } from '../../../../src/services/access/api-key-keeper.ts'
import { eventually } from '../../../support/eventually.ts'
import { RecordingLog } from '../../../support/memory/recording-log.ts'
import { configOf } from '../../../support/nodes/config-of.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const READ = {
  rules: [{ permissions: ['read'], spaces: [], keyPrefixes: null, topics: null, ...ANY_UPLOAD }],
  requestsPerSecond: null,
} as const
const OLD_SECRET = 'an-old-secret-for-tests-0123456789-abcdefghij'
const NEW_SECRET = 'a-new-secret-for-tests-0123456789-abcdefghij'

const lastUses = async ({ services }: ServiceNode, token: string): Promise<(string | null)[]> => {
  const { keys } = await services.apiKeys.list(
    await services.authenticator.authenticate(token),
    { after: null, limit: null, search: null },
    'linearizable',
  )
  return keys.map(({ lastUsedAt }) => lastUsedAt)
}

test('the last use of a key is recorded to the hour, with at most one write per hour', async () => {
  const clock = new VirtualClock()
  clock.advance(2 * KEY_USE_RESOLUTION_MS)
  const node = await serviceNode({ clock })
  const token = await node.services.tenants.create('a')
  node.services.apiKeyKeeper.start()
  const used = async (): Promise<string | null | undefined> => (await lastUses(node, token))[0]
  expect(await used()).toBeNull()
  node.clock.advance(KEY_USE_REPORT_INTERVAL_MS)
  const first = await eventually('the use is recorded', async () => (await used()) ?? undefined)
  expect(Date.parse(first) % KEY_USE_RESOLUTION_MS).toBe(0)
  const { appliedIndex } = node.state
  for (let minute = 1; minute < 10; minute += 1) {
    await used()
    node.clock.advance(KEY_USE_REPORT_INTERVAL_MS)
  }
  expect(node.state.appliedIndex).toBe(appliedIndex)
  node.clock.advance(KEY_USE_RESOLUTION_MS)
  await eventually('the next hour is recorded', async () => {
    node.clock.advance(KEY_USE_REPORT_INTERVAL_MS)
    return (await used()) === first ? undefined : true
  })
  await node.services.apiKeyKeeper.stop()
})

test('an expired key is refused at once and disappears, and its streams are closed', async () => {
  const node = await serviceNode()
  const { apiKeys, tenants, apiKeyKeeper, authenticator, watches } = node.services
  const owner = await authenticator.authenticate(await tenants.create('a'))
  const { key } = await apiKeys.create(owner, 'short', READ, 5_000)
  const ends: number[] = []
  const admission = await watches.admit(await authenticator.authenticate(key), {
    space: 'value',
    prefixes: [Buffer.alloc(0)],
    since: null,
  })
  admission.attach({ send: () => undefined, close: ({ code }) => void ends.push(code) })
  apiKeyKeeper.start()
  node.clock.advance(5_000)
  await expect(Promise.resolve().then(() => authenticator.authenticate(key))).rejects.toMatchObject({
    code: 'AUTHENTICATION_FAILED',
  })
  node.clock.advance(EXPIRY_POLL_INTERVAL_MS)
  await eventually('the stream is closed', () => (ends.length > 0 ? true : undefined))
  expect(ends).toEqual([4401])
  expect((await apiKeys.list(owner, { after: null, limit: null, search: null }, 'linearizable')).keys).toHaveLength(1)
  await apiKeyKeeper.stop()
})

test('after a rotation of the instance secret, the previous one can be forgotten, and tokens are listed unchanged', async () => {
  const before = await serviceNode({ config: configOf('', OLD_SECRET) })
  const token = await before.services.tenants.create('a')
  const during = await serviceNode({
    config: configOf(`previousInstanceSecret: ${OLD_SECRET}`, NEW_SECRET),
    state: before.state,
  })
  const sealed = before.state.reader.keySecret
  during.services.apiKeyKeeper.start()
  during.clock.advance(EXPIRY_POLL_INTERVAL_MS)
  await eventually('it is encrypted again', () => (before.state.reader.keySecret === sealed ? undefined : true))
  await during.services.apiKeyKeeper.stop()
  for (const config of [configOf('', NEW_SECRET), configOf('', OLD_SECRET)]) {
    const { services } = await serviceNode({ config, state: before.state })
    await services.authenticator.authenticate(token)
    const found = await services.insight.entity(ROOT_CALLER, token, 'linearizable')
    expect(found.token).toBe(token)
  }
})

test('a node with a different instance secret than its data warns once, and says how to keep the tokens', async () => {
  const before = await serviceNode({ config: configOf('', OLD_SECRET) })
  await before.services.tenants.create('a')
  const log = new RecordingLog()
  const { clock, services } = await serviceNode({ config: configOf('', NEW_SECRET), state: before.state, log })
  services.apiKeyKeeper.start()
  await eventually('it warns', () => {
    clock.advance(EXPIRY_POLL_INTERVAL_MS)
    return log.lines.length > 0 ? true : undefined
  })
  clock.advance(EXPIRY_POLL_INTERVAL_MS)
  await services.apiKeyKeeper.stop()
  expect(log.lines.filter(({ level }) => level === 'warn')).toEqual([
    expect.objectContaining({ level: 'warn', message: expect.stringContaining('set previousInstanceSecret') }),
  ])
})

test('keys created at the same time have the same secret', async () => {
  const { services } = await serviceNode()
  const tokens = await Promise.all(['a', 'b', 'c'].map((name) => services.tenants.create(name)))
  const root = { ...(await services.authenticator.authenticate(tokens[0])), kind: 'root' } as const
  const listed = await services.insight.entities(root, { offset: 0, limit: null }, 'linearizable')
  expect(listed.entities.map(({ token }) => token).toSorted()).toEqual(tokens.toSorted())
})

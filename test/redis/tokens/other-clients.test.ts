// A restricted key or a signed token can neither speak for the server nor reach or observe the other clients of its tenant.
import { SignJWT } from 'jose'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { useSteadyTime } from '../../support/steady-time.ts'
import { slowCommand } from '../../support/slow-command.ts'

useSteadyTime()

let node: RedisNode
let ownerKey: string
let owner: RedisClient
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  ownerKey = await node.http.createKey()
  owner = await node.connect(ownerKey)
})

const post = (path: string, token: string, body: unknown) => node.http.call('public', path, { token, body })

const signed = (claims: Record<string, unknown>, key = ownerKey): Promise<string> =>
  new SignJWT(claims)
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(new TextEncoder().encode(key))

const restricted = async (fields: object): Promise<string> =>
  ((await post('/db/api/v1/keys/create', ownerKey, { name: 'app', ...fields })).json() as { key: string }).key

const redis = async (token: string, ...commands: (string | number)[][]): Promise<boolean> =>
  !(await (await node.connect(token)).sendAll(commands)).flat().some((one) => one instanceof Error)
const http = async (...request: Parameters<typeof post>): Promise<boolean> => {
  const answer = await post(...request)
  return answer.status < 300 && !answer.text.includes('"error"')
}

/** Each resolves with whether the message was accepted. */
const DOORS: readonly ((token: string, topic: string) => Promise<boolean>)[] = [
  (token, topic) => http('/db/api/v1/events', token, { topic, data: 'x' }),
  (token, topic) => http('/db/api/v1/events', token, { topic: btoa(topic), topic_encoding: 'base64', data: 'x' }),
  (token, topic) => http('/db/api/v1/batch', token, { operations: [{ op: 'publish', topic, data: 'x' }] }),
  (token, topic) => http('/db/api/v1/txn', token, { then: [{ op: 'publish', topic, data: 'x' }] }),
  (token, topic) => http('/', token, ['PUBLISH', topic, 'x']),
  (token, topic) => redis(token, ['PUBLISH', topic, 'x']),
  (token, topic) => redis(token, ['SPUBLISH', topic, 'x']),
  (token, topic) => redis(token, ['MULTI'], ['PUBLISH', topic, 'x'], ['EXEC']),
  (token, topic) => redis(token, ['EVAL', 'return redis.call("PUBLISH", ARGV[1], "x")', 0, topic]),
]

/** Publishes through every door. Returns how many have accepted it, and how many messages a subscriber of every kind has got. */
async function tryDoors(token: string, topic: string): Promise<{ accepted: number; heard: number }> {
  const listener = await node.connect(ownerKey)
  await listener.sendAll([
    ['SUBSCRIBE', topic],
    ['SSUBSCRIBE', topic],
    ['PSUBSCRIBE', '*'],
  ])
  let accepted = 0
  for (const publish of DOORS) accepted += Number(await publish(token, topic))
  await owner.line('PUBLISH end end')
  const heard = await eventually('the last message has arrived', () => {
    const at = listener.others.findIndex((one) => (one as Reply[]).at(-1) === 'end')
    return at === -1 ? undefined : at
  })
  return { accepted, heard }
}

const EVERYWHERE = { accepted: DOORS.length, heard: 2 * DOORS.length - 1 }

test.each(['+switch-master', '+sentinel', '-sdown', '+failover-end', '__sentinel__:hello', '__redis__:invalidate'])(
  'Redis clients hear nothing that is published on %s',
  async (topic) => {
    for (const token of [ownerKey, await signed({ permissions: ['publish'], topics: ['>'] })])
      expect(await tryDoors(token, topic)).toEqual({ accepted: DOORS.length, heard: 0 })
    expect(await owner.send('PUBLISH', topic, 'x')).toBe(0)
  },
)

test('a transaction does not hear its own message on a channel of the server', async () => {
  const lines = ['HELLO 3', 'MULTI', 'SUBSCRIBE +switch-master', 'PUBLISH +switch-master x', 'EXEC', 'PING']
  await owner.sendAll(lines.map((line) => line.split(' ')))

  expect(owner.pushes).toEqual([])
})

test.each(['+15551234', '-x', '+switch-master.eu', '__keys'])('%s is an ordinary channel', async (topic) => {
  expect(await tryDoors(await signed({ permissions: ['publish'], topics: ['>'] }), topic)).toEqual(EVERYWHERE)
})

test.each(['__keyevent@0__:expired', '__keyspace@1__:session:1'])(
  'only a key without restrictions can publish on %s',
  async (topic) => {
    for (const token of [
      await signed({ permissions: ['publish'], topics: ['>'] }),
      await restricted({ permissions: ['publish'] }),
    ])
      expect(await tryDoors(token, topic)).toEqual({ accepted: 0, heard: 0 })
    expect(await tryDoors(ownerKey, topic)).toEqual(EVERYWHERE)
  },
)

test('a token can only reach the connections of the same token', async () => {
  const backendKey = await restricted({ permissions: ['read', 'write', 'manage'] })
  for (const key of [ownerKey, backendKey]) {
    const tokenOf = (prefix: string) => signed({ permissions: ['read'], key_prefixes: [prefix] }, key)
    const token = await tokenOf('u1:')
    const client = await node.connect(token)
    const reached = []
    for (const other of [key, await tokenOf('u2:'), token]) {
      const id = (await (await node.connect(other)).line('CLIENT ID')) as number
      const lines = [`TRACKING ON REDIRECT ${id} BCAST`, `UNBLOCK ${id}`, `KILL ID ${id}`, `LIST ID ${id}`]
      const replies = await client.sendAll(lines.map((line) => ['CLIENT', ...line.split(' ')]))
      reached.push(replies.map((one) => one !== '' && !(one instanceof Error)))
    }

    expect(reached).toEqual([false, false, true].map((isSame) => [isSame, false, false, false]))
  }
})

test('a restricted key does not see who has sent a slow command, or its key', async () => {
  const { tenantId } = await node.http.services.authenticator.authenticate(ownerKey)
  const slow = { address: '127.0.0.1', clientName: 'backend' }
  node.http.services.traffic.slow.add(slowCommand(tenantId, { ...slow, key: 'b', db: 0, space: 'value' }))
  const manager = await node.connect(await restricted({ permissions: ['read', 'manage'], key_prefixes: ['a'] }))

  expect(await owner.line('SLOWLOG GET')).toEqual([[0, 0, 100_000, ['GET', 'b'], '127.0.0.1', 'backend']])
  expect(await manager.line('SLOWLOG GET')).toEqual([[0, 0, 100_000, ['GET'], '', '']])
})

test.each([
  ['SUBSCRIBE', 'NUMSUB'],
  ['SSUBSCRIBE', 'SHARDNUMSUB'],
])('a token does not learn who has sent %s for a key that it may not read', async (subscribe, count) => {
  const [hidden, own] = ['__keyspace@0__:secret', '__keyspace@0__:u1:a']
  await owner.send(subscribe, hidden, own)
  const client = await node.connect(
    await signed({ permissions: ['read', 'subscribe'], key_prefixes: ['u1:'], topics: ['>'] }),
  )

  expect(await client.send('PUBSUB', count, hidden, own)).toEqual([hidden, 0, own, 1])
})

test('a key that may run a script cannot read its text', async () => {
  const hash = (await owner.line('SCRIPT LOAD return(1)')) as string
  const key = await restricted({ permissions: ['read', 'write'] })

  expect(await redis(key, ['EVALSHA', hash, 0])).toBe(true)
  expect(await redis(key, ['SCRIPT', 'SHOW', hash])).toBe(false)
})

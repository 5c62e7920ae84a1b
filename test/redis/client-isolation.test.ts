// What a restricted or deleted key cannot do, and what one client cannot do to others.
import { SignJWT } from 'jose'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

let node: RedisNode
let ownerKey: string
let owner: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
  ownerKey = await node.http.createKey()
  owner = await node.connect(ownerKey)
})
afterAll(() => node.stop())

async function createKey(fields: object): Promise<string> {
  const body = { name: 'test', ...fields }
  const answer = await node.http.call('public', '/db/api/v1/keys/create', { token: ownerKey, body })
  return (answer.json() as { readonly key: string }).key
}

test('a key that cannot read learns nothing about a value by replacing it', async () => {
  await owner.line('SET secret 1234')
  const writer = await node.connect(await createKey({ permissions: ['write'] }))
  const denied = new Error('NOPERM This API key does not have the permission "read"')
  expect(await writer.line('SET secret x GET')).toEqual(denied)
  expect(await writer.line('SET secret x IFEQ 1234')).toEqual(denied)
  await writer.line('MULTI')
  await writer.line('SET secret x GET')
  expect(await writer.line('EXEC')).toEqual(denied)
  expect(await owner.line('GET secret')).toBe('1234')
  expect(await writer.line('SET secret x XX')).toBe('OK')
})

test('each key of a command counts toward the rate limit', async () => {
  const { rateTokens } = node.http.services.admission
  const limitKey = rateTokens.limitKey.bind(rateTokens)
  const counts: number[] = []
  rateTokens.limitKey = (caller, rateClass, count) => {
    counts.push(count)
    return limitKey(caller, rateClass, count)
  }
  await owner.line('MSET a 1 b 2 c 3')
  await owner.line('DEL a b c d')
  rateTokens.limitKey = limitKey
  expect(counts).toEqual([3, 4])
})

test('connections that wait for the same rate limit do not all ask for each token', async () => {
  const key = await createKey({ permissions: ['read'], requests_per_second: 400 })
  const clients = await Promise.all(Array.from({ length: 400 }, () => node.connect(key)))
  const { rateTokens } = node.http.services.admission
  const limitKey = rateTokens.limitKey.bind(rateTokens)
  let askedCount = 0
  rateTokens.limitKey = (...args) => {
    askedCount += 1
    return limitKey(...args)
  }
  const replies = await Promise.all(clients.map((one) => one.line('GET a').then(() => one.line('GET b'))))
  rateTokens.limitKey = limitKey
  expect(new Set(replies)).toEqual(new Set([null]))
  expect(askedCount).toBeLessThan(50 * clients.length)
})

test('a command that waits for a rate limit fails when its key is deleted', async () => {
  const key = await createKey({ permissions: ['read'], requests_per_second: 1 })
  const client = await node.connect(key)
  const many = ['MGET', ...Array.from({ length: 100 }, (_, at) => `key:${at}`)]
  await client.send(...many)
  const late = client.sendAll([
    ['GET', 'secret'],
    ['GET', 'secret'],
  ])
  await node.http.call('public', '/db/api/v1/keys/delete', { token: ownerKey, body: { key } })
  const refused = new Error('NOAUTH The API key was deleted or has expired')
  expect(await late).toEqual([refused, refused])
  await client.ended()
})

test('if a read fails after others were answered, each command still has one reply', async () => {
  await owner.send('SET', 'large', Buffer.alloc(900_000, 'x'))
  const { transactions } = node.http.services
  const read = transactions.read.bind(transactions)
  let count = 0
  transactions.read = async (...args) => {
    count += 1
    if (count > 1) throw new Error('no leader')
    return read(...args)
  }
  const gets = Array.from({ length: 4 }, () => ['GET', 'large'])
  const replies = await owner.sendAll([...gets, ['ECHO', 'end']])
  transactions.read = read
  expect(replies.map((reply) => (typeof reply === 'string' ? reply.length : 'error'))).toEqual([
    900_000,
    900_000,
    'error',
    'error',
    3,
  ])
  expect(owner.others).toEqual([])
})

test('a client whose patterns take too long to compare is disconnected, and others are not delayed', async () => {
  const client = await node.connect(ownerKey)
  const patterns = Array.from({ length: 100 }, (_, at) => `*${'a'.repeat(500)}[${at}]`)
  await client.send('PSUBSCRIBE', ...patterns)
  expect(await owner.send('PUBLISH', 'a'.repeat(1_000), 'hello')).toEqual(expect.any(Number))
  await client.ended()
})

test('commands in the body of an HTTP request are ignored', async () => {
  const client = await node.connect(null)
  client.socket.write(`POST / HTTP/1.1\r\nHost: example.org\r\n\r\nAUTH ${ownerKey}\r\nSET posted 1\r\n`)
  await client.ended()
  expect(await owner.line('GET posted')).toBeNull()
})

test('the name of a client cannot contain a line break', async () => {
  const invalid = new Error('ERR Client names cannot contain spaces, newlines or special characters.')
  expect(await owner.send('CLIENT', 'SETNAME', 'a\nid=1')).toEqual(invalid)
  expect(await owner.send('HELLO', '2', 'SETNAME', 'a b')).toEqual(invalid)
  expect(await owner.send('CLIENT', 'SETNAME', 'worker-1')).toBe('OK')
})

test('says why a token with a valid signature was refused', async () => {
  const token = await new SignJWT({ key_prefix: 'a' })
    .setProtectedHeader({ alg: 'HS256', kid: ownerKey.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(new TextEncoder().encode(ownerKey))
  const client = await node.connect(null)
  expect(await client.send('AUTH', token)).toMatchObject({
    message: expect.stringMatching(/^WRONGPASS .* The claim "key_prefix" looks like a restriction/) as string,
  })
})

test('another key does not give access to the events of an existing subscription', async () => {
  const client = await node.connect(await createKey({ permissions: ['subscribe'], topics: ['public.*'] }))
  await client.line('HELLO 3')
  client.socket.write('SUBSCRIBE public.a\r\n')
  const other = await node.http.createKey()
  expect(await client.send('AUTH', other)).toEqual(
    new Error('ERR unsubscribe before you log in with another key or other permissions'),
  )
  client.socket.write('PSUBSCRIBE *\r\n')
  await client.line('PING')
  await owner.line('PUBLISH private.a 1')
  await owner.line('PUBLISH public.a 2')
  await eventually('the message has arrived', () => client.pushes.length >= 4 || undefined)
  expect(client.pushes.slice(2)).toEqual([
    ['message', 'public.a', '2'],
    ['pmessage', '*', 'public.a', '2'],
  ])
})

test('one tenant cannot have all connections', async () => {
  const small = await RedisNode.start({ config: 'limits: { connectionsMax: 20 }' })
  const key = await small.http.createKey()
  for (let count = 0; count < 18; count += 1) await small.connect(key)
  const refusal = await (await small.connect(null)).send('AUTH', key)
  const reply = await (await small.connect()).line('PING')
  await small.stop()
  expect([(refusal as Error).message, reply]).toEqual([expect.stringContaining('max number of clients'), 'PONG'])
})

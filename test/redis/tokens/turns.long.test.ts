// The commands that a connection serves itself run in the main thread, so each is short or takes turns. These tests count work, not time.
import { BRIEF_KEYS_MAX } from '../../../src/contract/limits.ts'
import { COMMANDS } from '../../../src/redis/commands/table.ts'
import { ReplyWriter } from '../../../src/redis/protocol/reply-writer.ts'
import { encoded } from '../../support/connections/redis-client.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const SERVED = [...COMMANDS.values()]
  .flatMap((one) => [one, ...(one.children?.values() ?? [])])
  .filter(({ serve }) => serve !== undefined)
const NAME_COUNT = 2 * BRIEF_KEYS_MAX
/** Of the strings in replies. All descriptions of COMMAND DOCS have fewer. */
const STRINGS_PER_TURN_MAX = 8_000
const TOO_MANY = /^ERR the command (has too many arguments|is too large)/

const times = <Item>(count: number, itemAt: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => itemAt(at))

let node: RedisNode
let token: string
let client: RedisClient
/** How many strings the node has written in each turn. */
let turns: number[]
let onTurn: (() => Promise<unknown> | undefined) | undefined
const { bytes } = Object.getOwnPropertyDescriptors(ReplyWriter.prototype)
beforeAll(async () => {
  node = await RedisNode.start()
  node.http.replicator.channel.schedule = (callback) => {
    turns.push(0)
    void Promise.resolve(onTurn?.()).then(() => setImmediate(callback))
  }
  ReplyWriter.prototype.bytes = function (value) {
    turns[turns.length - 1]! += 1
    bytes.value!.call(this, value)
  }
})
afterAll(() => {
  Object.defineProperty(ReplyWriter.prototype, 'bytes', bytes)
  return node.stop()
})
beforeEach(async () => {
  ;[turns, onTurn] = [[0], undefined]
  token = await node.http.createKey()
  client = await node.connect(token)
})
afterEach(() => client.close())

/** Returns all that the node sends in reply, without parsing it. */
async function exchange(...commands: readonly (readonly string[])[]): Promise<string> {
  const chunks: Buffer[] = []
  client.socket.removeAllListeners('data').on('data', (chunk: Buffer) => chunks.push(chunk))
  turns = [0]
  client.socket.write(Buffer.concat([...commands, ['PING', 'last']].map(encoded)))
  const end = (): string => String(Buffer.concat(chunks.slice(-2)).subarray(-6))
  await eventually('all is answered', () => end() === 'last\r\n' || undefined)
  return String(Buffer.concat(chunks))
}

describe.each(SERVED.map((one) => [one.fullName, one] as const))('%s', (fullName, { arity, children }) => {
  const words = fullName.split('|')

  test('refuses many or large arguments, or takes turns', async () => {
    for (const names of [times(NAME_COUNT, String), times(BRIEF_KEYS_MAX / 2, (at) => String(at).padEnd(1_000, 'x'))]) {
      const reply = await exchange([...words, ...names])
      const isRefused = TOO_MANY.test(reply.slice(1)) || arity > 0 || children !== null

      expect(isRefused ? reply[0] : turns.length > 4).toBe(isRefused ? '-' : true)
      expect(Math.max(...turns)).toBeLessThan(STRINGS_PER_TURN_MAX)
    }
  })
})

test.each(['INFO', 'DOCS'])('COMMAND %s describes a command once, however often it is named', async (name) => {
  const one = await exchange(['COMMAND', name, 'client'])
  const many = await exchange(['COMMAND', name, ...times(1_000, () => 'client')])

  expect(many.length).toBeGreaterThan(900 * one.length)
  expect(Math.max(...turns)).toBeLessThan(STRINGS_PER_TURN_MAX)
})

test.each([
  ['pipeline', [], []],
  ['transaction', [['MULTI']], [['EXEC']]],
])('the commands of a %s take turns by the size of their replies', async (_, before, after) => {
  await exchange(...before, ...times(40, () => ['COMMAND', 'DOCS']), ...after)

  expect(Math.max(...turns)).toBeLessThan(2 * STRINGS_PER_TURN_MAX)
})

test('the limit also holds in a transaction and over HTTP', async () => {
  const args = ['COMMAND', 'DOCS', ...times(NAME_COUNT, () => 'client')]
  const replies = await client.sendAll([['MULTI'], args, ['EXEC']])
  const answer = await node.http.call('public', '/', { token, body: args })

  expect(replies.at(-1)).toMatchObject([{ message: expect.stringMatching(TOO_MANY) as string }])
  expect(answer.json()).toMatchObject({ error: expect.stringMatching(TOO_MANY) as string })
})

test('one command subscribes to 100,000 channels, and no message comes between its replies', async () => {
  const publisher = await node.connect(token)
  const { hub } = node.http.services.events
  const { tenantId } = await node.http.services.authenticator.authenticate(token)
  onTurn = () => {
    if (hub.countFor(tenantId, '0', { left: 1 }) === 0) return undefined
    onTurn = undefined
    return publisher.line('PUBLISH 0 early')
  }
  const replies = await exchange(['SUBSCRIBE', ...times(100_000, String)])

  expect(replies).toContain('99999\r\n:100000\r\n*3\r\n$7\r\nmessage\r\n$1\r\n0\r\n$5\r\nearly\r\n')
  expect(Math.max(...turns)).toBeLessThan(STRINGS_PER_TURN_MAX)
  expect(await publisher.line('PUBLISH 99999 late')).toBe(1)
  expect(await exchange(['SUBSCRIBE', 'more'])).toMatch(/^-ERR /m)
})

test('commands without arguments take turns if there are many channels', async () => {
  await exchange(['HELLO', '3'], ['SUBSCRIBE', ...times(20_000, String)])
  for (const line of ['PUBSUB CHANNELS', 'PUBSUB NUMPAT', 'UNSUBSCRIBE']) {
    await exchange(line.split(' '))

    expect(turns.length).toBeGreaterThan(8)
    expect(Math.max(...turns)).toBeLessThan(STRINGS_PER_TURN_MAX)
  }
})

test('a client that leaves while it subscribes leaves nothing behind', async () => {
  const { events, memory } = node.http.services
  const { tenantId } = await node.http.services.authenticator.authenticate(token)
  const [connection] = node.http.connectionDeps.tenants.connectionsOf(tenantId)
  onTurn = () => {
    if (connection!.subscriptions.count === 0) return undefined
    connection!.destroy()
    return client.ended()
  }
  await client.send('SUBSCRIBE', ...times(NAME_COUNT, String))
  await eventually('its memory is free', () => memory.requests.bytesOf(2 * tenantId) === 0 || undefined)

  expect([connection!.memory.sizeBytes, connection!.subscriptions.count]).toEqual([0, 0])
  expect(events.hub.countFor(tenantId, '0', { left: 1 })).toBe(0)
})

// Replays what Sentinel clients send when they verify the role of a node.
import type { RedisClient } from '../support/connections/redis-client.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const OTHERS = [7001, 7002].map((port) => ({ id: `other${port}`, host: '127.0.0.1', port }))
const MASTER = ['master', 0, []]
const REPLICA = ['slave', '127.0.0.1', 7001, 'connected', 0]

let node: RedisNode
let key: string
beforeAll(async () => {
  node = await RedisNode.start()
  // Otherwise, it would notice that the other nodes do not exist.
  node.http.connectionDeps.sentinel.stop()
  key = await node.http.createKey()
})
afterAll(() => node.stop())
beforeEach(() => become('replica'))

function become(role: 'master' | 'replica'): void {
  const { nodeId, sentinel } = node.http.connectionDeps
  const own = { id: nodeId, host: '127.0.0.1', port: node.port }
  sentinel.nodes = [own, ...OTHERS]
  sentinel.master = role === 'master' ? own : OTHERS[0]
}

async function connect(login: readonly string[]): Promise<RedisClient> {
  const client = await node.connect(null)
  const replies = await client.sendAll(login.map((line) => line.replace('KEY', key).split(' ')))
  expect(replies.filter((one) => one instanceof Error)).toEqual([])
  return client
}
const named = (name: string, version: string): string[] => [
  `CLIENT SETINFO LIB-NAME ${name}`,
  `CLIENT SETINFO LIB-VER ${version}`,
]
const redisRs = (user: string): string[] => [`AUTH ${user} KEY`, ...named('redis-rs', '1.8.6')]
const rueidis = (user: string): string[] => [
  `HELLO 3 AUTH ${user} KEY`,
  'CLIENT TRACKING ON OPTIN',
  ...named('rueidis', '1.0.80'),
]
const fieldOf = (words: readonly string[], name: string): string | undefined => words[words.indexOf(name) + 1]

test('redis-rs finds a sentinel and its master on the same node', async () => {
  become('master')
  const sentinel = await connect(redisRs('insi-sentinel'))

  expect(await sentinel.line('ROLE')).toEqual(['sentinel', ['insi', 'mymaster', 'insi-cluster']])
  const masters = (await sentinel.line('SENTINEL MASTERS')) as string[][]
  expect(masters.map((one) => fieldOf(one, 'port'))).toEqual(Array(3).fill(String(node.port)))
  expect(await (await connect(['AUTH KEY', ...named('redis-rs', '1.8.6')])).line('ROLE')).toEqual(MASTER)
})

test.each([
  ['redis-rs', redisRs],
  ['rueidis', rueidis],
])('%s is told the role that the sentinels list, and a replica serves it like a master', async (library, login) => {
  const client = await connect(login('insi-replicas'))
  const other = await node.connect(key)

  expect(await client.line('ROLE')).toEqual(REPLICA)
  expect(await client.line(`SET city ${library}`)).toBe('OK')
  expect(await other.line('GET city')).toBe(library)
  become('master')
  expect(await client.line('ROLE')).toEqual(MASTER)
})

test.each([
  [['AUTH KEY']],
  [redisRs('sentinel')],
  [rueidis('default')],
  [['AUTH insi-sentinel KEY', 'RESET', 'AUTH KEY']],
  [['AUTH insi-replicas KEY', 'HELLO 2 AUTH default KEY']],
])('every node is a master after %j', async (login) => {
  expect(await (await connect(login)).line('ROLE')).toEqual(MASTER)
})

test.each([
  ['1 and 2', ['AUTH KEY']],
  ['2 with client_info', ['AUTH KEY', ...named('predis', '2.4.1')]],
  ['3', ['HELLO 2 AUTH default KEY SETNAME predis', ...named('predis', '3.0.0')]],
])('Predis %s finds no replica, and therefore reads from the master', async (_, login) => {
  const sentinel = await connect(login)
  const replicas = (await sentinel.line('SENTINEL slaves insi-cluster')) as string[][]

  expect(replicas.filter((one) => !/s_down|o_down|disconnected/.test(one[9]!))).toEqual([])
  expect(await sentinel.line('SENTINEL get-master-addr-by-name insi-cluster')).toEqual(['127.0.0.1', '7001'])
  expect(await (await connect(login)).line('ROLE')).toEqual(MASTER)
})

test('other clients without a name still find the replicas', async () => {
  const replicas = (await (await connect(['AUTH KEY'])).line('SENTINEL slaves insi-cluster')) as string[][]
  const ports = [String(node.port), '7002']

  expect(replicas.filter((one) => fieldOf(one, 'flags') === 'slave').map((one) => fieldOf(one, 'port'))).toEqual(ports)
  // This is how Credis reads the list.
  expect(replicas.filter((one) => !/s_down|disconnected/.test(one[9]!)).map((one) => one[5])).toEqual(ports)
})

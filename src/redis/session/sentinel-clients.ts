// What a Sentinel client is told: the nodes that it can reach, its master, and the messages about changes.
import { formatAddress, isLoopbackHost } from '../../base/address.ts'
import type { RoleChange, SentinelNode } from '../cluster/sentinel-roles.ts'
import type { RedisConnection } from './connection.ts'
import { writeMessage } from './subscriptions.ts'

/** Any name works, but some clients look for theirs in a list, or in messages on a connection that has not asked for it. */
export const MASTER_NAMES = ['insi', 'mymaster']

const SWITCH = '+switch-master'

/** After a failure, these libraries ask the same node as before, and wait if it is frozen. So their master must be another node. */
const NEEDS_PARTNER = /^(ioredis|iovalkey|node-redis|go-redis|Lettuce)/
/** These ask again if they cannot connect to their master, and the application gets no error. */
const ASKS_AGAIN = /^(ioredis|iovalkey|node-redis)/
/** It closes its connection for any message about a switch, so it must not get one when only the node that it asks is frozen. */
const isIoredis = ({ library }: RedisConnection): boolean => /^io(redis|valkey)/.test(library.name)
const isLettuce = ({ library }: RedisConnection): boolean => library.name.startsWith('Lettuce')

/** The name that each connection has last asked for. */
export const askedNames = new WeakMap<RedisConnection, string>()

const ownNodeFor = ({ deps: { config, nodeId }, localAddress }: RedisConnection): SentinelNode => ({
  id: nodeId,
  host: config.nodes[nodeId]?.clientDomain ?? localAddress.host,
  port: localAddress.port,
})

/** False for this node, and if the address of the other one cannot be meant for this client. */
function isOtherFor(connection: RedisConnection, node: SentinelNode): boolean {
  const own = ownNodeFor(connection)
  // All nodes can have the address of a load balancer.
  if (node.id === own.id || formatAddress(node) === formatAddress(own)) return false
  // A forwarded port ends on localhost, and a port that Docker has mapped does not.
  const { host } = connection.localAddress
  return isLoopbackHost(node.host) ? isLoopbackHost(host) : host !== '127.0.0.1' && host !== '::1'
}

/** The first one is this node. */
export const nodesFor = (connection: RedisConnection): SentinelNode[] => [
  ownNodeFor(connection),
  ...connection.deps.sentinel.nodes.filter((one) => isOtherFor(connection, one)),
]

async function choiceFor(connection: RedisConnection, asksAgain: boolean): Promise<SentinelNode> {
  const { sentinel } = connection.deps
  const node = NEEDS_PARTNER.test(connection.library.name) ? sentinel.partner : sentinel.master
  const isReachable =
    node && isOtherFor(connection, node) && (await sentinel.canReach(connection.address, node, asksAgain))
  const master = isReachable ? node : ownNodeFor(connection)
  connection.deps.stalls.onSentTo(connection, master.id)
  return master
}

/** For a client that asks. */
export async function masterFor(connection: RedisConnection): Promise<SentinelNode> {
  const node = await choiceFor(connection, ASKS_AGAIN.test(connection.library.name))
  if (isIoredis(connection)) connection.deps.sentinel.onNamedAsPartner(node.id)
  return node
}

/** A client can be on any node, so it is told about each one that is gone. */
export async function announce(connection: RedisConnection, { added, formerPartners, gone }: RoleChange) {
  if (![SWITCH, '+sdown', '+slave', '+sentinel'].some((one) => headsFor(connection, one).length > 0)) return
  const master = await choiceFor(connection, false)
  const isKnown = (node: SentinelNode): boolean => isOtherFor(connection, node)
  for (const node of isIoredis(connection) ? formerPartners : gone.filter(isKnown))
    send(connection, SWITCH, (name) => `${name} ${wordsOf(node)} ${wordsOf(master)}`)
  for (const node of gone.filter(isKnown)) send(connection, '+sdown', about('slave', node, master))
  for (const node of added.filter(isKnown)) {
    send(connection, '+slave', about('slave', node, master))
    send(connection, '+sentinel', about('sentinel', node, master))
  }
}

/** Lettuce has connected to all nodes when it subscribes. A message makes it ask again, and then it can be sent to the partner. */
export function onSubscribed(connection: RedisConnection): void {
  const { partner } = connection.deps.sentinel
  if (partner !== undefined && isLettuce(connection) && isOtherFor(connection, partner))
    send(connection, '+slave', about('slave', partner, ownNodeFor(connection)))
}

const wordsOf = ({ host, port }: SentinelNode): string => `${host} ${port}`

const about = (role: string, node: SentinelNode, master: SentinelNode) => (name: string) =>
  `${role} ${formatAddress(node)} ${wordsOf(node)} @ ${name} ${wordsOf(master)}`

/** An application that subscribes to `*` does not expect these messages, but Lettuce can listen that way. */
function headsFor(connection: RedisConnection, channel: string): (readonly string[])[] {
  const takesAll = channel === SWITCH && isLettuce(connection)
  return connection.subscriptions.headsOf(channel).filter(([, name = '']) => takesAll || /^[-+[]/.test(name))
}

function send(connection: RedisConnection, channel: string, textFor: (name: string) => string): void {
  const asked = askedNames.get(connection)
  connection.sendMessage((out) => {
    for (const head of headsFor(connection, channel))
      for (const name of asked === undefined ? MASTER_NAMES : [asked])
        writeMessage(out, head, Buffer.from(textFor(name)))
    return false
  })
}

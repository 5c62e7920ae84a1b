// What a Sentinel client is told: the nodes, its master, the role of this node, and the messages about changes.
import { formatAddress, isLoopbackHost } from '../../base/address.ts'
import type { RoleChange, SentinelNode } from '../nodes/sentinel-roles.ts'
import type { RedisConnection } from './connection.ts'
import { writeMessage } from './subscriptions.ts'

/**
 * A client that asks for this name can reach all nodes. Nothing else shows that: behind a tunnel or a firewall, it asks the same
 * questions, and can get stuck on any other address that it learns. So for all other names, a node only names itself.
 */
const CLUSTER_NAME = 'insi-cluster'
/** Some clients look for their name in a list, or in messages on a connection that has not asked for it. */
export const MASTER_NAMES = ['insi', 'mymaster', CLUSTER_NAME]

/**
 * Some libraries check with ROLE that a node is a sentinel, a master or a replica, on connections that look alike. The user name is the
 * only sign that they can give. For all other users, every node is a master.
 */
const SENTINEL_USER = 'insi-sentinel'
const REPLICAS_USER = 'insi-replicas'

const SWITCH = '+switch-master'

export const IOREDIS = /^io(redis|valkey)/
/** After a failure, these libraries ask the same node as before, and wait if it is frozen. So their master must be another node. */
const NEEDS_PARTNER = /^(ioredis|iovalkey|node-redis|go-redis|Lettuce)/
/** It closes its connection for any message about a switch, so it must not get one when only the node that it asks is frozen. */
const isIoredis = ({ library }: RedisConnection): boolean => IOREDIS.test(library.name)
const isLettuce = ({ library }: RedisConnection): boolean => library.name.startsWith('Lettuce')

/** The name that each connection has last asked for. */
const askedNames = new WeakMap<RedisConnection, string>()

/** Only has the two names above. */
const users = new WeakMap<RedisConnection, string>()

const ownNodeFor = ({ client: { localAddress }, deps: { config, nodeId } }: RedisConnection): SentinelNode => ({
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
  const { host } = connection.client.localAddress
  return isLoopbackHost(node.host) ? isLoopbackHost(host) : host !== '127.0.0.1' && host !== '::1'
}

export interface Roles {
  readonly name: string
  readonly master: SentinelNode
  /** The first one is this node. */
  readonly nodes: readonly SentinelNode[]
}

export function rolesFor(connection: RedisConnection, name: string): Roles {
  const { sentinel } = connection.deps
  const own = ownNodeFor(connection)
  const others = name === CLUSTER_NAME ? sentinel.nodes.filter((one) => isOtherFor(connection, one)) : []
  const wanted = NEEDS_PARTNER.test(connection.library.name) ? sentinel.partner : sentinel.master
  const master = others.find(({ id }) => id === wanted?.id) ?? own
  connection.deps.stalls.onSentTo(connection, master.id)
  return { name, master, nodes: [own, ...others] }
}

export function onLoggedIn(connection: RedisConnection, user: Buffer | undefined): void {
  const known = [SENTINEL_USER, REPLICAS_USER].find((one) => user?.length === one.length && String(user) === one)
  if (known === undefined) users.delete(connection)
  else users.set(connection, known)
}

export const isToSentinel = (connection: RedisConnection): boolean => users.get(connection) === SENTINEL_USER

/** Undefined unless this node is a replica to the client. It serves the client in the same way in either case. */
export function masterOfReplica(connection: RedisConnection): SentinelNode | undefined {
  if (users.get(connection) !== REPLICAS_USER) return undefined
  const { master } = rolesFor(connection, CLUSTER_NAME)
  return master.id === connection.deps.nodeId ? undefined : master
}

/** Remembers what decides which messages the client gets. */
export function onAsked(connection: RedisConnection, { master, name }: Roles): void {
  askedNames.set(connection, name)
  if (name === CLUSTER_NAME && isIoredis(connection)) connection.deps.sentinel.onNamedAsPartner(master.id)
}

/** A client can be on any node, so it is told about each one that is gone. */
export function announce(connection: RedisConnection, change: RoleChange): void {
  if (![SWITCH, '+sdown', '+slave', '+sentinel'].some((one) => headsFor(connection, one).length > 0)) return
  const isKnown = (node: SentinelNode): boolean => isOtherFor(connection, node)
  const [gone, added] = [change.gone.filter(isKnown), change.added.filter(isKnown)]
  const asked = askedNames.get(connection)
  for (const name of asked === undefined ? MASTER_NAMES : [asked]) {
    const master = wordsOf(rolesFor(connection, name).master)
    for (const node of isIoredis(connection) ? change.formerPartners : gone)
      send(connection, SWITCH, `${name} ${wordsOf(node)} ${master}`)
    if (name !== CLUSTER_NAME) continue
    const about = (node: SentinelNode): string => `${formatAddress(node)} ${wordsOf(node)} @ ${name} ${master}`
    for (const node of gone) send(connection, '+sdown', `slave ${about(node)}`)
    for (const node of added)
      for (const role of ['slave', 'sentinel']) send(connection, `+${role}`, `${role} ${about(node)}`)
  }
}

const wordsOf = ({ host, port }: SentinelNode): string => `${host} ${port}`

/** An application that subscribes to `*` does not expect these messages, but Lettuce can listen that way. */
function headsFor(connection: RedisConnection, channel: string): (readonly string[])[] {
  const takesAll = channel === SWITCH && isLettuce(connection)
  return connection.subscriptions.headsOf(channel).filter(([, name = '']) => takesAll || /^[-+[]/.test(name))
}

function send(connection: RedisConnection, channel: string, text: string): void {
  connection.sendMessage((out) => {
    for (const head of headsFor(connection, channel)) writeMessage(out, head, Buffer.from(text))
    return false
  })
}

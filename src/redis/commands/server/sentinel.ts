// What Sentinel clients ask. Every node is a sentinel, and either the master or a replica.
import { formatAddress } from '../../../base/address.ts'
import { insiError } from '../../../contract/errors.ts'
import type { SentinelNode } from '../../nodes/sentinel-roles.ts'
import type { ReplyWriter } from '../../protocol/reply-writer.ts'
import type { RedisConnection } from '../../session/connection.ts'
import { MASTER_NAMES, isToSentinel, masterOfReplica, onAsked, rolesFor } from '../../session/sentinel-clients.ts'
import type { Roles } from '../../session/sentinel-clients.ts'
import { family, served } from '../command.ts'
import type { Command } from '../command.ts'

const NAME_BYTES_MAX = 256

const asking = (arity: number, reply: (out: ReplyWriter, roles: Roles, connection: RedisConnection) => void): Command =>
  served(arity, (connection, [, , asked]) => {
    const { health } = connection.deps.services
    if (health.sendsClientsAway) throw insiError('OVERLOADED', 'This node is not ready')
    const name = asked?.toString('utf8', 0, NAME_BYTES_MAX) ?? ''
    const roles = rolesFor(connection, name)
    if (name !== '') onAsked(connection, roles)
    reply(connection.out, roles, connection)
  })

/**
 * Predis reads from replicas by default, and fails if their ROLE says master. So it must find none. Before version 3, it does not send
 * its name. But it takes the fifth field for the flags, whatever that is called. Other clients look for `flags`, or ignore `o_down`.
 */
const HIDDEN_FROM_PREDIS = { 'flags-for-predis': 'o_down' }

const listingReplicas = (forUnnamed: Readonly<Record<string, string>>): Command =>
  asking(3, (out, { master, nodes }, { library }) => {
    const replicas = library.name.startsWith('predis') ? [] : nodes.filter(({ id }) => id !== master.id)
    const flags = { ...(library.name === '' && forUnnamed), flags: 'slave' }
    const link = { 'master-link-status': 'ok', 'master-host': master.host, 'master-port': master.port }
    out.array(replicas.length)
    for (const node of replicas) describe(out, node, { ...flags, ...link, 'slave-priority': 100 })
  })

export const SENTINEL: Command = {
  ...family({
    'GET-MASTER-ADDR-BY-NAME': asking(3, (out, { master }) => out.list([master.host, String(master.port)])),
    MASTER: asking(3, describeMaster),
    MASTERS: asking(2, (out, _, connection) => {
      out.array(MASTER_NAMES.length)
      for (const name of MASTER_NAMES) describeMaster(out, rolesFor(connection, name))
    }),
    REPLICAS: listingReplicas({}),
    SLAVES: listingReplicas(HIDDEN_FROM_PREDIS),
    SENTINELS: asking(3, (out, { nodes: [, ...others] }) => {
      out.array(others.length)
      for (const node of others) describe(out, node, { flags: 'sentinel' })
    }),
  }),
  flags: ['not-over-http'],
}

export const ROLE = served(1, (connection) => {
  const { out } = connection
  const master = masterOfReplica(connection)
  if (isToSentinel(connection)) {
    out.array(2)
    out.bytes('sentinel')
    out.list(MASTER_NAMES)
  } else if (master === undefined) {
    out.array(3)
    out.bytes('master')
    out.integer(0)
    out.array(0)
  } else {
    out.array(5)
    out.bytes('slave')
    out.bytes(master.host)
    out.integer(master.port)
    out.bytes('connected')
    out.integer(0)
  }
})

function describeMaster(out: ReplyWriter, { master, name, nodes }: Roles): void {
  const otherCount = nodes.length - 1
  describe(out, master, { name, flags: 'master', 'num-slaves': otherCount, 'num-other-sentinels': otherCount })
}

function describe(out: ReplyWriter, node: SentinelNode, more: Readonly<Record<string, number | string>>): void {
  const facts = Object.entries({ name: formatAddress(node), ip: node.host, port: node.port, runid: node.id, ...more })
  out.map(facts.length)
  for (const text of facts.flat()) out.bytes(String(text))
}

// The clients of a tenant on this node, as the API lists them: Redis connections, and streams over HTTP.
import { formatAddress } from '../../base/address.ts'
import type { ConnectedClient } from '../../contract/insight-routes.ts'
import { shortText } from '../../services/monitoring/shortened-names.ts'
import type { StreamClient } from '../../services/monitoring/stream-clients.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { ConnectionDeps, RedisConnection } from './connection.ts'

type Row = Omit<ConnectedClient, 'node'>

/** Those that were active last. */
export function clientRowsOf({ clock, services, tenants }: ConnectionDeps, tenantId: TenantId, limit: number) {
  const nowMs = clock.monotonicMs()
  const secondsSince = (ms: number): number => Math.floor((nowMs - ms) / 1_000)
  // A request with Redis commands also has a session for a moment.
  const connections = [...tenants.connectionsOf(tenantId)].filter(
    (one) => one.client.canSendMore || one.subscriptions.count > 0 || one.monitor !== null,
  )
  const streams = services.traffic.streams.of(tenantId)
  const latest = connections.sort((one, other) => other.activeMs - one.activeMs).slice(0, limit)
  const clients = [
    ...latest.map((one) => rowOfConnection(one, secondsSince)),
    ...streams.slice(-limit).map(([one, id]) => rowOfStream(one, id, secondsSince(one.startedMs))),
  ]
  return { clients, count: connections.length + streams.length }
}

function rowOfConnection(connection: RedisConnection, secondsSince: (ms: number) => number): Row {
  const { client, lastCommand, library } = connection
  return {
    id: connection.id,
    protocol: client.protocol,
    address: client.protocol === 'http' ? connection.address : formatAddress(client.remoteAddress),
    name: shortText(connection.name),
    account: connection.owner?.account?.name,
    library: shortText(`${library.name} ${library.version}`.trim()),
    db: connection.database.number,
    ageSeconds: secondsSince(connection.startedMs),
    idleSeconds: secondsSince(connection.activeMs),
    lastCommand: lastCommand.toUpperCase().replace('|', ' '),
    state: stateOf(connection),
  }
}

function stateOf({ blocked, monitor, subscriptions, transaction }: RedisConnection): Row['state'] {
  if (blocked !== null) return 'blocked'
  if (monitor !== null) return 'monitoring'
  if (subscriptions.count > 0) return 'subscribed'
  return transaction.isOpen ? 'transaction' : 'ready'
}

const rowOfStream = (
  { account, address, isSocket, route, userAgent }: StreamClient,
  id: number,
  ageSeconds: number,
): Row => ({
  id,
  protocol: isSocket ? 'websocket' : 'http',
  address,
  name: '',
  account,
  library: userAgent,
  db: null,
  ageSeconds,
  idleSeconds: ageSeconds,
  lastCommand: route,
  state: route === 'event.subscribe' ? 'subscribed' : 'watching',
})

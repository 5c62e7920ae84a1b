// The listener for peer connections. Connections from strangers are rejected, counted, and logged at a limited rate.
import { once } from 'node:events'
import type { AddressInfo, Socket } from 'node:net'
import { createServer } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import { messageOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Refusals, RefusalReason } from './counters.ts'
import { OTHER_SECRET } from './credentials.ts'
import type { PeerTls } from './credentials.ts'

interface PeerListenerOptions {
  readonly listen: { readonly host: string; readonly port: number }
  readonly connectionsMax: number
  readonly tls: PeerTls
  readonly handshakeMs: number
  readonly refusals: Refusals
  readonly log: Log
  /** Called for every trusted socket. */
  readonly onSocket: (socket: TLSSocket) => void
}

/** OpenSSL error codes for data that is not TLS. */
const PLAINTEXT_CODES: ReadonlySet<string> = new Set([
  'ERR_SSL_WRONG_VERSION_NUMBER',
  'ERR_SSL_HTTP_REQUEST',
  'ERR_SSL_HTTPS_PROXY_REQUEST',
  'ERR_SSL_PACKET_LENGTH_TOO_LONG',
  'ERR_SSL_UNEXPECTED_MESSAGE',
  'ERR_SSL_BAD_RECORD_TYPE',
  'ERR_SSL_RECORD_LAYER_FAILURE',
])

/** The peer sent a certificate or no credentials instead of using the shared key, or its key does not match the ID. */
const CREDENTIALS_CODES = /CERT|BINDER|PSK|SELF_SIGNED|NO_SHARED_CIPHER|SIGNATURE_ALGORITHM/

export type PeerListener = Awaited<ReturnType<typeof listenForPeers>>

/** Rejects with the operating system error, such as EADDRINUSE. */
export async function listenForPeers(options: PeerListenerOptions) {
  const { log, refusals, tls } = options
  const server = createServer({ ...tls.serverOptions(), handshakeTimeout: options.handshakeMs })
  server.maxConnections = options.connectionsMax
  server.on('drop', (data) => refusals.add('too_many', { remote: data?.remoteAddress }))
  /** All sockets of the listener, with or without TLS. */
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
  server.on('secureConnection', options.onSocket)
  server.on('tlsClientError', (error: Error & { code?: string }, socket) => {
    const { code = '' } = error
    const remote = socket.remoteAddress
    if (tls.namedUnknownKey(socket)) refusals.add('credentials', { remote, detail: OTHER_SECRET })
    else refusals.add(reasonOf(code), { remote, detail: code })
    socket.destroy()
  })
  server.listen(options.listen)
  await once(server, 'listening')
  server.on('error', (error) => log.error({ error: messageOf(error) }, 'the peer listener failed'))
  return {
    port: (server.address() as AddressInfo).port,
    /** Stops listening immediately, waits for `connectionsEnded`, then closes all remaining sockets. */
    async close(connectionsEnded: Promise<void>): Promise<void> {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()))
      await connectionsEnded
      for (const socket of sockets) socket.destroy()
      await closed
    },
  }
}

function reasonOf(code: string): RefusalReason {
  if (CREDENTIALS_CODES.test(code)) return 'credentials'
  if (PLAINTEXT_CODES.has(code)) return 'plaintext'
  return code === 'ERR_TLS_HANDSHAKE_TIMEOUT' ? 'handshake_timeout' : 'tls'
}

// Redis connections to a simulated node, over sockets in memory.
import { CommandReports } from '../../../src/metrics/plain-reports.ts'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connectionDepsOf, createRedisService } from '../../../src/dispatch/redis-service.ts'
import type { Thresholds } from '../../../src/executor/batch-limits.ts'
import type { RedisDeps } from '../../../src/redis/nodes/deps.ts'
import { SocketClient } from '../../../src/redis/session/socket-client.ts'
import type { ConnectionDeps } from '../../../src/redis/session/connection.ts'
import type { OrderedStore } from '../../../src/storage/ordered-store.ts'
import { simEngine } from './sim-engine.ts'

/** The listener checks its connections regularly too. */
const CHECK_MS = 1_000

export type Words = readonly string[]

export interface SimRedis {
  /** Sends ASCII commands to a database on a new connection. Resolves with their replies in RESP2, or never if the node dies. */
  (token: string, database: number, commands: readonly Words[]): Promise<string>
  /** Opens a connection that stays. */
  readonly connect: (receive: (text: string) => void) => {
    socket: Duplex
    send(commands: readonly Words[]): void
    close(): void
  }
  readonly deps: ConnectionDeps
}

export const arrayOf = (words: Words): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`

export function simRedis(
  node: Omit<RedisDeps, 'metrics' | 'nodeId'> & { readonly thresholds: Thresholds },
  database?: () => OrderedStore,
  threadMsPerByte = 0,
): SimRedis {
  const { clock, config, random } = node
  const metrics = new CommandReports()
  const service = createRedisService(node, simEngine(clock, random, database, threadMsPerByte))
  const deps = connectionDepsOf({ ...node, metrics, nodeId: 'simulated' }, service)
  const connect: SimRedis['connect'] = (receive) => {
    let [isClosed, isReset] = [false, false]
    const socket = new Duplex({
      read: () => {},
      write: (chunk: Buffer, _encoding, done) => {
        // The kernel of a client that has closed its socket answers the next data with a reset.
        if (isReset) return done(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }))
        isReset = isClosed
        if (!isClosed) receive(chunk.toString())
        done()
      },
    })
    Object.assign(socket, { remoteAddress: '127.0.0.1', setNoDelay: () => {}, setTimeout: () => {} })
    const connection = new SocketClient(socket as Socket, deps)
    const check = clock.every(CHECK_MS, () => connection.check(config.limits.headersTimeoutMs))
    socket.on('finish', () => socket.destroy()).on('close', () => check.cancel())
    const close = (): void => {
      isClosed = true
      socket.push(null)
    }
    return { socket, send: (commands) => socket.push(commands.map(arrayOf).join('')), close }
  }
  const request = async (token: string, number: number, commands: readonly Words[]): Promise<string> => {
    let replies = ''
    const connection = connect((text) => (replies += text))
    connection.send([['AUTH', token], ['SELECT', `${number}`], ...commands, ['QUIT']])
    await new Promise((resolve) => connection.socket.on('close', resolve))
    // If AUTH has failed, its error is the reason for the others.
    if (replies.startsWith('-')) return replies.slice(0, replies.indexOf('\n') + 1)
    return replies.replace(/^(\+OK\r\n){2}|\+OK\r\n$/g, '')
  }
  return Object.assign(request, { connect, deps })
}

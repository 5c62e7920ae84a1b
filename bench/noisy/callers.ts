// Clients that need little processor time, because they share the machine with the nodes. Each call resolves with whether it has succeeded.
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { RedisClient } from '../../test/support/connections/redis-client.ts'

/** A node, and the API key of a tenant. */
export interface Door {
  readonly url: string
  readonly redisPort: number
  readonly token: string
}

export function httpRequest({ token }: Door, route: string, content: object, method = 'POST'): Buffer {
  const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
  const head = `${method} /db/api/v1/${route} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${token}\r\nContent-Length: ${body.length}\r\n\r\n`
  return Buffer.concat([Buffer.from(head), body])
}

/** Opens a connection whenever all are in use, and closes one whose reply is late. */
export function httpPool({ url }: Door, timeoutMs = 30_000, connectionsMax = 10_000) {
  const idle: Socket[] = []
  const { hostname: host, port } = new URL(url)
  let busyCount = 0
  return (request: Buffer): Promise<boolean> =>
    new Promise((resolve) => {
      if (busyCount >= connectionsMax) return resolve(false)
      busyCount += 1
      while (idle.at(-1)?.writable === false) idle.pop()
      const socket =
        idle.pop() ??
        connect({ host, port: Number(port), noDelay: true })
          .on('error', () => {})
          .unref()
      const timer = setTimeout(() => socket.destroy(), timeoutMs)
      let [head, leftBytes] = ['', 0]
      const end = (): void => {
        busyCount -= 1
        clearTimeout(timer)
        socket.off('data', onData).off('close', end)
        resolve(!socket.destroyed && head.startsWith('HTTP/1.1 200'))
      }
      const onData = (chunk: Buffer): void => {
        if (head === '') {
          head = chunk.toString('latin1', 0, chunk.indexOf('\r\n\r\n') + 4)
          leftBytes = head.length + Number(/Content-Length: (\d+)/.exec(head)?.[1] ?? 0)
        }
        if ((leftBytes -= chunk.length) > 0) return
        idle.push(socket)
        end()
      }
      socket.on('data', onData).on('close', end).write(request)
    })
}

export async function openRedis({ redisPort, token }: Door, database = 0): Promise<RedisClient> {
  const client = await RedisClient.open(redisPort)
  client.socket.setNoDelay()
  await client.sendAll([
    ['AUTH', token],
    ['SELECT', database],
  ])
  return client
}

/** Opens a connection whenever all are in use. */
export function redisPool(door: Door) {
  const idle: RedisClient[] = []
  return {
    send: async (...words: (number | string)[]): Promise<boolean> => {
      const client = idle.pop() ?? (await openRedis(door))
      const reply = await client.send(...words)
      if (!client.socket.destroyed) idle.push(client)
      return isOk(reply)
    },
    close: (): void => idle.forEach((client) => client.close()),
  }
}

export const isOk = (reply: unknown): boolean => ![reply].flat().some((one) => one instanceof Error)

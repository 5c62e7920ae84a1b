// An HTTP node that Redis clients can connect to as well.
import type { RedisService } from '../../../src/dispatch/redis-service.ts'
import { RedisServer } from '../../../src/redis/server.ts'
import { HttpNode } from './http-node.ts'
import type { HttpNodeOptions } from './http-node.ts'
import { RedisClient } from '../connections/redis-client.ts'

export class RedisNode {
  readonly http: HttpNode
  readonly server: RedisServer
  readonly service: RedisService
  readonly port: number
  readonly #clients: RedisClient[] = []

  private constructor(http: HttpNode, server: RedisServer, service: RedisService, port: number) {
    this.service = service
    this.http = http
    this.server = server
    this.port = port
  }

  static async start(options: HttpNodeOptions = {}): Promise<RedisNode> {
    const http = await HttpNode.start(options)
    const server = new RedisServer(http.connectionDeps, { host: '127.0.0.1', port: 0 }, options.tls ?? null)
    return new RedisNode(http, server, http.redis, await server.start())
  }

  /** Connects a client. Without `key`, it belongs to a new tenant. With null, it does not log in. */
  async connect(key?: string | null): Promise<RedisClient> {
    const client = await RedisClient.open(this.port, key === null ? undefined : (key ?? (await this.http.createKey())))
    this.#clients.push(client)
    return client
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close()
    await this.server.stop()
    await this.http.stop()
  }
}

// Sends requests with node:http over pooled connections, for our own programs. They start faster without fetch, can trust other certificates,
// and always know whether the server may have received a request.
import type * as Http from 'node:http'
import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import type * as Https from 'node:https'
import type { LookupFunction } from 'node:net'
import { addAbortSignal, pipeline } from 'node:stream'
import type { Readable } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { NameLookups } from '../../base/name-lookups.ts'
import { ANSWER_BYTES_MAX, CONNECT_TIMEOUT_MS_DEFAULT, SOCKETS_PER_ORIGIN_MAX } from '../options.ts'
import type { NodeTrust } from './node-trust.ts'
import { TransportFailure, describeFailure } from './transport.ts'
import type { Answer, Exchange, StreamBody, Transport } from './transport.ts'

/** After this much silence, the system sends a probe every second, and gives up after ten. */
const KEEP_ALIVE_MS = 5_000

interface NodeTransportOptions {
  readonly clock: Clock
  /** Whether to accept any TLS certificate. */
  readonly skipVerify?: boolean | undefined
  /** PEM certificates to trust instead of the system's. */
  readonly ca?: readonly string[] | undefined
  /** Verifies certificates in place of `ca`. Does not work with a proxy. */
  readonly trust?: Pick<NodeTrust, 'connect'> | undefined
  /** The environment whose HTTP_PROXY, HTTPS_PROXY and NO_PROXY to use. By default, there is no proxy. */
  readonly proxyEnv?: Readonly<Record<string, string | undefined>>
  /** The IP addresses of host names that need no lookup. Certificates must still have the name. */
  readonly addresses?: Readonly<Record<string, string | undefined>>
  /** Timeout for connecting, included in the request timeout. Default 3,000. */
  readonly connectTimeoutMs?: number | undefined
}

/** Has separate connection pools for HTTP, HTTPS and streams. */
export class NodeTransport implements Transport {
  readonly #options: NodeTransportOptions
  readonly #agents = new Map<string, Agent>()
  readonly #lookups: NameLookups
  #isClosed = false

  constructor(options: NodeTransportOptions) {
    this.#options = options
    this.#lookups = new NameLookups((...words) => this.#lookup(...words), options.clock)
  }

  exchange(exchange: Exchange): Promise<Answer> {
    if (this.#isClosed) return Promise.reject(new TransportFailure('closed', 'the client is closed'))
    if (exchange.signal?.aborted === true) return Promise.reject(exchange.signal.reason as Error)
    return send(this.#request(exchange), exchange, this.#options, this.#lookups)
  }

  close(): void {
    this.#isClosed = true
    for (const agent of this.#agents.values()) agent.destroy()
    this.#agents.clear()
  }

  #request(exchange: Exchange): ClientRequest {
    const isTls = exchange.url.protocol === 'https:'
    // Importing node:http as an ES module evaluates all of its lazy exports, including a WebSocket client. That would take longer than a
    // request to a nearby server, and slow down every insic command.
    const module: typeof Http | typeof Https = process.getBuiltinModule(isTls ? 'node:https' : 'node:http')
    // Streams keep their connections busy, so they have a separate pool.
    const name = exchange.url.protocol + (exchange.isStream === true ? 'streams' : '')
    let agent = this.#agents.get(name)
    if (agent === undefined) {
      agent = createAgent(module, {
        keepAlive: true,
        lookup: this.#lookups.lookup,
        proxyEnv: this.#options.proxyEnv,
        maxSockets: exchange.isStream === true ? Number.POSITIVE_INFINITY : SOCKETS_PER_ORIGIN_MAX,
        ...(isTls ? { rejectUnauthorized: this.#options.skipVerify !== true } : {}),
        // Also trust certificates that are not from a certificate authority, such as a node's own certificate.
        ...(isTls && this.#options.ca !== undefined ? { ca: [...this.#options.ca], allowPartialTrustChain: true } : {}),
      })
      const { skipVerify, trust } = this.#options
      if (isTls && skipVerify !== true && trust !== undefined)
        agent.createConnection = (options) => trust.connect(options as ConnectionOptions)
      this.#agents.set(name, agent)
    }
    const { headers, method, url } = exchange
    // Without this, Node.js would determine a server name even without TLS, which takes a tenth of an insic command's time.
    const options = { method, headers: { ...headers }, agent, ...(isTls ? {} : { servername: '' }) }
    return module.request(url, options)
  }

  /**
   * If a name no longer resolves, uses the address of a connection to it that is still open. Kubernetes deletes the names of pods while
   * they are stopping.
   */
  #lookup(...[host, options, done]: Parameters<LookupFunction>): void {
    const answer = (address: string): void => {
      const family = address.includes(':') ? 6 : 4
      done(null, options.all === true ? [{ address, family }] : address, family)
    }
    const known = this.#options.addresses?.[host]
    if (known !== undefined) return answer(known)
    process.getBuiltinModule('node:dns').lookup(host, options, (error, ...found) => {
      const pools = error ? [...this.#agents.values()].flatMap((agent) => [agent.sockets, agent.freeSockets]) : []
      const address = pools
        .flatMap((pool) => Object.entries(pool).flatMap(([name, all]) => (name.startsWith(`${host}:`) && all) || []))
        .find((socket) => !socket.destroyed && socket.remoteAddress !== undefined)?.remoteAddress
      if (address === undefined) return done(error, ...found)
      answer(address)
    })
  }
}

function createAgent(module: typeof Http | typeof Https, options: Https.AgentOptions): Agent {
  try {
    return new module.Agent(options)
  } catch (error) {
    if (options.proxyEnv === undefined) throw error
  }
  // The error of Node.js repeats the address with its password.
  throw new Error('HTTP_PROXY and HTTPS_PROXY must look like http://HOST:PORT or http://USER:PASSWORD@HOST:PORT')
}

/** Sends a request. The promise settles exactly once, and then its timers and listeners are removed. */
function send(
  request: ClientRequest,
  { body, extendsTimeout = false, isStream = false, signal, timeoutMs, url }: Exchange,
  { clock, connectTimeoutMs = CONNECT_TIMEOUT_MS_DEFAULT }: NodeTransportOptions,
  lookups: NameLookups,
): Promise<Answer> {
  const { promise, reject, resolve } = Promise.withResolvers<Answer>()
  let isConnected = false
  let isSettled = false
  const settle = (act: () => void): void => {
    if (isSettled) return
    isSettled = true
    timer.cancel()
    connectTimer.cancel()
    signal?.removeEventListener('abort', onAbort)
    act()
  }
  const fail = (error: Error): void => {
    settle(() => {
      reject(error)
      request.destroy()
    })
  }
  const onAbort = (): void => fail(signal?.reason as Error)
  const onTimeout = (): void =>
    fail(new TransportFailure(isConnected ? 'timeout' : 'refused', `no answer within ${timeoutMs} ms`))
  let timer = clock.after(timeoutMs, onTimeout)
  const onSent = (): void => {
    if (!extendsTimeout || isSettled) return
    timer.cancel()
    timer = clock.after(timeoutMs, onTimeout)
  }
  const connectTimer = clock.after(connectTimeoutMs, () => {
    if (isConnected || request.socket === null) return
    const missing = lookups.isAwaited(url.hostname) ? `DNS answer for ${url.hostname}` : 'connection'
    fail(new TransportFailure('refused', `no ${missing} within ${connectTimeoutMs} ms`))
  })
  signal?.addEventListener('abort', onAbort, { once: true })
  request.once('socket', (socket) => {
    // Streams and downloads then end soon after their machine has died. The agent does the same for idle connections.
    if (isStream) socket.setKeepAlive(true, KEEP_ALIVE_MS)
    // NodeTrust destroys a socket that it rejects, before anything is sent.
    if (!socket.connecting) isConnected = true
    else socket.once(url.protocol === 'https:' ? 'secureConnect' : 'connect', () => (isConnected = !socket.destroyed))
  })
  request.once('response', (response) => {
    const { statusCode: status = 0, headers } = response
    const succeed = (rest: Pick<Answer, 'text' | 'body'>): void => settle(() => resolve({ status, headers, ...rest }))
    if (!isStream || status < 200 || status >= 300) collect(response, (text) => succeed({ text }), fail)
    else {
      if (signal !== undefined) addAbortSignal(signal, response)
      succeed({ text: '', body: chunksOf(response, signal) })
    }
  })
  request.on('error', (error) => {
    fail(new TransportFailure(isConnected ? 'lost' : 'refused', describeFailure(error), error))
  })
  if (typeof body !== 'object') request.end(body)
  else {
    if (body.size !== null) request.setHeader('content-length', body.size)
    // The request reports its own errors.
    pipeline(bodyOf(body, fail, onSent), request, (error) => {
      if (error && !request.destroyed) fail(error)
    })
  }
  return promise
}

/** Reads the body. If that fails or the size is wrong, aborts the request, because the server would misinterpret it. */
async function* bodyOf(body: StreamBody, fail: (error: Error) => void, onSent: () => void): AsyncGenerator<Uint8Array> {
  const { size } = body
  let sizeBytes = 0
  const check = (isDone: boolean): void => {
    if (size === null || (isDone ? sizeBytes === size : sizeBytes <= size)) return
    throw new Error(
      `The file changed while it was being sent: it has ${isDone ? 'only ' : 'more than '}${isDone ? sizeBytes : size} bytes`,
    )
  }
  try {
    for await (const chunk of body.stream()) {
      sizeBytes += chunk.length
      check(false)
      yield chunk
      onSent()
    }
    check(true)
  } catch (error) {
    fail(error as Error)
    throw error
  }
}

/** The body of a stream. Throws a TransportFailure, or the signal's abort reason. */
async function* chunksOf(response: IncomingMessage, signal?: AbortSignal): AsyncGenerator<Uint8Array, void> {
  try {
    yield* decoded(response) as AsyncIterable<Buffer>
  } catch (error) {
    throw signal?.aborted === true
      ? signal.reason
      : new TransportFailure('lost', describeFailure(error as Error), error)
  }
}

/** Decompresses files that were stored with a `Content-Encoding`, like fetch. */
function decoded(response: IncomingMessage): Readable {
  const { createBrotliDecompress, createGunzip } = process.getBuiltinModule('node:zlib')
  const encoding = response.headers['content-encoding']
  const decoder = encoding === 'gzip' ? createGunzip() : encoding === 'br' ? createBrotliDecompress() : null
  return decoder === null ? response : pipeline(response, decoder, () => {})
}

/** Calls `done` with the body of a response, or `fail`. */
function collect(response: IncomingMessage, done: (text: string) => void, fail: (error: Error) => void): void {
  const chunks: Buffer[] = []
  let sizeBytes = 0
  response.on('data', (chunk: Buffer) => {
    sizeBytes += chunk.length
    if (sizeBytes > ANSWER_BYTES_MAX) {
      fail(new TransportFailure('too-large', `the answer is larger than ${ANSWER_BYTES_MAX} bytes`))
    } else chunks.push(chunk)
  })
  response.on('error', (error) => fail(new TransportFailure('lost', describeFailure(error), error)))
  response.once('close', () => fail(new TransportFailure('lost', 'the connection was lost mid-response')))
  response.once('end', () => done(chunks.length === 1 ? String(chunks[0]) : Buffer.concat(chunks).toString('utf8')))
}

// A real HTTP server that responds as a test tells it, in the format of the API, and records the requests.
import { createServer } from 'node:http'
import type { IncomingHttpHeaders, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { ERRORS } from '../../../src/contract/errors.ts'
import type { ErrorCode } from '../../../src/contract/errors.ts'
import { freePorts } from '../../support/connections/ports.ts'

export interface ReceivedRequest {
  readonly method: string
  readonly path: string
  readonly query: Readonly<Record<string, string>>
  readonly headers: IncomingHttpHeaders
  /** Parsed JSON. Undefined if there was no body. */
  readonly body: unknown
}

export interface ScriptedAnswer {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly text: string
}

/** `hang`: no response. `drop`: the connection is closed after the request has arrived. A function writes the response itself. */
export type Script = (
  request: ReceivedRequest,
) => ScriptedAnswer | 'hang' | 'drop' | ((response: ServerResponse) => void)

export class ScriptedServer {
  readonly requests: ReceivedRequest[] = []
  script: Script
  readonly server: Server
  readonly #sockets = new Set<Socket>()

  private constructor(script: Script) {
    this.script = script
    this.server = createServer((request, response) => {
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => chunks.push(chunk))
      request.on('end', () => {
        const url = new URL(request.url ?? '/', 'http://local')
        const text = Buffer.concat(chunks).toString('utf8')
        const received: ReceivedRequest = {
          method: request.method ?? '',
          path: url.pathname,
          query: Object.fromEntries(url.searchParams),
          headers: request.headers,
          body: text === '' ? undefined : (JSON.parse(text) as unknown),
        }
        this.requests.push(received)
        const answer = this.script(received)
        if (answer === 'drop') request.socket.destroy()
        else if (typeof answer === 'function') answer(response)
        else if (answer !== 'hang') response.writeHead(answer.status, answer.headers).end(answer.text)
      })
    })
    this.server.on('connection', (socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
  }

  /** Listens on a free port on the loopback interface. */
  static async start(script: Script = () => empty()): Promise<ScriptedServer> {
    const scripted = new ScriptedServer(script)
    await new Promise<void>((resolve) => scripted.server.listen(0, '127.0.0.1', resolve))
    return scripted
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  get url(): string {
    return `http://${this.address}`
  }

  get connectionCount(): number {
    return this.#sockets.size
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await new Promise((resolve) => this.server.close(resolve))
  }
}

/** The response to a write: 200 without a body. */
export function empty(status = 200): ScriptedAnswer {
  return { status, text: '' }
}

/** A JSON response with the same line end as in the API. */
export function json(body: unknown, status = 200): ScriptedAnswer {
  return { status, headers: { 'content-type': 'application/json' }, text: `${JSON.stringify(body)}\n` }
}

/** An error as returned by the API, with the status, message and hint from the catalog. */
export function apiError(
  code: ErrorCode,
  options: { readonly message?: string; readonly headers?: Readonly<Record<string, string>> } = {},
): ScriptedAnswer {
  const { status, meaning, hint } = ERRORS[code]
  const answer = json({ error_type: code, message: options.message ?? meaning, hint, request_id: 'req-1' }, status)
  return { ...answer, headers: { ...answer.headers, ...options.headers } }
}

/** Sends the responses one after another, and repeats the last one forever. */
export function inTurn(...answers: readonly ReturnType<Script>[]): Script {
  let at = 0
  return () => answers[Math.min(at++, answers.length - 1)] ?? empty()
}

/** A port that nothing listens on. Servers of other tests do not take it. */
export async function closedPort(): Promise<number> {
  const [port = 0] = await freePorts(1)
  return port
}

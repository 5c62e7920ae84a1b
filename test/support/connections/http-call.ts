// Sends an HTTP request and waits for the whole response.
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingHttpHeaders, IncomingMessage, RequestOptions } from 'node:http'
import { text as textOf } from 'node:stream/consumers'

export interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
  /** Parses the body as JSON. */
  json(): unknown
}

/** Rejects if there is no complete response. */
export async function sendRequest(options: RequestOptions, body?: string | Buffer): Promise<Answer> {
  const sent = request(options)
  const responded = once(sent, 'response')
  // The server may respond before it has read the whole request.
  sent.on('error', () => {})
  sent.on('timeout', () => sent.destroy(new Error(`no response from ${options.host}:${options.port} in time`)))
  sent.end(body)
  const [response] = (await responded) as [IncomingMessage]
  const text = await textOf(response)
  return { status: response.statusCode ?? 0, headers: response.headers, text, json: () => JSON.parse(text) as unknown }
}

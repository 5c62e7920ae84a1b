// Reads exports in tests.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { EXPORT } from '../../src/contract/export-route.ts'

export type Line = Readonly<Record<string, unknown>>

export async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return String(Buffer.concat(all))
}

/** The text of an export without its first and last line. Throws unless it is complete. */
export function entriesText(text: string): string {
  const lastAt = text.lastIndexOf('\n', text.length - 2) + 1
  const { sha256 } = JSON.parse(text.slice(lastAt)) as Line
  if (sha256 !== createHash('sha256').update(text.slice(0, lastAt)).digest('hex'))
    throw new Error(`the export ends with ${text.slice(lastAt, lastAt + 200)}`)
  return text.slice(text.indexOf('\n') + 1, lastAt)
}

export function parseExport(text: string): { header: Line; lines: Line[]; end: Line } {
  entriesText(text)
  const [header = {}, ...lines] = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Line)
  return { header, end: lines.pop() ?? {}, lines }
}

/** Begins an export, and reads nothing of it. Its moment has passed when this resolves with the status 200. */
export async function stalledExport(port: number, token: string, query = ''): Promise<IncomingMessage> {
  const headers = { Authorization: `Bearer ${token}` }
  const request = get({ host: '127.0.0.1', port, path: EXPORT.path + query, headers, agent: false })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  request.on('error', () => {})
  return response.on('error', () => {})
}

/** The last line of an export that fails. Throws unless its connection breaks. */
export async function failureOf(response: IncomingMessage): Promise<Line> {
  const chunks: Buffer[] = []
  await new Promise((resolve) => response.on('data', (chunk: Buffer) => chunks.push(chunk)).on('close', resolve))
  if (response.complete) throw new Error('the response is complete')
  return JSON.parse(String(Buffer.concat(chunks)).trimEnd().split('\n').at(-1) ?? '') as Line
}

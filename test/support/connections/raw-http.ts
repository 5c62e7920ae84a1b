// Sends raw bytes to an HTTP server, for requests that no HTTP client would send.
import net from 'node:net'
import { eventually } from '../eventually.ts'

/** Returns what the server sends until it closes the connection, or until the response contains `until`. */
export async function sendRaw(port: number, text: string | readonly string[], until?: string): Promise<string> {
  const socket = net.connect(port, '127.0.0.1')
  let received = ''
  socket.setEncoding('latin1')
  socket.on('data', (chunk: string) => {
    received += chunk
  })
  const closed = new Promise<void>((resolve) => {
    socket.on('close', () => resolve())
    socket.on('error', () => resolve())
  })
  for (const part of typeof text === 'string' ? [text] : text) socket.write(part, 'latin1')
  if (until === undefined) await closed
  else await eventually(`an answer with ${until}`, () => (received.includes(until) ? true : undefined))
  socket.destroy()
  return received
}

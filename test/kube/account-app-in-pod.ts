// An application that has only its pod's token. It writes over HTTP, over one Redis connection, and over a new one for each write.
// On port 8000, /report says how that goes, and /lost reads back every acknowledged write.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'

const HOST = process.env['INSI_HOST'] ?? ''
const PAUSE_MS = 100
const TIMEOUT_MS = 10_000

export interface AppReport {
  readonly acknowledged: Record<'http' | 'redis' | 'newRedis', number>
  /** By writer, how often its token was refused. */
  readonly refused: Record<string, number>
  /** Other failures. The write is then repeated. */
  failed: number
  /** How often the lasting Redis connection has ended. */
  disconnects: number
  /** When the token in the file expires, and the one that the lasting connection has signed in with. */
  expiresAtMs: number
  connectionExpiresAtMs: number
}

class Refused extends Error {}
class Closed extends Error {}

const report: AppReport = {
  acknowledged: { http: 0, redis: 0, newRedis: 0 },
  refused: {},
  failed: 0,
  disconnects: 0,
  expiresAtMs: 0,
  connectionExpiresAtMs: 0,
}

function token(): string {
  const text = readFileSync('/var/run/secrets/insi/token', 'utf8')
  const { exp } = JSON.parse(Buffer.from(text.split('.')[1] ?? '', 'base64url').toString()) as { exp: number }
  report.expiresAtMs = exp * 1_000
  return text
}

async function http(path: string, body: unknown): Promise<string> {
  const answer = await fetch(`http://${HOST}:8080${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: { authorization: `Bearer ${token()}`, 'content-type': 'application/json' },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  })
  const text = await answer.text()
  if (!answer.ok) throw answer.status === 401 ? new Refused(text) : new Error(text)
  return text
}

/** Signs in. From then on, it waits for replies without a timeout, so that a slow machine ends no connection. */
async function redis() {
  const socket = connect({ host: HOST, port: 6379, timeout: TIMEOUT_MS })
  const input = createInterface({ input: socket, crlfDelay: Infinity })
  socket.on('timeout', () => socket.destroy()).on('close', () => input.close())
  const lines = input[Symbol.asyncIterator]()
  input.on('error', () => undefined)
  socket.on('error', () => undefined)
  const send = async (...words: string[]): Promise<void> => {
    socket.write(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`)
    const reply = await lines.next().catch(() => undefined)
    if (reply?.done !== false) throw new Closed('the connection has ended')
    if (reply.value === '+OK') return
    throw /^-(WRONGPASS|NOAUTH)/.test(reply.value) ? new Refused(reply.value) : new Error(reply.value)
  }
  await send('AUTH', token()).catch((error: unknown) => {
    socket.destroy()
    throw error
  })
  socket.setTimeout(0)
  return { send, close: () => socket.destroy() }
}

async function keepWriting(writer: keyof AppReport['acknowledged'], set: (key: string) => Promise<unknown>) {
  for (;;) {
    try {
      await set(`${writer}-${report.acknowledged[writer]}`)
      report.acknowledged[writer] += 1
    } catch (error) {
      if (error instanceof Refused) report.refused[writer] = (report.refused[writer] ?? 0) + 1
      else report.failed += 1
      process.stdout.write(`${new Date().toISOString()} ${writer}: ${String(error)}\n`)
    }
    await pause(PAUSE_MS)
  }
}

async function lost(): Promise<string[]> {
  const missing: string[] = []
  for (const [writer, count] of Object.entries(report.acknowledged)) {
    for (let from = 0; from < count; from += 100) {
      const keys = Array.from({ length: Math.min(100, count - from) }, (_, at) => `${writer}-${from + at}`)
      const { result } = JSON.parse(await http('/', ['MGET', ...keys])) as { result: unknown[] }
      missing.push(...keys.filter((key, at) => result[at] !== key))
    }
  }
  return missing
}

let lasting: Awaited<ReturnType<typeof redis>> | undefined
void keepWriting('http', (key) => http('/db/api/v1/set', { key, value: key }))
void keepWriting('redis', async (key) => {
  if (lasting === undefined) {
    lasting = await redis()
    report.connectionExpiresAtMs = report.expiresAtMs
  }
  await lasting.send('SET', key, key).catch((error: unknown) => {
    if (error instanceof Closed) {
      lasting = undefined
      report.disconnects += 1
    }
    throw error
  })
})
void keepWriting('newRedis', async (key) => {
  const { close, send } = await redis()
  await send('SET', key, key).finally(close)
})

createServer((request, response) => {
  const answer = request.url === '/lost' ? lost().catch(String) : Promise.resolve(report)
  void answer.then((body) => response.end(JSON.stringify(body)))
}).listen(8000)

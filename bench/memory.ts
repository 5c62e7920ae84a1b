// `npm run bench -- --memory`: memory and speed of an empty node, with many values, and after a restart, and how long that restart takes.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { load, writeAllKeys, type LoadRequest } from './load.ts'
import { asTenant, startInsi, type Target } from './targets.ts'

const VALUES_PER_BATCH = 1_000
const BATCHES_AT_ONCE = 4
const RECORD_BYTES_MAX = 200
const CONNECTIONS = 64
const VALUE = 'v'.repeat(100)

/** Resident memory of the target's first process. */
export function residentMiB(target: Target): number {
  const status = readFileSync(`/proc/${target.pids[0]}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024
}

/** An HTTP client that sets values. */
export class WritingAgent {
  readonly #agent: Agent

  constructor(connectionCount: number) {
    this.#agent = new Agent({ keepAlive: true, maxSockets: connectionCount })
  }

  /** Resolves when the value is acknowledged. */
  set(target: Target, key: string, value: string): Promise<void> {
    const body = JSON.stringify({ key, value })
    return new Promise((resolve, reject) => {
      const headers = { authorization: target.token, 'content-length': Buffer.byteLength(body) }
      const sent = request(`${target.url}/db/api/v1/set`, { method: 'POST', agent: this.#agent, headers }, (answer) => {
        answer.resume()
        answer.on('end', () =>
          answer.statusCode === 200 ? resolve() : reject(new Error(`set answered ${answer.statusCode}`)),
        )
      })
      sent.on('error', reject)
      sent.end(body)
    })
  }

  destroy(): void {
    this.#agent.destroy()
  }
}

async function fill(target: Target, valueCount: number): Promise<void> {
  let next = 0
  const write = async (): Promise<void> => {
    while (next < valueCount) {
      const first = next
      next += VALUES_PER_BATCH
      const operations = Array.from({ length: VALUES_PER_BATCH }, (_, at) => ({
        op: 'set',
        key: `key${String(first + at).padStart(9, '0')}`,
        value: VALUE,
      }))
      const answer = await fetch(`${target.url}/db/api/v1/batch`, {
        method: 'POST',
        headers: { authorization: target.token },
        body: JSON.stringify({ operations }),
      })
      if (!answer.ok) throw new Error(`batch answered ${answer.status}`)
      await answer.arrayBuffer()
      if (first % 1_000_000 === 0) process.stderr.write(`${first} values, ${Math.round(residentMiB(target))} MiB\n`)
    }
  }
  await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, write))
}

/** Prints a table; see docs/reference/PERFORMANCE.md. */
export async function measureMemory(
  valueCount: number,
  requestsOf: (url: string, token: string) => Record<'set' | 'get', LoadRequest>,
  seconds: number,
): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'insi-bench-'))
  const rowOf = async (title: string, target: Target): Promise<string> => {
    const memory = residentMiB(target)
    const requests = requestsOf(target.url, target.token)
    await writeAllKeys(requests.set)
    const rates: number[] = []
    for (const request of [requests.set, requests.get]) {
      await load(request, CONNECTIONS, seconds)
      rates.push(Math.round((await load(request, CONNECTIONS, seconds)).requestsPerSecond))
    }
    return `| ${[title, memory.toFixed(0), ...rates].join(' | ')} |`
  }
  try {
    let target = await asTenant(await startInsi(1, folder, true), valueCount * RECORD_BYTES_MAX)
    console.log('| | resident MiB | sets/s | gets/s |\n|---|---|---|---|')
    console.log(await rowOf('empty', target))
    await fill(target, valueCount)
    console.log(await rowOf(`with ${valueCount} values`, target))
    await target.stop()
    const began = performance.now()
    target = { ...(await startInsi(1, folder, true)), token: target.token }
    const startSeconds = (performance.now() - began) / 1000
    console.log(await rowOf('after a restart', target))
    await target.stop()
    console.log(`\nTime from the start to the first write, with ${valueCount} values: ${startSeconds.toFixed(1)} s`)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

// `npm run bench -- --startup`: time from launching a node until it has stored its first value, and its memory, for each way to run it.
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { rootKeyOf } from '../src/contract/root-key.ts'
import { freePorts } from '../test/support/connections/ports.ts'

const ROOT = path.resolve(import.meta.dirname, '..')
const RUN_COUNT = 15
const TIMEOUT_MS = 30_000
const POLL_INTERVAL_MS = 2
const SECRET = 'benchmark'

const WAYS: Readonly<Record<string, readonly [program: string, ...words: string[]]>> = {
  'build/insid': [path.join(ROOT, 'build/insid')],
  'npm start, image': [process.execPath, path.join(ROOT, 'dist/bin/insid.js')],
  source: [process.execPath, path.join(ROOT, 'src/bin/insid.ts')],
}

interface Start {
  readonly durationMs: number
  readonly residentMiB: number
  /** Excludes file-backed pages, which processes share and the system can drop. */
  readonly privateMiB: number
}

/** Starts a node with an empty data directory, and stops it after its first write. */
async function measureStart([program, ...words]: readonly [string, ...string[]]): Promise<Start> {
  const folder = mkdtempSync(path.join(tmpdir(), 'insi-bench-'))
  const ports = await freePorts(3)
  const [publicBinding, privateBinding, raftBinding] = ports.map((port) => `127.0.0.1:${port}`)
  const file = path.join(folder, 'cluster.yaml')
  const nodes = { node0: { publicBinding, privateBinding, raftBinding } }
  writeFileSync(file, JSON.stringify({ instanceSecret: SECRET, nodes }))
  const began = performance.now()
  const child = spawn(program, [...words, '--host', '--config', file], { stdio: 'ignore' })
  const ended = new Promise((resolve) => child.once('exit', resolve))
  try {
    while (!(await storesValue(`http://${publicBinding}/db/api/v1/set`))) {
      if (performance.now() - began > TIMEOUT_MS) throw new Error(`${program} did not start within ${TIMEOUT_MS} ms`)
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS))
    }
    const durationMs = performance.now() - began
    const status = readFileSync(`/proc/${child.pid}/status`, 'utf8')
    const mib = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)?.[1]) / 1024
    return { durationMs, residentMiB: mib('VmRSS'), privateMiB: mib('RssAnon') }
  } finally {
    child.kill()
    await ended
    rmSync(folder, { recursive: true, force: true })
  }
}

async function storesValue(url: string): Promise<boolean> {
  const headers = { authorization: `Bearer ${rootKeyOf(SECRET)}` }
  const response = await fetch(url, { method: 'POST', headers, body: '{"key":"a","value":"b"}' }).catch(() => undefined)
  await response?.arrayBuffer()
  return response?.ok === true
}

/** Prints a table; see docs/reference/PERFORMANCE.md. */
export async function measureStartup(): Promise<void> {
  console.log('| | ms (median) | fastest | slowest | resident MiB | private MiB |\n|---|---|---|---|---|---|')
  for (const [name, command] of Object.entries(WAYS)) {
    if (!existsSync(command.at(-1) ?? '')) {
      console.log(`${name} is missing. Run: npm run build && npm run build:binary`)
      continue
    }
    const starts: Start[] = []
    while (starts.length < RUN_COUNT) starts.push(await measureStart(command))
    starts.sort((left, right) => left.durationMs - right.durationMs)
    const median = starts[RUN_COUNT >> 1]
    const times = [median, starts[0], starts.at(-1)].map((start) => start?.durationMs.toFixed(0))
    console.log(`| ${[name, ...times, median?.residentMiB.toFixed(0), median?.privateMiB.toFixed(0)].join(' | ')} |`)
  }
}

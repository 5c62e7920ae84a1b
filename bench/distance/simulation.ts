// Simulates the distance between servers and the syncs of a cloud disk, and measures what the simulation really does.
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, ftruncateSync, mkdtempSync, openSync, writeSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import path from 'node:path'
import type { Surroundings } from '../targets.ts'

/** A sync takes `fixedMs` longer, plus a random time whose average is `varyingMs`. */
const [UNEVEN, SLOW] = [
  { fixedMs: 1, varyingMs: 2 },
  { fixedMs: 2, varyingMs: 20 },
]
/** The first server, which Insi makes its leader, has the first disk, and the others have the last. */
const DISKS = {
  'even disks': [{ fixedMs: 1.5, varyingMs: 0 }],
  'uneven disks': [UNEVEN],
  'slow disks': [SLOW],
  'different disks': [UNEVEN, SLOW],
} as const
export type Disks = keyof typeof DISKS

const PROBE_COUNT = 40

/** Prints the times of fdatasync, which etcd and Valkey use, and of writes with O_DSYNC, which Insi uses. */
const SYNC_PROBE = `
const { O_CREAT, O_DSYNC, O_WRONLY } = fs.constants
console.log(JSON.stringify([0, O_DSYNC].map((flag) => {
  const file = fs.openSync(process.argv[1], O_CREAT | O_WRONLY | flag)
  return Array.from({ length: ${PROBE_COUNT} }, () => {
    const startMs = performance.now()
    fs.writeSync(file, 'probe', 0)
    if (flag === 0) fs.fdatasyncSync(file)
    return performance.now() - startMs
  })
})))`

/** These two match servers.h. */
export const SERVERS_MAX = 9
const FIELDS = ['fixedMs', 'varyingMs', 'stallMs', 'roundTripMs', 'pid'] as const

/** `stallMs` delays only the next sync. `roundTripMs` is added to all links of the server. */
export type Delays = Partial<Record<Exclude<(typeof FIELDS)[number], 'pid'>, number>>

export interface Simulation extends Surroundings {
  /** Changes the delays of the server with this position, also while it runs. */
  delay(at: number, delays: Delays): void
  stop(): void
}

/** Builds its programs in `folder`. With `hasSlowLinks`, it supports `Delays.roundTripMs`, but only one cluster. */
export function simulate(roundTripMs: number, disks: Disks, folder: string, hasSlowLinks = false): Simulation {
  const build = (name: string): string => {
    const program = path.join(folder, name)
    if (!existsSync(program))
      execFileSync('cc', ['-O2', '-pthread', '-o', program, path.join(import.meta.dirname, `${name}.c`), '-lm'])
    return program
  }
  const [delayProxy, slowSync] = [build('delay-proxy'), build('slow-sync')]
  const proxies: ChildProcess[] = []
  const servers = path.join(mkdtempSync(path.join(folder, 'simulation-')), 'servers')
  const file = openSync(servers, 'w')
  const offsetOf = (at: number, field = 0): number => (at * FIELDS.length + field) * Int32Array.BYTES_PER_ELEMENT
  ftruncateSync(file, offsetOf(SERVERS_MAX))
  const delay = (at: number, delays: Delays): void => {
    for (const [field, name] of FIELDS.entries())
      if (name !== 'pid' && delays[name] !== undefined)
        writeSync(file, Int32Array.of(1_000 * delays[name]), 0, null, offsetOf(at, field))
  }
  const [first, last = first] = DISKS[disks]
  for (let at = 0; at < SERVERS_MAX; at += 1) delay(at, at === 0 ? first : last)
  return {
    delay,
    launcher: (at) => [slowSync, servers, String(at)],
    async routeTo(port, at) {
      const words = [(1_000 * roundTripMs) / 2, port, ...(hasSlowLinks && at !== undefined ? [servers, at] : [])].map(
        String,
      )
      const proxy = spawn(delayProxy, words, { stdio: ['ignore', 'pipe', 'inherit'] })
      proxies.push(proxy)
      const printed = (await proxy.stdout.toArray()).join('')
      if (printed === '') throw new Error('The proxy did not start')
      return Number(printed)
    },
    stop() {
      for (const proxy of proxies) proxy.kill()
      closeSync(file)
    },
  }
}

export async function roundTripTimesMs(surroundings: Surroundings): Promise<number[]> {
  const echo = createServer({ noDelay: true }, (socket) => socket.pipe(socket)).listen(0, '127.0.0.1')
  await once(echo, 'listening')
  const port = await surroundings.routeTo((echo.address() as AddressInfo).port)
  const client = connect({ host: '127.0.0.1', port, noDelay: true })
  const timesMs: number[] = []
  while (timesMs.length < PROBE_COUNT) {
    const startMs = performance.now()
    client.write('?')
    await once(client, 'data')
    timesMs.push(performance.now() - startMs)
  }
  client.end()
  echo.close()
  return timesMs
}

export function syncTimesMs(surroundings: Surroundings, folder: string): [fdatasync: number[], dsync: number[]] {
  const [program, ...words] = [
    ...surroundings.launcher(0),
    process.execPath,
    '-e',
    SYNC_PROBE,
    path.join(folder, 'probe'),
  ]
  return JSON.parse(String(execFileSync(program, words))) as [number[], number[]]
}

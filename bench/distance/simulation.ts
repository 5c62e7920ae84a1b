// Simulates the distance between servers and the syncs of a cloud disk, and measures what the simulation really does.
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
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

export interface Simulation extends Surroundings {
  stop(): void
}

/** Builds its programs in `folder`. */
export function simulate(roundTripMs: number, disks: Disks, folder: string): Simulation {
  const build = (name: string): string => {
    const program = path.join(folder, name)
    execFileSync('cc', ['-O2', '-pthread', '-o', program, path.join(import.meta.dirname, `${name}.c`), '-lm'])
    return program
  }
  const [delayProxy, slowSync] = [build('delay-proxy'), build('slow-sync')]
  const proxies: ChildProcess[] = []
  return {
    launcher(at) {
      const [first, last = first] = DISKS[disks]
      const { fixedMs, varyingMs } = at === 0 ? first : last
      return [slowSync, String(1_000 * fixedMs), String(1_000 * varyingMs)]
    },
    async routeTo(port) {
      const words = [(1_000 * roundTripMs) / 2, port].map(String)
      const proxy = spawn(delayProxy, words, { stdio: ['ignore', 'pipe', 'inherit'] })
      proxies.push(proxy)
      const printed = (await proxy.stdout.toArray()).join('')
      if (printed === '') throw new Error('The proxy did not start')
      return Number(printed)
    },
    stop() {
      for (const proxy of proxies) proxy.kill()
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

// Finds free ports for tests. Each jest worker has its own range, so that two tests do not take the same port.
import { freePorts as freePortsIn } from '../../../src/stress/temporary-cluster.ts'

const FIRST_PORT = 13_000
const PORTS_OF_A_WORKER = 1_000
const WORKERS_MAX = 16

/** `.ci/run` sets this for one of two suites that run at the same time. */
const offset = Number(process.env['CI_WORKER_OFFSET'] ?? 0)
const worker = (offset + Number(process.env['JEST_WORKER_ID'] ?? 1)) % WORKERS_MAX
let next = Math.floor(Math.random() * PORTS_OF_A_WORKER)

/** Returns `count` free ports on 127.0.0.1. */
export async function freePorts(count: number): Promise<number[]> {
  const first = FIRST_PORT + worker * PORTS_OF_A_WORKER
  const ports = await freePortsIn(count, { first, count: PORTS_OF_A_WORKER, offset: next })
  next = (ports.at(-1) ?? first) - first + 1
  return ports
}

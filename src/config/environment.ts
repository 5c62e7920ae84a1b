// Access to the process environment. No other module reads it.
import type { Environment } from './overrides.ts'

/** A snapshot of the environment variables. */
export function processEnvironment(): Environment {
  return { ...process.env }
}

/** Kubernetes sets this variable in every container. */
export const isInKubernetes = (): boolean => process.env['KUBERNETES_SERVICE_HOST'] !== undefined

/** Whether output to `stream` can be colored: it is a terminal, NO_COLOR is not set and TERM is not "dumb". */
export function mayColor(environment: Environment, stream: { readonly isTTY?: boolean }): boolean {
  const { NO_COLOR: noColor, TERM: terminal } = environment
  return stream.isTTY === true && (noColor === undefined || noColor === '') && terminal !== 'dumb'
}

/** Number of threads in libuv's pool. UV_THREADPOOL_SIZE overrides it. */
const THREAD_POOL_SIZE = 16

/**
 * Call this before anything uses the pool. Every operation on a hung disk blocks a thread. With the default of four, the node would
 * soon be unable to resolve host names or to read from other disks.
 */
export function enlargeThreadPool(): void {
  process.env['UV_THREADPOOL_SIZE'] ??= String(THREAD_POOL_SIZE)
}

// The deadlines of all tests. They only end what hangs, so they are long enough for a very busy machine.

/** Minutes for one wait, and for one test or hook. */
const DEADLINES = {
  quick: { wait: 1, test: 5 },
  /** Simulations, much data, real processes and containers. */
  slow: { wait: 5, test: 60 },
  /** Kubernetes, and programs that have to be installed first. */
  slowest: { wait: 10, test: 90 },
}
const MS_PER_MINUTE = 60_000

type Suite = keyof typeof DEADLINES

/** Returns options for Jest. The environment takes the choice to its workers, and to the scripts that tests start. */
export function useDeadlines(suite: Suite) {
  process.env['TEST_DEADLINES'] = suite
  // A test that has failed can leave a client behind, which would keep reconnecting forever.
  return { testTimeout: DEADLINES[suite].test * MS_PER_MINUTE, forceExit: suite !== 'quick' }
}

/** How long to wait for a condition, an answer or a program. */
export const waitDeadlineMs = (): number =>
  DEADLINES[(process.env['TEST_DEADLINES'] ?? 'slowest') as Suite].wait * MS_PER_MINUTE

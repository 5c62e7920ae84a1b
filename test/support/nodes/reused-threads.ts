// Passes the threads of a stopped node on to the next one, because starting a thread takes longer than most tests.
import { systemClock } from '../../../src/base/clock.ts'
import type { Engine } from '../../../src/executor/formats.ts'
import { Threads } from '../../../src/executor/threads.ts'

/** With the usual time limit, results would depend on the speed of the machine. */
const SCRIPT_MS_MAX = 60_000

const unused: Threads[] = []

export function reusedThreads(): Engine {
  const threads = unused.pop() ?? new Threads(systemClock, { msMax: SCRIPT_MS_MAX })
  let runningCount = 0
  let isClosed = false
  return {
    readsValues: false,
    run(...parts) {
      runningCount++
      return threads.run(...parts).finally(() => runningCount--)
    },
    close() {
      if (isClosed) return
      isClosed = true
      if (runningCount === 0) unused.push(threads)
      else threads.close()
    },
  }
}

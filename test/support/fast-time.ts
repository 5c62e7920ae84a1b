// Makes code that waits for real time finish sooner, without changing how many times it tries or which timeout ends first.
import { systemClock } from '../../src/base/clock.ts'
import { replaceMethod } from '../sim/replace-method.ts'

/** Time passes `factor` times as fast for the system clock while `run` runs. */
export async function hurried<T>(factor: number, run: () => Promise<T>): Promise<T> {
  const restores = [
    replaceMethod(systemClock, 'monotonicMs', (original) => () => original() * factor),
    replaceMethod(
      systemClock,
      'after',
      (original) => (delayMs, callback, options) => original(delayMs / factor, callback, options),
    ),
  ]
  try {
    return await run()
  } finally {
    for (const restore of restores) restore()
  }
}

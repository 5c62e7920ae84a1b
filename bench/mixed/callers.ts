// Callers that repeat an operation, and what they achieve.
import { Redis } from 'ioredis'
import type { ChainableCommander } from 'ioredis'
import { connect } from '../../src/client/index.ts'
import type { InsiClient } from '../../src/client/index.ts'
import type { Target } from '../targets.ts'

export const CALLERS = 64
const ROUND_MS = 1_500
export const textOf = (sizeBytes: number): string => 'v'.repeat(sizeBytes)

/** Measures one round, and resolves with the cost of one operation. */
export type Meter = () => Promise<number>

/** Each caller waits for its operation before it begins the next. The cost is 1 ÷ the operations of all callers in a millisecond. */
export const repeating =
  (callerCount: number, operation: (caller: number, turn: number) => Promise<unknown>): Meter =>
  async () => {
    const startMs = performance.now()
    let count = 0
    const call = async (caller: number): Promise<void> => {
      for (let turn = 0; performance.now() - startMs < ROUND_MS; turn += 1, count += 1) await operation(caller, turn)
    }
    await Promise.all(Array.from({ length: callerCount }, (_, caller) => call(caller)))
    return (performance.now() - startMs) / count
  }

/** Rejects if a reply is an error. */
export async function sent(commands: ChainableCommander): Promise<void> {
  for (const [error] of (await commands.exec()) ?? []) if (error !== null) throw error
}

/** Opens clients, and closes all of them when it is disposed. */
export class Clients implements Disposable {
  readonly #opened = new DisposableStack()

  ioredis({ redisPort = 0, token }: Target): Redis {
    return this.#opened.adopt(new Redis({ host: '127.0.0.1', port: redisPort, password: token }), (one) =>
      one.disconnect(),
    )
  }

  insi({ token, url }: Target): InsiClient {
    return this.#opened.adopt(connect(url, token), (one) => one.close())
  }

  [Symbol.dispose](): void {
    this.#opened.dispose()
  }
}

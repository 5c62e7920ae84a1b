// Runs the batches of the executor without a thread. It cannot block, so a batch starts again for each answer that it has not had yet.
import { delay } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { answerFormat } from '../../../src/redis/executor/formats.ts'
import type { Engine } from '../../../src/redis/executor/formats.ts'
import { runBatch } from '../../../src/redis/executor/run-batch.ts'
import { Lua } from '../../../src/redis/lua/lua.ts'

const STEP_MS_MAX = 5

let lua: Lua | undefined

export function simEngine(clock: Clock, random: Random): Engine {
  return {
    async run(batch, answer) {
      const answers: Buffer[] = []
      for (;;) {
        await delay(clock, random.int(STEP_MS_MAX))
        const known = answers.values()
        const open: Buffer[] = []
        const effects = runBatch((lua ??= new Lua()), batch, (question) => {
          return known.next().value ?? (open.push(question), answerFormat.encode({ type: 'end' }))
        })
        if (open[0] === undefined) return effects
        answers.push(await answer(open[0]))
      }
    },
    close: () => {},
  }
}

// How much memory a request body needs while it arrives.
import { Readable } from 'node:stream'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { RequestContext } from '../../../../src/http/context.ts'
import { readBody } from '../../../../src/http/middleware/body.ts'
import { ByteBudget } from '../../../../src/services/admission/memory/byte-budget.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const COUNT = 100_000

test('a body that arrives in tiny chunks needs little more memory than its content', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const usedBytes = (): number => {
    collectGarbage()
    return process.memoryUsage().heapUsed
  }
  let heldBytes = 0
  function* chunks(): Generator<Buffer> {
    const beforeBytes = usedBytes()
    for (let at = 0; at < COUNT; at += 1) yield Buffer.from([at])
    heldBytes = usedBytes() - beforeBytes
  }
  const req = Object.assign(Readable.from(chunks()), { method: 'POST', headers: {} })
  const state = { endpoint: { bodyBytesMax: COUNT, route: {} }, caller: null, trace: null, body: Buffer.alloc(0) }
  await readBody(new ByteBudget(2 * COUNT), new VirtualClock())(
    { req, res: {}, state } as unknown as RequestContext,
    async () => {},
  )
  expect(heldBytes).toBeLessThan(20 * COUNT)
  expect(state.body.equals(Buffer.from(Array.from({ length: COUNT }, (_, at) => at)))).toBe(true)
})

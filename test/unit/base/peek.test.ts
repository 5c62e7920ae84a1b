// Looking at the beginning of a stream must not keep it open.
import { peek } from '../../../src/base/peek.ts'

test('closes its source also if nothing was read after the look', async () => {
  let isClosed = false
  async function* source(): AsyncGenerator<number> {
    try {
      yield* [1, 2]
    } finally {
      isClosed = true
    }
  }
  const { all } = await peek(source(), () => true)
  await all.return(undefined)
  expect(isClosed).toBe(true)
})

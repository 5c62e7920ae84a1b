import { ApplyLoop } from '../../../src/replication/replica/apply.ts'
import type { ApplyDeps } from '../../../src/replication/replica/apply.ts'

test('a write to the store that fails after its reply stops the node, also if nothing follows', async () => {
  const failure = new Error('the disk has failed')
  const fatal = new Promise((onFatal) => {
    const state = { written: () => Promise.reject(failure) }
    new ApplyLoop({ state, onFatal } as unknown as ApplyDeps).tick(0)
  })
  expect(await fatal).toBe(failure)
})

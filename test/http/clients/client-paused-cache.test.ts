// Calls on values and locks go on while the cache answers nothing.
import { connect } from '../../../src/client/client.ts'
import { CacheGroup } from '../../../src/cache/cache-group.ts'
import { REQUESTS_MAX } from '../../../src/client/options.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())

test.each([
  ['small entries, which share requests', 1_000, 1],
  ['large entries, which need a connection each', 40, 20_000],
])('behind many writes of %s', async (_name, count, sizeBytes) => {
  const client = connect(`http://127.0.0.1:${node.port('public')}`, ROOT_KEY)
  const pause = Promise.withResolvers<void>()
  let waitingCount = 0
  const restore = replaceMethod(CacheGroup.prototype, 'propose', (original) => {
    return async function propose(this: CacheGroup, command) {
      waitingCount += 1
      await pause.promise
      return original.call(this, command)
    }
  })
  const writes = Array.from({ length: count }, (_, at) => client.cache.set(`k${at}`, 'x'.repeat(sizeBytes)))
  try {
    await eventually('the cache has received a write', () => waitingCount > 0 || undefined)
    await Promise.all([client.values.set('a', '1'), client.values.set('b', '2')])
    expect(await Promise.all([client.values.get('a'), client.values.get('b')])).toEqual(['1', '2'])
    await (await client.lock('job')).release()
    // Otherwise, calls on the cache have timed out and made room.
    expect(waitingCount).toBeLessThanOrEqual(REQUESTS_MAX)
  } finally {
    pause.resolve()
    restore()
    await Promise.all(writes).finally(() => client.close())
  }
})

// A script that the node has to stop has run all that time, and is the cause of the waits behind it.
import { hash } from 'node:crypto'
import { connect } from '../../../src/client/index.ts'
import { Threads } from '../../../src/executor/threads.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const ENDLESS = '-- Never end\nwhile true do end'
const LIMIT_MS = 200

let node: RedisNode
beforeAll(async () => {
  node = await RedisNode.start({ engineOf: (clock) => new Threads(clock, { msMax: LIMIT_MS }) })
})
afterAll(() => node.stop())

test.each([
  ['EVAL', [['EVAL', ENDLESS, 1, 'report']]],
  ['EXEC', [['MULTI'], ['SET', 'a', 1], ['EVAL', ENDLESS, 1, 'report'], ['EXEC']]],
])('%s has been running until the time limit', async (command, commands) => {
  const key = await node.http.createKey()
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  const replies = await (await node.connect(key)).sendAll(commands)
  const {
    groups: [first],
  } = await insi.activity.slow().finally(() => insi.close())

  expect((replies.at(-1) as Error).message).toContain('takes too long')
  expect(first).toMatchObject({ count: 1, example: { command, key: 'report', script: hash('sha1', ENDLESS) } })
  expect(first?.longestRunningMs).toBeGreaterThanOrEqual(LIMIT_MS)
})

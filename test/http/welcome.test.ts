// What a newcomer sees at the address of a node.
import { HttpNode } from '../support/nodes/http-node.ts'

let node: HttpNode
afterEach(() => node.stop())

test('the public port says what it is, without a key', async () => {
  node = await HttpNode.start()
  const { status, text } = await node.call('public', '/')
  expect([status, text]).toEqual([200, expect.stringMatching(/^This is Insi.*tenant ensure.*curl/s)])
})

test('the console keeps its path on every listener that has it', async () => {
  node = await HttpNode.start({ config: 'console: public' })
  for (const listener of ['public', 'private'] as const)
    expect((await node.call(listener, '/')).text).toContain('<html')
})

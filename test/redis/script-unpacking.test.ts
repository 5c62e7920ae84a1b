// Scripts that unpack a long text piece by piece.
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())

// Copying the whole text for each call would take much longer than a script may run.
test.each([
  'local at = 1 for i = 1, 2e4 do value, at = struct.unpack("B", text, at) sum = sum + value end',
  'local at = 0 for i = 1, 2e4 do at, value = cmsgpack.unpack_one(text, at) sum = sum + value end',
])('each call only reads what it needs: %s', async (loop) => {
  const client = await node.connect()
  const script = `local text, sum, value = ("\\1"):rep(4e6), 0 ${loop} return sum`
  expect(await client.send('EVAL', script, 0)).toBe(20_000)
})

test('fields can be of any length, at any position', async () => {
  const client = await node.connect()
  const script = `
    for length = 0, 600 do
      local text = ("x"):rep(length)
      local a, b, c = struct.unpack("sdi4c0", struct.pack("sdi4c0", text, 0.5, length, text))
      local d, e, f = cmsgpack.unpack(cmsgpack.pack(text, 2^40, text))
      if a ~= text or b ~= 0.5 or c ~= text or d ~= text or e ~= 2^40 or f ~= text then return length end
    end
    return {struct.unpack("c2", 123, 2)}`
  expect(await client.send('EVAL', script, 0)).toEqual(['23', 4])
})

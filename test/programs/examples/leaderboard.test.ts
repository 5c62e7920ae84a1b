// The tokens of the leaderboard example. test/browser runs its page.
import { freePorts } from '../../support/connections/ports.ts'
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

let node: RedisNode
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())

test('a visitor can read the board and their own jobs, and no others', async () => {
  const [port = 0] = await freePorts(1)
  await using app = new ExampleProgram(['node', 'leaderboard/server.mts'], {
    INSI_API_KEY: await node.http.createKey(),
    INSI_URL: `http://127.0.0.1:${node.http.port('public')}`,
    REDIS_URL: `redis://127.0.0.1:${node.port}`,
    PORT: String(port),
  })
  const address = await eventually('it listens', () => /http:\S+/.exec(app.output)?.[0])
  const visit = async (name: string) => {
    const response = await fetch(`${address}/token`)
    const headers = { Cookie: response.headers.get('Set-Cookie')?.split(';')[0] ?? '' }
    const id = await (await fetch(`${address}/play?name=${name}`, { method: 'POST', headers })).text()
    return { client: await node.connect(await response.text()), job: `bull:games:${id}` }
  }
  const [ann, bob] = [await visit('Ann'), await visit('Bob')]
  expect(await ann.client.send('HGET', ann.job, 'data')).toBe('"Ann"')
  expect(await ann.client.line('ZCARD board')).toEqual(expect.any(Number))
  for (const line of [`HGETALL ${bob.job}`, 'LRANGE bull:games:active 0 -1', 'ZADD board 1 Ann'])
    expect(await ann.client.line(line)).toHaveProperty('message', expect.stringContaining('NOPERM'))
  expect(await ann.client.line('KEYS *')).not.toContain(bob.job)
})

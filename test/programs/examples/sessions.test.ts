// The Express app in examples/sessions. Its visitors keep their sessions when the node or the app is killed.
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { freePorts } from '../../support/connections/ports.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
let env: Record<string, string>
let url: string

beforeAll(async () => {
  cluster = await ProcessCluster.running(1, { hasRedis: true })
  const [port = 0] = await freePorts(1)
  url = `http://127.0.0.1:${port}`
  const redisUrl = `redis://:${await cluster.createKey()}@127.0.0.1:${cluster.node('node0').redisPort}/0`
  env = { PORT: String(port), SESSION_SECRET: 'secret', REDIS_URL: redisUrl }
})
afterAll(() => cluster.destroy())

const startApp = (): ExampleProgram => new ExampleProgram(['node', 'sessions/server.mjs'], env)
const listening = (app: ExampleProgram): Promise<true> =>
  eventually('it listens', () => app.output.includes('Open http://') || undefined)

/** Visits the app like a browser that has the cookie. Returns the page and the cookie. */
async function visit(cookie = ''): Promise<{ readonly page: string; readonly cookie: string }> {
  const response = await fetch(url, { headers: { cookie } })
  return { page: await response.text(), cookie: response.headers.get('set-cookie')?.split(';')[0] ?? cookie }
}

test('a session survives when the node and the app are killed and started again', async () => {
  let cookie: string
  {
    await using app = startApp()
    await listening(app)
    const first = await visit()
    expect(first.page).toBe('Visits: 1\n')
    ;({ cookie } = first)
    expect(await visit(cookie)).toEqual({ page: 'Visits: 2\n', cookie })
    await cluster.kill('node0')
    cluster.start('node0')
    await cluster.ready()
    expect((await visit(cookie)).page).toBe('Visits: 3\n')
  }
  await using app = startApp()
  await listening(app)
  expect((await visit(cookie)).page).toBe('Visits: 4\n')
  expect((await visit()).page).toBe('Visits: 1\n')
})

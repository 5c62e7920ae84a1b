// The webhook receiver in examples/webhooks.
import { sign } from '../../../examples/webhooks/signature.ts'
import { connect } from '../../../src/client/index.ts'
import { eventually } from '../../support/eventually.ts'
import { ExampleProgram } from '../../support/examples/example-program.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

const SECRETS = { shop: 'whsec_c2VjcmV0', bank: 'whsec_b3RoZXI=' }

let node: HttpNode
let env: Record<string, string>
let receiver: ExampleProgram
let url: string

beforeAll(async () => {
  node = await HttpNode.start()
})
beforeEach(async () => {
  env = {
    INSI_URL: `http://127.0.0.1:${node.port('public')}`,
    INSI_API_KEY: await node.createKey(),
    WEBHOOK_SECRETS: JSON.stringify(SECRETS),
    REQUESTS_PER_MINUTE: '5',
    PORT: '0',
  }
  receiver = new ExampleProgram(['node', 'webhooks/receiver.ts'], env)
  const port = await eventually('it listens', () => /port (\d+)/.exec(receiver.output)?.[1])
  url = `http://127.0.0.1:${port}`
})
afterEach(() => receiver.kill())
afterAll(() => node.stop())

interface Delivery {
  readonly sender?: string
  readonly secret?: string
  readonly id?: string
  readonly ageSeconds?: number
  readonly signedBody?: string
}

async function post(body: string, delivery: Delivery = {}): Promise<number> {
  const { sender = 'shop', secret = SECRETS.shop, id = 'msg_1', ageSeconds = 0, signedBody = body } = delivery
  const timestamp = String(Math.floor(Date.now() / 1000) - ageSeconds)
  const signature = `v1,outdated ${sign({ id, timestamp, body: signedBody }, secret)}`
  const headers = { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': signature }
  return (await fetch(`${url}/${sender}`, { method: 'POST', headers, body })).status
}

/** The data of all events so far. */
async function published(): Promise<unknown[]> {
  const insi = connect(env.INSI_URL!, env.INSI_API_KEY!)
  const last = await insi.events.publish('webhooks.end', null)
  const found: unknown[] = []
  for await (const { id, data } of await insi.events.subscribe('webhooks.*', { since: 0 })) {
    if (id === last) break
    found.push(data)
  }
  insi.close()
  return found
}

test('signatures are those of the specification', () => {
  const webhook = { id: 'msg_p5jXN8AQM9LWM0D4loKWxJek', timestamp: '1614265330', body: '{"test": 2432232314}' }
  const signature = 'v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE='
  expect(sign(webhook, 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw')).toBe(signature)
  expect(() => sign(webhook, 'whsec_')).toThrow('anyone could sign')
})

test('a webhook that arrives several times is published once', async () => {
  expect(await Promise.all([1, 2, 3].map(() => post('{"order":1}')))).toEqual([202, 202, 202])
  expect(await post('{"order":2}', { id: 'msg_2' })).toBe(202)
  expect(await published()).toEqual([{ order: 1 }, { order: 2 }])
})

test('send.ts sends a webhook', async () => {
  const sent = new ExampleProgram(['node', 'webhooks/send.ts', 'shop', '{"order":3}'], { ...env, WEBHOOK_URL: url })
  expect(await sent.ended()).toBe('202 Accepted\n')
  expect(await published()).toEqual([{ order: 3 }])
})

test.each<[string, Delivery]>([
  ['the secret of another sender', { secret: SECRETS.bank }],
  ['a signature of another body', { signedBody: '{"order":2}' }],
  ['an old signature', { ageSeconds: 600 }],
  ['a signature from the future', { ageSeconds: -600 }],
  ['an unknown sender', { sender: 'constructor' }],
])('%s gets a 401', async (_name, delivery) => {
  expect(await post('{"order":1}', delivery)).toBe(401)
  expect(await published()).toEqual([])
})

test('a request without signature gets a 401, a large one a 413, and one that is not JSON a 400', async () => {
  expect((await fetch(`${url}/shop`, { method: 'POST', body: '{}' })).status).toBe(401)
  expect(await post(JSON.stringify('x'.repeat(256 * 1024)))).toBe(413)
  expect(await post('order 1')).toBe(400)
  expect(await published()).toEqual([])
})

test('a sender that sends too much gets a 429 for at most a minute, and the others do not', async () => {
  const statuses = []
  for (const id of ['1', '2', '3', '4', '5', '6']) statuses.push(await post('{}', { id }))
  expect(statuses).toEqual([202, 202, 202, 202, 202, 429])
  expect(await post('{}', { sender: 'bank', secret: SECRETS.bank })).toBe(202)
  const answer = await node.call('public', '/db/api/v1/cache/get?key=requests:shop&meta=true', {
    token: env.INSI_API_KEY!,
  })
  const { ttl_ms } = answer.json() as { ttl_ms: number }
  expect(ttl_ms).toBeGreaterThan(0)
  expect(ttl_ms).toBeLessThanOrEqual(60_000)
})

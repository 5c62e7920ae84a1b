// Which failures are retried and where, and the error if nothing helps.
import { systemClock } from '../../../../src/base/clock.ts'
import { connect } from '../../../../src/client/client.ts'
import type { InsiClient } from '../../../../src/client/client.ts'
import { ClientError } from '../../../../src/client/errors.ts'
import type { ClientOptions } from '../../../../src/client/options.ts'
import { NodeTransport } from '../../../../src/client/transport/node-transport.ts'
import { useSteadyTime } from '../../../support/steady-time.ts'
import { ScriptedServer, apiError, closedPort, empty, inTurn, json } from '../scripted-server.ts'
import type { Script } from '../scripted-server.ts'
import { accept } from '../scripted-stream.ts'

useSteadyTime()

const QUICK = { roundsMax: 3, backoffMinMs: 1, backoffMaxMs: 2, retryAfterMaxMs: 50 }
const UUID_7 = /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/
const VALUE = json({ data: 'v' })

const open: (ScriptedServer | InsiClient)[] = []

async function serve(script: Script): Promise<ScriptedServer> {
  const server = await ScriptedServer.start(script)
  open.push(server)
  return server
}

function clientOf(urls: readonly string[], options: Partial<ClientOptions> = {}): InsiClient {
  const client = connect(urls, 'insi_key', { retry: QUICK, timeoutMs: 2_000, ...options })
  open.push(client)
  return client
}

afterEach(async () => {
  for (const one of open.splice(0)) await (one instanceof ScriptedServer ? one.stop() : one.close())
})

describe('on one node', () => {
  test.each(['NO_LEADER', 'OVERLOADED', 'NODE_STOPPING', 'READ_TIMEOUT'] as const)(
    'a read answered with %s is repeated',
    async (code) => {
      const server = await serve(inTurn(apiError(code), apiError(code), VALUE))
      expect(await clientOf([server.url]).values.get('k')).toBe('v')
      expect(server.requests).toHaveLength(3)
    },
  )

  test('a 404 from a proxy that does not know any node yet does not mean that the key does not exist', async () => {
    const proxied = { status: 404, text: '' }
    const server = await serve(inTurn(proxied, VALUE, proxied, empty()))
    const client = clientOf([server.url])
    expect(await client.values.get('k')).toBe('v')
    await client.values.set('k', 'v')
    expect(server.requests).toHaveLength(4)
  })

  test.each(['NO_LEADER', 'OVERLOADED', 'NODE_STOPPING'] as const)(
    'a write answered with %s changed nothing and is repeated, even a bump',
    async (code) => {
      const server = await serve(inTurn(apiError(code), json({ data: '1' })))
      expect(await clientOf([server.url]).values.bump('k', 1)).toBe(1)
      expect(server.requests).toHaveLength(2)
    },
  )

  test.each<[string, ReturnType<Script>]>([
    ['is answered with OUTCOME_UNKNOWN', apiError('OUTCOME_UNKNOWN')],
    ['gets a 500 from a proxy', { status: 500, text: 'Bad Gateway' }],
    ['gets no response', 'hang'],
    ['loses its connection', 'drop'],
  ])('a write that %s is repeated with the same idempotency key', async (_name, first) => {
    const server = await serve(inTurn(first, first, json({ data: '1' })))
    const client = clientOf([server.url], { timeoutMs: 300 })
    const keys = (): unknown[] => server.requests.map(({ headers }) => headers['idempotency-key'])
    expect(await client.values.bump('k', 1)).toBe(1)
    // On a busy machine, more attempts time out.
    expect(keys().length).toBeGreaterThanOrEqual(3)
    expect([...new Set(keys())]).toEqual([expect.stringMatching(UUID_7)])
    await client.values.bump('k', 1)
    expect([...new Set(keys())]).toEqual([keys()[0], expect.stringMatching(UUID_7)])
  })

  test('a write that may have taken effect is repeated for more rounds than other requests, because its only node may be restarting', async () => {
    const drops = Array<'drop'>(QUICK.roundsMax + 5).fill('drop')
    const server = await serve(inTurn(...drops, json({ data: '1' })))
    expect(await clientOf([server.url]).values.bump('k', 1)).toBe(1)
  })

  test('a write without any response is OUTCOME_UNKNOWN after the total timeout', async () => {
    const server = await serve(() => 'drop')
    const failure = clientOf([server.url], { totalTimeoutMs: 500 }).values.set('k', 'v')
    await expect(failure).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await expect(failure).rejects.toThrow(/^http request POST http:\/\/127\.0\.0\.1:\d+\/db\/api\/v1\/set failed: /)
    expect(server.requests.length).toBeGreaterThan(QUICK.roundsMax)
  })

  test('a write is sent only once if retries are disabled', async () => {
    const server = await serve(() => 'drop')
    const failure = clientOf([server.url], { retry: { roundsMax: 1 } }).values.set('k', 'v')
    await expect(failure).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(server.requests).toHaveLength(1)
  })

  test.each([true, false])('a small stream is sent again with the same key (repeatable: %s)', async (isRepeatable) => {
    const server = await serve(inTurn(apiError('OUTCOME_UNKNOWN'), empty()))
    const transport = new NodeTransport({ clock: systemClock })
    const file = { size: null, isRepeatable, stream: () => new Blob(['{}']).stream() }
    await clientOf([server.url], { transport }).blobs.set('k', file)
    const keys = server.requests.map(({ headers }) => headers['idempotency-key'])
    expect(keys).toEqual([expect.stringMatching(UUID_7), keys[0]])
  })

  test.each(['AUTHENTICATION_FAILED', 'NO_LEADER', 'IDEMPOTENCY_KEY_EXPIRED', 'IDEMPOTENCY_KEY_TOO_NEW'] as const)(
    'if a write may have taken effect, the answer %s to the next attempt does not hide that',
    async (code) => {
      const server = await serve(inTurn('drop', apiError(code)))
      const failure = clientOf([server.url], { totalTimeoutMs: 100 }).values.set('k', 'v')
      await expect(failure).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    },
  )

  test('if a write may have taken effect, a rejection by the next attempt is the outcome', async () => {
    const server = await serve(inTurn('drop', apiError('KEY_EXISTS')))
    await expect(clientOf([server.url]).values.setnx('k', 'v')).rejects.toMatchObject({ code: 'KEY_EXISTS' })
    expect(server.requests).toHaveLength(2)
  })

  test.each(['IDEMPOTENCY_KEY_EXPIRED', 'IDEMPOTENCY_KEY_TOO_NEW'] as const)(
    "if this computer's clock is wrong (%s), the client uses the server's time",
    async (code) => {
      const headers = { date: 'Mon, 01 Jan 2035 00:00:00 GMT' }
      const server = await serve(inTurn(apiError(code, { headers }), empty()))
      const client = clientOf([server.url])
      await client.values.set('k', 'v')
      const [, second = ''] = server.requests.map(({ headers: sent }) => String(sent['idempotency-key']))
      const createdAtMs = Number.parseInt(second.replace('-', '').slice(0, 12), 16)
      // The server may reject all keys up to the time of its response, and the header has no milliseconds.
      expect(createdAtMs - Date.parse(headers.date)).toBeGreaterThanOrEqual(1_000)
      expect(createdAtMs - Date.parse(headers.date)).toBeLessThan(10_000)
    },
  )

  test('a write succeeds although the cache is lost twice before it is applied', async () => {
    const expired = apiError('IDEMPOTENCY_KEY_EXPIRED')
    const server = await serve(inTurn(expired, apiError('NO_LEADER'), expired, empty()))
    await clientOf([server.url]).cache.set('k', 'v')
    expect(new Set(server.requests.map(({ headers }) => headers['idempotency-key'])).size).toBe(3)
  })

  test('if the server does not accept its own time either, the write fails', async () => {
    const server = await serve(() => apiError('IDEMPOTENCY_KEY_TOO_NEW'))
    const failure = clientOf([server.url]).values.set('k', 'v')
    await expect(failure).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_TOO_NEW' })
    expect(server.requests).toHaveLength(2)
  })

  test.each(['drop', 'hang'] as const)('a read whose response is lost (%s) is retried', async (way) => {
    const server = await serve(inTurn(way, VALUE))
    expect(await clientOf([server.url]).values.get('k')).toBe('v')
    expect(server.requests).toHaveLength(2)
  })

  test('a subscription is retried if it is unclear whether it got a slot', async () => {
    const server = await serve(inTurn(apiError('OUTCOME_UNKNOWN'), accept(7)))
    expect((await clientOf([server.url]).events.subscribe('t')).newestId).toBe(7)
  })

  test('a read without any response is TIMED_OUT after all attempts', async () => {
    const server = await serve(() => 'hang')
    const client = clientOf([server.url], { timeoutMs: 300 })
    await expect(client.values.get('k')).rejects.toMatchObject({ code: 'TIMED_OUT' })
    expect(server.requests).toHaveLength(QUICK.roundsMax)
  })

  test.each(['KEY_EXISTS', 'AUTHENTICATION_FAILED', 'VALUE_TOO_LARGE', 'INTERNAL', 'DISK_LIMIT_EXCEEDED'] as const)(
    '%s is the final answer and is not retried',
    async (code) => {
      const server = await serve(() => apiError(code))
      await expect(clientOf([server.url]).values.setnx('k', 'v')).rejects.toMatchObject({ code })
      expect(server.requests).toHaveLength(1)
    },
  )

  test('no retry starts after the total timeout', async () => {
    const server = await serve(() => apiError('NO_LEADER'))
    const client = clientOf([server.url], {
      totalTimeoutMs: 20,
      retry: { ...QUICK, roundsMax: 1000, backoffMinMs: 15, backoffMaxMs: 15 },
    })
    await expect(client.values.get('k')).rejects.toMatchObject({ code: 'NO_LEADER' })
    expect(server.requests.length).toBeLessThan(5)
  })

  test('an abort ends the call with its reason, even while it is waiting to retry', async () => {
    const controller = new AbortController()
    const server = await serve(() => {
      setImmediate(() => controller.abort(new Error('enough')))
      return apiError('NO_LEADER')
    })
    const client = clientOf([server.url], {
      retry: { ...QUICK, backoffMinMs: 60_000, backoffMaxMs: 60_000 },
      totalTimeoutMs: 600_000,
    })
    await expect(client.values.get('k', { signal: controller.signal })).rejects.toThrow('enough')
  })

  test('a closed client fails its calls', async () => {
    const server = await serve(() => VALUE)
    const client = clientOf([server.url])
    client.close()
    await expect(client.values.get('k')).rejects.toMatchObject({ code: 'CLIENT_CLOSED' })
  })
})

describe('rate limits', () => {
  const limited = (retryAfter: string) =>
    apiError('RATE_LIMITED', {
      headers: { 'retry-after': retryAfter, 'x-ratelimit-limit': '0.5', 'x-ratelimit-burst': '5' },
    })

  test('the client waits for the requested time before it retries', async () => {
    const server = await serve(inTurn(limited('0.04'), VALUE))
    const startedAtMs = performance.now()
    expect(await clientOf([server.url]).values.get('k')).toBe('v')
    expect(performance.now() - startedAtMs).toBeGreaterThanOrEqual(39)
  })

  test("if the requested wait is longer than allowed, the error contains the server's message", async () => {
    const server = await serve(() => limited('7'))
    const failure = await clientOf([server.url])
      .values.get('k')
      .catch((error: unknown) => error)
    expect(failure).toBeInstanceOf(ClientError)
    expect(failure).toMatchObject({
      code: 'RATE_LIMITED',
      facts: { status: 429, retryAfterMs: 7_000, rateLimit: { limit: 0.5, burst: 5 }, requestId: 'req-1' },
    })
    expect(server.requests).toHaveLength(1)
  })

  test('no other node is tried, because the limit applies to all nodes', async () => {
    const first = await serve(() => limited('7'))
    const second = await serve(() => VALUE)
    await expect(clientOf([first.url, second.url]).values.get('k')).rejects.toMatchObject({ code: 'RATE_LIMITED' })
    expect(second.requests).toEqual([])
  })
})

describe('on several nodes', () => {
  test('an unreachable node is skipped, even for writes, and is not tried first again', async () => {
    const closed = `http://127.0.0.1:${await closedPort()}`
    const second = await serve(() => json({ data: '1' }))
    const client = clientOf([closed, second.url])
    expect(await client.values.bump('k', 1)).toBe(1)
    expect(await client.values.bump('k', 1)).toBe(1)
    expect(second.requests).toHaveLength(2)
  })

  test('of three nodes, the one that worked is used first, even if it returns an error', async () => {
    const [first, second] = [await serve(() => apiError('NO_LEADER')), await serve(() => apiError('NO_LEADER'))]
    const third = await serve(inTurn(apiError('KEY_EXISTS'), empty()))
    const client = clientOf([first.url, second.url, third.url])
    await expect(client.values.setnx('k', 'v')).rejects.toMatchObject({ code: 'KEY_EXISTS' })
    await client.values.set('k', 'v')
    expect([first, second, third].map((server) => server.requests.length)).toEqual([1, 1, 2])
  })

  test.each(['NO_LEADER', 'READ_TIMEOUT'] as const)(
    'if one node answers a write with %s, and another does not respond, the outcome is unknown',
    async (code) => {
      const [first, second] = [await serve(() => apiError(code)), await serve(() => 'drop')]
      const failure = clientOf([first.url, second.url], { retry: { roundsMax: 1 } }).limits.set('insi_key', {
        diskBytes: 1,
      })
      await expect(failure).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    },
  )

  test('a write whose response was lost is repeated on another node, which the next call uses, too', async () => {
    const first = await serve(() => 'drop')
    const second = await serve(() => empty())
    const client = clientOf([first.url, second.url])
    await client.values.set('k', 'v')
    await client.values.set('k', 'v')
    expect([first.requests.length, second.requests.length]).toEqual([1, 2])
    expect(second.requests[0]?.headers['idempotency-key']).toBe(first.requests[0]?.headers['idempotency-key'])
  })

  test('a node without a leader is skipped', async () => {
    const first = await serve(() => apiError('NO_LEADER'))
    const second = await serve(() => empty())
    await clientOf([first.url, second.url]).values.set('k', 'v')
    expect([first.requests.length, second.requests.length]).toEqual([1, 1])
  })

  test('a read without a response is sent to another node', async () => {
    const first = await serve(() => 'hang')
    const second = await serve(() => VALUE)
    expect(await clientOf([first.url, second.url], { timeoutMs: 500 }).values.get('k')).toBe('v')
  })

  test('if no node helps, an error from a node takes precedence over an unreachable node', async () => {
    const first = await serve(() => apiError('NO_LEADER'))
    const closed = `http://127.0.0.1:${await closedPort()}`
    await expect(clientOf([first.url, closed]).values.get('k')).rejects.toMatchObject({ code: 'NO_LEADER' })
  })

  test('if no node is reachable, the error is UNREACHABLE with the address and the cause', async () => {
    const closed = `http://127.0.0.1:${await closedPort()}`
    const failure = clientOf([closed]).values.set('k', 'v')
    await expect(failure).rejects.toMatchObject({ code: 'UNREACHABLE' })
    await expect(failure).rejects.toThrow(/failed: connect ECONNREFUSED/)
  })
})

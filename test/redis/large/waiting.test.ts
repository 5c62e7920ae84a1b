// Who waits for a slow job, and who does not.
import { SignJWT } from 'jose'
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { Executor } from '../../../src/redis/executor/executor.ts'
import { Threads } from '../../../src/redis/executor/threads.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

const LARGE = 'for i = 1, 5000 do redis.call("SET", "k" .. i, "x") end return redis.call("INCR", "n")'
/** A token's batch with this text takes almost 5 s. */
const SLOW = 'return redis.call("INCR", "slow")'

let node: RedisNode
let steering: Steering
let key: string
beforeAll(async () => ({ node, steering } = await startSteeredNode()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  steering.afterBatch = () => {}
})

let tokenCount = 0
const signed = (signingKey = key, hourCount = 1): Promise<string> =>
  new SignJWT({ permissions: ['read', 'write'], jti: String((tokenCount += 1)) })
    .setProtectedHeader({ alg: 'HS256', kid: signingKey.slice(0, 29) })
    .setExpirationTime(Math.floor(steering.clock.nowMs() / 1000) + hourCount * 3600)
    .sign(new TextEncoder().encode(signingKey))
const page = async (): Promise<RedisClient> => node.connect(await signed())

const tooLong = (msMax: number): unknown =>
  expect.objectContaining({ message: expect.stringContaining(`limit for a signed token is ${msMax} ms`) as string })

function watched(reply: Promise<Reply | Reply[]>) {
  const state = { isDone: false, reply: reply.finally(() => (state.isDone = true)) }
  return state
}

describe('a command that waits for its turn', () => {
  /** Lets other tenants take all turns. Resolves with a function that ends their commands. */
  async function takeTurns(command: readonly (string | number)[], count: number): Promise<() => Promise<unknown>> {
    const release = Promise.withResolvers<void>()
    let heldCount = 0
    steering.afterBatch = ({ room }) =>
      room.isLarge && heldCount < count ? ((heldCount += 1), release.promise) : undefined
    const running = Array.from({ length: count }, async () => (await node.connect()).send(...command))
    await eventually('they have their turns', () => heldCount === count || undefined)
    return () => (release.resolve(), Promise.all(running))
  }

  test.each([
    ['that turns out to be large', ['EVAL', LARGE, 0], 2, 1],
    ['with a huge argument', ['EVAL', 'return redis.call("INCR", "n")', 0, 'x'.repeat(17 * 1024 * 1024)], 1, 1],
  ])('holds up only its own connection: a script %s', async (_name, command, turnCount, result) => {
    const end = await takeTurns(command, turnCount)
    const [waiter, other] = [await node.connect(key), await node.connect(key)]
    let hasArrived = false
    const restore = replaceMethod(
      Executor.prototype,
      'run',
      (run) =>
        function (this: Executor, ...args) {
          hasArrived = true
          return run.apply(this, args)
        },
    )
    const waiting = watched(waiter.sendAll([command, ['LPUSH', 'order', 'own']]))
    await eventually('the leader has it', () => hasArrived || undefined).finally(restore)

    expect(
      await other.sendAll([
        ['EVAL', 'return 1', 0],
        ['LPUSH', 'order', 'other'],
        ['GET', 'n'],
      ]),
    ).toEqual([1, 1, null])
    expect(waiting.isDone).toBe(false)
    await end()
    expect(await waiting.reply).toEqual([result, 2])
  })
})

describe('a signed token', () => {
  afterEach(() => void (steering.clock.isFrozen = false))
  beforeEach(() => {
    steering.clock.isFrozen = true
    steering.afterBatch = ({ requests }, time) => {
      if (time !== undefined && requests.some(({ jobs }) => jobs.includes(SLOW))) time.usedMs += 4_900
    }
  })
  /** Shows that the executor is free for the tenant. */
  const goOn = async (client: RedisClient, command = ['EVAL', 'return 1', '0']): Promise<void> => {
    for (let count = 0; count < 5; count += 1) expect(await client.send(...command)).not.toBeInstanceOf(Error)
  }

  test('has a cooldown after a slow script, on all of its connections, while the rest of its tenant goes on', async () => {
    const token = await signed()
    const [first, second, backend] = [await node.connect(token), await node.connect(token), await node.connect(key)]
    expect(await first.send('EVAL', SLOW, 0)).toBe(1)
    const again = watched(second.send('EVAL', SLOW, 0))

    await goOn(backend)
    await goOn(await page())
    expect([again.isDone, await backend.line('GET slow')]).toEqual([false, '1'])
    steering.clock.skip(30_000)
    expect(await again.reply).toBe(2)
  })

  test('cannot avoid its cooldown by getting new tokens, and does not stop the plain commands of other pages', async () => {
    const backend = await node.connect(key)
    for (const count of [1, 2]) expect(await (await page()).send('EVAL', SLOW, 0)).toBe(count)
    const third = watched((await page()).send('EVAL', SLOW, 0))

    await goOn(backend)
    await goOn(await page(), ['LPUSH', 'chat', 'hello'])
    await goOn(await node.connect(await signed(await node.http.createKey())))
    expect(third.isDone).toBe(false)
    steering.clock.skip(30_000)
    expect(await third.reply).toBe(3)
  })

  test('cannot avoid its cooldown with slow plain commands either', async () => {
    const backend = await node.connect(key)
    for (const count of [1, 2, 3, 4]) expect(await (await page()).send('LPUSH', 'list', SLOW)).toBe(count)
    const last = watched((await page()).send('LPUSH', 'list', SLOW))

    await goOn(backend)
    expect(last.isDone).toBe(false)
    steering.clock.skip(30_000)
    expect(await last.reply).toBe(5)
  })

  test('is refused if it expires during its cooldown', async () => {
    const [client, backend] = [await node.connect(await signed()), await node.connect(key)]
    await client.send('EVAL', SLOW, 0)
    const again = client.send('EVAL', SLOW, 0)
    await goOn(backend)
    steering.clock.skip(2 * 3_600_000)

    expect([await again, await backend.line('GET slow')]).toEqual([expect.any(Error), '1'])
  })
})

// Each key takes a second. Reading extends the time of an API key only.
test.each([
  ['an API key', 20, 20],
  ['a signed token', 2, 2],
  ['a signed token', 20, tooLong(5_000)],
])('%s that reads %d keys slowly', async (who, count, expected) => {
  let skippedMs = 0
  const slow = await RedisNode.start({
    engineOf: () => {
      const checks = new Set<() => void>()
      const every: Clock['every'] = (_, callback) => (checks.add(callback), { cancel: () => checks.delete(callback) })
      const threads = new Threads({ ...systemClock, every, monotonicMs: () => skippedMs })
      const late = (answer: Buffer): Buffer => {
        skippedMs += 1_000
        for (const check of checks) check()
        return answer
      }
      return {
        run: (batch, answer, ...others) => threads.run(batch, (one) => answer(one).then(late), ...others),
        close: () => threads.close(),
      }
    },
  })
  try {
    const own = await slow.http.createKey()
    const client = await slow.connect(who === 'an API key' ? own : await signed(own))
    const text = `for at = 1, ${count} do redis.call("GET", ("k"):rep(20000) .. at) end return ${count}`
    expect(await client.send('EVAL', text, 0)).toEqual(expected)
  } finally {
    await slow.stop()
  }
})

test('a signed token has its time once, even if its script has to start again as a large one', async () => {
  steering.afterBatch = (_, time) => void (time && (time.usedMs += 60_000))
  const client = await node.connect(await signed(key, 24))
  const reply = watched(client.send('EVAL', LARGE, 0))
  await eventually('it has ended', () => (steering.clock.skip(1_000), reply.isDone || undefined))

  expect(await reply.reply).toEqual(tooLong(60_000))
})

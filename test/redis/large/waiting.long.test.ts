// Who waits for a slow job, and who does not.
import { SignJWT } from 'jose'
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { Executor } from '../../../src/executor/executor.ts'
import { decodeJobs } from '../../../src/executor/formats.ts'
import type { Batch } from '../../../src/executor/formats.ts'
import { Threads } from '../../../src/executor/threads.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import type { RedisClient, Reply } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

const LARGE = 'for i = 1, 5000 do redis.call("SET", "k" .. i, "x") end return redis.call("INCR", "n")'
/** It is not brief, and the test charges 5 s for it. */
const SLOW = 'for _ = 1, 1e6 do end return redis.call("INCR", "slow")'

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
const signed = (signingKey = key, hourCount = 1, clock: Clock = steering.clock): Promise<string> =>
  new SignJWT({ permissions: ['read', 'write'], all_keys: true, jti: String((tokenCount += 1)) })
    .setProtectedHeader({ alg: 'HS256', kid: signingKey.slice(0, 29) })
    .setExpirationTime(Math.floor(clock.nowMs() / 1000) + hourCount * 3600)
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
    steering.afterBatch = ({ batchLimits }) =>
      batchLimits.isLarge && heldCount < count ? ((heldCount += 1), release.promise) : undefined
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
  const isSlow = ({ requests }: Batch): boolean => requests.some(({ jobs }) => jobs.includes(SLOW))
  afterEach(() => void (steering.clock.isFrozen = false))
  beforeEach(() => {
    steering.clock.isFrozen = true
    steering.afterBatch = (batch, time) => {
      // Its real time depends on the machine.
      if (time !== undefined) time.usedMs = !time.isBrief && isSlow(batch) ? 5_000 : 0
    }
  })
  /** Shows that the executor is free for the client. */
  const goOn = async (client: RedisClient): Promise<void> => {
    for (const count of [1, 2, 3])
      expect(
        await client.sendAll([
          ['EVAL', 'return 1', 0],
          ['HSET', 'hash', 'a', count],
        ]),
      ).toEqual([1, expect.any(Number)])
  }
  const afterCooldowns = (reply: ReturnType<typeof watched>) =>
    eventually('it has run', () => (steering.clock.skip(20_000), reply.isDone ? reply.reply : undefined))

  test.each([
    ['a script', [['EVAL', SLOW, 0]]],
    ['a transaction', [['MULTI'], ['EVAL', SLOW, 0], ['EXEC']]],
    ['a large command', [['SETRANGE', 'long', 5e6, 'x']]],
    ['a script with many commands', [['EVAL', 'for _ = 1, 2000 do redis.call("GET", "a") end', 0]]],
  ])('waits with %s after any slow job, even if it is new, while all brief jobs go on', async (_name, commands) => {
    const [token, backend] = [await signed(), await node.connect(key)]
    expect(await (await page()).send('EVAL', SLOW, 0)).toBe(1)
    const next = watched((await node.connect(token)).sendAll(commands))

    for (const client of [backend, await page(), await node.connect(token)]) await goOn(client)
    expect(await (await node.connect(await signed(await node.http.createKey()))).send('EVAL', SLOW, 0)).toBe(1)
    expect(next.isDone).toBe(false)
    expect([await afterCooldowns(next)].flat(2).filter((one) => one instanceof Error)).toEqual([])
  })

  test('keeps the order of its pipeline around a slow job, whose brief attempt leaves no trace', async () => {
    const text = `redis.call("RPUSH", "list", "slow") ${SLOW}`
    const commands = [
      ['RPUSH', 'list', 'first'],
      ['EVAL', text, 0],
      ['RPUSH', 'list', 'last'],
      ['LRANGE', 'list', 0, -1],
    ]

    expect(await afterCooldowns(watched((await page()).sendAll(commands)))).toEqual([
      1,
      1,
      3,
      ['first', 'slow', 'last'],
    ])
  })

  test('runs a slow job alone, and the rest of its pipeline without waiting for the cooldown', async () => {
    const { afterBatch } = steering
    const slowCounts: number[] = []
    steering.afterBatch = (batch, time) => {
      if (time?.isBrief === false) slowCounts.push(batch.requests.flatMap(({ jobs }) => decodeJobs(jobs)).length)
      return afterBatch(batch, time)
    }

    expect(
      await (
        await page()
      ).sendAll([
        ['EVAL', SLOW, 0],
        ['RPUSH', 'list', 1],
        ['RPUSH', 'list', 2],
      ]),
    ).toEqual([1, 1, 2])
    expect(slowCounts).toEqual([1])
  })

  test('cannot catch the end of its brief attempt', async () => {
    const text = `pcall(function() for _ = 1, 1e6 do end redis.call("SET", "done", 1) end) return redis.call("GET", "done")`
    expect(await (await page()).send('EVAL', text, 0)).toBe('1')
  })

  test('takes turns with other tokens, however many connections it has', async () => {
    const token = await signed(key, 12)
    await (await page()).send('EVAL', SLOW, 0)
    const clients = [await node.connect(token), await node.connect(token), await node.connect(token), await page()]
    const replies = []
    for (const client of clients) {
      replies.push(client.send('EVAL', SLOW, 0))
      await goOn(await page())
    }

    expect(await afterCooldowns(watched(Promise.all(replies)))).toEqual([2, 4, 5, 3])
  })

  test('does not run a slow job after its client has given up, or after it has expired', async () => {
    const [backend, expiring, leaving] = [
      await node.connect(key),
      await page(),
      await node.connect(await signed(key, 12)),
    ]
    await (await page()).send('EVAL', SLOW, 0)
    const refused = expiring.send('EVAL', SLOW, 0)
    await goOn(await page())
    leaving.send('EVAL', SLOW, 0).catch(() => {})
    await goOn(await page())
    steering.clock.skip(1_000)
    leaving.close()
    await goOn(backend)
    steering.clock.skip(2 * 3_600_000)

    expect(await refused).toBeInstanceOf(Error)
    expect(await afterCooldowns(watched((await node.connect(await signed(key, 12))).send('EVAL', SLOW, 0)))).toBe(2)
  })

  test('causes a cooldown for brief jobs only if a brief batch has taken long', async () => {
    const [backend, other] = [await node.connect(key), await page()]
    steering.afterBatch = (_, time) => void (time && (time.usedMs = 2_000))
    await (await page()).send('EVAL', 'return 1', 0)
    const next = watched(other.send('EVAL', 'return 1', 0))

    await goOn(backend)
    expect([next.isDone, await afterCooldowns(next)]).toEqual([false, 1])
  })
})

test('a token whose script is stuck in a function gets the error of a slow job, and the others in its batch run', async () => {
  const hasty = await RedisNode.start({ engineOf: (clock) => new Threads(clock, { msMax: 300 }) })
  try {
    const client = await hasty.connect(await signed(await hasty.http.createKey(), 1, systemClock))
    const stuck = 'return ("a"):rep(100):find(("a*"):rep(30) .. "b")'
    expect(
      await client.sendAll([
        ['RPUSH', 'list', 1],
        ['EVAL', stuck, 0],
      ]),
    ).toEqual([1, tooLong(300)])
  } finally {
    await hasty.stop()
  }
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
    const client = await slow.connect(who === 'an API key' ? own : await signed(own, 1, systemClock))
    const text = `for _ = 1, 1e6 do end for at = 1, ${count} do redis.call("GET", ("k"):rep(20000) .. at) end return ${count}`
    expect(await client.send('EVAL', text, 0)).toEqual(expected)
  } finally {
    await slow.stop()
  }
})

test('a signed token has its time once, even if its script has to start again as a large one', async () => {
  steering.afterBatch = (_, time) => void (time?.isBrief === false && (time.usedMs += 60_000))
  const client = await node.connect(await signed(key, 12))
  const reply = watched(client.send('EVAL', LARGE, 0))
  await eventually('it has ended', () => (steering.clock.skip(1_000), reply.isDone || undefined))

  expect(await reply.reply).toEqual(tooLong(60_000))
})

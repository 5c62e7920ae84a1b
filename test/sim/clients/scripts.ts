// Scripts use the same keys as plain writes, and transactions change lists and sorted sets. Each must take effect once, and get its reply.
import { InsiError } from '../../../src/base/errors.ts'
import { runRequest } from '../../../src/dispatch/http-requests.ts'
import { fingerprintOf } from '../../../src/services/requests/idempotency.ts'
import type { Services } from '../../../src/services/services.ts'
import { STEP, repliesOfStep } from '../checks/queue-steps.ts'
import type { SimNode } from '../world/sim-node.ts'
import { CACHE, VALUES, nullIfRefused, numberIn } from './tenant.ts'
import type { Application, Tenant } from './tenant.ts'

/** A client repeats a script only with its idempotency key, so only the cluster can run it again. */
const ONCE =
  'if redis.call("SETBIT", "ran", ARGV[1], 1) == 1 then return redis.error_reply("a script that ran twice") end'

/** Each is followed by an increment of the counter `n`. */
const SCRIPTS = [
  '',
  // A mixed write, if it runs in the cache.
  'redis.call("PUBLISH", "news", 1)',
  // Only true if no write changes the list before the commit. Plain writes create and delete `a:1` and `a:2` together.
  'if #redis.call("KEYS", "a:*") ~= 2 * redis.call("EXISTS", "a:1") then return redis.error_reply("a wrong list") end',
].map((script) => `${ONCE} ${script} return redis.call("INCR", "n")`)

const DELETE = ['EVAL', 'return redis.call("DEL", "list", "zset", "ran", "repeated")', '0']
/** The other keys need less than this, and a page needs more. */
const PLAIN_BYTES_MAX = 40

export const scripts: Application = (tenant) => {
  const { random, world } = tenant
  let scriptCount = 0
  let latest: Repeated | undefined
  tenant.repeat(2, 200, (node, { clock }) => {
    if (latest === undefined || random.chance(0.3)) latest = { number: scriptCount++, createdAtMs: clock.nowMs() }
    return repeat(tenant, node, latest)
  })
  const checks = [VALUES, CACHE].map((database) => {
    const [n, steps] = [tenant.counter('n', database), tenant.counter('steps', database)]
    const script = (node: SimNode) =>
      n.add(() => tenant.send(node, database, ['EVAL', random.pick(SCRIPTS), '0', `${scriptCount++}`]).then(numberIn))
    const step = (node: SimNode) =>
      steps.add(async () => {
        const reply = await tenant.send(node, database, ...STEP)
        const number = numberIn(reply)
        if (number !== null && reply !== repliesOfStep(number)) world.trace.violate(`wrong collections: ${reply}`)
        return number
      })
    tenant.repeat(2, 200, script)
    tenant.repeat(1, 200, (_node, services) => n.add(() => write(tenant, services, database)))
    tenant.repeat(2, 300, step)
    return async () => {
      for (const last of [script, step]) await tenant.succeed(last)
      for (const counter of [n, steps]) counter.checkGaps()
      await tenant.succeed((node) => tenant.send(node, database, DELETE))
    }
  })
  return async () => {
    for (const check of checks) await check()
    await tenant.succeed(async (node) => (tenant.nodes.some((one) => hasPages(tenant, one)) ? null : node))
  }
}

/** A request with an idempotency key, which clients send to any node, also at the same time. */
interface Repeated {
  readonly number: number
  readonly createdAtMs: number
  reply?: string
}

async function repeat({ token, world }: Tenant, { redis }: SimNode, request: Repeated): Promise<void> {
  if (redis === null) return
  const key = Buffer.alloc(16)
  key.writeUInt32BE(request.number, key.writeUIntBE(Math.floor(request.createdAtMs), 0, 6))
  const words = ['EVAL', `${ONCE} return redis.call("INCR", "repeated")`, '0', `${request.number}`]
  let reply = ''
  await runRequest(redis.deps, {
    token,
    address: '127.0.0.1',
    commands: [words.map((word) => Buffer.from(word))],
    isTransaction: false,
    idempotency: { key, fingerprint: fingerprintOf('script', key) },
    receive: (bytes) => (reply += Buffer.from(bytes).toString()),
  }).catch((error: unknown) => {
    // Clocks can jump, and with tiny thresholds, any job can be large.
    if (!(error instanceof InsiError && /^IDEMPOTENCY_KEY_(EXPIRED|TOO_NEW|UNSUPPORTED)$/.test(error.code))) throw error
  })
  if (reply === '') return
  request.reply ??= reply
  if (reply !== request.reply || !reply.startsWith(':')) world.trace.violate(`${reply} after ${request.reply}`)
}

function hasPages({ caller }: Tenant, { state }: SimNode): boolean {
  const { diskBytes = 0, memoryBytes = 0 } = state?.reader.usage(caller.tenantId) ?? {}
  return Math.max(diskBytes, memoryBytes) > PLAIN_BYTES_MAX
}

async function write({ caller, random }: Tenant, { transactions }: Services, database: number): Promise<number | null> {
  const space = database === CACHE ? 'cache' : 'value'
  const isSet = random.chance(0.5)
  const pair = ['a:1', 'a:2'].map((name) => {
    const target = { space, key: Buffer.from(name) } as const
    return isSet
      ? ({ op: 'set', ...target, value: target.key, ttlMs: 0, keepTtl: false } as const)
      : ({ op: 'delete', ...target } as const)
  })
  const bump = { op: 'bump', space, key: Buffer.from('n'), value: 1n, min: null, ttlMs: null } as const
  const outcome = await transactions.run(caller, [bump, ...pair]).catch(nullIfRefused)
  const [result] = outcome?.results ?? []
  return result?.ok === true ? Number(result.value?.toString()) : null
}

// An application for pictures: three BullMQ queues of which one is backed up, a stream with two consumer groups, hot keys and a slow script.
import { setTimeout } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'

const TICK_MS = 250
const QUEUES = [
  { name: 'emails', waitingCount: 8_000, addedPerTick: 5, workMs: 400 },
  { name: 'thumbnails', waitingCount: 1_500, addedPerTick: 1, workMs: 40 },
  { name: 'invoices', waitingCount: 400, addedPerTick: 1, workMs: 150 },
]
const SLOW_SCRIPT =
  '-- Add up the daily report\nlocal sum = 0 for at = 1, 3e7 do sum = sum + at end return redis.call("GET", KEYS[1])'

/** Connects to all of these Redis ports. Returns a function that stops it. */
export async function startBusyShop(ports: readonly number[], apiKey: string): Promise<() => Promise<void>> {
  const optionsOf = (at: number) => ({ host: '127.0.0.1', port: ports[at % ports.length] ?? 0, password: apiKey })
  const servers = Array.from({ length: 12 }, (_, at) => new Redis({ ...optionsOf(at), connectionName: 'web' }))
  const reports = new Redis({ ...optionsOf(1), connectionName: 'reports' })
  const queues = await Promise.all(
    QUEUES.map(async ({ addedPerTick, name, waitingCount, workMs }, at) => {
      const queue = new Queue(name, { connection: optionsOf(at) })
      const job = { name: 'send', data: { to: 'ada@example.com' } }
      const add = (length: number) => queue.addBulk(Array.from({ length }, () => job))
      for (let left = waitingCount; left > 0; left -= 200) await add(Math.min(200, left))
      const work = async ({ id }: { readonly id?: string }): Promise<void> => {
        await setTimeout(workMs)
        if (name === 'emails' && Number(id) % 7 === 0) throw new Error('SMTP 550: mailbox unavailable')
      }
      return { queue, tick: () => add(addedPerTick), worker: new Worker(name, work, { connection: optionsOf(at + 1) }) }
    }),
  )
  for (const group of ['billing', 'analytics']) await reports.xgroup('CREATE', 'orders', group, '0', 'MKSTREAM')
  await Promise.all(Array.from({ length: 2_400 }, (_, at) => reports.xadd('orders', '*', 'order', at)))
  await reports.xreadgroup('GROUP', 'analytics', 'one', 'COUNT', 1_100, 'NOACK', 'STREAMS', 'orders', '>')
  await reports.set('config:flags', '{"newCheckout":true}')
  await reports.eval(SLOW_SCRIPT, 1, 'report:daily')
  const stopping = new AbortController()
  const running = (async () => {
    while (!stopping.signal.aborted) {
      await Promise.all([
        setTimeout(TICK_MS),
        ...queues.map(({ tick }) => tick()),
        ...servers.flatMap((server, at) =>
          [0, 1, 2, 3].map((one) => server.get(one < 3 ? 'config:flags' : `cart:${at % 3}`)),
        ),
        reports.xadd('orders', '*', 'order', 1),
        reports.xreadgroup('GROUP', 'billing', 'one', 'NOACK', 'STREAMS', 'orders', '>'),
      ])
    }
  })()
  return async () => {
    stopping.abort()
    await running
    await Promise.all(queues.flatMap(({ queue, worker }) => [worker.close(), queue.close()]))
    for (const client of [...servers, reports]) client.disconnect()
  }
}

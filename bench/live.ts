// The row of `npm run bench` for live views: 1,000 pages on one follower, each with its own token, follow a leaderboard.
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { WebSocket } from 'ws'
import { connect } from '../src/client/client.ts'
import { cpuMs } from './targets.ts'
import type { Target } from './targets.ts'

export const LIVE_ROW = '1,000 pages follow a leaderboard'
const [PAGE_COUNT, OPENING_AT_ONCE] = [1_000, 50]
const CHANGE_INTERVAL_MS = 10
const PLAYER_COUNT = 1_000
const CATCH_UP_MS_MAX = 10_000
const COMMAND = JSON.stringify(['ZRANGE', 'board', 0, 9, 'REV', 'WITHSCORES'])

/** Each change has the next score. A page is behind from the moment at which the first change that it lacks was sent. */
export async function measureLive(target: Target, seconds: number, warmUpSeconds: number): Promise<void> {
  const { pid = 0, redisPort = 0, url = '' } = target.nodes?.[1] ?? {}
  const insi = connect(url, target.token)
  const [writer, observer] = [target.redisPort ?? 0, redisPort].map(
    (port) => new Redis({ port, password: target.token }),
  ) as [Redis, Redis]
  const sentMs: number[] = []
  let behindMs: number[] = []
  const open = async (at: number) => {
    const token = await insi.keys.createToken({ permissions: ['read'], keyPrefixes: ['board', `user:${at}:`] })
    const query = new URLSearchParams({ command: COMMAND, token }).toString()
    const page = { socket: new WebSocket(`${url.replace('http', 'ws')}/db/api/v1/redis/live?${query}`), score: 0 }
    page.socket.on('message', (frame: Buffer) => {
      const score = Number(/"score":(\d+)/.exec(frame.toString('latin1', 0, 100))?.[1] ?? 0)
      if (score > page.score) behindMs.push(performance.now() - (sentMs[page.score] ?? 0))
      page.score = score
    })
    await once(page.socket, 'open')
    return page
  }
  const pages: Awaited<ReturnType<typeof open>>[] = []
  const change = async (forSeconds: number): Promise<void> => {
    const writes: Promise<unknown>[] = []
    for (const startMs = performance.now(); writes.length * CHANGE_INTERVAL_MS < 1_000 * forSeconds;) {
      const waitMs = startMs + writes.length * CHANGE_INTERVAL_MS - performance.now()
      if (waitMs > 0) await pause(waitMs)
      const score = sentMs.push(performance.now())
      writes.push(writer.zadd('board', score, `player ${score % PLAYER_COUNT}`))
    }
    await Promise.all(writes)
    for (
      const endMs = performance.now() + CATCH_UP_MS_MAX;
      pages.some(({ score }) => score < sentMs.length);
      await pause(5)
    )
      if (performance.now() > endMs) throw new Error('not all pages have got the last change')
  }
  const readCount = async (): Promise<number> =>
    Number(/cmdstat_zrange:calls=(\d+)/.exec(await observer.info('commandstats'))?.[1] ?? 0)
  try {
    while (pages.length < PAGE_COUNT)
      pages.push(...(await Promise.all(Array.from({ length: OPENING_AT_ONCE }, (_, at) => open(pages.length + at)))))
    await change(warmUpSeconds)
    behindMs = []
    const [readsBefore, cpuBeforeMs] = [await readCount(), cpuMs(pid)]
    await change(seconds)
    const core = `${Math.round((cpuMs(pid) - cpuBeforeMs) / seconds / 10)}%`
    const perSecond = [1_000 / CHANGE_INTERVAL_MS, ((await readCount()) - readsBefore) / seconds].map(Math.round)
    behindMs.sort((one, other) => one - other)
    const behind = [0.5, 0.99, 1].map((share) => Math.round(behindMs[Math.ceil(share * behindMs.length) - 1] ?? 0))
    console.log(
      '\n| live views | changes/s | reads/s | ms behind: median | p99 | most | of a core |\n|---|---|---|---|---|---|---|',
    )
    console.log(`| ${[LIVE_ROW, ...perSecond, ...behind, core].join(' | ')} |`)
  } finally {
    for (const { socket } of pages) socket.terminate()
    for (const one of [writer, observer]) one.disconnect()
    insi.close()
  }
}

// What a node notes about the traffic of tenants is right at any rate, and its memory is bounded.
import { systemClock } from '../../../../src/base/clock.ts'
import { CommandFeeds } from '../../../../src/services/monitoring/command-feeds.ts'
import { HotKeys } from '../../../../src/services/monitoring/hot-keys.ts'
import { STANDARD_DATABASES } from '../../../../src/state/database-keys.ts'

let nowMs = 0
const clock = { ...systemClock, monotonicMs: () => nowMs }

function use(hotKeys: HotKeys, tenantId: number, name: () => string): void {
  const sampler = hotKeys.samplerOf(tenantId, nowMs)
  if (sampler.wants()) sampler.add(STANDARD_DATABASES.value, Buffer.from(name()), false)
}

/** Of ten requests, three go to one key, one goes to another, and the others each have their own. */
function load(hotKeys: HotKeys, perSecond: number, seconds: number, prefix = ''): void {
  for (let at = 0; at < perSecond * seconds; at += 1, nowMs += 1_000 / perSecond)
    use(hotKeys, 1, () => prefix + (['hot', 'hot', 'hot', 'warm'][at % 10] ?? `cold${at}`))
}

const ratesOf = (hotKeys: HotKeys, tenantId = 1) =>
  hotKeys.of(tenantId).keys.toSorted((one, other) => other.readsPerSecond - one.readsPerSecond)

test.each([10, 500, 20_000])('hot keys have their rates at %i requests a second, and no others look hot', (rate) => {
  const hotKeys = new HotKeys(clock)
  load(hotKeys, rate, 45)
  const [hot, warm, other] = ratesOf(hotKeys)

  expect([hot?.key, warm?.key]).toEqual(['hot', 'warm'])
  expect(hot!.readsPerSecond / rate).toBeCloseTo(0.3, 1)
  expect(Math.abs(warm!.readsPerSecond / rate - 0.1)).toBeLessThan(0.02)
  expect(other?.readsPerSecond ?? 0).toBeLessThan(0.03)
})

test('a burst is forgotten after a minute, and a quiet application is then counted exactly', () => {
  const hotKeys = new HotKeys(clock)
  load(hotKeys, 20_000, 2, 'old')
  load(hotKeys, 10, 60)
  expect(ratesOf(hotKeys)[0]).toMatchObject({ key: 'hot', readsPerSecond: expect.closeTo(3, 0.5) })
  nowMs += 60_000
  expect(ratesOf(hotKeys)).toEqual([])
})

test('many tenants share the memory for hot keys, and each keeps its hottest', () => {
  const hotKeys = new HotKeys(clock)
  const tenants = Array.from({ length: 1_000 }, (_, at) => at)
  for (const id of tenants)
    for (let at = 0; at < 60; at += 1) use(hotKeys, id, () => (at % 3 === 0 ? 'hot' : String(at).padEnd(600)))
  const kept = tenants.map((id) => ratesOf(hotKeys, id))

  expect(kept.flat().reduce((sum, { key }) => sum + key.length, 0)).toBeLessThan(8 * 1024 * 1024)
  expect(new Set(kept.map(([first]) => first?.key))).toEqual(new Set(['hot']))
})

test('the samples of many busy tenants are limited, and a quiet one among them still finds its hot key', () => {
  const hotKeys = new HotKeys(clock)
  let sampleCount = 0
  for (let at = 0; at < 30 * 20_000; at += 1, nowMs += 1 / 20) {
    if (at === 20 * 20_000) sampleCount = 0
    use(hotKeys, 2 + (at % 200), () => ((sampleCount += 1), 'busy'))
    if (at % 2_000 === 0) use(hotKeys, 1, () => (at % 4_000 === 0 ? 'hot' : `cold${at}`))
  }

  expect(sampleCount / 10).toBeLessThan(4_400)
  expect(ratesOf(hotKeys)[0]).toMatchObject({ key: 'hot', readsPerSecond: expect.closeTo(5, -0.5) })
  expect(ratesOf(hotKeys, 2)[0]!.readsPerSecond / 100).toBeCloseTo(1, 0)
})

test('a monitor that falls behind learns how many lines it has missed', () => {
  const feeds = new CommandFeeds(clock)
  expect(feeds.isWanted(1)).toBe(false)
  const { next } = feeds.read(1, undefined)
  for (let at = 0; at < 2_000; at += 1)
    feeds.add(1, { db: 0, address: '::1', port: 1 }, [Buffer.alloc(999, 'x')], 'keys')
  const { lines, next: end, skippedCount } = feeds.read(1, next)

  expect(lines.length).toBeLessThan(1_024)
  expect(lines[0]?.[0]).toContain(' [0 [::1]:1] "xx')
  expect(lines.length + skippedCount).toBe(2_000)
  expect(feeds.read(1, end)).toMatchObject({ lines: [], skippedCount: 0 })
})

test.each([
  [1, 1],
  [1, 24],
  [64, 2],
])(
  'what %i tenants with %i monitors each get from a node is limited, and nothing is missed silently',
  (count, each) => {
    const feeds = new CommandFeeds(clock)
    const tenants = Array.from({ length: count }, (_, id) => id)
    const monitors = tenants.flatMap((id) =>
      Array.from({ length: each }, () => ({ id, after: feeds.read(id, undefined).next, lineCount: 0 })),
    )
    const args = [Buffer.alloc(999, 'x')]
    let lastSecondBytes = 0
    for (let round = 0; round < 20; round += 1) {
      nowMs += 100
      for (const id of tenants)
        for (let at = 0; at < 400; at += 1) feeds.add(id, { db: 0, address: '', port: 1 }, args, 'keys')
      for (const one of monitors) {
        const { lines, next, skippedCount } = feeds.read(one.id, one.after)
        one.after = next
        one.lineCount += lines.length + skippedCount
        if (round >= 10) lastSecondBytes += lines.length * 1_000
      }
    }

    const limitBytes = Math.min(count, 16) * 2 * 1024 * 1024
    expect(lastSecondBytes / limitBytes).toBeLessThan(1)
    expect(lastSecondBytes / limitBytes).toBeGreaterThan(0.8)
    expect(new Set(monitors.map(({ lineCount }) => lineCount))).toEqual(new Set([8_000]))
  },
)

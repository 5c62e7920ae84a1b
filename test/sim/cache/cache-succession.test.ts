// A new primary, or a restarted node, that has to get the cache from another member.
import { must } from '../../../src/base/assert.ts'
import { delay } from '../../../src/base/clock.ts'
import { scenario, set } from './cache-scenario.ts'

describe('a new primary without a copy from the in-sync set', () => {
  /** Only `a` and `c` have the newest entry. */
  async function prepare() {
    const all = scenario()
    const { a, b, pass, startAll, submit, world } = all
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
    world.cut(a, b)
    await submit(a, set('x', 'newer'))
    world.kill(a)
    world.heal()
    await world.run(world.start(a))
    const untilLeading = async (): Promise<number> => {
      const startMs = world.clock.monotonicMs()
      while (b.process?.group.isLeading !== true) await pass(100)
      return world.clock.monotonicMs() - startMs
    }
    return { ...all, untilLeading }
  }

  test('waits for a member that is silent for half a minute', async () => {
    const { b, c, read, untilLeading, world } = await prepare()
    world.pause(c, 30_000)
    world.elect(b)
    await untilLeading()
    expect(await read(b, 'x')).toBe('newer')
  })

  test('begins with an empty cache if that member stays silent', async () => {
    const { b, c, read, untilLeading, world } = await prepare()
    world.kill(c)
    world.elect(b)
    expect(await untilLeading()).toBeLessThan(65_000)
    expect(await read(b, 'x')).toBeUndefined()
  })

  test('does not wait long if most members have crashed', async () => {
    const { b, c, untilLeading, world } = await prepare()
    for (const node of [b, c]) world.kill(node)
    await world.run(world.start(b))
    world.elect(b)
    expect(await untilLeading()).toBeLessThan(7_000)
  })

  test('does not count the time in which it was paused itself', async () => {
    const { b, c, pass, read, untilLeading, world } = await prepare()
    world.pause(c, 92_000)
    world.elect(b)
    await pass(500)
    world.pause(b, 90_000)
    await untilLeading()
    expect(await read(b, 'x')).toBe('newer')
  })

  test.each([3_500, 8_000])('gets a copy whose messages take %d ms each', async (delayMs) => {
    const { b, read, untilLeading, world } = await prepare()
    world.delayOf = (to, { type }) => (to === b && type === 'cache-copy' ? delayMs : 0)
    world.elect(b)
    const pauseMs = await untilLeading()
    expect([await read(b, 'x'), pauseMs < 5 * delayMs]).toEqual(['newer', true])
  })

  test('gives up on a copy that never arrives', async () => {
    const { b, read, untilLeading, world } = await prepare()
    world.delayOf = (to, { type }) => (to === b && type === 'cache-copy' ? 3_600_000 : 0)
    world.elect(b)
    expect(await untilLeading()).toBeLessThan(90_000)
    expect(await read(b, 'x')).toBeUndefined()
  })
})

test('a node that hears of the next primary while it takes over passes on no copy with a gap', async () => {
  const { a, b, c, pass, read, startAll, submit, world } = scenario()
  await startAll()
  world.elect(c)
  await submit(c, set('x', 'first'))
  await pass(1_000)
  const { machine } = a.process as NonNullable<typeof a.process>
  const reload = machine.reload.bind(machine)
  machine.reload = async () => {
    await new Promise<void>((resolve) => void world.clock.after(200, resolve))
    return reload()
  }
  world.elect(a)
  await pass(100)
  // Only the cache on `a` learns of this election, but not its Raft.
  world.cut(a, b)
  world.elect(b)
  world.heal()
  await pass(1_000)
  world.delayOf = (to) => (to === c ? 60_000 : 0)
  await submit(b, set('y', 'second'))
  await pass(100)
  world.elect(b)
  await submit(b, set('z', 'third'))
  await pass(100)
  world.delayOf = () => 0
  world.elect(a)
  await pass(2_000)
  expect([await read(c, 'x'), await read(c, 'y'), await read(c, 'z')]).toEqual(['first', 'second', 'third'])
})

test.each([
  { what: 'the last message is lost', isDelivered: false, readMs: 0, isLost: true },
  { what: 'the last response is lost', isDelivered: true, readMs: 0, isLost: true },
  { what: 'it takes minutes to read the copy', isDelivered: true, readMs: 180_000, isLost: false },
  { what: 'it reads for minutes, and the response is lost', isDelivered: true, readMs: 180_000, isLost: true },
])('a member gets one copy, and changes soon after that, if $what', async ({ isDelivered, isLost, readMs }) => {
  const { a, c, pass, startAll, submit, world } = scenario()
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  world.kill(c)
  await world.run(world.start(c))
  const { group, machine, responders } = must(c.process, 'it runs')
  let [copyCount, endCount] = [0, 0]
  const beginInstall = machine.beginInstall.bind(machine)
  machine.beginInstall = async () => {
    copyCount += 1
    const incoming = await beginInstall()
    const verify = incoming.verify.bind(incoming)
    incoming.verify = () => delay(world.clock, readMs).then(verify)
    return incoming
  }
  const respond = must(responders.get('cache-copy'), 'it accepts copies')
  responders.set('cache-copy', async (request, address) => {
    if (request.type !== 'cache-copy' || request.data.length > 0 || endCount++ > 0) return respond(request, address)
    const response = isDelivered ? await respond(request, address) : null
    return isLost ? null : response
  })
  await pass(2_000)
  expect(endCount).toBeGreaterThan(0)
  // More than a primary keeps if no member needs it.
  for (let count = 0; count < 12; count += 1) await submit(a, set('y', 'y'.repeat(512 * 1024)))
  await submit(a, set('x', 'new'))
  await pass(readMs + 500)
  expect([copyCount, group.reader.get('cache', 0, Buffer.from('x'), 0)?.value.toString()]).toEqual([1, 'new'])
})

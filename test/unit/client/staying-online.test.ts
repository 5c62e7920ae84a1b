// A page stays current while tokens expire and nodes freeze.
import type { InsiClient } from '../../../src/client/client.ts'
import type { ResumingOptions } from '../../../src/client/transport/resuming-stream.ts'
import { LONG_MESSAGE_COMMENT } from '../../../src/contract/event-routes.ts'
import { FakeNodes } from './fake-nodes.ts'

const HOUR_MS = 3_600_000

type Follow = (insi: InsiClient, options: ResumingOptions, take: (number: unknown) => void) => Promise<void>
const followView: Follow = async (insi, options, take) => {
  for await (const result of insi.live(['XREAD', 'STREAMS', 's', '$'], options)) take(result)
}
const followEvents: Follow = async (insi, options, take) => {
  for await (const { data } of await insi.events.subscribe('t', options)) take(data)
}
const followChanges: Follow = async (insi, options, take) => {
  for await (const { revision } of await insi.values.watch('', options)) take(revision)
}
const followEntries: Follow = async (insi, options, take) => {
  for await (const view of insi.values.live('', options)) take(view)
}
const STREAMS = [
  ['a live view', followView],
  ['a subscription', followEvents],
  ['a watch', followChanges],
] as const

let nodes: FakeNodes
beforeEach(() => (nodes = new FakeNodes()))

function start(follow: Follow, insi: InsiClient, options: ResumingOptions = {}) {
  const [numbers, states]: [unknown[], unknown[]] = [[], []]
  const onConnection = (isOnline: boolean, reason?: Error): void => void states.push(reason?.message ?? isOnline)
  follow(insi, { ...options, onConnection }, (one) => numbers.push(one)).catch((error) => states.push(error))
  return { numbers, states }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1)

describe.each(STREAMS)('%s', (_name, follow) => {
  test('leaves a frozen node within ten seconds, and misses nothing', async () => {
    const page = start(follow, nodes.connect('key'))
    await nodes.pass(0)
    await nodes.pass(1_000)
    nodes.add()
    await nodes.pass(20_000)
    nodes.frozen.add('a')
    nodes.add()
    await nodes.pass(8_000)
    expect([page, nodes.opened]).toEqual([{ numbers: [1, 2], states: [true, false, true] }, ['a', 'b']])
  })

  test('does not wait ten seconds for a node that is frozen from the start', async () => {
    nodes.frozen.add('a')
    const page = start(follow, nodes.connect('key'))
    await nodes.pass(8_000)
    expect([page.states, nodes.opened]).toEqual([[true], ['b']])
  })

  test('stays on a node that does not promise frequent heartbeats', async () => {
    nodes.isOld = true
    const page = start(follow, nodes.connect('key'))
    await nodes.pass(70_000)
    expect([page.states, nodes.opened]).toEqual([[true], ['a']])
  })

  test.each([0, HOUR_MS, -HOUR_MS])('renews its token unnoticed with a clock that is %d ms ahead', async (aheadMs) => {
    // Too slow to be called only when the token has expired.
    const slowly = () => new Promise<string>((give) => nodes.clock.after(3_500, () => give(nodes.token())))
    const page = start(follow, nodes.connect(slowly, aheadMs))
    await nodes.pass(4_000)
    for (let second = 0; second < 60; second += 1) {
      nodes.add()
      await nodes.pass(1_000)
    }
    expect(page).toEqual({ numbers: upTo(60), states: [true] })
    expect(nodes.statuses).toEqual([200, 200, 200, 200])
    expect(nodes.tokenCount).toBeLessThan(6)
  })

  test('continues unnoticed with the token from refreshToken', async () => {
    const insi = nodes.connect(nodes.token)
    const page = start(follow, insi)
    await nodes.pass(1_000)
    nodes.add()
    await nodes.pass(0)
    nodes.add()
    await insi.refreshToken()
    nodes.add()
    await nodes.pass(5_000)
    expect([page, nodes.opened]).toEqual([{ numbers: [1, 2, 3], states: [true] }, ['a', 'a']])
  })

  test('does not stay on a token that was requested before refreshToken', async () => {
    const slowly = () => new Promise<string>((give) => nodes.clock.after(2_000, () => give(nodes.token())))
    let getToken: () => Promise<string> | string = slowly
    const insi = nodes.connect(() => getToken())
    const page = start(follow, insi)
    await nodes.pass(1_000)
    getToken = nodes.token
    await insi.refreshToken()
    await nodes.pass(2_000)
    nodes.add()
    await nodes.pass(1_000)
    expect([page, nodes.opened]).toEqual([{ numbers: [1], states: [true] }, ['a', 'a']])
  })

  test('is offline if its next token takes too long, and says why', async () => {
    let getToken = (): Promise<string> | string => nodes.token()
    const page = start(
      follow,
      nodes.connect(() => getToken()),
    )
    await nodes.pass(1_000)
    getToken = () => new Promise(() => {})
    await nodes.pass(30_000)
    getToken = nodes.token
    await nodes.pass(10_000)
    expect(page.states).toEqual([true, false, 'could not get a token: no answer within 10000 ms', true])
  })
})

test.each([...STREAMS, ['a live list', followEntries] as const])(
  '%s that waits for its first token reports what the function returns',
  async (_name, follow) => {
    const insi = nodes.connect(() => '<!doctype html>\n<html></html>\n')
    const page = start(follow, insi, { waitForReady: true })
    await nodes.pass(5_000)
    expect(page.states).toEqual(['could not get a token: the function returned HTML instead of a token'])
  },
)

test('a page that was busy first reads what has arrived', async () => {
  const page = start(followEvents, nodes.connect('key'))
  await nodes.pass(1_000)
  nodes.keepClientBusy(30_000)
  nodes.add()
  await nodes.pass(5_000)
  expect(page).toEqual({ numbers: [1], states: [true] })
})

test('a long message can take longer than a heartbeat, but the next one cannot', async () => {
  const page = start(followEvents, nodes.connect('key'))
  await nodes.pass(1_000)
  nodes.write(`${LONG_MESSAGE_COMMENT}\n\n`)
  nodes.frozen.add('a')
  await nodes.pass(30_000)
  nodes.frozen.clear()
  nodes.add()
  expect(page.states).toEqual([true])
  nodes.frozen.add('a')
  await nodes.pass(8_000)
  expect(nodes.opened).toEqual(['a', 'b'])
})

test('views that keep coming do not keep a page on a frozen node', async () => {
  const insi = nodes.connect('key')
  start(followView, insi)
  await nodes.pass(1_000)
  nodes.frozen.add('a')
  for (let count = 0; count < 4; count += 1) {
    start(followView, insi)
    await nodes.pass(2_000)
  }
  expect(nodes.opened.at(-1)).toBe('b')
})

test('the code of an error decides whether it ends a view', async () => {
  const page = start(followView, nodes.connect('key'))
  await nodes.pass(1_000)
  nodes.write('data: {"view":0,"error":"ERR","error_type":"OVERLOADED"}\n\n')
  nodes.add()
  nodes.write('data: {"view":0,"error":"ERR","error_type":"COMMAND_FAILED"}\n\n')
  await nodes.pass(1_000)
  expect(page).toMatchObject({ numbers: [1], states: [true, 'ERR', true, { code: 'COMMAND_FAILED' }] })
})

test.each([0, HOUR_MS, -HOUR_MS])(
  'no request has an expired token with a clock that is %d ms ahead',
  async (aheadMs) => {
    const insi = nodes.connect(nodes.token, aheadMs)
    for (const pauseMs of [5_000, 10_000, 5_000, 45_000, 0]) {
      await insi.values.get('a')
      await nodes.pass(pauseMs)
    }
    nodes.clock.stepWallClock(HOUR_MS)
    await insi.values.get('a')
    expect([new Set(nodes.statuses), nodes.tokenCount]).toEqual([new Set([200]), 4])
  },
)

test('if a renewal fails, the token stays in use while it is valid', async () => {
  const insi = nodes.connect(() => (nodes.tokenCount === 0 ? nodes.token() : '{"token":"secret"}'))
  await insi.values.get('a')
  await expect(insi.refreshToken()).rejects.toThrow(
    /^could not get a token: the function returned JSON instead of a token$/,
  )
  await nodes.pass(15_000)
  expect([await insi.values.get('a'), await insi.values.get('a')]).toEqual(['v', 'v'])
})

test.each(STREAMS)('%s that cannot connect at first says why, and keeps trying', async (_name, follow) => {
  nodes.frozen.add('a').add('b')
  const page = start(follow, nodes.connect('key'), { waitForReady: true })
  await nodes.pass(20_000)
  expect(page.states[0]).toMatch(/no answer.*allowedOrigins/)
  nodes.frozen.clear()
  await nodes.pass(20_000)
  expect(page.states.at(-1)).toBe(true)
})

// Nodes of a later release keep the formats of the one before. They have real identity files, and the test passes on their reports.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../../../src/base/assert.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { NodeIdentity } from '../../../../src/replication/identity/identity.ts'
import { FormatHold } from '../../../../src/replication/membership/format-hold.ts'
import { NodeDisk } from '../../../../src/storage/node-disk.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
/** The oldest release has neither recorded nor reported its version. */
const [SILENT, OLD, NEW] = [12, 13, 14]
const ALL = ['a', 'b', 'c']

interface Node {
  readonly supported: number
  readonly hold: FormatHold | null
  isRunning: boolean
}

let home: string
let release: string
let timeMs: number
let newestInData: number
const members = new Map<string, Node>()

beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-hold-'))
  timeMs = 1_800_000_000_000
  newestInData = 0
  release = '1.0.0'
  members.clear()
})
afterEach(async () => {
  for (const nodeId of members.keys()) await stop(nodeId)
  await rm(home, { recursive: true })
})

const versionOf = ({ hold, supported }: Node): number => hold?.commandVersion ?? supported
const clusterVersion = (): number => Math.min(...[...members.values()].map(versionOf))
const ends = (): unknown[] => [...members.values()].map(({ hold }) => hold?.untilMs)

async function stop(nodeId: string): Promise<void> {
  const node = members.get(nodeId)
  if (node !== undefined) node.isRunning = false
  await node?.hold?.saved
}

async function start(nodeIds: readonly string[], supported: number, wanted: number | 'auto' = 'auto'): Promise<void> {
  for (const nodeId of nodeIds) {
    await stop(nodeId)
    members.delete(nodeId)
    const disk = new NodeDisk(path.join(home, nodeId))
    await disk.makeDirectory('')
    const identity = await NodeIdentity.open({ disk, nodeId, random: systemRandom })
    const hasFormatsOf = (version: number): boolean => version >= newestInData
    const hold =
      supported === SILENT
        ? null
        : new FormatHold({ identity, log: silentLog, release, supported, wanted, hasFormatsOf })
    await identity.beginRun(systemRandom.uuid(), { term: 0, index: 0, lastTerm: 0 }, hold?.record)
    hold?.begin(clusterVersion())
    members.set(nodeId, { supported, hold, isRunning: true })
    pass(MINUTE_MS)
  }
}

/** Moves the clocks, and lets the running nodes exchange reports until all know them. */
function pass(durationMs: number): void {
  timeMs += durationMs
  const running = [...members].flatMap(([id, { hold, isRunning }]) => (isRunning && hold !== null ? { id, hold } : []))
  for (const { id, hold } of [...running, ...running, ...running]) {
    const others = [...members.keys()].filter((other) => other !== id)
    hold.tick({ others, timeMs, monotonicMs: timeMs, hasOneVoter: others.length === 0 })
    for (const other of running) if (other.id !== id) other.hold.onReport(id, hold.report, timeMs)
  }
}

function expectHeldUntil(untilMs: number, before: number, after: number): void {
  expect(ends()).toContain(untilMs)
  pass(untilMs - 1 - timeMs)
  expect(clusterVersion()).toBe(before)
  pass(1)
  expect(clusterVersion()).toBe(after)
}

test('a new cluster has all features at once, also after a restart', async () => {
  await start(ALL, NEW)
  expect(clusterVersion()).toBe(NEW)
  await start(ALL, NEW)
  expect([clusterVersion(), ...ends()]).toEqual([NEW, undefined, undefined, undefined])
})

describe.each([SILENT, OLD])('after an upgrade from version %d', (before) => {
  beforeEach(() => start(ALL, before))

  test('the day begins with the last node, and restarts neither extend nor repeat it', async () => {
    await start(['a', 'b'], NEW)
    pass(2 * DAY_MS)
    expect(ends()).toEqual([undefined, null, null])
    await start(['c'], NEW)
    const untilMs = timeMs + DAY_MS
    pass(10 * HOUR_MS)
    await start(ALL, NEW)
    expectHeldUntil(untilMs, before, NEW)
    await start(['a'], NEW)
    expect(clusterVersion()).toBe(NEW)
  })

  test.each([[['b']], [ALL]])('a rollback of %j and a second upgrade start a new day', async (nodeIds) => {
    await start(ALL, NEW)
    pass(20 * HOUR_MS)
    await start(nodeIds, before)
    pass(2 * DAY_MS)
    await start(nodeIds, NEW)
    expectHeldUntil(timeMs + DAY_MS, before, NEW)
  })

  test('nodes that lose their disks continue the same day', async () => {
    await start(ALL, NEW)
    const untilMs = timeMs + DAY_MS
    for (const nodeId of ALL) {
      await stop(nodeId)
      await rm(path.join(home, nodeId), { recursive: true })
      await start([nodeId], NEW)
    }
    expectHeldUntil(untilMs, before, NEW)
  })

  test('by a move to new machines, the day begins when the last old one is removed', async () => {
    await start(['d', 'e', 'f'], NEW)
    pass(2 * DAY_MS)
    for (const nodeId of ALL) {
      await stop(nodeId)
      members.delete(nodeId)
    }
    pass(1)
    expectHeldUntil(timeMs + DAY_MS, before, NEW)
  })
})

describe('during the day', () => {
  beforeEach(async () => {
    await start(ALL, OLD)
    await start(ALL, NEW)
  })

  test('a member that goes down delays the end until it is back', async () => {
    await stop('c')
    pass(2 * DAY_MS)
    expect([...members.values()].map(versionOf)).toEqual([OLD, OLD, OLD])
    await start(['c'], NEW)
    expect(clusterVersion()).toBe(NEW)
  })

  test('a confirmation ends it for good', async () => {
    await start(ALL, NEW, NEW)
    expect(clusterVersion()).toBe(NEW)
    await start(ALL, NEW)
    expect(clusterVersion()).toBe(NEW)
  })

  test('a release that the operator names is kept until the option is removed', async () => {
    await start(ALL, NEW, OLD)
    pass(2 * DAY_MS)
    expect(clusterVersion()).toBe(OLD)
    await start(ALL, NEW)
    expect(clusterVersion()).toBe(NEW)
  })

  test('nothing is kept if the data already has a newer format', () => {
    newestInData = NEW
    pass(1)
    expect(clusterVersion()).toBe(NEW)
  })
})

test('a single node does not count a jump of its clock', async () => {
  await start(['a'], OLD)
  await start(['a'], NEW)
  await stop('a')
  timeMs += 30 * DAY_MS
  await start(['a'], NEW)
  pass(30 * DAY_MS)
  const untilMs = must(members.get('a')?.hold?.untilMs, 'the hold goes on')
  expect(untilMs).toBe(timeMs + DAY_MS)
  while (timeMs < untilMs - 10 * MINUTE_MS) pass(10 * MINUTE_MS)
  expectHeldUntil(untilMs, OLD, NEW)
})

test('a node knows whether its cluster has ever run an earlier release', async () => {
  const areOriginal = (): unknown[] => [...members.values()].map(({ hold }) => hold?.record.isOriginal === true)
  await start(ALL, OLD)
  await start(ALL, OLD)
  expect(areOriginal()).toEqual([true, true, true])
  await start([...ALL, 'd'], NEW)
  expect(areOriginal()).toEqual([false, false, false, false])
})

test('a release with the same formats counts as an upgrade', async () => {
  await start(ALL, OLD)
  release = '1.1.0'
  await start(['a'], OLD)
  expect(ALL.map((nodeId) => members.get(nodeId)?.hold?.record.isOriginal)).toEqual([false, true, true])
})

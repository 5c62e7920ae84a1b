// Situations in which the cache in memory could lose or resurrect entries.
import { InsiError } from '../../../src/base/errors.ts'
import { openWholeSnapshot } from '../../../src/cache/cache-state.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../../../src/contract/limits.ts'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { directOf } from '../../../src/state/commands/commands.ts'
import type { Command } from '../../../src/state/commands/commands.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../../../src/storage/memory-store.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { at, scenario, set } from './cache-scenario.ts'
import type { CacheNode } from './cache-world.ts'

type Scenario = ReturnType<typeof scenario>

const remove = (key: string): Command => ({ type: 'kv.delete', ...at(key), space: 'cache' })

let world: Scenario['world'], a: CacheNode, b: CacheNode, c: CacheNode
let pass: Scenario['pass'], read: Scenario['read'], startAll: Scenario['startAll'], submit: Scenario['submit']
beforeEach(() => {
  ;({ a, b, c, pass, read, startAll, submit, world } = scenario())
})

const endAll = async (): Promise<void> => {
  for (const node of world.nodes) await world.run(world.end(node))
}

async function untilValue(key: string): Promise<void> {
  while ((await world.valueOf(key)) === undefined) await world.step()
}
async function untilLocal(node: CacheNode, key: string): Promise<void> {
  while (!world.isLocal(node, key)) await world.step()
}

test('a copy keeps its lease between rare reads, but not forever', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  await untilLocal(b, 'x')
  for (const pauseMs of [333, 5_000]) {
    await pass(pauseMs)
    expect(world.isLocal(b, 'x')).toBe(true)
  }
  await pass(61_000)
  expect(world.isLocal(b, 'x')).toBe(false)
})

test('a primary with the only copy acknowledges nothing if another leader confirms its barrier', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  world.delayOf = () => 100_000
  await submit(a, set('x', 'alone'))
  world.onBarrier = () => {
    world.onBarrier = () => {}
    world.elect(b)
  }
  const written = a.process!.group.proposeHere(encodeCommand(set('x', 'new')))
  await expect(world.run(written)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

test('after an upgrade, the first leader dies before others have the entries', async () => {
  await world.changeState(set('x', 'old'))
  await startAll()
  world.delayOf = (_to, { type }) => (type === 'cache-copy' ? 500 : 0)
  world.elect(a)
  await pass(300)
  world.kill(a)
  world.elect(b)
  expect(await read(b, 'x')).toBe('old')
})

test.each([
  ['root may not use the cache', { memoryBytes: 0 }],
  ['the cache of root is full', { memoryBytes: 100 }],
])('no entry is lost if the complete copies cannot be recorded, because %s', async (_, limits) => {
  await world.changeState({ type: 'limits.set', timeMs: 1, tenantId: 0, limits })
  if (limits.memoryBytes > 0) await world.changeState(set('x', 'x'.repeat(95)))
  await startAll()
  world.elect(a)
  await pass(10_000)
  world.elect(b)
  expect(await read(b, 'x')).toBe(limits.memoryBytes > 0 ? 'x'.repeat(95) : undefined)
})

test('writes go on if a node dies while the disks are full', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  await pass(1_000)
  world.refuse = (data, machine) => machine.refuseForRoom(data, 'growth')
  world.kill(b)
  await submit(a, set('x', 'new'))
  expect(await read(c, 'x')).toBe('new')
})

test('what was written during a rollback remains', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'in memory'))
  world.kill(a)
  world.elect(b)
  await world.changeState(set('y', 'during the rollback'))
  await submit(b, set('z', 'at once'))
  await pass(3_000)
  expect([await read(b, 'y'), await read(b, 'z')]).toEqual(['during the rollback', 'at once'])
})

test('a stored copy does not count if an earlier release has run since', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'long ago'))
  await pass(1_000)
  await endAll()
  for (const node of world.nodes) node.startCount += 1
  await world.changeState(set('x', 'newer'))
  await world.changeState(remove('x'))
  await startAll()
  world.elect(a)
  expect(await read(a, 'x')).toBeUndefined()
})

test('entries outlive two planned restarts in a row', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'kept'))
  await pass(1_000)
  for (let count = 0; count < 2; count += 1) {
    await endAll()
    await startAll()
  }
  world.elect(a)
  expect(await read(a, 'x')).toBe('kept')
})

test('a copy that arrives late does not replace what the leader has', async () => {
  await startAll()
  world.elect(b)
  await submit(b, set('x', 'old'))
  await pass(1_000)
  world.kill(a)
  await submit(b, set('x', 'older'))
  await pass(1_000)
  await world.run(world.start(a))
  // The first member that is asked for its copy hangs.
  let isFirst = true
  world.delayOf = (_to, { type }) => {
    const delayMs = type === 'cache-fetch' && isFirst ? 8_000 : 0
    if (type === 'cache-fetch') isFirst = false
    return delayMs
  }
  world.elect(a)
  await submit(a, set('x', 'new'))
  await submit(a, remove('y'))
  await pass(20_000)
  expect([await read(a, 'x'), await read(c, 'x')]).toEqual(['new', 'new'])
})

test('a member drops its outdated copy if there is no room for the new one beside it', async () => {
  const [mib, count] = [1024 * 1024, 19]
  world.sizeBytesMax = 10 * mib
  const fill = async (letter: string): Promise<void> => {
    for (let at = 0; at < count; at += 1) await submit(a, set(`key${at}`, letter.repeat(mib / 2)))
  }
  await startAll()
  world.elect(a)
  await fill('a')
  await pass(1_000)
  await world.run(world.end(c))
  await fill('b')
  await world.run(world.start(c))
  let mostBytes = 0
  world.delayOf = () => {
    const { replacementBytes = 0, sizeBytes = 0 } = c.process?.stores ?? {}
    mostBytes = Math.max(mostBytes, sizeBytes + replacementBytes)
    return 0
  }
  await pass(5_000)
  expect((await read(c, 'key0'))?.[0]).toBe('b')
  // A part of the new copy arrives before the old one is dropped.
  expect(mostBytes).toBeLessThan(world.sizeBytesMax + 2 * mib)
})

test('a slow member does not delay writes again and again', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', '0'))
  await pass(1_000)
  world.delayOf = (to, { type }) => (to === c && type === 'cache-changes' ? 700 : 0)
  const startMs = world.clock.monotonicMs()
  const count = 500
  for (let number = 0; number < count; number += 1) {
    await submit(a, set('x', String(number)))
    await pass(100)
  }
  expect(world.clock.monotonicMs() - startMs - count * 100).toBeLessThan(count * 20)
})

describe('a member that has delayed writes gets its lease back in time', () => {
  async function delayOneWrite(member: CacheNode): Promise<void> {
    world.delayOf = (to, { type }) => (to === member && type === 'cache-changes' ? 700 : 0)
    await submit(a, set('x', '1'))
    world.delayOf = () => 0
  }

  async function hasLease(member: CacheNode): Promise<boolean> {
    await read(member, 'x')
    await pass(200)
    return world.isLocal(member, 'x')
  }

  beforeEach(async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', '0'))
    await pass(1_000)
  })

  test('if the log has refused to remove it several times', async () => {
    let refusalCount = 0
    world.refuse = () => {
      if (refusalCount === 4) return undefined
      refusalCount += 1
      throw new InsiError('OVERLOADED', 'too many writes are already waiting')
    }
    await delayOneWrite(c)
    await pass(1_500)

    expect([refusalCount, await hasLease(c)]).toEqual([4, true])
  })

  test('if it has replaced another slow member in the meantime', async () => {
    for (const leftOutMs of [1_000, 2_000]) {
      await delayOneWrite(c)
      await pass(leftOutMs + 500)
    }
    await delayOneWrite(c)
    await delayOneWrite(b)
    // It is only removed again while a write waits.
    const endMs = world.clock.monotonicMs() + 2_000
    while (world.clock.monotonicMs() < endMs) await submit(a, set('x', '2'))
    expect(await hasLease(c)).toBe(false)
    await pass(2_000)

    expect(await hasLease(c)).toBe(true)
  })
})

test('no increment is lost if txns, batches and single commands use the same entries', async () => {
  const random = new SeededRandom(1)
  await startAll()
  world.elect(a)
  const counts = new Map([
    ['k', 0],
    ['m', 0],
  ])
  for (const key of counts.keys()) await submit(a, set(key, '0'))
  const increment = async (): Promise<void> => {
    const key = random.int(2) === 0 ? 'k' : 'm'
    const oldValue = Buffer.from((await world.read(a, key)) ?? '')
    const next = String(Number(oldValue) + 1)
    world.logDelayMs = random.int(15)
    const kind = random.int(4)
    if (kind === 0) {
      await world.submit(a, {
        type: 'batch',
        timeMs: 1,
        tenantId: 0,
        commands: [set('o', '1', 'value'), set('o', '1')],
      })
      return
    }
    const compare = [{ type: 'value', space: 'cache', key: Buffer.from(key), value: oldValue }]
    const then = [...(kind === 1 ? [set('v', next, 'value')] : []), set(key, next)]
    const command =
      kind === 2
        ? { type: 'kv.cas', ...at(key), space: 'cache', oldValue, newValue: Buffer.from(next), ttlMs: 0 }
        : { type: 'txn', timeMs: 1, tenantId: 0, compare, then, else: [] }
    const result = await world.submit(a, command as Command)
    if (result.ok && result.succeeded !== false) counts.set(key, (counts.get(key) ?? 0) + 1)
  }
  const client = async (): Promise<void> => {
    for (let turn = 0; turn < 60; turn += 1) await increment()
  }
  await world.run(Promise.all(Array.from({ length: 6 }, client)))
  for (const [key, count] of counts) expect(await read(a, key)).toBe(String(count))
  expect(Math.min(...counts.values())).toBeGreaterThan(10)
})

test('a range of entries is deleted although txns keep using some of them', async () => {
  await startAll()
  world.elect(a)
  const progress = { isOver: false }
  world.logDelayMs = 5
  const client = async (number: number): Promise<void> => {
    await new Promise<void>((resolve) => void world.clock.after(number * 7, resolve))
    const then = [set(`v${number}`, '1', 'value'), set(`p:${number}`, '1')]
    while (!progress.isOver) await world.submit(a, { type: 'txn', timeMs: 1, tenantId: 0, compare: [], then, else: [] })
  }
  const clients = [1, 2, 3, 4].map(client)
  await pass(200)
  const range = { space: 'cache', prefix: Buffer.from('p:'), countMax: 1_000 } as const
  await submit(a, { type: 'kv.delete-range', timeMs: 1, tenantId: 0, ...range })
  progress.isOver = true
  await world.run(Promise.all(clients))
})

test('an entry that was deleted after an upgrade does not come back with a rollback', async () => {
  const commands = Array.from({ length: 1_000 }, (_, number) => set(`k${number}`, 'old'))
  await world.changeState({ type: 'batch', timeMs: 1, tenantId: 0, commands })
  await world.changeState(set('x', 'old'))
  await startAll()
  world.elect(a)
  await submit(a, remove('x'))
  world.kill(b)
  await world.changeState(set('y', 'during the rollback'))
  world.elect(c)
  await pass(10_000)
  expect([await read(c, 'x'), await read(c, 'y')]).toEqual([undefined, 'during the rollback'])
})

test('a healthy member still has everything after another one was slow a few times', async () => {
  await startAll()
  world.elect(a)
  for (let turn = 0; turn < 12; turn += 1) {
    world.delayOf = (to, { type }) => (to === c && type === 'cache-changes' ? 700 : 0)
    for (let number = 0; number < 3; number += 1) await submit(a, set('x', String(number)))
    world.delayOf = () => 0
    for (let number = 0; number < 30; number += 1) {
      await submit(a, set('x', String(number)))
      await pass(100)
    }
  }
  world.kill(c)
  const startMs = world.clock.monotonicMs()
  await submit(a, set('x', 'newest'))
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(2_000)
  await pass(5_000)
  world.kill(a)
  await world.run(world.start(c))
  world.elect(b)
  expect(await read(b, 'x')).toBe('newest')
})

test('a txn that needs more memory than its tenant may use changes nothing', async () => {
  await world.changeState({ type: 'limits.set', timeMs: 1, tenantId: 0, limits: { memoryBytes: 100_000 } })
  await startAll()
  world.elect(a)
  const evicting = (key: string, value: string): Command => ({ ...set(key, value), evict: true })
  for (let number = 0; number < 10; number += 1) {
    const commands = Array.from({ length: 1_000 }, (_, at) => evicting(`${number}-${at}`, 'old'))
    await submit(a, { type: 'batch', timeMs: 1, tenantId: 0, commands } as Command)
  }
  const then = [set('v', 'new', 'value'), evicting('x', 'x'.repeat(60_000)), evicting('y', 'y'.repeat(60_000))]
  const txn = { type: 'txn', timeMs: 1, tenantId: 0, compare: [], then, else: [] } as Command
  expect(await world.run(world.submit(a, txn))).toMatchObject({ ok: false, code: 'MEMORY_LIMIT_EXCEEDED' })
  expect(await world.valueOf('v')).toBeUndefined()
})

test('what an earlier leader said during an upgrade does not empty the cache of the next one', async () => {
  await world.changeState(set('x', 'old'))
  // The in-sync set does not fit into the quota of root, so the cache stays in the replicated state.
  await world.changeState({ type: 'limits.set', timeMs: 1, tenantId: 0, limits: { memoryBytes: 100 } })
  await startAll()
  world.elect(a)
  await pass(3_000)
  const responders = a.process?.responders
  const answer = responders?.get('cache-read')
  responders?.set('cache-read', async (request, address) => {
    const given = await answer?.(request, address)
    await new Promise<void>((resolve) => world.clock.after(500, resolve))
    return given
  })
  const early = world.read(b, 'x')
  await pass(20)
  await world.changeState({ type: 'limits.set', timeMs: 1, tenantId: 0, limits: { memoryBytes: 100_000 } })
  world.elect(b)
  await submit(b, set('y', 'new'))
  expect(await world.run(early)).toBe('old')
  expect(await read(b, 'y')).toBe('new')
})

test('a read that waited long shows nothing that can still be lost', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  await pass(1_000)
  const startMs = world.clock.monotonicMs()
  world.logDelayMs = 20_000
  world.delayOf = (to, { type }) => {
    if (to !== c || !type.startsWith('cache-')) return 0
    return world.clock.monotonicMs() - startMs < 4_700 ? 2_000 : 600
  }
  const writes = [world.submit(a, set('x', 'first')).catch(() => null)]
  await pass(1_000)
  writes.push(world.submit(a, set('x', 'second')).catch(() => null))
  await pass(1_500)
  const seen = await world.run(world.read(a, 'x').catch(() => null))
  world.kill(a)
  world.elect(c)
  world.logDelayMs = 0
  world.delayOf = () => 0
  const left = await read(c, 'x')
  expect([null, left]).toContain(seen)
  await world.run(Promise.all(writes))
})

test('watchers never see a change that a later leader does not have', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  await pass(1_000)
  const seen: string[] = []
  world.onHeard = (node, change) => {
    if (node === b && change.type === 'write') seen.push(String(change.value))
  }
  // Only b gets the next change, and the record of complete copies cannot change.
  world.logDelayMs = 20_000
  world.delayOf = (to, { type }) => (to === c && type.startsWith('cache-') ? 20_000 : 0)
  const write = world.submit(a, set('x', 'lost')).catch(() => null)
  await pass(100)
  world.kill(a)
  world.elect(b)
  await pass(500)
  world.logDelayMs = 0
  world.delayOf = () => 0
  world.elect(c)
  await submit(c, set('y', 'new'))
  expect(await read(b, 'x')).toBe('old')
  expect(seen).not.toContain('lost')
  await world.run(write)
})

test('a late command of an earlier release does not replace the cache in memory', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'in memory'))
  await pass(1_000)
  world.elect(b)
  expect(await world.run(world.proposeToLog(b, set('y', 'late')))).toMatchObject({ ok: false })
  expect(await read(b, 'x')).toBe('in memory')
})

test('a write does not wait long for a dead member because another one was slow earlier', async () => {
  await startAll()
  world.elect(a)
  for (let turn = 0; turn < 5; turn += 1) {
    await pass(1_000 * 2 ** turn)
    world.delayOf = (to, { type }) => (to === c && type === 'cache-changes' ? 700 : 0)
    for (let number = 0; number < 3; number += 1) await submit(a, set('x', String(number)))
    world.delayOf = () => 0
  }
  await pass(1_000)
  world.kill(b)
  const startMs = world.clock.monotonicMs()
  await submit(a, set('x', 'newest'))
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(1_500)
})

test('the retry of an old write does not bring its entry back after the cache was lost', async () => {
  await startAll()
  world.elect(a)
  const idempotencyKey = Buffer.alloc(16)
  idempotencyKey.writeUIntBE(world.clock.nowMs(), 0, 6)
  const once = { type: 'once', timeMs: 1, tenantId: 0, idempotencyKey, fingerprint: Buffer.alloc(16) } as const
  const write: Command = { ...once, command: set('x', 'old') as Extract<Command, { type: 'kv.set' }> }
  await submit(a, write)
  await submit(a, remove('x'))
  await pass(1_000)
  for (const node of world.nodes) world.kill(node)
  await startAll()
  world.elect(a)
  expect(await world.run(world.submit(a, write))).toMatchObject({ ok: false, code: 'IDEMPOTENCY_KEY_EXPIRED' })
  expect(await read(a, 'x')).toBeUndefined()
})

describe.each(['txn', 'batch'] as const)('a %s with a value and a cache entry', (type) => {
  const request = (createdAtMs: number): Command => {
    const idempotencyKey = Buffer.alloc(16)
    idempotencyKey.writeUIntBE(createdAtMs, 0, 6)
    const commands = [set('v', 'new', 'value'), set('x', 'new')]
    const whole = { timeMs: world.clock.nowMs(), tenantId: 0 }
    const command = { type, ...whole, commands, compare: [], then: commands, else: [] }
    return { type: 'once', ...whole, idempotencyKey, fingerprint: Buffer.alloc(16), command }
  }

  test('changes nothing if its idempotency key is from before the cache was lost', async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    for (const node of world.nodes) world.kill(node)
    await startAll()
    world.elect(a)
    const result = await world.run(world.submit(a, request(world.clock.nowMs())))
    expect(result).toMatchObject({ ok: false, code: 'IDEMPOTENCY_KEY_EXPIRED' })
    expect(await world.valueOf('v')).toBeUndefined()
  })

  test('is finished if its idempotency key expires between the two', async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
    const written = world.submit(a, request(world.clock.nowMs() - IDEMPOTENCY_WINDOW_MS + 200))
    await untilValue('v')
    world.clock.stepWallClock(200)
    expect(await world.run(written)).toMatchObject({ ok: true })
    expect([await world.valueOf('v'), await read(b, 'x')]).toEqual(['new', 'new'])
  })

  test.each([
    ['with', (command: Command) => command],
    ['without', directOf],
  ])('is finished once by the next leader, %s an idempotency key', async (_name, sent) => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
    void world.submit(a, sent(request(world.clock.nowMs()))).catch(() => null)
    await untilValue('v')
    world.kill(a)
    world.elect(b)
    expect(await read(c, 'x')).toBe('new')
    await submit(b, set('x', 'later'))
    await world.run(world.start(a))
    world.elect(a)
    expect(await read(a, 'x')).toBe('later')
  })

  test('changes nothing if the leader dies before the log has it', async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
    world.logDelayMs = 500
    void world.submit(a, request(world.clock.nowMs())).catch(() => null)
    await pass(100)
    expect(b.process?.machine.holds.size).toBe(1)
    world.kill(a)
    world.logDelayMs = 0
    world.elect(b)
    expect([await read(c, 'x'), await world.valueOf('v')]).toEqual(['old', undefined])
  })

  test('is not in a backup by half', async () => {
    await startAll()
    world.elect(a)
    await submit(a, { ...set('x', 'old'), ttlMs: 60_000 })
    await submit(a, set('y', 'kept'))
    await pass(1_000)
    void world.submit(a, request(world.clock.nowMs()))
    await untilValue('v')
    const { group, machine } = b.process as NonNullable<CacheNode['process']>
    const barrier = async (): Promise<void> => void (await group.readBarrier({ tenantId: 0, keys: [] }))
    const snapshot = await world.run(
      openWholeSnapshot(await world.values, { machine, residence: { isInMemory: true } }, barrier, async () => {}),
    )
    const restored = await StateMachine.open(new ReplaceableMemoryStore())
    const incoming = await restored.beginInstall()
    for await (const chunk of snapshot.chunks(1_000)) await incoming.write(Buffer.from(chunk))
    await incoming.verify()
    await incoming.commitConverted(undefined)
    const found = (space: 'cache' | 'value', key: string) =>
      restored.reader.get(space, 0, Buffer.from(key), 0)?.value.toString()
    expect([found('value', 'v'), found('cache', 'x'), found('cache', 'y')]).toEqual(['new', undefined, 'kept'])
    expect(restored.reader.usage(0).memoryBytes).toBe('ykept'.length)
  })

  test('is never seen half done, even by a copy with a lease', async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await untilLocal(b, 'x')
    void world.submit(a, request(world.clock.nowMs()))
    await untilValue('v')
    expect([world.isLocal(b, 'x'), world.isLocal(b, 'other')]).toEqual([false, true])
    expect(await read(b, 'x')).toBe('new')
  })
})

describe('the retry of a txn that takes a lock in the cache and changes a value', () => {
  const lockFor = (owner: string): Command => {
    const idempotencyKey = Buffer.alloc(16, owner)
    idempotencyKey.writeUIntBE(world.clock.nowMs(), 0, 6)
    const whole = { timeMs: world.clock.nowMs(), tenantId: 0 }
    const compare = [{ type: 'missing', space: 'cache', key: Buffer.from('lock') }]
    const then = [set('v', owner, 'value'), set('lock', owner)]
    const command = { type: 'txn', ...whole, compare, then, else: [] }
    return { type: 'once', ...whole, idempotencyKey, fingerprint: Buffer.alloc(16), command } as Command
  }
  beforeEach(async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
  })

  test('gets its result from the next leader', async () => {
    const first = lockFor('first')
    await submit(a, first)
    world.kill(a)
    world.elect(b)
    expect(await submit(b, first)).toMatchObject({ succeeded: true })
  })

  test('keeps the lock if the leader dies after the value has changed', async () => {
    const first = lockFor('first')
    void world.submit(a, first).catch(() => null)
    await untilValue('v')
    world.kill(a)
    world.elect(b)
    expect(await submit(b, lockFor('second'))).toMatchObject({ succeeded: false })
    expect(await submit(b, first)).toMatchObject({ succeeded: true })
    expect([await world.valueOf('v'), await read(b, 'lock')]).toEqual(['first', 'first'])
  })
})

describe('a txn that waits for the log finds the counter that it has compared', () => {
  const bump = { type: 'kv.bump', ...at('n'), space: 'cache', delta: 1n, min: null, ttlMs: 0 } as const
  const compare = [{ type: 'value', space: 'cache', key: Buffer.from('n'), value: Buffer.from('5') }]
  const txn = { type: 'txn', ...at(''), compare, then: [bump, set('v', 'new', 'value')], else: [] } as Command
  const begin = async (ttlMs: number): Promise<void> => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await pass(1_000)
    await submit(a, { ...set('n', '5'), ttlMs })
    world.logDelayMs = 1_000
  }
  const counted = { succeeded: true, results: [{ value: Buffer.from('6') }, { ok: true }] }

  test('if it expires in the meantime', async () => {
    await begin(300)
    expect(await submit(a, txn)).toMatchObject(counted)
    expect(await read(b, 'n')).toBeUndefined()
  })

  test('unless a reader can have seen it expire', async () => {
    await begin(300)
    world.delayOf = (_to, { type }) => (type === 'cache-changes' ? 90 : 0)
    await pass(250)
    expect(await submit(a, txn)).toMatchObject({ succeeded: false })
  })

  test('if the cache fills up in the meantime', async () => {
    world.sizeBytesMax = 20_000
    await begin(0)
    const result = world.submit(a, txn)
    for (let count = 0; count < 30; count += 1) await submit(a, set(`other${count}`, 'x'.repeat(2_000)))
    expect(await read(a, 'other0')).toBeUndefined()
    expect(await world.run(result)).toMatchObject(counted)
  })
})

test('a lock that a txn compares stays until the log has decided, even after a timeout', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('lock', 'first'))
  await pass(1_000)
  const compare = [{ type: 'exists', space: 'cache', key: Buffer.from('lock') }]
  const txn = { type: 'txn', ...at(''), compare, then: [set('v', 'first', 'value')], else: [] } as Command
  ;[world.logDelayMs, world.logTimeoutMs] = [1_000, 100]
  await expect(world.run(world.submit(a, txn))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  world.logTimeoutMs = null
  await submit(a, remove('lock'))
  expect(await world.valueOf('v')).toBe('first')
})

test('a read of values and an entry notices that the entry has changed during its barriers', async () => {
  await startAll()
  world.elect(a)
  await submit(a, set('x', 'old'))
  const isOneStateAfter = (command: Command): Promise<boolean> | undefined =>
    b.process?.group.readWithValues(0, [Buffer.from('x')], async (isOneState) => {
      await submit(a, command)
      await untilLocal(b, 'x')
      return isOneState()
    })
  await untilLocal(b, 'x')
  expect([await isOneStateAfter(set('y', 'new')), await isOneStateAfter(remove('x'))]).toEqual([true, false])
})

describe('leases', () => {
  beforeEach(async () => {
    await startAll()
    world.elect(a)
    await submit(a, set('x', 'old'))
    await untilLocal(c, 'x')
  })

  test('under steady load, no read waits, even while a slow copy delays the writes of other keys', async () => {
    world.delayOf = (to, { type }) => (to === b && type === 'cache-changes' ? 250 : 0)
    for (let turn = 0; turn < 100; turn += 1) {
      void world.submit(a, set('y', 'new'))
      await pass(20)
      expect(world.isLocal(c, 'x')).toBe(true)
    }
  })

  test('a dead follower pauses writes for at most half a second', async () => {
    world.kill(c)
    const startMs = world.clock.monotonicMs()
    await submit(a, set('x', 'new'))
    expect(world.clock.monotonicMs() - startMs).toBeLessThanOrEqual(500)
  })
})

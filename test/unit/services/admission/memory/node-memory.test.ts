// How a node gives out the memory that it is not using.
import { ByteBudget } from '../../../../../src/services/admission/memory/byte-budget.ts'
import { NodeMemory } from '../../../../../src/services/admission/memory/node-memory.ts'
import { VirtualClock } from '../../../../support/virtual-clock.ts'

function nodeUsing(usedBytes: number) {
  const [clock, budget, process] = [new VirtualClock(), new ByteBudget(640), { usedBytes, garbageBytes: 0 }]
  const collectGarbage = (): void => void (process.usedBytes -= process.garbageBytes)
  const memory = new NodeMemory(clock, { bytesMax: 1_000, usedBytes: () => process.usedBytes, collectGarbage }, [
    budget,
  ])
  memory.start()
  const begun: string[] = []
  /** Returns a function that ends the job. */
  const run = (name: string, sizeBytes: number, tenantId = 1) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const done = memory.run({ tenantId, sizeBytes }, () => (begun.push(name), promise))
    return async () => (resolve(), done)
  }
  return { begun, budget, clock, memory, process, run }
}

test('jobs run together while they fit, and then in their order', async () => {
  const { begun, process, run } = nodeUsing(100)
  const endFirst = run('a', 300)
  // What a job has taken does not count twice.
  process.usedBytes = 350
  const ends = [run('b', 300), run('c', 300), run('d', 1)]
  expect(begun).toEqual(['a', 'b'])
  await endFirst()
  await Promise.all(ends.map((end) => end()))
  expect(begun).toEqual(['a', 'b', 'c', 'd'])
})

test('tenants take turns', async () => {
  const { begun, run } = nodeUsing(600)
  const [endFirst] = [run('a1', 300), run('a2', 300), run('b', 300, 2), run('c', 300, 3)]
  await endFirst()
  expect(begun).toEqual(['a1', 'b'])
})

test('a small job does not wait for the huge ones of other tenants, and cannot keep them waiting', async () => {
  const { begun, run } = nodeUsing(300)
  const [endFirst, endSecond, endSmall] = [run('huge', 400), run('next huge', 400, 2), run('small', 100, 3)]
  expect(begun).toEqual(['huge', 'small'])
  const endLate = run('late', 100, 4)
  await endFirst()
  expect(begun).toEqual(['huge', 'small'])
  await endSmall()
  await Promise.all([endSecond(), endLate()])
  expect(begun).toEqual(['huge', 'small', 'next huge', 'late'])
})

test('garbage is collected only while memory is short', () => {
  const { clock, process } = nodeUsing(900)
  process.garbageBytes = 300
  clock.advance(1_000)
  expect(process.usedBytes).toBe(600)
})

test('one job can always run, even after another has failed', async () => {
  const { memory } = nodeUsing(950)
  const job = { tenantId: 1, sizeBytes: 5_000 }
  const jobs = [memory.run(job, () => Promise.reject(new Error('ended'))), memory.run(job, async () => 1)]
  expect(await Promise.allSettled(jobs)).toMatchObject([{ status: 'rejected' }, { value: 1 }])
  expect(memory.isExhausted()).toBe(true)
})

test('budgets shrink to what is left, but serve small requests, and grow again', () => {
  const { budget, clock, process } = nodeUsing(0)
  const roomAt = (usedBytes: number): number => {
    process.usedBytes = usedBytes
    clock.advance(100)
    const held = budget.begin({ tenantId: 1 })
    while (held.add(1));
    const { sizeBytes } = held
    held.release()
    return sizeBytes
  }
  expect([0, 750, 990, 0].map(roomAt)).toEqual([320, 50, 5, 320])
})

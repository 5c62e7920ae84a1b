// How a node gives out the memory that it is not using.
import { ByteBudget } from '../../../src/services/fairness/byte-budget.ts'
import { NodeMemory } from '../../../src/services/fairness/node-memory.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

function nodeUsing(usedBytes: number) {
  const [clock, budget, process] = [new VirtualClock(), new ByteBudget(640), { usedBytes }]
  const memory = new NodeMemory(clock, { bytesMax: 1_000, usedBytes: () => process.usedBytes }, [budget])
  memory.start()
  const begun: string[] = []
  /** Returns a function that ends the job. */
  const run = (name: string, sizeBytes: number) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const done = memory.run(sizeBytes, () => (begun.push(name), promise))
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

test('one job can always run, even after another has failed', async () => {
  const { memory } = nodeUsing(950)
  const jobs = [memory.run(5_000, () => Promise.reject(new Error('ended'))), memory.run(5_000, async () => 1)]
  expect(await Promise.allSettled(jobs)).toMatchObject([{ status: 'rejected' }, { value: 1 }])
  expect(memory.isExhausted()).toBe(true)
})

test('budgets shrink to what is left, but serve small requests, and grow again', () => {
  const { budget, clock, process } = nodeUsing(0)
  const roomAt = (usedBytes: number): number => {
    process.usedBytes = usedBytes
    clock.advance(100)
    const held = budget.begin({ entityId: 1 })
    while (held.add(1));
    const { sizeBytes } = held
    held.release()
    return sizeBytes
  }
  expect([0, 750, 990, 0].map(roomAt)).toEqual([320, 50, 5, 320])
})

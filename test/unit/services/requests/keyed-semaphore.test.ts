// Processing large requests in turns, so that one tenant can neither fill the memory of a node nor delay others.
import { Deadlines } from '../../../../src/services/admission/deadlines.ts'
import { KeyedSemaphore } from '../../../../src/services/requests/keyed-semaphore.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

test('a tenant runs a limited number of tasks at a time, in order and without delaying others', async () => {
  const turns = new KeyedSemaphore({ runningMax: 2, waitingMax: 2 })
  const started: string[] = []
  const ends = new Map<string, PromiseWithResolvers<void>>()
  const run = (tenantId: number, name: string): Promise<string> =>
    turns.run(tenantId, async () => {
      started.push(name)
      ends.set(name, Promise.withResolvers())
      await ends.get(name)?.promise
      return name
    })
  const all = ['a', 'b', 'c', 'd'].map((name) => run(1, name))
  await expect(run(1, 'e')).rejects.toMatchObject({ code: 'OVERLOADED' })
  const other = run(2, 'other')
  expect(started).toEqual(['a', 'b', 'other'])
  ends.get('b')?.reject(new Error('failed'))
  await expect(all[1]).rejects.toThrow('failed')
  expect(started).toEqual(['a', 'b', 'other', 'c'])
  ends.get('a')?.resolve()
  expect(await all[0]).toBe('a')
  for (const name of ['c', 'd', 'other']) ends.get(name)?.resolve()
  expect(await Promise.all([all[2], all[3], other])).toEqual(['c', 'd', 'other'])
  const last = run(1, 'last')
  ends.get('last')?.resolve()
  expect(await last).toBe('last')
})

test('work that is heavier than the limit runs alone, and light work does not overtake it', async () => {
  const turns = new KeyedSemaphore({ runningMax: 10, waitingMax: 3 })
  const started: number[] = []
  const ends: (() => void)[] = []
  const run = (weight: number): Promise<void> => {
    const work = (): Promise<void> => {
      started.push(weight)
      return new Promise((resolve) => ends.push(resolve))
    }
    return turns.run(1, work, weight)
  }
  const all = [6, 4, 100, 1].map(run)
  expect(started).toEqual([6, 4])
  ends[0]?.()
  await all[0]
  expect(started).toEqual([6, 4])
  ends[1]?.()
  await all[1]
  expect(started).toEqual([6, 4, 100])
  ends[2]?.()
  await all[2]
  expect(started).toEqual([6, 4, 100, 1])
  ends[3]?.()
  await Promise.all(all)
})

test('work that has waited too long is rejected without running, because its client may have given up', async () => {
  const clock = new VirtualClock()
  const turns = new KeyedSemaphore({ runningMax: 1, waitingMax: 3, deadlineOf: new Deadlines(clock, () => 0).startFor })
  const first = Promise.withResolvers<void>()
  let runCount = 0
  const running = turns.run(1, () => first.promise)
  const waiting = [1, 2].map(() => turns.run(1, () => Promise.resolve((runCount += 1))))
  clock.advance(5_001)
  first.resolve()
  await running
  for (const one of waiting) await expect(one).rejects.toMatchObject({ code: 'OVERLOADED' })
  expect(runCount).toBe(0)
  expect(await turns.run(1, () => Promise.resolve('next'))).toBe('next')
})

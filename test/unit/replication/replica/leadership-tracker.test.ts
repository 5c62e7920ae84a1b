// The leadership that services see for each state of the Raft core.
import type { Raft } from '../../../../src/raft/raft.ts'
import { LeadershipTracker } from '../../../../src/replication/replica/leadership-tracker.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

type Core = Pick<Raft, 'leader' | 'role' | 'term'>

function start() {
  const clock = new VirtualClock()
  const addresses = new Map([['b', 'b:1']])
  let core: Core | undefined
  const announced: string[] = []
  const onChange = (): void => void announced.push(tracker.current.leader)
  const tracker: LeadershipTracker = new LeadershipTracker({
    clock,
    raft: () => core,
    addressOf: (member) => addresses.get(member),
    onChange,
  })
  /** Each step takes 10 ms. */
  const after = (next: Core | undefined) => (clock.advance(10), (core = next), tracker.current)
  return { addresses, after, announced, tracker }
}

test('it follows the core at once, and each change has a new epoch', () => {
  const { after, tracker } = start()
  expect([
    tracker.current,
    after({ role: 'follower', term: 3, leader: 'b' }),
    after({ role: 'leader', term: 4, leader: 'a' }),
    after({ role: 'leader', term: 6, leader: 'a' }),
    after(undefined),
  ]).toEqual([
    { leader: 'none', address: null, term: 0, epoch: 0, sinceMs: 0 },
    { leader: 'other', address: 'b:1', term: 3, epoch: 1, sinceMs: 10 },
    { leader: 'self', address: null, term: 4, epoch: 2, sinceMs: 20 },
    { leader: 'self', address: null, term: 6, epoch: 3, sinceMs: 30 },
    { leader: 'none', address: null, term: 6, epoch: 4, sinceMs: 40 },
  ])
})

test('without a change, it is the same object', () => {
  const { after, tracker } = start()
  const first = after({ role: 'follower', term: 3, leader: 'b' })
  tracker.refresh()
  expect(after({ role: 'follower', term: 3, leader: 'b' })).toBe(first)
})

test('failed elections do not restart the time without a leader', () => {
  const { after } = start()
  after({ role: 'follower', term: 3, leader: 'b' })
  after({ role: 'preCandidate', term: 3, leader: null })
  expect(after({ role: 'candidate', term: 4, leader: null })).toMatchObject({ leader: 'none', epoch: 3, sinceMs: 20 })
})

test('the first leader of a cluster has always led', () => {
  const { after } = start()
  expect(after({ role: 'candidate', term: 2, leader: null }).sinceMs).toBe(0)
  expect(after({ role: 'leader', term: 2, leader: 'a' }).sinceMs).toBe(-Infinity)
})

test('a leader counts once its address is known', () => {
  const { addresses, after, tracker } = start()
  expect(after({ role: 'follower', term: 3, leader: 'c' }).leader).toBe('none')
  addresses.set('c', 'c:1')
  tracker.refresh()
  expect(tracker.current).toMatchObject({ leader: 'other', address: 'c:1' })
})

test('a change is announced once, even if it has been read before', () => {
  const { after, announced, tracker } = start()
  after({ role: 'leader', term: 3, leader: 'a' })
  expect(announced).toEqual([])
  for (const _ of [1, 2]) tracker.refresh()
  expect(announced).toEqual(['self'])
})

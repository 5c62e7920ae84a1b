// Detection of diverged members with state hashes.
import { must } from '../../../../src/base/assert.ts'
import { silentLog } from '../../../../src/base/log.ts'
import type { PeerMessageOf } from '../../../../src/replication/peer-messages.ts'
import { StateHashes } from '../../../../src/replication/reports/state-hash.ts'

const INTERVAL = 10
const GOOD = 7
const BAD = 8

interface Replica {
  readonly hashes: StateHashes
  /** Applies entries up to `index`, with the given hash at every checkpoint. */
  apply(index: number): void
  hasDiverged: boolean
}

/** Replicas m0 to m(n-1) with m0 as the leader. Their messages arrive immediately unless `isCut` returns true. */
function group(voterCount: number, bad: readonly number[], isCut: (from: number, to: number) => boolean = () => false) {
  const replicas: Replica[] = []
  const disputes: unknown[] = []
  const idOf = (position: number): string => `m${position}`
  const send = (from: number, to: number, message: PeerMessageOf<'StateHash'>): void => {
    if (!isCut(from, to)) must(replicas[to], 'it exists').hashes.onStateHash(idOf(from), message)
  }
  for (let self = 0; self < voterCount; self++) {
    let appliedIndex = 0
    const state = {
      get appliedIndex() {
        return appliedIndex
      },
      hashAt: (index: number) => (index <= appliedIndex && index > 0 ? (bad.includes(self) ? BAD : GOOD) : undefined),
    }
    const replica: Replica = {
      hasDiverged: false,
      hashes: new StateHashes({
        state,
        options: { stateHashIntervalEntries: INTERVAL },
        logger: { ...silentLog, error: ({ index }) => disputes.push(index) },
        self: idOf(self),
        leader: () => idOf(0),
        voters: () => Array.from({ length: voterCount }, (_, position) => ({ id: idOf(position), active: true })),
        send: (to, message) => send(self, Number(to.slice(1)), message),
        broadcast: (message) => {
          for (let to = 0; to < voterCount; to++) if (to !== self) send(self, to, message)
        },
        onDivergence: () => {
          replica.hasDiverged = true
        },
      }),
      apply: (index) => {
        appliedIndex = index
        replica.hashes.onApplied()
      },
    }
    replicas.push(replica)
  }
  return {
    replicas,
    disputes,
    divergent: () => replicas.flatMap(({ hasDiverged }, self) => (hasDiverged ? [self] : [])),
  }
}

function permutations(items: readonly number[]): number[][] {
  if (items.length <= 1) return [[...items]]
  return items.flatMap((first) =>
    permutations(items.filter((item) => item !== first)).map((others) => [first, ...others]),
  )
}

test.each([
  [3, []],
  [3, [1]],
  [3, [0]],
  [5, [0, 4]],
  [5, [2, 3]],
])(
  'of %i voters, exactly the minority %j has diverged, regardless of the order in which they apply entries',
  (voterCount, bad) => {
    for (const order of permutations(Array.from({ length: voterCount }, (_, position) => position))) {
      const { divergent, replicas } = group(voterCount, bad)
      for (const position of order) replicas[position]?.apply(INTERVAL)
      expect(divergent()).toEqual(bad)
    }
  },
)

test('no member counts as diverged until there is a majority, and the leader reports the dispute', () => {
  const { disputes, divergent, replicas } = group(3, [0])
  replicas[0]?.apply(INTERVAL)
  expect(disputes).toEqual([])
  replicas[1]?.apply(INTERVAL)
  expect([divergent(), disputes]).toEqual([[], [INTERVAL]])
  replicas[2]?.apply(INTERVAL)
  expect(divergent()).toEqual([0])
})

test('with two voters, the leader is assumed to be right', () => {
  const { divergent, replicas } = group(2, [0])
  for (const replica of replicas) replica.apply(INTERVAL)
  expect(divergent()).toEqual([1])
})

test('a diverged voter is found even if it reaches the checkpoint late or its report was lost', () => {
  const late = group(3, [2])
  for (const position of [0, 1, 2]) late.replicas[position]?.apply(INTERVAL)
  expect(late.divergent()).toEqual([2])

  let isLost = true
  const lossy = group(3, [0], (from) => from === 2 && isLost)
  for (const replica of lossy.replicas) replica.apply(INTERVAL)
  expect(lossy.divergent()).toEqual([])
  isLost = false
  for (const replica of lossy.replicas) replica.apply(2 * INTERVAL)
  expect(lossy.divergent()).toEqual([0])
})

test('only the leader can report the majority hash', () => {
  const { divergent, replicas } = group(3, [], () => true)
  replicas[1]?.apply(INTERVAL)
  replicas[1]?.hashes.onStateHash('m2', { type: 'StateHash', index: INTERVAL, hash: BAD })
  expect(divergent()).toEqual([])
  replicas[1]?.hashes.onStateHash('m0', { type: 'StateHash', index: INTERVAL, hash: BAD })
  expect(divergent()).toEqual([1])
})

// What a node checks before it removes deleted data. test/sim/replicas/compaction.test.ts has whole clusters.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { silentLog } from '../../../../../src/base/log.ts'
import { CompactionService } from '../../../../../src/services/maintenance/compaction/compaction.ts'
import { ledBy } from '../../../../support/nodes/leadership.ts'
import { VirtualClock } from '../../../../support/virtual-clock.ts'

type Deps = ConstructorParameters<typeof CompactionService>[0]
type Respond = (request: object) => Promise<{ state: string; text: string }>

const LAST_INDEX = 9
const STEPS_MAX = 1_000

interface Situation {
  /** What only this node still has. */
  readonly has: 'log' | 'a deleted file'
  /** The other member's answer about the archive, which this node knows nothing about. Null if it is silent. */
  readonly archived: { readonly index: number | null } | null
  readonly askedMember?: string
}

/** Asks the member `a/1` for steps until it has ended. */
async function compact({ archived, askedMember = 'a/1', has }: Situation) {
  const clock = new VirtualClock()
  const responders = new Map<string, Respond>()
  const nothingDue = { dueTenants: () => [] }
  let isRemoved = false
  const removeThrough = (index: number) => (isRemoved ||= index >= LAST_INDEX)
  const deps = {
    clock,
    log: silentLog,
    retention: nothingDue,
    strain: { tell: () => {} },
    proposer: { writeBarrier: async () => {} },
    reader: { appliedIndex: LAST_INDEX, listTenants: () => [], tenantsWithExpiredFields: () => [] },
    snapshots: {
      loaded: {
        store: { figures: () => null },
        tables: { locks: { tenantIds: () => [] }, expiry: nothingDue, resultExpiry: nothingDue },
      },
    },
    cacheGroup: { isLeading: false },
    cacheState: { machine: { reader: { departedTenants: [] } } },
    blobs: { unusedContent: async () => new Set(has === 'a deleted file' && !isRemoved ? ['content'] : []) },
    logFeed: { archivedIndex: null, keepAfter: removeThrough },
    replicator: {
      status: () => ({ memberId: 'a/1', role: 'follower' }),
      readBarrier: async () => {},
      endLogSegment: () => ({ isRemoved: () => has !== 'log' || isRemoved, lastIndex: () => LAST_INDEX }),
      truncateLogThrough: removeThrough,
      channel: {
        leadership: ledBy('b:1'),
        respond: (type: string, respond: Respond) => responders.set(type, respond),
        otherAddresses: () => ['b:1'],
        ask: async () => archived,
      },
    },
  }
  void new CompactionService(deps as unknown as Deps)
  for (let count = 0; count < STEPS_MAX; count += 1) {
    const request = { memberId: askedMember, runId: 1, isFirst: count === 0, ignoresArchive: false }
    const answer = responders.get('compaction')!(request)
    await nextTurn()
    clock.advance(1_000)
    const { state, text } = await answer
    if (state !== 'working') return { text, isRemoved }
  }
  throw new Error('the compaction does not end')
}

test.each<[string, Situation, boolean]>([
  ['done', { has: 'log', archived: { index: null } }, true],
  ['done', { has: 'log', archived: { index: LAST_INDEX } }, true],
  ['done', { has: 'a deleted file', archived: { index: LAST_INDEX } }, true],
  ['its log is not archived', { has: 'log', archived: { index: LAST_INDEX - 1 } }, false],
  ['its log is not archived', { has: 'a deleted file', archived: { index: LAST_INDEX - 1 } }, false],
  ['(b:1) does not respond', { has: 'log', archived: null }, false],
  ['another member has its address', { has: 'log', archived: { index: null }, askedMember: 'c/1' }, false],
])('a node answers "%s" in the situation %j', async (text, situation, isRemoved) => {
  expect(await compact(situation)).toEqual({ text: expect.stringContaining(text), isRemoved })
})

// Runs the plan for backup.replaceCluster against nodes that restart and miss orders, while the value comes and goes.
import type { ReplacementOrder } from '../../../src/contract/cluster-routes.ts'
import type { ReplacementReport } from '../../../src/contract/cluster-view.ts'
import { NO_REQUESTS, canceledText, planReplacement, requestsAfter } from '../../../src/reconciler/replacement-plan.ts'
import type { Reporter } from '../../../src/reconciler/replacement-plan.ts'
import { runCount } from '../../support/run-count.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const [OLD, NEW] = ['0ea36cf1-1111', '7b21c9d0-2222']
const VALUE = '0EA36CF1 with latest'

interface Node {
  readonly name: string
  clusterId: string
  isRetired: boolean
  hasKnownLeader: boolean
  applied: number
  checkedValue: string | null
  /** It has the order to restore. */
  heldThrough: number | null
}

class World {
  readonly nodes: Node[]
  marked = OLD
  leader: Node | undefined
  acknowledged = 1
  archived = 0
  /** The value is from an old revision of Helm, so no person has asked for it. */
  isRolledBack = false
  requests = NO_REQUESTS

  constructor(nodeCount: number) {
    const fresh = { clusterId: OLD, isRetired: false, hasKnownLeader: false, checkedValue: null, heldThrough: null }
    this.nodes = Array.from({ length: nodeCount }, (_, at) => ({ ...fresh, name: `insi-${at}`, applied: 1 }))
  }

  get serving(): Node[] {
    return this.nodes.filter(({ clusterId, isRetired }) => clusterId === OLD && !isRetired)
  }

  /** A majority elects a leader. That acknowledges a write, which the others apply later. */
  work(random: SeededRandom): void {
    const { serving } = this
    if (serving.length <= this.nodes.length / 2) return void (this.leader = undefined)
    if (!serving.some((node) => node === this.leader)) this.leader = serving[random.int(serving.length)]
    for (const node of serving) Object.assign(node, { hasKnownLeader: true, applied: this.acknowledged })
    Object.assign(this.leader ?? {}, { applied: ++this.acknowledged })
  }

  crash(node: Node): void {
    if (node === this.leader) this.leader = undefined
    Object.assign(node, { hasKnownLeader: false, checkedValue: null, heldThrough: null })
    if (!node.isRetired) node.applied = 1
  }

  stateOf(node: Node): ReplacementReport['state'] {
    if (node.isRetired) return 'retired'
    if (node === this.leader || (node.clusterId === NEW && node === this.nodes[0])) return 'leader'
    if (!node.hasKnownLeader) return 'unsure'
    return this.leader ? 'follower' : 'leaderless'
  }

  obey(node: Node, { clusterId, heldThrough, step, storingNode, value }: ReplacementOrder): void {
    if (step === 'check') node.checkedValue = value ?? null
    if (step === 'retire') node.isRetired = true
    if (step === 'retire' && node === this.leader) this.leader = undefined
    if (step === 'resume') Object.assign(node, { isRetired: false, hasKnownLeader: false, heldThrough: null })
    if (step === 'finish') Object.assign(node, { isRetired: false, clusterId })
    if (step === 'restore') node.heldThrough = heldThrough ?? null
    if (step === 'restore' && storingNode === node.name) this.archived = node.applied
  }

  /** The first node finishes its restore. */
  adopt(): void {
    const [first] = this.nodes
    if (!first?.isRetired || this.nodes.some(({ heldThrough }) => heldThrough === null)) return
    if (this.archived >= (first.heldThrough ?? 0)) Object.assign(first, { isRetired: false, clusterId: NEW })
  }

  /** `isReached` says whether a request gets through. */
  pass(value: string, isReached: () => boolean): void {
    const reporters = this.nodes.map((node) => {
      const { applied: through, checkedValue, clusterId, name } = node
      const formerIds = clusterId === NEW ? [OLD] : []
      const report = { state: this.stateOf(node), clusterId, formerIds, through, checkedValue, problem: null }
      return { name, report: isReached() ? report : null }
    })
    this.requests = requestsAfter(this.requests, value, this.marked)
    const { leader, marked, order, to = [] } = planReplacement(this.requests.active, this.marked, reporters)
    if (this.isRolledBack) expect(['check', 'retire', 'restore']).not.toContain(order?.step)
    this.marked = marked ?? this.marked
    this.leader = this.nodes.find(({ name }) => name === leader) ?? this.leader
    for (const node of this.nodes) if (order && to.includes(node.name) && isReached()) this.obey(node, order)
  }
}

test('the old cluster is either archived and replaced on all nodes, or runs again on all of them', () => {
  const outcomes = new Set<string>()
  for (let seed = 1; seed <= runCount(3_000); seed++) {
    const random = new SeededRandom(seed)
    const world = new World([1, 3, 5][seed % 3] ?? 3)
    let value = VALUE
    const revisions = new Set<string>()
    for (let count = 0; count < 70; count++) {
      const isCalm = count >= 40
      const happens = (percent: number): boolean => !isCalm && random.int(100) < percent
      if (count > 0 && happens(8)) {
        world.isRolledBack = value === '' && happens(50)
        const advised = /"(.*)"/.exec(canceledText(VALUE, OLD, world.requests))?.[1]
        value = value === '' ? ((world.isRolledBack ? [...revisions][random.int(revisions.size)] : advised) ?? '') : ''
      }
      revisions.add(value)
      for (const node of world.nodes) if (happens(4)) world.crash(node)
      if (!happens(30)) world.work(random)
      world.pass(value, () => !happens(5))
      if (!happens(70)) world.adopt()
      if (world.nodes[0]?.clusterId !== NEW) continue
      expect([seed, world.serving, world.archived]).toEqual([seed, [], world.acknowledged])
    }
    expect([seed, world.nodes.filter((node) => node.isRetired || node.clusterId !== world.marked)]).toEqual([seed, []])
    if (value !== '' && !world.isRolledBack) expect([seed, world.marked]).toEqual([seed, NEW])
    outcomes.add(world.marked)
  }
  expect(outcomes.size).toBe(2)
})

const reporter = (name: string, state: ReplacementReport['state'], clusterId = OLD) => ({
  name,
  report: { state, clusterId, formerIds: [], through: 5, checkedValue: VALUE, problem: null },
})

test.each(['7b21c9d0 with latest', '0ea3 with latest', ''])(
  'the value "%s" does nothing to another cluster',
  (value) => {
    expect(planReplacement(value, OLD, [reporter('insi-0', 'leader')]).order).toBeUndefined()
  },
)

test('the others resume if a node has lost its disk, because only that one may have applied the last writes', () => {
  const lost = { name: 'insi-0', report: { ...reporter('insi-0', 'retired').report, through: 0 } }
  expect(planReplacement(VALUE, OLD, [lost, reporter('insi-1', 'retired')]).order?.step).toBe('resume')
})

test('without the first node, the others only resume while one of them still has the old cluster', () => {
  const others = (state: ReplacementReport['state']) => [reporter('insi-1', state), reporter('insi-2', 'retired')]
  const silent = { name: 'insi-0', report: null }
  expect(planReplacement('', OLD, [silent, ...others('leaderless')]).to).toEqual(['insi-2'])
  expect(planReplacement('', OLD, [silent, ...others('retired')]).order).toBeUndefined()
})

test('the cluster is only reported as lost if every node says that it has no data', () => {
  const empty = { name: 'insi-0', report: { ...reporter('insi-0', 'empty').report, through: 0 } }
  const textWith = (other: Reporter) => planReplacement('', OLD, [empty, other]).text
  expect(textWith({ ...empty, name: 'insi-1' })).toContain('no node has data')
  expect(textWith({ name: 'insi-1', report: null })).toBeUndefined()
  expect(textWith(reporter('insi-1', 'empty'))).toBeUndefined()
})

test.each<[string | undefined, ReplacementReport['state'][]]>([
  ['retire', ['leader', 'follower', 'follower']],
  ['retire', ['leader', 'follower', 'retired']],
  ['resume', ['unsure', 'unsure', 'retired']],
  ['retire', ['leaderless', 'retired', 'retired']],
  ['restore', ['retired', 'retired', 'retired']],
  [undefined, ['unsure', 'unsure', 'unsure']],
  [undefined, ['leader', 'follower', 'restarting']],
])('the next step is %s if the nodes are %j', (step, states) => {
  const reporters = states.map((state, at) => reporter(`insi-${at}`, state))
  expect(planReplacement(VALUE, OLD, reporters).order?.step).toBe(step)
})

test('a cluster with data but without a leader is not replaced', () => {
  const step = planReplacement(VALUE, OLD, [reporter('insi-0', 'empty'), reporter('insi-1', 'leaderless')])
  expect(step).toEqual({ text: expect.stringContaining('waiting for a leader') })
})

test.each(['', `${NEW} with latest`])(
  'another ID in the marker does not make a node give up its data, with "%s"',
  (value) => {
    expect(planReplacement(value, NEW, [reporter('insi-0', 'retired')]).order?.step).not.toBe('finish')
  },
)

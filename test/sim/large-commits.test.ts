// With tiny thresholds, every script takes a large commit. Between any two of its steps, leaders are killed, paused and cut off, disks fill
// up, and nodes take snapshots and backups. For other runs, set LARGE_SEEDS and FIRST_SEED.
import { must } from '../../src/base/assert.ts'
import { delay } from '../../src/base/clock.ts'
import { InsiError } from '../../src/base/errors.ts'
import { BOTH_SPACES } from '../../src/contract/limits.ts'
import { LargeCommits } from '../../src/services/keys/large-commits.ts'
import type { KeyFeed } from '../../src/services/changes/key-feed.ts'
import { LockTable } from '../../src/state/tables/lock-table.ts'
import { ROOT_CALLER } from '../support/nodes/root-caller.ts'
import { PlainCluster } from './plain-cluster.ts'
import { replaceMethod } from './replace-method.ts'
import type { SimNode } from './world/sim-node.ts'
import { SimRandom } from './world/sim-random.ts'

const SEED_COUNT = Number(process.env['LARGE_SEEDS'] ?? 2)
const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const TRIAL_TIMEOUT_MS = 300_000
const KEY_COUNT = 4
const FREE_BYTES = 64 * 1024
const PADDING = 'x'.repeat(1_000)
const { entityId } = ROOT_CALLER

const thresholds = { keyCountMax: 2, partRecordsMax: 2, replyBytesMax: 100, workBytesMax: PADDING.length }

/** The keys of a group always have the same value, in all of its databases. The first one also has its counter. */
const GROUPS = [
  { name: 'values', numbers: [0] },
  { name: 'cache', numbers: [1] },
  { name: 'both', numbers: [1, 0] },
] as const
type Group = (typeof GROUPS)[number]

/** This database has either no keys, or those of one script. */
const FLUSHED_NUMBER = 2

const SCRIPT = `local name, n = ARGV[1], redis.call('INCR', ARGV[1])
for at = 3, #ARGV do
  redis.call('SELECT', ARGV[at])
  for i = 1, ${KEY_COUNT} do redis.call('SET', name .. ':' .. i, '<' .. name .. ' ' .. n .. '>') end
end
if name ~= 'cache' then redis.call('PUBLISH', name, n) end
if name == 'both' then
  redis.call('SELECT', ${FLUSHED_NUMBER}) redis.call('FLUSHDB')
  for i = 1, ${KEY_COUNT} do redis.call('SET', n .. ':' .. i, '<flushed ' .. n .. '>') end
end
return {n, ARGV[2]}`

class Trial {
  readonly faults = new Set<string>()
  readonly counts = { scripts: 0, reads: 0, backups: 0 }
  noticeCount = 0
  readonly #cluster: PlainCluster
  readonly #random: SimRandom
  /** What clients have got from each counter, how many requests have no known outcome, and the newest value that anyone has seen. */
  readonly #known = new Map(GROUPS.map((group) => [group, { numbers: [] as number[], openCount: 0, newest: 0 }]))
  readonly #heard = new WeakSet<KeyFeed>()
  #isOver = false

  constructor(seed: number) {
    const faults = { dropRate: 0, disconnectRate: 0.002, latencyMsMax: 5 }
    const replica = { logEntriesMax: 40, logRetainedEntries: 10 }
    this.#cluster = new PlainCluster(seed, 3, {
      faults,
      replica,
      hasSkew: false,
      thresholds,
    })
    this.#random = new SimRandom(seed)
  }

  async run(faultCount: number, hasNotices = false): Promise<this> {
    const cluster = this.#cluster
    await cluster.formed()
    await cluster.clock.run(2_000)
    if (hasNotices)
      await this.#finish(
        must(cluster.pick('leader').redis, 'it runs')(0, [['CONFIG', 'SET', 'notify-keyspace-events', 'KA']]),
      )
    const actions = [this.#script, this.#increment, this.#read, this.#list, this.#flush, this.#backUp]
    const clients = Promise.all(cluster.nodes.flatMap((node) => actions.map((action) => this.#client(node, action))))
    for (let count = 0; count < faultCount; count += 1) {
      await cluster.clock.run(this.#random.between(1_500, 3_000))
      await this.#fault()
    }
    this.#isOver = true
    await this.#finish(clients)
    await this.#abandon()
    if (!this.faults.has('a lock that stays')) await this.#finish(this.#checkCounts())
    return this
  }

  async #fault(): Promise<void> {
    const cluster = this.#cluster
    const { clock, network, nodes } = cluster
    await cluster.until('there is a leader', () => nodes.some(({ role }) => role === 'leader'))
    const leader = cluster.pick('leader')
    const fault = this.#random.pick(['kill', 'kill', 'pause', 'cut', 'fill'])
    const addressesOf = (some: readonly SimNode[]): string[] => some.map(({ options }) => options.raftAddress)
    if (fault === 'kill') leader.kill()
    else if (fault === 'pause') leader.pause()
    else if (fault === 'fill') for (const { disk } of nodes) disk.fill(FREE_BYTES)
    else network.partition([[leader], nodes.filter((one) => one !== leader)].map(addressesOf))
    await clock.run(this.#random.between(1_500, 3_000))
    for (const { disk } of nodes) disk.clear()
    leader.start()
    leader.resume()
    network.heal()
    await cluster.formed()
  }

  /** Nobody repeats the request of a client that dies with the leader. */
  async #abandon(): Promise<void> {
    const cluster = this.#cluster
    const locksOf = ({ state }: SimNode) =>
      BOTH_SPACES.flatMap((space) => state?.reader.locksIn(space).committed(entityId) ?? [])
    await cluster.clock.run(3_000)
    const leader = cluster.pick('leader')
    void this.#script(leader, this.#random.pick(GROUPS))
    await cluster.until('it is decided', () => locksOf(leader).some(({ phase }) => phase === 'applying'))
    leader.kill()
    leader.start()
    await cluster.clock.run(3_000)
    const isFree = (): boolean => cluster.nodes.flatMap(locksOf).every(({ phase }) => phase === 'free')
    if (!(await cluster.clock.run(45_000, isFree))) return void this.faults.add('a lock that stays')
    // Each leader keeps the reply for 30 seconds from its election, and lost connections can cause further elections.
    const isClean = (): boolean => cluster.nodes.flatMap(locksOf).every(({ count, next }) => next === count)
    if (!(await cluster.clock.run(cluster.nodes.length * 35_000, isClean))) this.faults.add('a reply that stays')
  }

  async #checkCounts(): Promise<void> {
    const leader = this.#cluster.pick('leader')
    // The second one flushes what the first one has written.
    for (const group of [GROUPS[2], GROUPS[2]]) await this.#script(leader, group)
    for (const [group, known] of this.#known) {
      await this.#increment(leader, group)
      await this.#read(leader, group)
      const { numbers, openCount } = known
      if (new Set(numbers).size < numbers.length) this.faults.add('a lost write')
      if (Math.max(...numbers) > numbers.length + openCount) this.faults.add('a write that ran twice')
    }
    await this.#backUp(leader)
    const events = must(leader.state, 'it runs').reader.events(entityId, 0, Infinity)
    if (new Set(events.map(({ data, topic }) => topic + String(data))).size < events.length)
      this.faults.add('a part that was applied twice')
  }

  async #finish(requests: Promise<unknown>): Promise<void> {
    let isDone = false
    void Promise.allSettled([requests]).then(() => (isDone = true))
    await this.#cluster.until('all requests end', () => isDone)
    await requests
  }

  async #client(node: SimNode, action: (node: SimNode, group: Group) => Promise<void>): Promise<void> {
    const { clock } = this.#cluster
    for (; !this.#isOver; await delay(clock, this.#random.int(300))) {
      const { services } = node
      if (services === null || node.isPaused) continue
      this.#listen(services.keyNotices)
      const death = Promise.withResolvers<void>()
      const check = clock.every(50, () => node.services === services || death.resolve())
      await Promise.race([action(node, this.#random.pick(GROUPS)), death.promise]).catch((error: unknown) => {
        if (!(error instanceof InsiError)) this.faults.add(String(error))
      })
      check.cancel()
    }
  }

  /** Each script sets the keys of its group in order. */
  #listen(feed: KeyFeed): void {
    if (this.#heard.has(feed)) return
    this.#heard.add(feed)
    const last = new Map<string, number>()
    feed.listen(entityId, {
      onMissed: () => last.clear(),
      onChanges: (changes) => {
        for (const { name, space } of changes.filter(({ event }) => event === 'set')) {
          const [group, at] = [space + name.slice(0, -1), Number(name.at(-1))]
          if (at !== ((last.get(group) ?? at - 1) % KEY_COUNT) + 1)
            this.faults.add('a notice that is missing or repeated')
          last.set(group, at)
          this.noticeCount += 1
        }
      },
    })
  }

  /** Resolves with the reply to a command that adds one to the counter. Null if it has changed nothing. */
  async #count(node: SimNode, group: Group, command: readonly string[]): Promise<string | null> {
    const known = this.#knownOf(group)
    known.openCount += 1
    const reply = await must(node.redis, 'it runs')(group.numbers[0], [command])
    const [number, isRefused] = [/^:(\d+)/m.exec(reply)?.[1], /^-(LOADING|OOM)/m.test(reply)]
    if (number !== undefined) known.numbers.push(Number(number))
    if (number !== undefined || isRefused) known.openCount -= 1
    return isRefused ? null : reply
  }

  readonly #increment = async (node: SimNode, group: Group): Promise<void> =>
    void (await this.#count(node, group, ['INCR', group.name]))

  readonly #script = async (node: SimNode, group: Group): Promise<void> => {
    const padding = this.#random.pick(['', PADDING.slice(0, 200), PADDING])
    const reply = await this.#count(node, group, [
      'EVAL',
      SCRIPT,
      '0',
      group.name,
      padding,
      ...group.numbers.map(String),
    ])
    if (reply === null) return
    if (!reply.endsWith(`$${padding.length}\r\n${padding}\r\n`)) return void this.faults.add(`a lost reply: ${reply}`)
    this.counts.scripts += 1
    const known = this.#knownOf(group)
    known.newest = Math.max(known.newest, Number(/:(\d+)/.exec(reply)?.[1]))
  }

  readonly #read = async (node: SimNode, group: Group): Promise<void> => {
    const { newest } = this.#knownOf(group)
    const keys = Array.from({ length: KEY_COUNT }, (_, at) => `${group.name}:${at + 1}`)
    const reply = await must(node.redis, 'it runs')(this.#random.pick(group.numbers), [['MGET', ...keys]])
    if (reply.startsWith('*')) this.#see(group, reply, KEY_COUNT, newest)
  }

  readonly #list = async (node: SimNode, group: Group): Promise<void> => {
    const store = must(node.services, 'it runs')[group.numbers[0] === 0 ? 'values' : 'cache']
    const request = { prefix: Buffer.from(group.name), after: null, limit: 1_000, reverse: false }
    const { records } = await store.entries(ROOT_CALLER, request, this.#random.pick(['local', 'linearizable']))
    this.#see(group, records.map(({ value }) => value).join(), KEY_COUNT, 0)
  }

  readonly #flush = async (node: SimNode, group: Group): Promise<void> => {
    const reply = await must(node.redis, 'it runs')(FLUSHED_NUMBER, [
      group.name === 'both' ? ['FLUSHDB'] : ['KEYS', '*'],
    ])
    this.#seeFlushed(reply, /^(\d+):/gm)
    await delay(this.#cluster.clock, 500)
  }

  #seeFlushed(text: string, pattern: RegExp): void {
    const seen = [...text.matchAll(pattern)].map(([, number]) => number)
    if (seen.length % KEY_COUNT !== 0 || new Set(seen).size > 1) this.faults.add('a flush that has left keys')
  }

  readonly #backUp = async (node: SimNode): Promise<void> => {
    const backup = await must(node.services, 'it runs').backups.begin(ROOT_CALLER, 'linearizable')
    let text = ''
    try {
      for await (const chunk of backup.chunks()) text += Buffer.from(chunk).toString('latin1')
    } finally {
      await backup.end()
    }
    this.counts.backups += Number(text.includes('<values '))
    this.#seeFlushed(text, /<flushed (\d+)>/g)
    for (const group of GROUPS) this.#see(group, text, KEY_COUNT * group.numbers.length, 0)
  }

  #see(group: Group, text: string, count: number, oldest: number): void {
    const seen = [...text.matchAll(new RegExp(`<${group.name} (\\d+)>`, 'g'))].map(([, number]) => Number(number))
    const [first = 0] = seen
    if (seen.length % count !== 0 || seen.some((one) => one !== first)) this.faults.add('a visible half')
    if (first < oldest) this.faults.add('an old value')
    this.#knownOf(group).newest = Math.max(this.#knownOf(group).newest, first)
    this.counts.reads += 1
  }

  #knownOf(group: Group) {
    return must(this.#known.get(group), 'it is a group')
  }
}

test.each(Array.from({ length: SEED_COUNT }, (_, at) => FIRST_SEED + at))(
  'a large commit is atomic, takes effect once, and keeps its reply (seed %d)',
  async (seed) => {
    const hasNotices = seed % 2 === 0
    const { counts, faults, noticeCount } = await new Trial(seed).run(5, hasNotices)
    expect(noticeCount > 0).toBe(hasNotices)
    expect([...faults]).toEqual([])
    expect(Math.min(...Object.values(counts))).toBeGreaterThan(10)
  },
  TRIAL_TIMEOUT_MS,
)

test('a backup on a follower holds back the large commits of the leader, but only while it asks', async () => {
  const cluster = new PlainCluster(1, 3, {
    faults: { dropRate: 0, disconnectRate: 0, latencyMsMax: 5 },
  })
  await cluster.formed()
  const commitsOf = (role: string) => must(cluster.pick(role).services, 'it runs').largeCommits
  expect(commitsOf('leader').isHeldBack).toBe(false)

  void commitsOf('follower').makeWayFor(entityId)
  await cluster.until('the leader holds them back', () => commitsOf('leader').isHeldBack)
  await cluster.until('they can begin again', () => !commitsOf('leader').isHeldBack)
})

const BUGS = {
  'a visible half': () => replaceMethod(LockTable.prototype, 'phaseOf', () => () => 'free'),
  'a lock that stays': () => replaceMethod(LargeCommits.prototype, 'start', () => () => {}),
  'a flush that has left keys': () => replaceMethod(LargeCommits.prototype, 'stageRemovals', () => async () => 0),
  'a part that was applied twice': () =>
    replaceMethod(
      LargeCommits.prototype,
      'stage',
      (stage) =>
        function (this: LargeCommits, commit, all, reply) {
          for (const one of all) Object.assign(one, { parts: [...one.parts, ...one.parts.slice(-1)] })
          return stage.call(this, commit, all, reply)
        },
    ),
}

test.each(Object.entries(BUGS))(
  'the trial finds %s',
  async (fault, plant) => {
    const restore = plant()
    const { faults } = await new Trial(1).run(fault === 'a lock that stays' ? 0 : 1).finally(restore)
    expect([...faults]).toContain(fault)
  },
  TRIAL_TIMEOUT_MS,
)

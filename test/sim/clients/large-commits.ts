// Scripts change more keys than fit into a log entry, if the thresholds are tiny. Reads, lists, notices and backups must never show half
// of a script or flush, and each script must take effect once and keep its reply.
import { must } from '../../../src/base/assert.ts'
import { BOTH_SPACES } from '../../../src/contract/limits.ts'
import { SourceFailed } from '../../../src/services/files/content-exchange.ts'
import type { Services } from '../../../src/services/services.ts'
import type { KeyFeed } from '../../../src/services/streams/changes/key-feed.ts'
import { ROOT_CALLER } from '../../support/nodes/root-caller.ts'
import type { SimNode } from '../world/sim-node.ts'
import { CACHE, VALUES, numberIn } from './tenant.ts'
import type { Application, Tenant } from './tenant.ts'

const KEY_COUNT = 4
const PADDING = 'x'.repeat(1_000)

export const TINY_THRESHOLDS = { keyCountMax: 2, partRecordsMax: 2, replyBytesMax: 100, workBytesMax: PADDING.length }

/** The keys of a group always have the same value, in all of its databases. The first one also has its counter. */
const GROUPS = [
  { name: 'values', databases: [VALUES] },
  { name: 'cache', databases: [CACHE] },
  { name: 'both', databases: [VALUES, CACHE] },
] as const

/** This database has either no keys, or those of one script. */
const FLUSHED = 2

const SCRIPT = `redis.call('SELECT', ARGV[3])
local name, n = ARGV[1], redis.call('INCR', ARGV[1])
for at = 3, #ARGV do
  redis.call('SELECT', ARGV[at])
  for i = 1, ${KEY_COUNT} do redis.call('SET', name .. ':' .. i, '<' .. name .. ' ' .. n .. '>') end
end
if name ~= 'cache' then redis.call('PUBLISH', name, n) end
if name == 'both' then
  redis.call('SELECT', ${FLUSHED}) redis.call('FLUSHDB')
  for i = 1, ${KEY_COUNT} do redis.call('SET', n .. ':' .. i, '<flushed ' .. n .. '>') end
end
return {n, ARGV[2]}`

export const largeCommits: Application = (tenant) => {
  const { caller, random } = tenant
  const { committed, thresholds, trace } = tenant.world
  const isAlwaysLarge = thresholds === TINY_THRESHOLDS
  const groups = GROUPS.map((group) => ({
    ...group,
    counter: tenant.counter(group.name, group.databases[0]),
    /** Only what scripts have written, because INCR changes just the counter. */
    written: tenant.counter(`the keys of ${group.name}`, group.databases[0]),
  }))

  /** Returns the number that all keys in `text` have, or 0 if there are none. */
  const see = (name: string, text: string, count = KEY_COUNT): number => {
    const seen = [...text.matchAll(new RegExp(`<${name} (\\d+)>`, 'g'))].map(([, number]) => Number(number))
    if (seen.length % count !== 0 || new Set(seen).size > 1) trace.violate(`a visible half of ${name}: ${seen.join()}`)
    return seen[0] ?? 0
  }

  const script = async (node: SimNode, { counter, databases, name, written } = random.pick(groups)) => {
    const padding = random.pick(['', PADDING.slice(0, 200), PADDING])
    const command = ['EVAL', SCRIPT, '0', name, padding, ...databases.map(String)]
    const run = async (): Promise<number | null> => {
      const reply = await tenant.send(node, random.pick(databases), command)
      if (reply?.endsWith(`$${padding.length}\r\n${padding}\r\n`) === false) trace.violate(`a wrong reply: ${reply}`)
      return numberIn(reply)
    }
    return written.read(() => counter.add(run))
  }

  const increment = (node: SimNode, { counter, databases, name } = random.pick(groups)) =>
    counter.add(() => tenant.send(node, databases[0], ['INCR', name]).then(numberIn))

  const read = (node: SimNode, { databases, name, written } = random.pick(groups)) =>
    written.read(async () => {
      const keys = Array.from({ length: KEY_COUNT }, (_, at) => `${name}:${at + 1}`)
      const database = random.pick(databases)
      const reply = await tenant.send(node, database, ['MGET', ...keys])
      const number = reply === null ? null : see(name, reply)
      return database === CACHE ? tenant.unlessLost(number) : number
    })

  const list = async (services: Services, { databases, name } = random.pick(groups)): Promise<void> => {
    const store = random.pick(databases) === CACHE ? services.cache : services.values
    const request = { prefix: Buffer.from(name), after: null, limit: 1_000, reverse: false }
    const { records } = await store.entries(caller, request, random.pick(['local', 'linearizable']))
    see(name, records.map(({ value }) => value).join())
  }

  const listFlushed = async (node: SimNode): Promise<string | null> => {
    const reply = await tenant.send(node, FLUSHED, ['KEYS', '*'])
    see('flushed', (reply ?? '').replaceAll(/^(\d+):/gm, '<flushed $1>'))
    return reply
  }

  const backUp = async ({ backups }: Services): Promise<void> => {
    const checkAge = must(groups[0], 'there are groups').written.since('in a backup')
    const backup = await backups.begin(ROOT_CALLER, 'linearizable')
    let text = ''
    try {
      for await (const chunk of backup.chunks()) text += Buffer.from(chunk).toString('latin1')
    } catch (error) {
      // A backup breaks off if the nodes that may have a file do not respond.
      if (error instanceof SourceFailed && error.isUnsure) return
      throw error
    } finally {
      await backup.end()
    }
    trace.reach('backup made')
    see('flushed', text)
    checkAge(see('values', text))
    // A backup leaves out the cache entries that an ordinary mixed write is changing.
    const hasWholeCache = isAlwaysLarge && tenant.lossCount === 0
    for (const { databases, name } of groups) see(name, text, KEY_COUNT * (hasWholeCache ? databases.length : 1))
  }

  if (random.chance(0.5)) listenToNotices(tenant)
  tenant.repeat(2, 300, (node) => script(node))
  tenant.repeat(1, 300, (node) => increment(node))
  tenant.repeat(2, 200, (node) => read(node))
  tenant.repeat(2, 200, (_node, services) => list(services))
  tenant.repeat(1, 500, (node) => (random.chance(0.3) ? tenant.send(node, FLUSHED, ['FLUSHDB']) : listFlushed(node)))
  tenant.repeat(1, 1_000, (_node, services) => backUp(services))

  return async () => {
    // Clients that have died with a leader do not repeat their requests, so the next one has to end their commits and remove their replies.
    await tenant.succeed(async (node) => (tenant.nodes.some((one) => hasCommit(tenant, one)) ? null : node))
    for (const group of groups) await tenant.succeed((node) => script(node, group))
    for (const { counter } of groups) counter.checkGaps()
    await tenant.succeed(listFlushed)
    const events = committed.history.events.filter(({ tenantId }) => tenantId === caller.tenantId)
    if (new Set(events.map(({ data, topic }) => topic + data)).size < events.length)
      trace.violate('a part of a large commit was applied twice')
  }
}

const hasCommit = ({ caller }: Tenant, { state }: SimNode): boolean =>
  BOTH_SPACES.flatMap((space) => state?.reader.locksIn(space).committed(caller.tenantId) ?? []).some(
    ({ count, next, phase }) => phase !== 'free' || next < count,
  )

/** Each script sets the keys of its group in order. */
function listenToNotices(tenant: Tenant): void {
  const { trace } = tenant.world
  const heard = new WeakSet<KeyFeed>()
  void tenant.succeed((node) => tenant.send(node, VALUES, ['CONFIG', 'SET', 'notify-keyspace-events', 'KA']))
  tenant.repeat(1, 100, async (_node, { keyNotices }) => {
    if (heard.has(keyNotices)) return
    heard.add(keyNotices)
    const last = new Map<string, number>()
    keyNotices.listen(tenant.caller.tenantId, {
      onMissed: () => last.clear(),
      onChanges: (changes) => {
        for (const { name, space } of changes.filter(({ event }) => event === 'set')) {
          const [group, at] = [space + name.slice(0, -1), Number(name.at(-1))]
          if (at !== ((last.get(group) ?? at - 1) % KEY_COUNT) + 1) trace.violate('a notice is missing or repeated')
          last.set(group, at)
          trace.reach('notice heard')
        }
      },
    })
  })
}

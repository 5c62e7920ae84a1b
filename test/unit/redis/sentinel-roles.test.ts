// When a node tells its Sentinel clients that another one is gone, and how often it asks the others.
import { delay } from '../../../src/base/clock.ts'
import { WAITING_MS_MAX } from '../../../src/contract/limits.ts'
import { SentinelRoles } from '../../../src/redis/cluster/sentinel-roles.ts'
import type { RoleChange } from '../../../src/redis/cluster/sentinel-roles.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

type Pair = Readonly<Record<'a' | 'b', SentinelRoles>>

test('a partner that freezes while another node returns gets the usual time, and then its clients are told', async () => {
  const clock = new VirtualClock()
  let [ready, frozenAtMs] = [['partner'], Infinity]
  const ask = async (id: string, waitMs: number) => {
    if (id === 'partner' && clock.monotonicMs() >= frozenAtMs) return delay(clock, waitMs)
    return ready.includes(id) ? { id, host: id, port: 1, master: null, partners: [] } : undefined
  }
  const questions = {
    answer() {},
    answersOfOthers: (_name: string, _asked: unknown, waitMs: number) =>
      Promise.all(['partner', 'returning'].map((id) => ask(id, waitMs))),
  }
  const replicator = {
    channel: { memberCount: 3 },
    status: () => ({ leader: { nodeId: 'own' } }),
    readBarrier: async () => {
      if (ready.includes('returning')) frozenAtMs = Math.min(frozenAtMs, clock.monotonicMs())
    },
  }
  const services = { cluster: {}, health: { started: () => true } }
  const roles = new SentinelRoles({ clock, nodeId: 'own', replicator, services } as never, questions as never)
  const changes: RoleChange[] = []
  const nextChange = async (): Promise<RoleChange | undefined> => {
    while (changes.length === 0 && clock.step()) await new Promise(setImmediate)
    return changes.shift()
  }
  roles.start({ host: 'own', port: 1 }, (change) => changes.push(change))
  await nextChange()
  roles.onNamedAsPartner('partner')
  ready = ['partner', 'returning']

  expect(await nextChange()).toMatchObject({ added: [{ id: 'returning' }], formerPartners: [{ id: 'partner' }] })
  expect(clock.monotonicMs() - frozenAtMs).toBeGreaterThanOrEqual(WAITING_MS_MAX)
})

test.each([
  ['no node has clients', 2, () => {}],
  ['one node has a client', 20, ({ a }: Pair) => a.onClient()],
  ['one node is of an earlier release', 20, (_: Pair, askAsEarlier: () => void) => askAsEarlier()],
  ['a member is not ready', 20, ({ a }: Pair) => a.stop()],
])('if %s, another asks %d times in ten seconds', async (_, expected, arrange) => {
  const clock = new VirtualClock()
  const answerers = new Map<string, (asked: object) => unknown>()
  let count = 0
  const start = (nodeId: string, other: string): SentinelRoles => {
    const questions = {
      answer: (_name: string, answerer: (asked: object) => unknown) => answerers.set(nodeId, answerer),
      async answersOfOthers(_name: string, asked: object) {
        count += Number(nodeId === 'b')
        return [answerers.get(other)?.(asked)]
      },
    }
    const replicator = { channel: { memberCount: 2 }, status: () => ({ leader: { nodeId: 'a' } }), readBarrier() {} }
    const services = { health: { started: () => true } }
    const roles = new SentinelRoles({ clock, nodeId, replicator, services } as never, questions as never)
    roles.start({ host: nodeId, port: 1 }, () => {})
    return roles
  }
  const passTenSeconds = async (): Promise<void> => {
    for (let step = 0; step < 20; step++) {
      clock.advance(500)
      await new Promise(setImmediate)
    }
  }
  const pair = { a: start('a', 'b'), b: start('b', 'a') }
  await passTenSeconds()
  arrange(pair, () => answerers.get('b')?.({ details: {} }))
  await passTenSeconds()
  count = 0
  await passTenSeconds()

  expect(count).toBe(expected)
})

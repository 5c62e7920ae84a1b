// When a node tells its Sentinel clients that another one is gone.
import { delay } from '../../../../src/base/clock.ts'
import { WAITING_MS_MAX } from '../../../../src/contract/limits.ts'
import { SentinelRoles } from '../../../../src/redis/nodes/sentinel-roles.ts'
import type { RoleChange } from '../../../../src/redis/nodes/sentinel-roles.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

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
    channel: { leadership: { epoch: 1 }, memberCount: 3 },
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

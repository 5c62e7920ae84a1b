// The number of events that count toward the daily limit, as shown to the tenant and to root.
import { ROOT_CALLER } from '../../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../../support/nodes/service-node.ts'

const DAY_MS = 24 * 60 * 60 * 1000

test('events of the previous day are not shown as used, even if nothing has been written since', async () => {
  const { clock, services } = await serviceNode()
  const { tenants, events, insight, authenticator, limits } = services
  const token = await tenants.create('tenant')
  const caller = await authenticator.authenticate(token)
  await events.publish(caller, { topic: 'topic', data: Buffer.from('1') })
  const shown = async (): Promise<number[]> => [
    (await limits.own(caller, 'local')).usage.events,
    (await limits.get(ROOT_CALLER, token, 'local')).usage.events,
    (await insight.entity(ROOT_CALLER, token, 'local')).usage.usage.events,
  ]
  expect(await shown()).toEqual([1, 1, 1])
  clock.advance(DAY_MS)
  expect(await shown()).toEqual([0, 0, 0])
})

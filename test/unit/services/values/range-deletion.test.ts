// A range deletion consists of several steps. After the first one, no error can say that nothing was changed.
import { keyIdOf } from '../../../../src/services/access/tokens.ts'
import type { Caller } from '../../../../src/services/requests/caller.ts'
import { DELETE_RANGE_KEYS_PER_STEP } from '../../../../src/services/values/key-values.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

type Changeable = { -readonly [Name in keyof Caller]: Caller[Name] }

test.each<[string, (node: ServiceNode, caller: Changeable) => unknown]>([
  ['its token expires', (_node, caller) => (caller.endsAtMs = 0)],
  [
    'its key is deleted',
    ({ services }, caller) =>
      services.apiKeys.rotate({ ...caller }, keyIdOf({ kind: 'entity', keyUuid: caller.keyUuid }), 0),
  ],
])('if %s between two steps, the response says how many keys were deleted', async (_name, endAccess) => {
  const node = await serviceNode()
  const { replicator, services, state } = node
  const caller = { ...(await services.authenticator.authenticate(await services.tenants.create('a'))) }
  const keys = Array.from({ length: DELETE_RANGE_KEYS_PER_STEP + 1 }, (_, at) => Buffer.from(`k${at}`))
  await Promise.all(keys.map((key) => services.values.set(caller, { key, value: key })))
  const propose = replicator.propose.bind(replicator)
  replicator.propose = async (command) => {
    replicator.propose = propose
    const result = await propose(command)
    await endAccess(node, caller)
    return result
  }
  const removal = { removed: DELETE_RANGE_KEYS_PER_STEP, done: false }
  expect(await services.values.deleteRange(caller, Buffer.from('k'))).toMatchObject(removal)
  await expect(services.values.deleteRange(caller, Buffer.from('k'))).rejects.toMatchObject({
    code: 'AUTHENTICATION_FAILED',
  })
  await state.close()
})

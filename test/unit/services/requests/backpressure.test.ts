// When work that a busy log has refused is tried again.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LimitError } from '../../../../src/base/errors.ts'
import { WAITING_MS_MAX } from '../../../../src/contract/limits.ts'
import { waitedForLog } from '../../../../src/services/requests/backpressure.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'

test.each([
  ['a commit', true],
  ['the loss of the leader', true],
  ['nothing', false],
])('after %s, the work is tried again (%s), but never at once', async (event, expected) => {
  const { clock, replicator, services, state } = await serviceNode()
  if (event === 'the loss of the leader') replicator.changeStatus({ role: 'candidate', leader: null })
  const wait = waitedForLog(
    { clock, reader: state.reader, replicator },
    new LimitError('pendingWrites', 'OVERLOADED', ''),
  )
  if (event === 'a commit') await services.proposer.writeBarrier()
  expect(await Promise.race([wait, nextTurn('waits')])).toBe('waits')
  for (const durationMs of [100, WAITING_MS_MAX]) await nextTurn(clock.advance(durationMs))
  expect(await wait).toBe(expected)
})

// Requests that use both values and the cache, while others use the same cache entries.
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import type { CommandResult } from '../../../../src/state/commands/commands.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'
import { batch, bump, get, once, set, setnx, txn } from '../../state/state-fixtures.ts'

const inCache = { space: 'cache' } as const

/** Makes the log so slow that other requests overtake. */
function delayLog({ replicator }: ServiceNode, turnCount: number): void {
  const propose = replicator.propose.bind(replicator)
  replicator.propose = async (command) => {
    for (let turn = 0; turn < turnCount; turn += 1) await new Promise((resolve) => setImmediate(resolve))
    return propose(command)
  }
}

const propose = async (
  { services }: ServiceNode,
  command: Parameters<typeof encodeCommand>[0],
): Promise<CommandResult> => (await services.cacheGroup.propose(encodeCommand(command))) as CommandResult

test('a batch waits for a txn that uses the same entry', async () => {
  const node = await serviceNode()
  await propose(node, set('counter', '0', inCache))
  delayLog(node, 5)
  let appliedCount = 0
  for (let round = 0; round < 20; round += 1) {
    const read = await propose(node, txn([], { then: [get('counter', inCache)] }))
    const found = read.ok ? read.results?.[0] : undefined
    const seen = found?.ok === true ? Number(found.value?.toString()) : 0
    const compare = [
      { type: 'value', key: Buffer.from('counter'), value: Buffer.from(String(seen)), ...inCache },
    ] as const
    const results = await Promise.all([
      propose(node, txn(compare, { then: [set('value', 'x'), set('counter', String(seen + 1), inCache)] })),
      propose(node, batch([set('other', 'x'), bump('counter', 1n, 0n, inCache)])),
    ])
    appliedCount += results.filter((result) => result.ok && result.succeeded !== false).length
  }
  expect(node.state.reader.get('cache', 0, Buffer.from('counter'), 0)?.value.toString()).toBe(String(appliedCount))
})

test('a retry gets the result of the first attempt, even if that is not finished yet', async () => {
  const node = await serviceNode()
  delayLog(node, 20)
  const timeMs = node.clock.nowMs()
  const then = [set('value', 'x', { timeMs }), setnx('lock', 'me', { ...inCache, timeMs })]
  const command = once({ ...txn([], { then }), timeMs }, { createdAtMs: timeMs })
  const first = propose(node, command)
  await new Promise((resolve) => setImmediate(resolve))
  const [one, other] = await Promise.all([first, propose(node, command)])
  expect(one).toMatchObject({ ok: true, results: [{ ok: true }, { ok: true }] })
  expect(other).toEqual(one)
})

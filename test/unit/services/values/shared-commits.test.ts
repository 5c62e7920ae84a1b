// Writes that arrive together share a command, and have the same results as if each had its own.
import { insiError } from '../../../../src/contract/errors.ts'
import type { Caller } from '../../../../src/services/requests/caller.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'

let node: ServiceNode
beforeEach(async () => {
  node = await serviceNode()
})

const submit = (op: 'replace' | 'setnx', key: string, value = '1', caller = ROOT_CALLER) =>
  node.services.transactions.shared.submit(caller, {
    op,
    space: 'value',
    key: Buffer.from(key),
    value: Buffer.from(value),
    ttlMs: null,
  })

async function outcomesOf(...writes: readonly ReturnType<typeof submit>[]): Promise<unknown[]> {
  const results = await Promise.all(writes.map(async (one) => one))
  return results.map((result) => (result?.ok === true ? 'ok' : result?.code))
}

async function newTenant(name: string): Promise<[key: string, caller: Caller]> {
  const key = await node.services.tenants.create(name, ROOT_CALLER)
  return [key, await node.services.authenticator.authenticate(key)]
}

test('they need one log entry, and only the first gets a lock', async () => {
  const before = node.state.appliedIndex
  const outcomes = await outcomesOf(submit('setnx', 'lock'), submit('replace', 'a'), submit('setnx', 'lock'))
  expect([outcomes, node.state.appliedIndex - before]).toEqual([['ok', 'ok', 'KEY_EXISTS'], 1])
})

test('each write keeps its own tenant and quota', async () => {
  const [[key, small], [, other]] = [await newTenant('small'), await newTenant('other')]
  await node.services.limits.set(key, { diskBytes: 10 }, ROOT_CALLER)
  const large = 'v'.repeat(100)
  expect(
    await outcomesOf(
      submit('replace', 'a', large, small),
      submit('replace', 'b', '1', small),
      submit('replace', 'a', large, other),
    ),
  ).toEqual(['DISK_LIMIT_EXCEEDED', 'ok', 'ok'])
})

test('an unknown outcome is passed to all, and nothing is sent again', async () => {
  let count = 0
  node.replicator.propose = () => {
    count += 1
    return Promise.reject(insiError('OUTCOME_UNKNOWN'))
  }
  const settled = await Promise.allSettled([submit('replace', 'a'), submit('replace', 'b')].map(async (one) => one))
  const unknown = { reason: { code: 'OUTCOME_UNKNOWN' } }
  expect([settled, count]).toMatchObject([[unknown, unknown], 1])
})

test('if the shared command finds no room, each write is tried alone', async () => {
  const propose = node.replicator.propose.bind(node.replicator)
  node.replicator.propose = () => {
    node.replicator.propose = propose
    return Promise.reject(insiError('OVERLOADED'))
  }
  expect(await outcomesOf(submit('replace', 'a'), submit('replace', 'b'))).toEqual(['ok', 'ok'])
})

test('a signed token does not share, because it can expire first', () => {
  expect(submit('replace', 'a', '1', { ...ROOT_CALLER, endsAtMs: 1 })).toBeUndefined()
})

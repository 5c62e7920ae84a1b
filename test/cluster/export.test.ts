// Real processes: exports during transfers between accounts always have the same sum.
import { ClientError } from '../../src/client/errors.ts'
import { connect } from '../../src/client/index.ts'
import type { InsiClient } from '../../src/client/index.ts'
import { eventually } from '../support/eventually.ts'
import { parseExport, stalledExport, textOf } from '../support/exports.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const [ACCOUNT_COUNT, BALANCE] = [20, 1_000_000]
/** Half of them are in the cache. Other keys lie between them, so that an export needs many steps. */
const ACCOUNTS = Array.from({ length: ACCOUNT_COUNT }, (_, at) => ({
  space: at % 2 === 0 ? ('value' as const) : ('cache' as const),
  key: `${at}:account`,
}))
const FILL = `for i = 1, 4000 do redis.call('SET', (i % ${ACCOUNT_COUNT}) .. ':other:' .. i, ARGV[1]) end`

let cluster: ProcessCluster
let key: string
let insi: InsiClient
let clients: Map<string, InsiClient>
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  key = await cluster.createKey()
  insi = connect(
    cluster.nodeIds.map((nodeId) => cluster.publicUrl(nodeId)),
    key,
  )
  clients = new Map(cluster.nodeIds.map((nodeId) => [nodeId, connect(cluster.publicUrl(nodeId), key)]))
  await insi.redis(['EVAL', FILL, 0, '0'])
  await insi.transactions.txn({ then: ACCOUNTS.map((one) => ({ op: 'set', ...one, value: String(BALANCE) })) })
})
afterAll(async () => {
  for (const client of [insi, ...clients.values()]) client.close()
  await cluster.destroy()
})

const isPassing = (error: unknown): boolean =>
  error instanceof ClientError &&
  (error.facts.status === 503 ||
    ['READ_TIMEOUT', 'OUTCOME_UNKNOWN', 'UNREACHABLE', 'TIMED_OUT', 'CONNECTION_LOST'].includes(error.code))

/** Runs `work` while some clients move money within the values, within the cache, and between the two. */
async function duringTransfers(work: () => Promise<void>): Promise<void> {
  const state = { isOver: false }
  const transfer = async (_: unknown, writer: number): Promise<void> => {
    for (let count = writer; !state.isOver; count += 7) {
      const [from, to] = [count, count + 1 + (writer % 2)].map((at) => ACCOUNTS[at % ACCOUNT_COUNT]!)
      const then = [
        { op: 'bump', ...from!, value: `-${count}` },
        { op: 'bump', ...to!, value: `${count}` },
      ] as const
      await insi.transactions.txn({ then }).catch((error: unknown) => isPassing(error) || Promise.reject(error))
    }
  }
  await Promise.all([work().finally(() => (state.isOver = true)), ...Array.from({ length: 12 }, transfer)])
}

/** Exports until it has seen several states on each node. */
async function checkSums(nodeIds: readonly string[]): Promise<void> {
  for (const nodeId of nodeIds) {
    for (const states = new Set<string>(); states.size < 5;) {
      const text = await textOf(clients.get(nodeId)!.export()).catch((error: unknown) =>
        isPassing(error) ? '' : Promise.reject(error),
      )
      if (text === '') continue
      const balances = parseExport(text).lines.flatMap((line) =>
        String(line['key']).endsWith(':account') ? Number(line['value']) : [],
      )
      expect([balances.length, balances.reduce((sum, one) => sum + one, 0)]).toEqual([
        ACCOUNT_COUNT,
        ACCOUNT_COUNT * BALANCE,
      ])
      states.add(balances.join())
    }
  }
}

test('on every node', () => duringTransfers(() => checkSums(cluster.nodeIds)))

test('across a failover', () =>
  duringTransfers(async () => {
    const leader = await cluster.leader()
    const others = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
    await Promise.all([
      ...others.map((nodeId) => checkSums([nodeId, nodeId])),
      checkSums([leader]).then(() => cluster.kill(leader)),
    ])
    await checkSums(others)
    cluster.start(leader)
    await cluster.ready()
    await checkSums([leader])
  }))

test('an export does not keep its node from stopping', async () => {
  for (let at = 0; at < 4; at += 1) await insi.values.set(`zeros:${at}`, '\0'.repeat(1024 * 1024))
  const nodeId = await cluster.leader()
  const response = await eventually('the export begins', async () => {
    const begun = await stalledExport(Number(new URL(cluster.publicUrl(nodeId)).port), key)
    return begun.statusCode === 200 ? begun : undefined
  })
  expect(await cluster.end(nodeId, 'SIGTERM')).toMatchObject({ code: 0 })
  await expect(textOf(response)).rejects.toThrow()
})

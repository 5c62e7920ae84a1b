// What one node shows about all nodes.
import { silentLog } from '../../../../src/base/log.ts'
import type { LimitFacts } from '../../../../src/services/monitoring/limit-list.ts'
import { createReports } from '../../../../src/services/monitoring/node-reports.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import { unwatched } from '../../../support/nodes/unwatched.ts'

const LOAD = [{ time: '2026-01-02T03:04:00.000Z' }]

test('nodes are sorted, and those that do not respond or have a different release are named', async () => {
  const { clock, replicator, services, state } = await serviceNode()
  const reports: Readonly<Record<string, object | null>> = {
    a: { node_id: 'node10', version: '1.3.0', load: LOAD, slowest: [], more: 1 },
    b: { node_id: 'node9', load: 'in another format' },
    c: null,
    d: { node_id: 'node2', version: '1.2.3', load: [], slowest: [] },
  }
  const channel = {
    ...replicator.channel,
    otherAddresses: () => Object.keys(reports),
    ask: async (address: string) => {
      const report = reports[address] ?? null
      return report === null ? null : ({ type: 'requests', json: JSON.stringify(report) } as never)
    },
  }
  const { requestsOfAll } = createReports({
    protection: () => services.protection,
    log: silentLog,
    version: '1.2.3',
    ...unwatched(clock),
    clock,
    reader: state.reader,
    health: services.health,
    ...({ config: { nodes: {} } } as Omit<LimitFacts, 'quotas'>),
    slowCommands: services.traffic.slow,
    replicator: { channel, status: () => replicator.status() } as never,
  })
  const { nodes: found, silentNodes } = await requestsOfAll()
  expect(silentNodes).toEqual(['b', 'c'])
  expect(found.map(({ nodeId }) => nodeId)).toEqual(['node0', 'node2', 'node10'])
  expect(found.map(({ version }) => version)).toEqual(['1.2.3', '1.2.3', '1.3.0'])
})

// Lets any node show data that only the other nodes have, such as their load. Reports are sent as JSON in the API's format.
import { formatAddress } from '../../base/address.ts'
import type { Config } from '../../config/config.ts'
import { NODE_PROBLEMS, NODE_REQUESTS } from '../../contract/node-routes.ts'
import type { NodeProblems, NodeRequests, Protection } from '../../contract/node-routes.ts'
import type { Shape } from '../../contract/shape.ts'
import { askOtherNodes } from '../../peers/json-questions.ts'
import type { Parts } from '../parts.ts'
import { CachedQueues } from './cached-queues.ts'
import type { HealthService } from './health.ts'
import { Refusals } from './refusals.ts'
import type { RefusalsDeps } from './refusals.ts'
import { LoadHistory } from './request-history.ts'
import type { SlowCommands } from './slow-commands.ts'

const REPORT_WAIT_MS = 500

export type NodeReports = ReturnType<typeof createReports>

export type MachineLoad = Pick<NodeRequests, 'cpuCores' | 'diskFreeBytes'>

interface ReportsDeps extends RefusalsDeps, Parts<'replicator'> {
  readonly version: string
  readonly health: HealthService
  readonly slowCommands: SlowCommands
  readonly protection: () => { readonly current: Protection | undefined; problems(): NodeProblems['problems'] }
  readonly machineLoad: () => Promise<MachineLoad>
}

export function createReports(deps: ReportsDeps) {
  const { clock, health, machineLoad, replicator, version } = deps
  const load = new LoadHistory(clock)
  const cachedQueues = new CachedQueues(deps)
  const refusals = new Refusals(deps, load)
  const requestsOfAll = reportsOfAll(deps, 'requests', NODE_REQUESTS, async () => ({
    nodeId: replicator.status().nodeId,
    version,
    ...(await machineLoad()),
    load: load.steps(),
    slowest: deps.slowCommands.slowest(clock.nowMs()),
  }))
  const problemsOfAll = reportsOfAll(deps, 'problems', NODE_PROBLEMS, async () => ({
    nodeId: replicator.status().nodeId,
    problems: [
      ...health.problems(),
      ...refusals.problems(),
      ...cachedQueues.problems(),
      ...deps.protection().problems(),
    ],
    refused: refusals.current.map(({ reason, tenant }) => ({ entity: tenant, reason })),
    protection: deps.protection().current,
  }))
  return {
    cachedQueues,
    refusals,
    /** Must be notified of each request. */
    load,
    requestsOfAll,
    problemsOfAll: async () => (await problemsOfAll()).nodes,
  }
}

/** The name of the node with this Raft address, or else the address. */
export const nodeAt = ({ config }: { readonly config: Pick<Config, 'nodes'> }, address: string): string =>
  Object.entries(config.nodes).find(([, { raftAdvertise }]) => formatAddress(raftAdvertise) === address)?.[0] ?? address

/** Returns a function that collects the reports of all nodes, and names those that do not respond in time. */
function reportsOfAll<Report extends { readonly nodeId: string }>(
  deps: ReportsDeps,
  type: 'requests' | 'problems',
  shape: Shape<Report>,
  own: () => Promise<Report>,
) {
  const { channel } = deps.replicator
  channel.respond(type, async () => ({ type, json: JSON.stringify(shape.toWire(await own())) }))
  return async () => {
    const others = askOtherNodes(channel, { request: { type }, shape, waitMs: REPORT_WAIT_MS })
    const reports = [await own(), ...(await others).flatMap(({ answer }) => answer ?? [])]
    return {
      nodes: reports.toSorted((one, other) => one.nodeId.localeCompare(other.nodeId, 'en', { numeric: true })),
      silentNodes: (await others).flatMap(({ address, answer }) => (answer === undefined ? nodeAt(deps, address) : [])),
    }
  }
}

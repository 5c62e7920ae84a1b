// tenant limits --report: shows a tenant how much of its quotas is left, and why its requests are refused or slow.
import { secondText } from '../../base/time-text.ts'
import { describeLatency } from '../../client/activity.ts'
import { sizeText } from '../../client/monitoring.ts'
import { LimitsClient } from '../../client/tenants.ts'
import { OWN_LIMITS } from '../../contract/report-route.ts'
import type { TenantReport } from '../../contract/report-route.ts'
import type { UsageAndLimits } from '../../contract/tenant-routes.ts'
import { singleLine, tableLines } from '../columns.ts'
import type { CommandContext } from '../command.ts'
import type { Line } from '../output.ts'
import { linesOf, silentLines, slowListOf } from './activity.ts'

export async function showReport(context: CommandContext): Promise<void> {
  const found = await new LimitsClient(context.http()).report()
  const { report } = found
  const sections = [
    quotaLines(found, report),
    refusalLines(report),
    latencyLines(report),
    linesOf(slowListOf(report.slow), context),
    gapLines(report),
  ]
  context.result(
    sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1),
    OWN_LIMITS.output.toWire(found),
  )
}

const numberText = (amount: number): string => amount.toLocaleString('en-US')
const utcText = (time: string): string => secondText(Date.parse(time))

function quotaLines({ limits, usage }: UsageAndLimits, { rates }: TenantReport): Line[] {
  const row = (title: string, used: number, limit: number | null, text = numberText): string[] =>
    limit === null
      ? [title, text(used), 'unlimited', '-']
      : [title, text(used), text(limit), text(Math.max(0, limit - used))]
  return tableLines(
    ['QUOTA', 'USED', 'LIMIT', 'LEFT'],
    [
      row('Disk', usage.diskBytes, limits.diskBytes, sizeText),
      row('Cache', usage.memoryBytes, limits.memoryBytes, sizeText),
      row('Events in 24 hours', usage.events, limits.eventsPerDay),
      row('Subscribers', usage.subscribers, limits.subscribers),
      row('Data requests a second', rates.dataRequestsPerSecond, limits.dataRequestsPerSecond),
      row('Event requests a second', rates.eventRequestsPerSecond, limits.eventRequestsPerSecond),
      ...(rates.key === null
        ? []
        : [row('Requests a second of this API key', rates.key.requestsPerSecond, rates.key.limit)]),
    ],
  )
}

function refusalLines({ refusals, since }: TenantReport): Line[] {
  return [
    { text: `Refused requests since ${utcText(since)}`, color: 'cyan' },
    ...(refusals.length === 0 ? ['None were counted.'] : []),
    ...refusals.flatMap(({ cause, count, hint, lastAt, lastRequest, limit }) =>
      [
        `${cause}${limit === null ? '' : ` (${limit})`}: ${numberText(count)}, last at ${utcText(lastAt)} (${lastRequest})`,
        `  ${hint}`,
      ].map(singleLine),
    ),
  ]
}

function latencyLines({ latency }: TenantReport): Line[] {
  const { rows, verdict } = describeLatency(latency)
  return [...(rows.length === 0 ? [] : tableLines(['LATENCY', 'TOTAL', 'TENANT', 'CLUSTER'], rows)), verdict]
}

function gapLines({ partialNodes, silentNodes }: TenantReport): Line[] {
  return [
    ...partialNodes.map(({ node, since }) => `${node} has only counted since ${utcText(since)}.`),
    ...silentLines(silentNodes),
  ]
}

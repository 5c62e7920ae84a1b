// tenant limits --report: shows a tenant how much of its quotas is left, and why its requests are refused or slow.
import { secondText } from '../../base/time-text.ts'
import { describeLatency } from '../../client/activity.ts'
import { countText, quotasOf } from '../../client/quotas.ts'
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

const utcText = (time: string): string => secondText(Date.parse(time))

function quotaLines(found: UsageAndLimits, report: TenantReport): Line[] {
  return tableLines(
    ['QUOTA', 'USED', 'LIMIT', 'LEFT'],
    quotasOf(found, report).map(({ format, limit, title, used }) => [
      title,
      format(used),
      ...(limit === null ? ['unlimited', '-'] : [format(limit), format(Math.max(0, limit - used))]),
    ]),
  )
}

function refusalLines({ refusals, since }: TenantReport): Line[] {
  return [
    { text: `Refused requests since ${utcText(since)}`, color: 'cyan' },
    ...(refusals.length === 0 ? ['None were counted.'] : []),
    ...refusals.flatMap(({ cause, count, hint, lastAt, lastRequest, limit }) =>
      [
        `${cause}${limit === null ? '' : ` (${limit})`}: ${countText(count)}, last at ${utcText(lastAt)} (${lastRequest})`,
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

// The part of a tenant's report that says whether it is slow, and why.
import { describeLatency } from '../../client/activity.ts'
import type { TenantReport } from '../../contract/report-route.ts'
import { Table } from '../parts.tsx'
import { SlowCommands } from './tables.tsx'

const TIMES = ['Total', 'Caused by this tenant', 'Caused by the cluster']

export function Latency({ report: { latency, slow } }: { readonly report: TenantReport }) {
  const { rows, verdict } = describeLatency(latency)
  return (
    <>
      <h2>Latency</h2>
      <p>{verdict}</p>
      {rows.length === 0 ? null : (
        <Table label="Latency" columns={['Requests', ...TIMES]} hasCards>
          {rows.map(([title, ...times]) => (
            <tr key={title}>
              <td>{title}</td>
              {TIMES.map((column, at) => (
                <td key={column} data-title={column}>
                  {times[at]}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
      {slow.length === 0 ? null : (
        <>
          <h2>Slow commands</h2>
          <SlowCommands groups={slow} />
        </>
      )}
    </>
  )
}

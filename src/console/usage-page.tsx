// Shows a team how much of its quotas is left, why its requests are refused or slow, and what uses the space.
import { useState } from 'preact/hooks'
import { quotasOf } from '../client/quotas.ts'
import type { TenantReport } from '../contract/report-route.ts'
import { Latency } from './activity/latency.tsx'
import { number, time } from './format.ts'
import { Shown, useLoaded } from './loaded.tsx'
import { QuotaMeter, Table } from './parts.tsx'
import { unless } from './session.ts'
import type { PageProps } from './session.ts'
import { StoredGroups } from './stored-groups.tsx'

const REFRESH_MS = 10_000

export function UsagePage({ identity: { insi } }: PageProps) {
  // Asking again would add to the refusals of the tenant.
  const [isDenied, setDenied] = useState(false)
  const load = async (signal: AbortSignal) => {
    const found = await insi.limits.report({ signal }).catch(unless('PERMISSION_DENIED'))
    setDenied(found === undefined)
    return found
  }
  const loaded = useLoaded(load, [], { refreshMs: isDenied ? undefined : REFRESH_MS })
  return (
    <div class="usage">
      {isDenied ? (
        <p class="dim">Sign in with an API key to see quotas and refusals.</p>
      ) : (
        <Shown of={loaded} what="quotas">
          {(found) =>
            found && (
              <>
                <SilentNodes report={found.report} />
                <dl class="facts tiles">
                  {quotasOf(found, found.report).map((quota) => (
                    <div key={quota.title}>
                      <dt>{quota.title}</dt>
                      <dd>
                        <QuotaMeter {...quota} />
                      </dd>
                    </div>
                  ))}
                </dl>
                <Refusals report={found.report} />
                <Latency report={found.report} />
              </>
            )
          }
        </Shown>
      )}
      <StoredGroups />
    </div>
  )
}

function SilentNodes({ report: { silentNodes } }: { readonly report: TenantReport }) {
  return silentNodes.length === 0 ? null : (
    <p role="status" class="problem">
      No answer from {silentNodes.join(', ')}. The figures about requests only cover the other nodes.
    </p>
  )
}

function Refusals({ report: { partialNodes, refusals, since } }: { readonly report: TenantReport }) {
  return (
    <>
      <h2>
        Refused requests <span class="dim">(since {time(since)})</span>
      </h2>
      {refusals.length === 0 ? null : (
        <Table label="Refused requests" columns={['Cause', 'Count', 'Last', 'What to do']} hasCards>
          {refusals.map(({ cause, count, hint, lastAt, lastRequest, limit }) => (
            <tr key={cause}>
              <td>{limit === null ? cause : `${cause} (${limit})`}</td>
              <td data-title="Count">{number(count)}</td>
              <td data-title="Last">
                {time(lastAt, 'medium')} <code>{lastRequest}</code>
              </td>
              <td>{hint.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}</td>
            </tr>
          ))}
        </Table>
      )}
      <p class="dim">
        {refusals.length === 0 ? 'None were counted. ' : null}
        {partialNodes.map((one) => `${one.node} has only counted since ${time(one.since)}. `)}
      </p>
    </>
  )
}

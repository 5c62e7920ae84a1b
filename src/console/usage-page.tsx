// Shows a team how much of its quotas is left, why its requests are refused or slow, and what uses the space.
import { quotasOf } from '../client/quotas.ts'
import type { TenantReport } from '../contract/report-route.ts'
import { Latency } from './activity/latency.tsx'
import { number, time } from './format.ts'
import { Shown, useLoaded } from './loaded.tsx'
import { QuotaMeter, Table } from './parts.tsx'
import type { PageProps } from './session.ts'
import { StoredGroups } from './stored-groups.tsx'

const REFRESH_MS = 10_000

export function UsagePage({ identity }: PageProps) {
  return (
    <div class="usage">
      {identity.isSignedToken ? (
        <p class="dim">Sign in with an API key to see quotas and refusals.</p>
      ) : (
        <Report identity={identity} />
      )}
      <StoredGroups />
    </div>
  )
}

function Report({ identity: { insi } }: PageProps) {
  const loaded = useLoaded((signal) => insi.limits.report({ signal }), [], { refreshMs: REFRESH_MS })
  return (
    <Shown of={loaded} what="quotas">
      {(found) => (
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
      )}
    </Shown>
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

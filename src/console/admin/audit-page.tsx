// Shows administrative changes, and who made them.
import { useState } from 'preact/hooks'
import { replace, useView } from '../address.ts'
import { exactTime, nameText } from '../format.ts'
import { Shown, useLoaded } from '../loaded.tsx'
import { Button, Empty, Table } from '../parts.tsx'
import { useIdentity } from '../session.ts'
import { actionText, authorText, detailsText, targetText } from './audit-text.ts'
import { Search } from './search.tsx'

const COLUMNS = ['Time', 'Action', 'Tenant', 'What', 'By', 'Address', 'Details']
const PAGE_RECORDS = 50
const REFRESH_MS = 10_000

export function AuditLogPage() {
  const { entity = '' } = useView()
  return (
    <>
      <div class="bar">
        <Search label="Find tenants" value={entity} onInput={(text) => replace({ page: 'audit', entity: text })} />
      </div>
      <Records key={entity} entity={entity} />
    </>
  )
}

function Records({ entity }: { readonly entity: string }) {
  const { insi } = useIdentity()
  // Where each page starts. The current page is the last one.
  const [starts, setStarts] = useState<readonly (number | undefined)[]>([undefined])
  const after = starts.at(-1)
  const filter = { search: entity === '' ? undefined : entity, after, limit: PAGE_RECORDS }
  const loaded = useLoaded((signal) => insi.insight.audit(filter, { signal }), [entity, after], {
    refreshMs: REFRESH_MS,
  })
  const page = loaded.value
  return (
    <>
      <Shown of={loaded} what="the audit log" />
      {page?.records.length === 0 ? (
        <Empty title={entity === '' ? 'There are no changes yet.' : `There are no changes to ${entity}.`}>
          <p>When someone changes API keys, quotas or nodes, or deletes many values, it appears here.</p>
        </Empty>
      ) : null}
      {page === undefined || page.records.length === 0 ? null : (
        <Table label="Audit log" columns={COLUMNS} hasCards>
          {page.records.map((record) => (
            <tr key={record.id}>
              <td>{exactTime(record.time)}</td>
              <td data-title="Action" title={record.action}>
                {actionText(record)}
              </td>
              <td data-title="Tenant">{nameText(record.entity ?? '–')}</td>
              <td data-title="What">{nameText(targetText(record))}</td>
              <td data-title="By">{nameText(authorText(record))}</td>
              <td data-title="Address">{record.address ?? '–'}</td>
              <td data-title="Details">{nameText(detailsText(record))}</td>
            </tr>
          ))}
        </Table>
      )}
      <div class="bar">
        {starts.length === 1 ? null : (
          <Button label="Newer" class="secondary" onClick={() => setStarts(starts.slice(0, -1))} />
        )}
        {typeof page?.next === 'number' ? (
          <Button label="Older" class="secondary" onClick={() => setStarts([...starts, page.next ?? undefined])} />
        ) : null}
      </div>
    </>
  )
}

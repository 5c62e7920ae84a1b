// Lists, creates and revokes operator keys.
import { useState } from 'preact/hooks'
import { ROLES } from '../../contract/grant.ts'
import type { Role } from '../../contract/grant.ts'
import { nameText, time } from '../format.ts'
import { periodText, typedTtlMs } from '../keys-page.tsx'
import { CopyButton, Empty, FormButton, LabeledInput, Problem, Table, useLoaded } from '../parts.tsx'
import { insi } from '../session.ts'

const MEANINGS = {
  viewer: 'A viewer sees health, usage and the audit log',
  admin: 'An admin also creates tenants, changes quotas and manages nodes',
} as const

export function OperatorsPage() {
  const { error, reload, value: keys } = useLoaded((signal) => insi.operators.list({ signal }), [])
  const [created, setCreated] = useState<string | null>(null)
  const create = async (field: (name: string) => string): Promise<void> => {
    const rights = { role: field('role') as Role, ttlMs: typedTtlMs(field('ttl')) ?? undefined }
    setCreated((await insi.operators.create(field('name'), rights)).key)
    reload()
  }
  const revoke = async (id: string): Promise<void> => {
    await insi.operators.revoke(id)
    if (created?.startsWith(id) === true) setCreated(null)
    reload()
  }
  return (
    <>
      <div class="bar">
        <p class="dim">Give each colleague an operator key instead of the root key. It shows no data of tenants.</p>
        <FormButton label="New operator key" submit="Create" action={create}>
          <LabeledInput label="Name" name="name" required placeholder="Who uses it, such as ann" autofocus />
          <fieldset>
            <legend>Role</legend>
            {ROLES.map((role) => (
              <label key={role}>
                <input type="radio" name="role" value={role} defaultChecked={role === 'viewer'} /> {MEANINGS[role]}
              </label>
            ))}
          </fieldset>
          <LabeledInput label="Expires in" name="ttl" placeholder="never" />
        </FormButton>
      </div>
      <Problem error={error} />
      {created === null ? null : (
        <p role="status" class="notice">
          Copy the new key now, because it is only shown once: <code>{created}</code> <CopyButton text={created} />
        </p>
      )}
      {keys === undefined ? null : keys.length === 0 ? (
        <Empty title="There are no operator keys yet." />
      ) : (
        <Table label="Operator keys" columns={['Name', 'Role', 'Last used', 'Expires']} hasActions hasCards>
          {keys.map(({ expiresAt, id, lastUsedAt, name, role }) => (
            <tr key={id}>
              <td title={id}>{nameText(name)}</td>
              <td data-title="Role">{role}</td>
              <td data-title="Last used">{lastUsedAt === null ? 'never' : periodText(lastUsedAt)}</td>
              <td data-title="Expires">{expiresAt === null ? 'never' : time(expiresAt)}</td>
              <td>
                <FormButton
                  label="Revoke"
                  class="small secondary outline"
                  title={`Revoke the key of “${name}”?`}
                  isDangerous
                  action={() => revoke(id)}
                >
                  <p>The key stops working immediately, and its user is signed out.</p>
                </FormButton>
              </td>
            </tr>
          ))}
        </Table>
      )}
    </>
  )
}

// Lists, creates and revokes operator keys.
import { ROLES } from '../../contract/grant.ts'
import type { Role } from '../../contract/grant.ts'
import { AmountField, TTL, amountOf } from '../fields.tsx'
import type { Fields } from '../fields.tsx'
import { nameText, time } from '../format.ts'
import { FormButton } from '../forms.tsx'
import { KEYS_REFRESH_MS, periodText } from '../keys-page.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import { KeyText, WhileValid } from '../new-key.tsx'
import { Empty, LabeledInput, Table } from '../parts.tsx'
import { useIdentity } from '../session.ts'

const MEANINGS = {
  viewer: 'A viewer sees health, usage and the audit log',
  admin: 'An admin also creates tenants, changes quotas and manages nodes',
} as const

export function OperatorsPage() {
  const { insi } = useIdentity()
  const loaded = useLoaded((signal) => insi.operators.list({ signal }), [], { refreshMs: KEYS_REFRESH_MS })
  const { reload, value: keys } = loaded
  const create = async (field: Fields) => {
    const rights = { role: field('role') as Role, ttlMs: amountOf(field, TTL) ?? undefined }
    const { id, key } = await insi.operators.create(field('name'), rights)
    reload()
    return (
      <WhileValid exists={async (signal) => (await insi.operators.list({ signal })).some((one) => one.id === id)}>
        Copy the new key now, because it is only shown once. It is for {nameText(field('name'))}:{' '}
        <KeyText apiKey={key} />
      </WhileValid>
    )
  }
  const revoke = async (id: string): Promise<void> => {
    await insi.operators.revoke(id)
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
          <AmountField of={TTL} placeholder="never" />
        </FormButton>
      </div>
      <Shown of={loaded} what="operator keys" />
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

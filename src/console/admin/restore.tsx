// The form that restores a tenant from a backup file. The node reads the file, and says which tenants it has.
import type { RefObject } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { sizeText } from '../../client/monitoring.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import type { BackupTenants, RestoredTenant } from '../../contract/tenant-routes.ts'
import type { Fields } from '../fields.tsx'
import { nameText, number, time } from '../format.ts'
import { FormButton } from '../forms.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import { oneAtATime } from '../one-at-a-time.ts'
import { FactList, LabeledInput } from '../parts.tsx'
import { useIdentity } from '../session.ts'
import type { Identity } from '../session.ts'
import type { Work } from '../work.tsx'
import { decryptedFile, isEncrypted } from './backup-file.ts'
import { Confirmation, ROW_BUTTON, TenantKey, confirmedTenant } from './tenant-actions.tsx'
import { allTenants, tenantText } from './tenant-lookup.ts'

const PROGRESS_INTERVAL_MS = 1_000
const TITLE = 'Restore a tenant'

interface OpenBackup extends BackupTenants {
  readonly content: Blob
  readonly live: readonly EntityInsight[]
}

interface RestoreProps {
  /** The tenant to look for in the backup. */
  readonly tenant?: EntityInsight
  readonly onChange: () => void
}

export function Restore({ onChange, tenant }: RestoreProps) {
  const identity = useIdentity()
  const shown = useRef<OpenBackup>(null)
  const restore = async (field: Fields, work: Work) => {
    const backup = shown.current
    if (backup === null || field('source') === '') throw new Error('Choose a backup, and a tenant in it.')
    const isNew = field('target') === ''
    const name = field('name').trim()
    if (isNew && (await allTenants(identity, work.signal)).some((one) => one.status === 'active' && one.name === name))
      throw new Error('A tenant has this name. Choose another name, or replace the data of that tenant.')
    // Unlike the UUID of its data, that of its key is the same after the restore, so the client can repeat the request.
    const target = isNew ? { as: name } : { into: (await confirmedTenant(field, work, field('target'))).keyUuid }
    const restoring = work.insi.cluster.restoreEntity(field('source'), backup.content, target)
    const timer = setInterval(progressReporter(identity, work), PROGRESS_INTERVAL_MS)
    const restored = await restoring.finally(() => {
      clearInterval(timer)
      work.report(undefined)
      onChange()
    })
    return <Result insi={work.insi} restored={restored} />
  }
  return (
    <FormButton
      label={tenant === undefined ? TITLE : 'Restore'}
      class={tenant === undefined ? 'secondary' : ROW_BUTTON}
      title={TITLE}
      submit="Restore"
      action={restore}
    >
      <BackupFields shown={shown} wanted={tenant} />
    </FormButton>
  )
}

/** The cluster restores one tenant at a time, so the usage of that tenant shows the progress. */
function progressReporter(identity: Identity, { report, signal }: Work): () => void {
  return oneAtATime(async () => {
    const tenants = await allTenants(identity, signal).catch(() => [])
    const usage = tenants.find(({ status }) => status === 'restoring')?.usage.usage
    if (usage) report(`Keep this tab open. Restored so far: ${sizeText(usage.diskBytes + usage.memoryBytes)}.`)
  })
}

interface FieldsProps {
  /** Gets the backup whose tenants the form shows. */
  readonly shown: RefObject<OpenBackup | null>
  readonly wanted: EntityInsight | undefined
}

function BackupFields({ shown, wanted }: FieldsProps) {
  const identity = useIdentity()
  const [file, setFile] = useState<File>()
  const [secret, setSecret] = useState('')
  const { value: hasSecret = false } = useLoaded(async () => file !== undefined && isEncrypted(file), [file])
  // Decrypting and sending a large file takes long, which does not mean that the cluster is slow.
  const loaded = useLoaded(
    async (signal): Promise<OpenBackup | null> => {
      if (file === undefined) return null
      const content = secret !== '' && (await isEncrypted(file)) ? await decryptedFile(file, secret) : file
      const [found, all] = await Promise.all([
        identity.insi.cluster.tenantsInBackup(content, { signal }),
        allTenants(identity, signal),
      ])
      return { ...found, content, live: all.filter(({ status }) => status === 'active') }
    },
    [file, secret],
  )
  shown.current = loaded.value ?? null
  // The node's advice is about its configuration.
  const lacksSecret = hasSecret && secret === '' && loaded.error !== undefined
  const error = lacksSecret ? new Error('The node cannot read this encrypted backup. Enter its key.') : loaded.error
  return (
    <>
      <LabeledInput
        label="Backup of the cluster"
        type="file"
        required
        onChange={({ currentTarget }) => setFile(currentTarget.files?.[0])}
      />
      {hasSecret && (lacksSecret || secret !== '' || loaded.value === undefined) && (
        <LabeledInput
          label="Secret key of the backup. It stays in this browser."
          name="secret"
          type="password"
          autocomplete="off"
          placeholder="AGE-SECRET-KEY-…"
          onInput={({ currentTarget }) => setSecret(currentTarget.value)}
        />
      )}
      {file === undefined ? (
        <p class="dim">
          All other tenants stay as they are. To restore everything, see <code>insid restore --help</code>.
        </p>
      ) : (
        <Shown of={{ ...loaded, error, isSlow: false }} what="the tenants in the backup">
          {(backup) => backup && <Choice backup={backup} wanted={wanted} />}
        </Shown>
      )}
    </>
  )
}

const byName = <One extends { readonly name: string }>(all: readonly One[]): One[] =>
  all.toSorted((one, other) => one.name.localeCompare(other.name))

const sourceText = ({ keyId, name }: BackupTenants['tenants'][number]): string => tenantText({ name, token: keyId })

function Choice({ backup, wanted }: Pick<FieldsProps, 'wanted'> & { readonly backup: OpenBackup }) {
  const { backupCreatedAt, live, tenants } = backup
  const suggested = tenants.find(({ liveScopeUuid }) => liveScopeUuid === wanted?.scopeUuid)
  const [source, setSource] = useState(suggested)
  const [target, setTarget] = useState<EntityInsight>()
  const own = live.find(({ scopeUuid }) => scopeUuid === source?.liveScopeUuid)
  return (
    <>
      {wanted !== undefined && suggested === undefined && (
        <p class="problem refusal">This backup does not have that tenant: {tenantText(wanted)}.</p>
      )}
      <label>
        Tenant in the backup of {time(backupCreatedAt)}
        <select
          name="source"
          required
          value={source?.keyUuid ?? ''}
          onChange={({ currentTarget }) => {
            setSource(tenants.find(({ keyUuid }) => keyUuid === currentTarget.value))
            setTarget(undefined)
          }}
        >
          <option value="">{tenants.length === 0 ? 'It has no tenants' : 'Choose …'}</option>
          {byName(tenants).map((one) => (
            <option key={one.keyUuid} value={one.keyUuid}>
              {sourceText(one)}
              {one.liveScopeUuid === null && ', not in this cluster'}
            </option>
          ))}
        </select>
      </label>
      {source !== undefined && (
        <>
          <label>
            Restore it
            <select
              name="target"
              value={target?.scopeUuid ?? ''}
              onChange={({ currentTarget }) =>
                setTarget(live.find(({ scopeUuid }) => scopeUuid === currentTarget.value))
              }
            >
              <option value="">As a new tenant</option>
              {[...(own === undefined ? [] : [own]), ...byName(live.filter((one) => one !== own))].map((one) => (
                <option key={one.scopeUuid} value={one.scopeUuid}>
                  {one === own ? 'In its place:' : 'Into'} {tenantText(one)}
                </option>
              ))}
            </select>
          </label>
          {target === undefined ? (
            <LabeledInput
              key={source.keyUuid}
              label="Name of the new tenant"
              name="name"
              required
              autocomplete="off"
              defaultValue={live.some(({ name }) => name === source.name) ? `${source.name}-restored` : source.name}
            />
          ) : (
            <div key={target.scopeUuid}>
              <p class="problem">
                This replaces the data of {tenantText(target)} with that of {sourceText(source)} in the backup. Its API
                keys and quotas stay.
              </p>
              <Confirmation warning={`Everything that ${nameText(target.name)} has now will be lost.`} />
            </div>
          )}
        </>
      )}
    </>
  )
}

function Result({ insi, restored }: Pick<Work, 'insi'> & { readonly restored: RestoredTenant }) {
  const { exceedsLimits, key, name, warning } = restored
  const lostCount = restored.lostValues + restored.lostFiles
  return (
    <>
      <p>
        {nameText(name)} is restored. {key !== null && <TenantKey insi={insi} name={name} apiKey={key} />}
      </p>
      <FactList
        facts={[
          ['Backup', time(restored.backupCreatedAt)],
          ['Values', number(restored.values)],
          ['Cache entries', number(restored.cacheEntries)],
          ['Files', number(restored.files)],
          ['Size', sizeText(restored.diskBytes + restored.memoryBytes)],
          ...(lostCount === 0 ? [] : [['Damaged before the backup', number(lostCount)] as const]),
        ]}
      />
      {exceedsLimits ? <p>It exceeds its quotas, so it can only delete data until you raise them.</p> : null}
      {warning === undefined ? null : <p>{warning}</p>}
    </>
  )
}

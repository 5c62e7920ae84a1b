// Tells the nodes which ServiceAccounts may sign in, and which keys sign their tokens. This is a separate file next to cluster.yaml, because
// a sync overwrites that one, and nodes of earlier releases reject options that they do not know.
import { messageOf } from '../base/errors.ts'
import type { EntityInsight } from '../contract/insight-routes.ts'
import {
  SERVICE_ACCOUNTS_FILE,
  accountNameOf,
  hasId,
  idsIn,
  ownerEntryOf,
  serviceAccountsSchema,
} from '../contract/service-accounts.ts'
import type { ServiceAccountsConfig, ServiceAccountsFile } from '../contract/service-accounts.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import { KubeFailure } from './kube.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { SideLoop } from './side-loop.ts'
import { TENANT_LIST_KEY } from './tenant-list.ts'
import type { Tenant, TenantList } from './tenant-list.ts'

const IDLE_MS = 30_000
const RETRY_MIN_MS = 500
const STATUS_KEY = 'serviceAccounts'
const READY = 'Ready'
const NO_DISCOVERY =
  'Kubernetes publishes no signing keys (404). Set the first --service-account-issuer of its API server to an https URL'

type Signer = Pick<ServiceAccountsConfig, 'issuer' | 'keys'>

/** No token is valid with it. It replaces a damaged file, because the nodes keep the accounts of the last valid one. */
const NO_SIGNER: Signer = { issuer: 'unknown', keys: [] }

interface Hooks extends Pick<Listener, 'tell'> {
  /** Whether the tenant is ready with exactly these values. */
  readonly isReady: (tenant: Tenant) => boolean
  /** The entity that had its name when it was last checked. */
  readonly entityOf: (tenant: Tenant) => EntityInsight | undefined
}

export class ServiceAccounts extends SideLoop<Observation> {
  readonly #hooks: Hooks
  readonly #failing = new RepeatedFailure(this.deps, 'cannot update the ServiceAccounts')
  /** The name of the release's Service, as in the chart's notes. */
  readonly #audience = `${this.deps.names.set}.${this.deps.kube.namespace}.svc`
  #retryCount = 0

  constructor(deps: ReconcilerDeps, hooks: Hooks) {
    super(deps)
    this.#hooks = hooks
  }

  protected override isNews(observed: Observation | null): boolean {
    return inputOf(observed) !== inputOf(this.seen)
  }

  protected async round(wasWoken: boolean): Promise<number> {
    const isDone = await this.#failing.note(this.pass())
    this.deps.metrics.set('insi_reconciler_service_accounts_stale', isDone ? 0 : 1)
    if (isDone || wasWoken) this.#retryCount = 0
    return isDone ? IDLE_MS : Math.min(IDLE_MS, RETRY_MIN_MS * 2 ** this.#retryCount++)
  }

  /** Resolves with false while accounts wait for their tenant. Rejects if the keys cannot be read, or the file cannot be written. */
  async pass(): Promise<boolean> {
    const { nodes, status } = this.seen ?? {}
    if (!nodes || (isOff(nodes) && status?.[STATUS_KEY] === undefined)) return true
    try {
      const files = (await this.deps.kube.readConfigMap(this.deps.names.nodes)) ?? {}
      const isOn = tenantsIn(files).length > 0
      const readSigner = () =>
        this.#readSigner().catch(async (error: unknown) => {
          // A removal must not wait for the keys.
          await this.#write(files)
          throw error
        })
      const waiting = await this.#write(files, isOn ? await readSigner() : undefined)
      const text = waiting.length === 0 ? READY : `waiting until these tenants are ready: ${waiting.join(', ')}`
      await this.#report(isOn ? text : undefined)
      return waiting.length === 0
    } catch (error) {
      const note = `${messageOf(error)}. The nodes keep the signing keys that they have`
      await this.#hooks.tell({ reason: 'ServiceAccountsFailed', note, isWarning: true })
      await this.#report(note)
      throw error
    }
  }

  async #readSigner(): Promise<Signer> {
    const answer = await this.deps.kube.readSigner().catch((error: unknown) => {
      throw error instanceof KubeFailure && error.status === 404 ? new Error(NO_DISCOVERY, { cause: error }) : error
    })
    const { data, error } = serviceAccountsSchema.safeParse({ ...answer, audience: this.#audience, tenants: {} })
    if (data === undefined)
      throw new Error(`Kubernetes has not sent a valid issuer and signing keys: ${faultOf(error)}`)
    if (data.keys.length === 0) throw new Error('Kubernetes has sent no signing keys')
    return data
  }

  /** Without `signer`, keeps the one in the file. Resolves with the tenants whose accounts were left out. */
  async #write(files: Files, signer?: Signer): Promise<string[]> {
    const { kube, log, names } = this.deps
    const before = fileIn(files)
    const tenants: ServiceAccountsFile['tenants'] = {}
    const owners: Record<string, string> = {}
    const waiting: string[] = []
    for (const tenant of tenantsIn(files)) {
      const { name, serviceAccounts: named = [] } = tenant
      const { accounts, owner } = this.#admitted(tenant, before)
      if (accounts.length < named.length) waiting.push(name)
      if (accounts.length === 0) continue
      tenants[name] = accounts
      owners[name] = owner
    }
    const { issuer, keys } = signer ?? before ?? NO_SIGNER
    const file = { issuer, audience: this.#audience, keys, tenants, owners }
    const [text, found] = [JSON.stringify(file), files[SERVICE_ACCOUNTS_FILE]]
    if ((signer ?? found) !== undefined && text !== found && this.seen !== null) {
      const { error } = serviceAccountsSchema.safeParse(file)
      if (error !== undefined) throw new Error(`the accounts are invalid: ${faultOf(error)}`)
      await kube.applyServiceAccounts(names.nodes, { [SERVICE_ACCOUNTS_FILE]: text })
      log.info({ tenants: Object.keys(tenants), keyCount: keys.length }, `wrote ${SERVICE_ACCOUNTS_FILE}`)
    }
    return waiting
  }

  /**
   * The data with the tenant's name may belong to another team, so a tenant that is not ready gets no new accounts. It keeps the others
   * if only its values are wrong, but not if it has been replaced.
   */
  #admitted(tenant: Tenant, before: ServiceAccountsFile | undefined) {
    const { name, serviceAccounts: named = [] } = tenant
    const entity = this.#hooks.entityOf(tenant)
    if (entity && this.#hooks.isReady(tenant)) return { accounts: named, owner: ownerEntryOf(entity) }
    const entry = entryOf(before?.owners, name) ?? ''
    const ids = idsIn(entry)
    const isSameData = entity === undefined || (ids === null ? entity.owner === entry : hasId(entity, ids))
    const owner = entity === undefined ? entry : ownerEntryOf(entity)
    const earlier = new Set(entryOf(before?.tenants, name)?.map(accountNameOf))
    return { accounts: named.filter((one) => isSameData && earlier.has(accountNameOf(one))), owner }
  }

  async #report(status: string | undefined): Promise<void> {
    const { kube, names } = this.deps
    const found = await kube.readConfigMap(names.status)
    if (found === null || found[STATUS_KEY] === status) return
    await kube.applyServiceAccounts(names.status, status === undefined ? {} : { [STATUS_KEY]: status })
  }
}

type Files = NonNullable<Observation['nodes']>

/** Those whose accounts may sign in. */
function tenantsIn(files: Files): Tenant[] {
  const { tenants } = JSON.parse(files[TENANT_LIST_KEY] ?? '{"tenants": []}') as TenantList
  return tenants.filter(({ revoked, serviceAccounts = [] }) => revoked !== true && serviceAccounts.length > 0)
}

/** Undefined if it is missing or invalid. */
function fileIn(files: Files): ServiceAccountsConfig | undefined {
  try {
    return serviceAccountsSchema.parse(JSON.parse(files[SERVICE_ACCOUNTS_FILE] ?? ''))
  } catch {
    return undefined
  }
}

/** No account is named, and the nodes trust none. If the file is damaged, they may still trust those that it had before. */
function isOff(files: Files): boolean {
  const trusted = files[SERVICE_ACCOUNTS_FILE] === undefined ? {} : fileIn(files)?.tenants
  return tenantsIn(files).length === 0 && trusted !== undefined && Object.keys(trusted).length === 0
}

const inputOf = (seen: Observation | null): string =>
  `${seen?.nodes?.[TENANT_LIST_KEY]} ${seen?.nodes?.[SERVICE_ACCOUNTS_FILE]}`
const entryOf = <Value>(record: Readonly<Record<string, Value>> | undefined, name: string): Value | undefined =>
  record !== undefined && Object.hasOwn(record, name) ? record[name] : undefined
const faultOf = ({ issues: [first] }: { issues: readonly { path: PropertyKey[]; message: string }[] }): string =>
  `${first?.path.join('.')}: ${first?.message}`

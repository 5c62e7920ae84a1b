// Tells the nodes which ServiceAccounts may sign in, and which keys sign their tokens. This is a separate file next to cluster.yaml, because
// a sync overwrites that one, and nodes of earlier releases reject options that they do not know.
import { hash } from 'node:crypto'
import { messageOf } from '../base/errors.ts'
import {
  SERVICE_ACCOUNTS_FILE,
  hasId,
  idsIn,
  keptAccounts,
  ownerEntryOf,
  serviceAccountsSchema,
} from '../contract/service-accounts.ts'
import type { ListedAccount, ServiceAccountsConfig } from '../contract/service-accounts.ts'
import { AccountDelivery } from './account-delivery.ts'
import { UNRECORDED_KEY, covers, entryOf, fileIn, unrecordedIn } from './account-files.ts'
import type { Files } from './account-files.ts'
import type { Listener, ReconcilerDeps } from './deps.ts'
import { KubeFailure } from './kube.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { SideLoop } from './side-loop.ts'
import { TENANT_LIST_KEY } from './tenant-list.ts'
import type { Tenant, TenantList } from './tenant-list.ts'
import type { Tenants } from './tenants.ts'

/** Tokens with a new signing key are refused until it has been read. */
const IDLE_MS = 5_000
const RETRY_MS = 500
const QUICK_RETRIES_MAX = 20
const STATUS_KEY = 'serviceAccounts'
/** The digest of the list of tenants that `Ready` is about. A pipeline waits for it, because `Ready` may be from before its change. */
const CONFIRMED_KEY = 'serviceAccountsConfirmed'
const READY = 'Ready'
const NO_DISCOVERY =
  'Kubernetes publishes no signing keys (404). Set the first --service-account-issuer of its API server to an https URL'

type Signer = Pick<ServiceAccountsConfig, 'issuer' | 'keys'>

/** No token is valid with it. It replaces a damaged file, because the nodes keep the accounts of the last valid one. */
const NO_SIGNER: Signer = { issuer: 'unknown', keys: [] }

interface Hooks extends Pick<Listener, 'tell'> {
  readonly tenants: Pick<Tenants, 'tenantOf' | 'isRefused' | 'mayLackRecord'>
}

export class ServiceAccounts extends SideLoop<Observation> {
  readonly #hooks: Hooks
  readonly #failing = new RepeatedFailure(this.deps, 'cannot update the ServiceAccounts')
  /** The name of the release's Service, as in the chart's notes. */
  readonly #audience = `${this.deps.names.set}.${this.deps.kube.namespace}.svc`
  readonly #delivery = new AccountDelivery(this.deps)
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
    return isDone || this.#retryCount++ >= QUICK_RETRIES_MAX ? IDLE_MS : RETRY_MS
  }

  /** Resolves with whether all running nodes agree with the values. Rejects if the keys cannot be read, or the file cannot be written. */
  async pass(): Promise<boolean> {
    const { nodes, snapshot, status } = this.seen ?? {}
    if (!nodes || !snapshot || (isOff(nodes) && status?.[STATUS_KEY] === undefined)) return true
    try {
      const files = (await this.deps.kube.readConfigMap(this.deps.names.nodes)) ?? {}
      if (isOff(files)) {
        await this.#report({})
        return true
      }
      const reading = tenantsIn(files).length > 0 ? this.#readSigner() : undefined
      // A removal must not wait for the keys.
      const { text, waiting } = await this.#write(files, await reading?.catch(() => undefined))
      const lagging = text === undefined ? [] : await this.#delivery.deliver(text, snapshot.pods)
      await reading
      const problems = [
        ...(waiting.length > 0 ? [`waiting until these tenants are ready: ${waiting.join(', ')}`] : []),
        ...lagging,
      ]
      const confirmed = { [STATUS_KEY]: READY, [CONFIRMED_KEY]: hash('sha256', files[TENANT_LIST_KEY] ?? '') }
      await this.#report(problems.length === 0 ? confirmed : unconfirmed(problems.join('; ')))
      return problems.length === 0
    } catch (error) {
      const note = `${messageOf(error)}. The nodes keep the signing keys that they have`
      await this.#hooks.tell({ reason: 'ServiceAccountsFailed', note, isWarning: true })
      await this.#report(unconfirmed(note))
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

  /** Without `signer`, keeps the one in the file. Resolves with its text, and the tenants whose accounts may still change. */
  async #write(files: Files, signer?: Signer): Promise<{ text: string | undefined; waiting: string[] }> {
    const { kube, log, names } = this.deps
    const [before, known] = [fileIn(files), this.#hooks.tenants]
    const tenants: Record<string, readonly ListedAccount[]> = {}
    const owners: Record<string, string> = {}
    const waiting: string[] = []
    for (const tenant of tenantsIn(files)) {
      const { name, serviceAccounts: named = [] } = tenant
      const { accounts, owner } = this.#admitted(tenant, before)
      const isAdmitted = covers(accounts, named) && known.tenantOf(tenant) !== undefined
      if (!isAdmitted && !known.isRefused(tenant)) waiting.push(name)
      if (accounts.length === 0) continue
      tenants[name] = accounts
      owners[name] = owner
    }
    const { issuer, keys } = signer ?? before ?? NO_SIGNER
    const file = { issuer, audience: this.#audience, keys, tenants, owners }
    const [text, found] = [JSON.stringify(file), files[SERVICE_ACCOUNTS_FILE]]
    if ((signer ?? found) === undefined) return { text: undefined, waiting }
    const unrecorded = unrecordedIn(files, (name) => known.mayLackRecord(name))
    const [copy, foundCopy] = [unrecorded ? JSON.stringify(unrecorded) : '', files[UNRECORDED_KEY] ?? '']
    if ((text !== found || copy !== foundCopy) && this.seen !== null) {
      const { error } = serviceAccountsSchema.safeParse(file)
      if (error !== undefined) throw new Error(`the accounts are invalid: ${faultOf(error)}`)
      await this.#report(unconfirmed('updating the nodes'))
      await kube.applyServiceAccounts(names.nodes, {
        [SERVICE_ACCOUNTS_FILE]: text,
        ...((copy || foundCopy) && { [UNRECORDED_KEY]: copy }),
      })
      log.info({ tenants: Object.keys(tenants), keyCount: keys.length }, `wrote ${SERVICE_ACCOUNTS_FILE}`)
    }
    return { text, waiting }
  }

  /**
   * An account is only admitted if it is in the tenant's stored record, which the guard protects and the audit log follows. While that
   * record is unknown, the tenant keeps what the file has, unless it has been replaced.
   */
  #admitted(tenant: Tenant, before: ServiceAccountsConfig | undefined) {
    const { name, serviceAccounts: named = [] } = tenant
    const stored = this.#hooks.tenants.tenantOf(tenant)
    if (stored?.serviceAccounts)
      return { accounts: keptAccounts(stored.serviceAccounts, named), owner: ownerEntryOf(stored) }
    const entry = entryOf(before?.owners, name) ?? ''
    const ids = idsIn(entry)
    const isSameData = stored === undefined || (ids === null ? stored.owner === entry : hasId(stored, ids))
    const owner = stored === undefined ? entry : ownerEntryOf(stored)
    return { accounts: isSameData ? keptAccounts(entryOf(before?.tenants, name) ?? [], named) : [], owner }
  }

  async #report(status: Files): Promise<void> {
    const { kube, names } = this.deps
    const found = await kube.readConfigMap(names.status)
    const isSame = [STATUS_KEY, CONFIRMED_KEY].every((key) => found?.[key] === status[key])
    if (found !== null && !isSame && this.seen !== null) await kube.applyServiceAccounts(names.status, status)
  }
}

const unconfirmed = (why: string): Files => ({ [STATUS_KEY]: why, [CONFIRMED_KEY]: '' })

/** Those whose accounts may sign in. */
function tenantsIn(files: Files): Tenant[] {
  const { tenants } = JSON.parse(files[TENANT_LIST_KEY] ?? '{"tenants": []}') as TenantList
  return tenants.filter(({ revoked, serviceAccounts = [] }) => revoked !== true && serviceAccounts.length > 0)
}

/** No account has ever been named. */
const isOff = (files: Files): boolean => tenantsIn(files).length === 0 && files[SERVICE_ACCOUNTS_FILE] === undefined

function inputOf(seen: Observation | null): string {
  const pods = seen?.snapshot.pods.map(({ hasStarted, isRunning, uid }) => [uid, isRunning, hasStarted])
  return JSON.stringify([seen?.nodes?.[TENANT_LIST_KEY], seen?.nodes?.[SERVICE_ACCOUNTS_FILE], pods])
}

const faultOf = ({ issues: [first] }: { issues: readonly { path: PropertyKey[]; message: string }[] }): string =>
  `${first?.path.join('.')}: ${first?.message}`

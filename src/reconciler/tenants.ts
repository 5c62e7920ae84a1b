// Creates and updates the tenants that the chart lists, fills their Secrets, and reports each in the status. Runs in a separate loop, so
// that a tenant never delays a membership change.
import { delay } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { ClientError } from '../client/errors.ts'
import type { ReconcilerDeps } from './deps.ts'
import type { EventNote, SecretName } from './kube.ts'
import type { Observation } from './observe.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import type { PodView } from './snapshot.ts'
import { TENANT_LIST_KEY, secretFields } from './tenant-list.ts'
import type { Tenant, TenantAddress, TenantList } from './tenant-list.ts'
import { hasRoot } from './trusted-root.ts'

const IDLE_MS = 30_000
/** Helm creates the Roles after the list, so the first attempt can be too early. */
const FAILED_MIN_MS = 500
const STATUS_PREFIX = 'tenant-'
const READY = 'Ready'
const WAITING = 'waiting until all pods have been replaced'

export class Tenants {
  readonly #deps: ReconcilerDeps
  readonly #tell: (note: EventNote) => Promise<void>
  readonly #failing: RepeatedFailure
  /** The text of the list, which is empty without tenants. Null while nothing may be changed. */
  #list: string | null = null
  #pods: readonly PodView[] = []
  #isRolling = false
  #woken = new AbortController()

  /** `tell` writes an Event, and never rejects. */
  constructor(deps: ReconcilerDeps, tell: (note: EventNote) => Promise<void>) {
    this.#deps = deps
    this.#tell = tell
    this.#failing = new RepeatedFailure(deps, 'a tenant is not ready')
  }

  /** Call this after each look at the cluster, with null if nothing may be changed. */
  follow(observed: Observation | null): void {
    const list = observed?.nodes ? (observed.nodes[TENANT_LIST_KEY] ?? '') : null
    const isRolling = observed?.snapshot.set?.isRolling === true
    if (list !== this.#list || (this.#isRolling && !isRolling)) this.#woken.abort()
    this.#isRolling = isRolling
    this.#list = list
    this.#pods = observed?.snapshot.pods ?? []
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#woken.abort(), { once: true })
    let failures = 0
    while (!signal.aborted) {
      this.#woken = new AbortController()
      try {
        await this.pass()
        this.#failing.succeeded()
        failures = 0
      } catch (error) {
        this.#failing.failed(messageOf(error))
        failures += 1
      }
      const pauseMs = failures === 0 ? IDLE_MS : Math.min(IDLE_MS, FAILED_MIN_MS * 2 ** (failures - 1))
      await delay(this.#deps.clock, pauseMs, this.#woken.signal).catch(() => (failures = 0))
    }
  }

  /** Handles every tenant once. Rejects at the end if one is not ready. */
  async pass(): Promise<void> {
    const text = this.#list
    if (text === null) return
    const status: Record<string, string> = {}
    const problems: string[] = []
    const list = text === '' ? null : (JSON.parse(text) as TenantList)
    if (list !== null && (await this.#mustWait())) {
      return this.#report(Object.fromEntries(list.tenants.map(({ name }) => [STATUS_PREFIX + name, WAITING])))
    }
    for (const tenant of list?.tenants ?? []) {
      if (list === null || this.#list !== text) return
      try {
        await this.#apply(tenant, list.address)
        status[STATUS_PREFIX + tenant.name] = READY
      } catch (error) {
        const problem = problemOf(error, tenant)
        const note = `${tenant.name}: ${problem}`
        status[STATUS_PREFIX + tenant.name] = problem
        problems.push(note)
        await this.#tell({ reason: 'TenantFailed', note, isWarning: true })
      }
    }
    await this.#report(status)
    if (problems.length > 0) throw new Error(problems.join('; '))
  }

  /** A pod that is being rolled back could not apply the cluster's first declaration, and would not start. */
  async #mustWait(): Promise<boolean> {
    const { kube, names } = this.#deps
    if (!this.#isRolling) return false
    const found = Object.entries((await kube.readConfigMap(names.status)) ?? {})
    return !found.some(([key, text]) => key.startsWith(STATUS_PREFIX) && text === READY)
  }

  async #apply(tenant: Tenant, address: TenantAddress): Promise<void> {
    const { cacheDatabases, flushProtection, id, keyFrom, keyOverlapMs, limits, name, secret } = tenant
    const { kube, raft, readCa } = this.#deps
    const apiKey = keyFrom && (await this.#chosenKey(keyFrom))
    const declaration = { apiKey, cacheDatabases, flushProtection, id, keyOverlapMs, limits }
    const { key, outcome } = await raft.ensure(name, declaration, this.#pods)
    if (outcome !== 'unchanged') {
      await this.#changed(outcome === 'created' ? 'TenantCreated' : 'TenantUpdated', name, `${outcome} the entity`)
    }
    if (secret === undefined) return
    const found = await kube.readSecret(secret)
    if (found === null) throw new Error(`the Secret ${nameOf(secret)} does not exist. Run helm upgrade to create it`)
    const fields = secretFields(address, key, await readCa(), cacheDatabases)
    if (Object.entries(fields).every(([field, value]) => found[field] === value)) return
    await kube.applySecret(secret, fields)
    await this.#changed('TenantSecretWritten', name, `wrote the Secret ${nameOf(secret)}`)
    if (fields['ca.crt'] !== undefined && !hasRoot(fields['ca.crt'])) {
      const note = `${name}: ca.crt has no root certificate. If your CA is private, add ca.crt to the TLS Secret`
      await this.#tell({ reason: 'TenantCaUnusable', note, isWarning: true })
    }
  }

  async #chosenKey(from: NonNullable<Tenant['keyFrom']>): Promise<string> {
    const found = await this.#deps.kube.readSecret(from)
    if (found === null) throw new Error(`the Secret ${nameOf(from)} does not exist. Create it with the key ${from.key}`)
    const apiKey = this.#deps.secretOf(found[from.key] ?? '')
    if (apiKey === '') throw new Error(`${from.key} is missing or empty in the Secret ${nameOf(from)}`)
    return apiKey
  }

  async #changed(reason: string, tenant: string, what: string): Promise<void> {
    this.#deps.log.info({ tenant }, what)
    await this.#tell({ reason, note: `${tenant}: ${what}`, isWarning: false })
  }

  async #report(status: Readonly<Record<string, string>>): Promise<void> {
    const { kube, names } = this.#deps
    const found = await kube.readConfigMap(names.status)
    if (found === null) return
    const keys = [...Object.keys(found).filter((key) => key.startsWith(STATUS_PREFIX)), ...Object.keys(status)]
    if (keys.some((key) => found[key] !== status[key])) await kube.applyTenantStatus(names.status, status)
  }
}

const nameOf = ({ name, namespace }: SecretName): string => `${namespace}/${name}`

function problemOf(error: unknown, { name }: Tenant): string {
  if (!(error instanceof ClientError)) return messageOf(error)
  if (error.code === 'ENTITY_NOT_DECLARED') return `${error.message} in tenants.${name}.id`
  const isOlder = error.facts.status === 404 && error.code !== 'ENTITY_NOT_FOUND'
  return isOlder ? 'a node runs a version without declared tenants. Finish the upgrade' : error.message
}

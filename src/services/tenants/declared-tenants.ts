// Applies the declarations of tenants in the configuration, and undoes changes that contradict them. Nodes can have different files, so a
// declaration counts only while a majority of the voters has it. During a rolling restart, it therefore changes once, whichever node leads.
import { hash } from 'node:crypto'
import { InsiError } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import { planOf } from '../../state/apply/declarations.ts'
import type { AuditService } from '../monitoring/audit.ts'
import type { Parts } from '../parts.ts'
import { ROOT_REQUESTER } from '../requests/idempotency.ts'
import { regularWork } from '../requests/regular-work.ts'
import { declarationOf } from './declarations.ts'
import type { Declarations } from './declarations.ts'

const DECLARATIONS_INTERVAL_MS = 1_000
const ANSWER_WAIT_MS = 1_000
/** Errors that a retry cannot fix. */
const REFUSALS = /^(ENTITY_|CHOSEN_KEY_|KEY_LIMIT_|INVALID_CHOSEN_KEY|DATABASE_NOT_EMPTY|AUTHENTICATION_FAILED)/

interface DeclaredTenantsDeps extends Parts<'clock' | 'log' | 'reader' | 'replicator'> {
  readonly audit: AuditService
  readonly declarations: Declarations
}

export class DeclaredTenants {
  readonly #deps: DeclaredTenantsDeps
  readonly #entries
  readonly #namesByDigest = new Map<string, string>()
  readonly #work
  /** Why the last round could not apply a declaration, by name. */
  readonly #failures = new Map<string, Error>()
  #round: Promise<void> | undefined

  constructor(deps: DeclaredTenantsDeps, tenants: Config['entities']) {
    this.#deps = deps
    this.#entries = tenants.map((wanted) => {
      const declaration = declarationOf(wanted)
      const { chosenDigest, name } = declaration
      if (chosenDigest) this.#namesByDigest.set(Buffer.from(chosenDigest).toString('hex'), name)
      // Other releases must get the same fingerprint from the same file.
      const fingerprint = hash('sha256', JSON.stringify({ ...declaration, strictTokens: wanted.strictTokens }))
      return { wanted, declaration, fingerprint }
    })
    const fingerprints = this.#entries.map(({ fingerprint }) => fingerprint)
    deps.replicator.channel.respond('declarations', () => ({ type: 'declarations', fingerprints }))
    this.#work = regularWork(deps.clock, DECLARATIONS_INTERVAL_MS, () => this.#look())
  }

  /** Number of declarations that cannot be applied without an operator. */
  get refusedCount(): number {
    return [...this.#failures.values()].filter(isLasting).length
  }

  start(): void {
    if (this.#entries.length === 0) return
    this.#work.start()
    void this.#look()
  }

  async stop(): Promise<void> {
    await Promise.all([this.#work.stop(), this.#round])
  }

  /** Whether this node's configuration has a key with this digest. */
  declares(digest: Buffer): boolean {
    return this.#namesByDigest.has(digest.toString('hex'))
  }

  /**
   * Resolves when a key of this node's configuration is in its state, so that an application can start at the same time as the cluster.
   * Rejects with AUTHENTICATION_FAILED if the declaration does not count, or with the errors of the replicator.
   */
  async awaitKey(digest: Buffer): Promise<void> {
    await this.#look()
    const error = this.#failures.get(this.#namesByDigest.get(digest.toString('hex')) ?? '')
    if (error === undefined || hidesKeys(error)) return
    if (!isRefusal(error)) throw error
    const reason = "This key is in the node's configuration, but is not in effect. The node's log says why."
    throw insiError('AUTHENTICATION_FAILED', undefined, { reason })
  }

  /** Starts a round, unless one is running. Never rejects. */
  #look(): Promise<void> {
    return (this.#round ??= this.#applyAll().finally(() => (this.#round = undefined)))
  }

  async #applyAll(): Promise<void> {
    const { audit, declarations, reader, replicator } = this.#deps
    let votes: Promise<(readonly string[] | null)[]> | undefined
    for (const { declaration, fingerprint, wanted } of this.#entries) {
      try {
        if (planOf(reader, declaration).type !== 'keep') {
          votes ??= replicator.readBarrier().then(() => this.#askVoters())
          this.#requireMajority(await votes, fingerprint)
          const requester = { ...ROOT_REQUESTER, audit: audit.ownTrail(null) }
          await declarations.apply(wanted, requester).catch(async (error: unknown) => {
            // The API key and the other settings do not wait until the database is empty.
            if (hidesKeys(error)) await declarations.apply({ ...wanted, cacheDatabases: undefined }, requester)
            throw error
          })
        }
        this.#failures.delete(wanted.name)
      } catch (error) {
        this.#fail(wanted.name, error as Error)
      }
    }
  }

  /** The fingerprints of each of the other voters. Null if it does not answer. */
  async #askVoters(): Promise<(readonly string[] | null)[]> {
    const { channel } = this.#deps.replicator
    const ask = async (address: string) =>
      (await channel.ask(address, { type: 'declarations' }, ANSWER_WAIT_MS))?.fingerprints ?? null
    return Promise.all(channel.voters.addresses.map(ask))
  }

  #requireMajority(votes: readonly (readonly string[] | null)[], fingerprint: string): void {
    const { count, isSelfVoter } = this.#deps.replicator.channel.voters
    const forCount = votes.filter((one) => one?.includes(fingerprint)).length + (isSelfVoter ? 1 : 0)
    if (forCount > count / 2) return
    const againstCount = votes.filter((one) => one?.includes(fingerprint) === false).length
    if (againstCount === 0) throw insiError('NO_LEADER', 'Too few nodes have confirmed the declaration of this entity')
    throw insiError(
      'AUTHENTICATION_FAILED',
      'No majority of the nodes has this declaration. Give all nodes the same file',
    )
  }

  #fail(name: string, error: Error): void {
    const earlier = this.#failures.get(name)
    this.#failures.set(name, error)
    if (!isLasting(error) || earlier?.message === error.message) return
    this.#deps.log.warn({ entity: name, reason: error.message }, 'cannot apply the declaration of an entity')
  }
}

const hidesKeys = (error: unknown): boolean => error instanceof InsiError && error.code === 'DATABASE_NOT_EMPTY'

function isRefusal(error: unknown): boolean {
  return error instanceof InsiError && REFUSALS.test(error.code)
}

/** Whether an operator has to fix it. */
function isLasting(error: unknown): boolean {
  return !(error instanceof InsiError) || isRefusal(error) || ['DISK_FULL', 'UPGRADE_PENDING'].includes(error.code)
}

// What this node owes the leader for requests that it has allowed on credit, and the requests that wait because the credit is used up. One
// message asks for the tokens of many accounts. If the leader does not respond in time, the node decides on its own.
import type { Clock } from '../../../base/clock.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { WAITING_CLIENTS_MAX } from '../../../contract/limits.ts'
import type { PeerChannel } from '../../../peers/replicator.ts'
import type { RateSubject, RateTokenDemand, RateTokenGrant } from '../../../peers/service-messages.ts'
import { fillMsOf } from './buckets.ts'
import { ASK_AGAIN, RECALL_MS, creditOf } from './credit.ts'

/** Maximum number of buckets and of accounts per node. */
export const RATE_ENTRIES_MAX = 20_000

/** Debts are collected for this long, unless a request waits. */
const PAYMENT_DELAY_MS = 25

/** How long a request waits for tokens from the leader before this node decides on its own. */
export const GRANT_WAIT_MS = 100

/** A later response still pays debts, so that credit also works far from the leader. */
const PAYMENT_WAIT_MS = 1_000

/** How often a node that decides on its own tries to reach the leader again. */
const LEADER_PROBE_INTERVAL_MS = 100

/** Maximum number of entries in one token request. */
const RATE_TOKEN_ENTRIES_MAX = 512

/** Requests per node that can wait for the leader's response, or for a bucket to fill. Any others are rejected. */
export const RATE_TOKEN_WAITERS_MAX = WAITING_CLIENTS_MAX

/** Result of a token request to the leader. It counts as lost after GRANT_WAIT_MS. */
export type RateTokenRequestResult = 'answered' | 'refused' | 'lost'

export interface RateAccountsDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  readonly onRateTokenRequest: (result: RateTokenRequestResult) => void
  /** Null if unlimited. */
  readonly limitOf: (subject: RateSubject) => number | null
  /** Grants tokens if this node is the leader by now. Otherwise returns null. */
  readonly grantHere: (demands: readonly RateTokenDemand[]) => RateTokenGrant[] | null
  /** Decides without the leader. Returns 0 or the time to wait in milliseconds. */
  readonly decideAlone: (subject: RateSubject, count: number, owed: number) => number
}

interface Waiter {
  readonly count: number
  readonly resolve: (waitMs: number) => void
}

interface Account extends RateSubject {
  /** The account is for a single request that is larger than the credit. It gets all of its tokens or none. */
  readonly isWhole: boolean
  limit: number
  credit: number
  owed: number
  waiters: Waiter[]
  /** The leader has no tokens until then. */
  deniedUntilMs: number
  /** The account has no credit until then. */
  recalledUntilMs: number
  /** Recalls that wait for the response to the account's message. */
  recalls: (() => void)[]
  /** Whether a message about the account is on its way, and whether that has taken longer than GRANT_WAIT_MS. */
  message: 'none' | 'sent' | 'overdue'
}

export class RateAccounts {
  readonly #deps: RateAccountsDeps
  readonly #accounts = new RecentMap<number | string, Account>(RATE_ENTRIES_MAX)
  /** The accounts for the next message. */
  readonly #due = new Set<Account>()
  readonly #isScheduled = { now: false, soon: false }
  readonly #startedMs: number
  #waiterCount = 0
  /** The leadership epoch in which the leader did not respond in time, unless it has done so since. */
  #silentEpoch: number | null = null
  #probedMs = Number.NEGATIVE_INFINITY

  constructor(deps: RateAccountsDeps) {
    this.#deps = deps
    this.#startedMs = deps.clock.monotonicMs()
  }

  /** Gives up the credit, and returns the debt for the leader to charge. That is only known once a payment on its way has been answered. */
  recall(subject: RateSubject, durationMs: number): Promise<number> {
    const account = this.#accountOf(subject, this.#deps.limitOf(subject) ?? 0)
    return new Promise((resolve) => {
      const giveUp = (): void => {
        resolve(account.owed)
        // Requests that count as several now need their own accounts.
        if (account.credit > 0) this.#answerAll(account, () => ASK_AGAIN)
        account.owed = account.credit = 0
        account.recalledUntilMs = this.#deps.clock.monotonicMs() + durationMs
      }
      if (account.message === 'none') giveUp()
      else account.recalls.push(giveUp)
    })
  }

  /** Allows a request for `count` tokens if the credit covers it. */
  borrow(subject: RateSubject, limit: number, count: number): boolean {
    const account = this.#accountOf(subject, limit)
    if (missingOf(account, count) > 0) return false
    account.owed += count
    this.#ask(account, 'soon')
    return true
  }

  /** 0 if the request is allowed, otherwise the time in milliseconds until the next attempt. */
  admit(subject: RateSubject, limit: number, count: number): number | Promise<number> {
    if (this.borrow(subject, limit, count)) return 0
    const nowMs = this.#deps.clock.monotonicMs()
    const shared = this.#accountOf(subject, limit)
    const account = count > Math.max(1, shared.credit) ? newAccount(subject, limit, true) : shared
    if (nowMs < account.deniedUntilMs) return retryAfterMsOf(account, count, account.deniedUntilMs - nowMs)
    if (!this.#mayWait(shared, nowMs)) {
      if (shared.owed > 0) this.#ask(shared, 'soon')
      return this.#deps.decideAlone(subject, count, shared.owed)
    }
    if (this.#waiterCount >= RATE_TOKEN_WAITERS_MAX) return GRANT_WAIT_MS
    const { promise, resolve } = Promise.withResolvers<number>()
    account.waiters.push({ count, resolve })
    this.#waiterCount += 1
    this.#ask(account, 'now')
    return promise
  }

  #accountOf(subject: RateSubject, limit: number): Account {
    const key = subjectId(subject)
    let account = this.#accounts.get(key)
    if (account === undefined) {
      this.#accounts.set(key, (account = newAccount(subject, limit, false)))
      // The previous process may have given up its credit.
      if (this.#deps.channel.startNumber > 1) account.recalledUntilMs = this.#startedMs + RECALL_MS
    }
    this.#setLimit(account, limit)
    return account
  }

  #setLimit(account: Account, limit: number): void {
    if (account.isWhole) return
    if (limit !== account.limit) account.deniedUntilMs = 0
    account.limit = limit
    if (account.recalledUntilMs > 0 && account.recalledUntilMs <= this.#deps.clock.monotonicMs())
      account.recalledUntilMs = 0
    account.credit = account.recalledUntilMs > 0 ? 0 : creditOf(limit, this.#deps.channel.memberCount)
    // After the limit has been lowered, paying for everything could take hours.
    account.owed = Math.min(account.owed, account.credit)
  }

  /** While the leader is silent, payments find out when it is back. Without debts, an occasional request waits for it. */
  #mayWait(account: Account, nowMs: number): boolean {
    const { address, epoch } = this.#deps.channel.leadership
    if (address === null || account.message === 'overdue') return false
    if (this.#silentEpoch !== epoch) return true
    if (account.owed > 0 || nowMs - this.#probedMs < LEADER_PROBE_INTERVAL_MS) return false
    this.#probedMs = nowMs
    return true
  }

  /** An account is in one message at a time. The response leads to the next one. */
  #ask(account: Account, when: 'now' | 'soon'): void {
    if (account.message !== 'none') return
    this.#due.add(account)
    if (this.#isScheduled[when]) return
    this.#isScheduled[when] = true
    const send = (): void => {
      this.#isScheduled[when] = false
      this.#sendAll()
    }
    if (when === 'now') this.#deps.channel.schedule(send)
    else this.#deps.clock.after(PAYMENT_DELAY_MS, send)
  }

  #sendAll(): void {
    const accounts = [...this.#due].filter(({ owed, waiters }) => owed > 0 || waiters.length > 0)
    this.#due.clear()
    for (let from = 0; from < accounts.length; from += RATE_TOKEN_ENTRIES_MAX) {
      void this.#send(accounts.slice(from, from + RATE_TOKEN_ENTRIES_MAX))
    }
  }

  async #send(accounts: readonly Account[]): Promise<void> {
    for (const account of accounts) {
      account.message = 'sent'
      this.#setLimit(account, this.#deps.limitOf(account) ?? account.limit)
    }
    const demands = accounts.map(demandOf)
    const grants = this.#deps.grantHere(demands) ?? (await this.#askLeader(accounts, demands))
    accounts.forEach((account, at) => {
      this.#settle(account, grants[at])
      for (const giveUp of account.recalls.splice(0)) giveUp()
    })
  }

  async #askLeader(accounts: readonly Account[], demands: RateTokenDemand[]): Promise<readonly RateTokenGrant[]> {
    const { channel, clock, onRateTokenRequest } = this.#deps
    const { address, epoch } = channel.leadership
    if (address === null) return []
    const isOverdue = (): boolean => accounts[0]?.message === 'overdue'
    const giveUp = (): void => {
      onRateTokenRequest('lost')
      this.#silentEpoch = epoch
      this.#probedMs = clock.monotonicMs()
      for (const account of accounts) {
        account.message = 'overdue'
        this.#decideAlone(account)
      }
    }
    const timer = clock.after(GRANT_WAIT_MS, giveUp)
    const response = await channel.ask(address, { type: 'tokens', demands }, PAYMENT_WAIT_MS)
    timer.cancel()
    if (isOverdue()) return response?.grants ?? []
    if (response === null) giveUp()
    else {
      this.#silentEpoch = null
      onRateTokenRequest(response.grants.length > 0 ? 'answered' : 'refused')
    }
    return response?.grants ?? []
  }

  /** Without a grant, the debt stays until the next request of the account. */
  #settle(account: Account, grant: RateTokenGrant | undefined): void {
    account.message = 'none'
    if (grant === undefined) return this.#decideAlone(account)
    const { clock } = this.#deps
    const { granted, waitMs } = grant
    if (account.isWhole) return this.#answerAll(account, () => waitMs)
    account.owed -= granted
    this.#serve(account)
    // Tokens for requests that no longer wait are lost, because the leader only holds back the credit.
    account.owed = Math.max(0, account.owed)
    account.deniedUntilMs = waitMs > 0 ? clock.monotonicMs() + waitMs : 0
    if (waitMs > 0) this.#answerAll(account, (count) => retryAfterMsOf(account, count, waitMs))
    if (account.waiters.length > 0) this.#ask(account, 'now')
    else if (account.owed > 0) clock.after(Math.min(waitMs, PAYMENT_WAIT_MS), () => this.#ask(account, 'soon'))
  }

  /** Allows waiting requests in order, as far as the credit goes. */
  #serve(account: Account): void {
    let servedCount = 0
    for (const { count, resolve } of account.waiters) {
      if (missingOf(account, count) > 0) break
      account.owed += count
      servedCount += 1
      resolve(0)
    }
    account.waiters.splice(0, servedCount)
    this.#waiterCount -= servedCount
  }

  #decideAlone(account: Account): void {
    this.#answerAll(account, (count) => this.#deps.decideAlone(account, count, account.owed))
  }

  #answerAll(account: Account, decide: (count: number) => number): void {
    const { waiters } = account
    account.waiters = []
    this.#waiterCount -= waiters.length
    for (const { count, resolve } of waiters) resolve(decide(count))
  }
}

/** How many tokens must be paid before the credit covers a request. */
function missingOf({ credit, owed }: Account, count: number): number {
  return owed + count - credit
}

function retryAfterMsOf(account: Account, count: number, nextRateTokenMs: number): number {
  if (nextRateTokenMs === ASK_AGAIN) return ASK_AGAIN
  return nextRateTokenMs + fillMsOf(Math.max(0, missingOf(account, count) - 1), Math.max(1, account.limit))
}

function demandOf(account: Account): RateTokenDemand {
  const { tenantId, isWhole, keyUuid, limit, owed, rateClass, waiters } = account
  const total = waiters.reduce((sum, { count }) => sum + count, owed)
  const waiting = isWhole ? neededOf(account, limit, total) : total
  return { tenantId, rateClass, keyUuid, waiting, extra: total - waiting, whole: isWhole }
}

/**
 * How many tokens must be available for a request that takes `count`. A batch can have more operations than the limit allows at once, and
 * must not be rejected forever.
 */
export function neededOf({ rateClass }: RateSubject, burst: number, count: number): number {
  return rateClass === 'data' ? Math.min(count, burst) : count
}

/** Identifies the subject in maps. */
export function subjectId({ tenantId, keyUuid, rateClass }: RateSubject): number | string {
  return keyUuid ?? tenantId * 2 + (rateClass === 'data' ? 0 : 1)
}

function newAccount({ tenantId, keyUuid, rateClass }: RateSubject, limit: number, isWhole: boolean): Account {
  return {
    tenantId,
    rateClass,
    keyUuid,
    isWhole,
    limit,
    credit: 0,
    owed: 0,
    waiters: [],
    deniedUntilMs: 0,
    recalledUntilMs: 0,
    recalls: [],
    message: 'none',
  }
}

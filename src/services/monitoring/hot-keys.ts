// Estimates how often each tenant uses its most frequent keys on this node.
//
// In each second, the first uses of a tenant all count. After that, ever fewer are sampled, and each sample counts for more. So the figures
// of a quiet application are exact, and a busy one causes only a few hundred samples a second. If many tenants are busy, each gets fewer.
import type { Clock } from '../../base/clock.ts'
import { keyFields } from '../../contract/encoded-key.ts'
import type { HotKey } from '../../contract/insight-routes.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { Database } from '../../state/database-keys.ts'
import { shortName } from './shortened-names.ts'

const SECOND_MS = 1_000
/** The answer covers the current period and the one before. */
const PERIOD_MS = 30_000
/** After this many samples, their rate is halved. */
const [STEP_SAMPLES_MIN, STEP_SAMPLES_MAX] = [4, 64]
/** For all tenants together. A sample takes a microsecond or two. */
const SAMPLES_PER_SECOND_MAX = 4_000
/** For one period. If all tenants together need more, each gets less. */
const NODE_BYTES_MAX = 8 * 1024 * 1024
const [TENANT_BYTES_MIN, TENANT_BYTES_MAX] = [1024, 64 * 1024]
/** The heap for a key, besides its name. */
const KEY_BYTES = 128
const CACHE_BIT = 0x80

interface Uses {
  reads: number
  writes: number
  /** Of the estimate. 0 if every use was counted. */
  variance: number
  /** Shrinks whenever room is made, so that keys of the past make way for new ones (Misra and Gries). */
  rank: number
}

/** Keeps the samples of the whole node near their limit. It first takes them from busy tenants, and only then from all. */
class SampleRate {
  /** In the current second. */
  sampleCount = 0
  stepSamples = STEP_SAMPLES_MAX
  /** The weight with which each tenant begins a second. */
  firstWeight = 1
  #sinceMs = 0

  follow(nowMs: number): void {
    if (nowMs < this.#sinceMs + SECOND_MS) return
    const perSecond = (this.sampleCount * SECOND_MS) / (nowMs - this.#sinceMs)
    this.#sinceMs = nowMs
    this.sampleCount = 0
    if (perSecond > SAMPLES_PER_SECOND_MAX) {
      if (this.stepSamples > STEP_SAMPLES_MIN) this.stepSamples /= 2
      else this.firstWeight *= 2
    } else if (perSecond < SAMPLES_PER_SECOND_MAX / 3) {
      if (this.firstWeight > 1) this.firstWeight /= 2
      else if (this.stepSamples < STEP_SAMPLES_MAX) this.stepSamples *= 2
    }
  }
}

/** What the tenants share for a period. */
class Period {
  readonly tenants = new Map<TenantId, KeySampler>()
  readonly endMs: number
  #sizeBytes = 0
  #tenantBytesMax = TENANT_BYTES_MAX

  constructor(endMs: number) {
    this.endMs = endMs
  }

  onGrown(tenant: KeySampler, addedBytes: number): void {
    this.#sizeBytes += addedBytes - tenant.shrinkTo(this.#tenantBytesMax)
    if (this.#sizeBytes <= NODE_BYTES_MAX || this.#tenantBytesMax === TENANT_BYTES_MIN) return
    this.#tenantBytesMax /= 2
    for (const one of this.tenants.values()) this.#sizeBytes -= one.shrinkTo(this.#tenantBytesMax)
  }
}

/** The keys of one tenant in one period. */
export class KeySampler {
  /** By a character for the database, and one for each byte of the name. */
  readonly keys = new Map<string, Uses>()
  readonly sinceMs: number
  readonly #period: Period
  readonly #rate: SampleRate
  #sizeBytes = 0
  #secondEndMs = Number.NEGATIVE_INFINITY
  /** For how many uses a sample counts. A power of two. */
  #weight = 1
  #sampleCount = 0
  /** Sampling at fixed steps would miss the keys of a loop with the same length. */
  #noise: number

  constructor(period: Period, rate: SampleRate, sinceMs: number) {
    this.#rate = rate
    this.#period = period
    this.sinceMs = sinceMs
    this.#noise = Math.imul(sinceMs + 1, 0x9e3779b1) | 1
  }

  follow(nowMs: number): void {
    if (nowMs < this.#secondEndMs) return
    this.#secondEndMs = nowMs + SECOND_MS
    this.#rate.follow(nowMs)
    this.#weight = this.#rate.firstWeight
    this.#sampleCount = 0
  }

  /** Call this for each use of a key, and then add() if it returns true. */
  wants(): boolean {
    let noise = this.#noise
    noise ^= noise << 13
    noise ^= noise >>> 17
    this.#noise = noise ^= noise << 5
    return (noise & (this.#weight - 1)) === 0
  }

  add({ number, space }: Database, name: Buffer, isWrite: boolean): void {
    const weight = this.#weight
    this.#rate.sampleCount += 1
    if ((this.#sampleCount += 1) % this.#rate.stepSamples === 0) this.#weight *= 2
    const id = String.fromCharCode(space === 'cache' ? number | CACHE_BIT : number) + shortName(name).toString('latin1')
    const known = this.keys.get(id)
    const uses = known ?? { reads: 0, writes: 0, variance: 0, rank: 0 }
    if (isWrite) uses.writes += weight
    else uses.reads += weight
    uses.variance += weight * (weight - 1)
    uses.rank += weight
    if (known !== undefined) return
    this.keys.set(id, uses)
    this.#sizeBytes += KEY_BYTES + id.length
    this.#period.onGrown(this, KEY_BYTES + id.length)
  }

  /** Forgets the rarer half of the keys until the rest fits. Returns how much that has freed. */
  shrinkTo(bytesMax: number): number {
    const beforeBytes = this.#sizeBytes
    while (this.#sizeBytes > bytesMax) {
      const ranks = new Float64Array(this.keys.size)
      let at = 0
      for (const { rank } of this.keys.values()) ranks[at++] = rank
      const median = ranks.sort()[(at - 1) >> 1] ?? 0
      this.keys.forEach((uses, id) => {
        if ((uses.rank -= median) <= 0 && this.keys.delete(id)) this.#sizeBytes -= KEY_BYTES + id.length
      })
    }
    return beforeBytes - this.#sizeBytes
  }
}

export class HotKeys {
  readonly #clock: Clock
  #current = new Period(Number.NEGATIVE_INFINITY)
  #previous: Period | undefined
  readonly #rate = new SampleRate()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `nowMs` is monotonic. Every request has read the clock already. */
  samplerOf(tenantId: TenantId, nowMs: number): KeySampler {
    const period = this.#periodAt(nowMs)
    let sampler = period.tenants.get(tenantId)
    if (sampler === undefined) period.tenants.set(tenantId, (sampler = new KeySampler(period, this.#rate, nowMs)))
    sampler.follow(nowMs)
    return sampler
  }

  /** In no particular order. */
  of(tenantId: TenantId): { readonly keys: HotKey[]; readonly windowSeconds: number } {
    const nowMs = this.#clock.monotonicMs()
    const samplers = [this.#periodAt(nowMs), this.#previous].flatMap((one) => one?.tenants.get(tenantId) ?? [])
    const windowSeconds = Math.max(1, ...samplers.map(({ sinceMs }) => (nowMs - sinceMs) / SECOND_MS))
    const keys = [...new Set(samplers.flatMap((one) => [...one.keys.keys()]))].flatMap((id): HotKey[] => {
      const sum = (name: keyof Uses): number => samplers.reduce((all, one) => all + (one.keys.get(id)?.[name] ?? 0), 0)
      // One of many rare keys would look hot, only because it happened to be sampled.
      if (sum('reads') + sum('writes') < 2 * Math.sqrt(sum('variance'))) return []
      const place = id.charCodeAt(0)
      const database = { space: place & CACHE_BIT ? 'cache' : 'value', db: place & ~CACHE_BIT } as const
      const rates = { readsPerSecond: sum('reads') / windowSeconds, writesPerSecond: sum('writes') / windowSeconds }
      return [{ ...keyFields(Buffer.from(id.slice(1), 'latin1')), ...database, ...rates }]
    })
    return { keys, windowSeconds }
  }

  #periodAt(nowMs: number): Period {
    const { endMs } = this.#current
    if (nowMs < endMs) return this.#current
    const isNext = nowMs < endMs + PERIOD_MS
    this.#previous = isNext ? this.#current : undefined
    return (this.#current = new Period((isNext ? endMs : nowMs) + PERIOD_MS))
  }
}

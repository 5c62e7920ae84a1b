// Tracks requests that Kubernetes denies because the Role lacks a permission. They are reported and retried.
import type { Clock } from '../base/clock.ts'

/** A request that has not been denied again for this long is no longer being made. */
const FORGOTTEN_MS = 600_000
const DENIALS_MAX = 64
const UNAUTHORIZED = 401
export const FORBIDDEN = 403

export class Denials {
  readonly #clock: Clock
  readonly #onChange: (request: string, isDenied: boolean) => void
  /** When each request was last denied. */
  readonly #denied = new Map<string, number>()
  #onAny: () => void = () => undefined

  constructor(clock: Clock, onChange: (request: string, isDenied: boolean) => void) {
    this.#clock = clock
    this.#onChange = onChange
  }

  setListener(listener: () => void): void {
    this.#onAny = listener
  }

  /** Verb and resource of each denied request, such as `list pods`, sorted. */
  get requests(): readonly string[] {
    const nowMs = this.#clock.monotonicMs()
    for (const [request, deniedAtMs] of this.#denied) if (nowMs - deniedAtMs > FORGOTTEN_MS) this.#allow(request)
    return [...this.#denied.keys()].toSorted()
  }

  /** `status` is the HTTP status, or null if there was no response. A missing response changes nothing. */
  answered(request: string, status: number | null): void {
    if (status === FORBIDDEN) this.#deny(request)
    else if (status !== null && status !== UNAUTHORIZED) this.#allow(request)
  }

  #allow(request: string): void {
    if (!this.#denied.delete(request)) return
    this.#onChange(request, false)
    this.#onAny()
  }

  #deny(request: string): void {
    const isNew = !this.#denied.has(request)
    if (isNew && this.#denied.size >= DENIALS_MAX) return
    this.#denied.set(request, this.#clock.monotonicMs())
    if (!isNew) return
    this.#onChange(request, true)
    this.#onAny()
  }
}

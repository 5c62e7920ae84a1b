// Chooses the node for a request: the last one that worked, then the others. Limits how many requests are in progress.
import { withoutPasswords } from '../../base/address-passwords.ts'
import type { Clock } from '../../base/clock.ts'
import { VALUES } from '../../contract/key-value-routes.ts'
import { API_PREFIX } from '../../contract/route.ts'
import type { Route } from '../../contract/route.ts'
import { requireArgument, requireKnown } from '../errors.ts'
import { ENDPOINT_COOLDOWN_MS, REQUESTS_MAX, UPLOADS_MAX } from '../options.ts'
import type { EndpointOptions } from '../options.ts'

/** One node. The URLs have neither the API prefix nor a trailing slash. */
export interface ParsedEndpoint {
  readonly publicUrl: URL
  readonly privateUrl: URL
}

/** A separate route, so that a renewal is never queued or batched with other calls, which may be stuck on a hung node. */
export const LOCK_RENEWAL = { ...VALUES.cas }

/** The endpoints of a client, shared by all its calls. */
export class EndpointList {
  /** Whether any endpoint has responded to this client yet. */
  hasResponded = false
  readonly #slots = new Slots(REQUESTS_MAX)
  /** Uploads can take a long time, so they do not take up the connections of other requests. */
  readonly #uploadSlots = new Slots(UPLOADS_MAX)
  /** Each stream that is being uploaded has a part in memory. */
  readonly streamSlots = new Slots(UPLOADS_MAX)
  /** A pause of the cache does not hold up values and locks. */
  readonly #cacheSlots = new Slots(REQUESTS_MAX)
  readonly #renewalSlots = new Slots(REQUESTS_MAX)
  readonly #endpoints: readonly ParsedEndpoint[]
  readonly #clock: Clock
  readonly #failedAtMs = new Map<ParsedEndpoint, number>()
  #preferred: ParsedEndpoint

  constructor(options: readonly EndpointOptions[], clock: Clock) {
    this.#endpoints = options.map(parseEndpoint)
    const first = this.#endpoints[0]
    requireArgument(first !== undefined, 'at least one endpoint is needed')
    this.#preferred = first
    this.#clock = clock
  }

  slotsFor(route: Route): Slots {
    if (route === LOCK_RENEWAL) return this.#renewalSlots
    if (route.space === 'cache' || route.path.includes('/cache/')) return this.#cacheSlots
    return route.upload === true ? this.#uploadSlots : this.#slots
  }

  /** Returns all endpoints, starting with the one that is most likely to work. */
  inOrder(): [ParsedEndpoint, ...ParsedEndpoint[]] {
    const preferred = this.#preferred
    const others = this.#endpoints.filter((endpoint) => endpoint !== preferred)
    const healthy = others.filter((endpoint) => !this.#isCoolingDown(endpoint))
    const failing = others.filter((endpoint) => this.#isCoolingDown(endpoint))
    return [preferred, ...healthy, ...failing]
  }

  succeeded(endpoint: ParsedEndpoint): void {
    this.#failedAtMs.delete(endpoint)
    this.#preferred = endpoint
  }

  failed(endpoint: ParsedEndpoint): void {
    this.#failedAtMs.set(endpoint, this.#clock.monotonicMs())
    if (endpoint !== this.#preferred) return
    const [, next] = this.inOrder()
    if (next !== undefined) this.#preferred = next
  }

  /** Whether `url` belongs to a configured endpoint. The API key must not be sent anywhere else. */
  includes(url: URL): boolean {
    return this.#endpoints.some(
      (endpoint) => endpoint.publicUrl.origin === url.origin || endpoint.privateUrl.origin === url.origin,
    )
  }

  #isCoolingDown(endpoint: ParsedEndpoint): boolean {
    const failedAtMs = this.#failedAtMs.get(endpoint)
    return failedAtMs !== undefined && this.#clock.monotonicMs() - failedAtMs < ENDPOINT_COOLDOWN_MS
  }
}

function parseEndpoint(options: EndpointOptions): ParsedEndpoint {
  // `privateUrl` may be misspelled. An endpoint that has both URLs can also have labels, such as the name of its node.
  const { privateUrl = null } = options
  if (privateUrl === null) requireKnown(options, ['publicUrl', 'privateUrl'])
  const publicUrl = parseBaseUrl(options.publicUrl)
  return { publicUrl, privateUrl: privateUrl === null ? publicUrl : parseBaseUrl(privateUrl) }
}

function parseBaseUrl(text: string): URL {
  const url = URL.parse(text)
  requireArgument(
    url !== null && (url.protocol === 'http:' || url.protocol === 'https:') && url.hostname !== '',
    // It may contain a password, which makes some URLs invalid.
    `not an http or https URL: ${withoutPasswords(text, [text]).replace(/.*@/s, '')}`,
  )
  requireArgument(
    url.username === '' && url.password === '',
    'a URL must not contain credentials; pass the key separately',
  )
  url.search = ''
  url.hash = ''
  url.pathname = url.pathname.replace(/\/+$/, '').replace(new RegExp(`${API_PREFIX}$`), '')
  return url
}

/** Returns the URL of a route on a node. */
export function endpointUrl({ privateUrl, publicUrl }: ParsedEndpoint, { commands, listener, path }: Route): URL {
  const url = new URL(listener === 'private' ? privateUrl : publicUrl)
  url.pathname = url.pathname.replace(/\/$/, '') + (commands === true ? API_PREFIX : '') + path
  return url
}

/** Limits how many requests are in progress. The rest waits. */
export class Slots {
  /** Negative if requests are waiting. */
  #free: number
  readonly #waiting = new Set<(() => void) | undefined>()

  constructor(countMax: number) {
    this.#free = countMax
  }

  /** Resolves when a request can begin, in the order of the calls. Each must be followed by one `release`. */
  async take(): Promise<void> {
    if (--this.#free < 0) await new Promise<void>((begin) => this.#waiting.add(begin))
  }

  release(): void {
    this.#free += 1
    const [next] = this.#waiting
    this.#waiting.delete(next)
    next?.()
  }
}

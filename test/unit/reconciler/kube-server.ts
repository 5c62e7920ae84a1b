// The part of a Kubernetes API server that the reconciler needs, over real HTTP. Stores objects by path, and records denied requests and
// writes.
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import { KubeConfig } from '../../../src/reconciler/kubernetes.ts'

type Members = Record<string, unknown>

interface KubeObject {
  apiVersion: string
  kind: string
  metadata: Members & { name: string }
  [member: string]: unknown
}

const VERBS: Readonly<Record<string, string>> = { POST: 'create', PATCH: 'patch', DELETE: 'delete' }

/** As in RFC 7386. */
function merged(target: unknown, patch: unknown): unknown {
  if (typeof patch !== 'object' || patch === null || Array.isArray(patch)) return patch
  const changes = Object.entries(patch).map(([name, value]) => [
    name,
    merged((target as Members | undefined)?.[name], value),
  ])
  return Object.fromEntries(
    [...new Map([...Object.entries(target ?? {}), ...changes] as [string, unknown][])].filter(
      ([, value]) => value !== null,
    ),
  )
}

export class KubeServer {
  /** The options of each eviction. */
  readonly evictions: unknown[] = []
  /** By resource and name, such as `configmaps/insi`. The namespace makes no difference. */
  readonly objects = new Map<string, KubeObject>()
  readonly events: { readonly reason: string; readonly note: string }[] = []
  /** Verb and object, such as `patch configmaps/insi` or `list pods`. */
  readonly denied = new Set<string>()
  /** All successful writes except renewals of the lease. */
  readonly writes: string[] = []
  /** The answers for paths that are not objects, such as `openid/v1/jwks`. */
  readonly documents = new Map<string, unknown>()
  /** Each of these paths that was asked for. */
  readonly documentRequests: string[] = []
  /** Whether the namespace is being deleted. */
  isTerminating = false
  /** The current pods. */
  pods: () => readonly KubeObject[] = () => []
  /** Called before and after each write. If it returns false, the connection is closed. */
  gate: (request: string, isDone: boolean) => boolean = () => true
  #version = 0
  readonly #watches = new Set<ServerResponse>()
  readonly #server = createServer((request, response) => void this.#serve(request, response))

  static async start(): Promise<KubeServer> {
    const server = new KubeServer()
    await new Promise<void>((resolve) => server.#server.listen(0, '127.0.0.1', resolve))
    return server
  }

  get config(): KubeConfig {
    const config = new KubeConfig()
    const { port } = this.#server.address() as AddressInfo
    config.loadFromClusterAndUser({ name: 'c', server: `http://127.0.0.1:${port}`, skipTLSVerify: true }, { name: 'u' })
    return config
  }

  put(resource: string, apiVersion: string, kind: string, name: string, more: Members = {}): void {
    this.objects.set(`${resource}/${name}`, {
      apiVersion,
      kind,
      metadata: { name, uid: `uid-${name}`, resourceVersion: String(++this.#version) },
      ...more,
    })
  }

  data(name: string): Record<string, string> {
    return (this.objects.get(`configmaps/${name}`)?.['data'] ?? {}) as Record<string, string>
  }

  /** Ends all watches, as happens from time to time. */
  endWatches(): void {
    for (const watch of this.#watches) watch.end()
    this.#watches.clear()
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '', 'http://localhost')
    if (!url.pathname.startsWith('/api')) return this.#serveDocument(url.pathname.slice(1), response)
    const [resource = '', name] = url.pathname.split(/\/v1\/(?:namespaces\/[^/]+\/)?/)[1]?.split('/') ?? []
    const { method = '' } = request
    const isWatch = url.searchParams.has('watch')
    const verb = isWatch ? 'watch' : (VERBS[method] ?? (name === undefined ? 'list' : 'get'))
    const watched = /^metadata\.name=(.+)$/.exec(url.searchParams.get('fieldSelector') ?? '')?.[1]
    const object = [resource, name ?? watched].filter((part) => part !== undefined).join('/')
    const asked = `${verb} ${object}`
    const body = await textOf(request)
    const send = (status: number, answer: unknown): void =>
      void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(answer))
    if (this.denied.has(asked)) {
      send(403, { kind: 'Status', code: 403, reason: 'Forbidden', message: `cannot ${asked}` })
    } else if (verb === 'create' && this.isTerminating) {
      send(403, { kind: 'Status', code: 403, details: { causes: [{ reason: 'NamespaceTerminating' }] } })
    } else if (url.searchParams.has('dryRun')) send(201, JSON.parse(body))
    else if (isWatch) {
      this.#watches.add(response.writeHead(200, { 'content-type': 'application/json' }))
      response.flushHeaders()
    } else if (verb === 'list')
      send(200, {
        items: resource === 'nodes' ? this.#nodes(url.searchParams.get('labelSelector'), watched) : this.pods(),
      })
    else if (verb === 'get' || (verb === 'delete' && !this.objects.has(object))) {
      const found = this.objects.get(object)
      send(found === undefined ? 404 : 200, found ?? { message: 'not found' })
    } else if (!this.gate(asked, false)) request.socket.destroy()
    else {
      const written =
        request.headers['content-type'] === 'application/merge-patch+json'
          ? this.#merge(object, JSON.parse(body) as KubeObject, url.searchParams.get('fieldManager'))
          : this.#write(verb, object, JSON.parse(body) as Members)
      if (this.gate(asked, true)) send(written === null ? 409 : 200, written ?? { message: 'conflict' })
      else request.socket.destroy()
    }
  }

  #serveDocument(path: string, response: ServerResponse): void {
    this.documentRequests.push(path)
    const status = this.denied.has(`get ${path}`) ? 403 : this.documents.has(path) ? 200 : 404
    const type = status === 200 && path.endsWith('jwks') ? 'application/jwk-set+json' : 'application/json'
    const answer = status === 200 ? this.documents.get(path) : { message: `cannot get ${path}` }
    response.writeHead(status, { 'content-type': type }).end(JSON.stringify(answer))
  }

  #nodes(label: string | null, name: string | undefined): KubeObject[] {
    const hasLabel = (labels: unknown): boolean =>
      label === null || Object.entries(labels ?? {}).some((pair) => pair.join('=') === label)
    return [...this.objects.values()].filter(
      ({ kind, metadata }) =>
        kind === 'Node' && (name ?? metadata.name) === metadata.name && hasLabel(metadata['labels']),
    )
  }

  /** Null if there is a conflict. */
  #merge(object: string, patch: KubeObject, manager: string | null): unknown {
    const found = this.objects.get(object)
    if (found === undefined || patch.metadata['resourceVersion'] !== found.metadata['resourceVersion']) return null
    const managedFields = patch.metadata['managedFields'] ?? [
      ...(found.metadata['managedFields'] as object[]),
      { manager },
    ]
    const metadata = { managedFields, resourceVersion: String(++this.#version) }
    const written = merged(merged(found, patch), { metadata }) as KubeObject
    this.objects.set(object, written)
    this.writes.push(`patch ${object}`)
    return written
  }

  /** Null if there is a conflict. */
  #write(verb: string, object: string, body: Members): unknown {
    if (verb === 'delete' || body['kind'] === 'Eviction') {
      const { preconditions } = (body['deleteOptions'] ?? body) as { preconditions?: Members }
      const target = this.objects.get(object) ?? this.pods().find(({ metadata }) => object === `pods/${metadata.name}`)
      if (preconditions !== undefined && preconditions['uid'] !== target?.metadata['uid']) return null
      if (verb === 'create') this.evictions.push(body['deleteOptions'])
      this.objects.delete(object)
      this.writes.push(`${verb} ${object}`)
      return {}
    }
    if (verb === 'create') {
      this.events.push({ reason: String(body['reason']), note: String(body['note']) })
      this.writes.push(`create event ${String(body['reason'])}`)
      return body
    }
    const { metadata: told, ...members } = body as KubeObject
    // Server-side apply creates an object, unless the request is about a certain version of it. The Role allows that only for the Lease.
    const isNew = object.startsWith('leases/') && told['resourceVersion'] === undefined
    const found = this.objects.get(object) ?? (isNew ? (body as KubeObject) : undefined)
    if (found === undefined) return null
    if ((told['resourceVersion'] ?? found.metadata['resourceVersion']) !== found.metadata['resourceVersion'])
      return null
    const metadata = { ...found.metadata, resourceVersion: String(++this.#version) }
    // Fields owned by others remain.
    const data = { ...(found['data'] as Members | undefined), ...(members['data'] as Members | undefined) }
    const written = { ...found, ...members, ...(object.startsWith('configmaps/') ? { data } : {}), metadata }
    this.objects.set(object, written)
    if (!object.startsWith('leases/')) this.writes.push(`${verb} ${object}`)
    return written
  }
}

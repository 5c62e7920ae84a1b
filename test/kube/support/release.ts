// Installs the chart in a new namespace, and provides what tests need to connect to the cluster, to scale it, and to check that no
// acknowledged write is lost. The namespace enforces the restricted pod security.
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { AcknowledgedWriter } from '../../support/acknowledged-writer.ts'
import type { AcknowledgedReport } from '../../support/acknowledged-writer.ts'
import { eventually } from '../../support/eventually.ts'
import { CHART, IMAGE, PortForward, helm, kubectl, previousImage, run } from './cluster-tools.ts'
import { record } from './measurements.ts'
import { sumOf } from './metrics-text.ts'
import { retriedRequest } from '../../support/connections/retrying.ts'
import { waitDeadlineMs } from '../../support/deadlines.ts'

/** Pings are repeated, and show that a port-forward is stuck. */
const PING_TIMEOUT_MS = 10_000
const WRITES_MIN = 50
const WRITERS = 4
/** Pause after each write, because the nodes, Kubernetes and the load share one machine. */
const PAUSE_MS = 10
const SERVERS = 'app.kubernetes.io/component=server'
const RECONCILERS = 'app.kubernetes.io/component=reconciler'
/** For kubectl and helm. */
export const DEADLINE = `--timeout=${waitDeadlineMs()}ms`
const WAIT = ['--wait', DEADLINE]

/** The part of `insic cluster members` that tests need. */
interface Members {
  readonly members: readonly { readonly node_id: string; readonly member_id: string }[]
}

interface LoadOptions {
  /** The load writes through these pods. At the end, everything is read back through each of them, so they must still exist. */
  readonly through: readonly string[]
  /** The limit for leader changes. The table only shows whether the longest period without an acknowledged write has met its target. */
  readonly target?: { readonly leaderMoves: number; readonly longestGapMs: number }
}

/** Returns the names of the first `count` pods. */
export const pods = (count: number): string[] => Array.from({ length: count }, (_, ordinal) => `insi-${ordinal}`)

/** Returns the chart values for an image. */
export function imageValues(image: string): string[] {
  const [repository = '', tag = ''] = image.split(':')
  return [`image.repository=${repository}`, `image.tag=${tag}`]
}

/** The values of every release in these tests. */
export const COMMON_VALUES = [...imageValues(IMAGE), 'persistence.size=1Gi', 'resources.limits.memory=512Mi']

/** The chart rejects a limit that is too low for an empty node, so each node takes another 250 MB. */
export const BALLAST = [
  'pod.env[0].name=NODE_OPTIONS',
  'pod.env[0].value=--import=data:text/javascript\\,globalThis.ballast=Buffer.alloc(25e7).fill(1)',
]

const flags = (values: readonly string[]): string[] => values.flatMap((value) => ['--set', value])

export class Release {
  readonly namespace = `insi-test-${randomBytes(4).toString('hex')}`
  #apiKey = ''
  readonly #forwards = new Map<string, PortForward>()

  /** Creates the namespace, installs the chart and creates an API key. Returns the notes that helm prints. */
  async create(...values: string[]): Promise<string> {
    await this.createNamespace()
    const notes = await this.install(...values)
    await this.createKey()
    return notes
  }

  /** The same with the chart and the image of the latest release. */
  async createPrevious(): Promise<void> {
    await this.createNamespace()
    const directory = await mkdtemp(`${tmpdir()}/insi-chart-`)
    try {
      const commit = (await readFile('.ci/latest-release', 'utf8')).trim()
      await run('git', ['archive', '--output', `${directory}/chart.tar`, commit, 'charts/insi'])
      await run('tar', ['-xf', `${directory}/chart.tar`, '-C', directory])
      await this.#helm(['install', 'insi', `${directory}/charts/insi`], imageValues(previousImage()), WAIT)
    } finally {
      await rm(directory, { recursive: true })
    }
    await this.createKey()
  }

  async createKey(): Promise<void> {
    const made = await this.insic('insi-0', 'admin', 'create-key', 'load')
    this.#apiKey = /insi_\S+/.exec(made)?.[0] ?? ''
    expect(this.#apiKey).not.toBe('')
  }

  /** Makes database 1 of the tenant from createKey() a cache. */
  async chooseCache(): Promise<void> {
    const shown = await this.insic('insi-0', '--root', 'tenant', 'show', 'load', '--no-keys')
    const [id = ''] = /(?<=Key UUID: +)\S+/.exec(shown) ?? []
    await this.insic('insi-0', 'tenant', 'ensure', 'load', '--id', id, '--cache-databases', '1')
  }

  async createNamespace(): Promise<void> {
    await kubectl('create', 'namespace', this.namespace)
    await kubectl('label', 'namespace', this.namespace, 'pod-security.kubernetes.io/enforce=restricted')
  }

  install(...values: string[]): Promise<string> {
    return this.#helm(['install', 'insi', CHART], values, WAIT)
  }

  /** Like `install`, without waiting for the pods. */
  beginInstall(...values: string[]): Promise<string> {
    return this.#helm(['install', 'insi', CHART], values, [])
  }

  apply(object: object): Promise<string> {
    return run('kubectl', ['--namespace', this.namespace, 'apply', '--filename', '-'], JSON.stringify(object))
  }

  /** Runs `helm upgrade` with these values, and waits until all pods are replaced and ready. */
  upgrade(...values: string[]): Promise<string> {
    return this.#helm(['upgrade', 'insi', CHART], values, WAIT)
  }

  /** Like `upgrade`, without waiting for the pods. */
  beginUpgrade(...values: string[]): Promise<string> {
    return this.#helm(['upgrade', 'insi', CHART], values, [])
  }

  /** Revision 0 is the previous one. */
  rollBack(revision = 0): Promise<string> {
    return helm('rollback', 'insi', String(revision), '--namespace', this.namespace, ...WAIT)
  }

  #helm(words: readonly string[], values: readonly string[], wait: readonly string[]): Promise<string> {
    return helm(...words, '--namespace', this.namespace, ...flags([...COMMON_VALUES, ...values]), ...wait)
  }

  /** All at once. Pods that stop in order would leave a new one time to copy the data. */
  async loseAllDisks(): Promise<void> {
    const selector = '--selector=app.kubernetes.io/component=server'
    await this.kubectl('delete', 'pvc', selector, '--wait=false')
    await this.kubectl('delete', 'pod', selector, '--now', DEADLINE)
  }

  async remove(): Promise<void> {
    for (const forward of this.#forwards.values()) forward.close()
    // Delete the pods without a clean shutdown, which is faster. The data is no longer needed.
    await this.kubectl('delete', 'statefulset', 'insi', '--cascade=orphan', '--ignore-not-found')
    await this.kubectl('delete', 'pods', '--all', '--grace-period=1', DEADLINE)
    await kubectl('delete', 'namespace', this.namespace, '--ignore-not-found', DEADLINE)
  }

  get apiKey(): string {
    return this.#apiKey
  }

  kubectl(...words: string[]): Promise<string> {
    return kubectl('--namespace', this.namespace, ...words)
  }

  insic(pod: string, ...words: string[]): Promise<string> {
    return this.kubectl('exec', pod, '--', 'insic', '--config', '/etc/insi/cluster.yaml', ...words)
  }

  /** Returns a field of an object. `path` is a kubectl JSONPath. */
  field(object: string, path: string): Promise<string> {
    return this.kubectl('get', object, '-o', `jsonpath={${path}}`)
  }

  async scale(replicas: number): Promise<void> {
    await this.kubectl('scale', 'statefulset/insi', `--replicas=${replicas}`)
  }

  rolledOut(): Promise<string> {
    return this.kubectl('rollout', 'status', 'statefulset/insi', DEADLINE)
  }

  serversGone(): Promise<string> {
    return this.kubectl('wait', '--for=delete', 'pod', '-l', SERVERS, DEADLINE)
  }

  async podNames(): Promise<string[]> {
    return (await this.kubectl('get', 'pods', '-l', SERVERS, '-o', 'jsonpath={.items[*].metadata.name}')).split(' ')
  }

  uidsOf(names: readonly string[]): Promise<string[]> {
    return Promise.all(names.map((name) => this.field(`pod/${name}`, '.metadata.uid')))
  }

  /** Lists all pods with the restart counts of their containers. */
  restarts(): Promise<string> {
    const format = 'jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[*].restartCount}{"\\n"}{end}'
    return this.kubectl('get', 'pods', '-l', 'app.kubernetes.io/name=insi', '-o', format)
  }

  /** Returns the ConfigMap in which the reconciler reports its status. */
  async status(): Promise<Readonly<Record<string, string>>> {
    const map = JSON.parse(await this.kubectl('get', 'configmap', 'insi-status', '-o', 'json')) as {
      data?: Record<string, string>
    }
    return map.data ?? {}
  }

  /** Returns the member ID of each node, read through this pod. Fails while there is no leader. */
  async members(pod: string): Promise<Readonly<Record<string, string>>> {
    const text = await this.insic(pod, '--root', '-o', 'json', 'cluster', 'members')
    const { members } = JSON.parse(text) as Members
    return Object.fromEntries(members.map((member) => [member.node_id, member.member_id]))
  }

  /** Waits until the first `replicas` pods are ready and are the only members. Returns how long that took, in ms. */
  async settled(replicas: number): Promise<number> {
    const startMs = performance.now()
    const voters = pods(replicas).join(',')
    await eventually(`the voters are ${voters}`, async () => {
      const { learners, state, voters: found } = await this.status()
      expect({ found, learners, state }).toEqual({ found: voters, learners: '', state: 'idle' })
      expect(await this.podNames()).toHaveLength(replicas)
      expect(await this.field('statefulset/insi', '.status.readyReplicas')).toBe(String(replicas))
      return true
    })
    return Math.round(performance.now() - startMs)
  }

  /** Kills these pods and deletes their disks. Waits until they run again with empty ones. */
  async loseDisks(names: readonly string[]): Promise<void> {
    const before = await this.uidsOf(names)
    await this.kubectl('delete', 'pvc', ...names.map((pod) => `data-${pod}`), '--wait=false')
    await this.kubectl('delete', 'pod', ...names, '--grace-period=0', '--force')
    for (const pod of names) {
      await eventually(
        `${pod} is running again`,
        async () =>
          (!before.includes((await this.uidsOf([pod]))[0] ?? '') &&
            (await this.field(`pod/${pod}`, '.status.phase')) === 'Running') ||
          undefined,
      )
    }
  }

  /** Kills the reconciler's pod without a grace period. */
  async killReconciler(): Promise<void> {
    await this.kubectl('delete', 'pod', '-l', RECONCILERS, '--grace-period=0', '--force')
  }

  /** Waits until the pods or the voters change. */
  async takesAStep(): Promise<void> {
    const look = async (): Promise<string> => `${(await this.status())['voters']} ${(await this.podNames()).join()}`
    const before = await look()
    await eventually('the pods or the voters change', async () => ((await look()) === before ? undefined : true), {
      pollMs: 25,
    })
  }

  /** Sends a request through the API server. `target` is `pods/NAME:PORT` or `services/NAME:PORT`. */
  proxied(target: string, path: string): Promise<string> {
    return kubectl('get', '--raw', `/api/v1/namespaces/${this.namespace}/${target}/proxy${path}`)
  }

  metricsOf(pod: string): Promise<string> {
    return this.proxied(`pods/${pod}:9090`, '/metrics')
  }

  async reconcilerSeries(name: string): Promise<number> {
    return sumOf(await this.proxied('services/insi-reconciler:9090', '/metrics'), name)
  }

  /** Returns the highest term of all pods. It increases by one with each election, so the difference shows the leader changes. */
  async term(): Promise<number> {
    const terms = (await this.podNames()).map(async (pod) => sumOf(await this.metricsOf(pod), 'insi_raft_term'))
    return Math.max(...(await Promise.all(terms)))
  }

  /** Returns a function that returns the URL of the pod's public listener. It throws while the pod is unreachable. */
  target(pod: string): () => string {
    const forward = this.#forwards.get(pod) ?? new PortForward(this.namespace, `pod/${pod}`)
    this.#forwards.set(pod, forward)
    return () => forward.url
  }

  /** Sends a request with the API key to a pod, and retries it. */
  call(pod: string, path: string, body?: unknown): Promise<Response> {
    const request = { method: body === undefined ? 'GET' : 'POST', target: path, body }
    return retriedRequest(request, () => this.callOnce(pod, path, body))
  }

  callOnce(pod: string, path: string, body?: unknown): Promise<Response> {
    return fetch(this.target(pod)() + path, {
      ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
      headers: { authorization: `Bearer ${this.#apiKey}`, 'content-type': 'application/json' },
      signal: AbortSignal.timeout(path.endsWith('/ping') ? PING_TIMEOUT_MS : waitDeadlineMs()),
    })
  }

  /** Returns the name of the leader, according to `pod`. */
  leader(pod: string): Promise<string> {
    return eventually('a leader is known', async () => {
      const answer = await this.callOnce(pod, '/db/api/v1/ping')
      const address = ((await answer.json()) as { leader?: string }).leader ?? ''
      return address.split('.')[0] || undefined
    })
  }

  async reachable(names: readonly string[]): Promise<void> {
    for (const pod of names) {
      await eventually(`${pod} responds`, () => this.#isReachable(pod))
    }
  }

  async #isReachable(pod: string): Promise<true | undefined> {
    try {
      return (await this.callOnce(pod, '/db/api/v1/ping')).ok || undefined
    } catch (error) {
      // After a timeout, the port-forward may be stuck. A refused connection only means that it is still starting.
      if ((error as { readonly name?: unknown }).name === 'TimeoutError') this.#forwards.get(pod)?.restart()
      throw error
    }
  }

  /** Starts write load, and waits until `count` writes are acknowledged. */
  async startLoad(through: readonly string[], count = WRITES_MIN): Promise<AcknowledgedWriter> {
    await this.reachable(through)
    const writer = new AcknowledgedWriter(
      through.map((pod) => this.target(pod)),
      this.#apiKey,
      WRITERS,
      PAUSE_MS,
    )
    await eventually(`${count} writes are acknowledged`, () => (writer.acknowledgedCount >= count ? true : undefined))
    return writer
  }

  /** Expects that no acknowledged write is lost. Reads them back through these pods. */
  async expectKept(writer: AcknowledgedWriter, names: readonly string[]): Promise<void> {
    await this.reachable(names)
    expect(await writer.lost(names.map((pod) => this.target(pod)))).toEqual([])
  }

  /** Runs a scenario under load. Expects that writes continue afterwards and that none is lost, and records the measurements. */
  async underLoad(scenario: string, options: LoadOptions, disturb: () => Promise<void>): Promise<AcknowledgedReport> {
    const writer = await this.startLoad(options.through)
    const termBefore = await this.term()
    const startMs = performance.now()
    await disturb()
    const tookMs = performance.now() - startMs
    const after = writer.acknowledgedCount
    await eventually('writes continue', () => (writer.acknowledgedCount > after + WRITES_MIN ? true : undefined))
    const report = await writer.stop()
    const leaderMoves = (await this.term()) - termBefore
    await this.expectKept(writer, options.through)
    const { acknowledged, failed, longestGapMs } = report
    const { target } = options
    const targetGapMs = target?.longestGapMs ?? null
    record({ scenario, tookMs, acknowledged, failed, longestGapMs, targetGapMs, leaderMoves })
    expect(report.abandoned).toBe(0)
    if (target !== undefined) expect(leaderMoves).toBeLessThanOrEqual(target.leaderMoves)
    return report
  }
}

export const report = (line: string): void => void process.stdout.write(`${line}\n`)

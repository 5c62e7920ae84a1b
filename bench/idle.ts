// `npm run bench -- --idle`: what three nodes cost while little or nothing happens, beside etcd and Valkey at the same time.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LOOPBACK, cpuMs, findEtcd, startEtcd, startInsi, startValkey } from './targets.ts'
import type { Surroundings, Target } from './targets.ts'

const SETTLE_SECONDS = 30
const ROW_SECONDS = 30
/** As the readiness probe of the chart, and a usual Prometheus. */
const PROBE_SECONDS = 2
const SCRAPE_SECONDS = 15
const HEALTH_CHECK_RUNS = 10

type Action = () => Promise<unknown>

interface Watched {
  readonly target: Target
  readonly wire: Wire
  readonly probe: Action
  readonly scrape: Action
  readonly write: Action
}

/** Counts the bytes between the servers of a cluster, without the headers of TCP. */
class Wire implements Surroundings {
  sizeBytes = 0
  readonly launcher = LOOPBACK.launcher

  async routeTo(port: number): Promise<number> {
    const proxy = createServer({ noDelay: true }, (near) => {
      const far = connect({ port, host: '127.0.0.1', noDelay: true })
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        from.on('data', (chunk) => (this.sizeBytes += chunk.length)).on('error', () => to.destroy())
        from.unref().pipe(to)
      }
    })
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
    return (proxy.address() as AddressInfo).port
  }
}

async function send(url: string, body?: object, authorization = ''): Promise<string> {
  const request = body && { method: 'POST', body: JSON.stringify(body) }
  const answer = await fetch(url, { ...request, headers: authorization === '' ? {} : { authorization } })
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}`)
  return answer.text()
}

const scrapeAll = (urls: readonly string[], token?: string) => () =>
  Promise.all(urls.map((url) => send(`${url}/metrics`, undefined, token)))

/** A node may be unready for a moment. */
const probeAll = (urls: readonly string[], route: string) => () =>
  Promise.all(urls.map(async (url) => (await fetch(url + route)).text()))

const privateUrlsOf = ({ nodes = [] }: Target): string[] => nodes.map(({ privateUrl }) => privateUrl)

async function watchInsi(folder: string, checkout: string): Promise<Watched> {
  const wire = new Wire()
  const target = await startInsi(3, folder, false, checkout, undefined, wire)
  const urls = privateUrlsOf(target)
  const write = () => send(`${target.url}/db/api/v1/set`, { key: 'key', value: 'value' }, target.token)
  return {
    target,
    wire,
    write,
    probe: probeAll(urls, '/readyz'),
    scrape: scrapeAll(urls, target.token),
  }
}

async function watchEtcd(binary: string): Promise<Watched> {
  const wire = new Wire()
  const target = await startEtcd(binary, wire)
  const { urls = [] } = target
  const write = () => send(`${target.url}/v3/kv/put`, { key: btoa('key'), value: btoa('value') })
  return {
    target,
    wire,
    write,
    probe: probeAll(urls, '/health'),
    scrape: scrapeAll(urls),
  }
}

async function watchValkey(): Promise<Watched> {
  const wire = new Wire()
  const target = await startValkey(true, 2, wire)
  const command = (text: string) => () =>
    once(
      connect(target.redisPort ?? 0, '127.0.0.1')
        .end(`${text}\r\n`)
        .resume(),
      'close',
    )
  return { target, wire, probe: command('PING'), scrape: command('INFO'), write: command('SET key value') }
}

const sum = (values: readonly number[]): number => values.reduce((total, one) => total + one, 0)

const anonymousMiB = (pid: number): number =>
  Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024

/** `actions` says what happens to each cluster in a second. */
async function measureRow(name: string, all: readonly Watched[], actions: (one: Watched, second: number) => Action[]) {
  const totals = () => all.map(({ target, wire }) => [sum(target.pids.map(cpuMs)), wire.sizeBytes / 1_000])
  const [before, startMs] = [totals(), performance.now()]
  for (let second = 0; second < ROW_SECONDS; second++)
    await Promise.all([sleep(1_000), ...all.flatMap((one) => actions(one, second).map((act) => act()))])
  const seconds = (performance.now() - startMs) / 1_000
  const after = totals()
  const etcdAt = all.findIndex(({ target }) => target.name.startsWith('etcd'))
  const print = (unit: string, values: readonly number[]): void => {
    const ratio = etcdAt === -1 ? '' : ((values[0] ?? 0) / (values[etcdAt] ?? 0)).toFixed(1)
    console.log(`| ${name} | ${unit} | ${values.map((one) => one.toFixed(1)).join(' | ')} | ${ratio} |`)
  }
  for (const [column, unit] of ['millicores', 'kB/s between nodes'].entries())
    print(
      unit,
      after.map((one, at) => ((one[column] ?? 0) - (before[at]?.[column] ?? 0)) / seconds),
    )
  print(
    'anonymous MiB',
    all.map(({ target }) => sum(target.pids.map(anonymousMiB))),
  )
}

const monitoring = ({ probe, scrape }: Watched, second: number): Action[] => [
  ...(second % PROBE_SECONDS === 0 ? [probe] : []),
  ...(second % SCRAPE_SECONDS === 0 ? [scrape] : []),
]

async function archiverRequestsPerSecond(target: Target, folder: string, checkout: string): Promise<number> {
  const words = ['--config', `${folder}/cluster.yaml`, '--root', 'cluster', 'archive', `${folder}/archive/`]
  const archiver = spawn(process.execPath, [path.join(checkout, 'src/bin/insic.ts'), ...words], { stdio: 'ignore' })
  const ended = once(archiver, 'exit')
  const count = async (): Promise<number> => {
    const text = (await scrapeAll(privateUrlsOf(target), target.token)()).join('')
    return sum(
      [...text.matchAll(/^insi_http_requests_total\{route="cluster\..* (\d+)$/gm)].map(([, one]) => Number(one)),
    )
  }
  try {
    await sleep(ROW_SECONDS * 500)
    const before = await count()
    await sleep(ROW_SECONDS * 1_000)
    if (archiver.exitCode !== null) throw new Error('The archiver has failed.')
    return ((await count()) - before) / ROW_SECONDS
  } finally {
    archiver.kill()
    await ended
  }
}

/** In clock ticks. */
function processorTimeOf(words: readonly string[]): number {
  const ofChildren = () =>
    sum(readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ').slice(13, 15).map(Number) ?? [])
  const before = ofChildren()
  for (let run = 0; run < HEALTH_CHECK_RUNS; run++)
    if (spawnSync(process.execPath, words).status !== 0) throw new Error(`${words.join(' ')} has failed`)
  return ofChildren() - before
}

export async function measureIdle(checkout: string, only: string): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'insi-bench-'))
  const insi = await watchInsi(folder, checkout)
  const all = [insi]
  const rows: Record<string, Parameters<typeof measureRow>[2]> = {
    idle: () => [],
    'probes and scrapes': monitoring,
    'also one write a second': (one, second) => [...monitoring(one, second), one.write],
  }
  try {
    const etcd = findEtcd()
    if (etcd !== null) all.push(await watchEtcd(etcd))
    if (spawnSync('valkey-server', ['--version']).error === undefined) all.push(await watchValkey())
    await sleep(SETTLE_SECONDS * 1_000)
    console.log(`| Load | Sum of all nodes | ${all.map(({ target }) => target.name).join(' | ')} | Insi over etcd |`)
    console.log(`|${' --- |'.repeat(all.length + 3)}`)
    for (const [name, actions] of Object.entries(rows)) if (name.includes(only)) await measureRow(name, all, actions)
    if ((await insi.target.hasSameLeader?.()) === false) console.log('\nThe leader of Insi has changed.')
    if ('archiver'.includes(only)) {
      const rate = await archiverRequestsPerSecond(insi.target, folder, checkout)
      console.log(`\nRequests of the archiver a second: ${rate.toFixed(1)}`)
    }
    // The image runs the compiled program. This comes last, because the proxies stand still meanwhile.
    const insid = path.join(checkout, 'dist/bin/insid.js')
    if ('health check'.includes(only) && existsSync(insid)) {
      const check = processorTimeOf([insid, 'healthcheck', '--as', 'node0', '--config', `${folder}/cluster.yaml`])
      const ratio = check / processorTimeOf(['/dev/null'])
      console.log(`\nProcessor time of the health check in dist, over an empty Node.js program: ${ratio.toFixed(1)}`)
    }
  } finally {
    await Promise.all(all.map(({ target }) => target.stop()))
  }
}

// Runs a real reverse proxy on the loopback address, with its configuration from examples/proxies.
import { spawn } from 'node:child_process'
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parse, stringify } from 'yaml'
import { eventually } from '../eventually.ts'
import { freePorts } from './ports.ts'

export type ProxyKind = 'nginx' | 'haproxy' | 'traefik'

interface ProxiedNode {
  readonly url: string
  /** A URL of the listener that serves /readyz, on the same host. */
  readonly readyUrl: string
}

interface ProxyOptions {
  /** Such as `/insi`. Other paths get 404. */
  readonly subPath?: string
  /** Keeps nginx's limit of 1 MB for a body. */
  readonly defaultLimits?: boolean
}

export interface ReverseProxy {
  /** With the sub-path, and without a slash at the end. */
  readonly url: string
  output(): string
  stop(): Promise<void>
}

interface Setup extends Required<ProxyOptions> {
  readonly address: string
  readonly directory: string
  readonly nodes: readonly { readonly host: string; readonly readyPort: number }[]
}

const EXAMPLES = path.resolve(import.meta.dirname, '../../../examples/proxies')
const NODE_LINES = /^ +server node0.*\n.*\n.*\n/gm

/** Resolves once a node has responded through the proxy. */
export async function startProxy(
  kind: ProxyKind,
  proxied: readonly ProxiedNode[],
  { subPath: given = '', defaultLimits = false }: ProxyOptions = {},
): Promise<ReverseProxy> {
  const subPath = path.posix.join('/', given).replace(/\/$/, '')
  const address = `127.0.0.1:${(await freePorts(1)).join()}`
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-proxy-'))
  // If root starts nginx, its workers run as another user.
  await chmod(directory, 0o755)
  const nodes = proxied.map((node) => ({
    host: new URL(node.url).host,
    readyPort: Number(new URL(node.readyUrl).port),
  }))
  const words = await { nginx, haproxy, traefik }[kind]({ address, defaultLimits, directory, nodes, subPath })
  const child = spawn(kind, words, { cwd: directory, env: { PATH: `${process.env['PATH']}:/usr/sbin` } })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  child.on('error', ({ message }) => (output += message))
  const ended = new Promise((resolve) => child.once('close', resolve))
  const stop = async (): Promise<void> => {
    // Traefik would wait for open streams.
    child.kill(kind === 'traefik' ? 'SIGKILL' : 'SIGTERM')
    await ended
    await rm(directory, { recursive: true, force: true })
  }
  const url = `http://${address}${subPath}`
  const outcome = await eventually(`${kind} serves`, async () => {
    if (child.exitCode !== null) return 'ended'
    const response = await fetch(`${url}/`)
    await response.arrayBuffer()
    return response.ok || undefined
  }).catch((error: unknown) => error)
  if (outcome === true) return { url, output: () => output, stop }
  await stop()
  throw new Error(`${kind} does not serve:\n${output}`, { cause: outcome })
}

type Edit = readonly [pattern: string | RegExp, replace: (found: string) => string]

/** Throws if an edit does not apply, so that a proxy never runs with the addresses of the example. */
async function example(name: string, { subPath }: Setup, ...edits: readonly Edit[]): Promise<string> {
  let text = await readFile(path.join(EXAMPLES, name), 'utf8')
  for (const [pattern, replace] of edits) {
    if (text.replace(pattern, '') === text) throw new Error(`${name} does not contain ${String(pattern)}`)
    text = text.replace(pattern, replace)
  }
  if (subPath === '') return text
  return text.replaceAll(/# sub-path: (.*)/g, (_, line: string) => line.replace('/insi', subPath))
}

async function store({ directory }: Setup, name: string, text: string): Promise<string> {
  await writeFile(path.join(directory, name), text)
  return path.join(directory, name)
}

function servers({ nodes }: Setup): Edit {
  const linesLike = (first: string): string[] =>
    nodes.map(({ host, readyPort }, at) =>
      first.replace('8081', String(readyPort)).replace('node0:8080', host).replace('node0', `node${at}`),
    )
  return [NODE_LINES, (lines) => linesLike(lines.slice(0, lines.indexOf('\n') + 1)).join('')]
}

async function nginx(setup: Setup): Promise<string[]> {
  const site = await example(
    'nginx.conf',
    setup,
    servers(setup),
    ['listen 80;', () => `listen ${setup.address};`],
    ['client_max_body_size 0;', (line) => (setup.defaultLimits ? '' : line)],
  )
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`)
  const main = 'daemon off; pid nginx.pid; worker_processes 2; events { worker_connections 4096; }'
  const text = `${main}\nhttp { access_log off; ${paths.join(' ')}\n${site}}\n`
  return ['-e', 'stderr', '-p', setup.directory, '-c', await store(setup, 'nginx.conf', text)]
}

async function haproxy(setup: Setup): Promise<string[]> {
  const text = await example(
    'haproxy.cfg',
    setup,
    servers(setup),
    ['bind :80', () => `bind ${setup.address}`],
    [/user haproxy\s+group haproxy/, () => ''],
  )
  return ['-db', '-f', await store(setup, 'haproxy.cfg', text)]
}

async function traefik(setup: Setup): Promise<string[]> {
  const routes = await example('traefik-routes.yaml', setup, ['`/`', () => `\`${setup.subPath}/\``])
  const { http } = parse(routes) as { http: { services: { insi: { loadBalancer: { healthCheck: object } } } } }
  const { loadBalancer } = http.services.insi
  // A service checks the same port on all its servers. Here, each node has a different one.
  const each = setup.nodes.map(({ host, readyPort: port }, at) => {
    const own = { servers: [{ url: `http://${host}` }], healthCheck: { ...loadBalancer.healthCheck, port } }
    return [`node${at}`, { loadBalancer: { ...loadBalancer, ...own } }] as const
  })
  const insi = { weighted: { healthCheck: {}, services: each.map(([name]) => ({ name })) } }
  const services = { insi, ...Object.fromEntries(each) }
  const file = await store(setup, 'routes.yaml', stringify({ http: { ...http, services } }))
  const text = await example(
    'traefik.yaml',
    setup,
    [':80', () => setup.address],
    ['/etc/traefik/traefik-routes.yaml', () => file],
  )
  return [`--configFile=${await store(setup, 'traefik.yaml', text)}`]
}

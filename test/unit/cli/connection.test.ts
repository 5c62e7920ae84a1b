// Which node insic connects to, with which key, and the errors if this is impossible.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { INSI_HOME_DEFAULT, readClusterFile } from '../../../src/cli/cluster-file.ts'
import { globalOptionsOf } from '../../../src/cli/command-line.ts'
import { urlOf } from '../../../src/cli/connector.ts'
import { applyDefaultAddress } from '../../../src/cli/default-address.ts'
import { clusterSchema } from '../../../src/config/schema.ts'
import { rootKeyOf } from '../../../src/contract/root-key.ts'
import { ScriptedServer, apiError, closedPort, json } from '../client/scripted-server.ts'
import { TIME, run } from './run.ts'

const SECRET = 'please_change_this'
const PING = json({ entity: 'app', leader: '', 'node-badge-id': 'b', status: 'ok', uptime: '1s' })

let folder: string
let servers: ScriptedServer[]

beforeAll(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  servers = [await ScriptedServer.start(() => PING), await ScriptedServer.start(() => PING)]
})
afterAll(async () => {
  for (const server of servers) await server.stop()
  await rm(folder, { recursive: true })
})
beforeEach(() => {
  for (const server of servers) {
    server.requests.length = 0
    server.script = () => PING
  }
})

async function write(name: string, lines: readonly string[]): Promise<string> {
  const file = path.join(folder, name)
  await writeFile(file, lines.join('\n'))
  return file
}

async function clusterOf(ports: readonly number[]): Promise<string> {
  const nodes = ports.map(
    (port, at) => `  node${at}: { public_binding: "0.0.0.0:${port}", private_binding: "0.0.0.0:${port}" }`,
  )
  return write('cluster.yaml', [`instance_secret: "${SECRET}"`, 'default_leader: "node0"', 'nodes:', ...nodes])
}

function requestCounts(): number[] {
  return servers.map((server) => server.requests.length)
}

describe('config mode', () => {
  test('uses the default leader, and supports snake_case and the address 0.0.0.0', async () => {
    const config = await clusterOf(servers.map((server) => server.port))
    expect((await run(['--config', config, '--root', 'ping'])).code).toBe(0)
    expect(requestCounts()).toEqual([1, 0])
    expect(servers[0]?.requests[0]?.headers.authorization).toBe(rootKeyOf(SECRET))
  })

  test('tries the other nodes if the default leader cannot be reached', async () => {
    const config = await clusterOf([await closedPort(), servers[1]?.port ?? 0])
    expect((await run(['--config', config, '--root', 'ping'])).code).toBe(0)
    expect(requestCounts()).toEqual([0, 1])
  })

  test('only uses the target', async () => {
    const ports = servers.map((server) => server.port)
    expect((await run(['--config', await clusterOf(ports), '--target', 'node1', '--root', 'ping'])).code).toBe(0)
    expect(requestCounts()).toEqual([0, 1])
    const config = await clusterOf([await closedPort(), servers[1]?.port ?? 0])
    expect((await run(['--config', config, '--target', 'node0', '--root', 'ping'])).code).toBe(1)
    expect(requestCounts()).toEqual([0, 1])
  })

  test('does not follow redirects if there is a target', async () => {
    const config = await clusterOf(servers.map((server) => server.port))
    const location = `http://127.0.0.1:${servers[1]?.port}/db/api/v1/ping`
    servers[0]!.script = () => ({ status: 307, headers: { location }, text: '' })
    expect((await run(['--config', config, '--target', 'node0', '--root', 'ping'])).stderr).toContain(
      'redirects are disabled',
    )
    expect((await run(['--config', config, '--root', 'ping'])).code).toBe(0)
  })

  test('needs only the file to create the first key', async () => {
    const config = await clusterOf(servers.map((server) => server.port))
    servers[0]!.script = () => json({ key_name: 'myapp', key: 'insi_new' })
    const ran = await run(['--config', config, 'admin', 'create-key', 'myapp'])
    expect(ran.stdout).toBe('API Key Name: myapp\nAPI Key:      insi_new\nOK\n')
    expect(servers[0]?.requests[0]?.headers.authorization).toBe(rootKeyOf(SECRET))
  })

  test('takes the address of the only node from the environment, like the server', async () => {
    const config = await clusterOf([await closedPort()])
    const environment = { INSI_PUBLIC_BINDING: `127.0.0.1:${servers[1]?.port}` }
    expect((await run(['--config', config, '--root', 'ping'], environment)).code).toBe(0)
    expect(requestCounts()).toEqual([0, 1])
  })

  test('prefers the environment over the file, like the server', async () => {
    const config = await clusterOf(servers.map((server) => server.port))
    const secretFile = await write('secret', ['from-file', ''])
    const keyWith = async (environment: Record<string, string>): Promise<string> =>
      (await run(['--config', config, 'root-key'], environment)).stdout.trim()
    expect(await keyWith({})).toBe(rootKeyOf(SECRET))
    expect(await keyWith({ INSI_INSTANCE_SECRET: 'other' })).toBe(rootKeyOf('other'))
    expect(await keyWith({ INSI_INSTANCE_SECRET_FILE: secretFile })).toBe(rootKeyOf('from-file'))
    expect((await run(['--config', config, '--root', 'ping'], { INSI_DEFAULT_LEADER: 'node1' })).code).toBe(0)
    expect(requestCounts()).toEqual([0, 1])
  })
})

test('finds the secret that the node created, and says how to get one before that', async () => {
  const home = path.join(folder, 'generated')
  const config = await write('generated.yaml', ['instanceSecret: generated', `insiHome: ${home}`, 'nodes: {}'])
  expect((await run(['--config', config, 'root-key'])).stderr).toContain('start the node first')
  await mkdir(home)
  await writeFile(path.join(home, 'instance-secret'), SECRET)
  expect((await run(['--config', config, 'root-key'])).stdout).toBe(`${rootKeyOf(SECRET)}\n`)
})

describe('with a cluster.yaml that happens to be in the current directory', () => {
  const OTHERS =
    '  node0: { publicBinding: "db.invalid:1", privateBinding: "db.invalid:2", raftBinding: "db.invalid:3" }'
  const before = process.cwd()
  beforeEach(async () => {
    process.chdir(await mkdtemp(path.join(folder, 'cloned-')))
  })
  afterEach(() => process.chdir(before))

  test.each([
    ['an API key', 'cluster.yaml', ['get', 'k'], { INSI_API_KEY: 'insi_k' }],
    ['an instance secret', 'cluster.yaml', ['--root', 'ping'], { INSI_INSTANCE_SECRET: SECRET }],
    ['a key for one node', 'cluster.yaml', ['join', 'node0', 'node0'], { INSI_INSTANCE_SECRET: SECRET }],
    ['another secret', 'cluster.yaml', ['--root', 'ping'], { INSI_HOME: '.' }],
    ['an API key', 'data/cluster.yaml', ['--target', 'node0', 'get', 'k'], { INSI_API_KEY: 'insi_k' }],
  ])('%s is not sent to an address in %s', async (_what, file, words, environment) => {
    await mkdir('data')
    await writeFile('instance-secret', SECRET)
    await writeFile(file, ['instanceSecret: generated', 'nodes:', OTHERS].join('\n'))
    const ran = await run(words, environment)
    expect(ran).toMatchObject({ code: 1, stdout: '' })
    expect(ran.stderr).toContain('db.invalid')
    expect(ran.stderr).toContain(`--config ${file}`)
  })

  test('INSI_URL is used only without the file or another address', async () => {
    const [first = '', second] = servers.map(({ address }) => address)
    const environment = { INSI_API_KEY: 'insi_k', INSI_URL: `http://127.0.0.1:${await closedPort()},http://${second}` }
    expect((await run(['ping'], environment)).code).toBe(0)
    expect(requestCounts()).toEqual([0, 1])
    await run(['ping'], { ...environment, INSI_PRIVATE_ADDRESS: first })
    expect(requestCounts()).toEqual([1, 1])
    const node = `  node0: { publicBinding: "${first}", privateBinding: "${first}" }`
    await writeFile('cluster.yaml', [`instanceSecret: ${SECRET}`, 'nodes:', node].join('\n'))
    await run(['ping'], environment)
    await run(['ping', '--root'], environment)
    expect(requestCounts()).toEqual([3, 1])
  })

  test('if the node in the file rejects the key or is down, the hint says that INSI_URL was not used', async () => {
    const refusing = await ScriptedServer.start(() => apiError('AUTHENTICATION_FAILED'))
    const environment = { INSI_API_KEY: 'insi_k', INSI_URL: `http://${servers[1]?.address}` }
    const errors: string[] = []
    for (const address of [refusing.address, `127.0.0.1:${await closedPort()}`]) {
      await writeFile('cluster.yaml', `nodes: { node0: { publicBinding: "${address}", privateBinding: "${address}" } }`)
      errors.push((await run(['get', 'k'], environment)).stderr)
    }
    await refusing.stop()
    for (const text of errors) expect(text).toContain('cluster.yaml takes precedence over INSI_URL')
  })

  test('a command that succeeds warns if INSI_URL names another node than the file', async () => {
    const [first = '', second] = servers.map(({ address }) => address)
    await writeFile('cluster.yaml', `nodes: { node0: { publicBinding: "${first}", privateBinding: "${first}" } }`)
    const ping = (address = second, ...flags: string[]) =>
      run([...flags, 'ping'], { INSI_API_KEY: 'insi_k', INSI_URL: `http://${address}` })
    const warning = 'cluster.yaml takes precedence over INSI_URL'
    for (const flags of [[], ['-o', 'json']])
      expect(await ping(second, ...flags)).toMatchObject({ code: 0, stderr: expect.stringContaining(warning) })
    expect(requestCounts()).toEqual([2, 0])
    expect((await ping(first.replace('127.0.0.1', 'localhost'))).stderr).not.toContain(warning)
    expect((await ping(second, '--config', 'cluster.yaml')).stderr).not.toContain(warning)
  })

  test('it also warns if the current context is used instead of INSI_URL', async () => {
    const [first = '', second] = servers.map(({ address }) => address)
    const environment = { HOME: process.cwd(), XDG_CONFIG_HOME: process.cwd(), INSI_URL: `http://${second}` }
    await run(['context', 'add', 'saved', first], environment, { stdin: 'a chosen key' })
    expect((await run(['ping'], environment)).stderr).toContain('The current context takes precedence over INSI_URL')
    expect((await run(['--context', 'saved', 'ping'], environment)).stderr).not.toContain('INSI_URL')
    expect(requestCounts()).toEqual([2, 0])
  })

  test('the default ports are used only without the file', async () => {
    const addresses = () => applyDefaultAddress(globalOptionsOf({}), {}, 'key')
    expect(addresses()).toEqual({ INSI_PUBLIC_ADDRESS: 'localhost:8080', INSI_PRIVATE_ADDRESS: 'localhost:8081' })
    await writeFile('cluster.yaml', '')
    expect(addresses()).toEqual({})
  })

  test('a key is sent to this machine, or to any address if --config names the file', async () => {
    const port = servers[0]?.port
    const local = `  node0: { publicBinding: "0.0.0.0:${port}", privateBinding: "localhost:${port}" }`
    await writeFile('cluster.yaml', ['nodes:', local].join('\n'))
    expect((await run(['ping'], { INSI_API_KEY: 'insi_k' })).code).toBe(0)
    await writeFile('cluster.yaml', [`instanceSecret: ${SECRET}`, 'nodes:', OTHERS].join('\n'))
    for (const words of [
      ['--config', 'cluster.yaml', 'ping'],
      ['--root', 'ping'],
    ]) {
      expect((await run(words, { INSI_API_KEY: 'insi_k' })).stderr).toContain('ENOTFOUND')
    }
  })
})

describe('it does not start with', () => {
  const failed = (message: string, detail: string): string =>
    `${TIME} level=ERROR msg="${message}" error=${JSON.stringify(detail)}`
  const CONFIG_FAILED = 'Failed to initialize API client from config'
  const DIRECT_FAILED = 'Failed to initialize API client without config'

  test('no key', async () => {
    const config = await clusterOf([1])
    const ran = await run(['--config', config, 'get', 'k'])
    expect(ran).toMatchObject({ code: 1, stdout: '' })
    expect(ran.stderr).toContain(failed(CONFIG_FAILED, 'apiKey is empty and --root flag is not set'))
    expect(ran.stderr).toContain('hint="set INSI_API_KEY to your key')
    expect(ran.stderr).toMatch(/\nError: no API key is set\nset INSI_API_KEY to your key.*--root\n$/)
  })

  test('a target that is not in the configuration', async () => {
    const ran = await run(['--config', await clusterOf([1]), '--target', 'node9', '--root', 'ping'])
    expect(ran.stderr).toContain(failed(CONFIG_FAILED, "node ID 'node9' not found in configuration"))
    expect(ran.stderr).toContain('hint="the configuration has node0"')
  })

  test('a file without nodes, and one without a secret', async () => {
    const noNodes = await write('none.yaml', ['instanceSecret: x'])
    expect((await run(['--config', noNodes, '--root', 'ping'])).stderr).toContain(
      failed(CONFIG_FAILED, 'targetNodeID is empty and no DefaultLeader is set in config'),
    )
    const noSecret = await write('secretless.yaml', ['nodes: {}'])
    expect((await run(['--config', noSecret, 'root-key'])).stderr).toContain(
      failed(CONFIG_FAILED, 'instanceSecret is missing in config'),
    )
  })

  test('a secret that has not been generated yet', async () => {
    const config = await write('unstarted.yaml', ['instanceSecret: generated', 'insiHome: never-started', 'nodes: {}'])
    const { stderr } = await run(['--config', config, 'tenant', 'ensure', 'shop'])
    expect(stderr).toMatch(/\nError: .*cannot read the generated instance secret: ENOENT.*\n.*start the node first/)
    expect(stderr).not.toContain('is missing in config')
  })

  test('a file that does not exist, is not valid YAML, or is not a map', async () => {
    const missing = await run(['--config', `${folder}/missing.yaml`, '--root', 'ping'])
    expect(missing.code).toBe(1)
    expect(missing.stderr).toMatch(
      /msg="Failed to load cluster configuration" error="failed to read config file .*ENOENT/,
    )
    const broken = await write('broken.yaml', ['instanceSecret: "very-secret', 'nodes: ['])
    const ran = await run(['--config', broken, '--root', 'ping'])
    expect(ran.stderr).toContain(`error="failed to unmarshal config data from ${broken}: line `)
    expect(ran.stderr).not.toContain('very-secret')
    const list = await write('list.yaml', ['- a'])
    expect((await run(['--config', list, 'root-key'])).stderr).toContain('it is not a map of options')
  })

  test('direct mode without a key or without a secret', async () => {
    const keyless = await run(['--public', 'localhost:1', 'ping'])
    expect(keyless.stderr).toContain(
      failed(DIRECT_FAILED, 'INSI_API_KEY environment variable is not set and --root flag is not provided'),
    )
    expect(keyless.stderr).toContain('hint="set INSI_API_KEY to your key')
    expect((await run(['--public', 'localhost:1', '--root', 'ping'], { INSI_API_KEY: 'insi_k' })).stderr).toContain(
      failed(DIRECT_FAILED, 'INSI_INSTANCE_SECRET environment variable is required when using --root without config'),
    )
  })

  test('an invalid address, or a key that cannot be sent', async () => {
    const at = (address: string, key: string) => run(['--public', address, 'ping'], { INSI_API_KEY: key })
    expect((await at('http://', 'insi_k')).stderr).toContain(failed(DIRECT_FAILED, 'not an http or https URL: http://'))
    expect((await at('localhost:1', 'insi_two words')).stderr).toContain(`msg="${DIRECT_FAILED}"`)
    expect((await at('localhost:1', 'insi_two words')).stderr).not.toContain('insi_two words')
  })

  test('direct mode combined with a configuration', async () => {
    const line = 'Error: Cannot use --config flag with --public/--private or INSI_PUBLIC_ADDRESS/INSI_PRIVATE_ADDRESS\n'
    const environment = { INSI_PRIVATE_ADDRESS: 'localhost:1', INSI_API_KEY: 'insi_k' }
    expect(await run(['--config', 'other.yaml', 'ping'], environment)).toEqual({ code: 1, stdout: '', stderr: line })
  })

  test('an error that is printed as JSON with -o json', async () => {
    const ran = await run(['-o', 'json', '--public', 'localhost:1', 'ping'])
    expect(JSON.parse(ran.stderr)).toMatchObject({ error_type: 'NOT_CONFIGURED' })
  })
})

describe('direct mode', () => {
  test('prefers flags over the environment, and a single address is used for both', async () => {
    const environment = {
      INSI_PUBLIC_ADDRESS: servers[0]?.address ?? '',
      INSI_API_KEY: 'insi_k',
      INSI_INSTANCE_SECRET: SECRET,
    }
    await run(['--public', servers[1]?.address ?? '', 'ping'], environment)
    expect(requestCounts()).toEqual([0, 1])
    await run(['--root', 'admin', 'insight', 'entities'], environment)
    expect(requestCounts()).toEqual([1, 1])
  })

  test('uses the proxy in the environment, except for this machine and the hosts in NO_PROXY', async () => {
    const [proxy, node] = [must(servers[0], 'a proxy'), must(servers[1], 'a node')]
    const environment = { INSI_API_KEY: 'insi_k', HTTP_PROXY: `http://${proxy.address}` }
    await run(['--public', 'http://node.invalid:80', 'ping'], environment)
    expect(proxy.requests.map(({ headers }) => headers.host)).toEqual(['node.invalid'])
    await run(['--public', node.address, 'ping'], environment)
    await run(['--public', 'http://node.invalid:80', 'ping'], { ...environment, NO_PROXY: '.invalid' })
    expect(requestCounts()).toEqual([1, 1])
  })

  test.each([
    ['127.0.0.1:8080', 'http://127.0.0.1:8080'],
    ['localhost:8080', 'http://localhost:8080'],
    ['[::1]:8080', 'http://[::1]:8080'],
    ['localhost', 'https://localhost'],
    ['localhost:443', 'https://localhost:443'],
    ['db.example.com:8080', 'https://db.example.com:8080'],
    ['10.0.0.5', 'https://10.0.0.5'],
    ['http://db.example.com:8080', 'http://db.example.com:8080'],
    ['https://localhost:8080', 'https://localhost:8080'],
  ])('%s means %s', (address, url) => {
    expect(urlOf(address, { skipVerify: false })).toBe(url)
  })

  test('a loopback address uses TLS if INSI_SKIP_VERIFY implies that there is a certificate', () => {
    expect(urlOf('127.0.0.1:8080', { skipVerify: true })).toBe('https://127.0.0.1:8080')
  })
})

describe('a configuration with TLS', () => {
  const NODE = '  node0: { publicBinding: "10.0.0.5:1", privateBinding: ":2", clientDomain: db.example.com }'

  test('uses https with the client domain, and trusts the configured certificate', async () => {
    const file = await write('tls.yaml', ['tls: { cert: a.crt, key: a.key }', 'nodes:', NODE])
    expect(await readClusterFile(file, {})).toMatchObject({
      skipVerify: false,
      certificatePaths: ['a.crt'],
      defaultLeader: 'node0',
    })
    expect(await readClusterFile(file, { INSI_SKIP_VERIFY: 'true' })).toMatchObject({ skipVerify: true })
    expect((await readClusterFile(file, {})).endpoints.get('node0')).toEqual({
      publicUrl: 'https://db.example.com:1',
      privateUrl: 'https://db.example.com:2',
    })
  })

  test('trusts the certificates generated by the nodes if no files are configured', async () => {
    const file = await write('tls.yaml', ['server_must_use_tls: true', 'client_skip_verify: true', 'nodes:', NODE])
    expect(await readClusterFile(file, {})).toMatchObject({
      skipVerify: true,
      certificatePaths: [path.join(INSI_HOME_DEFAULT, 'node0/tls/server.crt')],
    })
    expect((await readClusterFile(file, { INSI_HOME: '/var/x' })).certificatePaths).toEqual([
      '/var/x/node0/tls/server.crt',
    ])
  })

  test('uses the default data directory of the server if it has none', () => {
    expect(clusterSchema.shape.insiHome.parse(undefined)).toBe(INSI_HOME_DEFAULT)
  })
})

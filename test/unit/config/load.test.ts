// Valid configurations from files, environment variables and flags.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { stringify } from 'yaml'
import { readClusterFile } from '../../../src/cli/cluster-file.ts'
import { ConfigError } from '../../../src/config/faults.ts'
import { loadConfig } from '../../../src/config/load.ts'
import type { LoadOptions } from '../../../src/config/load.ts'
import { CLUSTER_OPTIONS, NODE_OPTIONS, optionsOf } from '../../../src/config/options.ts'
import { snakeCase, spellingsOf } from '../../../src/config/spelling.ts'
import { SECRET_LINE, STRONG_SECRET, parse, singleNodeFile, snakeCaseSample } from './cluster-file.ts'

describe('a file', () => {
  test('with five keys in snake_case is complete', () => {
    const { config } = parse(snakeCaseSample(STRONG_SECRET), { oneMachine: true })
    expect(config.defaultLeader).toBe('node0')
    expect(config.instanceSecret).toBe(STRONG_SECRET)
    expect(config.nodes).toEqual({
      node0: {
        publicBinding: { host: '0.0.0.0', port: 8080 },
        privateBinding: { host: '0.0.0.0', port: 8081 },
        raftBinding: { host: '0.0.0.0', port: 7000 },
        raftAdvertise: { host: '127.0.0.1', port: 7000 },
        opsBinding: null,
        redisBinding: null,
        clientDomain: null,
        nodeSecret: null,
      },
      node1: {
        publicBinding: { host: '0.0.0.0', port: 8082 },
        privateBinding: { host: '0.0.0.0', port: 8083 },
        raftBinding: { host: '0.0.0.0', port: 7001 },
        raftAdvertise: { host: '127.0.0.1', port: 7001 },
        opsBinding: null,
        redisBinding: null,
        clientDomain: null,
        nodeSecret: null,
      },
    })
    expect(config.insiHome).toBe('data/insi')
    expect(config.tls).toBeNull()
    expect(config.entityDefaults).toEqual({
      diskBytes: 1024 ** 3,
      memoryBytes: 250 * 1024 ** 2,
      eventsPerDay: 250_000_000,
      subscribers: 100_000,
      apiKeys: 10_000,
      dataRequestsPerSecond: 250_000,
      eventRequestsPerSecond: 5_000,
    })
    expect(config.limits.keepAliveTimeoutMs).toBeGreaterThan(600_000)
    expect(config.limits.valueSizeBytesMax).toBe(1024 ** 2)
  })

  test('gives the same configuration in camelCase and in snake_case', () => {
    const values = {
      cache: { 'standard-ttl': '5m0s', keys: '1h30m' },
      serverMustUseTLS: true,
      permittedIPs: ['10.0.0.0/8', '::1', '*'],
      sessions: { webSocketReadBufferSize: 8192 },
      entityDefaults: { disk: 'unlimited' },
      rateLimiters: { system: { limit: 0.5 } },
      raft: { electionTimeout: '1s' },
      tls: { cert: 'a.crt', key: 'a.key' },
      insiHome: '/var/lib/insi',
    }
    const inSnakeCase = (value: unknown): unknown =>
      typeof value === 'object' && value !== null && !Array.isArray(value)
        ? Object.fromEntries(Object.entries(value).map(([key, member]) => [snakeCase(key), inSnakeCase(member)]))
        : value
    const camel = parse(singleNodeFile(SECRET_LINE, stringify(values))).config
    const snake = parse(singleNodeFile(SECRET_LINE, stringify(inSnakeCase(values)))).config
    expect(snake).toEqual(camel)
    expect(camel).toMatchObject({
      cache: { standardTtlMs: 300_000, keysMs: 5_400_000 },
      serverMustUseTls: true,
      permittedIps: ['10.0.0.0/8', '::1', '*'],
      sessions: { webSocketReadBufferSize: 8192 },
      entityDefaults: { diskBytes: null },
      rateLimiters: { system: { limit: 0.5, burst: 1 }, values: null },
      raft: { electionTimeoutMs: 1_000 },
      tls: { cert: 'a.crt', key: 'a.key' },
    })
  })

  test('can spell the default TTL with a dash, with an underscore or in camelCase', () => {
    for (const spelling of ['standard-ttl', 'standard_ttl', 'standardTtl', 'standardTTL']) {
      expect(parse(singleNodeFile(SECRET_LINE, `cache: { ${spelling}: 90s }`)).config.cache.standardTtlMs).toBe(90_000)
    }
    expect(parse(singleNodeFile(SECRET_LINE, 'insid_home: elsewhere')).config.insiHome).toBe('elsewhere')
  })

  test('with a single node does not need defaultLeader', () => {
    expect(parse(singleNodeFile(SECRET_LINE)).config.defaultLeader).toBe('node0')
  })

  test('can have empty sections and options', () => {
    const { config } = parse(singleNodeFile(SECRET_LINE, 'tls:', 'logging:', '  level:', 'insiHome:'))
    expect(config.tls).toBeNull()
    expect(config.logging.level).toBeUndefined()
    expect(config.insiHome).toBe('data/insi')
  })

  test('can use anchors', () => {
    const { config } = parse(singleNodeFile(SECRET_LINE, 'trustedProxies: &all [10.0.0.0/8]', 'permittedIPs: *all'))
    expect(config.permittedIps).toEqual(['10.0.0.0/8'])
  })

  test('can use merge keys, and its own values come first', () => {
    const { config } = parse(
      [
        SECRET_LINE,
        'defaultLeader: node0',
        'nodes:',
        '  node0: &first { publicBinding: ":1", privateBinding: ":2", raftBinding: ":3", clientDomain: a.example }',
        '  node1: &second { <<: *first, publicBinding: ":4", privateBinding: ":5", raftBinding: ":6" }',
        '  node2:',
        '    <<: [{ clientDomain: c.example }, *second]',
        '    publicBinding: ":7"',
        '    privateBinding: ":8"',
        '    raftBinding: ":9"',
      ].join('\n'),
    )
    const { node1, node2 } = config.nodes
    expect([node1?.publicBinding.port, node1?.clientDomain]).toEqual([4, 'a.example'])
    expect([node2?.raftBinding.port, node2?.clientDomain]).toEqual([9, 'c.example'])
  })

  test('can have numbers and words in quotes, and lists with commas, like environment variables', () => {
    const { config } = parse(
      singleNodeFile(
        SECRET_LINE,
        'entityDefaults: { eventsPerDay: "1000" }',
        'limits: { requestTimeout: "30000" }',
        'serverMustUseTLS: "true"',
        'permittedIPs: 10.0.0.0/8, ::1',
      ),
    )
    expect(config).toMatchObject({
      entityDefaults: { eventsPerDay: 1000 },
      limits: { requestTimeoutMs: 30_000 },
      serverMustUseTls: true,
      permittedIps: ['10.0.0.0/8', '::1'],
    })
  })

  test('can spell origins differently from browsers', () => {
    const origins = '["https://App.example:443", "http://localhost:3000", "capacitor://localhost"]'
    const { config } = parse(singleNodeFile(SECRET_LINE, `allowedOrigins: ${origins}`))
    expect(config.allowedOrigins).toEqual(['https://app.example', 'http://localhost:3000', 'capacitor://localhost'])
  })

  test('becomes an immutable object', () => {
    const { config } = parse(singleNodeFile(SECRET_LINE))
    expect(() => {
      const limits = config.limits as { valueSizeBytesMax: number }
      limits.valueSizeBytesMax = 0
    }).toThrow(TypeError)
    expect(Object.isFrozen(config.nodes['node0']?.raftBinding)).toBe(true)
  })

  test('with an unknown log level uses info and shows a warning', () => {
    const { config, warnings } = parse(singleNodeFile(SECRET_LINE, 'logging: { level: loud }'))
    expect(config.logging.level).toBe('info')
    expect(warnings).toEqual(['Unknown logging level: loud, defaulting to info'])
    expect(parse(singleNodeFile(SECRET_LINE, 'logging: { level: WARN }')).config.logging.level).toBe('warn')
  })

  test('for several machines causes a warning about unreachable nodes', () => {
    const { warnings } = parse(snakeCaseSample(STRONG_SECRET))
    expect(warnings).toHaveLength(1)
    expect(warnings[0]).toContain('node0, node1: raftBinding uses all interfaces and raftAdvertise is not set')
  })

  test('with a weak secret makes the nodes listen only on this machine, if all of them run there', () => {
    const text = snakeCaseSample('your-secure-secret')
    expect(() => parse(text, { oneMachine: true })).toThrow('is a publicly known placeholder')
    const { config, warnings } = parse(text, { oneMachine: true, confineWeak: true })
    expect(warnings).toEqual([expect.stringContaining('the nodes only accept connections from this machine')])
    const { publicBinding, privateBinding, raftBinding } = config.nodes['node1'] ?? {}
    expect([publicBinding, privateBinding, raftBinding]).toEqual(
      [8082, 8083, 7001].map((port) => ({ host: '127.0.0.1', port })),
    )
    const reachable = text.replace('0.0.0.0:8080', '10.0.0.5:8080')
    expect(() => parse(reachable, { confineWeak: true })).toThrow('other machines can reach nodes.node0.publicBinding')
  })

  test('can use the same ports for nodes on different machines', () => {
    const node = (host: string): string =>
      `{publicBinding: ":8080", privateBinding: ":8081", raftBinding: ":7000", raftAdvertise: "${host}:7000"}`
    const text = `${SECRET_LINE}\ndefaultLeader: a-0\nnodes:\n  a-0: ${node('a-0.svc')}\n  a-1: ${node('a-1.svc')}\n`
    const { config, warnings } = parse(text)
    expect(warnings).toEqual([])
    expect(config.nodes['a-1']?.raftAdvertise).toEqual({ host: 'a-1.svc', port: 7000 })
  })
})

describe('a path', () => {
  // Not the default directory, which a node may have created in the checkout.
  const home = 'insiHome: stored/insi'
  const text = singleNodeFile(SECRET_LINE, home, 'identityMarkerFile: marker', 'tls: { cert: /etc/a.crt, key: a.key }')
  const configAt = (file: string, options: Partial<LoadOptions> = {}) => parse(text, { path: file, ...options }).config

  test('in the file is relative to the working directory, unless it exists only next to the file', async () => {
    expect(configAt('/etc/insi/cluster.yaml')).toMatchObject({
      insiHome: 'stored/insi',
      identityMarkerFile: 'marker',
      tls: { cert: '/etc/a.crt', key: 'a.key' },
    })
    const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-config-'))
    try {
      await mkdir(path.join(directory, 'stored/insi'), { recursive: true })
      expect(configAt(path.join(directory, 'cluster.yaml'))).toMatchObject({
        insiHome: path.join(directory, 'stored/insi'),
        tls: { key: 'a.key' },
      })
    } finally {
      await rm(directory, { recursive: true })
    }
    const own = parse(singleNodeFile(SECRET_LINE, 'insiHome: .'), { path: '/srv/data/cluster.yaml' })
    expect(own.config.insiHome).toBe('/srv/data')
  })

  test('in a variable or a flag is relative to the working directory', () => {
    const environment = { INSI_HOME: 'there', INSI_TLS_KEY: 'own.key' }
    expect(configAt('/etc/insi/cluster.yaml', { environment })).toMatchObject({
      insiHome: 'there',
      tls: { cert: '/etc/a.crt', key: 'own.key' },
    })
    const settings = [{ name: 'insiHome', text: 'here', flag: '--home' }]
    expect(configAt('/etc/insi/cluster.yaml', { environment, settings }).insiHome).toBe('here')
  })
})

describe('the environment and flags', () => {
  test('override the file, and flags override the environment', () => {
    const environment = {
      INSI_INSTANCE_SECRET: STRONG_SECRET,
      INSI_HOME: '/from/environment',
      INSI_LOGGING_LEVEL: 'debug',
      INSI_SERVER_MUST_USE_TLS: 'true',
      INSI_PERMITTED_IPS: '10.0.0.1, 10.0.0.2',
      INSI_CACHE_STANDARD_TTL: '2500',
      INSI_ENTITY_DEFAULTS_MEMORY: '1GiB',
      INSI_RATE_LIMITERS_SYSTEM_LIMIT: '7.5',
      INSI_ROOT_PREFIX: '',
      INSI_API_KEY: 'belongs to another program',
    }
    const settings = [
      { name: 'logging.level', text: 'error', flag: '--log-level' },
      { name: 'raft.election_timeout', text: '2s', flag: '--set raft.election_timeout' },
    ]
    const { config } = parse(singleNodeFile('insiHome: /from/file'), { environment, settings })
    expect(config).toMatchObject({
      instanceSecret: STRONG_SECRET,
      insiHome: '/from/environment',
      logging: { level: 'error' },
      serverMustUseTls: true,
      permittedIps: ['10.0.0.1', '10.0.0.2'],
      cache: { standardTtlMs: 2_500 },
      entityDefaults: { memoryBytes: 1024 ** 3 },
      rateLimiters: { system: { limit: 7.5, burst: 15 } },
      raft: { electionTimeoutMs: 2_000 },
      rootPrefix: 'root',
    })
  })

  test('each option has a different environment variable', () => {
    const variables = [...optionsOf(CLUSTER_OPTIONS), ...optionsOf(NODE_OPTIONS)].map((option) => option.environment)
    expect(variables.every((variable) => /^INSI_[A-Z0-9_]+$/.test(variable))).toBe(true)
    expect(new Set(variables).size).toBe(variables.length)
  })

  test('no two options have a spelling in common', () => {
    for (const section of [CLUSTER_OPTIONS, NODE_OPTIONS]) {
      const count = [...section.members.keys()].reduce((sum, key) => sum + spellingsOf(key).length, 0)
      expect(section.spellings.size).toBe(count)
    }
  })
})

describe('files', () => {
  let directory: string
  beforeEach(async () => {
    directory = await mkdtemp(path.join(os.tmpdir(), 'insi-config-'))
  })
  afterEach(() => rm(directory, { recursive: true, force: true }))

  test('a secret can be read from a file named by an environment variable', async () => {
    const file = path.join(directory, 'cluster.yaml')
    const secretFile = path.join(directory, 'secret')
    await writeFile(file, singleNodeFile())
    await writeFile(secretFile, `${STRONG_SECRET}\n`)
    const environment = { INSI_INSTANCE_SECRET_FILE: secretFile }
    expect((await loadConfig({ path: file, environment })).config.instanceSecret).toBe(STRONG_SECRET)

    const both = loadConfig({ path: file, environment: { ...environment, INSI_INSTANCE_SECRET: STRONG_SECRET } })
    await expect(both).rejects.toThrow(/INSI_INSTANCE_SECRET_FILE: INSI_INSTANCE_SECRET is also set/)
    const missing = loadConfig({ path: file, environment: { INSI_INSTANCE_SECRET_FILE: path.join(directory, 'no') } })
    await expect(missing).rejects.toThrow(/cannot be read \(ENOENT\)/)
  })

  test('~ is the home directory, unless there is already data in a directory with this name', async () => {
    const file = path.join(directory, 'cluster.yaml')
    await writeFile(
      file,
      singleNodeFile(SECRET_LINE, 'insiHome: ~/insi-of-this-test', 'tls: { cert: ~/a.crt, key: ~a.key }'),
    )
    const { insiHome, tls } = (await loadConfig({ path: file })).config
    expect(insiHome).toBe(path.join(os.homedir(), 'insi-of-this-test'))
    expect(tls).toEqual({ cert: path.join(os.homedir(), 'a.crt'), key: '~a.key' })
    const environment = { INSI_HOME: '~/other', INSI_TLS_CERT: '~/b.crt' }
    expect((await loadConfig({ path: file, environment })).config.insiHome).toBe(path.join(os.homedir(), 'other'))
    expect((await readClusterFile(file, environment)).certificatePaths).toEqual([path.join(os.homedir(), 'b.crt')])
    await mkdir(path.join(directory, '~/insi-of-this-test'), { recursive: true })
    expect((await loadConfig({ path: file })).config.insiHome).toBe(path.join(directory, '~/insi-of-this-test'))
  })

  test('a burst without a limit is reported, because it limits nothing', () => {
    const limiters = '{ values: { burst: 5 }, system: { burst: 5 }, cache: { limit: 1, burst: 5 } }'
    const { warnings } = parse(singleNodeFile(SECRET_LINE, `rateLimiters: ${limiters}`))
    expect(warnings).toEqual([expect.stringContaining('rateLimiters.values.burst has no effect without')])
  })

  test('the home directory of another user is rejected, and no directory with its name is created', async () => {
    const file = path.join(directory, 'cluster.yaml')
    await writeFile(file, singleNodeFile(SECRET_LINE, 'insiHome: ~nobody/insi'))
    await expect(loadConfig({ path: file })).rejects.toThrow(
      /cluster.yaml:\d+:\d+: insiHome: ~nobody\/insi: ~nobody is not supported. Write the whole path/,
    )
    await mkdir(path.join(directory, '~nobody/insi'), { recursive: true })
    expect((await loadConfig({ path: file })).config.insiHome).toBe(path.join(directory, '~nobody/insi'))
  })

  test('a missing file or a directory is rejected with a readable error', async () => {
    await expect(loadConfig({ path: path.join(directory, 'no.yaml') })).rejects.toThrow(
      /config file is unreadable: it does not exist\n {2}Create one with: insid --new-cfg /,
    )
    await expect(loadConfig({ path: directory })).rejects.toThrow(/config file is unreadable: it is a directory/)
    await expect(loadConfig({ path: directory })).rejects.toBeInstanceOf(ConfigError)
  })
})

test.each([
  ['/var/lib/insi', [expect.stringMatching(/in \/data, not in \/var\/lib\/insi/)]],
  ['/data/', []],
  ['data/insi', []],
])("the image's INSI_HOME does not replace the directory of a volume in silence: %s", (home, expected) => {
  const { warnings } = parse(singleNodeFile(SECRET_LINE, `insiHome: ${home}`), { environment: { INSI_HOME: '/data' } })
  expect(warnings).toEqual(expected)
})

// All errors in a file are reported with line and column, and without secrets.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import {
  SECRET_LINE,
  STRONG_SECRET,
  errorOf,
  faultsOf,
  parse,
  singleNodeFile,
  snakeCaseSample,
} from './cluster-file.ts'

const NODES = [
  'nodes:',
  '  a: { publicBinding: "127.0.0.1:1", privateBinding: "127.0.0.1:2", raftBinding: "127.0.0.1:3" }',
  '  b: { publicBinding: "127.0.0.1:4", privateBinding: "127.0.0.1:5", raftBinding: "127.0.0.1:6" }',
]
const file = (...lines: string[]): string => [...lines, ''].join('\n')

const SINGLE_FAULTS: readonly (readonly [name: string, text: string, faults: readonly string[]])[] = [
  [
    'an unknown key',
    singleNodeFile(SECRET_LINE, 'rootPrefx: x'),
    ['2:1 unknown key "rootPrefx": did you mean "rootPrefix"?'],
  ],
  [
    'an unknown key in a section, in its own spelling',
    singleNodeFile(SECRET_LINE, 'sessions:', '  max_conections: 5'),
    ['3:3 unknown key "max_conections" in sessions: did you mean "max_connections"?'],
  ],
  ['an unknown key unlike any valid one', singleNodeFile(SECRET_LINE, 'zookeeper: 1'), ['2:1 unknown key "zookeeper"']],
  [
    'an unknown key of a node',
    file(
      SECRET_LINE,
      'nodes:',
      '  a:',
      '    publicBinding: :1',
      '    privateBinding: :2',
      '    raftBinding: :3',
      '    ops: :4',
    ),
    ['7:5 unknown key "ops" in nodes.a'],
  ],
  [
    'a key in both spellings',
    singleNodeFile(SECRET_LINE, 'rootPrefix: a', 'root_prefix: b'),
    ['3:1 "root_prefix" is the same option as "rootPrefix" above. Remove one of them'],
  ],
  ['a missing secret', singleNodeFile(), ['- instanceSecret is missing in config']],
  ['missing nodes', file(SECRET_LINE), ['- no nodes defined in config']],
  ['a missing defaultLeader', file(SECRET_LINE, ...NODES), ['- defaultLeader is not set in config']],
  [
    'a defaultLeader that is not a node',
    file(SECRET_LINE, 'defaultLeader: c', ...NODES),
    ['2:16 defaultLeader "c" is not one of the nodes: a, b (did you mean "a"?)'],
  ],
  [
    'missing bindings',
    file(SECRET_LINE, 'nodes:', '  a: { publicBinding: ":1" }'),
    [
      '3:3 nodes.a is missing privateBinding and raftBinding: raftBinding, privateBinding and publicBinding are required for each node',
    ],
  ],
  [
    'half-set TLS',
    singleNodeFile(SECRET_LINE, 'tls:', '  key: server.key'),
    ['3:8 TLS configuration incomplete: both cert and key must be provided if one is specified'],
  ],
  [
    'an IPv6 address without quotes',
    singleNodeFile(SECRET_LINE).replace('127.0.0.1:8080', '[::1]:8080'),
    ['4:25 config file is unmarshallable: addresses with brackets must be in quotes, such as "[::1]:8080"'],
  ],
  [
    'an IPv6 address without quotes in braces',
    file(SECRET_LINE, 'nodes:', '  a: { publicBinding: [::]:1, privateBinding: ":2", raftBinding: ":3" }'),
    ['3:27 config file is unmarshallable: addresses with brackets must be in quotes, such as "[::1]:8080"'],
  ],
  [
    'a merge key without a map',
    singleNodeFile(SECRET_LINE, 'logging: { <<: info }'),
    ['2:16 config file is unmarshallable: << must refer to a map'],
  ],
  [
    'an invalid duration',
    singleNodeFile(SECRET_LINE, 'cache: { keys: 1 hour }'),
    [
      '2:16 cache.keys must be a duration such as 500ms, 30s or 1h30m, or a whole number of milliseconds, at least 1 ms, not "1 hour"',
    ],
  ],
  [
    'a duration that is too long to calculate an expiration',
    singleNodeFile(SECRET_LINE, 'cache: { standard-ttl: 78100000h }'),
    [
      '2:24 cache.standard-ttl must be a duration such as 500ms, 30s or 1h30m, or a whole number of milliseconds, not "78100000h"',
    ],
  ],
  [
    'a duration of zero',
    singleNodeFile(SECRET_LINE, 'cache: { keys: 0 }'),
    [
      '2:16 cache.keys is missing in config: it must be a duration such as 500ms, 30s or 1h30m, or a whole number of milliseconds, at least 1 ms, not 0',
    ],
  ],
  [
    'a limit of zero',
    singleNodeFile(SECRET_LINE, 'rateLimiters: { values: { limit: 0 } }'),
    [
      '2:34 rateLimiters.values.limit is missing in config: it must be a number of requests per second above 0, or unlimited, not 0',
    ],
  ],
  [
    'text where a number belongs',
    singleNodeFile(SECRET_LINE, 'sessions: { maxConnections: many }'),
    ['2:29 sessions.maxConnections must be a whole number from 1 to 1000000, not "many"'],
  ],
  [
    'a root prefix that cannot be a directory',
    singleNodeFile(SECRET_LINE, 'rootPrefix: a/b'),
    ['2:13 rootPrefix must be a valid name for a directory, because each node has a directory for the files of root'],
  ],
  [
    'a number where text belongs',
    singleNodeFile(SECRET_LINE, 'rootPrefix: 7'),
    ['2:13 rootPrefix must be text (put numbers in quotes), not 7'],
  ],
  [
    'a value where a section belongs',
    singleNodeFile(SECRET_LINE, 'logging: debug'),
    ['2:10 logging must contain options: level, format'],
  ],
  [
    'a section where a value belongs',
    singleNodeFile(SECRET_LINE, 'insiHome: { path: x }'),
    ['2:11 insiHome must be text (put numbers in quotes), not a group of options'],
  ],
  [
    'an invalid network',
    singleNodeFile(SECRET_LINE, 'trustedProxies: [10.0.0.0/33]'),
    ['2:17 trustedProxies: "10.0.0.0/33" is not an IP address or a network such as 10.0.0.0/8'],
  ],
  [
    'an election timeout that is too short for the heartbeat',
    singleNodeFile(SECRET_LINE, 'raft: { heartbeat: 200ms }'),
    ['2:20 raft.heartbeat (200) must not be greater than half of raft.electionTimeout (300)'],
  ],
  [
    'a snapshot chunk that is too large for a message between nodes',
    singleNodeFile(SECRET_LINE, 'raft: { snapshotChunkSize: 8MiB }'),
    [
      '2:28 raft.snapshotChunkSize must be a size such as 512KiB, 64MiB or 1GiB, or a whole number of bytes, at least 1024 bytes, at most 4194304 bytes, not "8MiB"',
    ],
  ],
  [
    'a root prefix that a tenant could have',
    singleNodeFile(SECRET_LINE, 'rootPrefix: 11111111-1111-4111-8111-111111111111'),
    ['2:13 rootPrefix cannot be internal, blob, _ or a UUID, because these names are used for tenant scopes'],
  ],
  [
    'a node ID that is not a valid file name',
    file(SECRET_LINE, 'nodes:', '  ../a: {}'),
    [
      '3:3 "../a" is not a valid node ID. Use up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit',
      '- no nodes defined in config',
    ],
  ],
]

describe('a file is rejected because of', () => {
  test.each(SINGLE_FAULTS)('%s', (_name, text, faults) => {
    expect(faultsOf(text)).toEqual(faults)
  })

  test.each([
    'localhost',
    '8080',
    '"127.0.0.1:65536"',
    '"127.0.0.1:"',
    '"::1:80"',
    '"[::g]:80"',
    '"http://a:80"',
    '"a b:80"',
    '"a:80/x"',
  ])('the binding %s', (binding) => {
    const text = file(
      SECRET_LINE,
      'nodes:',
      `  a: { publicBinding: ${binding}, privateBinding: ":2", raftBinding: ":3" }`,
    )
    expect(faultsOf(text)).toEqual([
      expect.stringMatching(/^3:23 nodes\.a\.publicBinding must be host:port, such as 127\.0\.0\.1:8080/),
    ])
  })

  test('two listeners with the same address', () => {
    const node = 'publicBinding: "127.0.0.1:80", privateBinding: "localhost:80", raftBinding: "[::1]:80"'
    expect(faultsOf(file(SECRET_LINE, 'nodes:', `  a: { ${node}, opsBinding: "127.0.0.1:81" }`))).toEqual([
      '3:55 nodes.a.privateBinding localhost:80 is already used by nodes.a.publicBinding 127.0.0.1:80',
    ])
  })

  test('a listener on all interfaces and another one on the same port, on different nodes', () => {
    const lines = NODES.map((line) => line.replace('127.0.0.1:6', '0.0.0.0:1'))
    expect(faultsOf(file(SECRET_LINE, 'defaultLeader: a', ...lines))).toEqual([
      '5:82 nodes.b.raftBinding 0.0.0.0:1 is already used by nodes.a.publicBinding 127.0.0.1:1',
    ])
  })

  test('nodes with the same ports on different machines, if they are run on a single machine', () => {
    const node = (host: string): string =>
      `{publicBinding: ":8080", privateBinding: ":8081", raftBinding: ":7000", raftAdvertise: "${host}:7000"}`
    const text = file(SECRET_LINE, 'defaultLeader: a', 'nodes:', `  a: ${node('a')}`, `  b: ${node('b')}`)
    expect(faultsOf(text, { oneMachine: true })).toHaveLength(3)
  })

  test('a duplicate nodeSecret, without showing it', () => {
    const lines = NODES.map((line) => line.replace(' }', `, nodeSecret: ${STRONG_SECRET} }`))
    const error = errorOf(file(SECRET_LINE, 'defaultLeader: a', ...lines))
    expect(error.message).toContain('duplicate node secret in config - each node must contain a unique nodeSecret')
    expect(error.message).not.toContain(STRONG_SECRET)
  })

  test('all of its errors at once, from top to bottom', () => {
    const text = file('logging: 5', 'tls: { cert: x }', 'nodes:', '  a: { publicBinding: "x", typo: 1 }', 'extra: 1')
    expect(errorOf(text).message.split('\n')).toEqual([
      'failed to load configuration from cluster.yaml: 7 errors',
      '  cluster.yaml: instanceSecret is missing in config',
      '  cluster.yaml:1:10: logging must contain options: level, format',
      expect.stringContaining('  cluster.yaml:2:14: TLS configuration incomplete'),
      '      Add tls.key, or remove tls.cert.',
      expect.stringContaining('  cluster.yaml:4:3: nodes.a is missing privateBinding and raftBinding'),
      expect.stringContaining('  cluster.yaml:4:23: nodes.a.publicBinding must be host:port'),
      '  cluster.yaml:4:28: unknown key "typo" in nodes.a',
      '  cluster.yaml:5:1: unknown key "extra"',
    ])
  })

  test('environment variables and flags, by name', () => {
    const environment = { INSI_RAFT_HEARTBEAT: 'soon', INSI_CLIENT_SKIP_VERIFY: 'yes' }
    const settings = [
      { name: 'raft.hartbeat', text: '1s', flag: '--set raft.hartbeat' },
      { name: 'instance_secret', text: STRONG_SECRET, flag: '--set instance_secret' },
    ]
    expect(faultsOf(singleNodeFile(SECRET_LINE), { environment, settings }).sort()).toEqual([
      '--set instance_secret instanceSecret cannot be set with a flag, because every user of this machine can see the flags of a process',
      '--set raft.hartbeat unknown option "raft.hartbeat": did you mean "raft.heartbeat"?',
      'INSI_CLIENT_SKIP_VERIFY clientSkipVerify must be true or false, not "yes"',
      expect.stringMatching(/^INSI_RAFT_HEARTBEAT raft\.heartbeat must be a duration .*, not "soon"$/),
    ])
  })
})

describe('characters that are invisible or look like others', () => {
  test.each([
    [`instanceSecret:\u00A0${STRONG_SECRET}`, '1:16 there is an invisible or unusual character (U+00A0)'],
    [`${SECRET_LINE}\nlogging:\n\u2003\u2003level: info`, '3:1 there is an invisible or unusual character (U+2003)'],
    [`instance\u200BSecret: ${STRONG_SECRET}`, '1:9 there is an invisible or unusual character (U+200B)'],
    [`${SECRET_LINE}\n\uFEFFinsiHome: data`, '2:1 there is an invisible or unusual character (U+FEFF)'],
    [`instanceSecret\uFF1A ${STRONG_SECRET}`, '1:15 there is an invisible or unusual character (U+FF1A)'],
    [`instan\u0441eSecret: ${STRONG_SECRET}`, '1:7 there is an invisible or unusual character (U+0441)'],
    [`${SECRET_LINE}\ncache:\n  standard\u2013ttl: 1h`, '3:11 there is an invisible or unusual character (U+2013)'],
    [
      `${SECRET_LINE}\ncache:\n  standard-ttl: \u201C1h\u201D`,
      '3:17 there is an invisible or unusual character (U+201C)',
    ],
  ])('are named in %j', (lines, fault) => {
    expect(faultsOf(singleNodeFile(lines))).toContainEqual(expect.stringContaining(fault))
    expect(errorOf(singleNodeFile(lines)).message).not.toContain(STRONG_SECRET)
  })

  test('only cause a warning in a valid file, and none if they are visible or in a comment', () => {
    const warningsOf = (line: string) => parse(singleNodeFile(SECRET_LINE, line)).warnings

    expect(warningsOf('insiHome: data\u00A0')).toEqual([
      expect.stringContaining('cluster.yaml:2:15: there is an invisible or unusual character (U+00A0)'),
    ])
    expect(warningsOf('insiHome: M\uFFFDller')).toEqual([expect.stringContaining('(U+FFFD)')])
    expect(warningsOf('insiHome: a\u2013b # \u00A0')).toEqual([])
  })

  test('bytes of a secret that are not UTF-8 are not blamed for a mistake in another line', () => {
    const file = singleNodeFile(`${SECRET_LINE}\uFFFD`, 'consol: none')

    expect(() => parse(file)).toThrow('consol')
    expect(() => parse(file)).not.toThrow('U+FFFD')
  })
})

describe('text that is not valid YAML', () => {
  const file = singleNodeFile(SECRET_LINE)
  test.each([
    [`\`\`\`yaml\n${file}\`\`\`\n`, '1:1 this line is a Markdown code fence'],
    [`${file}\`\`\``, '7:1 this line is a Markdown code fence'],
    [`  ~~~\r\n${file}`, '1:3 this line is a Markdown code fence'],
    [file.replaceAll('\n', '\r'), '1:60 this line ends with a carriage return'],
    [`# Insi\n${file}`.replaceAll('\n', '\r'), '1:7 this line ends with a carriage return'],
  ])('the cause is named for %j', (text, fault) => {
    expect(faultsOf(text)).toContainEqual(expect.stringContaining(fault))
    expect(errorOf(text).message).not.toContain(STRONG_SECRET)
  })

  test('CRLF is not blamed', () => {
    expect(errorOf('a: 1\r\na: 2\r\n').message).not.toContain('carriage return')
  })

  test.each([
    ['a: b: c', '1:4'],
    ['a: 1\na: 2', '2:1'],
    ['a: @x', '1:4'],
    ['a: [1, 2', '1:9'],
    ['\ta: 1', '1:1'],
    ['a: 1\n---\nb: 2', '2:1'],
    ['a: !x y', '1:4'],
    ['a: *x', '1:4'],
  ])('%j is rejected with its location', (text, location) => {
    const faults = faultsOf(text).filter((fault) => fault.includes('config file is unmarshallable: '))
    expect(faults[0]?.startsWith(`${location} `)).toBe(true)
  })

  test.each([
    `"${STRONG_SECRET}`,
    `@${STRONG_SECRET}`,
    `*${STRONG_SECRET}`,
    `!${STRONG_SECRET} x`,
    `a: ${STRONG_SECRET}`,
  ])('a broken secret %# is not shown', (value) => {
    expect(errorOf(singleNodeFile(`instanceSecret: ${value}`)).message).not.toContain(STRONG_SECRET)
  })

  test('an anchor that contains itself does not cause an endless loop', () => {
    expect(faultsOf(singleNodeFile(SECRET_LINE, 'tls: &x { cert: *x }')).length).toBeGreaterThan(0)
  })

  test.each(['- a', 'text', '7'])('%j is not a map', (text) => {
    expect(faultsOf(text)).toContain('1:1 the file must be a map of options')
  })
})

describe('a weak secret', () => {
  const WEAK = [
    'your-secure-secret',
    'please_change_this_secret_in_production_!!!',
    'CHANGE-ME-1234567890',
    'sh0rt',
    'ababababababababababab',
  ]

  test.each(WEAK)('%s is accepted if only this machine can reach the server', (secret) => {
    expect(parse(singleNodeFile(`instanceSecret: "${secret}"`)).config.instanceSecret).toBe(secret)
  })

  test.each(WEAK)('%s is rejected if others can reach it, with the command to generate a strong one', (secret) => {
    const error = errorOf(snakeCaseSample(secret))
    expect(error.faults).toHaveLength(1)
    expect(error.message).toContain('cluster.yaml:2:18: instanceSecret ')
    expect(error.message).toContain('other machines can reach nodes.node0.publicBinding 0.0.0.0:8080')
    expect(error.message).toContain('    openssl rand -base64 32\n')
    expect(error.message).not.toContain(secret)
  })

  test('is also rejected as the previous secret and in the environment', () => {
    const environment = { INSI_PREVIOUS_INSTANCE_SECRET: 'please_change_this' }
    expect(faultsOf(snakeCaseSample(STRONG_SECRET), { environment })).toEqual([
      expect.stringMatching(/^INSI_PREVIOUS_INSTANCE_SECRET previousInstanceSecret is a publicly known placeholder/),
    ])
    const previous = singleNodeFile(SECRET_LINE, 'previousInstanceSecret: please_change_this_secret').replaceAll(
      '127.0.0.1',
      '0.0.0.0',
    )
    expect(errorOf(previous).message).toContain('Then remove previousInstanceSecret.')
    expect(faultsOf(singleNodeFile(SECRET_LINE, `previousInstanceSecret: ${STRONG_SECRET}`))).toEqual([
      '2:25 previousInstanceSecret must differ from instanceSecret',
    ])
  })
})

test('an origin with a wildcard, which never matches, causes a warning', () => {
  const { warnings } = parse(
    singleNodeFile(SECRET_LINE, 'allowedOrigins: ["https://*.example.org", "https://a.example"]'),
  )
  expect(warnings).toEqual(['allowedOrigins: https://*.example.org never matches. List each origin without wildcards'])
})

test('a weak secret behind a proxy causes a warning', () => {
  const { warnings } = parse(singleNodeFile('instanceSecret: changeme', 'trustedProxies: [127.0.0.1]'))
  expect(warnings).toEqual([expect.stringContaining('other machines can reach the nodes through a proxy')])
  expect(parse(singleNodeFile('instanceSecret: generated', 'trustedProxies: [127.0.0.1]')).warnings).toEqual([])
})

describe('a template instead of a secret', () => {
  const TEMPLATE = '${INSI_INSTANCE_SECRET}'
  let home: string
  beforeEach(async () => {
    home = await mkdtemp(path.join(os.tmpdir(), 'insi-template-'))
  })
  afterEach(() => rm(home, { recursive: true }))
  const file = (): string => `${snakeCaseSample(TEMPLATE)}insiHome: ${home}\n`

  test('is rejected for a new cluster that other machines can reach', () => {
    for (const confineWeak of [false, true]) {
      expect(faultsOf(file(), { confineWeak })).toEqual([
        expect.stringMatching(/^2:18 instanceSecret is .*, not a random secret/),
      ])
    }
  })

  test.each(['node1/identity.json', 'node0.cluster-id'])('only causes a warning if there is %s', async (name) => {
    await mkdir(path.join(home, 'node1'))
    await writeFile(path.join(home, name), 'x')
    for (const confineWeak of [false, true]) {
      const { config, warnings } = parse(file(), { confineWeak })
      expect(config.nodes['node0']?.publicBinding.host).toBe('0.0.0.0')
      expect(warnings).toContainEqual(expect.stringMatching(/^instanceSecret is .*, not a random secret/))
    }
  })

  test('a secret that an earlier release accepted only causes a warning if there is data', async () => {
    const text = file().replace(TEMPLATE, 'my-company-secret-1')
    expect(faultsOf(text)).toEqual([expect.stringContaining('instanceSecret is too easy to guess')])
    await writeFile(path.join(home, 'node0.cluster-id'), 'x')
    expect(parse(text).warnings).toContainEqual(expect.stringContaining('too easy to guess'))
    expect(faultsOf(text.replace('my-company-secret-1', 'aaaaaaaaaaaaaaaaaaaaaaaa'))).toHaveLength(1)
  })

  test.each(['put-your-64-character-key-right-here', 'never commit real keys into git'])(
    'the phrase %s is rejected for a new cluster, but an existing one keeps it and stays reachable',
    async (phrase) => {
      const text = file().replace(TEMPLATE, phrase)
      expect(faultsOf(text)).toEqual([expect.stringContaining('not a random secret')])
      await writeFile(path.join(home, 'node0.cluster-id'), 'x')
      const { config, warnings } = parse(text, { confineWeak: true })
      expect(config.nodes['node0']?.publicBinding.host).toBe('0.0.0.0')
      expect(warnings).toContainEqual(expect.stringContaining('not a random secret'))
    },
  )

  test('only causes a warning on a node that does not create the cluster, so that it can replace a lost one', () => {
    expect(faultsOf(file(), { nodeId: 'node0' })).toHaveLength(1)
    expect(parse(file(), { nodeId: 'node1' }).warnings).toContainEqual(expect.stringContaining('not a random secret'))
  })

  test('only causes a warning if it is the previous secret, which existing data depends on', () => {
    const text = singleNodeFile(SECRET_LINE, `previousInstanceSecret: '${TEMPLATE}'`).replaceAll('127.0.0.1', '0.0.0.0')
    expect(parse(text).warnings).toContainEqual(expect.stringContaining('previousInstanceSecret is'))
  })

  test('only causes a warning on an empty node of an existing cluster', async () => {
    const marker = path.join(home, 'marker')
    await writeFile(marker, '')
    const text = `${file()}identityMarkerFile: ${marker}\n`
    expect(faultsOf(text)).toHaveLength(1)
    await writeFile(marker, 'the cluster')
    expect(parse(text).warnings).toContainEqual(expect.stringContaining('not a random secret'))
  })
})

test('a value that is shortened does not show the beginning of a password', () => {
  const address = `redis://:${'hunter2'.repeat(20)}@db`
  const text = singleNodeFile(SECRET_LINE, `console: ${address}`, `trustedProxies: ["${address}"]`)
  expect(errorOf(text).message).not.toContain('hunter2')
  expect(parse(singleNodeFile(SECRET_LINE, `logging: { level: "${address}" }`)).warnings.join()).not.toContain(
    'hunter2',
  )
})

// Output of insid that can be tested without a process: Go-style flags, the banner and startup errors.
import { Readable } from 'node:stream'
import { InsiError } from '../../../../src/base/errors.ts'
import { bannerOf } from '../../../../src/bin/insid/banner.ts'
import type { ListeningNode } from '../../../../src/bin/insid/banner.ts'
import { buildProgram, normalizeFlags } from '../../../../src/bin/insid/main.ts'
import { relayLines } from '../../../../src/bin/insid/run-every-node.ts'
import { describeStartError } from '../../../../src/bin/insid/start-error.ts'
import { parseConfig } from '../../../../src/config/load.ts'
import { ERRORS } from '../../../../src/contract/errors.ts'
import { singleNodeFile } from '../../config/cluster-file.ts'

const FLAGS = new Map([
  ['config', { takesValue: true }],
  ['host', { takesValue: false }],
])

test.each([
  [
    ['-config', 'x'],
    ['--config', 'x'],
  ],
  [['-config=x=y'], ['--config=x=y']],
  [
    ['--config', '-host'],
    ['--config', '-host'],
  ],
  [['-host=true'], ['--host']],
  [['--host=false'], []],
  [['-host=maybe'], ['-host=maybe']],
  [
    ['-h', '-x', 'word'],
    ['-h', '-x', 'word'],
  ],
  [
    ['--', '-host'],
    ['--', '-host'],
  ],
  [['-config'], ['--config']],
])('%j is parsed as %j', (words, normal) => {
  expect(normalizeFlags(words, FLAGS)).toEqual(normal)
})

test('the help says where Redis clients connect, and how to run on Kubernetes', () => {
  let help = ''
  buildProgram(() => {})
    .configureOutput({ writeOut: (text) => void (help += text) })
    .outputHelp()
  expect(help).toMatch(/redisBinding.*docs\/REDIS\.md/)
  expect(help).toMatch(/Helm chart.*docs\/KUBERNETES\.md/)
})

const NODE = {
  nodeId: 'node0',
  publicUrl: 'http://0.0.0.0:8080',
  privateUrl: 'http://127.0.0.1:8081',
  opsUrl: null,
  raftAddress: '127.0.0.1:7000',
  redisAddress: null,
}

test('the banner shows addresses that this machine can use', () => {
  const context = {
    home: '/var/lib/insi',
    insicCommand: 'insic --config my.yaml',
    skipVerify: true,
    hasConsole: true,
    hasChosenKey: false,
  }
  const banner = bannerOf([NODE], context)
  expect(banner).toMatch(/^insid \S+ is listening\n {2}node0 /)
  expect(banner).toContain('data in /var/lib/insi')
  expect(banner).toContain('node0  public http://0.0.0.0:8080')
  expect(banner).toContain('insic --config my.yaml set user Alice')
  expect(banner).toContain('Or open the console: http://127.0.0.1:8081/')
  expect(bannerOf([NODE], { ...context, hasConsole: false })).not.toContain('console')
  expect(bannerOf([NODE], { ...context, hasChosenKey: true })).not.toContain('tenant ensure')
  expect(banner).toMatch(/curl -k .*http:\/\/127\.0\.0\.1:8080\/db\/api\/v1\/get/)
})

test('the banner shows how to use redis-cli if it works without further options', () => {
  const context = { home: 'data', insicCommand: 'insic', skipVerify: false, hasConsole: false, hasChosenKey: false }
  const bannerWith = (changes: Partial<ListeningNode>) => bannerOf([{ ...NODE, ...changes }], context)
  expect(bannerWith({ redisAddress: '127.0.0.1:6379' })).toContain('  REDISCLI_AUTH=$INSI_API_KEY redis-cli get user\n')
  expect(bannerWith({ redisAddress: '127.0.0.1:6380' })).toContain('redis-cli -p 6380 get user')
  expect(bannerWith({ redisAddress: '0.0.0.0:6379' })).toContain('redis 0.0.0.0:6379')
  expect(bannerWith({ redisAddress: null })).toContain('raft 127.0.0.1:7000  no Redis port (see redisBinding)\n')
  for (const changes of [
    { redisAddress: '0.0.0.0:6379' },
    { redisAddress: '127.0.0.1:6379', publicUrl: 'https://127.0.0.1:8080' },
  ]) {
    expect(bannerWith(changes)).not.toContain('redis-cli')
  }
})

test('the output of a node that has ended is relayed in whole lines, even to a reader that is behind', async () => {
  const lines: string[] = []
  const reader = { isBehind: true, write: (line: string) => void lines.push(line) }
  await relayLines(Readable.from(['one\nt', 'wo']), reader, 'node1 | ', () => false)
  expect(lines).toEqual(['node1 | one\n', 'node1 | two\n'])
})

describe('a startup error', () => {
  const { config } = parseConfig(singleNodeFile('instanceSecret: change-me'), { path: 'cluster.yaml' })
  const node = config.nodes['node0']
  if (node === undefined) throw new Error('the file has node0')
  const describeError = (error: unknown): string =>
    describeStartError(error, { nodeId: 'node0', node, configPath: 'cluster.yaml', dataDirectory: 'data/node0' })
  const system = (fields: Record<string, unknown>): Error => Object.assign(new Error('failed'), fields)

  test.each([
    [
      { syscall: 'listen', code: 'EADDRINUSE', address: '127.0.0.1', port: 7000 },
      /cannot listen on 127\.0\.0\.1:7000: another program uses this port\. Stop it, or change nodes\.node0\.raftBinding/,
    ],
    [{ syscall: 'listen', code: 'EACCES', address: '127.0.0.1', port: 80 }, /needs privileges/],
    [{ syscall: 'listen', code: 'EADDRNOTAVAIL', address: '10.9.8.7', port: 8080 }, /does not have that address/],
    [{ syscall: 'open', code: 'EACCES', path: 'data/node0/log' }, /no permission to access data\/node0\/log/],
    [{ syscall: 'mkdir', code: 'EROFS', path: 'data' }, /read-only/],
    [{ syscall: 'mkdir', code: 'ENOENT', path: 'mnt/data' }, /does not exist and cannot be created/],
    [{ syscall: 'write', code: 'ENOSPC' }, /no space left for data\/node0/],
  ])('of the system is explained, wherever it is in the chain of causes: %j', (fields, sentence) => {
    expect(describeError(system(fields))).toMatch(sentence)
    const wrapped = new InsiError('STORAGE_FAILED', 'outer', { cause: new AggregateError([system(fields)]) })
    expect(describeError(wrapped)).toMatch(sentence)
  })

  test('from the catalog keeps its message, code and hint, and any other error keeps its message', () => {
    const text = describeError(new InsiError('LOG_CORRUPT', 'record 7 of the log is damaged'))
    expect(text).toMatch(/^node0 cannot start: record 7 of the log is damaged \[LOG_CORRUPT\]\. \S/)
    expect(describeError(new InsiError('STATE_CORRUPT', 'The database is damaged.'))).toMatch(
      /The database is damaged \[STATE_CORRUPT\]\. .*insid repair/,
    )
    for (const code of Object.keys(ERRORS)) expect(describeError(new InsiError(code, ''))).not.toContain('request id')
    expect(describeError(new Error('odd'))).toBe('node0 cannot start: odd')
    expect(describeError('odd')).toBe('node0 cannot start: odd')
  })
})

// The health check finds a node without the schema. It must find the same listener as the whole configuration, or none.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { build } from 'esbuild'
import { targetOf } from '../../../../src/bin/insid/healthcheck.ts'
import { quickTarget } from '../../../../src/bin/insid/quick-healthcheck.ts'
import { parseConfig } from '../../../../src/config/load.ts'

const directory = mkdtempSync(path.join(tmpdir(), 'insi-healthcheck-'))
const file = path.join(directory, 'cluster.yaml')
afterAll(() => rmSync(directory, { recursive: true }))

const node = (id: number, more = '') =>
  `  node${id}: { publicBinding: "127.0.0.1:1${id}", private_binding: "127.0.0.1:2${id}", raftBinding: "127.0.0.1:3${id}"${more} }\n`
const ONE = `instanceSecret: change-me\nnodes:\n${node(0)}`
const TWO = `defaultLeader: node0\n${ONE}${node(1, ', ops_binding: "[::1]:41"')}`

test.each([
  ['the only node', ONE, 'node0', [], {}],
  ['a chosen node', TWO, 'node0', ['--as', 'node0', '--ready'], {}],
  ['an opsBinding, which has no TLS', `${TWO}serverMustUseTLS: true`, 'node1', ['--as=node1'], {}],
  ['a generated certificate', `${ONE}server_must_use_tls: true`, 'node0', [], {}],
  ['a certificate', `${ONE}tls: { cert: a, key: b }`, 'node0', [], {}],
  ['a certificate in variables', ONE, 'node0', [], { INSI_TLS_CERT: 'a', INSI_TLS_KEY: 'b' }],
  ['a variable that turns TLS off', `${ONE}serverMustUseTLS: true`, 'node0', [], { INSI_SERVER_MUST_USE_TLS: 'false' }],
])('it finds %s', (_, text, nodeId, args: string[], environment) => {
  writeFileSync(file, text)
  const { config } = parseConfig(text, { path: file, environment, nodeId })
  expect(quickTarget(['--config', file, ...args], environment)).toEqual(
    targetOf(config, nodeId, args.includes('--ready')),
  )
})

test.each([
  ['several nodes', TWO, [], {}],
  ['an unknown node', ONE, ['--as', 'node1'], {}],
  ['other flags', ONE, ['--set', 'serverMustUseTLS=true'], {}],
  ['invalid YAML', `${ONE}[`, [], {}],
  ['INSI_OPS_BINDING', ONE, [], { INSI_OPS_BINDING: ':9' }],
  ['INSI_PRIVATE_BINDING', ONE, [], { INSI_PRIVATE_BINDING: ':9' }],
])('it leaves %s to the whole program', (_, text, args: string[], environment) => {
  writeFileSync(file, text)
  expect(quickTarget(['--config', file, ...args], environment)).toBeNull()
})

test('it needs no library but the YAML parser', async () => {
  const entryPoints = [path.join(import.meta.dirname, '../../../../src/bin/insid/quick-healthcheck.ts')]
  const options = { bundle: true, write: false, metafile: true, packages: 'external', platform: 'node' } as const
  const { metafile } = await build({ ...options, entryPoints })
  const imports = Object.values(metafile.outputs).flatMap((output) => output.imports.map((one) => one.path))
  expect(imports.filter((name) => !name.startsWith('node:'))).toEqual(['yaml'])
})

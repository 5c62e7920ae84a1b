// insic export with API keys that can only read some of the data, against a real node.
import { access, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect } from '../../../src/client/client.ts'
import type { KeyOptions } from '../../../src/client/keys.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let owner: string
let folder: string
beforeAll(async () => {
  node = await HttpNode.start()
  owner = await node.createKey()
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  const insi = connect(`http://127.0.0.1:${node.port('public')}`, owner)
  for (const key of ['a', 'b:1', 'b:2', 'c', 'é:1', 'z:1', 'z:2']) await insi.values.set(key, '1')
  insi.close()
})
afterAll(async () => {
  await node.stop()
  await rm(folder, { recursive: true })
})

const insic = (apiKey: string, ...words: string[]): Promise<Ran> =>
  run(words, { INSI_API_KEY: apiKey, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` })

async function createKey(rights: Partial<KeyOptions>): Promise<string> {
  const insi = connect(`http://127.0.0.1:${node.port('public')}`, owner)
  const { key } = await insi.keys.create('limited', { permissions: ['read'], ...rights })
  insi.close()
  return key
}

const keysIn = (text: string): string[] => [...text.matchAll(/"key":"([^"]*)"/g)].map(([, key = '']) => key)

test('a key with prefixes exports what it can read, each key once and in order', async () => {
  const key = await createKey({ keyPrefixes: ['é', 'z:', 'b:2', 'b:'] })
  const { code, stderr, stdout } = await insic(key, 'export')
  expect([code, keysIn(stdout)]).toEqual([0, ['b:1', 'b:2', 'z:1', 'z:2', 'é:1']])
  expect(stderr).toContain('The API key can only read some of the keys')
  expect(keysIn((await insic(key, 'export', '--after', 'z:1')).stdout)).toEqual(['z:2', 'é:1'])
  expect(keysIn((await insic(key, 'export', '--after', 'c')).stdout)).toEqual(['z:1', 'z:2', 'é:1'])
})

test('such a key also exports and imports collections', async () => {
  const line = '{"key":"y:1","db":3,"type":"set","members":[["a"]]}\n'
  const writer = await createKey({ keyPrefixes: ['y:'], permissions: ['read', 'write'] })
  const environment = { INSI_API_KEY: writer, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
  expect(await run(['import'], environment, { stdin: line })).toMatchObject({ code: 0 })
  expect(await insic(await createKey({ keyPrefixes: ['y:'] }), 'export')).toMatchObject({ code: 0, stdout: line })
})

test('an interrupted export of such a key can be resumed', async () => {
  const key = await createKey({ keyPrefixes: ['z:', 'b:'] })
  const file = path.join(folder, 'resumed')
  await writeFile(file, '{"key":"b:1","value":"1"}\n')
  expect(await insic(key, 'export', file, '--resume')).toMatchObject({ code: 0 })
  expect(keysIn(await readFile(file, 'utf8'))).toEqual(['b:1', 'b:2', 'z:1', 'z:2'])
})

test.each<[string, Partial<KeyOptions>, string[]]>([
  ['for another prefix', { keyPrefixes: ['b:'] }, ['--prefix', 'a']],
  ['for the cache', { spaces: ['cache'] }, []],
  ['that can only write', { permissions: ['write'] }, []],
])('a key %s creates no file and no hint about --resume', async (_name, rights, flags) => {
  const file = path.join(folder, 'refused')
  const { code, stderr } = await insic(await createKey(rights), 'export', file, ...flags)
  expect([code, stderr]).toEqual([1, expect.not.stringContaining('--resume')])
  expect(stderr).toContain('PERMISSION_DENIED')
  await expect(access(file)).rejects.toMatchObject({ code: 'ENOENT' })
})

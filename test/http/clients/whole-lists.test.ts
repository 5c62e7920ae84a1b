// Without a limit, insic and the client list everything.
import { Readable } from 'node:stream'
import { connect } from '../../../src/client/index.ts'
import type { InsiClient } from '../../../src/client/index.ts'
import { ITERATE_LIMIT_MAX } from '../../../src/contract/limits.ts'
import { HttpNode, ROOT_KEY, SECRET } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

const COUNT = 150
const namesOf = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, at) => prefix + String(at).padStart(5, '0'))
const [FEW, MANY] = [namesOf('few:', COUNT), namesOf('many:', ITERATE_LIMIT_MAX + 1)]

let node: HttpNode
let key: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
  key = await node.createKey()
  insi = connect(`http://127.0.0.1:${node.port('public')}`, key)
  await Promise.all(MANY.map((name) => insi.values.set(name, 'v')))
  for (const store of [insi.values, insi.cache, insi.blobs]) await Promise.all(FEW.map((name) => store.set(name, 'v')))
})
afterAll(async () => {
  insi.close()
  await node.stop()
})

function insic(line: string) {
  return run(line.split(' '), {
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
    INSI_PRIVATE_ADDRESS: `127.0.0.1:${node.port('private')}`,
    INSI_API_KEY: key,
    INSI_INSTANCE_SECRET: SECRET,
  })
}

const linesOf = (text: string): string[] => text.trimEnd().split('\n')

test.each([
  ['iterate prefix few:', FEW],
  ['iterate prefix few: 20', FEW.slice(20)],
  ['iterate prefix few: 20 5', FEW.slice(20, 25)],
  ['iterate prefix many:', MANY],
  ['iterate entries many:', MANY],
  ['iterate entries few: --reverse', FEW.toReversed()],
  ['iterate entries few: --all --limit 40', FEW],
  ['cache iterate prefix few:', FEW],
  ['cache iterate entries few:', FEW],
  ['file iterate few:', FEW],
  ['file entries few:', FEW],
])('insic %s', async (line, keys) => {
  const { code, stderr, stdout } = await insic(line)
  expect([code, stderr, linesOf(stdout).map((one) => one.split('\t')[0])]).toEqual([0, '', keys])
})

test('with -o json, the pages have all keys', async () => {
  const { stdout } = await insic('-o json iterate prefix many:')
  expect(linesOf(stdout).flatMap((line) => (JSON.parse(line) as { keys: string[] }).keys)).toEqual(MANY)
})

test('a limit of entries can be larger than a page', async () => {
  expect(linesOf((await insic(`iterate entries * --limit ${ITERATE_LIMIT_MAX + 5}`)).stdout)).toHaveLength(
    ITERATE_LIMIT_MAX + 5,
  )
})

test('insic lists all tenants, and the whole audit log', async () => {
  const names = namesOf('tenant', COUNT)
  const root = connect(`http://127.0.0.1:${node.port('private')}`, ROOT_KEY)
  await Promise.all(names.map((name) => root.entities.create(name)))
  root.close()
  for (const line of ['tenant list', '-o json tenant list', 'audit', '-o json audit']) {
    const { stderr, stdout } = await insic(`--root ${line}`)
    expect([line, stderr, names.filter((name) => !stdout.includes(name))]).toEqual([line, '', []])
  }
})

test('API keys are listed in pages and searched, and a name is only taken if it is free', async () => {
  const names = namesOf('meter', 5)
  for (const name of names) expect((await insic(`key add ${name} --if-absent`)).code).toBe(0)
  expect(await insic('key add meter00000 --if-absent --key-only')).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('KEY_NAME_TAKEN'),
  })
  const first = await insi.keys.page({ search: 'METER', limit: 2 })
  expect(first.keys.map(({ name }) => name)).toEqual(names.slice(0, 2))
  expect((await insic('key list --search meter --limit 2')).stderr).toContain(first.next)
  const { stdout } = await insic(`-o json key list --search meter --after ${first.next}`)
  expect(JSON.parse(stdout)).toMatchObject({ keys: names.slice(2).map((name) => ({ name })), next: null })
  expect((await insic(`--root tenant set-limits ${key} --api-keys 5`)).code).toBe(0)
  expect((await insic('tenant limits')).stderr).toContain('used=5 quota=5')
  expect((await insic('tenant limits --report')).stdout).toMatch(/API keys +5 +5 +0\n/)
})

test('the client lists all keys', async () => {
  expect(await insi.values.iterate('many:')).toEqual(MANY)
  expect(await insi.cache.iterate('few:')).toEqual(FEW)
  expect(await insi.blobs.keys('few:')).toEqual(FEW)
  expect((await Readable.from(insi.values.pages('many:')).toArray()).flat()).toEqual(MANY)
  expect(await Readable.from(insi.values.entries('few:', { limit: 0 })).toArray()).toHaveLength(COUNT)
})

test.each(['', 'few:'])('a loop over the prefix %j can start with after: null', async (prefix) => {
  const page = { after: null, limit: 1 }
  expect((await insi.values.entries(prefix, page)).entries).toMatchObject([{ key: FEW[0] }])
  expect((await insi.blobs.entries(prefix, page)).blobs).toMatchObject([{ key: FEW[0] }])
  expect([await insi.cache.iterate(prefix, page), await insi.blobs.keys(prefix, page)]).toEqual([[FEW[0]], [FEW[0]]])
})

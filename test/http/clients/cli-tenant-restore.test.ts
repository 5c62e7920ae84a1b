// insic tenant restore, with backups in a directory.
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { BACKUP_HEAD_BYTES } from '../../../src/contract/tenant-routes.ts'
import { HttpNode, SECRET } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'
import type { Ran } from '../../unit/cli/run.ts'

let node: HttpNode
let directory: string
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  directory = await mkdtemp(path.join(tmpdir(), 'insic-restore-'))
  token = await node.createKey('shop')
  await set('old')
  expect(await insic(['cluster', 'backup', `${directory}/`])).toMatchObject({ code: 0 })
})
afterAll(async () => {
  await node.stop()
  await rm(directory, { recursive: true })
})
beforeEach(() => set('new'))

function insic(words: readonly string[], options: Parameters<typeof run>[2] = {}): Promise<Ran> {
  const [publicPort, privatePort] = [node.port('public'), node.port('private')]
  const environment = {
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${publicPort}`,
    INSI_PRIVATE_ADDRESS: `127.0.0.1:${privatePort}`,
    INSI_INSTANCE_SECRET: SECRET,
  }
  return run(['--root', ...words], environment, options)
}

const set = (value: string) => node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value } })

async function valueOf(key: string): Promise<string> {
  const answer = await node.call('public', '/db/api/v1/get?key=k', { token: key })
  return (answer.json() as { readonly data: string }).data
}

test('with --as, the newest backup in a directory becomes a new tenant, whose key is printed', async () => {
  const { code, stderr, stdout } = await insic(['entity', 'restore', 'shop', directory, '--as', 'yesterday'])
  expect([code, stderr]).toEqual([0, ''])
  expect(stdout).toMatch(/Entity: {2}yesterday\nAPI Key: insi_\S+\nBackup: {2}20\S+\nValues: {2}1\nCached: {2}0\n/)
  expect(await valueOf(/insi_\S+/.exec(stdout)?.[0] ?? '')).toBe('old')
  expect(await valueOf(token)).toBe('new')
})

test('without --as, a terminal shows what will be lost and asks, and a script needs --yes', async () => {
  const words = ['entity', 'restore', 'shop', directory]
  const refused = await insic(words, { isTerminal: true, stdin: 'no\n' })
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringMatching(/written since then is lost.*nothing was restored/s),
  ])
  expect(await insic(words)).toMatchObject({ code: 1, stderr: expect.stringContaining('add --yes') })
  expect(await valueOf(token)).toBe('new')
  expect(await insic(words, { isTerminal: true, stdin: 'yes\n' })).toMatchObject({ code: 0 })
  expect(await valueOf(token)).toBe('old')
  await set('newer')
  expect(await insic([...words, '--yes', '-o', 'json'])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('"key":null'),
  })
  expect(await valueOf(token)).toBe('old')
})

test('an unknown name and a damaged file are explained, and change nothing', async () => {
  const unknown = await insic(['entity', 'restore', 'shopp', directory, '--yes'])
  expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining('It has: shop')])
  const [name = ''] = await readdir(directory)
  const bytes = await readFile(path.join(directory, name))
  const damaged = path.join(directory, 'damaged')
  await writeFile(damaged, bytes.subarray(0, -10))
  const ran = await insic(['entity', 'restore', 'shop', damaged, '--yes'])
  expect([ran.code, ran.stderr]).toEqual([1, expect.stringContaining('incomplete')])
  expect(await valueOf(token)).toBe('new')
})

test('if another tenant has the name, the error names the flag that replaces its data', async () => {
  const first = await node.createKey('blog')
  await node.call('public', '/db/api/v1/set', { token: first, body: { key: 'k', value: 'first' } })
  const file = path.join(directory, 'blog')
  await insic(['cluster', 'backup', file])
  await insic(['tenant', 'delete', 'blog', '--yes'])
  const second = await node.createKey('blog')
  for (const flag of ['--yes', '--as=blog']) {
    const { code, stderr } = await insic(['tenant', 'restore', 'blog', file, flag])
    expect([code, stderr]).toEqual([1, expect.stringContaining("add --into 'blog'. To keep it, add --as OTHER-NAME")])
  }
  expect(await insic(['tenant', 'restore', 'blog', file, '--into', 'blog', '--yes'])).toMatchObject({ code: 0 })
  expect(await valueOf(second)).toBe('first')
  const { stderr } = await insic(['tenant', 'restore', 'blog', file, '--into', 'shop'])
  expect(stderr).toContain('this would replace the data of shop.')
})

test('the tenants in a backup are listed from its beginning, however large it is', async () => {
  const large = await node.createKey('large')
  const body = randomBytes(BACKUP_HEAD_BYTES + 2 ** 20)
  await node.call('public', '/db/api/v1/blob/set?key=noise', { token: large, method: 'PUT', body })
  const file = path.join(directory, 'large')
  expect(await insic(['cluster', 'backup', file])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/Size: +\d{8} /),
  })
  expect(await insic(['tenant', 'delete', large])).toMatchObject({ code: 0 })
  expect(await insic(['tenant', 'rotate', 'shop'])).toMatchObject({ code: 0 })
  const { stdout } = await insic(['tenant', 'in-backup', file])
  expect(stdout).toMatch(/^shop\s+[\da-f-]{36}\s+yes$/m)
  expect(stdout).toMatch(/^large\s+[\da-f-]{36}\s+no$/m)
})

// Tokens that allow more than their author probably meant: the warning, and the setting that refuses them.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import { COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_KEY } from '../../support/nodes/http-node.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: RedisNode
let key: string
let insi: InsiClient
const url = (): string => `http://127.0.0.1:${node.http.port('public')}`
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.http.createKey()
  insi = connect(url(), key)
})
afterEach(() => insi.close())

const permissions = ['read']
const sign = (claims: object, secret = key): Promise<string> =>
  new SignJWT({ ...claims })
    .setProtectedHeader({ alg: 'HS256', kid: secret.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(Buffer.from(secret))
const ping = (token: string) => node.http.call('public', '/db/api/v1/ping', { token })
const insic = (...words: string[]) => run(['--public', url(), ...words], { INSI_API_KEY: key })
const warning = () => eventually('there is a warning', async () => (await insi.keys.list())[0]?.tokenWarning)

test('the setting waits for the end of an upgrade, and then keeps the previous release away from the data', async () => {
  const canRollBack = (): boolean => node.http.state.reader.hasFormatsOf(PREVIOUS_RELEASE.commandVersion)
  node.http.replicator.announce(PREVIOUS_RELEASE.commandVersion)
  await ping(await sign({}))
  await warning()
  await expect(insi.settings.set({ strictTokens: true, cacheDatabases: [] })).rejects.toMatchObject({
    code: 'UPGRADE_PENDING',
  })
  node.http.replicator.announce(COMMAND_VERSION)
  await insi.settings.set({ strictTokens: false })
  expect([await insi.settings.get(), canRollBack()]).toEqual([{ cacheDatabases: [1] }, true])
  await insi.settings.set({ strictTokens: true })
  expect([await insi.settings.get(), canRollBack()]).toEqual([{ cacheDatabases: [1], strictTokens: true }, false])
})

test.each([
  [{ sub: 'ann' }, 'no "permissions"'],
  [{ key_prefixes: ['board'] }, 'no "permissions"'],
  [{ permissions, db: 2 }, '"db" has no effect'],
  [{ permissions, db: '2' }, '"db" has no effect'],
  [{ allow: [{ permissions }], database: 2 }, '"database" has no effect'],
  [{ permissions, app: { topics: ['a'] } }, '"app" has no effect'],
  [{ permissions, app: { only: { keys: ['a'] } } }, '"app" has no effect'],
])('the claims %j cause a warning, and the setting refuses them', async (claims, reason) => {
  const token = await sign(claims)
  expect((await ping(token)).status).toBe(200)
  expect(await warning()).toContain(reason)
  await insi.settings.set({ strictTokens: true })
  const refused = await ping(token)
  expect([refused.status, JSON.stringify(refused.json()).replaceAll('\\', '')]).toEqual([
    401,
    expect.stringContaining(reason),
  ])
  expect(await (await node.connect(null)).send('AUTH', token)).toHaveProperty(
    'message',
    expect.stringContaining(reason),
  )
  await insi.settings.set({ strictTokens: false })
  expect((await ping(token)).status).toBe(200)
})

test('the setting accepts the claims of an application, rules and links, and leaves other tenants alone', async () => {
  await insi.settings.set({ strictTokens: true })
  await insi.blobs.set('a', 'content')
  const tokens = [
    await sign({ permissions, sub: 'ann', db: 'postgres', user: { name: 'Ann' } }),
    await insi.keys.createToken({ permissions: ['read'], keys: ['a'], db: 2 }),
    await sign({}, await node.http.createKey()),
  ]
  for (const token of tokens) expect((await ping(token)).status).toBe(200)
  expect(await (await fetch(await insi.blobs.url('a'))).text()).toBe('content')
  expect((await insi.keys.list())[0]?.tokenWarning).toBeUndefined()
})

test('insic shows the warning and changes the setting', async () => {
  await ping(await sign({}))
  await warning()
  expect((await insic('key', 'list')).stderr).toMatch(/has no .*permissions.*--strict-tokens on/)
  await insic('settings', 'set', '--strict-tokens', 'on')
  expect((await insic('settings', 'get')).stdout).toBe('Cache databases: 1\nStrict tokens: on\n')
  expect(await (await node.connect(ROOT_KEY)).line('KEYS *')).toEqual([])
})

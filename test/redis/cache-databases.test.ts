// A new tenant has no cache databases, and no change of that setting hides a key from Redis clients.
import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import type { AdminClient } from '../../src/client/admin-client.ts'
import { insiError } from '../../src/contract/errors.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { tokenDigest } from '../../src/services/access/tokens.ts'
import { DeclaredTenants } from '../../src/services/tenants/declared-tenants.ts'
import { FINGERPRINT_BYTES, decodeCommand } from '../../src/state/commands/command-codec.ts'
import { directOf } from '../../src/state/commands/commands.ts'
import { connectAdmin } from '../support/admin-client.ts'
import { recipeIn } from '../support/cache-recipe.ts'
import { eventually } from '../support/eventually.ts'
import { configOf } from '../support/nodes/config-of.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { run } from '../unit/cli/run.ts'

const NOT_EMPTY = { code: 'DATABASE_NOT_EMPTY' }

let node: RedisNode
let root: AdminClient
const urlOf = (listener: 'public' | 'private'): string => `http://127.0.0.1:${node.http.port(listener)}`
async function start(config = ''): Promise<void> {
  node = await RedisNode.start({ config })
  root = connectAdmin({ publicUrl: urlOf('public'), privateUrl: urlOf('private') }, ROOT_KEY)
}
async function stop(): Promise<void> {
  root.close()
  await node.stop()
}
beforeEach(() => start())
afterEach(stop)

const cachesOf = async (key: string) => (await root.withKey(key).settings.get()).cacheDatabases
const choose = (key: string, cacheDatabases: number[]) => root.withKey(key).settings.set({ cacheDatabases })
async function inDatabase(key: string, number: number, ...commands: (string | number | Buffer)[][]) {
  return (await (await node.connect(key)).sendAll([['SELECT', number], ...commands])).slice(1)
}

/** `around` takes the place of the next command of this type. */
function intercept(type: string, around: (propose: () => Promise<unknown>) => Promise<unknown>): void {
  const { replicator } = node.http
  const propose = replicator.propose.bind(replicator)
  replicator.propose = (bytes) => {
    const command = decodeCommand(bytes, 0)
    if (command === undefined || directOf(command).type !== type) return propose(bytes)
    replicator.propose = propose
    return around(() => propose(bytes))
  }
}

describe('a new tenant', () => {
  test('has no cache, however it is created', async () => {
    await stop()
    await start('defaultApiKey: first\nentities: { blog: { apiKey: second } }')
    const admin = root.withKey((await root.operators.create('ann', { role: 'admin' })).key)
    const keys = ['first', 'second']
    for (const [at, { entities }] of [root, admin].entries())
      keys.push((await entities.create(`created ${at}`)).key, (await entities.ensure(`ensured ${at}`)).key)
    for (const key of keys) {
      expect(await cachesOf(key)).toEqual([])
      expect(await inDatabase(key, 1, ['CLIENT', 'INFO'])).not.toEqual([expect.stringContaining('store=cache')])
    }
  })

  test.each(['settings.set', 'key.rotate'])(
    'cannot be used if %s fails, until the leader finishes it',
    async (type) => {
      intercept(type, () => Promise.reject(insiError('NO_LEADER')))
      await expect(node.http.services.tenants.create('shop')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
      const key = (await root.insight.entities()).entities[0]?.token ?? ''
      await expect(cachesOf(key)).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
      // A follower can still see it like this when its creation is answered.
      expect(node.http.services.tenants.countOthersNamed('shop', key)).toBe(0)
      node.http.services.purgeDriver.start()
      expect(await eventually('it is finished', () => cachesOf(key).catch(() => undefined))).toEqual([])
    },
  )

  test.each(['entity.create', 'settings.set', 'key.rotate'])('is finished by a retry after %s', async (type) => {
    intercept(type, (propose) => propose().then(() => Promise.reject(insiError('OUTCOME_UNKNOWN'))))
    expect(await cachesOf((await root.entities.create('shop')).key)).toEqual([])
    expect((await root.insight.entities()).entities).toHaveLength(1)
  })

  test('keeps a cache that it has chosen when its creation is repeated', async () => {
    const key = Buffer.alloc(16, 7)
    key.writeUIntBE(Date.now(), 0, 6)
    const requester = { tenantId: 0, idempotency: { key, fingerprint: Buffer.alloc(FINGERPRINT_BYTES) } }
    const token = await node.http.services.tenants.create('shop', requester)
    await choose(token, [1])
    expect(await node.http.services.tenants.create('shop', requester)).toBe(token)
    expect(await cachesOf(token)).toEqual([1])
  })

  test('has no cache if it takes the place of one that is deleted during a declaration', async () => {
    const { key } = await root.entities.ensure('shop')
    intercept('entity.declare-all', (propose) => root.entities.delete(key).then(propose))
    expect(await cachesOf((await root.entities.ensure('shop', { limits: { subscribers: 1 } })).key)).toEqual([])
  })
})

describe('a change of the setting', () => {
  test.each([
    { from: [1], to: [], number: 1, name: 'text' },
    { from: [1], to: [2], number: 1, name: Buffer.of(0xff) },
    { from: [], to: [0], number: 0, name: 'text' },
    { from: [], to: [1, 15], number: 15, name: '' },
  ])('from $from to $to is refused until database $number is empty', async ({ from, name, number, to }) => {
    const { key } = await root.entities.ensure('shop', { cacheDatabases: from, limits: { subscribers: 1 } })
    await inDatabase(key, number, ['RPUSH', name, 'job'])
    await inDatabase(key, 7, ['SET', 'other', 'stays'])
    await expect(choose(key, to)).rejects.toMatchObject(NOT_EMPTY)
    const declaration = { cacheDatabases: to, limits: { subscribers: 2 } }
    await expect(root.entities.ensure('shop', declaration)).rejects.toMatchObject(NOT_EMPTY)
    expect((await root.limits.of(key)).limits.subscribers).toBe(1)
    expect(await inDatabase(key, number, ['RPOP', name])).toEqual(['job'])
    await choose(key, to)
    expect(await cachesOf(key)).toEqual(to)
  })

  test('can show Redis clients the entries of the cache routes', async () => {
    const key = await node.http.createDurableKey()
    await root.withKey(key).cache.set('page', 'cached')
    await choose(key, [1])
    expect(await inDatabase(key, 1, ['GET', 'page'])).toEqual(['cached'])
  })

  test('works with the commands in the refusal, in both directions at once', async () => {
    const key = await node.http.createKey()
    const binary = Buffer.of(0xff)
    for (const number of [0, 1, 2])
      await inDatabase(
        key,
        number,
        ['RPUSH', 'jobs', number],
        ['SET', binary, number],
        ['SET', 'timed', 1, 'EX', 9_999],
      )
    const message = await choose(key, [0, 2]).then(String, (error: Error) => error.message)
    for (const words of recipeIn(message, node.http.directory))
      expect(await run(words, { INSI_PUBLIC_ADDRESS: urlOf('public'), INSI_API_KEY: key })).toEqual(
        expect.objectContaining({ code: 0 }),
      )
    expect(await cachesOf(key)).toEqual([0, 2])
    for (const number of [0, 1, 2]) {
      const found = await inDatabase(key, number, ['RPOP', 'jobs'], ['GET', binary], ['PERSIST', 'timed'])
      expect(found).toEqual([`${number}`, `${number}`, 1])
    }
  })

  test('has commands that cannot replace the saved keys with an empty export if they are repeated', async () => {
    const key = await node.http.createKey()
    await inDatabase(key, 1, ['SET', 'k', 'cached'])
    const message = await choose(key, []).then(String, (error: Error) => error.message)
    const script = `insic() { echo "$@"; }; ${message.split('`')[1]}`
    const follow = (): string => spawnSync('sh', ['-c', script], { cwd: node.http.directory, encoding: 'utf8' }).stdout
    expect([follow(), follow()]).toEqual([expect.stringContaining('export'), ''])
  })

  test('says what the commands mean for HTTP clients, and first saves the keys that they would replace', async () => {
    const key = await node.http.createKey()
    const values = root.withKey(key).values
    await values.set('order', 'paid')
    await expect(choose(key, [0, 1])).rejects.toThrow('database 0 only in the cache, which can lose them')
    await values.in({ db: 1 }).set('k', 'durable')
    await inDatabase(key, 1, ['SET', 'k', 'cached'])
    const message = await choose(key, []).then(String, (error: Error) => error.message)
    for (const words of recipeIn(message, node.http.directory))
      await run(words, { INSI_PUBLIC_ADDRESS: urlOf('public'), INSI_API_KEY: key })
    expect(await inDatabase(key, 1, ['GET', 'k'])).toEqual(['cached'])
    expect(await readFile(`${node.http.directory}/db1-replaced.ndjson`, 'utf8')).toContain('durable')
  })

  test.each(['settings.set', 'entity.declare-all'])('is undone if a client writes just before %s', async (type) => {
    const { key } = await root.entities.ensure('shop', { cacheDatabases: [1] })
    intercept(type, (propose) => inDatabase(key, 1, ['SET', 'late', 'kept']).then(propose))
    const change = type === 'settings.set' ? choose(key, []) : root.entities.ensure('shop', { cacheDatabases: [] })
    await expect(change).rejects.toMatchObject(NOT_EMPTY)
    expect(await inDatabase(key, 1, ['GET', 'late'])).toEqual(['kept'])
  })

  test('says where the keys are if clients write just before and just after it', async () => {
    const key = await node.http.createKey()
    intercept('settings.set', async (propose) => {
      await inDatabase(key, 1, ['SET', 'before', 'hidden'])
      const result = await propose()
      await inDatabase(key, 1, ['SET', 'after', 'kept'])
      return result
    })
    await expect(choose(key, [])).rejects.toThrow(/has changed.*insic cache export --db 1/)
    expect(await inDatabase(key, 1, ['GET', 'after'])).toEqual(['kept'])
  })

  test('in the configuration waits until the database is empty, and the rest applies at once', async () => {
    const { key } = await root.entities.ensure('shop', { cacheDatabases: [1] })
    await inDatabase(key, 1, ['SET', 'session', 'kept'])
    const { entities } = configOf('entities: { shop: { cacheDatabases: [], apiKey: new, flushProtection: true } }')
    const { audit, declarations } = node.http.services
    const declared = new DeclaredTenants({ ...node.http.servicesDeps, audit, declarations }, entities)
    await declared.awaitKey(tokenDigest('new'))
    expect(await root.withKey('new').settings.get()).toEqual({ cacheDatabases: [1], flushProtection: true })
    expect(declared.refusedCount).toBe(1)
    expect(await inDatabase('new', 1, ['GETDEL', 'session'])).toEqual(['kept'])
    await declared.awaitKey(tokenDigest('new'))
    expect([await cachesOf(key), declared.refusedCount]).toEqual([[], 0])
  })

  test.each([{ keyPrefixes: ['m1:'] }, { spaces: ['cache' as const] }])(
    'is refused for a key with %j',
    async (limit) => {
      const owner = await node.http.createDurableKey()
      const { key } = await root.withKey(owner).keys.create('device', { permissions: ['read', 'manage'], ...limit })
      await expect(choose(key, [0])).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
      await choose(key, [])
      const notify = (flags: string) => ['CONFIG', 'SET', 'notify-keyspace-events', flags]
      await inDatabase(owner, 0, notify('KEA'))
      const listener = await root.withKey(owner).keys.create('listener', {
        allow: [{ permissions: ['read', 'manage'], ...limit }, { permissions: ['subscribe'] }],
      })
      expect(await (await node.connect(listener.key)).sendAll([notify('KEA'), notify('')])).toMatchObject([
        'OK',
        { message: expect.stringContaining('for all keys') },
      ])
    },
  )
})

describe('a restore', () => {
  async function backup() {
    const saved = await fetch(`${urlOf('private')}${API_PREFIX}/cluster/backup`, {
      headers: { Authorization: ROOT_KEY },
    })
    const request = { token: ROOT_KEY, method: 'PUT', body: Buffer.from(await saved.arrayBuffer()) }
    return (query = '') => node.http.call('private', `${API_PREFIX}/admin/entity/restore?entity=shop${query}`, request)
  }

  test.each([
    { from: [1], to: [] },
    { from: [], to: [1] },
  ])('shows Redis clients the keys that they saw with $from', async ({ from, to }) => {
    const { key } = await root.entities.ensure('shop', { cacheDatabases: from })
    await inDatabase(key, 1, ['SET', 'old', 'kept'])
    const restore = await backup()
    await inDatabase(key, 1, ['FLUSHDB'])
    await choose(key, to)
    const refusal = (await restore()).json() as { readonly message: string }
    expect(refusal).toMatchObject({ error_type: NOT_EMPTY.code })
    const copy = ((await restore('&as=copy')).json() as { readonly key: string }).key
    expect([await cachesOf(copy), await inDatabase(copy, 1, ['GET', 'old'])]).toEqual([from, ['kept']])
    for (const words of recipeIn(refusal.message, ''))
      await run(words, { INSI_PUBLIC_ADDRESS: urlOf('public'), INSI_API_KEY: key })
    // A database without keys can differ.
    await choose(key, [...(await cachesOf(key)), 5])
    expect((await restore()).status).toBe(200)
    expect([await cachesOf(key), await inDatabase(key, 1, ['GET', 'old'])]).toEqual([[...from, 5], ['kept']])
  })
})

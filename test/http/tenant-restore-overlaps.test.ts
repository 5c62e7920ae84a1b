// A restore of a tenant meets other changes and requests. Each of them is told what has really happened.
import { UNLIMITED } from '../../src/contract/limits.ts'
import { Ticket } from '../../src/services/admission/ticket.ts'
import { Proposer } from '../../src/services/requests/proposer.ts'
import { encodeCommand } from '../../src/state/commands/command-codec.ts'
import { directOf } from '../../src/state/commands/commands.ts'
import type { CommandOf, DirectCommand } from '../../src/state/commands/commands.ts'
import { replaceMethod } from '../sim/replace-method.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import type { HttpNode } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const API = '/db/api/v1'
const LARGE_SCRIPT = 'for i = 1, 5000 do redis.call("SET", "k" .. i, "x") end'
const TRY_AGAIN = { message: expect.stringMatching(/TRYAGAIN .* replaced with a backup/) as string }

let redis: RedisNode
let node: HttpNode
let key: string
let saved: Buffer
let undo = (): void => {}
beforeEach(async () => {
  redis = await RedisNode.start()
  node = redis.http
  key = await ensure('shop')
  await set('old')
  await node.call('public', `${API}/blob/set?key=photo`, { token: key, method: 'PUT', body: 'a picture' })
  saved = await backup()
  await set('new')
})
afterEach(() => (undo(), redis.stop()))

type Reply = Readonly<Record<string, unknown>>

async function admin(path: string, body: object): Promise<Reply> {
  const answer = await node.call('private', `${API}/admin/${path}`, { token: ROOT_KEY, body })
  expect([answer.status, answer.text]).toEqual([200, expect.any(String)])
  return answer.text === '' ? {} : (answer.json() as Reply)
}

const ensure = async (name: string, more = {}) =>
  String((await admin('api/ensure', { key_name: name, ...more }))['key'])
const rotate = async () => String((await admin('api/rotate', { tenant: 'shop', overlap_ms: 0 }))['key'])
const remove = () => admin('api/delete', { key: 'shop' })
const limitDisk = (name: string, bytes: number) =>
  admin('limits/set', { api_key: name, limits: { bytes_on_disk: bytes } })
const set = (value: string) => node.call('public', `${API}/set`, { token: key, body: { key: 'k', value } })
const get = async (token = key) => (await node.call('public', `${API}/get?key=k`, { token })).json()
const named = (name: string) => node.state.reader.tenantsNamed(name)
const refusal = (code: string, text: string) => ({ error_type: code, message: expect.stringContaining(text) as string })

async function backup(): Promise<Buffer> {
  const url = `http://127.0.0.1:${node.port('private')}${API}/cluster/backup`
  return Buffer.from(await (await fetch(url, { headers: { Authorization: ROOT_KEY } })).arrayBuffer())
}

async function restore(query = 'entity=shop'): Promise<Reply> {
  const options = { token: ROOT_KEY, method: 'PUT', body: saved }
  return (await node.call('private', `${API}/admin/entity/restore?${query}`, options)).json() as Reply
}

/** Runs `work` once, just before the next command of this type is sent to the log. */
function before(type: DirectCommand['type'], work: (command: DirectCommand) => Promise<unknown>): void {
  undo = replaceMethod(
    Proposer.prototype,
    'submit',
    (submit) =>
      async function (this: Proposer, command, ...others) {
        if (directOf(command).type === type) {
          undo()
          await work(directOf(command))
        }
        return submit.call(this, command, ...others)
      },
  )
}

describe('a request that meets the end of a restore can be sent again', () => {
  test.each([
    ['a large script', 0, ['EVAL', LARGE_SCRIPT, 0]],
    ['a large script in the cache', 1, ['EVAL', LARGE_SCRIPT, 0]],
    ['FLUSHALL', 0, ['FLUSHALL']],
  ])('%s', async (_name, db, command) => {
    await ensure('shop', { cache_databases: [1] })
    const client = await redis.connect(key)
    await client.send('EVAL', LARGE_SCRIPT, 0)
    await client.send('SELECT', db)
    before('commit.lock', () => restore())
    expect(await client.send(...command)).toMatchObject(TRY_AGAIN)
    expect(await get()).toEqual({ data: 'old' })
  })

  test('a command that waits for its rate limit', async () => {
    await admin('limits/set', { api_key: 'shop', limits: { rate_per_second_data_limit: 1 } })
    const client = await redis.connect(key)
    undo = replaceMethod(Ticket.prototype, 'backOff', () => async () => (undo(), void (await restore())))
    const refused = await eventually('it has to wait', async () => {
      const reply = await client.line('SET k late')
      return reply === 'OK' ? undefined : reply
    })
    expect(refused).toMatchObject(TRY_AGAIN)
  })
})

describe('the tenant of a backup is found', () => {
  test('after a rotation and a restore', async () => {
    key = await rotate()
    for (let count = 0; count < 2; count += 1) {
      await set('new')
      expect([await restore(), await get()]).toMatchObject([{ name: 'shop' }, { data: 'old' }])
    }
  })

  test('by the key UUID that it has now, as the console asks for it', async () => {
    key = await rotate()
    expect([await restore(`entity=${named('shop')[0]?.keyUuid}`), await get()]).toMatchObject([
      { name: 'shop' },
      { data: 'old' },
    ])
  })

  test('if another restore has just ended', async () => {
    before('restore.begin', async () => (await restore(), set('newer')))
    expect([await restore(), await get()]).toMatchObject([{ name: 'shop' }, { data: 'old' }])
  })

  test('but not in another one that was created with the same name at the same time', async () => {
    const timeMs = Date.now()
    for (const keyUuid of ['first', 'second']) {
      const fields = { timeMs, keyUuid, scopeUuid: keyUuid, name: 'twin', tokenDigest: Buffer.of(1) }
      await node.replicator.propose(encodeCommand({ type: 'entity.create', ...fields, limits: UNLIMITED }))
    }
    saved = await backup()
    await node.replicator.propose(encodeCommand({ type: 'entity.delete', timeMs, keyUuid: 'first' }))
    expect(await restore('entity=first')).toMatchObject(refusal('ENTITY_NOT_FOUND', 'is not in this cluster'))
  })
})

describe('a new tenant', () => {
  test('does not get a name that is in use', async () => {
    expect(await restore('entity=shop&as=shop')).toMatchObject(refusal('ENTITY_EXISTS', "set `into` to 'shop'"))
    expect(node.state.reader.listTenants(0, 10)).toHaveLength(1)
  })

  test('does not get a name that was taken during the restore', async () => {
    await remove()
    before('restore.write', async () => (key = await ensure('shop')))
    expect(await restore('entity=shop&as=shop')).toMatchObject(refusal('ENTITY_EXISTS', "set `into` to 'shop'"))
    expect(named('shop')).toHaveLength(1)
    expect([await restore('entity=shop&into=shop'), await get()]).toMatchObject([{ key: null }, { data: 'old' }])
  })

  test('comes with a warning if its name was taken at the last moment', async () => {
    before('restore.end', () => ensure('copy'))
    expect(await restore('entity=shop&as=copy')).toHaveProperty('warning', expect.stringContaining('same name'))
  })

  test('cannot also replace one', async () => {
    expect(await restore('entity=shop&as=copy&into=shop')).toMatchObject({ error_type: 'INVALID_FIELD' })
  })
})

test.each([
  { fromBytes: 1_000_000, toBytes: 10, isExceeded: true },
  { fromBytes: 10, toBytes: 1_000_000, isExceeded: false },
])('the quota at the end counts: from $fromBytes to $toBytes bytes', async ({ fromBytes, isExceeded, toBytes }) => {
  await limitDisk('shop', fromBytes)
  before('restore.end', () => limitDisk('shop', toBytes))
  expect(await restore()).toMatchObject({ exceeds_limits: isExceeded })
  expect((await set('a longer value')).status).toBe(isExceeded ? 400 : 200)
})

test.each(['restore.write', 'restore.end'] as const)('the tenant is deleted before %s', async (type) => {
  before(type, async () => (await remove(), (key = await ensure('shop')), set('of the successor')))
  expect(await restore()).toMatchObject(refusal('ENTITY_NOT_FOUND', "'shop' was deleted during the restore"))
  expect(await get()).toEqual({ data: 'of the successor' })
})

test.each(['restore.write', 'blob.put', 'restore.end'] as const)('the leader cancels it before %s', async (type) => {
  before(type, (command) => {
    const { tenantId, timeMs } = command as CommandOf<typeof type>
    return node.replicator.propose(
      encodeCommand({ type: 'restore.end', timeMs, tenantId, ending: { type: 'discard' } }),
    )
  })
  expect(await restore()).toMatchObject(refusal('RESTORE_FAILED', 'was canceled'))
  expect(await get()).toEqual({ data: 'new' })
})

// Keys and tokens with several rules, or with limits for uploads.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { TokenOptions, TokenRules } from '../../../src/client/keys.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

let node: HttpNode
let url: string
let ownKey: string
let owner: InsiClient
const clients: InsiClient[] = []
beforeAll(async () => {
  node = await HttpNode.start()
  url = `http://127.0.0.1:${node.port('public')}`
})
afterAll(() => node.stop())
beforeEach(async () => {
  ownKey = await node.createKey()
  owner = clientOf(ownKey)
})
afterEach(() => {
  for (const one of clients.splice(0)) one.close()
})

function clientOf(key: string): InsiClient {
  const client = connect(url, key)
  clients.push(client)
  return client
}

async function send(key: string, path: string, init: RequestInit & { type?: string }): Promise<number> {
  const headers = { authorization: `Bearer ${key}`, ...(init.type && { 'content-type': init.type }) }
  const response = await fetch(`${url}/db/api/v1/${path}`, { method: 'POST', duplex: 'half', ...init, headers })
  await response.arrayBuffer()
  return response.status
}

const DENIED = { code: 'PERMISSION_DENIED' }
const BOARD = {
  allow: [
    { permissions: ['read'], keyPrefixes: ['ann/', 'bob/'] },
    { permissions: ['write'], spaces: ['value', 'blob'], keyPrefixes: ['ann/', 'inbox/'] },
    { permissions: ['publish'], topics: ['ann'] },
    { permissions: ['subscribe'], topics: ['all'] },
  ],
} as const

describe.each([
  ['a key', async (rights: TokenOptions | TokenRules) => (await owner.keys.create('test', rights)).key],
  ['a token', (rights: TokenOptions | TokenRules) => owner.keys.createToken(rights)],
])('%s', (_name, create) => {
  test('can do what one of its rules allows, and no mix of them', async () => {
    for (const key of ['ann/1', 'bob/1', 'inbox/1']) await owner.values.set(key, '1')
    const key = await create(BOARD)
    const post = (path: string, body: object): Promise<number> => send(key, path, { body: JSON.stringify(body) })
    const cases: [path: string, body: object, status: number][] = [
      ['get', { key: 'bob/1' }, 200],
      ['get', { key: 'inbox/1' }, 403],
      ['set', { key: 'inbox/2', value: '1' }, 200],
      ['set', { key: 'bob/1', value: '2' }, 403],
      ['cache/set', { key: 'ann/1', value: '2' }, 403],
      ['bump', { key: 'ann/1', value: '1' }, 200],
      ['bump', { key: 'bob/1', value: '1' }, 403],
      ['bump', { key: 'inbox/1', value: '1' }, 403],
      ['delete/range', { prefix: 'bob/' }, 403],
      ['iterate/prefix', { prefix: 'inbox/' }, 403],
      ['txn', { compare: [{ op: 'exists', key: 'bob/1' }], then: [{ op: 'set', key: 'ann/2', value: '1' }] }, 200],
      ['txn', { compare: [{ op: 'exists', key: 'inbox/1' }], then: [{ op: 'set', key: 'ann/2', value: '1' }] }, 403],
      ['batch', { operations: [{ op: 'set', space: 'cache', key: 'ann/2', value: '1' }] }, 403],
      ['events', { topic: 'ann', data: 1 }, 200],
      ['events', { topic: 'all', data: 1 }, 403],
    ]
    for (const [path, body, status] of cases) expect([path, body, await post(path, body)]).toEqual([path, body, status])
  })

  test('has the same rights in Redis commands, scripts and transactions', async () => {
    await owner.redis([
      ['MSET', 'ann/1', 1, 'bob/1', 1, 'inbox/1', 1],
      ['ZADD', 'inbox/z', 1, 'a'],
    ])
    const ann = clientOf(await create(BOARD))
    const script = (...args: string[]): string[] => ['EVAL', 'return redis.call(unpack(ARGV))', '0', ...args]
    for (const asSent of [(...args: string[]) => args, script]) {
      expect(await ann.redis(asSent('GET', 'bob/1'))).toBe('1')
      expect(await ann.redis(asSent('KEYS', '*/1'))).toEqual(['ann/1', 'bob/1'])
      await ann.redis(asSent('ZADD', 'inbox/z', '1', 'b'))
      await ann.redis(asSent('ZADD', 'ann/z', 'INCR', '1', 'b'))
      for (const command of [
        ['GET', 'inbox/1'],
        ['HSET', 'bob/h', 'a', '1'],
        ['ZADD', 'inbox/z', 'INCR', '1', 'a'],
        ['COPY', 'inbox/1', 'ann/3'],
        ['RENAME', 'bob/1', 'ann/3'],
        ['ZUNIONSTORE', 'ann/3', '1', 'inbox/z'],
      ])
        await expect(ann.redis(asSent(...command))).rejects.toThrow('can only use keys')
    }
    await ann.redis([['FLUSHDB']], { atomic: true })
    expect(await owner.redis(['KEYS', '*'])).toEqual(['bob/1'])
    await ann.redis(['FLUSHDB'])
    expect(await owner.redis(['KEYS', '*'])).toEqual(['bob/1'])
  })

  test('limits the size and the type of uploads, however they are sent', async () => {
    const key = await create({
      allow: [
        { permissions: ['write'], keyPrefixes: ['photos/'], maxUploadBytes: 100, uploadTypes: ['image/*'] },
        { permissions: ['write'], keyPrefixes: ['notes/'], maxUploadBytes: 10, uploadTypes: ['text/plain'] },
      ],
    })
    const ways = {
      whole: (name: string, file: Blob) => send(key, `blob/set?overwrite=true&key=${name}`, { body: file }),
      chunked: (name: string, file: Blob) =>
        send(key, `blob/set?overwrite=true&key=${name}`, { body: file.stream(), type: file.type }),
      form: (name: string, file: Blob) => {
        const body = new FormData()
        body.append('blob', file)
        body.append('key', name)
        return send(key, 'blob/set?overwrite=true', { body })
      },
      parts: (name: string, file: Blob) =>
        send(key, `blob/append?overwrite=true&upload=${crypto.randomUUID()}&offset=0&size=${file.size}&key=${name}`, {
          body: file,
        }),
    }
    for (const [way, upload] of Object.entries(ways)) {
      for (const [name, type, size, status] of [
        ['photos/a', 'image/png', 100, 200],
        ['photos/b', 'image/png', 101, 403],
        ['photos/c.png', 'text/html', 1, 403],
        ['photos/d', '', 1, 403],
        ['notes/a', 'text/plain; charset=utf-8', 10, 200],
        ['notes/b', 'text/plain', 11, 403],
        ['notes/c', 'image/png', 1, 403],
      ] as const) {
        const found = await upload(name, new Blob([Buffer.alloc(size)], { type }))
        expect([way, name, found]).toEqual([way, name, status])
      }
    }
    const longer = { body: new Blob([Buffer.alloc(101)], { type: 'image/png' }) }
    expect(await send(key, 'blob/append?upload=1&offset=0&size=1&key=photos/e', longer)).toBe(400)
    expect(await send(key, 'blob/received?upload=1&size=101&key=photos/e', {})).toBe(403)
    expect(await owner.blobs.keys('')).toEqual(['notes/a', 'photos/a'])
  })

  test('rejects a misspelled restriction in a rule', async () => {
    const allow = [{ permissions: ['read'], keyPrefix: ['a'] }] as const
    await expect(create({ allow })).rejects.toThrow('unknown option keyPrefix')
    await expect(create({ ...BOARD, keyPrefixes: ['a'] })).rejects.toThrow(/allow/)
  })
})

test('a token has no more rights than the rules of its key', async () => {
  const signer = clientOf((await owner.keys.create('signer', { permissions: ['write'], maxUploadBytes: 2 })).key)
  const visitor = clientOf(
    await signer.keys.createToken({ permissions: ['read', 'write'], allKeys: true, maxUploadBytes: 9 }),
  )
  await visitor.blobs.set('a', '12')
  await expect(visitor.blobs.set('b', '123')).rejects.toThrow('up to 2 bytes')
  await expect(visitor.values.get('a')).rejects.toMatchObject(DENIED)
})

test('a token cannot commit an upload that it could not have sent', async () => {
  const body = new Blob(['123'], { type: 'image/png' })
  expect(await send(ownKey, 'blob/append?upload=1&offset=0&size=3&key=a', { body })).toBe(200)
  const commit = async (maxUploadBytes: number): Promise<number> =>
    send(await owner.keys.createToken({ permissions: ['write'], allKeys: true, maxUploadBytes }), 'blob/commit', {
      body: '{"upload":"1","key":"a"}',
    })
  expect([await commit(2), await commit(3)]).toEqual([403, 200])
})

test('a token is shown the rights that it shares with its key', async () => {
  const signer = clientOf((await owner.keys.create('signer', BOARD)).key)
  const { keys } = clientOf(await signer.keys.createToken({ permissions: ['write'], keyPrefixes: ['ann/x'] }))
  const rights = { permissions: ['write'], spaces: ['value', 'blob'], keyPrefixes: ['ann/x'], topics: null }
  expect(await keys.own()).toEqual({ kind: 'key', entity: expect.any(String), ...rights })
  expect(await signer.keys.own()).toMatchObject({ keyPrefixes: ['ann/', 'bob/'], topics: ['ann', 'all'] })
})

test('INFO counts the keys for an API key that can read all of them', async () => {
  await owner.values.set('b', '1')
  const allow = [{ permissions: ['read'] }, { permissions: ['write'], keyPrefixes: ['a'] }] as const
  const infoFor = async (rights: TokenOptions | TokenRules) =>
    clientOf(await owner.keys.createToken(rights)).redis(['INFO', 'keyspace'])
  expect(await infoFor({ allow, allKeys: true })).toContain('db0:keys=1')
  expect(await infoFor(BOARD)).not.toContain('db0')
})

test('a key can only create keys within its own rules', async () => {
  const own = { keyPrefixes: ['a/'], maxUploadBytes: 5, uploadTypes: ['image/*'] }
  const allow = [{ permissions: ['read', 'manage'] }, { permissions: ['write'], ...own }] as const
  const { keys } = clientOf((await owner.keys.create('manager', { allow })).key)
  await keys.create('fine', { permissions: ['read', 'write'], ...own, uploadTypes: ['image/png'] })
  for (const wider of [{ keyPrefixes: ['b/'] }, { maxUploadBytes: 6 }, { uploadTypes: ['text/*'] }])
    await expect(keys.create('no', { permissions: ['write'], ...own, ...wider })).rejects.toMatchObject(DENIED)
  expect(await keys.own()).toMatchObject({ permissions: ['read', 'write', 'manage'], keyPrefixes: null, allow })
})

test.each([
  [{ allow: [{ permissions: ['read'], prefix: 'a' }] }, 'A rule cannot have "prefix"'],
  [{ allow: [{ key_prefixes: ['a'] }] }, 'has no "permissions"'],
  [{ allow: [{ permissions: ['read'] }], key_prefixes: ['a'] }, 'cannot be combined'],
  [{ allow: [] }, 'must be a list of 1 to 16 rules'],
  [{ permissions: ['read'], rules: [{ permissions: ['write'] }] }, 'looks like a restriction'],
  [{ permissions: ['write'], max_upload_size: 5 }, 'looks like a restriction'],
  [{ permissions: ['write'], max_file_size: 5 }, 'looks like a restriction'],
  [{ permissions: ['write'], mime_types: ['image/png'] }, 'looks like a restriction'],
  [{ permissions: ['write'], max_upload_bytes: '5MB' }, 'must be a number of bytes'],
  [{ permissions: ['write'], upload_types: ['png'] }, 'must only contain media types'],
])('a token with the claims %j is rejected', async (claims, message) => {
  const token = await new SignJWT(claims)
    .setProtectedHeader({ alg: 'HS256', kid: ownKey.slice(0, 29) })
    .setExpirationTime('1h')
    .sign(Buffer.from(ownKey))
  await expect(clientOf(token).values.get('a')).rejects.toThrow(message)
})

test('insic creates and lists such keys', async () => {
  const insic = (...args: string[]) => run(args, { INSI_PUBLIC_ADDRESS: new URL(url).host, INSI_API_KEY: ownKey })
  await insic(
    'key',
    'add',
    'ann',
    '--rules',
    '[{"permissions":["read"]},{"permissions":["write"],"key_prefixes":["a"]}]',
  )
  await insic('key', 'add', 'bob', '--max-upload', '5MB', '--upload-types', 'image/*')
  await insic('key', 'add', 'm1', '--allow', 'append', '--prefixes', 'm1:', '--max-value', '1KiB')
  const { stdout } = await insic('key', 'list')
  expect(stdout).toContain('m1: append, keys m1:, values up to 1024 bytes')
  expect(stdout).toContain('ann: read; write, keys a')
  expect(stdout).toContain('bob: read write, uploads image/*, uploads up to 5000000 bytes')
})

test('a refusal names the permission if other rules allow more', async () => {
  const allow = [
    { permissions: ['write', 'publish'], keyPrefixes: ['latest:'], topics: ['up'] },
    { permissions: ['read', 'subscribe'], keyPrefixes: ['config:'], topics: ['down'] },
  ] as const
  const device = clientOf(await owner.keys.createToken({ allow }))
  await expect(device.values.bump('latest:n', 1)).rejects.toThrow(
    '"config:" for requests that need the permission "read"',
  )
  await expect(device.events.publish('down', 1)).rejects.toThrow('"up" for requests that need the permission "publish"')
})

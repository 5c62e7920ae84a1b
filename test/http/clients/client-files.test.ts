// Files as a page or a server has them, stored and read with the client.
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { runInNewContext } from 'node:vm'
import { gzipSync } from 'node:zlib'
import type { ApiKey } from '../../../src/client/options.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { linkTokenOf } from '../../../src/client/keys.ts'
import { FetchTransport } from '../../../src/client/transport/fetch-transport.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import type { FileBody } from '../../../src/client/transport/transport.ts'
import { eventually } from '../../support/eventually.ts'
import { CONTENTS, outcomeOf } from '../../support/examples/file-contents.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ScriptedServer } from '../../unit/client/scripted-server.ts'

let node: HttpNode
let key: string
const url = (): string => `http://127.0.0.1:${node.port('public')}`
beforeAll(async () => {
  node = await HttpNode.start()
  key = await node.createKey()
})
afterAll(() => node.stop())

describe.each([
  ['fetch', () => new FetchTransport(systemClock)],
  ['node:http', () => new NodeTransport({ clock: systemClock })],
])('with %s', (_name, createTransport) => {
  let client: InsiClient
  beforeAll(() => {
    client = connect(url(), key, { transport: createTransport() })
  })
  afterAll(() => client.close())

  test('a file that was stored compressed is decompressed', async () => {
    const headers = { Authorization: `Bearer ${key}`, 'Content-Encoding': 'gzip' }
    const stored = await fetch(`${url()}/db/api/v1/blob/set?key=c.txt&overwrite=true`, {
      method: 'PUT',
      headers,
      body: gzipSync('text'),
    })
    expect(stored.status).toBe(200)
    expect(await (await client.blobs.get('c.txt'))?.text()).toBe('text')
    await client.blobs.delete('c.txt')
  })

  const bytes = new TextEncoder().encode('{"a":1}')
  test.each([
    ['text', () => '{"a":1}'],
    ['a File', () => new File(['{"a":1}'], 'a.json')],
    ['an ArrayBuffer', () => bytes.buffer],
    ['bytes', () => bytes],
    ['a ReadableStream', () => new Blob([bytes]).stream()],
    [
      'a ReadableStream that cannot be iterated over',
      () => ({ getReader: () => new Blob([bytes]).stream().getReader() }),
    ],
    ['a Node.js stream', () => Readable.from([bytes])],
    ['an object with a stream', () => ({ size: null, stream: () => new Blob([bytes]).stream() })],
  ])('%s can be stored and replaced', async (_kind, contentOf) => {
    for (const size of [undefined, bytes.length]) {
      const content = contentOf() as ReadableStream<Uint8Array>
      await client.blobs.set('a', content, size === undefined ? {} : { size })
      expect(await (await client.blobs.get('a'))?.json()).toEqual({ a: 1 })
    }
    await client.blobs.delete('a')
    await client.blobs.set('a', 'new')
    expect(await (await client.blobs.get('a'))?.text()).toBe('new')
  })

  const large = randomBytes(1_200_000)
  const fileOf = (content: Buffer): FileBody => ({
    size: content.length,
    slice: (start) => fileOf(content.subarray(start)),
    async *stream() {
      const chunk = new Uint8Array(4_000)
      for (let at = 0; at < content.length; at += chunk.length) yield chunk.subarray(0, content.copy(chunk, 0, at))
    },
  })
  test.each([
    ['bytes', () => large, {}],
    ['a file that reuses its buffer', () => fileOf(large), {}],
    ['a ReadableStream', () => new Blob([large]).stream(), {}],
    ['a Node.js stream with its size', () => Readable.from([large]), { size: large.length }],
  ])('more than 1 MiB can be stored as %s', async (_kind, contentOf, options) => {
    await client.blobs.set('large', contentOf(), options)
    expect(Buffer.concat(await Readable.from((await client.blobs.get('large')) ?? []).toArray()).equals(large)).toBe(
      true,
    )
  })

  test('a file that a proxy may compress has its size, and an ETag for a conditional write', async () => {
    const text = JSON.stringify('x'.repeat(32_000))
    await client.blobs.set('long.json', text)
    const file = await client.blobs.get('long.json')
    expect([file?.size, await file?.text()]).toEqual([text.length, text])
    const etag = String(file?.headers['etag'])
    const replace = async (tag: string, body: string): Promise<number> =>
      (
        await node.call('public', '/db/api/v1/blob/set?key=long.json', {
          token: key,
          body,
          headers: { 'If-Match': tag },
        })
      ).status
    const weak = etag.replace(/^"/, 'W/"')
    expect([await replace(etag, text), await replace(weak, '1'), await replace(weak, '2')]).toEqual([200, 200, 412])
  })

  test('a file is read with its media type, and can be copied', async () => {
    await client.blobs.set('picture', new Blob(['…'], { type: 'image/png' }))
    await client.blobs.set('copy', (await client.blobs.get('picture')) ?? '')
    const file = await client.blobs.get('copy')
    expect(file).toMatchObject({ type: 'image/png', size: 3 })
    expect(await file?.blob()).toMatchObject({ type: 'image/png', size: 3 })
    const stream = (await client.blobs.get('copy'))?.stream
    expect(await new Response(stream).text()).toBe('…')
  })

  test('a stream whose size is wrong is not stored', async () => {
    for (const size of [6, 8]) {
      await expect(client.blobs.set('wrong', Readable.from([bytes]), { size })).rejects.toThrow()
      expect(await client.blobs.get('wrong')).toBeUndefined()
    }
  })

  test.each([
    ['a Response', new Response('x')],
    ['an object', { a: 1 }],
    ['a missing file', undefined],
  ])('%s is refused before anything is sent', async (_kind, content) => {
    const failure = { code: 'INVALID_ARGUMENT', message: 'the content must be text, bytes, a file or a stream' }
    await expect(client.blobs.set('a', content as unknown as string)).rejects.toMatchObject(failure)
  })

  test('a file is not replaced if `overwrite` is false', async () => {
    await client.blobs.set('kept', 'old')
    await expect(client.blobs.set('kept', 'new', { overwrite: false })).rejects.toMatchObject({ code: 'BLOB_EXISTS' })
  })
})

test.each(Object.entries(CONTENTS))('%s is stored exactly, or the old file stays', async (name, [, outcome]) => {
  expect(await outcomeOf(name, connect(url(), key), runInNewContext)).toBe(outcome)
})

describe('a link to a file', () => {
  test('works without a key, for this file only', async () => {
    const client = connect(url(), key)
    await client.blobs.set('a b/ü.txt', 'content')
    await client.blobs.set('other', 'x')
    const link = await client.blobs.url('a b/ü.txt', { expiresIn: 60 })
    expect(await (await fetch(link)).text()).toBe('content')
    const other = new URL(link)
    for (const name of ['other', 'a b/ü.txt.old']) {
      other.searchParams.set('key', name)
      expect([name, (await fetch(other)).status]).toEqual([name, 403])
    }
    const token = other.searchParams.get('token') ?? ''
    await expect(client.withKey(token).blobs.keys('a b/ü.txt')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
    const derived = await linkTokenOf(token, 'a b/ü.txt.old')
    await expect(client.withKey(derived).blobs.get('a b/ü.txt.old')).rejects.toMatchObject({
      code: 'PERMISSION_DENIED',
    })
    // Earlier releases would reject `keys`.
    expect(JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())).toEqual({
      permissions: ['read'],
      spaces: ['blob'],
      key_prefixes: ['a b/ü.txt'],
      exp: expect.any(Number),
    })
    await expect(client.blobs.url('a', { expiresIn: 100_000 })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    client.close()
  })

  test('contains the token of a page only if that cannot change anything', async () => {
    const server = connect(url(), key)
    await server.blobs.set('logo', 'content')
    const page = connect(url(), () => server.keys.createToken({ permissions: ['read'], allKeys: true }))
    expect(await (await fetch(await page.blobs.url('logo'))).text()).toBe('content')
    const editor = connect(url(), () => server.keys.createToken({ permissions: ['read', 'write'], allKeys: true }))
    const link = new URL(await editor.blobs.url('logo'))
    expect(await (await fetch(link)).text()).toBe('content')
    const token = link.searchParams.get('token') ?? ''
    const { blobs, values } = server.withKey(token)
    for (const refused of [
      () => blobs.set('logo', 'x'),
      () => blobs.get('logo2'),
      () => blobs.keys('logo'),
      () => values.get('logo'),
    ])
      await expect(refused()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
    const [header, claims, signature = ''] = token.split('.')
    const mac = Buffer.from(signature, 'base64url').subarray(0, 32)
    for (const changed of [mac, Buffer.concat([mac, Buffer.from('other')])]) {
      const holder = server.withKey(`${header}.${claims}.${changed.toString('base64url')}`)
      await expect(holder.blobs.get('other')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
    }
    const uploader = server.withKey(await server.keys.createToken({ permissions: ['write'], allKeys: true }))
    expect((await fetch(await uploader.blobs.url('logo'))).status).toBe(403)
    for (const client of [server, page, editor]) client.close()
  })

  /** A client whose clock is wrong by `offsetMs`. */
  const clientAt = (offsetMs: number, apiKey: ApiKey): InsiClient =>
    connect(url(), apiKey, { clock: { ...systemClock, nowMs: () => Date.now() + offsetMs } })
  const HOUR_MS = 3_600_000
  const tokenLeft = (leftMs: number) =>
    clientAt(leftMs - HOUR_MS, key).keys.createToken({ permissions: ['read'], allKeys: true })

  test.each([-1_000, 30_000])('has a new token if the one of the page has %d ms left', async (leftMs) => {
    await clientAt(0, key).blobs.set('logo', 'content')
    const tokens = [await tokenLeft(leftMs), await tokenLeft(HOUR_MS)]
    const newer = await linkTokenOf(tokens[1] ?? '', 'logo')
    const page = clientAt(0, () => tokens.shift() ?? '')
    for (const link of [
      ...(await Promise.all([page.blobs.url('logo'), page.blobs.url('logo')])),
      await page.blobs.url('logo'),
    ]) {
      expect(new URL(link).searchParams.get('token')).toBe(newer)
      expect((await fetch(link)).status).toBe(200)
    }
  })

  test('is refused if there is only an expired token, but not if the clock of the page is ahead', async () => {
    const expired = await tokenLeft(-1_000)
    for (const apiKey of [expired, () => expired]) {
      await expect(clientAt(0, apiKey).blobs.url('logo')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
    }
    const valid = await tokenLeft(HOUR_MS)
    expect(await clientAt(2 * HOUR_MS, valid).blobs.url('logo')).toContain(await linkTokenOf(valid, 'logo'))
  })

  test('cannot be signed with the root key, and neither can a token', async () => {
    const root = clientAt(0, ROOT_KEY)
    const rights = { permissions: ['read'] } as const
    const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('not the root key') }
    await expect(root.blobs.url('logo')).rejects.toMatchObject(refusal)
    await expect(root.keys.createToken(rights)).rejects.toMatchObject(refusal)
    await expect(clientAt(0, await tokenLeft(HOUR_MS)).keys.createToken(rights)).rejects.toMatchObject(refusal)
  })
})

test('an upload reports its progress, is removed if it is aborted, and is listed with its size', async () => {
  const client = connect(url(), await node.createKey())
  const file = new Blob([new Uint8Array(1024 * 1024)], { type: 'image/png' })
  const steps: number[] = []
  await client.blobs.set('p/1', file, { onProgress: (bytes) => steps.push(bytes / 1024) })
  expect(steps).toEqual([0, 256, 512, 768, 1024])
  const controller = new AbortController()
  const onProgress = (bytes: number): void => (bytes > 0 ? controller.abort() : undefined)
  await expect(client.blobs.set('p/2', file, { onProgress, signal: controller.signal })).rejects.toBeDefined()
  const token = await client.keys.createToken({ permissions: ['write'], allKeys: true })
  await eventually('the upload is removed', async () =>
    (await node.call('public', '/db/api/v1/blob/uploads', { token })).text.includes('p/2') ? undefined : true,
  )
  const listed = { key: 'p/1', size: file.size, type: 'image/png', uploadedAt: expect.any(String) }
  expect(await client.blobs.entries('p/')).toEqual({ blobs: [listed], next: null })
  expect(await client.blobs.entries('p/', { limit: 1 })).toEqual({ blobs: [listed], next: 'p/1' })
  client.close()
})

test('a link stays the same for 15 minutes, unless its lifetime is given', async () => {
  let nowMs = 0
  const client = connect(url(), key, { clock: { ...systemClock, nowMs: () => nowMs } })
  const link = await client.blobs.url('a')
  const exact = await client.blobs.url('a', { expiresIn: 3_600 })
  nowMs = 899_999
  expect(await client.blobs.url('a', { expiresIn: 3_600 })).not.toBe(exact)
  expect(await client.blobs.url('a')).toBe(link)
  nowMs += 1
  expect(await client.blobs.url('a')).not.toBe(link)
  client.close()
})

test('a cut file is noticed if a proxy has compressed it', async () => {
  const proxy = await ScriptedServer.start()
  const client = connect(`http://${proxy.address}`, 'key')
  proxy.script = () => (response) =>
    void response.writeHead(200, { 'Content-Encoding': 'gzip', 'X-Blob-Size': '1000' }).end(gzipSync('the start'))
  try {
    await expect((await client.blobs.get('cut'))?.text()).rejects.toThrow('ended before it was complete')
  } finally {
    client.close()
    await proxy.stop()
  }
})

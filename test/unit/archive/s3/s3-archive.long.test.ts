import { randomBytes } from 'node:crypto'
import dns from 'node:dns'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { hasWrongCredentials, isDenied, isMissingObject } from '../../../../src/archive/archive.ts'
import type { Archive } from '../../../../src/archive/archive.ts'
import { outlineLog } from '../../../../src/archive/catalog/long-log.ts'
import { openLocation, openSource } from '../../../../src/archive/location.ts'
import { eventually } from '../../../support/eventually.ts'
import { S3Server } from '../../../support/s3-server.ts'
import { run } from '../../cli/run.ts'

const KEY_ID = 'AKIDTEST'
const SECRET = 'never-to-be-told'
const NAMES = ['20261121T031500Z', '20261122T031500Z', '20261123T031500Z'].map((time) => `insi-0ea36cf1-${time}.insi`)
const VARIABLES = [
  'AWS_ENDPOINT_URL_S3',
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_REGION',
  'AWS_MAX_ATTEMPTS',
  'AWS_S3_ADDRESSING_STYLE',
] as const

let server: S3Server
const before = Object.fromEntries(VARIABLES.map((name) => [name, process.env[name]]))
beforeEach(async () => {
  server = new S3Server('kept', KEY_ID)
  process.env['AWS_ENDPOINT_URL_S3'] = await server.start()
  process.env['AWS_ACCESS_KEY_ID'] = KEY_ID
  process.env['AWS_SECRET_ACCESS_KEY'] = SECRET
  process.env['AWS_REGION'] = 'us-east-1'
})
afterEach(async () => {
  await server.stop()
  for (const name of VARIABLES) {
    if (before[name] === undefined) delete process.env[name]
    else process.env[name] = before[name]
  }
})

async function archiveOf(place: string): Promise<Archive> {
  const location = await openLocation(place)
  if (location.type !== 'archive') throw new Error('not an archive')
  return location.archive
}

async function write(archive: Archive, name: string, content: Buffer, estimateBytes = 0): Promise<void> {
  await archive.write(
    name,
    (target) => pipeline(Readable.from(content), target),
    async () => estimateBytes,
  )
}

test('backups are written, listed page by page, read and removed below their prefix', async () => {
  const archive = await archiveOf('s3://kept/insi/prod')
  for (const name of NAMES) await write(archive, name, Buffer.from(name))
  server.objects.set('insi/prod/other.txt', Buffer.from(''))
  server.objects.set(`insi/prod/deeper/${NAMES[0]}`, Buffer.from(''))
  expect((await archive.list()).map(({ name, sizeBytes }) => [name, sizeBytes])).toEqual(
    NAMES.map((name) => [name, name.length]),
  )
  const newest = await openSource('s3://kept/insi/prod/', null)
  expect([newest.name, String(await buffer(await newest.open()))]).toEqual([NAMES[2], NAMES[2]])
  const one = await openSource(`s3://kept/insi/prod/${NAMES[0]}`, null)
  expect(String(await buffer(await one.open()))).toBe(NAMES[0])
  await archive.remove(NAMES[0] ?? '')
  expect([...server.objects.keys()]).not.toContain(`insi/prod/${NAMES[0]}`)
})

test('a large backup is uploaded in parts and only appears when all of them are there', async () => {
  const archive = await archiveOf('s3://kept/')
  const content = randomBytes(33 * 2 ** 20)
  await write(archive, NAMES[0] ?? '', content)
  expect(server.objects.get(NAMES[0] ?? '')?.equals(content)).toBe(true)
  expect(server.uploads.size).toBe(0)
})

test('a backup that would need more than 10,000 parts gets larger ones', async () => {
  const archive = await archiveOf('s3://kept/')
  const content = randomBytes(17 * 2 ** 20)
  server.refusedFromPart = 1
  await write(archive, NAMES[0] ?? '', content, 10_000 * content.length)
  expect(server.objects.get(NAMES[0] ?? '')?.equals(content)).toBe(true)
})

test('a download continues after a lost connection, as long as it makes progress', async () => {
  const archive = await archiveOf('s3://kept/')
  const content = randomBytes(2 ** 20)
  server.objects.set('backup.insi', content)
  server.brokenDownloads = 5
  expect((await buffer(await archive.read('backup.insi'))).equals(content)).toBe(true)
  server.objects.set('backup.insi', Buffer.of(1))
  server.brokenDownloads = 100
  await expect(archive.read('backup.insi').then(buffer)).rejects.toThrow('s3://kept/ cannot be read')
})

test('a download that its reader ends is not continued', async () => {
  server.objects.set('backup.insi', randomBytes(2 ** 20))
  const file = await (await archiveOf('s3://kept/')).read('backup.insi')
  const closed = new Promise((resolve) => file.once('close', resolve))
  const chunks = file[Symbol.asyncIterator]()
  await chunks.next()
  await chunks.return?.()
  await closed
  expect(server.downloads).toEqual(['backup.insi'])
})

test('the list of backups only reads the newest one, and gives up if that gets no answer', async () => {
  for (const name of NAMES) server.objects.set(name, Buffer.from('age-encryption.org/v1\n'))
  const list = async () => (await run(['cluster', 'backups', 's3://kept/'])).stdout
  server.stallsDownloads = true
  expect(await list()).toMatch(/ago\nNewest backup: encryption unknown/)
  expect(server.downloads.filter((key) => key !== NAMES[2])).toEqual([])
})

test('the writer learns about a failure in the middle of an upload, and nothing is left behind', async () => {
  server.refusedFromPart = 2
  const archive = await archiveOf('s3://kept/')
  const large = write(archive, NAMES[0] ?? '', Buffer.alloc(33 * 2 ** 20))
  await expect(large).rejects.toThrow('s3://kept/ cannot be written to: access is denied (AccessDenied)')
  expect([server.objects.size, server.uploads.size]).toEqual([0, 0])
})

test.each([
  [{ status: 503, code: 'SlowDown', body: 'Reduce your request rate' }, 'Reduce your request rate (HTTP 503)'],
  [{ status: 403, code: 'AccessDenied', body: 'no kms:Decrypt' }, 'access is denied (AccessDenied): no kms:Decrypt'],
  [{ status: 429, body: '' }, 'the storage responded with HTTP 429'],
  [{ status: 413, body: '<html><body><hr></body></html>' }, 'the storage responded with HTTP 413'],
])('a part that is rejected with %j fails with the reason', async (refusal, reason) => {
  process.env['AWS_MAX_ATTEMPTS'] = '1'
  Object.assign(server, { refusal, refusedFromPart: 2 })
  const large = write(await archiveOf('s3://kept/'), NAMES[0] ?? '', Buffer.alloc(17 * 2 ** 20))
  await expect(large).rejects.toThrow(`s3://kept/ cannot be written to: ${reason}`)
  expect(server.refusedParts).toBe(1)
})

test('a slow writer also learns why the upload failed', async () => {
  server.refusedFromPart = 1
  const archive = await archiveOf('s3://kept/')
  async function* slow(): AsyncGenerator<Buffer> {
    for (let count = 0; count < 17; count++) yield Buffer.alloc(2 ** 20)
    await eventually('a part is refused', () => (server.refusedParts > 0 ? true : undefined))
    for (let count = 0; count < 17; count++) yield Buffer.alloc(2 ** 20)
  }
  const written = archive.write(
    NAMES[0] ?? '',
    (target) => pipeline(slow(), target),
    async () => 0,
  )
  await expect(written).rejects.toThrow('s3://kept/ cannot be written to: access is denied (AccessDenied)')
  expect(server.uploads.size).toBe(0)
})

test('a bucket with Object Lock accepts small and large backups, because they have checksums', async () => {
  server.isLocked = true
  const archive = await archiveOf('s3://kept/')
  for (const [index, sizeBytes] of [100, 17 * 2 ** 20].entries()) {
    const content = randomBytes(sizeBytes)
    await write(archive, NAMES[index] ?? '', content)
    expect(server.objects.get(NAMES[index] ?? '')?.equals(content)).toBe(true)
  }
})

describe('storage that only accepts the bucket in the host name', () => {
  const { lookup } = dns
  beforeEach(() => {
    server.needsVirtualHost = true
    process.env['AWS_ENDPOINT_URL_S3'] = process.env['AWS_ENDPOINT_URL_S3']?.replace('127.0.0.1', 'storage.test')
    // The storage's domain and all names below it belong to the test's server.
    dns.lookup = ((_name: string, ...rest: [dns.LookupOptions, () => void]) => {
      lookup('127.0.0.1', ...rest)
    }) as typeof lookup
  })
  afterEach(() => {
    dns.lookup = lookup
  })

  test('is detected', async () => {
    const archive = await archiveOf('s3://kept/insi/')
    const content = randomBytes(17 * 2 ** 20)
    await write(archive, NAMES[0] ?? '', content)
    expect(server.objects.get(`insi/${NAMES[0]}`)?.equals(content)).toBe(true)
    expect(await (await archiveOf('s3://kept/insi/')).list()).toHaveLength(1)
  })

  test('can be configured', async () => {
    process.env['AWS_S3_ADDRESSING_STYLE'] = 'path'
    await expect((await archiveOf('s3://kept/')).list()).rejects.toThrow('AWS_S3_ADDRESSING_STYLE=virtual')
    process.env['AWS_S3_ADDRESSING_STYLE'] = 'virtual'
    expect(await (await archiveOf('s3://kept/')).list()).toEqual([])
    process.env['AWS_S3_ADDRESSING_STYLE'] = 'host'
    await expect(archiveOf('s3://kept/')).rejects.toThrow('must be auto, path or virtual, not host')
    process.env['AWS_S3_ADDRESSING_STYLE'] = ''
    expect(await (await archiveOf('s3://kept/')).list()).toEqual([])
  })

  test('other storage does not look empty with this setting', async () => {
    Object.assign(server, { ignoresHost: true, needsVirtualHost: false })
    process.env['AWS_S3_ADDRESSING_STYLE'] = 'virtual'
    await expect((await archiveOf('s3://kept/')).list()).rejects.toThrow('the response does not list the bucket')
  })
})

test('a source that fails midway leaves neither an object nor parts behind', async () => {
  const archive = await archiveOf('s3://kept/')
  async function* broken(): AsyncGenerator<Buffer> {
    for (let count = 0; count < 33; count++) yield Buffer.alloc(2 ** 20)
    await eventually('parts are there', () => ([...server.uploads.values()][0]?.size === 2 ? true : undefined))
    throw new Error('the node went away')
  }
  const written = archive.write(
    NAMES[0] ?? '',
    (target) => pipeline(broken(), target),
    async () => 0,
  )
  await expect(written).rejects.toThrow('the node went away')
  expect([server.objects.size, server.uploads.size]).toEqual([0, 0])
})

test('a server that accepts everything, such as a login page, does not count as storage', async () => {
  const page = createServer((request, response) => void request.resume().once('end', () => response.end('<html>')))
  await new Promise<void>((resolve) => page.listen(0, '127.0.0.1', resolve))
  process.env['AWS_ENDPOINT_URL_S3'] = `http://127.0.0.1:${(page.address() as AddressInfo).port}`
  const archive = await archiveOf('s3://kept/')
  await expect(write(archive, NAMES[0] ?? '', Buffer.from('x'))).rejects.toThrow(
    's3://kept/ cannot be written to: the answer is not from S3 storage. Check AWS_ENDPOINT_URL_S3',
  )
  page.closeAllConnections()
  page.close()
})

test('errors are readable and never contain a secret', async () => {
  await expect((await archiveOf('s3://missing/')).list()).rejects.toThrow(
    's3://missing/ cannot be read: the bucket does not exist',
  )
  await expect(openSource('s3://kept/', null)).rejects.toThrow('s3://kept/ has no backup')
  const none = await openSource(`s3://kept/${NAMES[0]}`, null)
  await expect(none.open()).rejects.toThrow('the backup does not exist')
  process.env['AWS_ACCESS_KEY_ID'] = 'AKIDOTHER'
  const denied = (await archiveOf('s3://kept/')).list()
  await expect(denied).rejects.toThrow('access is denied (InvalidAccessKeyId)')
  await expect(denied).rejects.not.toThrow(SECRET)
  process.env['AWS_ACCESS_KEY_ID'] = KEY_ID
  delete process.env['AWS_REGION']
  await expect((await archiveOf('s3://kept/')).list()).rejects.toThrow('set AWS_REGION')
  process.env['AWS_REGION'] = 'us-east-1'
  process.env['AWS_ENDPOINT_URL_S3'] = 'http://127.0.0.1:1'
  await expect((await archiveOf('s3://kept/')).list()).rejects.toThrow('does not respond (ECONNREFUSED)')
  for (const endpoint of ['127.0.0.1:1', 'localhost:1']) {
    process.env['AWS_ENDPOINT_URL_S3'] = endpoint
    await expect((await archiveOf('s3://kept/')).list()).rejects.toThrow('must start with https:// or http://')
  }
  await expect(openLocation('s3:///insi/')).rejects.toThrow('must contain a bucket')
})

test('a writer that fails after its last byte leaves the object of another writer alone', async () => {
  server.objects.set('same', Buffer.from('first'))
  const written = (await archiveOf('s3://kept/')).write(
    'same',
    async (target) => {
      await pipeline(Readable.from('second'), target)
      throw new Error('the checksum is wrong')
    },
    async () => 0,
  )
  await expect(written).rejects.toThrow('the checksum is wrong')
  expect(String(server.objects.get('same'))).toBe('first')
})

test.each(['obey', 'reject', 'ignore'] as const)('create keeps the first object if conditions: %s', async (mode) => {
  server.conditions = mode
  const archive = await archiveOf('s3://kept/insi/')
  await archive.create('claim-2', 'another name')
  for (const text of ['first', 'second']) await archive.create('claim', text)
  expect(String(server.objects.get('insi/claim'))).toBe('first')
})

test('folders are found on every page', async () => {
  for (const key of ['a', 'b', 'c/1', 'c/2', 'd', 'e/f/1']) server.objects.set(`insi/${key}`, Buffer.of())
  expect(await (await archiveOf('s3://kept/insi/')).folders()).toEqual(['c', 'e'])
})

test('storage without versions hides nothing, but storage that denies listing them may', async () => {
  const archive = await archiveOf('s3://kept/')
  expect(await archive.hiddenNames()).toEqual([])
  server.versions = { status: 403, body: '', code: 'AccessDenied' }
  expect(await archive.hiddenNames()).toBeNull()
  server.versions = { status: 403, body: '', code: 'SignatureDoesNotMatch' }
  await expect(archive.hiddenNames()).rejects.toThrow('SignatureDoesNotMatch')
})

const versionsPage = (content: string, isTruncated = true) => ({
  status: 200,
  body: `<ListVersionsResult>${content}<IsTruncated>${isTruncated}</IsTruncated></ListVersionsResult>`,
})
const lastMarker = (key: string): string =>
  `<DeleteMarker><Key>${key}</Key><IsLatest>true</IsLatest></DeleteMarker><NextKeyMarker>${key}</NextKeyMarker>`

test('a hidden object is found behind bare delete markers, and a truncated listing proves nothing', async () => {
  const archive = await archiveOf('s3://kept/')
  server.versions = versionsPage(lastMarker('a'))
  server.laterVersions.set('a', versionsPage(lastMarker('b')))
  server.laterVersions.set('b', versionsPage('<Version><Key>b</Key></Version>', false))
  expect(await archive.hiddenNames()).toEqual(['b'])
  server.laterVersions.set('b', versionsPage(''))
  await expect(archive.hiddenNames()).rejects.toThrow('incomplete')
})

test('a source of credentials that fails is worth another attempt', () => {
  expect(hasWrongCredentials(new Error('', { cause: { name: 'CredentialsProviderError' } }))).toBe(false)
})

test('a missing permission differs from wrong credentials, and a missing object from a missing bucket', async () => {
  const archive = await archiveOf('s3://kept/')
  expect(await archive.read('none').catch(isMissingObject)).toBe(true)
  expect(await (await archiveOf('s3://missing/')).read('none').catch(isMissingObject)).toBe(false)
  server.refusedFromPart = 1
  expect(await write(archive, 'large', Buffer.alloc(17 * 2 ** 20)).catch(isDenied)).toBe(true)
  process.env['AWS_ACCESS_KEY_ID'] = 'AKIDOTHER'
  expect(await (await archiveOf('s3://kept/')).create('claim', '').catch(isDenied)).toBe(false)
})

test('a listing that does not say where it continues is an error', async () => {
  for (const name of NAMES) server.objects.set(name, Buffer.of())
  server.omitsToken = true
  const archive = await archiveOf('s3://kept/')
  await expect(archive.names()).rejects.toThrow('the listing is incomplete')
  await expect(archive.folders()).rejects.toThrow('the listing is incomplete')
})

test('a long listing never sends a token together with a name to start after', async () => {
  const names = ['10', '11', '1a', '1b', '1c', '1d', '1e', '1f']
  for (const name of names) server.objects.set(name, Buffer.of())
  expect((await (await archiveOf('s3://kept/')).names()).toSorted()).toEqual(names)
})

test('an outline has the whole log, even if a page fails once', async () => {
  for (let at = 80; at < 120; at++) server.objects.set(`log/0ea36cf1-${at}-${at + 1}-1.log`, Buffer.of())
  server.refusedPages = 1
  const outline = await outlineLog(await archiveOf('s3://kept/log'))
  expect(outline).toMatchObject({ objects: [{ after: 80, through: 120 }], objectCount: 40 })
})

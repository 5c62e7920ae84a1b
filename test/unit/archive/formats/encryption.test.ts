// Stored objects with and without age keys.
import { Decrypter, generateHybridIdentity, generateIdentity, identityToRecipient } from 'age-encryption'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { decrypted, encrypted, hasAgeHeader, keyWarning } from '../../../../src/archive/formats/encryption.ts'

const CONTENT = randomBytes(200_000)
const [KEY, OTHER] = await Promise.all([generateIdentity(), generateIdentity()])

function through(step: typeof decrypted | typeof encrypted, keys: string | null, bytes: Buffer): Promise<Buffer> {
  if (keys === null) delete process.env['INSI_BACKUP_KEY']
  else process.env['INSI_BACKUP_KEY'] = keys
  return buffer(step(Readable.from([bytes.subarray(0, 5), bytes.subarray(5)])))
}
afterEach(() => {
  delete process.env['INSI_BACKUP_KEY']
  delete process.env['INSI_BACKUP_KEY_FILE']
})

test('each key opens what was stored, also without Insi, and a public key is enough to store', async () => {
  const stored = await through(encrypted, `${await identityToRecipient(KEY)}\n${OTHER}`, CONTENT)
  expect(stored.includes(CONTENT.subarray(0, 16))).toBe(false)
  for (const key of [KEY, OTHER]) expect((await through(decrypted, key, stored)).equals(CONTENT)).toBe(true)
  const age = new Decrypter()
  age.addIdentity(KEY)
  expect(CONTENT.equals(await age.decrypt(stored))).toBe(true)
})

test('what was stored before there was a key still opens', async () => {
  expect((await through(decrypted, KEY, await through(encrypted, null, CONTENT))).equals(CONTENT)).toBe(true)
})

test.each(['utf8', 'utf16le'] as const)(
  'the file from age-keygen works as Windows saves it in %s',
  async (encoding) => {
    const stored = await through(encrypted, KEY, CONTENT)
    const directory = await mkdtemp(path.join(tmpdir(), 'insi-key-'))
    const file = (process.env['INSI_BACKUP_KEY_FILE'] = path.join(directory, 'key.txt'))
    await writeFile(file, `\uFEFF# created: today\r\n# public key: age1…\r\n${KEY}\r\n`, encoding)
    expect((await through(decrypted, null, stored)).equals(CONTENT)).toBe(true)
    await rm(directory, { recursive: true })
  },
)

test.each(['', '# nothing', 'a password', KEY.slice(0, -1)])('nothing is stored with the key %#', async (keys) => {
  const message = await through(encrypted, keys, CONTENT).then(() => '', String)
  expect(message).toContain('INSI_BACKUP_KEY has')
  expect(message).not.toContain(KEY.slice(20, 40))
})

test('a key in place of the name of its file stays secret', async () => {
  process.env['INSI_BACKUP_KEY_FILE'] = KEY
  await expect(through(encrypted, null, CONTENT)).rejects.toThrow(
    /^the file in INSI_BACKUP_KEY_FILE cannot be read \(ENOENT\).$/,
  )
})

test('a missing or wrong key is not called damage, and damage is', async () => {
  const stored = await through(encrypted, KEY, CONTENT)
  await expect(through(decrypted, null, stored)).rejects.toThrow('is encrypted. Set INSI_BACKUP_KEY_FILE')
  await expect(through(decrypted, OTHER, stored)).rejects.toThrow(/another key.*header is damaged/)
  const endless = Buffer.concat([stored.subarray(0, 22), Buffer.alloc(2 ** 20, 'a')])
  for (const damaged of [stored.subarray(0, 60), stored.subarray(0, -1), Buffer.concat([stored, CONTENT]), endless])
    await expect(through(decrypted, KEY, damaged)).rejects.toMatchObject({ code: 'SNAPSHOT_CORRUPT' })
})

test('a location that fails while it is read is not called damage', async () => {
  const stored = await through(encrypted, KEY, CONTENT)
  const failing = async function* () {
    yield stored.subarray(0, 100_000)
    throw new Error('the connection was lost')
  }
  await expect(buffer(decrypted(failing()))).rejects.toThrow('the connection was lost')
})

test('the first bytes show whether an object is encrypted, and its source is closed', async () => {
  const stored = await through(encrypted, KEY, CONTENT)
  const source = Readable.from([stored.subarray(0, 5), stored.subarray(5, 50), stored.subarray(50)])
  expect(await hasAgeHeader(source)).toBe(true)
  expect([source.destroyed, source.readableEnded]).toEqual([true, false])
  for (const chunks of [[CONTENT], []]) expect(await hasAgeHeader(Readable.from(chunks))).toBe(false)
})

test('a classic key beside a post-quantum one gets a warning', async () => {
  const hybrid = await generateHybridIdentity()
  const warningFor = (...keys: string[]) => {
    process.env['INSI_BACKUP_KEY'] = keys.join('\n')
    return keyWarning()
  }
  expect(await keyWarning()).toBeNull()
  expect(await warningFor(KEY, OTHER)).toBeNull()
  expect(await warningFor(hybrid, await identityToRecipient(hybrid))).toBeNull()
  expect(await warningFor(hybrid, KEY)).toContain('post-quantum')
  expect(await warningFor(await identityToRecipient(hybrid), KEY)).toContain('post-quantum')
})

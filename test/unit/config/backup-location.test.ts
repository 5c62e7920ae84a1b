// Addresses of storage that is not supported must not be taken for paths.
import { openLocation } from '../../../src/archive/location.ts'
import { SECRET_LINE, faultsOf, parse, singleNodeFile } from './cluster-file.ts'

const FORMS = /is not supported.*a local path or s3:\/\/BUCKET\/PREFIX\//
const fileWith = (option: string, text: string): string =>
  singleNodeFile(SECRET_LINE, 'backup:', '  restore: latest', `  ${option}: ${JSON.stringify(text)}`)

test.each([
  'gs://bucket/x/',
  'https://storage.example.org/bucket/now.insi',
  'S3://bucket/x/',
  's3:/bucket',
  's3:bucket/x/',
  's3//bucket/x/',
  ' s3://bucket/x/',
  'azure://container/x/',
  'file:///var/backups/',
  'arn:aws:s3:::bucket',
  'storage.example.org:/backups/',
  'me@storage.example.org:/backups/',
])('%p is refused by commands and in the configuration', async (text) => {
  await expect(openLocation(text)).rejects.toMatchObject({
    name: 'ArchiveError',
    message: expect.stringMatching(FORMS),
  })
  for (const option of ['location', 'restoreFrom'])
    expect(faultsOf(fileWith(option, text))).toEqual([expect.stringMatching(`backup.${option}.*${FORMS.source}`)])
})

test.each(['backups/', '/var/gs://x/', './gs:/bucket/', 's3/', 'files:old/', 'insi-2026-12-30T12:22:52Z/'])(
  '%p is a path',
  async (text) => {
    expect(await openLocation(text)).toMatchObject({ type: 'archive', name: null })
    expect(parse(fileWith('location', text)).config.backup.location).not.toBeNull()
  },
)

test('an address in quotes is refused by commands and by nodes', async () => {
  const text = '"s3://bucket/x/"'
  await expect(openLocation(text)).rejects.toThrow('Remove the quotes')
  expect(() => parse(fileWith('location', text))).toThrow('Remove the quotes')
})

test('the error names the S3 endpoint of Google Cloud Storage', async () => {
  for (const text of ['gs://bucket/', 'gcs://bucket/', 'https://storage.googleapis.com/bucket/'])
    await expect(openLocation(text)).rejects.toThrow('AWS_ENDPOINT_URL_S3=https://storage.googleapis.com')
})

test('the error does not repeat a password in the address', async () => {
  const text = 'sftp://me:hidden@storage.example.org/'
  const environment = { INSI_BACKUP_LOCATION: text }
  const faults = faultsOf(singleNodeFile(SECRET_LINE), { environment })
  const error = await openLocation(text).catch(String)
  expect([...faults, error]).toEqual([expect.stringMatching(FORMS), expect.stringMatching(FORMS)])
  expect(JSON.stringify([faults, error])).not.toContain('hidden')
})

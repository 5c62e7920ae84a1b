// A running program uses the credentials that INSI_BACKUP_ENV_DIR has now, on a real server that checks signatures.
import { rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { isDenied } from '../../src/archive/archive.ts'
import { openDirectory } from '../../src/archive/location.ts'
import { storageForTests } from './storage.ts'

const { directory, server } = await storageForTests(['kept'])

const set = (name: string, value: string) => writeFile(path.join(directory, name), `${value}\n`)

test('an open location and its folders use a corrected endpoint and password', async () => {
  process.env['INSI_BACKUP_ENV_DIR'] = directory
  await set('AWS_ENDPOINT_URL_S3', 'no address')
  await set('AWS_SECRET_ACCESS_KEY', 'wrong-password')
  await set('AWS_SESSION_TOKEN', 'outdated')
  const archive = await openDirectory('s3://kept/insi/')
  const folder = archive.folder('log')
  await expect(folder.names()).rejects.toThrow('must start with https:// or http://')

  await set('AWS_ENDPOINT_URL_S3', server.environment.AWS_ENDPOINT_URL_S3)
  await rm(path.join(directory, 'AWS_SESSION_TOKEN'))
  const error = await folder.names().catch((found: unknown) => found)
  expect(String(error)).toMatch(/access is denied \(SignatureDoesNotMatch\)$/)
  expect(isDenied(error)).toBe(false)

  await set('AWS_SECRET_ACCESS_KEY', server.environment.AWS_SECRET_ACCESS_KEY)
  await folder.create('object', 'content')
  expect(await archive.folders()).toEqual(['log'])
})

// What a real server does when several writers create the same object, and when objects are deleted in a bucket with versions.
import { ListObjectVersionsCommand, PutBucketVersioningCommand } from '@aws-sdk/client-s3'
import { text } from 'node:stream/consumers'
import { openDirectory } from '../../src/archive/location.ts'
import { storageForTests } from './storage.ts'

const { client } = await storageForTests(['plain', 'versions'])

beforeAll(async () => {
  const VersioningConfiguration = { Status: 'Enabled' } as const
  await client.send(new PutBucketVersioningCommand({ Bucket: 'versions', VersioningConfiguration }))
})

test.each(['plain', 'versions'])('all writers that create an object in %s read the same one back', async (Bucket) => {
  const archive = await openDirectory(`s3://${Bucket}/race/`)
  const claim = async (content: string): Promise<string> => {
    await archive.create('claim', content)
    return text(await archive.read('claim'))
  }
  expect(new Set(await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map(claim))).size).toBe(1)
  const { Versions } = await client.send(new ListObjectVersionsCommand({ Bucket, Prefix: 'race/' }))
  expect(Versions).toHaveLength(1)
})

test.each([
  ['plain', []],
  ['versions', ['log/deleted']],
])('deleted objects in %s leave %j hidden', async (bucket, hidden) => {
  const archive = await openDirectory(`s3://${bucket}/insi/`)
  for (const name of ['log/deleted', 'history/kept', 'again']) await archive.create(name, 'content')
  for (const name of ['log/deleted', 'again', 'never-stored']) await archive.remove(name)
  await archive.create('again', 'content')
  expect(await archive.hiddenNames()).toEqual(hidden)
  expect(await archive.folder('history').hiddenNames()).toEqual([])
  expect(await archive.folders()).toContain('history')
})

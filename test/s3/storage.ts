// Gives a file of tests a real S3 server, and points the environment at it.
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Archive } from '../../src/archive/archive.ts'
import { refreshBackupEnvironment } from '../../src/config/backup-environment.ts'
import { startMinio } from '../support/connections/minio.ts'

/** The client is the administrator. The directory is empty. */
export async function storageForTests(buckets: readonly string[], { hasTls = false } = {}) {
  const server = await startMinio('127.0.0.1', { hasTls })
  const original = { ...process.env }
  Object.assign(process.env, server.environment)
  const client = new S3Client(server.options)
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-s3-'))
  beforeAll(() => Promise.all(buckets.map((Bucket) => client.send(new CreateBucketCommand({ Bucket })))))
  afterAll(async () => {
    // The next file runs in the same process.
    for (const name of Object.keys(process.env)) delete process.env[name]
    refreshBackupEnvironment()
    Object.assign(process.env, original)
    client.destroy()
    await server.stop()
    await rm(directory, { recursive: true })
  })
  return { client, directory, server }
}

export const store = (archive: Archive, name: string, content: Buffer): Promise<void> =>
  archive.write(
    name,
    (target) => pipeline(Readable.from(content), target),
    async () => content.length,
  )

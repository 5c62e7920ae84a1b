// Stores backups in a bucket with Object Lock, on a real server that checks signatures and checksums. Unlike AWS, it also accepts
// uploads without a checksum, so test/unit/archive checks that they have one.
import {
  CreateBucketCommand,
  ListObjectVersionsCommand,
  PutObjectLockConfigurationCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import dns from 'node:dns'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { Archive } from '../../src/archive/archive.ts'
import { openLocation, removeSurplus } from '../../src/archive/location.ts'
import { eventually } from '../support/eventually.ts'
import { freePorts } from '../support/connections/ports.ts'

const DOMAIN = 'storage.test'
const START_TIMEOUT_MS = 30_000
const NAMES = ['insi-0ea36cf1-20261121T031500Z.insi', 'insi-0ea36cf1-20261122T031500Z.insi'] as const

const { lookup } = dns
let directory: string
let server: ChildProcess
let client: S3Client

beforeAll(async () => {
  const [port = 0, consolePort = 0] = await freePorts(2)
  directory = await mkdtemp(path.join(tmpdir(), 'insi-s3-'))
  const credentials = { accessKeyId: 'insi-test', secretAccessKey: 'insi-test-secret' }
  server = spawn(
    'minio',
    ['server', '--address', `127.0.0.1:${port}`, '--console-address', `127.0.0.1:${consolePort}`, directory],
    {
      stdio: 'ignore',
      env: {
        PATH: process.env['PATH'],
        HOME: directory,
        MINIO_ROOT_USER: credentials.accessKeyId,
        MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
        MINIO_DOMAIN: DOMAIN,
        MINIO_UPDATE: 'off',
      },
    },
  )
  const failed = once(server, 'error').then(([error]) => {
    throw new Error("These tests need the program minio on the PATH, for example from conda-forge's minio-server", {
      cause: error,
    })
  })
  const endpoint = `http://127.0.0.1:${port}`
  const isReady = () =>
    fetch(`${endpoint}/minio/health/ready`).then(
      ({ ok }) => (ok ? true : undefined),
      () => undefined,
    )
  await Promise.race([failed, eventually('the server is ready', isReady)])
  process.env['AWS_ACCESS_KEY_ID'] = credentials.accessKeyId
  process.env['AWS_SECRET_ACCESS_KEY'] = credentials.secretAccessKey
  process.env['AWS_REGION'] = 'us-east-1'
  process.env['AWS_ENDPOINT_URL_S3'] = endpoint
  client = new S3Client({ forcePathStyle: true })
  await client.send(new CreateBucketCommand({ Bucket: 'locked', ObjectLockEnabledForBucket: true }))
  const DefaultRetention = { Mode: 'COMPLIANCE', Days: 1 } as const
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention } } as const
  await client.send(new PutObjectLockConfigurationCommand({ Bucket: 'locked', ObjectLockConfiguration }))
}, START_TIMEOUT_MS)

afterAll(async () => {
  client.destroy()
  server.kill()
  await once(server, 'exit')
  await rm(directory, { recursive: true })
})

async function archiveOf(place: string): Promise<Archive> {
  const location = await openLocation(place)
  if (location.type !== 'archive') throw new Error('not an archive')
  return location.archive
}

async function store(archive: Archive, name: string, content: Buffer): Promise<void> {
  await archive.write(
    name,
    (target) => pipeline(Readable.from(content), target),
    async () => content.length,
  )
}

test('small and large backups are stored, and the lock keeps them even after --keep has removed them', async () => {
  const archive = await archiveOf('s3://locked/insi/')
  for (const [index, name] of NAMES.entries()) {
    const content = randomBytes(100 + index * 40 * 2 ** 20)
    await store(archive, name, content)
    expect((await buffer(await archive.read(name))).equals(content)).toBe(true)
  }
  await removeSurplus(archive, await archive.list(), { cluster: '0ea36cf1', keep: 1 })
  expect((await archive.list()).map(({ name }) => name)).toEqual([NAMES[1]])
  const { Versions = [] } = await client.send(new ListObjectVersionsCommand({ Bucket: 'locked' }))
  expect(Versions.map(({ Key }) => Key)).toEqual(NAMES.map((name) => `insi/${name}`))
})

test('the bucket can be in the host name', async () => {
  process.env['AWS_ENDPOINT_URL_S3'] = process.env['AWS_ENDPOINT_URL_S3']?.replace('127.0.0.1', DOMAIN)
  process.env['AWS_S3_ADDRESSING_STYLE'] = 'virtual'
  // The domain and all names below it belong to the server.
  dns.lookup = ((_name: string, ...rest: [dns.LookupOptions, () => void]) => {
    lookup('127.0.0.1', ...rest)
  }) as typeof lookup
  try {
    const archive = await archiveOf('s3://locked/other/')
    await store(archive, NAMES[0], Buffer.from('content'))
    expect(await archive.list()).toHaveLength(1)
  } finally {
    dns.lookup = lookup
  }
})

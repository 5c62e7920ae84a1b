// Runs a real S3 server with its data in a temporary directory.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { freePorts } from './ports.ts'
import { eventually } from '../eventually.ts'

export const DOMAIN = 'storage.test'

export type Minio = Awaited<ReturnType<typeof startMinio>>

export async function startMinio(host = '127.0.0.1') {
  const [port = 0, consolePort = 0] = await freePorts(2)
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-s3-'))
  const credentials = { accessKeyId: 'insi-test', secretAccessKey: randomUUID() }
  const server = spawn(
    'minio',
    ['server', '--address', `${host}:${port}`, '--console-address', `127.0.0.1:${consolePort}`, directory],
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
  const endpoint = `http://${host}:${port}`
  const isReady = () =>
    fetch(`${endpoint}/minio/health/ready`).then(
      ({ ok }) => (ok ? true : undefined),
      () => undefined,
    )
  await Promise.race([failed, eventually('the server is ready', isReady)])
  return {
    options: { credentials, endpoint, region: 'us-east-1', forcePathStyle: true },
    environment: {
      AWS_ACCESS_KEY_ID: credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
      AWS_REGION: 'us-east-1',
      AWS_ENDPOINT_URL_S3: endpoint,
    },
    async stop(): Promise<void> {
      server.kill()
      await once(server, 'exit')
      await rm(directory, { recursive: true })
    },
  }
}

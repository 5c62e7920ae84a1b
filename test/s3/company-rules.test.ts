// A real server with a private certificate, behind a real proxy. The bucket only accepts requests from the proxy, and uploads that ask for
// server-side encryption.
import { HeadObjectCommand } from '@aws-sdk/client-s3'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import type { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { inspect } from 'node:util'
import { openDirectory } from '../../src/archive/location.ts'
import { refreshBackupEnvironment } from '../../src/config/backup-environment.ts'
import { runInsid, startInsid } from '../cluster/insid-process.ts'
import type { InsidProcess } from '../cluster/insid-process.ts'
import { KMS_KEY } from '../support/connections/minio.ts'
import { freePorts } from '../support/connections/ports.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { S3Server } from '../support/s3-server.ts'
import { storageForTests, store } from './storage.ts'
import { PROXY_PASSWORD, PROXY_SOURCE, startTinyproxy } from './tinyproxy.ts'

type Variables = Readonly<Record<string, string>>

const MULTIPART_BYTES = 17 * 2 ** 20
const NO_KEYS = { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '', AWS_SESSION_TOKEN: '' }

const { client, directory, server } = await storageForTests(['strict', 'open'], { hasTls: true })
const endpoint = new URL(server.options.endpoint)
const proxy = await startTinyproxy(directory, endpoint.port)
let company: Variables

async function fileWith(name: string, content: string): Promise<string> {
  const file = path.join(directory, name)
  await mkdir(path.dirname(file), { recursive: true })
  await writeFile(file, content)
  return file
}

/** MinIO does not apply the policy of a bucket to its administrator, so the rules are in the policy of a session. */
async function restrictedKeys(): Promise<Variables> {
  const deny = { Effect: 'Deny', Resource: 'arn:aws:s3:::strict*' }
  const Statement = [
    { Effect: 'Allow', Action: 's3:*', Resource: 'arn:aws:s3:::strict*' },
    { ...deny, Action: 's3:*', Condition: { NotIpAddress: { 'aws:SourceIp': `${PROXY_SOURCE}/32` } } },
    { ...deny, Action: 's3:PutObject', Condition: { Null: { 's3:x-amz-server-side-encryption': 'true' } } },
  ]
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement })
  const body = new URLSearchParams({ Action: 'AssumeRole', Version: '2011-06-15', Policy }).toString()
  const { host, hostname, port, protocol } = endpoint
  const headers = { host, 'content-type': 'application/x-www-form-urlencoded' }
  const request = { method: 'POST', protocol, hostname, port: Number(port), path: '/', headers, body }
  const signed = await (await client.config.signer()).sign(request, { signingService: 'sts' })
  const { response } = await new NodeHttpHandler(server.options.requestHandler).handle(signed as never)
  const answer = await text(response.body as Readable)
  const field = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(answer)?.[1] ?? ''
  return {
    AWS_ACCESS_KEY_ID: field('AccessKeyId'),
    AWS_SECRET_ACCESS_KEY: field('SecretAccessKey'),
    AWS_SESSION_TOKEN: field('SessionToken'),
  }
}

beforeAll(async () => {
  company = {
    ...server.environment,
    ...(await restrictedKeys()),
    HOME: directory,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CA_BUNDLE: await fileWith('ca.pem', server.ca),
    AWS_S3_SERVER_SIDE_ENCRYPTION: `aws:kms=${KMS_KEY}`,
    HTTPS_PROXY: proxy.url,
    HTTP_PROXY: proxy.url,
  }
})

afterAll(() => proxy.stop())

function open(changes: Variables = {}, bucket = 'strict') {
  for (const name of Object.keys(process.env)) if (/^AWS_|^INSI_BACKUP|_PROXY$/i.test(name)) delete process.env[name]
  refreshBackupEnvironment()
  Object.assign(process.env, company, changes)
  return openDirectory(`s3://${bucket}/objects/`)
}

/** Lists the location with the real program, which reads the AWS configuration only once. */
const listWith = (changes: Variables) =>
  runInsid(['cluster', 'backups', 's3://strict/objects/'], {
    cwd: directory,
    program: 'insic',
    environment: { ...company, ...changes },
  })

test('a cluster is backed up, archived and restored, and the proxy only gets its requests for S3', async () => {
  const location = 's3://strict/cluster/'
  const environment = {
    ...company,
    INSI_BACKUP_LOCATION: location,
    INSI_BACKUP_RESTORE: 'latest',
    INSI_BACKUP_ARCHIVE_LOG: 'true',
  }
  const [lost, restored] = [
    await ProcessCluster.create({ nodeCount: 2 }),
    await ProcessCluster.create({ nodeCount: 1 }),
  ]
  const options = { cwd: directory, environment, program: 'insic' } as const
  const words = (command: string) => ['--config', lost.configPath, '--root', 'cluster', command, location]
  let archiver: InsidProcess | undefined
  try {
    for (const nodeId of lost.nodeIds) lost.start(nodeId, environment)
    await lost.ready()
    await lost.set('node0', 'early', 'in the backup')
    expect(await runInsid(words('backup'), options)).toMatchObject({ code: 0 })
    const { ended, output } = (archiver = startInsid(words('archive'), options))
    await eventually('the archive has begun', () => /Stored a full copy/.exec(output.stderr) ?? undefined)
    await lost.set('node1', 'late', 'in the archive')
    for (const nodeId of lost.nodeIds) await lost.end(nodeId, 'SIGTERM')
    archiver.kill('SIGTERM')
    await ended
    restored.start('node0', environment)
    await restored.ready()
    const values = [await restored.get('node0', 'early'), await restored.get('node0', 'late')]
    expect(values).toEqual(['in the backup', 'in the archive'])
    expect(new Set(proxy.requests())).toEqual(new Set([`CONNECT ${endpoint.host}`]))
    expect(output.stderr + lost.output('node0') + restored.output('node0')).not.toContain(PROXY_PASSWORD)
  } finally {
    archiver?.kill('SIGKILL')
    await Promise.all([lost.destroy(), restored.destroy()])
  }
})

test.each([
  ['AES256', { ServerSideEncryption: 'AES256' }],
  ['aws:kms', { ServerSideEncryption: 'aws:kms' }],
  [`aws:kms=arn:aws:kms:${KMS_KEY}`, { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: `arn:aws:kms:${KMS_KEY}` }],
])('with %s, every kind of upload is encrypted', async (setting, expected) => {
  const archive = (await open({ AWS_S3_SERVER_SIDE_ENCRYPTION: setting })).folder(setting)
  const large = randomBytes(MULTIPART_BYTES)
  await archive.create('claim', 'content')
  await store(archive, 'single', large.subarray(0, 3 * 2 ** 20))
  await store(archive, 'multipart', large)
  expect(await buffer(await archive.read('multipart'))).toEqual(large)
  for (const name of ['claim', 'single', 'multipart']) {
    const head = new HeadObjectCommand({ Bucket: 'strict', Key: `objects/${setting}/${name}` })
    expect(await client.send(head)).toMatchObject(expected)
  }
})

test.each([100, 15 * 2 ** 20, MULTIPART_BYTES])('a denied upload of %d bytes names the setting', async (sizeBytes) => {
  const archive = await open({ AWS_S3_SERVER_SIDE_ENCRYPTION: '' })
  await expect(store(archive, 'denied', Buffer.alloc(sizeBytes))).rejects.toThrow(
    'Access Denied. If the bucket requires server-side encryption, set AWS_S3_SERVER_SIDE_ENCRYPTION',
  )
})

test('a large upload through a proxy does not ask for a 100 Continue', async () => {
  const seen: unknown[] = []
  const standIn = createServer((request, response) => {
    seen.push([request.method, request.headers.expect])
    request.resume().on('end', () => response.writeHead(200, { etag: '"1"' }).end())
  })
  await once(standIn.listen(0, '127.0.0.1'), 'listening')
  try {
    const url = `http://127.0.0.1:${(standIn.address() as AddressInfo).port}`
    const archive = await open({ AWS_ENDPOINT_URL_S3: url, HTTP_PROXY: url })
    await store(archive, 'single', Buffer.alloc(3 * 2 ** 20))
    expect(seen).toEqual([['PUT', undefined]])
  } finally {
    standIn.close().closeAllConnections()
  }
})

test('NO_PROXY bypasses the proxy', async () => {
  const before = proxy.requests()
  const direct = { NO_PROXY: `.svc, ${endpoint.hostname}` }
  await expect((await open(direct)).names()).rejects.toThrow('access is denied')
  const archive = await open({ ...direct, ...server.environment, AWS_SESSION_TOKEN: '' }, 'open')
  await store(archive, 'direct', Buffer.alloc(MULTIPART_BYTES))
  expect(await archive.names()).toEqual(['direct'])
  expect(proxy.requests()).toEqual(before)
})

test('each problem names its cause and its setting, and never the password', async () => {
  const [closed = 0] = await freePorts(1)
  const wrong = `http://other:${PROXY_PASSWORD}@${proxy.address}`
  const plain = { AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${closed}` }
  const cases: [Variables, RegExp][] = [
    [{ AWS_CA_BUNDLE: '' }, /the certificate of 127.0.0.1 is not trusted .*Set AWS_CA_BUNDLE/],
    [{ AWS_CA_BUNDLE: '', HTTPS_PROXY: '' }, /is not trusted .*Set AWS_CA_BUNDLE/],
    [{ AWS_CA_BUNDLE: '~/missing' }, /the file ~\/missing in AWS_CA_BUNDLE or ca_bundle cannot be read \(ENOENT\)/],
    [{ AWS_CA_BUNDLE: await fileWith('text', 'text') }, /AWS_CA_BUNDLE or ca_bundle has no certificate in PEM/],
    [{ https_proxy: `insi:${PROXY_PASSWORD}@127.0.0.1:${closed}` }, /in https_proxy cannot be reached \(ECONNREFUSED/],
    [{ HTTPS_PROXY: proxy.address }, /in HTTPS_PROXY requires a valid user and password \(HTTP 407\)/],
    [{ HTTPS_PROXY: wrong }, /in HTTPS_PROXY requires a valid user and password/],
    [{ ...plain, HTTP_PROXY: proxy.address }, /in HTTP_PROXY requires a valid user and password \(HTTP 407\)/],
    [{ AWS_ENDPOINT_URL_S3: `https://127.0.0.1:${closed}` }, /does not connect to 127.0.0.1 \(HTTP 403\).*NO_PROXY/],
    [{ HTTPS_PROXY: `socks5://insi:${PROXY_PASSWORD}@${proxy.address}` }, /HTTPS_PROXY must look like/],
    [{ AWS_S3_SERVER_SIDE_ENCRYPTION: PROXY_PASSWORD }, /AWS_S3_SERVER_SIDE_ENCRYPTION must be AES256, aws:kms, or/],
  ]
  for (const [changes, expected] of cases) {
    const error: unknown = await open(changes)
      .then((archive) => archive.names())
      .catch((found: unknown) => found)
    expect(String(error)).toMatch(expected)
    expect(inspect(error, { depth: null })).not.toContain(PROXY_PASSWORD)
  }
})

test.each([
  ['refuses to connect to a node', '', 'HTTP/1.1 403'],
  ['has an invalid address', '\n', 'HTTPS_PROXY must look like'],
])('insic does not print the password if the proxy %s', async (_, suffix, expected) => {
  const environment = { HTTPS_PROXY: proxy.url + suffix, INSI_API_KEY: 'insi_k' }
  const words = ['--public', 'https://node.invalid', 'ping']
  const { stderr } = await runInsid(words, { cwd: directory, environment, program: 'insic' })
  expect(stderr).toContain(expected)
  expect(stderr).not.toContain(PROXY_PASSWORD)
})

test('an open location uses a corrected proxy and corrected certificates', async () => {
  const variable = await fileWith('variables/HTTPS_PROXY', proxy.address)
  const bundle = await fileWith('corrected.pem', '')
  const archive = await open({ INSI_BACKUP_ENV_DIR: path.dirname(variable), AWS_CA_BUNDLE: bundle })
  await expect(archive.names()).rejects.toThrow('has no certificate')
  await writeFile(bundle, server.ca)
  await expect(archive.names()).rejects.toThrow('HTTP 407')
  await writeFile(variable, `${proxy.url}\n`)
  expect(await archive.names()).toEqual([])
})

test('plain HTTP goes through HTTP_PROXY', async () => {
  const plain = new S3Server('plain', company['AWS_ACCESS_KEY_ID'] ?? '')
  const url = await plain.start()
  try {
    const content = randomBytes(MULTIPART_BYTES)
    await store(await open({ AWS_ENDPOINT_URL_S3: url }, 'plain'), 'large', content)
    expect(plain.objects.get('objects/large')).toEqual(content)
    expect(proxy.requests().filter((request) => request.startsWith(`PUT ${url}/plain/objects/large`))).toHaveLength(2)
  } finally {
    await plain.stop()
  }
})

test('the profile can name the certificates, and the variable wins', async () => {
  const AWS_CONFIG_FILE = await fileWith(
    'config',
    '[default]\nca_bundle = ~/missing\n[profile work]\nca_bundle = ~/ca.pem\n',
  )
  const keys = Object.keys(NO_KEYS).map((name) => `${name.toLowerCase()} = ${company[name]}`)
  const AWS_SHARED_CREDENTIALS_FILE = await fileWith('credentials', ['[work]', ...keys].join('\n'))
  const files = { AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE }
  expect(await listWith(files)).toMatchObject({ code: 0 })
  expect((await listWith({ ...files, AWS_CA_BUNDLE: '' })).stderr).toContain('the file ~/missing in')
  expect(await listWith({ ...files, ...NO_KEYS, AWS_CA_BUNDLE: '', AWS_PROFILE: 'work' })).toMatchObject({ code: 0 })
})

describe('requests for credentials', () => {
  const source = createServer((request, response) => {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = company
    const expiration = new Date(Date.now() + 3_600_000)
    const fields = `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>${secret}</SecretAccessKey><SessionToken>${token}</SessionToken>`
    const ofSts = `<Response><AssumeRoleWithWebIdentityResult><Credentials>${fields}</Credentials></AssumeRoleWithWebIdentityResult></Response>`
    const roleCredentials = { accessKeyId: id, secretAccessKey: secret, sessionToken: token, expiration: +expiration }
    const ofOthers = { AccessKeyId: id, SecretAccessKey: secret, Token: token, Expiration: expiration, roleCredentials }
    clients.add(request.socket.remoteAddress)
    if (request.method === 'POST') response.end(ofSts)
    else response.end(/(token|credentials\/)$/.test(request.url ?? '') ? 'name' : JSON.stringify(ofOthers))
  })
  const clients = new Set<string | undefined>()
  let url: string

  beforeAll(async () => {
    await once(source.listen(0, '127.0.0.1'), 'listening')
    url = `http://127.0.0.1:${(source.address() as AddressInfo).port}`
  })
  afterAll(() => void source.close())

  async function clientsWith(changes: Variables) {
    clients.clear()
    expect(await listWith({ ...NO_KEYS, ...changes })).toMatchObject({ code: 0 })
    return [...clients]
  }

  test('go through the proxy for a web identity', async () => {
    const role = {
      AWS_ROLE_ARN: 'arn:aws:iam::1:role/insi',
      AWS_WEB_IDENTITY_TOKEN_FILE: await fileWith('token', 'jwt'),
    }
    expect(await clientsWith({ ...role, AWS_ENDPOINT_URL_STS: url })).toEqual([PROXY_SOURCE])
  })

  test('go through the proxy for single sign-on', async () => {
    const session = JSON.stringify({ accessToken: 'token', expiresAt: new Date(Date.now() + 3_600_000) })
    await fileWith(`.aws/sso/cache/${createHash('sha1').update(url).digest('hex')}.json`, session)
    const profile = `[default]\nsso_start_url = ${url}\nsso_region = us-east-1\nsso_account_id = 1\nsso_role_name = insi\n`
    const AWS_CONFIG_FILE = await fileWith('sso', profile)
    expect(await clientsWith({ AWS_CONFIG_FILE, AWS_ENDPOINT_URL_SSO: url })).toEqual([PROXY_SOURCE])
  })

  test('go directly to the metadata service of a container or a machine', async () => {
    expect(await clientsWith({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url })).toEqual(['127.0.0.1'])
    const ofMachine = { AWS_EC2_METADATA_DISABLED: 'false', AWS_EC2_METADATA_SERVICE_ENDPOINT: url }
    expect(await clientsWith(ofMachine)).toEqual(['127.0.0.1'])
  })
})

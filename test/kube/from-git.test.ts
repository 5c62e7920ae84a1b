// Deletes the namespace under BullMQ, applies the same manifests again, and does nothing else. The archive is on a real S3 server, encrypted.
import { CreateBucketCommand, GetObjectCommand, ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3'
import { generateIdentity } from 'age-encryption'
import { Queue } from 'bullmq'
import { Redis } from 'ioredis'
import { parseAllDocuments } from 'yaml'
import { startMinio } from '../support/connections/minio.ts'
import type { Minio } from '../support/connections/minio.ts'
import { eventually } from '../support/eventually.ts'
import { CHART, given, helm, kubectl, requireCluster, run } from './support/cluster-tools.ts'
import { documentedCommands } from './support/documented-commands.ts'
import { COMMON_VALUES, Release, report } from './support/release.ts'

requireCluster()

const TIMEOUT_MS = 600_000
const SOON = { timeoutMs: 240_000, pollMs: 1_000 }
const ADD_INTERVAL_MS = 40
const [release, copy] = [new Release(), new Release()]
const shop = `${release.namespace}-shop`
const KEY = await generateIdentity()
const VALUES = [
  ...COMMON_VALUES,
  'replicaCount=3',
  `tenants.shop.secret.namespace=${shop}`,
  'tenants.shop.secret.name=shop-insi',
  'backup.enabled=true',
  'backup.archiveLog=true',
  'backup.location=s3://backups/insi/',
  'backup.envFrom[0].secretRef.name=insi-s3',
  'backup.encryption.existingSecret=insi-backup-key',
  'backup.restore=latest',
]
let minio: Minio
let s3: S3Client
let host = ''
let secret: string
const added: number[] = []

async function createSecrets(to: Release): Promise<void> {
  await to.createNamespace()
  const access = Object.entries(minio.environment).map((pair) => `--from-literal=${pair.join('=')}`)
  await to.kubectl('create', 'secret', 'generic', 'insi-s3', ...access)
  await to.kubectl('create', 'secret', 'generic', 'insi-backup-key', `--from-literal=key=${KEY}`)
}

async function apply(to: Release, ...more: string[]): Promise<void> {
  const values = [...VALUES, ...more].join()
  const manifests = await helm(
    'template',
    'insi',
    CHART,
    '--namespace',
    to.namespace,
    '--skip-tests',
    '--kube-version=1.34.0',
    '--set',
    values,
  )
  const objects = parseAllDocuments(manifests, { version: '1.1' }).filter((object) => object.has('kind'))
  // The application runs outside the cluster and has no DNS, so the service keeps its address.
  const service = objects.find(
    (object) => object.get('kind') === 'Service' && object.getIn(['metadata', 'name']) === 'insi',
  )
  if (to === release && host !== '') service?.setIn(['spec', 'clusterIP'], host)
  await run('kubectl', ['apply', '--filename', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }))
}

const shopSecret = () => kubectl('-n', shop, 'get', 'secret', 'shop-insi', '-o', 'jsonpath={.data}')
const password = (): string => Buffer.from((JSON.parse(secret) as { password: string }).password, 'base64').toString()
const objects = async () =>
  (await s3.send(new ListObjectsV2Command({ Bucket: 'backups' }))).Contents?.map(({ Key = '' }) => Key) ?? []
const reported = (of: Release, key: string, text: RegExp) =>
  eventually(
    `${key} in the status matches ${text}`,
    async () => {
      const status = await of.status()
      if (!text.test(status[key] ?? '')) throw new Error(JSON.stringify(status))
      return status
    },
    SOON,
  )

async function missingJobs(address: string): Promise<number[]> {
  const queue = new Queue<number>('orders', { connection: { host: address, password: password() } })
  const stored = new Set((await queue.getJobs()).map(({ data }) => data))
  await queue.close()
  return added.filter((number) => !stored.has(number))
}

beforeAll(async () => {
  minio = await startMinio(given('INSI_KUBE_HOST', 'the address at which pods reach this machine'))
  s3 = new S3Client(minio.options)
  await s3.send(new CreateBucketCommand({ Bucket: 'backups' }))
  await kubectl('create', 'namespace', shop)
  await createSecrets(release)
  await apply(release)
  await reported(release, 'tenant-shop', /^Ready$/)
  await reported(release, 'archivedUntil', /^20/)
  await release.settled(3)
  secret = await shopSecret()
  host = await release.field('service/insi', '.spec.clusterIP')
}, TIMEOUT_MS)
afterAll(async () => {
  await Promise.allSettled([release.remove(), copy.remove(), kubectl('delete', 'namespace', shop)])
  await minio.stop()
}, TIMEOUT_MS)

test(
  'the application continues with its key, and has every acknowledged job',
  async () => {
    const { clusterId } = await release.status()
    const connection = new Redis({ host, password: password(), maxRetriesPerRequest: null }).on('error', () => {})
    const queue = new Queue<number>('orders', { connection }).on('error', () => {})
    let sentCount = 0
    const timer = setInterval(() => {
      const number = ++sentCount
      queue.add('job', number).then(
        () => added.push(number),
        () => {},
      )
    }, ADD_INTERVAL_MS)
    const more = (count = added.length + 100) =>
      eventually('jobs are added', () => added.length > count || undefined, SOON)
    try {
      await more()
      const before = added.length
      await kubectl('delete', 'namespace', release.namespace, '--timeout=200s')
      const [during, startMs] = [added.length - before, performance.now()]
      await createSecrets(release)
      await apply(release)
      await more()
      report(
        `${during} jobs while the namespace was deleted, and back after ${Math.round(performance.now() - startMs)} ms`,
      )
    } finally {
      clearInterval(timer)
      connection.disconnect()
    }
    await reported(release, 'tenant-shop', /^Ready$/)
    expect((await reported(release, 'restoredTo', /^20/))['clusterId']).not.toBe(clusterId)
    await reported(release, 'archivedUntil', /^20/)
    expect(await shopSecret()).toBe(secret)
    expect(await missingJobs(host)).toEqual([])
    const base = (await objects()).find((name) => name.endsWith('.base'))
    const stored = await s3.send(new GetObjectCommand({ Bucket: 'backups', Key: base }))
    expect(await stored.Body?.transformToString()).toMatch(/^age-encryption.org/)
  },
  TIMEOUT_MS,
)

test(
  'a copy with the same values waits without backup.restore, and then changes nothing of the original',
  async () => {
    await createSecrets(copy)
    await apply(copy, 'replicaCount=1', 'backup.restore=')
    await reported(copy, 'reason', /set backup.restore to latest/)
    await apply(copy, 'replicaCount=1')
    const { clusterId = '' } = await reported(copy, 'restoredTo', /^20/)
    await reported(copy, 'tenant-shop', /left alone/)
    expect(await missingJobs(await copy.field('service/insi', '.spec.clusterIP'))).toEqual([])
    await eventually(
      'its archiver is refused',
      async () => (await copy.kubectl('logs', 'deployment/insi-archive')).includes('belongs to') || undefined,
      SOON,
    )
    expect((await objects()).filter((name) => name.includes(clusterId.slice(0, 8)))).toEqual([])
    expect(await shopSecret()).toBe(secret)
    await copy.remove()
  },
  TIMEOUT_MS,
)

test(
  'the documented copy has the data',
  async () => {
    await createSecrets(copy)
    const [commands = ''] = documentedCommands('Restore beside production', copy.namespace)
    const install = commands.replace(`${copy.namespace}-copy`, copy.namespace)
    await run('bash', ['-euc', `${install.trim()} --set ${COMMON_VALUES.join()}`])
    expect(await missingJobs(await copy.field('service/insi', '.spec.clusterIP'))).toEqual([])
  },
  TIMEOUT_MS,
)

// A release of three nodes whose manifests are applied as from Git. It has BullMQ as its application, and an encrypted archive on a real S3
// server.
import { CreateBucketCommand, ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3'
import { generateIdentity } from 'age-encryption'
import { Queue } from 'bullmq'
import { Redis } from 'ioredis'
import { parseAllDocuments } from 'yaml'
import { startMinio } from '../../support/connections/minio.ts'
import type { Minio } from '../../support/connections/minio.ts'
import { eventually } from '../../support/eventually.ts'
import { CHART, deleteNamespace, given, helm, kubectl, run } from './cluster-tools.ts'
import { COMMON_VALUES, Release } from './release.ts'

const LAST_JOBS_MS = 25_000
const ADD_INTERVAL_MS = 100
const MORE_JOBS = 50
const VALUES = [
  ...COMMON_VALUES,
  'replicaCount=3',
  'pod.terminationGracePeriodSeconds=50',
  'backup.enabled=true',
  'backup.archiveLog=true',
  'backup.location=s3://backups/insi/',
  'backup.envFrom[0].secretRef.name=insi-s3',
  'backup.encryption.existingSecret=insi-backup-key',
  'backup.restore=latest',
]

export const machineAddress = (): string => given('INSI_KUBE_HOST', 'the address at which pods reach this machine')

/** Waits until a key of the status matches, and returns the status. */
export const reported = (of: Release, key: string, text: RegExp) =>
  eventually(`${key} in the status matches ${text}`, async () => {
    const status = await of.status()
    if (!text.test(status[key] ?? '')) throw new Error(JSON.stringify(status))
    return status
  })

const applyAll = (items: readonly unknown[]) =>
  run('kubectl', ['apply', '--filename', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))

const JOBS_PER_PAGE = 200

export class GitRelease {
  readonly release = new Release()
  /** The namespace of the application, which is never lost. */
  readonly shop = `${this.release.namespace}-shop`
  readonly minio: Minio
  readonly s3: S3Client
  /** The content of the Secrets. */
  readonly access: Record<string, string>
  keys: readonly string[]
  /** The numbers of the acknowledged jobs. */
  added: number[] = []
  /** The number of the latest job, whether or not it was acknowledged. */
  sentCount = 0
  /** The application runs outside the cluster and has no DNS, so the service keeps this address. */
  host = ''
  #password = ''

  private constructor(minio: Minio, key: string) {
    this.minio = minio
    this.s3 = new S3Client(minio.options)
    this.access = { ...minio.environment, AWS_EC2_METADATA_DISABLED: 'true' }
    this.keys = [key]
  }

  static async create(): Promise<GitRelease> {
    const git = new GitRelease(await startMinio(machineAddress()), await generateIdentity())
    await git.s3.send(new CreateBucketCommand({ Bucket: 'backups' }))
    await kubectl('create', 'namespace', git.shop)
    return git
  }

  async install(more: readonly string[] = []): Promise<void> {
    await this.createNamespace()
    await this.apply(more)
    await this.working()
    this.#password = await this.passwordOf('shop')
    this.host = await this.release.field('service/insi', '.spec.clusterIP')
  }

  async remove(): Promise<void> {
    await Promise.allSettled([this.release.remove(), kubectl('delete', 'namespace', this.shop)])
    await this.minio.stop()
  }

  /** Waits until the cluster is complete, and says that it is protected. */
  async working(): Promise<void> {
    await reported(this.release, 'settledReplicas', /^3$/)
    await reported(this.release, 'tenant-shop', /^Ready$/)
    await reported(this.release, 'Protected', /^True$/)
  }

  /** Waits until the archive has all jobs so far. */
  async archived(): Promise<void> {
    const now = new Date().toISOString()
    const isLater = async () => ((await this.release.status())['archivedUntil'] ?? '') > now || undefined
    await eventually('all jobs are archived', isLater)
  }

  async deleteNamespace(): Promise<void> {
    await deleteNamespace(this.release.namespace)
  }

  async createNamespace(of = this.release): Promise<void> {
    await of.createNamespace()
    await this.applySecrets(of)
  }

  async applySecrets({ namespace } = this.release, access = this.access): Promise<void> {
    const secrets = { 'insi-s3': access, 'insi-backup-key': { key: this.keys.join('\n') } }
    await applyAll(
      Object.entries(secrets).map(([name, stringData]) => ({
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name, namespace },
        stringData,
      })),
    )
  }

  async apply(more: readonly string[] = [], { patches = {}, to = this.release } = {}): Promise<void> {
    const tenants = ['shop', 'guest'].map(
      (name) => `tenants.${name}.secret.namespace=${this.shop},tenants.${name}.secret.name=${name}-insi`,
    )
    const manifests = await helm(
      'template',
      'insi',
      CHART,
      `--namespace=${to.namespace}`,
      '--skip-tests',
      '--kube-version=1.34.0',
      `--set=${[...VALUES, ...tenants, ...more].join()}`,
      `--set-json=objectPatches=${JSON.stringify(patches)}`,
    )
    const objects = parseAllDocuments(manifests, { version: '1.1' }).filter((object) => object.has('kind'))
    const service = objects.find((one) => one.get('kind') === 'Service' && one.getIn(['metadata', 'name']) === 'insi')
    if (to === this.release && this.host !== '') service?.setIn(['spec', 'clusterIP'], this.host)
    await applyAll(objects)
  }

  secretOf(tenant: string): Promise<string> {
    return kubectl('-n', this.shop, 'get', 'secret', `${tenant}-insi`, '-o', 'jsonpath={.data}')
  }

  async passwordOf(tenant: string): Promise<string> {
    const { password } = JSON.parse(await this.secretOf(tenant)) as { password: string }
    return Buffer.from(password, 'base64').toString()
  }

  async objects(): Promise<string[]> {
    const { Contents = [] } = await this.s3.send(new ListObjectsV2Command({ Bucket: 'backups' }))
    return Contents.map(({ Key = '' }) => Key)
  }

  /** Adds jobs before, during and after `work`, on a connection that is never opened again by hand. */
  async addingJobs(work = async (): Promise<void> => {}): Promise<void> {
    const options = { host: this.host, password: this.#password, maxRetriesPerRequest: null, socketTimeout: 15_000 }
    const connection = new Redis(options).on('error', () => {})
    const queue = new Queue<number>('orders', { connection }).on('error', () => {})
    const timer = setInterval(() => {
      const number = ++this.sentCount
      queue.add('job', number).then(
        () => this.added.push(number),
        () => {},
      )
    }, ADD_INTERVAL_MS)
    const more = (count = this.added.length + MORE_JOBS) =>
      eventually('jobs are added', () => this.added.length > count || undefined)
    try {
      await more()
      await work()
      await more()
    } finally {
      clearInterval(timer)
      // If the cluster is gone, the last jobs get no answer.
      const endMs = performance.now() + LAST_JOBS_MS
      const isOver = () => connection.commandQueue.length === 0 || performance.now() > endMs || undefined
      await eventually('all jobs are answered or abandoned', isOver)
      connection.disconnect()
    }
  }

  async missingJobs(host = this.host): Promise<number[]> {
    const acknowledged = [...this.added]
    const queue = new Queue<number>('orders', { connection: { host, password: this.#password } })
    const stored = new Set<number>()
    try {
      // On a slow machine, a single script for all jobs would exceed its time limit.
      for (let start = 0, isLast = false; !isLast; start += JOBS_PER_PAGE) {
        const jobs = await queue.getJobs(['waiting'], start, start + JOBS_PER_PAGE - 1, true)
        for (const { data } of jobs) stored.add(data)
        isLast = jobs.length === 0
      }
    } finally {
      await queue.close()
    }
    return acknowledged.filter((number) => !stored.has(number))
  }
}

// Follows docs/MOVE-TENANT.md with two releases on a real Kubernetes cluster. The team's application has only a ServiceAccount.
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile, readdir, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { story } from '../support/story.ts'
import { CHART, IMAGE, kubectl, requireCluster, run } from './support/cluster-tools.ts'
import { documentedCommands } from './support/documented-commands.ts'
import { DEADLINE, Release } from './support/release.ts'

const step = story()

requireCluster()

const [source, target] = [new Release(), new Release()]
const shop = `${source.namespace}-shop`
const SMALL = ['replicaCount=1', 'pod.preStopSleepSeconds=0', 'defaultTenant=false']
const TENANTS = [
  'tenants.blog.limits.disk=1Gi',
  'tenants.shop.cacheDatabases={1}',
  `tenants.shop.serviceAccounts[0].namespace=${shop}`,
  'tenants.shop.serviceAccounts[0].name=api',
]
/** It takes several lines of an export. */
const FILE = randomBytes(1_000_000).toString('hex')
let directory: string

const documented = (heading: string): string =>
  documentedCommands(heading, 'insi', [], 'MOVE-TENANT.md')
    .join('')
    .replaceAll('insi-old', source.namespace)
    .replaceAll('insi-new', target.namespace)
    .replaceAll(/(?<=-n |namespace: )shop\b/g, shop)
    .replaceAll('--timeout=120s', DEADLINE)

/** Runs commands in a shell that has `old` and `new`. */
const bash = (commands: string): Promise<string> =>
  run('bash', ['-euc', `cd "$0"\n${documented('Connect to both clusters')}${commands}`, directory], '')
const follow = (heading: string): Promise<string> => bash(documented(heading))

/** Runs commands in the application's pod. */
const inApp = (commands: string, input = ''): Promise<string> =>
  run('kubectl', ['-n', shop, 'exec', '-i', 'deployment/api', '--', 'sh', '-ec', commands], input)

async function startApp({ namespace }: Release): Promise<void> {
  const token = { serviceAccountToken: { path: 'token', audience: `insi.${namespace}.svc` } }
  const container = {
    name: 'api',
    image: IMAGE,
    command: ['sleep', 'infinity'],
    env: [
      { name: 'INSI_URL', value: `http://insi.${namespace}.svc.cluster.local:8080` },
      { name: 'INSI_TOKEN_FILE', value: '/var/run/secrets/insi/token' },
    ],
    volumeMounts: [{ name: 'insi', mountPath: '/var/run/secrets/insi' }],
  }
  const pod = {
    serviceAccountName: 'api',
    terminationGracePeriodSeconds: 1,
    containers: [container],
    volumes: [{ name: 'insi', projected: { sources: [token] } }],
  }
  const labels = { app: 'api' }
  const spec = { replicas: 1, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } }
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'api', namespace: shop }, spec }
  await run('kubectl', ['apply', '--filename', '-'], JSON.stringify(deployment))
  await kubectl('-n', shop, 'rollout', 'status', 'deployment/api', DEADLINE)
}

const ready = (release: Release, entry: string): Promise<string> =>
  release.kubectl('wait', 'configmap/insi-status', `--for=jsonpath={.data.${entry}}=Ready`, DEADLINE)

beforeAll(async () => {
  directory = await mkdtemp(`${tmpdir()}/insi-move-`)
  await symlink(path.dirname(CHART), `${directory}/charts`)
  await kubectl('create', 'namespace', shop)
  await kubectl('-n', shop, 'create', 'serviceaccount', 'api')
  for (const release of [source, target]) await release.createNamespace()
  await Promise.all([source.install(...SMALL, ...TENANTS), target.install(...SMALL), startApp(source)])
  for (const entry of ['tenant-blog', 'tenant-shop', 'serviceAccounts']) await ready(source, entry)
  await inApp(
    `insic file upload photo -
    insic set user Alice
    insic set job waiting
    insic redis --db 2 HSET cart apples 9007199254740993
    insic redis --db 1 SET session open EX 86400`,
    FILE,
  )
  const others = `INSI_API_KEY=$(insic --root tenant show blog --key-only) insic set draft 'of another team'
    insic --root cluster backup /tmp/now.insi
    insic --root tenant restore shop /tmp/now.insi --as shop-earlier`
  await source.kubectl('exec', 'insi-0', '--', 'sh', '-ec', others)
})
afterAll(async () => {
  await kubectl('delete', 'namespace', shop, '--wait=false', '--ignore-not-found')
  await Promise.all([source.remove(), target.remove(), rm(directory, { recursive: true })])
})

step('a trial copy has nothing of another team', async () => {
  await follow('Create the tenant')
  await follow('Copy and compare')
  const exported = await readFile(`${directory}/shop.ndjson`, 'utf8')
  expect(exported).toContain('Alice')
  expect(exported).not.toMatch(/blog|another team/)
  expect(await target.insic('insi-0', '--root', 'tenant', 'list', '--no-keys')).not.toMatch(/blog|shop-earlier/)
})

step('the last comparison notices a writer that was not stopped', async () => {
  await inApp('insic delete job && insic set order 1')
  const last = documented('Copy and compare').trim().split('\n').at(-1) ?? ''
  await expect(bash(last)).rejects.toThrow(/job/)
})

step('an export that was cut off is refused', async () => {
  await expect(bash('head -n -1 shop.ndjson | new import')).rejects.toThrow('the export is incomplete')
})

step('the application finds its data in the new cluster, and the old one refuses it', async () => {
  for (const heading of ['Stop the writers', 'Copy and compare', 'Switch the applications']) await follow(heading)
  await expect(bash('old get user')).rejects.toThrow(/401/)
  await ready(target, 'serviceAccounts')
  await startApp(target)
  const read = `insic redis MGET user order job
    insic redis --db 2 HGET cart apples
    insic cache get session --db 1`
  expect(await inApp(read)).toMatch(/Alice.*\n.*1.*\n.*\n.*9007199254740993.*\nopen/)
  expect(Number(/\d+/.exec(await inApp('insic redis --db 1 TTL session')))).toBeGreaterThan(80_000)
  expect((await inApp('insic file download photo -')) === FILE).toBe(true)
})

step('after the old tenant is deleted, the status names its restored copy', async () => {
  expect(await follow('Delete the old tenant')).toMatch(/shop-earlier$/)
  expect(await readdir(directory)).toEqual(['charts'])
  await source.insic('insi-0', '--root', 'tenant', 'delete', 'shop-earlier', '--yes')
  expect(await source.insic('insi-0', '--root', 'audit', '--tenant', 'shop')).toContain('entity.delete')
})

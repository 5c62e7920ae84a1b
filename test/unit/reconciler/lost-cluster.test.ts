// What the reconciler tells a real node about earlier clusters, and what it reports about restoring.
import { systemClock } from '../../../src/base/clock.ts'
import { OVERVIEW } from '../../../src/contract/node-routes.ts'
import type { Protection } from '../../../src/contract/node-routes.ts'
import { CacheWatch } from '../../../src/reconciler/cache-watch.ts'
import { Facts } from '../../../src/reconciler/facts.ts'
import { KubeFailure } from '../../../src/reconciler/kube.ts'
import { ProtectionWatch } from '../../../src/reconciler/protection.ts'
import { Replacement } from '../../../src/reconciler/replacement.ts'
import { statusData } from '../../../src/reconciler/status.ts'
import type { Tenant } from '../../../src/reconciler/tenant-list.ts'
import { Witness } from '../../../src/reconciler/witness.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const FILLED = { password: `insi_${'k'.repeat(46)}`, url: 'http://insi.shop.svc.cluster.local:8080' }
const NOON = '2026-01-01T12:00:00.000Z'
const tenant = (name: string, more = {}): Tenant => ({ name, secret: { namespace: 'shop', name }, ...more })

let release: ReconciledRelease
let instance: Instance
let node: HttpNode
let hasLeader: boolean
/** Replaces these fields of the node's overview. */
let overview: object

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin(systemClock)
  node = await HttpNode.start()
  hasLeader = true
  overview = {}
  const snapshot = release.world.snapshot.bind(release.world)
  release.world.snapshot = (...given) => ({ ...snapshot(...given), ...(!hasLeader && { raft: null }) })
  release.admin = async (url, text) => {
    const answer = await node.call('private', url, { token: ROOT_KEY, ...(text !== '' && { body: JSON.parse(text) }) })
    return { status: answer.status, body: { ...(answer.json() as object), ...(url === OVERVIEW.path && overview) } }
  }
})
afterEach(async () => {
  instance.close()
  await release.stop()
  await node.stop()
})

const status = () => release.kube.data('insi-status')
const putMap = (name: string, data: object): void => release.kube.put('configmaps', 'v1', 'ConfigMap', name, { data })

function putSecret(name: string, fields: Readonly<Record<string, string>>): void {
  const data = Object.entries(fields).map(([key, text]) => [key, Buffer.from(text).toString('base64')])
  release.kube.put('secrets', 'v1', 'Secret', name, { data: Object.fromEntries(data) })
}

function loseCluster(): void {
  hasLeader = false
  node.replicator.changeStatus({ clusterId: null })
}

/** What a reconciler that has just started tells the node. */
async function witnessReport() {
  const witness = new Witness(instance.deps)
  witness.follow((await instance.reconciler.pass()).observed)
  await witness.sendReport()
  return node.witnessReports.pop()
}

test('the status says why the cache keeps a pod from becoming ready', async () => {
  const problem = { check: 'cache', text: 'it does not fit', cure: 'Add memory.', runbook: '', since: null }
  overview = { problems: [{ node_id: 'insi-2', ...problem }] }
  const {
    observed: { snapshot },
    plan,
  } = await instance.reconciler.pass()
  const watch = new CacheWatch(instance.deps, { onChange: () => {} })
  watch.follow({ ...snapshot, pods: snapshot.pods.map((pod) => ({ ...pod, isReady: pod.ordinal !== 2 })) })
  await watch.pass()
  const context = { cacheProblems: watch.problems, denied: [], previous: {}, now: NOON }
  expect(statusData(snapshot, plan, context)['reason']).toContain('insi-2: it does not fit. Add memory')
})

test('only a Secret that this release has filled is evidence', async () => {
  loseCluster()
  const many = Array.from({ length: 300 }, (_, at) => `${'tenant'.repeat(9)}-${at}`)
  const others = ['empty', 'foreign', 'missing', 'denied'].map((name) => tenant(name))
  const tenants = [...many.map((name) => tenant(name)), ...others, tenant('revoked', { revoked: true, id: 'a1' })]
  putMap('insi', { 'tenants.json': JSON.stringify({ tenants, deleted: ['deleted'] }) })
  for (const name of [...many, 'denied', 'revoked']) putSecret(name, FILLED)
  putSecret('empty', { url: FILLED.url })
  putSecret('foreign', { ...FILLED, url: 'http://insi.production.svc.cluster.local:8080' })
  release.kube.denied.add('get secrets/denied')
  expect(await witnessReport()).toEqual({
    filledTenants: many,
    revokedTenants: ['revoked', 'deleted'],
    deletedTenants: ['deleted'],
    tenantIds: ['revoked=a1'],
    tenantKeys: many.map((name) => `${name}=insi.shop,shop=${FILLED.password}`),
    releasedCluster: null,
  })
})

test('the key of a tenant that has moved also counts for a backup from before the move', async () => {
  loseCluster()
  putMap('insi', { 'tenants.json': JSON.stringify({ tenants: [tenant('shop', { movedFrom: 'old' })] }) })
  putSecret('shop', FILLED)
  expect((await witnessReport())?.tenantKeys).toContain(`shop=insi.shop,old=${FILLED.password}`)
})

test('so does the key in a Secret that is taken from another release', async () => {
  loseCluster()
  const secret = { ...tenant('shop').secret, takeFrom: 'insi.old' }
  putMap('insi', { 'tenants.json': JSON.stringify({ tenants: [{ name: 'shop', secret }] }) })
  putSecret('shop', { ...FILLED, url: 'http://insi.old.svc.cluster.local:8080' })
  expect(await witnessReport()).toMatchObject({
    filledTenants: [],
    tenantKeys: expect.arrayContaining([`shop=insi.old,shop=${FILLED.password}`]),
  })
})

test('nothing is reported while the list or a Secret cannot be read', async () => {
  loseCluster()
  putMap('insi', { 'tenants.json': JSON.stringify({ tenants: [tenant('shop')] }) })
  instance.kube.readSecret = () => Promise.reject(new KubeFailure('get secrets/shop', 500, 'timeout'))
  await expect(witnessReport()).rejects.toThrow('timeout')
  release.kube.denied.add('get configmaps/insi')
  await expect(witnessReport()).rejects.toThrow('cannot be read')
  expect(node.witnessReports).toEqual([])
})

test('an ID that was removed from the identity marker is reported until there is another one', async () => {
  putMap('insi-identity', { clusterId: 'first' })
  loseCluster()
  expect(await witnessReport()).toBeUndefined()
  putMap('insi-identity', {})
  await instance.reconciler.pass()
  expect(await witnessReport()).toMatchObject({ releasedCluster: 'first' })
  putMap('insi-identity', { clusterId: 'second' })
  expect(await witnessReport()).toBeUndefined()
  expect(status()['lastClusterId']).toBe('second')
})

test('the status never shows how far a discarded cluster was archived', async () => {
  const facts = new Facts(instance.deps, async () => {})
  const archivedUntil = async (clusterId?: string) => {
    const { observed } = await instance.reconciler.look()
    const { raft } = observed.snapshot
    facts.follow({
      ...observed,
      snapshot: { ...observed.snapshot, raft: raft && { ...raft, clusterId: clusterId ?? '' } },
    })
    await facts.report()
    return status()['archivedUntil']
  }
  overview = { archived_until: NOON }
  expect(await archivedUntil('first')).toBe(NOON)
  overview = {}
  expect(await archivedUntil('first')).toBe(NOON)
  expect(await archivedUntil('second')).toBe('')
  putMap('insi-status', { archivedUntil: NOON })
  putMap('insi-identity', { clusterId: 'second' })
  loseCluster()
  expect(await archivedUntil()).toBe(NOON)
  putMap('insi-identity', {})
  expect(await archivedUntil()).toBe('')
})

test.each([
  [false, 'Restored false', 'No acknowledged write is missing'],
  [true, 'WritesMayBeMissing true', 'writes may be missing'],
])(
  'a restore is one Event, also if the reconciler restarts, and the status says whether writes may be missing: %s',
  async (may_lack_writes, event, text) => {
    const details = { created_at: NOON, may_lack_writes }
    await node.services.audit.ownTrail(null).note({ action: 'cluster.restore', entity: null, target: null, details })
    const told: string[] = []
    for (let count = 0; count < 2; count++) {
      const facts = new Facts(instance.deps, async ({ isWarning, reason }) => void told.push(`${reason} ${isWarning}`))
      facts.follow((await instance.reconciler.look()).observed)
      await facts.report()
      await facts.withdraw()
    }
    expect([told, status()['restore']]).toEqual([[event], expect.stringContaining(text)])

    await node.services.audit
      .ownTrail(null)
      .note({ action: 'cluster.recover', entity: null, target: null, details: {} })
    const recovered = new Facts(instance.deps, async () => {})
    recovered.follow((await instance.reconciler.look()).observed)
    await recovered.report()
    expect(status()).toMatchObject({ restore: '', restoredTo: '' })
  },
)

test('a replacement that was called off stays off for later reconcilers, until the value in the status is set', async () => {
  const clusterId = '0ea36cf1-1111'
  putMap('insi-identity', { clusterId })
  const textWith = async (replaceCluster: string): Promise<string> => {
    putMap('insi', { replaceCluster })
    const replacement = new Replacement(instance.deps, { tell: async () => {}, onChange: () => {} })
    replacement.follow((await instance.reconciler.look()).observed)
    await replacement.pass()
    return replacement.text
  }
  release.admin = () => Promise.resolve({ status: 404, body: {} })
  expect(await textWith(`0ea36cf1 with ${NOON}`)).toContain('waiting for')
  await textWith('')
  expect(await textWith(`0ea36cf1 with ${NOON}`)).toContain(`To retry, set it to "0ea36cf1-1 with ${NOON}"`)
  expect(await textWith(`0ea36cf1-1 with ${NOON}`)).toContain('waiting for')
  expect(release.kube.data('insi-identity')).toMatchObject({ clusterId })
  // The nodes already belong to another cluster.
  expect((await instance.reconciler.pass()).plan.state).toBe('foreign')
  expect(release.kube.events).toEqual([])
  await textWith(`0ea36cf1 with ${NOON}`)
  await instance.reconciler.pass()
  expect(JSON.stringify(release.kube.events)).toContain('ForeignCluster')
})

test('Protected follows the nodes, and each change is one Event', async () => {
  const told: string[] = []
  const watch = new ProtectionWatch(
    { ...instance.deps, backupCronJob: 'backup' },
    { tell: async ({ isWarning, reason }) => void told.push(`${reason} ${isWarning}`), onChange: () => {} },
  )
  const after = async (protection?: Partial<Protection>) => {
    overview = { protection: protection && { restorable_until: NOON, problem: null, warning: null, ...protection } }
    const { snapshot } = (await instance.reconciler.look()).observed
    watch.follow(snapshot)
    await watch.pass()
    const finding = watch.finding(snapshot)
    return [finding && `${finding.status}: ${finding.message}`, ...told.splice(0)]
  }
  const reach = `the data can be restored up to ${NOON}`
  expect(await after({ problem: 'no copy yet' })).toEqual([`False: no copy yet; ${reach}`])
  expect(await after({})).toEqual([`True: ${reach}`])
  expect(await after({ problem: 'S3 refuses' })).toEqual([`False: S3 refuses; ${reach}`, 'Unprotected true'])
  expect(await after({ problem: 'S3 still refuses' })).toHaveLength(1)
  expect(await after()).toEqual([undefined])
  expect(await after({ warning: 'unused' })).toEqual([
    `True: ${reach}; unused`,
    'Protected false',
    'BackupWarning true',
  ])
  expect(await after({ warning: 'unused' })).toHaveLength(1)
})

test('a release without backups is not protected, and gets no Event for that', async () => {
  await instance.reconciler.pass()
  expect(status()).toMatchObject({
    Protected: 'False',
    'conditions.json': expect.stringContaining('backups are not enabled'),
  })
  expect(release.kube.events).toEqual([])
})

const waiting = (state: object) => ({ containerStatuses: [{ name: 'insi', state: { waiting: state } }] })

test.each([
  [
    {
      conditions: [
        { type: 'PodScheduled', status: 'False', message: 'pod has unbound immediate PersistentVolumeClaims' },
      ],
    },
    'unbound immediate PersistentVolumeClaims',
  ],
  [waiting({ message: 'secret "insi-s3" not found' }), 'secret "insi-s3" not found'],
  [{ ...waiting({}), conditions: [{ type: 'PodReadyToStartContainers', status: 'False' }] }, 'Secrets insi, insi-s3'],
])('without a leader, the reason says why a pod does not start: %j', async (found, text) => {
  const volumes = [{ secret: { secretName: 'insi' } }, { projected: { sources: [{ secret: { name: 'insi-s3' } }] } }]
  const pods = release.kube.pods()
  release.kube.pods = () => pods.map((pod) => ({ ...pod, spec: { volumes }, status: { phase: 'Pending', ...found } }))
  await instance.reconciler.pass()
  expect(status()['reason']).toMatch(new RegExp(`insi-0 has not started: .*${text}.*same goes for insi-1, insi-2$`))
})

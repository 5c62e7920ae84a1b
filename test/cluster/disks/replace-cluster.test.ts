// backup.replaceCluster with real nodes and the reconciler's plan, without an archiver. The mounted marker never gets a new ID, as if
// Kubernetes were slow.
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { DirectoryArchive } from '../../../src/archive/directory-archive.ts'
import { Cluster } from '../../../src/client/cluster.ts'
import { HttpClient } from '../../../src/client/transport/http.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { CLUSTER } from '../../../src/contract/cluster-routes.ts'
import type { ReplacementOrder } from '../../../src/contract/cluster-routes.ts'
import { TENANT_KEYS } from '../../../src/contract/key-routes.ts'
import { planReplacement } from '../../../src/reconciler/replacement-plan.ts'
import type { ReplacementStep } from '../../../src/reconciler/replacement-plan.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { startInsid } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const chapter = story()

const FILE = randomBytes(300_000)
let cluster: ProcessCluster
let environment: Record<string, string>
let location: string
/** What the reconciler has written into the marker. */
let marked: string
let firstId: string
let time: string
/** The API keys of a tenant. */
const keys: Record<string, string> = {}

async function withNode<Result>(nodeId: string, work: (http: HttpClient) => Promise<Result>): Promise<Result | null> {
  const http = new HttpClient({
    endpoints: [{ publicUrl: `http://${cluster.layout.host}:${cluster.node(nodeId).privatePort}` }],
    apiKey: cluster.rootKey,
    transport: new NodeTransport({ clock: systemClock, skipVerify: false, connectTimeoutMs: 2_000 }),
    retry: { roundsMax: 1 },
  })
  return work(http)
    .catch(() => null)
    .finally(() => http.close())
}

const ask = (nodeId: string, order: ReplacementOrder) => withNode(nodeId, (http) => http.ask(CLUSTER.replace, order))

/** One pass of the reconciler. `skips` keeps it from giving an order. */
async function pass(value: string, skips?: ReplacementOrder['step']): Promise<ReplacementStep> {
  const reporters = await Promise.all(
    cluster.nodeIds.map(async (name) => ({ name, report: await ask(name, { step: 'report', clusterId: marked }) })),
  )
  const step = planReplacement(value, marked, reporters)
  const { leader, order, to = [] } = step
  marked = step.marked ?? marked
  if (leader) await withNode(leader, (http) => new Cluster(http).step({ action: 'transfer', target: leader }))
  if (order === undefined || order.step === skips) return step
  const answers = await Promise.all(to.map((name) => ask(name, order)))
  const problem = answers.find((answer) => answer?.problem)?.problem
  return problem ? { text: problem } : step
}

const passUntil = (value: string, text: RegExp, skips?: ReplacementOrder['step']) =>
  eventually(`the status matches ${text}`, async () => expect((await pass(value, skips)).text).toMatch(text) ?? true)

/** Until all nodes serve, and have deleted what they had kept. */
async function settle(value: string): Promise<void> {
  const isDone = async (nodeId: string): Promise<boolean> =>
    (await cluster.call(nodeId, '/readyz', { private: true })).status === 200 &&
    (await cluster.status(nodeId)).cluster_id === marked &&
    (await readdir(cluster.dataOf(nodeId, 'retired')).catch(() => [])).length === 0
  await eventually('the nodes have settled', async () => {
    expect((await pass(value)).text).toBeUndefined()
    expect(await Promise.all(cluster.nodeIds.map(isDone))).not.toContain(false)
    return (await cluster.status('node0')).quorum.voters === 3 || undefined
  })
}

async function backUp(): Promise<void> {
  const words = ['--config', cluster.configPath, '--root', 'cluster', 'backup', location]
  const program = startInsid(words, { cwd: cluster.layout.home, program: 'insic', environment })
  expect([(await program.ended).code, program.output.stderr]).toEqual([0, expect.anything()])
}

const file = (body?: Buffer) =>
  fetch(`${cluster.publicUrl('node1')}/db/api/v1/blob/${body ? 'set' : 'get'}?key=file`, {
    headers: { authorization: cluster.rootKey },
    ...(body && { method: 'PUT', body }),
  })

async function newKey(path: string, body: object, token = cluster.rootKey): Promise<string> {
  const answer = await cluster.call('node0', path, { private: token === cluster.rootKey, token, body })
  expect(answer.status).toBe(200)
  const { alias, key } = answer.json() as { alias?: string; key: string }
  return alias ?? key
}

async function workingKeys(): Promise<string[]> {
  const working: string[] = []
  for (const [name, token] of Object.entries(keys))
    if ((await cluster.call('node2', '/db/api/v1/limits', { token })).status === 200) working.push(name)
  return working
}

async function newRevision(): Promise<number> {
  await cluster.set('node0', 'other', 'value')
  return (await ask('node0', { step: 'report', clusterId: marked }))?.through ?? NaN
}

async function restartAll(signal: NodeJS.Signals, meanwhile = async (): Promise<unknown> => null): Promise<void> {
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.end(nodeId, signal)))
  await meanwhile()
  for (const nodeId of cluster.nodeIds) cluster.start(nodeId, environment)
}

beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 3 })
  location = `${cluster.layout.home}/backups/`
  const marker = `${cluster.layout.home}/marker`
  await mkdir(location)
  environment = {
    INSI_BACKUP_LOCATION: location,
    INSI_BACKUP_OWNER: 'insi/insi',
    INSI_BACKUP_RESTORE: 'latest',
    INSI_IDENTITY_MARKER_FILE: marker,
  }
  for (const nodeId of cluster.nodeIds) cluster.start(nodeId, environment)
  await cluster.ready()
  marked = firstId = (await cluster.status('node0')).cluster_id ?? ''
  await writeFile(marker, marked)
  await settle('')
  await cluster.set('node0', 'step', 'early')
  const leaked = (keys['leaked'] = await newKey('/db/api/v1/admin/api/ensure', { key_name: 'shop' }))
  for (const name of ['kept', 'deleted']) keys[name] = await newKey('/db/api/v1/alias/set', {}, leaked)
  await backUp()
  keys['late'] = await newKey('/db/api/v1/alias/set', {}, leaked)
  await cluster.call('node0', TENANT_KEYS.delete.path, { token: leaked, body: { key: keys['deleted'] } })
  keys['rotated'] = await newKey(TENANT_KEYS.rotate.path, { key: leaked, overlap_ms: 0 }, leaked)
  time = (await new DirectoryArchive(location).list())[0]?.createdAt ?? ''
  await cluster.set('node0', 'step', 'late')
  expect((await file(FILE)).status).toBe(200)
})
afterAll(() => cluster.destroy())

chapter.each([
  ['yesterday', /write the ID of this cluster, the word with/],
  ['2020-01-01T00:00:00Z', /no backup from before 2020/],
  ['2999-01-01T00:00:00Z', /had not come yet/],
  ['now', /no archived log of .* The last backup before that time: backup.replaceCluster=/],
  ['12345678', /has no cluster 12345678/],
])('the cluster keeps serving if it is to be replaced with %s', async (target, reason) => {
  await passUntil(`${marked} with ${target === 'now' ? new Date().toISOString() : target}`, reason)
  expect(await cluster.get('node2', 'step')).toBe('late')
})

if (HAS_ALL_CASES)
  chapter('nodes that have stopped and are killed start the old cluster again when the value is removed', async () => {
    await passUntil(`${marked} with ${time}`, /has stopped/, 'restore')
    // No such cluster admits the node, so it deletes nothing.
    for (const nodeId of cluster.nodeIds) await ask(nodeId, { step: 'finish', clusterId: 'typo' })
    await restartAll('SIGKILL')
    await settle('')
    expect(marked).toBe(firstId)
    expect(await cluster.get('node2', 'step')).toBe('late')
  })

if (HAS_ALL_CASES)
  chapter('a file that is damaged on the node that stores the old data stops the replacement', async () => {
    const value = `${marked} with latest`
    await passUntil(value, /has stopped/, 'restore')
    const folder = cluster.dataOf('node0', 'retired')
    const paths = (await readdir(folder, { recursive: true })).filter((name) => /content\/[0-9a-f]{32}$/.test(name))
    const copy = `${folder}/${paths[0]}`
    const intact = await readFile(copy)
    await writeFile(copy, Buffer.from(intact).fill(0, 1_000, 1_100))
    await passUntil(value, /cannot store the old data: .* is missing or damaged on this node/)
    await writeFile(copy, intact)
    await settle('')
    expect(marked).toBe(firstId)
  })

chapter('one value goes back in time, and another brings back the writes that no backup had', async () => {
  await settle(`${marked.slice(0, 8)} with ${time}`)
  expect(marked).not.toBe(firstId)
  expect(await cluster.get('node2', 'step')).toBe('early')
  expect((await file()).status).toBe(404)
  expect(await workingKeys()).toEqual(['kept', 'rotated'])
  const before = await newRevision()

  await settle(`${marked} with ${firstId}`)
  expect(await cluster.get('node2', 'step')).toBe('late')
  expect(await workingKeys()).toEqual(['kept', 'late', 'rotated'])
  expect(await newRevision()).toBeGreaterThan(before + 2 ** 31)
  expect(FILE.equals(await (await file()).bytes())).toBe(true)
})

if (HAS_ALL_CASES)
  chapter(
    'the old data is stored again if its copy is missing or damaged, and refusals meanwhile are no errors',
    async () => {
      const oldId = marked
      const value = `${marked} with latest`
      await passUntil(value, /has stopped/, 'restore')
      expect((await cluster.setOnce('node1', 'step', 'refused')).status).toBe(503)
      const metrics = await cluster.call('node1', '/metrics', { private: true })
      expect(metrics.text).toContain('insi_http_requests_total{route="value.set",status="5xx"} 0\n')
      // Nothing is restored until the other nodes have the order too.
      const storedCopy = async (): Promise<string | undefined> => {
        const { order } = await pass(value, 'restore')
        if (order) await ask('node0', order)
        const name = (await readdir(`${location}log`)).find((one) => one.startsWith(oldId.slice(0, 8)))
        return name && `${location}log/${name}`
      }
      await rm(await eventually('the copy is stored', storedCopy))
      const copy = await eventually('the copy is stored again', storedCopy)
      await writeFile(copy, (await readFile(copy)).fill(0, 100_000, 100_100))
      await settle(value)
      expect(marked).not.toBe(oldId)
      expect(FILE.equals(await (await file()).bytes())).toBe(true)
    },
  )

if (HAS_ALL_CASES)
  chapter('one value restores after all disks are lost', async () => {
    await cluster.set('node0', 'step', 'last')
    await backUp()
    await restartAll('SIGTERM', async () => {
      await writeFile(environment['INSI_IDENTITY_MARKER_FILE'] ?? '', marked)
      for (const nodeId of cluster.nodeIds) await rm(cluster.dataOf(nodeId), { recursive: true })
    })
    await settle(`${marked} with latest`)
    expect(await cluster.get('node2', 'step')).toBe('last')
  })

// Restores a backup from before the chart revoked, deleted or renamed some tenants. No reconciler runs afterward.
import { randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { parse } from 'yaml'
import { decompressed } from '../../../src/archive/formats/compression.ts'
import { IncomingBackup } from '../../../src/archive/formats/incoming-backup.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { TENANT_KEYS } from '../../../src/contract/key-routes.ts'
import { openIdentity, openState } from '../../../src/recovery/node-files.ts'
import { restoreNode } from '../../../src/recovery/restore-node.ts'
import { knownKeysOf, tenantKeysOf } from '../../../src/recovery/revoke-tenants.ts'
import type { LaterKeys } from '../../../src/recovery/revoke-tenants.ts'
import { noteOf } from '../../../src/services/access/tenant-notes.ts'
import { TokenCodec, tokenDigest } from '../../../src/services/access/tokens.ts'
import { NodeDisk } from '../../../src/storage/node-disk.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const NAMES = ['listed', 'revoked', 'deleted', 'by-hand', 'former', 'former-revoked'] as const
const tenants = new Map<string, { readonly id: string; readonly key: string }>()
let original: ProcessCluster
let backup: string
/** The keys of one tenant, in the order of their rotations, and one that the cluster has not made. */
const keys = {
  before: '',
  backedUp: '',
  after: '',
  forged: new TokenCodec(Buffer.of(1)).make({ kind: 'entity', keyUuid: randomUUID() }),
}

async function rotate(key: string): Promise<string> {
  const answer = await original.call('node0', TENANT_KEYS.rotate.path, { token: key, body: { key, overlap_ms: 0 } })
  return (answer.json() as { key: string }).key
}

beforeAll(async () => {
  original = await ProcessCluster.running(1, { extraYaml: 'keepFormatsOf: 0.8.0\n' })
  for (const name of NAMES) {
    const body = { key_name: name, ...(name !== 'by-hand' && { owner: 'insi.insi,insi' }) }
    const answer = await original.call('node0', '/db/api/v1/admin/api/ensure', { private: true, body })
    tenants.set(name, answer.json() as { id: string; key: string })
  }
  keys.before = tenants.get('listed')?.key ?? ''
  keys.backedUp = await rotate(keys.before)
  tenants.set('listed', { id: '', key: keys.backedUp })
  await original.call('node0', '/db/api/v1/alias/set', { token: tenants.get('by-hand')?.key ?? '', body: {} })
  for (const name of ['ann', 'bob']) await original.insic('--root', 'operator', 'add', name)
  backup = path.join(original.layout.home, 'backup')
  await original.insic('--root', 'cluster', 'backup', backup)
  keys.after = await rotate(keys.backedUp)
  await original.kill('node0')
})
afterAll(() => original.destroy())

test('no node serves a tenant that the list next to the configuration revokes or deletes', async () => {
  const cluster = await ProcessCluster.create({ nodeCount: 2, extraYaml: 'keepFormatsOf: 0.8.0\n' })
  try {
    const list = {
      tenants: [
        { name: 'listed' },
        { name: 'revoked', revoked: true },
        { name: 'never-created', revoked: true },
        { name: 'renamed', id: tenants.get('former')?.id },
        { name: 'renamed-revoked', id: tenants.get('former-revoked')?.id.toUpperCase(), revoked: true },
      ],
      deleted: ['deleted', 'by-hand', 'former'],
    }
    await writeFile(path.join(path.dirname(cluster.configPath), 'tenants.json'), JSON.stringify(list))
    expect(await cluster.insid('restore', '--as', 'node0', backup)).toMatchObject({ code: 0, stderr: '' })
    cluster.startAll()
    await cluster.ready()
    for (const nodeId of cluster.nodeIds) {
      const served: string[] = []
      for (const [name, { key: token }] of tenants)
        if ((await cluster.callOnce(nodeId, '/db/api/v1/limits', { token })).status === 200) served.push(name)
      expect(served).toEqual(['listed', 'by-hand', 'former'])
      expect(cluster.output(nodeId)).not.toContain('keepFormatsOf has no effect')
    }
    const audit = await cluster.call('node1', '/db/api/v1/admin/audit?action=entity.revoke', { private: true })
    expect((audit.json() as { records: unknown[] }).records).toHaveLength(3)
  } finally {
    await cluster.destroy()
  }
})

test('restored data needs no conversion at its first start', async () => {
  const node = { nodeId: 'node0', directory: path.join(original.layout.home, 'new'), raftAddress: '127.0.0.1:7000' }
  await restoreNode(node, await IncomingBackup.begin(decompressed(createReadStream(backup))))
  expect((await openIdentity(new NodeDisk(node.directory), 'node0')).isOutdated).toBe(false)
})

test('a restore names the filled tenants that it lacks', async () => {
  const node = { nodeId: 'node0', directory: path.join(original.layout.home, 'other'), raftAddress: '127.0.0.1:7000' }
  const witnessReport = {
    filledTenants: ['listed', 'renamed', 'later'],
    revokedTenants: [],
    tenantIds: [`renamed=${tenants.get('former')?.id}`],
  }
  const incoming = await IncomingBackup.begin(decompressed(createReadStream(backup)))
  expect((await restoreNode(node, incoming, { tenants: witnessReport })).unknownTenants).toEqual(['later'])
})

test.each([
  ['after', 'insi', 'after'],
  ['after', 'stranger', 'backedUp'],
  ['before', 'insi', 'backedUp'],
  ['forged', 'insi', 'backedUp'],
] as const)(
  'with the key "%s" in a Secret of the namespace %s, the only key is "%s"',
  async (inSecret, namespace, wanted) => {
    const directory = path.join(original.layout.home, inSecret + namespace)
    const { instanceSecret } = parse(await readFile(original.configPath, 'utf8')) as { instanceSecret: string }
    const inSecrets = [`listed=insi.insi,${namespace}=${keys[inSecret]}`]
    const laterKeys = { forkMs: 0, inSecrets, instanceSecrets: [instanceSecret] }
    const incoming = await IncomingBackup.begin(decompressed(createReadStream(backup)))
    await restoreNode({ nodeId: 'node0', directory, raftAddress: '127.0.0.1:7000' }, incoming, { laterKeys })
    const state = await openState(directory)
    const found = tenantKeysOf(state.reader).find(({ name }) => name === 'listed')
    await state.close()
    expect(found).toMatchObject({ own: { digest: tokenDigest(keys[wanted]).toString('base64') }, others: [] })
  },
)

/** Restores without the instance secret, so that any well-formed key counts. */
async function stateAfter(later: Partial<LaterKeys>, tenantIds: string[] = []) {
  const directory = path.join(original.layout.home, randomUUID())
  const incoming = await IncomingBackup.begin(decompressed(createReadStream(backup)))
  await restoreNode({ nodeId: 'node0', directory, raftAddress: '127.0.0.1:7000' }, incoming, {
    tenants: { filledTenants: [], revokedTenants: [], tenantIds },
    laterKeys: { forkMs: Infinity, inSecrets: [], instanceSecrets: ['another'], ...later },
  })
  return openState(directory)
}

async function keysAfter(...restore: Parameters<typeof stateAfter>) {
  const state = await stateAfter(...restore)
  const found = tenantKeysOf(state.reader).map((tenant) => {
    const record = state.reader.tenant(tenant.entityId)
    return { ...tenant, owner: record && noteOf({ clock: systemClock, reader: state.reader }, record).owner }
  })
  await state.close()
  return found.sort((a, b) => a.entityId - b.entityId)
}

test('a key in two Secrets goes to neither tenant', async () => {
  const inSecrets = ['listed', 'former'].map((name) => `${name}=insi.insi,insi=${keys.after}`)
  const digests = (await keysAfter({ inSecrets })).map(({ own }) => own.digest)
  for (const key of [keys.after, keys.backedUp]) expect(digests).not.toContain(tokenDigest(key).toString('base64'))
})

test('a deleted tenant comes back without its keys, except the one in its Secret', async () => {
  const before = await keysAfter({})
  const after = await keysAfter({ tenants: [], inSecrets: [`listed=insi.insi,insi=${keys.backedUp}`] })
  expect(after.map(({ name }) => name)).toEqual(before.map(({ name }) => name))
  expect(after.flatMap(({ others }) => others)).toEqual([])
  expect(after.filter(({ own }, at) => own.keyUuid === before[at]?.own.keyUuid)).toMatchObject([{ name: 'listed' }])
})

test('a tenant that the replaced cluster has never had keeps its keys', async () => {
  expect(await keysAfter({ tenants: [], forkMs: 0 })).toEqual(await keysAfter({}))
})

test('a tenant that is listed by its ID gets its new name and the key in its Secret', async () => {
  const found = await keysAfter({ inSecrets: [`renamed=insi.insi,insi=${keys.after}`] }, [
    `renamed=${tenants.get('former')?.id}`,
  ])
  expect(found.find(({ name }) => name === 'renamed')?.own.digest).toBe(tokenDigest(keys.after).toString('base64'))
})

test('an additional key that was rotated keeps the rest of its overlap', async () => {
  const expiresAtMs = Date.now() + 3_600_000
  const later = (await keysAfter({})).map((one) => ({
    ...one,
    others: one.others.map((key) => ({ ...key, expiresAtMs })),
  }))
  expect(later.flatMap(({ others }) => others)).toHaveLength(1)
  expect(await keysAfter({ tenants: later })).toEqual(later)
})

test('a tenant that a restore renames stays revoked, and keeps its owner', async () => {
  const later = (await keysAfter({}))
    .filter(({ name }) => name === 'former')
    .map((one) => ({ ...one, isRevoked: true, own: { ...one.own, keyUuid: randomUUID() } }))
  const found = await keysAfter({ tenants: later }, [`renamed=${tenants.get('former')?.id}`])
  expect(found.find(({ name }) => name === 'renamed')).toMatchObject({ isRevoked: true, owner: 'insi.insi,insi' })
})

test('an operator key that the replaced cluster has revoked does not come back', async () => {
  const before = await stateAfter({})
  const { operatorKeyUuids: [, ...kept] = [], tenants: all } = knownKeysOf(before.reader)
  const after = await stateAfter({ tenants: all, operatorKeyUuids: kept })
  expect([kept.length, knownKeysOf(after.reader).operatorKeyUuids]).toEqual([1, kept])
  await Promise.all([before.close(), after.close()])
})

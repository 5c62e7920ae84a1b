// Backup and restore with real processes: a backup is taken during writes, and a new cluster of three starts from it.
import { createHash, randomBytes } from 'node:crypto'
import { mkdtemp, readFile, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { openSocket } from '../../support/connections/event-client.ts'
import { eventually } from '../../support/eventually.ts'
import {
  expectCollections,
  expectLongValues,
  storeCollections,
  storeLongValues,
} from '../../support/large-collections.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { startInsid } from '../insid-process.ts'
import { story } from '../../support/story.ts'

const step = story()

const NODES = ['node0', 'node1', 'node2']
const CANARY = 'canary-value-5b1f'

let cluster: ProcessCluster
let backups: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  backups = await mkdtemp(path.join(tmpdir(), 'insi-backups-'))
})
afterAll(async () => {
  await cluster.destroy()
  await rm(backups, { recursive: true, force: true })
})

/** Sets keys one after the other until it is stopped; resolves with the number of acknowledged ones. */
function writeKeys(): { acknowledged: () => number; stop: () => Promise<number> } {
  let count = 0
  const stopping = new AbortController()
  const done = (async () => {
    while (!stopping.signal.aborted) {
      const key = `live-${count}`
      if ((await cluster.set('node1', key, `value of ${key}`)).status === 200) count++
    }
    return count
  })()
  return {
    acknowledged: () => count,
    stop: () => {
      stopping.abort()
      return done
    },
  }
}

/** Requests a backup and does not read any of it. */
function openBackup(nodeId: string, key: string): Promise<IncomingMessage> {
  const node = cluster.layout.nodes.find(({ id }) => id === nodeId)
  return new Promise((resolve, reject) => {
    const sent = request(
      {
        host: '127.0.0.1',
        port: node?.privatePort,
        path: '/db/api/v1/cluster/backup',
        headers: { authorization: `Bearer ${key}` },
      },
      resolve,
    )
    sent.on('error', reject)
    sent.end()
  })
}

async function statusOf(message: IncomingMessage): Promise<number> {
  message.resume()
  return message.statusCode ?? 0
}

const post = (path: string, body: object, token: string) => cluster.call('node1', `/db/api/v1/${path}`, { body, token })
const subscription = (): string =>
  `${cluster.publicUrl('node2').replace('http:', 'ws:')}/db/api/v1/events/subscribe?topic=t`

/** A tenant with an alias, an event that expires soon and one that does not, and its only subscriber connected. */
async function useTenant(tenantKey: string): Promise<{ readonly alias: string }> {
  const limited = { body: { api_key: tenantKey, limits: { subscribers: 1 } }, private: true }
  expect((await cluster.call('node0', '/db/api/v1/admin/limits/set', limited)).status).toBe(200)
  const { alias } = (await post('alias/set', {}, tenantKey)).json() as { alias: string }
  expect((await post('set', { key: 'brief', value: '1', ttl_ms: 2_000 }, tenantKey)).status).toBe(200)
  expect((await post('cache/set', { key: 'lasting', value: '2', ttl_ms: 3_600_000 }, tenantKey)).status).toBe(200)
  await openSocket(subscription(), { headers: { authorization: tenantKey } })
  return { alias }
}

/** Its keys are accepted, expired data is gone, and a subscriber of the former cluster soon stops occupying a slot in the new one. */
async function expectTenantBegins(tenantKey: string, { alias }: { readonly alias: string }): Promise<void> {
  const get = (path: string, token: string) => cluster.call('node0', `/db/api/v1/${path}`, { token })
  for (const token of [tenantKey, alias])
    expect(await get('cache/get?key=lasting', token)).toMatchObject({ status: 200 })
  await eventually('the key has expired', async () =>
    (await get('get?key=brief', tenantKey)).status === 404 ? true : undefined,
  )
  const again = await eventually('the slot is free', async () =>
    openSocket(subscription(), { headers: { authorization: alias } }).catch(() => undefined),
  )
  await again.close()
}

const publish = (name: string) =>
  cluster.call('node1', '/db/api/v1/events', { body: { topic: 'history', data: name }, token: cluster.rootKey })

/** Events of the topic `history` and gaps, from after the event `since` or from now on. */
function openHistory(since?: number) {
  const query = `topic=history${since === undefined ? '' : `&since=${since}`}`
  const url = `${cluster.publicUrl('node2').replace('http:', 'ws:')}/db/api/v1/events/subscribe?${query}`
  return openSocket(url, { headers: { authorization: cluster.rootKey } })
}

const PHOTO = randomBytes(1_000_000)

async function photoOn(nodeId: string, init: { method?: string; body?: Buffer } = {}): Promise<[number, string]> {
  const url = `${cluster.publicUrl(nodeId)}/db/api/v1/blob/${init.body === undefined ? 'get' : 'set'}?key=photo`
  const answer = await fetch(url, { ...init, headers: { Authorization: cluster.rootKey } })
  return [
    answer.status,
    createHash('sha256')
      .update(Buffer.from(await answer.arrayBuffer()))
      .digest('hex'),
  ]
}

step('a backup contains everything acknowledged before it, and three nodes can start from it', async () => {
  const created = await cluster.insic('--root', 'admin', 'create-key', 'tenant', '-o', 'json')
  expect(created).toMatchObject({ code: 0 })
  const tenantKey = /insi_[\w-]+/.exec(created.stdout)?.[0] ?? 'none'
  expect((await cluster.set('node0', 'canary', CANARY)).status).toBe(200)
  expect((await photoOn('node1', { method: 'PUT', body: PHOTO }))[0]).toBe(200)
  await cluster.chooseCache()
  await storeCollections(cluster.redis('node1'))
  await storeLongValues(cluster.redis('node1'))
  const tenant = await useTenant(tenantKey)
  const writer = writeKeys()
  await eventually('some are written', async () => (writer.acknowledged() >= 50 ? true : undefined))

  const history = await openHistory()
  expect((await publish('in the backup')).status).toBe(200)
  const newest = Number((await history.next())?.['id'])

  const before = writer.acknowledged()
  const made = await cluster.insic('--root', '-o', 'json', 'cluster', 'backup', `${backups}/`)
  expect(made).toMatchObject({ code: 0, stderr: '' })
  const summary = JSON.parse(made.stdout) as { name: string; sha256: string; cluster_id: string; size_bytes: number }
  expect((await publish('after the backup')).status).toBe(200)
  const lost = Number((await history.next())?.['id'])
  await history.close()
  const total = await writer.stop()
  expect(total).toBeGreaterThan(before)
  expect(summary.name).toMatch(/^insi-[0-9a-f]{8}-\d{8}T\d{6}Z\.insi$/)
  expect(await readdir(backups)).toEqual([summary.name])
  const file = path.join(backups, summary.name)
  const bytes = await readFile(file)
  expect([bytes.length, createHash('sha256').update(bytes).digest('hex')]).toEqual([summary.size_bytes, summary.sha256])

  const drill = await cluster.insid('verify-backup', backups, '--max-age', '1h', '--json')
  expect(drill).toMatchObject({ code: 0, stderr: '' })
  expect(JSON.parse(drill.stdout)).toMatchObject({
    name: summary.name,
    cluster_id: summary.cluster_id,
    entities: 1,
    encrypted: false,
  })
  // Everything that was acknowledged, and the canary; writes continued meanwhile.
  expect((JSON.parse(drill.stdout) as { values: number }).values).toBeGreaterThan(before)
  expect(await cluster.insid('verify-backup', file, '--max-age', '1ms')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the backup is too old'),
  })

  // The state contains only digests of keys, and nothing of the secret.
  const stream = await cluster.call('node2', '/db/api/v1/cluster/backup', { private: true })
  expect(stream.text).toContain(CANARY)
  for (const secret of [tenantKey, tenantKey.slice(5), cluster.layout.secret, cluster.rootKey]) {
    expect(secret.length).toBeGreaterThan(10)
    expect(stream.text).not.toContain(secret)
  }

  expect(await cluster.insid('restore', '--as', 'node0', file)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is in use by node0'),
  })
  for (const nodeId of NODES) await cluster.end(nodeId, 'SIGTERM')
  expect(await cluster.insid('restore', '--as', 'node0', file)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is not empty'),
  })
  for (const nodeId of NODES) await rename(cluster.dataOf(nodeId), `${cluster.dataOf(nodeId)}.old`)
  const restored = await cluster.insid('restore', '--as', 'node0', file)
  expect(restored).toMatchObject({ code: 0, stderr: '' })
  expect(restored.stdout).toContain(`from cluster ${summary.cluster_id}`)
  expect(restored.stdout).toContain('Delete leaked ones again')

  cluster.startAll()
  await cluster.ready()
  const status = await cluster.status('node2')
  expect(status).toMatchObject({ quorum: { voters: 3 } })
  expect(status.cluster_id).not.toBe(summary.cluster_id)
  for (const nodeId of NODES) {
    expect(await cluster.get(nodeId, 'canary')).toBe(CANARY)
    for (let at = 0; at < before; at += 7) expect(await cluster.get(nodeId, `live-${at}`)).toBe(`value of live-${at}`)
  }
  // This node has them from a snapshot of the restored one.
  await expectCollections(cluster.redis('node2'))
  await expectLongValues(cluster.redis('node2'))
  const hash = createHash('sha256').update(PHOTO).digest('hex')
  for (const nodeId of NODES) expect(await photoOn(nodeId)).toEqual([200, hash])
  expect((await publish('after the restore')).status).toBe(200)
  const resumed = await openHistory(newest)
  const [gap, next] = await resumed.take(2)
  expect([gap, next]).toMatchObject([{ type: 'gap', missed_after: newest }, { data: 'after the restore' }])
  expect(Number(gap?.['missed_through'])).toBeGreaterThanOrEqual(lost)
  expect(Number(next?.['id'])).toBeGreaterThan(Number(gap?.['missed_through']))
  await resumed.close()
  await expectTenantBegins(tenantKey, tenant)
  expect((await cluster.set('node2', 'after', 'the restore')).status).toBe(200)
  expect(await cluster.get('node0', 'after')).toBe('the restore')
})

step('an incomplete backup is refused, and no node starts from what it left behind', async () => {
  const [name = ''] = await readdir(backups)
  const good = await readFile(path.join(backups, name))
  const raw = Buffer.from(good)
  const middle = Math.floor(raw.length / 2)
  raw[middle] = (raw[middle] ?? 0) ^ 1
  const bad = {
    truncated: good.subarray(0, -1),
    damaged: raw,
    longer: Buffer.concat([good, Buffer.from('x')]),
    none: Buffer.from('no'),
    other: Buffer.alloc(4_096, 'another file'),
  }
  await cluster.end('node2', 'SIGTERM')
  await rm(cluster.dataOf('node2'), { recursive: true })
  for (const [kind, bytes] of Object.entries(bad)) {
    const file = path.join(cluster.layout.home, `${kind}.insi`)
    await writeFile(file, bytes)
    for (const words of [['restore', '--as', 'node2'], ['verify-backup']]) {
      expect(await cluster.insid(...words, file)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('SNAPSHOT_CORRUPT'),
      })
    }
  }
  expect(await cluster.insid('--as', 'node2')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('RESTORE_UNFINISHED'),
  })
  const file = path.join(backups, name)
  const killed = startInsid(['restore', '--as', 'node2', '--config', cluster.configPath, file], {
    cwd: cluster.layout.home,
  })
  await eventually('it has begun', async () => {
    const found = await readdir(cluster.dataOf('node2', 'state')).catch(() => [])
    return found.length > 0 || killed.output.stdout !== '' ? true : undefined
  })
  killed.kill('SIGKILL')
  await killed.ended
  if (!killed.output.stdout.includes('only member')) {
    expect(await cluster.insid('--as', 'node2')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('RESTORE_UNFINISHED'),
    })
    expect(await cluster.insid('restore', '--as', 'node2', file)).toMatchObject({ code: 0 })
  }
  await rm(cluster.dataOf('node2'), { recursive: true })
  cluster.start('node2')
  await cluster.ready(['node2'])
})

step.each(['SIGTERM', 'SIGINT'] as const)(
  'a backup interrupted by %s does not count as complete, and a drill leaves nothing behind',
  async (signal) => {
    const [name = ''] = await readdir(backups)
    const scratch = await mkdtemp(path.join(tmpdir(), 'insi-drill-'))
    const half = (await readFile(path.join(backups, name))).subarray(0, -1)
    const start = (...words: string[]) => {
      const started = startInsid([...words, '-'], { cwd: cluster.layout.home, hasStdin: true })
      started.stdin?.on('error', () => {})
      started.stdin?.write(half)
      return started
    }
    const drill = start('verify-backup', '--directory', scratch)
    await eventually('the drill has begun', async () => ((await readdir(scratch)).length > 0 ? true : undefined))
    drill.kill(signal)
    expect(await drill.ended).toEqual({ code: 1, signal: null })
    expect(drill.output).toEqual({ stdout: '', stderr: 'insid: interrupted, the backup was not verified\n' })
    expect(await readdir(scratch)).toEqual([])

    const home = path.join(scratch, 'home')
    const restore = start('restore', '--as', 'node0', '--config', cluster.configPath, '--home', home)
    await eventually('the restore has begun', async () => {
      const found = await readdir(path.join(home, 'node0')).catch(() => [])
      return found.length > 0 ? true : undefined
    })
    restore.kill(signal)
    expect(await restore.ended).toEqual({ code: null, signal })
    await rm(scratch, { recursive: true })
  },
)

step('only the configured number of backups of a cluster is kept, and those of other clusters stay', async () => {
  const [foreign = ''] = await readdir(backups)
  const kept: string[] = []
  for (const _ of [1, 2, 3]) {
    const made = await cluster.insic('--root', '-o', 'json', 'cluster', 'backup', '--keep', '2', `${backups}/`)
    expect(made).toMatchObject({ code: 0 })
    const { name, removed } = JSON.parse(made.stdout) as { name: string; removed: string[] }
    expect(removed).toEqual(kept.length === 2 ? [kept.shift()] : [])
    kept.push(name)
  }
  // A restored cluster notes there which one it has replaced.
  expect((await readdir(backups)).toSorted()).toEqual(['history', foreign, ...kept].toSorted())
  const listed = await cluster.insic('-o', 'json', 'cluster', 'backups', backups)
  const names = (JSON.parse(listed.stdout) as { name: string }[]).map(({ name }) => name)
  expect(names).toEqual([foreign, ...kept])
  expect((await cluster.insic('cluster', 'backups', backups)).stdout).toContain(`${foreign}  `)
  const prune = ['-o', 'json', 'cluster', 'prune-backups', '--keep', '1']
  const clusterId = kept[0]?.slice(5, 13) ?? ''
  expect(await cluster.insic(...prune, backups)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('2 clusters'),
  })
  const pruned = await cluster.insic(...prune, '--cluster', clusterId, backups)
  expect(JSON.parse(pruned.stdout)).toEqual({ removed: [kept[0]] })
  expect((await readdir(backups)).toSorted()).toEqual(['history', foreign, kept[1] ?? ''].toSorted())
  // This cluster was restored from the other one.
  const inLine = await cluster.insid('verify-backup', backups)
  expect(inLine).toMatchObject({ code: 0, stdout: expect.stringContaining(kept[1] ?? '') })
  const chosen = await cluster.insid('verify-backup', backups, '--cluster', foreign.slice(5, 13))
  expect(chosen.stdout).toContain(foreign)
  expect(
    await cluster.insic('--root', 'cluster', 'backup', '--keep', '2', path.join(backups, 'one.insi')),
  ).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('--keep only works with a directory'),
  })
  // A node whose clock was wrong has made the last backup. The next one must not be the oldest, because it would be removed at once.
  const future = (kept[1] ?? '').replace(/-\d{8}T/, '-20991231T')
  await rename(path.join(backups, kept[1] ?? ''), path.join(backups, future))
  expect(await cluster.insic('--root', 'cluster', 'backup', '--keep', '1', backups)).toMatchObject({ code: 0 })
  const [newest = ''] = (await readdir(backups)).filter((name) => ![foreign, 'history'].includes(name))
  expect(newest > future).toBe(true)
})

step('a backup requires the root key, and a node serves one at a time', async () => {
  expect(await statusOf(await openBackup('node0', 'insi_nobody'))).toBe(401)
  // Enough that the first one does not fit into the buffers of the connection.
  const value = 'x'.repeat(512 * 1024)
  for (let at = 0; at < 24; at++) expect((await cluster.set('node0', `large-${at}`, value)).status).toBe(200)
  const unread = await openBackup('node0', cluster.rootKey)
  expect(unread.statusCode).toBe(200)
  unread.on('error', () => {})
  const second = await openBackup('node0', cluster.rootKey)
  expect(await statusOf(second)).toBe(503)
  unread.destroy()
  await eventually('one that went away is forgotten', async () =>
    (await statusOf(await openBackup('node0', cluster.rootKey))) === 200 ? true : undefined,
  )
})

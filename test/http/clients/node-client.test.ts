// `insi/client`, the client in the package of the server.
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { must } from '../../../src/base/assert.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { ERRORS, Entities, InsiClient, connect } from '../../../src/client/node-client.ts'
import { parseConfig } from '../../../src/config/load.ts'
import { loadCertificate } from '../../../src/tls/certificate.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const CONFIG = `
instanceSecret: a-secret-for-tests-that-is-long-enough-0123456789
serverMustUseTLS: true
nodes: { node0: { publicBinding: 127.0.0.1:1, privateBinding: 127.0.0.1:2, raftBinding: 127.0.0.1:3 } }
`

const rootOf = (node: HttpNode): InsiClient =>
  connect(
    { publicUrl: `http://localhost:${node.port('public')}`, privateUrl: `http://localhost:${node.port('private')}` },
    ROOT_KEY,
  )

test('it administers a cluster whose certificate is its own', async () => {
  const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-node-client-'))
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const tls = must(await loadCertificate(config, directory, systemClock), 'TLS is required')
  const node = await HttpNode.start({ tls })
  const urlOf = (listener: 'public' | 'private'): string => `https://localhost:${node.port(listener)}`
  const target = { publicUrl: urlOf('public'), privateUrl: urlOf('private') }
  for (const trust of [{ skipVerify: true }, { ca: [tls.cert] }]) {
    const insi = connect(target, ROOT_KEY, trust)
    expect(insi).toBeInstanceOf(InsiClient)
    expect(ERRORS['RATE_LIMITED']?.status).toBe(429)
    expect(await insi.cluster.status()).toMatchObject({ state: 'ok' })
    expect(await insi.insight.operationRates()).toMatchObject({ values: expect.any(Number) as unknown })
    insi.close()
  }
  const careful = connect(target, ROOT_KEY, { retry: { roundsMax: 1 } })
  await expect(careful.ping()).rejects.toMatchObject({ code: 'UNREACHABLE' })
  careful.close()
  await node.stop()
  await rm(directory, { recursive: true })
})

test('with the root key, keys.create and keys.delete create and delete entities, as in earlier releases', async () => {
  const node = await HttpNode.start()
  const root = rootOf(node)
  const { name, key } = await root.keys.create('app')
  const entity = root.withKey(key)
  const reader = await entity.keys.create('reader', { permissions: ['read'] })
  await entity.keys.delete(reader.key)
  expect([name, (await entity.keys.list()).length]).toEqual(['app', 1])
  await expect(root.keys.create('reader', { permissions: ['read'] })).rejects.toMatchObject({
    code: 'PERMISSION_DENIED',
  })
  await root.keys.delete(key)
  await expect(entity.values.get('a')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  root.close()
  await node.stop()
})

test('responses also have the names of earlier releases', async () => {
  const node = await HttpNode.start()
  const root = rootOf(node)
  const { key } = await root.keys.create('app')
  const app = root.withKey(key)
  await root.limits.set(key, { events: 7 })

  const ping = await app.ping()
  expect([ping['node-badge-id'], ping.badgeId]).toEqual([expect.any(String), ping['node-badge-id']])
  expect((await app.limits.own()).limits.events).toBe(7)
  expect((await root.limits.of(key)).limits.events).toBe(7)
  await app.values.set('a', '1')
  const [refused] = await app.transactions.batch([{ op: 'setnx', key: 'a', value: '2' }])
  expect(refused?.error_type).toBe('KEY_EXISTS')
  const { results } = await app.transactions.txn({ then: [{ op: 'publish', topic: 'news', data: 1 }] })
  expect(results[0]?.event_id).toEqual(expect.any(Number))

  const entity = await root.insight.entity(key)
  expect(entity).toMatchObject({ key, usage: { diskBytes: 2 }, limits: { events: 7 }, dataScopeUuid: entity.scopeUuid })
  expect((await root.insight.entities()).map((one) => one.key)).toEqual([key])
  expect(await root.insight.entityByAlias(await app.aliases.add())).toMatchObject({ key })
  expect((await root.cluster.status()).members).toMatchObject([{ leader: true }])
  expect(await root.cluster.members()).toMatchObject([{ leader: true }])
  expect(await root.cluster.plan({ action: 'transfer', nodeId: 'node9' })).toMatchObject({ code: 'MEMBER_UNKNOWN' })
  expect(await buffer((await root.cluster.backup()).pipe(new PassThrough()))).not.toHaveLength(0)
  root.close()
  await node.stop()
})

test('entities are found by name, keep their data apart, and are deleted', async () => {
  const node = await HttpNode.start()
  const root = rootOf(node)
  const entities = new Entities(root)
  const left = await entities.create('left')
  const right = await entities.createOrLoad('right', { diskBytes: 4_096, memoryBytes: 1 })
  await expect(entities.create('left')).rejects.toMatchObject({ code: 'ENTITY_EXISTS' })
  await expect(entities.updateLimits('right', { memoryBytes: 5_000 })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
  await left.valueStore().pushScope('app').pushScope('1').set('k', 'left')
  const found = await new Entities(root).get('left')
  expect(await found.valueStore().pushScope('app').popScope().keys('').next()).toMatchObject({ value: 'app.1.k' })
  expect(await right.valueStore().get('app.1.k')).toBeUndefined()
  expect([(await right.usage()).limits.diskBytes, JSON.stringify(right)]).toEqual([
    4_096,
    expect.not.stringContaining(right.key),
  ])
  await entities.delete('left')
  await entities.delete('right')
  await expect(entities.get('left')).rejects.toMatchObject({ code: 'ENTITY_UNKNOWN' })
  root.close()
  await node.stop()
})

test('package.json exports it', () => {
  const { exports } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as {
    readonly exports: { readonly './client': { readonly default: string } }
  }
  const source = exports['./client'].default.replace('./dist', 'src').replace('.js', '.ts')
  expect([source, existsSync(path.join(ROOT, source))]).toEqual(['src/client/node-client.ts', true])
})

// The list of the client's methods is complete, and every method rejects options that it does not know.
import * as exports from '../../../src/client/index.ts'
import { AdminClient } from '../../../src/client/admin-client.ts'
import { METHODS, runMethod } from '../../support/client-methods.ts'
import type { Cluster } from '../../support/client-methods.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

let node: HttpNode
let cluster: Cluster
let insi: AdminClient
beforeAll(async () => {
  node = await HttpNode.start()
  const [url, privateUrl] = [`http://127.0.0.1:${node.port('public')}`, `http://127.0.0.1:${node.port('private')}`]
  cluster = { url, privateUrl, apiKey: await node.createKey(), rootKey: ROOT_KEY }
  insi = new AdminClient({ endpoints: [{ publicUrl: url }], apiKey: cluster.apiKey })
})
afterAll(async () => {
  insi.close()
  await node.stop()
})

/** How a stream connects. Applications get it when it is open. */
const INTERNAL = ['ResumingStream.open', 'ResumingStream.connect', 'ResumingStream.resume', 'ChangeStream.resume']

/** The methods and getters of an object, including those that it inherits. */
function methodsOf(object: object): string[] {
  const prototype = Object.getPrototypeOf(object) as object
  if (Object.getPrototypeOf(prototype) === null) return []
  const names = Reflect.ownKeys(prototype).map((key) => String(key).replace(/^Symbol\(.*\.(\w+)\)$/, '$1'))
  const own = names.flatMap((name) => (name === 'constructor' ? [] : [`${prototype.constructor.name}.${name}`]))
  return [...own, ...methodsOf(prototype)]
}

test('the list has every exported function, and every method of a client and of what it returns', async () => {
  const client = exports.connect(cluster.url, cluster.apiKey)
  await client.blobs.set('file', '1')
  const lock = await client.lock('lock')
  const returned = [
    lock,
    await client.blobs.get('file'),
    await client.values.watch(''),
    await client.events.subscribe('a'),
  ]
  const objects = [client, ...Object.values(client), client.values.json, ...returned] as object[]
  const functions = Object.entries(exports).flatMap(([name, value]) => (typeof value === 'function' ? [name] : []))
  const all = new Set([...functions, ...objects.flatMap(methodsOf)])
  await lock.release()
  client.close()
  expect(Object.keys(METHODS).toSorted()).toEqual([...all].filter((name) => !INTERNAL.includes(name)).toSorted())
})

const WITH_OPTIONS = Object.entries(METHODS).filter(([, [call]]) => /\boptions\b/.test(String(call)))

test.each(WITH_OPTIONS)('%s works, but not with an unknown option', async (name, [, result]) => {
  expect(await runMethod(name, exports, cluster)).toEqual(result)
  expect(await runMethod(name, exports, cluster, { upsert: false })).toContain('unknown option upsert')
})

// A restriction that is null is refused, because leaving it out could allow more.
test.each(WITH_OPTIONS.filter(([name]) => name !== 'Keys.createToken'))(
  '%s takes null for an option that is not given',
  async (name, [, result]) => {
    const refusal = String(await runMethod(name, exports, cluster, { upsert: false }))
    const names = refusal.split('Valid options: ')[1]?.split(', ') ?? []
    const optional = names.filter((one) => one !== 'endpoints' && one !== 'apiKey')
    const options = Object.fromEntries(optional.map((one) => [one, null]))
    expect([optional.length > 0, await runMethod(name, exports, cluster, options)]).toEqual([true, result])
  },
)

// As in JavaScript, where the compiler does not check them.
const untyped = (value: unknown): never => value as never

test.each<[string, () => unknown]>([
  ['ttlMs', () => insi.blobs.set('a', 'b', untyped({ ttlMs: 1 }))],
  ['keepTtl', () => insi.values.setnx('a', 'b', untyped({ keepTtl: true }))],
  ['ttlMs', () => insi.values.cas('a', untyped({ revision: 0, newValue: 'b', ttlMs: 1 }))],
  ['content', () => insi.values.delete('a', untyped({ content: '{"key":"b"}' }))],
  ['disk', () => insi.limits.set('a', untyped({ disk: 1 }))],
  ['entities', () => insi.insight.audit(untyped({ entities: 'a' }))],
  ['name', () => insi.cluster.restoreEntity('a', new Blob([]), untyped({ name: 'copy' }))],
  ['dryRun', () => insi.cluster.step({ action: 'remove', nodeId: 'a' }, untyped({ dryRun: true }))],
  ['rounds', () => exports.connect(cluster.url, 'k', { retry: untyped({ rounds: 1 }) })],
  ['privateURL', () => exports.connect(untyped({ publicUrl: cluster.url, privateURL: cluster.privateUrl }), 'k')],
])('%s is rejected where it would have no effect', async (name, call) => {
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining(`unknown option ${name}.`) }
  await expect((async () => call())()).rejects.toMatchObject(refusal)
})

test('a number or a flag in place of the options is rejected', async () => {
  await expect(insi.cache.set('a', 'b', untyped(60))).rejects.toThrow('options must be an object')
  await expect(insi.blobs.url('a', untyped(60))).rejects.toThrow('options must be an object')
  await expect(insi.blobs.set('a', 'b', untyped(false))).rejects.toThrow('options must be an object')
})

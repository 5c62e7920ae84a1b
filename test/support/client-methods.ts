// One call of every method of insi-client. test/browser runs them in a page and a worker, and test/http/clients/client-methods.test.ts checks that
// the list is complete. This file must not import any code, because browsers load it.
import type * as Exports from '../../src/client/index.ts'

interface Scene {
  readonly exports: typeof Exports
  readonly url: string
  readonly apiKey: string
  readonly insi: Exports.InsiClient
  readonly root: Exports.InsiClient
  /** The name of a value, a cache entry and a file. Each contains `1`, and no other key has this prefix. */
  readonly key: string
  /** The last argument of the method, if it has options. */
  readonly options: never
}

/** A call and its result. A call of a method with options passes `options` on. */
type Method = readonly [call: (scene: Scene) => unknown, result: unknown]

const READ = { permissions: ['read'] } as const

async function first<Of>(items: AsyncIterable<Of>): Promise<Of | undefined> {
  for await (const item of items) return item
  return undefined
}

const isNumber = async (result: Promise<unknown>): Promise<boolean> => typeof (await result) === 'number'
const file = async ({ insi, key }: Scene) => (await insi.blobs.get(key)) as Exports.StoredFile
const newTenant = async ({ root }: Scene): Promise<string> => (await root.entities.create('other')).key

/** Reads the change that follows the start of a watch, and closes it. */
async function watched({ insi, key }: Scene, watch: Exports.Watch) {
  const revision = await insi.values.set(key, '2')
  return { value: (await first(watch))?.changes[0]?.value, isCurrent: watch.revision === revision }
}

async function received({ insi, key }: Scene, subscription: Exports.Subscription) {
  const id = await insi.events.publish(key, 2)
  return { data: (await first(subscription))?.data, isCurrent: subscription.newestId === id }
}

/** By class and method, or by the name of a function. */
export const METHODS: Readonly<Record<string, Method>> = {
  connect: [({ apiKey, exports, key, options, url }) => exports.connect(url, apiKey, options).values.get(key), '1'],
  bytesOf: [({ exports }) => [...exports.bytesOf({ value: '/w==', encoding: 'base64' })], [255]],
  optionsFromEnvironment: [
    ({ exports, url }) => exports.optionsFromEnvironment({ INSI_URL: url, INSI_API_KEY: 'k' }).apiKey,
    'k',
  ],
  tokenFile: [
    // Pages have no files.
    ({ exports }) =>
      Promise.resolve()
        .then(() => exports.tokenFile('missing')())
        .catch(({ message }: Error) => /does not exist|needs Node\.js/.test(message)),
    true,
  ],
  ClientError: [({ exports }) => new exports.ClientError('TIMED_OUT', '').code, 'TIMED_OUT'],
  InsiError: [({ exports }) => new exports.ClientError('TIMED_OUT', '') instanceof exports.InsiError, true],
  InsiClient: [
    ({ apiKey, exports, key, options, url }) =>
      new exports.InsiClient({ endpoints: [{ publicUrl: url }], apiKey, ...(options as object) }).values.get(key),
    '1',
  ],
  'InsiClient.ping': [async ({ root, options }) => (await root.ping(options)).entity, 'root'],
  'InsiClient.lock': [async ({ insi, key, options }) => (await insi.lock(`${key}.lock`, options)).token > 0, true],
  'InsiClient.redis': [({ insi, key, options }) => insi.redis(['GET', key], options), '1'],
  'InsiClient.live': [({ insi, key, options }) => first(insi.live(['GET', key], options)), '1'],
  'InsiClient.export': [
    async ({ insi, key, options }) => {
      let text = ''
      for await (const chunk of insi.export({ ...(options as object), keys: [key] }))
        text += new TextDecoder().decode(chunk)
      return text.includes('"entries":2,"files":1')
    },
    true,
  ],
  'InsiClient.refreshToken': [async ({ insi, options }) => (await insi.refreshToken(options), 'done'), 'done'],
  'InsiClient.withKey': [({ apiKey, key, root }) => root.withKey(apiKey).values.get(key), '1'],
  'InsiClient.close': [
    ({ insi }) => (insi.close(), insi.ping().catch(({ code }: Exports.ClientError) => code)),
    'CLIENT_CLOSED',
  ],
  'Lock.signal': [
    async ({ insi, key }) => {
      const { signal } = await insi.lock(`${key}.lock`, { ttlMs: 3_000 })
      await insi.values.delete(`${key}.lock`)
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return (signal.reason as Exports.ClientError).code
    },
    'LOCK_LOST',
  ],
  'Lock.release': [
    async ({ insi, key }) => (await (await insi.lock(`${key}.lock`)).release(), insi.values.count(key)),
    1,
  ],
  'Lock.asyncDispose': [
    async ({ insi, key }) => (await (await insi.lock(`${key}.lock`))[Symbol.asyncDispose](), insi.values.count(key)),
    1,
  ],

  'KeyValueStore.get': [({ insi, key, options }) => insi.cache.get(key, options), '1'],
  'KeyValueStore.getMany': [({ insi, key, options }) => insi.values.getMany([key, key], options), ['1', '1']],
  'KeyValueStore.getBytes': [async ({ insi, key, options }) => (await insi.values.getBytes(key, options))?.[0], 49],
  'KeyValueStore.getEntry': [async ({ insi, key, options }) => (await insi.values.getEntry(key, options))?.value, '1'],
  'KeyValueStore.set': [({ insi, key, options }) => isNumber(insi.cache.set(key, Uint8Array.of(255), options)), true],
  'KeyValueStore.setnx': [({ insi, key, options }) => isNumber(insi.values.setnx(`${key}.new`, '2', options)), true],
  'KeyValueStore.cas': [
    ({ insi, key, options }) => isNumber(insi.values.cas(key, { oldValue: '1', newValue: '2' }, options)),
    true,
  ],
  'KeyValueStore.getdel': [({ insi, key, options }) => insi.values.getdel(key, options), '1'],
  'KeyValueStore.getdelBytes': [
    async ({ insi, key, options }) => (await insi.cache.getdelBytes(key, options))?.[0],
    49,
  ],
  'KeyValueStore.expire': [({ insi, key, options }) => isNumber(insi.values.expire(key, 60_000, options)), true],
  'KeyValueStore.delete': [({ insi, key, options }) => isNumber(insi.values.delete(key, options)), true],
  'KeyValueStore.deleteRange': [
    async ({ insi, key, options }) => (await insi.values.deleteRange(key, options)).done,
    true,
  ],
  'KeyValueStore.count': [({ insi, key, options }) => insi.values.count(key, options), 1],
  'KeyValueStore.in': [({ insi, key, options }) => insi.cache.in({ db: 2 }).count(key, options), 0],
  'Values.in': [({ insi, key, options }) => insi.values.in({ db: 2 }).bump(key, 2, options), 2],
  'KeyValueStore.databases': [async ({ insi, key, options }) => (await insi.values.databases(key, options))[0], 0],
  'KeyValueStore.groups': [
    async ({ insi, key, options }) => (await first(insi.values.groups(key, options)))?.[0]?.keys,
    1,
  ],
  'KeyValueStore.entries': [
    async ({ insi, key, options }) => (await first(insi.values.entries(key, options)))?.value,
    '1',
  ],
  'KeyValueStore.watch': [
    async (scene) => (await watched(scene, await scene.insi.values.watch(scene.key, scene.options))).value,
    '2',
  ],
  'KeyValueStore.live': [
    async ({ insi, key, options }) => (await first(insi.cache.live(key, options)))?.entries.size,
    1,
  ],
  'KeyValueStore.keys': [async ({ insi, key, options }) => (await first(insi.values.keys(key, options))) === key, true],
  'KeyValueStore.iterate': [async ({ insi, key, options }) => (await insi.values.iterate(key, options)).length, 1],
  'KeyValueStore.pages': [async ({ insi, key, options }) => (await first(insi.values.pages(key, options)))?.length, 1],
  'KeyValueStore.json': [({ insi, key }) => insi.cache.json.get(key), 1],
  'Values.bump': [({ insi, key, options }) => insi.values.bump(key, 2, options), 3],

  'JsonStore.get': [({ insi, key, options }) => insi.values.json.get(key, options), 1],
  'JsonStore.getEntry': [async ({ insi, key, options }) => (await insi.values.json.getEntry(key, options))?.value, 1],
  'JsonStore.set': [({ insi, key, options }) => isNumber(insi.values.json.set(key, {}, options)), true],
  'JsonStore.cas': [({ insi, key, options }) => isNumber(insi.values.json.cas(`${key}.new`, 0, {}, options)), true],
  'JsonStore.update': [({ insi, key, options }) => insi.values.json.update<number>(key, (n = 0) => n + 1, options), 2],
  'JsonStore.entries': [
    async ({ insi, key, options }) => (await first(insi.values.json.entries(key, options)))?.value,
    1,
  ],
  'JsonStore.live': [
    async ({ insi, key, options }) => (await first(insi.values.json.live(key, options)))?.entries.get(key)?.value,
    1,
  ],

  'Blobs.get': [async ({ insi, key, options }) => (await insi.blobs.get(key, options))?.text(), '1'],
  'Blobs.url': [async ({ insi, key, options }) => (await fetch(await insi.blobs.url(key, options))).text(), '1'],
  'Blobs.set': [
    async ({ insi, key, options }) => {
      const large = new File([new Uint8Array(1024 * 1024)], 'large')
      const sizes: number[] = []
      for (const content of [new ArrayBuffer(2), new Blob(['abc']).stream(), large]) {
        await insi.blobs.set(key, content, options)
        sizes.push((await (await insi.blobs.get(key))?.blob())?.size ?? 0)
      }
      return sizes
    },
    [2, 3, 1024 * 1024],
  ],
  'Blobs.copy': [({ insi, key, options }) => isNumber(insi.blobs.copy(key, `${key}2`, options)), true],
  'Blobs.move': [({ insi, key, options }) => isNumber(insi.blobs.move(key, `${key}2`, options)), true],
  'Blobs.delete': [({ insi, key, options }) => isNumber(insi.blobs.delete(key, options)), true],
  'Blobs.deleteRange': [async ({ insi, key, options }) => (await insi.blobs.deleteRange(key, options)).done, true],
  'Blobs.entries': [async ({ insi, key, options }) => (await insi.blobs.entries(key, options)).blobs[0]?.size, 1],
  'Blobs.groups': [async ({ insi, key, options }) => (await first(insi.blobs.groups(key, options)))?.[0]?.bytes, 1],
  'Blobs.keys': [async ({ insi, key, options }) => (await insi.blobs.keys(key, options)).length, 1],
  'Blobs.watch': [
    async ({ insi, key, options }) => {
      const watch = await insi.blobs.watch(key, options)
      await insi.blobs.set(key, '22', { overwrite: true })
      for await (const { changes } of watch) return changes[0]?.size
      return undefined
    },
    2,
  ],
  'StoredFile.stream': [async (scene) => new Response((await file(scene)).stream).text(), '1'],
  'StoredFile.blob': [async (scene) => (await (await file(scene)).blob()).text(), '1'],
  'StoredFile.text': [async (scene) => (await file(scene)).text(), '1'],
  'StoredFile.json': [async (scene) => (await file(scene)).json(), 1],
  'StoredFile.asyncIterator': [async (scene) => (await first(await file(scene)))?.[0], 49],

  'Transactions.batch': [
    async ({ insi, key, options }) => (await insi.transactions.batch([{ op: 'get', key }], options))[0]?.data,
    '1',
  ],
  'Transactions.txn': [
    async ({ insi, key, options }) =>
      (await insi.transactions.txn({ then: [{ op: 'delete', key }] }, options)).succeeded,
    true,
  ],

  'Events.publish': [({ insi, key, options }) => isNumber(insi.events.publish(key, {}, options)), true],
  'Events.subscribe': [
    async (scene) => (await received(scene, await scene.insi.events.subscribe(scene.key, scene.options))).data,
    2,
  ],
  'Events.purge': [({ insi, options }) => isNumber(insi.events.purge(options)), true],
  'Events.shake': [({ insi, options }) => isNumber(insi.events.shake(options)), true],
  'Subscription.newestId': [
    async (scene) => (await received(scene, await scene.insi.events.subscribe(scene.key))).isCurrent,
    true,
  ],
  'ChangeStream.revision': [
    async (scene) => (await watched(scene, await scene.insi.values.watch(scene.key))).isCurrent,
    true,
  ],
  'ResumingStream.asyncIterator': [
    async (scene) => (await watched(scene, await scene.insi.values.watch([scene.key]))).value,
    '2',
  ],
  'ResumingStream.close': [
    async ({ insi, key }) => {
      const watch = await insi.values.watch(key)
      watch.close()
      return (await watch.ended).code
    },
    1000,
  ],

  'Keys.create': [
    async ({ insi, options }) => (await insi.keys.create('page', READ, options)).key.slice(0, 5),
    'insi_',
  ],
  'Keys.createToken': [
    async ({ insi, key, options }) =>
      insi.withKey(await insi.keys.createToken({ ...READ, allKeys: true, ...(options as object) })).values.get(key),
    '1',
  ],
  'Keys.own': [async ({ insi, options }) => typeof (await insi.keys.own(options)), 'object'],
  'Keys.list': [async ({ insi, options }) => (await insi.keys.list(options)).length > 0, true],
  'Keys.page': [async ({ insi, options }) => (await insi.keys.page(options)).next, null],
  'Keys.rotate': [
    async ({ insi, options }) =>
      (await insi.keys.rotate((await insi.keys.create('a', READ)).id, options)).key.slice(0, 5),
    'insi_',
  ],
  'Keys.delete': [async ({ insi, options }) => insi.keys.delete((await insi.keys.create('a', READ)).id, options), null],
  'Activity.collections': [
    async ({ insi, options }) => Array.isArray((await insi.activity.collections(options)).collections),
    true,
  ],
  'Activity.clients': [async ({ insi, options }) => (await insi.activity.clients(options)).silentNodes, []],
  'Activity.slow': [async ({ insi, options }) => (await insi.activity.slow(options)).silentNodes, []],
  'Activity.hotKeys': [async ({ insi, options }) => (await insi.activity.hotKeys(options)).keys.length > 0, true],

  'Aliases.add': [async ({ insi, options }) => (await insi.aliases.add(options)).slice(0, 5), 'insi_'],
  'Aliases.list': [async ({ insi, options }) => Array.isArray(await insi.aliases.list(options)), true],
  'Aliases.delete': [async ({ insi, options }) => insi.aliases.delete(await insi.aliases.add(), options), null],
  'LimitsClient.report': [async ({ insi, options }) => (await insi.limits.report(options)).report.silentNodes, []],
  'LimitsClient.own': [async ({ insi, options }) => (await insi.limits.own(options)).usage.diskBytes > 0, true],
  'LimitsClient.of': [
    async ({ apiKey, options, root }) => (await root.limits.of(apiKey, options)).usage.diskBytes > 0,
    true,
  ],
  'LimitsClient.set': [
    async (scene) => scene.root.limits.set(await newTenant(scene), { subscribers: 1 }, scene.options),
    null,
  ],
  'SettingsClient.get': [async ({ insi, options }) => (await insi.settings.get(options)).cacheDatabases.length, 1],
  'SettingsClient.set': [async ({ insi, options }) => insi.settings.set({ cacheDatabases: [1] }, options), null],
  'Entities.create': [
    async ({ options, root }) => (await root.entities.create('other', options)).key.slice(0, 5),
    'insi_',
  ],
  'Entities.ensure': [
    async ({ key, options, root }) => (await root.entities.ensure(key, {}, options)).outcome,
    'created',
  ],
  'Entities.rotate': [
    async (scene) => (await scene.root.entities.rotate(await newTenant(scene), {}, scene.options)).otherKeys,
    [],
  ],
  'Entities.delete': [async (scene) => scene.root.entities.delete(await newTenant(scene), scene.options), null],
}

export interface Cluster {
  readonly url: string
  readonly privateUrl: string
  readonly apiKey: string
  readonly rootKey: string
}

/** Returns the result of a method, null if it has none, or the text of its error. */
export async function runMethod(
  name: string,
  exports: typeof Exports,
  { apiKey, privateUrl, rootKey, url }: Cluster,
  options: object = {},
): Promise<unknown> {
  const insi = exports.connect(url, apiKey)
  const root = exports.connect({ publicUrl: url, privateUrl }, rootKey)
  const key = crypto.randomUUID()
  try {
    await Promise.all([insi.values, insi.cache, insi.blobs].map((store) => store.set(key, '1')))
    const scene = { exports, url, apiKey, insi, root, key, options: options as never }
    return (await METHODS[name]?.[0](scene)) ?? null
  } catch (error) {
    return String(error)
  } finally {
    insi.close()
    root.close()
  }
}

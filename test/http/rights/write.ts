// `npx node test/http/rights/write.ts VERSION [COMMIT]`: records what tokens and API keys may do in a release. Without a commit, that is this
// checkout. See docs/RELEASING.md.
import { rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { sourceOf } from '../../support/released-source.ts'
import { allowedRequests, prepare } from './rights.ts'
import type { Credential, Recorded } from './rights.ts'

const KEYS = ['user:7', 'user:7:a', 'user:8:a']
const TOPICS = ['user:7', 'user:7:inbox', 'user:*', 'chat.a', 'chat.a.b']
const REQUESTS = [
  ...KEYS.flatMap((key) => [`/get?key=${key}`, `/set {"key":"${key}","value":"1"}`, `GET ${key}`, `SET ${key} 1`]),
  ...['user:7:', 'user:'].map((prefix) => `/count?prefix=${prefix}`),
  '/cache/get?key=user:7:a',
  '/blob/get?key=user:7:a',
  ...['text/plain 1', 'image/png 1', 'image/png 12345'].map(
    (file) => `/blob/set?key=user:7:a&overwrite=true PUT ${file}`,
  ),
  'SELECT 2; GET user:7:a',
  `EVAL return(redis.call('GET',KEYS[1])) 1 user:8:a`,
  ...TOPICS.flatMap((topic) => [`PUBLISH ${topic} 1`, `SUBSCRIBE ${topic}`]),
  '/events {"topic":"chat.a","data":1}',
  ...['chat.*', 'chat.>', '>'].map((topic) => `/events/subscribe?topic=${topic}`),
  '/keys/list',
  '/limits',
  'SCRIPT LOAD return',
  'SCRIPT FLUSH',
  'SLOWLOG RESET',
  '/events/purge {}',
  '/events/shake {}',
]

const [read, data, events] = [['read'], ['read', 'write'], ['publish', 'subscribe']]
/** Each is tried as a token and as an API key. Add what is new in a release. */
const RULES = {
  'no permissions': {},
  'only a prefix': { key_prefixes: ['user:7:'] },
  read: { permissions: read },
  write: { permissions: ['write'] },
  manage: { permissions: ['manage'] },
  prefix: { permissions: ['read', 'write', 'subscribe'], key_prefixes: ['user:7:'] },
  'only a topic': { topics: ['chat.>'] },
  'prefix and topic': { permissions: [...data, ...events], key_prefixes: ['user:7:'], topics: ['user:7'] },
  'topic without keys': { permissions: [...data, ...events], topics: ['user:7'] },
  'manage a prefix': { permissions: [...data, 'manage'], key_prefixes: ['user:7:'] },
  'all keys': { permissions: data, all_keys: true },
  'all topics': { permissions: events, topics: ['>'] },
  'all keys of a database': { allow: [{ permissions: data, db: 2 }], all_keys: true },
  'all keys of a space': { permissions: data, spaces: ['cache'], all_keys: true },
  'all keys for one rule': {
    allow: [{ permissions: read }, { permissions: ['write'], key_prefixes: ['user:7:'] }],
    all_keys: true,
  },
  'all keys and db outside a rule': { permissions: read, db: 2, all_keys: true },
  'all keys and a misspelled prefix': { permissions: read, prefixes: ['user:7:'], all_keys: true },
  'prefix and a user': { permissions: read, key_prefixes: ['user:7:'], sub: 'ann', email: 'ann@example.com' },
  space: { permissions: read, spaces: ['cache'] },
  topic: { permissions: events, topics: ['user:7'] },
  'one word': { permissions: events, topics: ['chat.*'] },
  'all words': { permissions: events, topics: ['chat.>'] },
  colons: { permissions: events, topics: ['user:*'] },
  'colons around a word': { permissions: events, topics: ['user:*:inbox'] },
  uploads: { allow: [{ permissions: ['write'], spaces: ['blob'], upload_types: ['image/*'], max_upload_bytes: 4 }] },
  'two rules': { allow: [{ permissions: read }, { permissions: ['write'], key_prefixes: ['user:7:'] }] },
  'exact keys': { allow: [{ permissions: read, keys: ['user:7'] }] },
  database: { allow: [{ permissions: read, db: 2 }] },
  'exact topics': { allow: [{ permissions: events, topic_names: ['user:7', 'chat.*'] }] },
  'db outside a rule': { permissions: read, db: 2 },
  'db as text': { permissions: read, db: '2' },
  'keys outside a rule': { permissions: read, keys: ['user:7'] },
  'topic_names outside a rule': { permissions: events, topic_names: ['user:7'] },
  misspelled: { permissions: read, prefixes: ['user:7:'] },
  nested: { insi: { permissions: read } },
  'claims of the application': { permissions: read, sub: 'ann', scope: 'openid', app: { topics: ['news'] } },
}

const [version, commit] = process.argv.slice(2)
if (version === undefined) {
  process.stderr.write('Usage: npx node test/http/rights/write.ts VERSION [COMMIT]\n')
  process.exit(2)
}
const checkout = commit === undefined ? undefined : await sourceOf(commit)
const cluster = await ProcessCluster.create({ nodeCount: 1, hasRedis: true })
try {
  if (checkout !== undefined) {
    // A generated file that is not needed here.
    await writeFile(path.join(checkout, 'src/http/console.html'), '')
    cluster.nodeProgram = path.join(checkout, 'src/bin/insid.ts')
  }
  cluster.startAll()
  await cluster.ready()
  const credentials: Record<string, Recorded> = {}
  for (const [name, rules] of Object.entries(RULES)) {
    const { redisPort } = cluster.node('node0')
    const target = { url: cluster.publicUrl('node0'), redisPort, key: await cluster.createKey() }
    await prepare(target)
    for (const credential of [{ token: rules }, { key: rules }] satisfies Credential[]) {
      const may = await allowedRequests(target, credential, REQUESTS)
      credentials[`${Object.keys(credential).join()}: ${name}`] = { ...credential, may }
    }
  }
  const text = JSON.stringify({ requests: REQUESTS, credentials }, null, 2)
  await writeFile(path.join(import.meta.dirname, `${version}.json`), `${text}\n`)
} finally {
  await cluster.destroy()
  if (checkout !== undefined) await rm(checkout, { recursive: true })
}

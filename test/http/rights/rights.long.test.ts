// Tokens and API keys may do what they could in the latest release, apart from the listed changes. write.ts has recorded that from the
// release's own code.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { PREVIOUS_RELEASE } from '../../../src/config/previous-release.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { allowedRequests, prepare } from './rights.ts'
import type { Credential, ReleaseRights } from './rights.ts'

/** They have a permission without its keys or topics, or a restriction without effect. */
const REFUSED = [
  'no permissions',
  'only a prefix',
  'only a topic',
  'read',
  'write',
  'prefix',
  'topic without keys',
  'space',
  'uploads',
  'two rules',
  'database',
  'db outside a rule',
  'db as text',
  'all keys and db outside a rule',
  'claims of the application',
]
  .map((name) => `token: ${name}`)
  .concat('key: prefix', 'key: topic without keys')

/** The requests that these can no longer send, because they are limited to some keys. */
const LOST: Readonly<Record<string, readonly string[]>> = {
  'token: prefix and topic': ['SCRIPT FLUSH'],
  'token: manage a prefix': ['SCRIPT FLUSH'],
  'token: all keys of a space': ['SCRIPT FLUSH'],
  'key: prefix and topic': ['SCRIPT FLUSH'],
  'token: all keys of a database': ['SCRIPT FLUSH'],
  'key: uploads': ['SCRIPT FLUSH'],
  'key: two rules': ['SCRIPT FLUSH'],
  'token: all keys for one rule': ['SCRIPT FLUSH'],
  'key: manage a prefix': ['SCRIPT FLUSH', 'SLOWLOG RESET', '/events/purge {}', '/events/shake {}'],
}

/** Every API key can now see the quotas of its tenant. */
const isGained = (credential: Credential, request: string): boolean => 'key' in credential && request === '/limits'

/** The release could not create these API keys. They equal the one with the permissions that follow from their scopes. */
const NEW: Readonly<Record<string, object>> = {
  'key: only a prefix': { permissions: ['read', 'write'] },
  'key: only a topic': { permissions: ['publish', 'subscribe'] },
}

const text = readFileSync(path.join(import.meta.dirname, `${PREVIOUS_RELEASE.name}.json`), 'utf8')
const { credentials, requests } = JSON.parse(text) as ReleaseRights

let node: RedisNode
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())

async function tried(credential: Credential): Promise<readonly string[] | null> {
  const url = `http://127.0.0.1:${node.http.port('public')}`
  const target = { url, redisPort: node.port, key: await node.http.createKey() }
  await prepare(target)
  return allowedRequests(target, credential, requests)
}

test('the listed changes are about what the release has recorded', () => {
  for (const name of REFUSED) expect([name, credentials[name]?.may]).toEqual([name, expect.any(Array)])
  for (const [name, lost] of Object.entries(LOST))
    expect([name, credentials[name]?.may]).toEqual([name, expect.arrayContaining([...lost])])
  for (const name of Object.keys(NEW)) expect(credentials[name]?.may).toBeNull()
})

test.each(Object.entries(credentials))('%s may do no more than before', async (name, { may, ...credential }) => {
  const expected =
    name in NEW && 'key' in credential
      ? ((await tried({ key: { ...credential.key, ...NEW[name] } })) ?? 'refused')
      : may &&
        requests.filter(
          (request) =>
            isGained(credential, request) || (may.includes(request) && LOST[name]?.includes(request) !== true),
        )
  expect(await tried(credential)).toEqual(REFUSED.includes(name) ? null : expected)
})

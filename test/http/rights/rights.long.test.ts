// Tokens and API keys may do exactly what they could in each release. write.ts has recorded that from the release's own code.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { RELEASED_COMMAND_VERSIONS } from '../../../src/config/previous-release.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { allowedRequests, prepare } from './rights.ts'
import type { ReleaseRights } from './rights.ts'

/** The releases that a later one differs from. Only add something that a release has refused altogether, and that is a feature now. */
const CHANGED: Readonly<Record<string, readonly string[]>> = {
  'token: exact keys': ['0.1.0', '0.2.0'],
  'token: database': ['0.1.0', '0.2.0'],
  'token: exact topics': ['0.1.0', '0.2.0', '0.3.0'],
  // 0.3.0 has broken the promise with these.
  'token: db outside a rule': ['0.3.0'],
  'token: colons': ['0.1.0', '0.2.0'],
  'token: colons around a word': ['0.1.0', '0.2.0'],
  'key: colons': ['0.1.0', '0.2.0'],
  'key: colons around a word': ['0.1.0', '0.2.0'],
}

const releases = readdirSync(import.meta.dirname).flatMap((file) => /^(.*)\.json$/.exec(file)?.[1] ?? [])

let node: RedisNode
beforeAll(async () => (node = await RedisNode.start()))
afterAll(() => node.stop())

test('each release has a record', () => {
  expect(releases).toEqual(expect.arrayContaining(Object.keys(RELEASED_COMMAND_VERSIONS)))
})

/** Most records are the same in all releases. */
const tried = new Map<string, readonly string[] | null>()

test.each(releases)('tokens and API keys may do neither more nor less than in %s', async (release) => {
  const text = readFileSync(path.join(import.meta.dirname, `${release}.json`), 'utf8')
  const { credentials, requests } = JSON.parse(text) as ReleaseRights
  const url = `http://127.0.0.1:${node.http.port('public')}`
  for (const [name, { may, ...credential }] of Object.entries(credentials)) {
    if (CHANGED[name]?.includes(release) === true) continue
    const attempt = JSON.stringify([credential, requests])
    if (!tried.has(attempt)) {
      const target = { url, redisPort: node.port, key: await node.http.createKey() }
      await prepare(target)
      tried.set(attempt, await allowedRequests(target, credential, requests))
    }
    expect({ [name]: tried.get(attempt) }).toEqual({ [name]: may })
  }
})

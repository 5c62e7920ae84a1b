// Three nodes are upgraded from 0.8.0 and rolled back, while an old and a new tenant use database 1 over Redis.
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import path from 'node:path'
import { recipeIn } from '../support/cache-recipe.ts'
import { untilKnown } from '../support/connections/retrying.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { INSID } from '../support/programs.ts'
import { builtRelease } from '../support/released-source.ts'

/** The last release whose new tenants have a cache. */
const RELEASE = 'bc17470371ff25e356e4b126e11a36ef09e258b8'

let checkout: string
let cluster: ProcessCluster
beforeAll(async () => {
  checkout = await builtRelease(RELEASE, ['insid', 'insic'])
  cluster = await ProcessCluster.create({ nodeCount: 3, hasRedis: true })
})
afterAll(async () => {
  await cluster.destroy()
  await rm(checkout, { recursive: true, force: true })
})

const settingsOf = async (token: string) => (await cluster.call('node0', '/db/api/v1/settings', { token })).json()
const change = (token: string, body: object) => cluster.call('node0', '/db/api/v1/settings/set', { token, body })

test('no tenant loses sight of a key, and the commands in a refusal work with 0.8.0', async () => {
  const released = path.join(checkout, 'programs/insid.js')
  cluster.nodeProgram = released
  cluster.startAll()
  await cluster.ready()
  const old = await cluster.createDurableKey('old')
  await change(old, { strict_tokens: true })
  const written = new Map<string, string[]>([[old, []]])
  let round = 0
  /** Each tenant writes through each node, and must see all that it has written. */
  async function useDatabase(): Promise<void> {
    for (const [key, members] of written) {
      for (const nodeId of cluster.nodeIds) {
        const member = `${(round += 1)}`
        members.push(member)
        const commands = [
          ['SELECT', 1],
          ['SET', member, 'value'],
          ['ZADD', 'all', member, member],
          ['ZRANGE', 'all', 0, -1],
          ['DBSIZE'],
        ]
        const replies = await untilKnown(() => cluster.redis(nodeId, key).sendAll(commands))
        expect(replies.slice(-2)).toEqual([members, members.length + 1])
      }
    }
  }
  async function restart(nodeId: string, program: string): Promise<void> {
    await cluster.end(nodeId, 'SIGTERM')
    cluster.nodeProgram = program
    cluster.start(nodeId)
    await cluster.ready()
    await useDatabase()
  }

  await useDatabase()
  await restart('node0', INSID)
  await cluster.lead('node1')
  const fresh = await cluster.createDurableKey('new', 'node0')
  written.set(fresh, [])
  await useDatabase()
  for (const nodeId of ['node1', 'node2']) await restart(nodeId, INSID)
  const refusal = (await change(old, { cache_databases: [] })).json() as { readonly message: string }
  expect(refusal).toMatchObject({ error_type: 'DATABASE_NOT_EMPTY' })
  for (const nodeId of cluster.nodeIds) await restart(nodeId, released)
  expect(await settingsOf(old)).toEqual({ cache_databases: [1], strict_tokens: true })
  expect(await settingsOf(fresh)).toEqual({ cache_databases: [] })

  const env = { INSI_PUBLIC_ADDRESS: cluster.publicUrl('node0'), INSI_API_KEY: old }
  for (const words of recipeIn(refusal.message, cluster.layout.home))
    execFileSync(process.execPath, [path.join(checkout, 'programs/insic.js'), ...words], { env, stdio: 'pipe' })
  expect(await settingsOf(old)).toMatchObject({ cache_databases: [] })
  await useDatabase()
})

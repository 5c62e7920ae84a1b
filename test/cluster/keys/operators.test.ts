// Operator keys and tenants by name, with three nodes and insic on a terminal.
import { readFile, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { connect } from '../../../src/client/client.ts'
import { documentedCommands } from '../../kube/support/documented-commands.ts'
import { RedisClient } from '../../support/connections/redis-client.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { INSIC, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'
import { openTerminal } from '../../support/terminal.ts'
import type { Terminal } from '../../support/terminal.ts'
import { story } from '../../support/story.ts'

const step = story()

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
})
afterAll(() => cluster.destroy())

/** With a key, insic has no configuration. */
function start(line: string, key?: string): Terminal {
  const where = key ? ['--private', `127.0.0.1:${cluster.node('node1').privatePort}`] : ['--config', cluster.configPath]
  return openTerminal(process.execPath, [INSIC, ...where, ...line.split(' ')], {
    ...PROGRAM_ENVIRONMENT,
    INSI_API_KEY: key ?? '',
  })
}
async function typed(line: string, key?: string, code = 0): Promise<string> {
  const terminal = start(line, key)
  expect([await terminal.ended, terminal.text]).toEqual([code, terminal.text])
  return terminal.text.trim()
}
const statuses = (token: string): Promise<number[]> =>
  Promise.all(cluster.nodeIds.map(async (id) => (await cluster.call(id, '/db/api/v1/ping', { token })).status))

step('an admin manages tenants by name, until the key is revoked', async () => {
  const ann = await typed('--root operator add ann --role admin --ttl 90d --key-only')
  await typed('tenant ensure blog --disk 2GiB', ann)
  await typed('--root tenant set-limits blog --mem 64MiB', ann)
  expect(await typed('tenant list', ann)).toMatch(/^blog +0 B of 2.0 GiB +0 B of 64.0 MiB +active +ann/m)
  expect(await typed('tenant show blog', ann)).toContain('Key ID:')
  expect(await typed('tenant ensure blog --key-only', ann, 1)).toContain('only root')
  expect(await typed('tenant limits blgo', ann, 1)).toContain('no tenant has this name')
  expect(await typed('audit', ann)).toContain('ann [admin]')
  await expect(RedisClient.open(cluster.node('node0').redisPort, ann)).rejects.toThrow('WRONGPASS')
  expect(await statuses(ann)).toEqual([200, 200, 200])
  await typed('--root operator revoke ann')
  expect(await statuses(ann)).toEqual([401, 401, 401])
})

step('deleting a tenant asks on a terminal, and a script needs --yes for a name', async () => {
  const key = await cluster.createKey('old')
  for (const [answer, status] of [
    ['no', 200],
    ['yes', 401],
  ] as const) {
    const terminal = start('--root tenant delete old')
    expect(await terminal.sees('confirm:')).toContain('the tenant old with 0 B of values')
    terminal.write(`${answer}\r`)
    await terminal.ended
    expect(await statuses(key)).toEqual([status, status, status])
  }
  const other = await cluster.createKey('old')
  expect(await cluster.insic('--root', 'tenant', 'delete', 'old')).toMatchObject({ code: 1 })
  expect(await cluster.insic('--root', 'tenant', 'delete', other)).toMatchObject({ code: 0, stdout: 'OK\n' })
})

step('a tenant is restored by name after its keys were replaced', async () => {
  const backup = path.join(cluster.layout.home, 'backup.insi')
  for (const line of ['tenant ensure wiki', `cluster backup ${backup}`, 'tenant rotate wiki --now'])
    await typed(`--root ${line}`)
  expect(await typed(`--root tenant restore wiki ${backup} --yes`)).toContain('wiki')
  expect(await typed(`--root tenant restore wiki ${backup} --into wiki --yes`)).toContain('wiki')
})

step('the steps after a leaked secret work while an application writes', async () => {
  const leaked = await typed('tenant ensure shop --key-only')
  const viewer = await typed('--root operator add bob --key-only')
  const first = connect(
    cluster.nodeIds.map((id) => cluster.publicUrl(id)),
    leaked,
  )
  const application = { insi: first, isRunning: true, count: 0 }
  const running = (async () => {
    for (; application.isRunning; application.count += 1) await application.insi.values.bump('count', 1)
  })()
  const rest = (await readFile(cluster.configPath, 'utf8')).replace(
    /^instanceSecret: .*/,
    `instanceSecret: ${crypto.randomUUID()}`,
  )
  for (const previous of [`previousInstanceSecret: ${cluster.layout.secret}\n`, '']) {
    await writeFile(cluster.configPath, previous + rest)
    for (const nodeId of cluster.nodeIds) {
      await cluster.end(nodeId, 'SIGTERM')
      cluster.start(nodeId)
      await cluster.ready()
    }
  }
  let screen = ''
  const blocks = documentedCommands('When the instance secret has leaked', '', [], 'FAILURES.md')
  for (const [, line = ''] of blocks.join('').matchAll(/insic (.*)/g)) screen = await typed(line)
  const [key = ''] = /insi_[\w-]+/.exec(screen) ?? []
  application.insi = first.withKey(key)
  application.isRunning = false
  await running
  expect(await application.insi.values.get('count')).toBe(String(application.count))
  expect(await application.insi.keys.list()).toMatchObject([{ expiresAt: null }, { expiresAt: expect.any(String) }])
  expect([await statuses(cluster.rootKey), await statuses(viewer)].flat()).toEqual([401, 401, 401, 200, 200, 200])
  first.close()
})

step('a limit below the usage gets a warning', async () => {
  const key = await typed('tenant ensure full --key-only')
  await cluster.call('node0', '/db/api/v1/set', { token: key, body: { key: 'k', value: 'v' } })
  for (const command of ['set-limits', 'ensure'])
    expect(await typed(`--root tenant ${command} full --disk 1`)).toContain('below the usage')
})

step('without a quorum, an operator key shows only health and members', async () => {
  const viewer = await typed('--root operator add oncall --key-only')
  const revoked = await typed('--root operator add former --key-only')
  await typed('tenant ensure canary')
  await typed('--root operator revoke former')
  for (const nodeId of ['node0', 'node2']) await cluster.end(nodeId, 'SIGKILL')
  const ask = (route: string, token: string, method = 'GET') =>
    fetch(`http://127.0.0.1:${cluster.node('node1').privatePort}/db/api/v1/${route}`, {
      method,
      headers: { authorization: token },
    })
  const overview = await eventually('the lease has ended', async () => {
    const text = await (await ask('admin/overview', viewer)).text()
    return text.includes('"limited":true') ? text : undefined
  })
  expect(overview).not.toMatch(/canary|127\.0\.0\.1|[\da-f]{8}-/)
  expect(await typed('cluster status', viewer, 4)).toMatch(/no_quorum[^]*root key[^]*node2/)
  expect(await typed('top --once', viewer)).toContain('node2')
  const answers = await Promise.all([
    ask('console/session', viewer, 'POST'),
    ask('cluster/status', revoked),
    ask('admin/requests', viewer),
    ask('admin/insight/entities?consistency=local', viewer),
  ])
  expect(answers.map(({ status }) => status)).toEqual([204, 503, 503, 503])
})

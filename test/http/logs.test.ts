// What a node logs about its requests: enough to trace one, never a secret, and no more than a disk can take.
import { createLog } from '../../src/logging/pino-log.ts'
import { LOG_LEVELS } from '../../src/base/log.ts'
import type { AdjustableLog, LogLevel } from '../../src/base/log.ts'
import { ROUTES } from '../../src/contract/routes.ts'
import { FAILURE_LINES_PER_SECOND_MAX } from '../../src/contract/limits.ts'
import { ACCESS_LINES_PER_SECOND_MAX } from '../../src/http/middleware/observe.ts'
import { HttpNode, ROOT_KEY, SECRET } from '../support/nodes/http-node.ts'
import { VirtualClock } from '../support/virtual-clock.ts'
import { runCount } from '../support/run-count.ts'

interface Line {
  readonly level: string
  readonly msg: string
  readonly requestId?: string
  readonly path?: string
  readonly entity?: string
  readonly skipped?: number
}

interface Logged {
  readonly log: AdjustableLog
  readonly text: () => string
  readonly lines: () => Line[]
}

/** The log knows no secrets, so its redaction of exact values hides nothing. */
async function logAt(level: LogLevel, format: 'json' | 'pretty' = 'json'): Promise<Logged> {
  const lines: string[] = []
  const destination = { write: (line: string) => void lines.push(line) }
  const log = await createLog({ level, format, color: false, secrets: [], destination })
  return {
    log,
    text: () => lines.join(''),
    lines: () => lines.map((line) => JSON.parse(line) as Line),
  }
}

async function startAt(level: LogLevel, clock?: VirtualClock): Promise<Logged & { readonly node: HttpNode }> {
  const logged = await logAt(level)
  const node = await HttpNode.start({
    log: logged.log,
    logLevel: logged.log,
    ...(clock === undefined ? {} : { clock }),
  })
  return { ...logged, node }
}

const FORMATS = LOG_LEVELS.flatMap((level) => [[level, 'json'] as const, [level, 'pretty'] as const])
// The first levels log the most.
test.each(FORMATS.slice(0, 2 * runCount(LOG_LEVELS.length)))(
  'at level %s no line of the %s log contains a token, a secret or data of a caller',
  async (level, format) => {
    const { log, text } = await logAt(level, format)
    const node = await HttpNode.start({ log, logLevel: log })
    // The audit log contains the names of tenants and API keys.
    const token = await node.createKey('name')
    const alias = (
      (await node.call('public', '/db/api/v1/alias/set', { token, method: 'POST' })).json() as { alias: string }
    ).alias
    for (const { listener, path, methods, stream, name } of ROUTES) {
      if (stream === true || name === 'cluster.leaveGate' || name === 'join' || name === 'admin.log.set') continue
      for (const method of methods) {
        const query = `?key=canary-key&prefix=canary-key&token=${token}&root_api_key=${encodeURIComponent(ROOT_KEY)}`
        const data = { value: 'canary-value', topic: 'canary-topic', data: 'canary-value' }
        const body = { key: 'canary-key', prefix: 'canary-key', ...data, alias }
        for (const key of [token, alias, `${token}x`, ROOT_KEY, SECRET]) {
          const sent = method === 'POST' ? body : undefined
          await node.call(listener, path + query, { token: key, method, body: sent, headers: { cookie: token } })
        }
      }
    }
    node.replicator.refuseWith('OUTCOME_UNKNOWN')
    await node.call('public', '/db/api/v1/set', { token, body: { key: 'canary-key', value: 'canary-value' } })
    await node.call('public', `/nowhere/${token}?token=${ROOT_KEY}`, { token })
    await node.stop()
    for (const secret of [token, alias, ROOT_KEY, SECRET, 'canary']) {
      const at = text().indexOf(secret)
      expect(at === -1 ? '' : text().slice(Math.max(0, at - 200), at + 100)).toBe('')
    }
    expect(text().includes('request failed')).toBe(level !== 'error')
  },
)

test('a line identifies the request and its tenant, so that the caller can be told what happened', async () => {
  const { lines, node } = await startAt('info')
  const token = await node.createKey()
  const answer = await node.call('public', '/db/api/v1/get?key=a', { token, headers: { 'x-request-id': 'mine-1' } })
  expect(answer.status).toBe(404)
  const line = lines().find(({ requestId }) => requestId === 'mine-1')
  expect(line).toMatchObject({ level: 'info', method: 'GET', path: '/db/api/v1/get', status: 404, client: '127.0.0.1' })
  const tenants = (await node.call('private', '/db/api/v1/admin/insight/entities', { token: ROOT_KEY })).json() as {
    readonly entities: readonly { readonly key_uuid: string }[]
  }
  expect(line?.entity).toBe(tenants.entities[0]?.key_uuid)
  expect(lines().find(({ path }) => path?.includes('insight') === true)?.entity).toBe('root')
  await node.stop()
})

test.each([
  ['trustedProxies: [127.0.0.1]', '203.0.113.7'],
  ['', '127.0.0.1'],
])('with "%s", the client of a forwarded request is %s', async (config, client) => {
  const { lines, log } = await logAt('info')
  const node = await HttpNode.start({ config, log, logLevel: log })
  await node.call('public', '/db/api/v1/get?key=a', { headers: { 'x-forwarded-for': '203.0.113.7' } })
  await node.stop()
  expect(lines().find(({ msg }) => msg === 'request')).toMatchObject({ client })
})

test('at a high request rate only some requests are logged, and the next line says how many were not', async () => {
  const clock = new VirtualClock()
  const { lines, node } = await startAt('info', clock)
  for (let count = 0; count < ACCESS_LINES_PER_SECOND_MAX + 7; count += 1) await node.call('public', '/nowhere')
  expect(lines().filter(({ path }) => path === '/nowhere')).toHaveLength(ACCESS_LINES_PER_SECOND_MAX)
  clock.advance(1_000)
  await node.call('public', '/nowhere')
  expect(lines().at(-1)).toMatchObject({ path: '/nowhere', skipped: 7 })
  await node.call('public', '/nowhere')
  expect(lines().at(-1)).not.toHaveProperty('skipped')
  await node.stop()
})

test('a request without a key cannot produce a long line, however long its path and headers are', async () => {
  const { text, lines, node } = await startAt('debug')
  const long = 'a'.repeat(100_000)
  await node.call('public', `/${long}`)
  await node.call('public', `/db/api/v1/get?key=${long}`)
  for (const name of ['x-request-id', 'authorization', 'x-forwarded-for', 'content-type']) {
    await node.call('public', '/db/api/v1/set', { body: '{}', headers: { [name]: long } })
  }
  expect(lines().filter(({ msg }) => msg === 'request')).toHaveLength(6)
  for (const line of text().split('\n')) expect(line.length).toBeLessThan(1_000)
  await node.stop()
})

test('at a high rate of internal errors only some are logged, and the next line says how many were not', async () => {
  const clock = new VirtualClock()
  const { lines, node } = await startAt('error', clock)
  const token = await node.createKey()
  node.replicator.refuseWith('INTERNAL')
  const fail = () => node.call('public', '/db/api/v1/set', { token, body: { key: 'a', value: '1' } })
  for (let count = 0; count < FAILURE_LINES_PER_SECOND_MAX + 7; count += 1) expect((await fail()).status).toBe(500)
  expect(lines().filter(({ level }) => level === 'error')).toHaveLength(FAILURE_LINES_PER_SECOND_MAX)
  clock.advance(1_000)
  await fail()
  expect(lines().at(-1)).toMatchObject({ msg: 'internal error in a request', skipped: 7 })
  await node.stop()
})

test('probes and scrapes are logged only at debug', async () => {
  const { lines, node } = await startAt('info')
  for (const path of ['/livez', '/metrics']) await node.call('ops', path)
  expect(lines().filter(({ msg }) => msg === 'request')).toEqual([])
  await node.call('private', '/db/api/v1/admin/log/set', { token: ROOT_KEY, body: { level: 'debug' } })
  await node.call('ops', '/livez')
  expect(lines().at(-1)).toMatchObject({ level: 'debug', path: '/livez' })
  await node.stop()
})

test('the orders of a replacement are logged, but not its polls', async () => {
  const { lines, node } = await startAt('info')
  for (const [count, step] of ['report', 'resume'].entries()) {
    await node.call('private', '/db/api/v1/cluster/replace', { token: ROOT_KEY, body: { step, cluster_id: 'c' } })
    expect(lines().filter(({ msg }) => msg === 'request')).toHaveLength(count)
  }
  await node.stop()
})

test("root can read and change a node's log level at runtime", async () => {
  const { lines, node } = await startAt('warn')
  const get = () => node.call('private', '/db/api/v1/admin/log/get', { token: ROOT_KEY })
  expect((await get()).json()).toEqual({ node_id: 'node0', level: 'warn' })
  await node.call('public', '/nowhere')
  expect(lines()).toEqual([])
  const set = await node.call('private', '/db/api/v1/admin/log/set', { token: ROOT_KEY, body: { level: 'info' } })
  expect([set.status, set.json()]).toEqual([200, { node_id: 'node0', level: 'info' }])
  expect(lines()[0]).toMatchObject({ level: 'warn', from: 'warn', to: 'info', msg: 'log level changed' })
  expect((await get()).json()).toEqual({ node_id: 'node0', level: 'info' })
  await node.call('public', '/nowhere')
  expect(lines().at(-1)).toMatchObject({ level: 'info', path: '/nowhere' })
  const token = await node.createKey()
  const refused = await node.call('private', '/db/api/v1/admin/log/set', { token, body: { level: 'error' } })
  expect([refused.status, (await get()).json()]).toEqual([401, { node_id: 'node0', level: 'info' }])
  expect((await node.call('public', '/db/api/v1/admin/log/set', { token: ROOT_KEY, body: {} })).status).toBe(404)
  await node.stop()
})

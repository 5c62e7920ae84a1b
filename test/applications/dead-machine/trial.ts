// Connects all clients through one address, like that of a Service, and lets the machine behind it die. Each client prints `NAME: STAGE;`
// for what it receives. Run this in a new network namespace, with the directory that dead-machine.test.ts has prepared.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from '../../../src/client/client.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { packagesOf, starterFor } from '../../queues/programs.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { INSIC } from '../../support/programs.ts'

const [HTTP_PORT, REDIS_PORT] = [22_080, 22_379]
const SERVICE = `http://127.0.0.1:${HTTP_PORT}`
const LIBRARIES = ['ioredis', 'node-redis', 'redis-py', 'go-redis', 'Lettuce']
const home = process.argv[2]!
const stageFile = (process.env['STAGE_FILE'] = `${home}/stage`)
const run = (program: string, words: string): string => execFileSync(program, words.split(' '), { encoding: 'utf8' })

assert.equal(run('ip', 'link show up'), '', 'This changes the firewall, so it needs a new network namespace')
run('ip', 'link set lo up')
await using stack = new AsyncDisposableStack()
const cluster = stack.adopt(await ProcessCluster.running(3, { hasRedis: true }), (one) => one.destroy())
const key = (process.env['INSI_API_KEY'] = await cluster.createKey())
const dying = await cluster.leader()
const other = cluster.nodeIds.find((id) => id !== dying)!
const connectWithNode = (url: string, apiKey: string) =>
  connect(url, apiKey, { transport: new NodeTransport({ clock: systemClock }) })
const writer = connectWithNode(cluster.publicUrl(other), key)

function routeTo(nodeId: string): void {
  const { publicPort, redisPort } = cluster.node(nodeId)
  run('iptables', `-t nat -I OUTPUT -p tcp --dport ${HTTP_PORT} -j REDIRECT --to-ports ${publicPort}`)
  run('iptables', `-t nat -I OUTPUT -p tcp --dport ${REDIS_PORT} -j REDIRECT --to-ports ${redisPort}`)
}

async function follow<Item>(items: AsyncIterable<Item>, receive: (item: Item) => void): Promise<void> {
  for await (const item of items) receive(item)
}

routeTo(dying)
writeFileSync(stageFile, '')
await writer.values.set('stage', '')
const start = (...command: [string, ...string[]]) =>
  stack.use(starterFor(packagesOf(), home)(`redis://:${key}@127.0.0.1:${REDIS_PORT}`, ...command))
const programs = [
  start('node', `${home}/clients.mjs`),
  start('python3', `${home}/clients.py`),
  start('python3', '-m', 'celery', '-A', 'clients', 'worker', '--concurrency=1', '--loglevel=info'),
  start('sidekiq', '-r', `${home}/jobs.rb`),
  start(`${home}/client`),
  start('java', '-XX:TieredStopAtLevel=1', '-cp', `${home}/jars/*`, `${home}/Clients.java`),
  start('node', INSIC, '--public', SERVICE, 'watch', 'insic'),
]
const subscriber = start('node', INSIC, '--public', SERVICE, 'subscribe', 'stages')
const names = LIBRARIES.flatMap((name) => [`${name} commands`, `${name} subscriber`, `${name} blocked`])
names.push('BullMQ', 'Celery', 'Sidekiq', 'insic watch')

let received = ''
const output = (): string => received + programs.map((program) => program.output).join('\n')
const calls: (() => Promise<unknown>)[] = []
const locks = []
for (const [client, insi] of Object.entries({
  fetch: connect(SERVICE, key),
  'node:http': connectWithNode(SERVICE, key),
  'two endpoints': connect([cluster.publicUrl(dying), cluster.publicUrl(other)], key),
})) {
  const reporter = (use: string) => {
    names.push(`${client} ${use}`)
    return (stage: unknown) => (received += `${client} ${use}: ${String(stage)};\n`)
  }
  const [onValue, onReply, onEvent] = [reporter('values'), reporter('redis'), reporter('subscription')]
  const onChange = reporter('watch')
  calls.push(async () => onValue(await insi.values.get('stage')))
  calls.push(async () => onReply(await insi.redis(['GET', 'stage'])))
  const events = stack.adopt(await insi.events.subscribe('stages'), (one) => one.close())
  const watch = stack.adopt(await insi.values.watch('stage'), (one) => one.close())
  void follow(events, ({ data }) => onEvent(data))
  void follow(watch, ({ changes }) => onChange(changes.at(-1)?.value))
  locks.push(await insi.lock(client))
  // This leaves many idle connections in the pool.
  await Promise.all(Array.from({ length: 20 }, () => insi.redis(['PING'])))
}

/** Returns how many seconds each client needs to receive `stage`. */
async function reach(stage: string): Promise<Record<string, number>> {
  const seconds: Record<string, number> = {}
  const startMs = performance.now()
  writeFileSync(stageFile, stage)
  await writer.values.set('stage', stage)
  for (const call of calls) void call()
  const check = async (): Promise<true> => {
    for (const name of names.filter((one) => output().includes(`${one}: ${stage};`)))
      seconds[name] ??= Math.round((performance.now() - startMs) / 1000)
    const missing = names.filter((name) => !(name in seconds))
    const pushes = missing.filter((name) => name.endsWith('blocked')).map((name) => ['LPUSH', name, stage])
    await writer.redis([['PUBLISH', 'stage', stage], ['SET', 'insic', `insic watch: ${stage};`], ...pushes])
    await writer.events.publish('stages', stage)
    assert.deepEqual(missing, [])
    return true
  }
  await eventually(`all have received "${stage}"`, check, { pollMs: 500 }).catch((error: unknown) => {
    process.stderr.write(output().replace(/^.*(;'?|received|start|done)\n/gm, '') + JSON.stringify(seconds))
    throw error
  })
  return seconds
}

await reach('before')

// Healthy connections must survive when they are idle for longer than any of the timeouts.
const connections = (): string[] => run('ss', `-Htn state established dport ${REDIS_PORT}`).match(/:\d+/g) ?? []
writeFileSync(stageFile, '')
const healthy = connections()
await writer.redis(['SET', 'quiet', '', 'EX', 35])
const isOver = async () => (await writer.redis(['EXISTS', 'quiet'])) === 0 || undefined
await eventually('the quiet time is over', isOver, { pollMs: 1_000 })
const closedWhileHealthy = new Set(healthy).difference(new Set(connections())).size

// The packets of clients are dropped on arrival, so that their senders get no error.
for (const port of [cluster.node(dying).publicPort, cluster.node(dying).redisPort]) {
  run('iptables', `-A INPUT -p tcp --dport ${port} -j DROP`)
  run('iptables', `-A OUTPUT -p tcp --sport ${port} -j DROP`)
}
cluster.process(dying)?.kill('SIGSTOP')
routeTo(other)
names.push('insic subscribe ends')
assert.doesNotMatch(subscriber.output, /finished/)
assert.match(subscriber.output, /before/)
void subscriber.ended().then(() => (received += 'insic subscribe ends: after;\n'))
const seconds = await reach('after')
await writer.redis(['SET', 'quiet', '', 'EX', Math.max(1, 30 - Math.max(...Object.values(seconds)))])
await eventually('locks that were not renewed have expired', isOver, { pollMs: 1_000 })
const lostLocks = locks.filter(({ signal }) => signal.aborted).length
const hangsWithoutSettings = !output().includes('no settings: after;')
writeFileSync(`${home}/result.json`, JSON.stringify({ seconds, closedWhileHealthy, lostLocks, hangsWithoutSettings }))

// Tests a single container: the quick start, its security and memory settings, data across restarts, and its shutdown.
import { eventually } from '../support/eventually.ts'
import { ContainerCluster, MEMORY_LIMIT_GIB, docker, requireImage } from './insi-container.ts'
import { story } from '../support/story.ts'

const step = story()

requireImage()

const VALUE_BYTES = 100 * 1024
const VALUE_COUNT = 1700
/** Limit for the size that the image adds to its base image. */
const COMPRESSED_BYTES_MAX = 90_000_000
const cluster = new ContainerCluster(1)
const inspect = (format: string): Promise<string> =>
  docker('inspect', '--format', format, cluster.container('node0').getId())

const read = async (key: string, apiKey?: string): Promise<unknown> =>
  (await cluster.call('node0', `/db/api/v1/get?key=${key}`, undefined, apiKey)).json()
const isBack = (): Promise<true> =>
  eventually('the node responds', async () => ((await cluster.call('node0', '/db/api/v1/ping')).ok ? true : undefined))

beforeAll(() => cluster.start())
afterAll(() => cluster.destroy())

step("the quick start works over HTTP, with a key created by the image's insic", async () => {
  const made = await cluster
    .container('node0')
    .exec(['insic', '--config', '/etc/insi/cluster.yaml', 'admin', 'create-key', 'myapp'])
  const apiKey = /insi_\S+/.exec(made.stdout)?.[0]
  expect({ exitCode: made.exitCode, hasKey: apiKey !== undefined }).toEqual({ exitCode: 0, hasKey: true })
  expect((await cluster.call('node0', '/db/api/v1/set', { key: 'user', value: 'Alice' }, apiKey)).status).toBe(200)
  expect(await read('user', apiKey)).toEqual({ data: 'Alice' })
})

step('it runs as a numeric non-root user on a read-only file system', async () => {
  const container = cluster.container('node0')
  expect((await container.exec(['id', '-u'])).output.trim()).toBe('65532')
  expect((await container.exec(['sh', '-c', 'touch /app/x'])).output).toContain('Read-only file system')
  expect(await inspect('{{.Config.User}} {{.HostConfig.ReadonlyRootfs}}')).toBe('65532:65532 true')
})

step('its heap is limited by the memory of the container, not by that of the machine', async () => {
  const [flag = ''] = /--max-old-space-size-percentage=\d+/.exec(await inspect('{{.Config.Entrypoint}}')) ?? []
  const limit = ['node', flag, '--print', 'v8.getHeapStatistics().heap_size_limit']
  const heapBytes = Number((await cluster.container('node0').exec(limit)).stdout)
  const memoryBytes = MEMORY_LIMIT_GIB * 2 ** 30
  expect(flag).not.toBe('')
  expect(heapBytes).toBeGreaterThan(memoryBytes / 2)
  expect(heapBytes).toBeLessThan(memoryBytes * 0.9)
})

step('it adds little to its base image', async () => {
  const command = 'tar -cf - /app /usr/local/bin/insi* 2>/dev/null | gzip | wc -c'
  const { stdout } = await cluster.container('node0').exec(['sh', '-c', command])
  process.stdout.write(`the image adds ${stdout.trim()} bytes, compressed\n`)
  expect(Number(stdout)).toBeGreaterThan(1_000_000)
  expect(Number(stdout)).toBeLessThan(COMPRESSED_BYTES_MAX)
})

step('it has the tools of the chart and the guides, a list of its packages, and nothing for builds', async () => {
  const sh = async (script: string) => (await cluster.container('node0').exec(['sh', '-c', script])).output.trim()
  const tools = 'base64 cat df env id ls mkdir mv node rm sed sleep tar timeout touch'
  expect(await sh(`for one in ${tools}; do command -v $one >/dev/null || echo $one; done`)).toBe('')
  expect(await sh('grep -x "Package: libc6" /var/lib/dpkg/status; grep ^ID= /etc/os-release')).toBe(
    'Package: libc6\nID=debian',
  )
  const names = ['npm', 'npx', 'yarn*', 'corepack', 'node_api.h'].map((name) => `-name '${name}'`).join(' -o ')
  expect(await sh(`find /usr /opt ${names}`)).toBe('')
  expect(await sh('stat -c "%a %u" /tmp /data')).toBe('1777 0\n755 65532')
})

step('it has the licenses of what it contains', async () => {
  const files = ['LICENSE', 'dist/THIRD-PARTY-LICENSES.txt', 'node_modules/classic-level/deps/snappy/snappy/COPYING']
  expect(await cluster.container('node0').exec(['ls', ...files.map((file) => `/app/${file}`)])).toMatchObject({
    exitCode: 0,
  })
})

step('its labels say what it was built from', async () => {
  const labels = JSON.parse(await inspect('{{json .Config.Labels}}')) as Record<string, string>
  for (const name of ['title', 'description', 'licenses', 'version', 'revision', 'created']) {
    expect(labels[`org.opencontainers.image.${name}`]).toMatch(/\S/)
  }
})

step('its health check reports it as healthy', async () => {
  await eventually('healthy', async () =>
    (await inspect('{{.State.Health.Status}}')) === 'healthy' ? true : undefined,
  )
})

step('with its memory limit it accepts more data than half of its memory could hold', async () => {
  const value = 'x'.repeat(VALUE_BYTES)
  let next = 0
  const writers = Array.from({ length: 4 }, async () => {
    for (let at = next++; at < VALUE_COUNT; at = next++) {
      expect((await cluster.call('node0', '/db/api/v1/set', { key: `big-${at}`, value })).status).toBe(200)
    }
  })
  await Promise.all(writers)
  expect(await inspect('{{.State.OOMKilled}} {{.RestartCount}} {{.State.Running}}')).toBe('false 0 true')
  expect(await read(`big-${VALUE_COUNT - 1}`)).toEqual({ data: value })
})

step('data survives a restart and a kill of the container', async () => {
  const { status } = await cluster.call('node0', '/db/api/v1/set', { key: 'kept', value: 'yes' })
  expect(status).toBe(200)
  await docker('restart', cluster.container('node0').getId())
  await isBack()
  expect(await read('kept')).toEqual({ data: 'yes' })
  await docker('kill', cluster.container('node0').getId())
  await docker('start', cluster.container('node0').getId())
  await isBack()
  expect(await read('kept')).toEqual({ data: 'yes' })
})

step('it exits with code 0 on SIGTERM, before Docker kills it', async () => {
  await docker('stop', '--time', '30', cluster.container('node0').getId())
  expect(await inspect('{{.State.ExitCode}}')).toBe('0')
})

// insi/testing, with real processes.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Redis } from 'ioredis'
import { connect } from '../../src/client/index.ts'
import { startInsi } from '../../src/testing/start-insi.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT } from '../support/programs.ts'

test('nodes are separate, and work with both protocols until they are stopped', async () => {
  const [one, other] = await Promise.all([startInsi(), startInsi({ config: 'entityDefaults: { disk: 1KiB }' })])
  const redis = new Redis(one.redisUrl)
  try {
    await connect(one.url, one.apiKey).values.set('user', 'Alice')
    expect(await redis.eval("return redis.call('GET', 'user')", 0)).toBe('Alice')
    const { values } = connect(other.url, other.apiKey)
    expect(await values.get('user')).toBeUndefined()
    await expect(values.set('large', 'x'.repeat(2_000))).rejects.toMatchObject({ code: 'DISK_LIMIT_EXCEEDED' })
  } finally {
    redis.disconnect()
    await Promise.all([one.stop(), one.stop(), other.stop()])
  }
  await expect(fetch(one.url)).rejects.toThrow('fetch failed')
})

test('a wrong option is explained', async () => {
  await expect(startInsi({ config: 'entityDefault: {}' })).rejects.toThrow(/did not start.*entityDefaults/s)
  await expect(startInsi({ port: 1 } as object)).rejects.toThrow('unknown option port')
})

test('it works without the optional package testcontainers', () => {
  const program = `import { registerHooks } from 'node:module'
    registerHooks({ resolve: (name, context, next) => next(name === 'testcontainers' ? 'not-installed' : name, context) })
    console.log(Object.keys(await import('./src/testing/start-insi.ts')).join())
    await import('./src/testing/start-insi-container.ts').catch(({ code }) => console.log(code))`
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], { cwd: ROOT })
  expect(output.toString()).toBe('startInsi\nERR_MODULE_NOT_FOUND\n')
})

test.each([
  ['stops the node', 'await insi.stop()'],
  ['forgets to stop it', ''],
  ['is killed with its process group', "process.kill(0, 'SIGKILL')"],
])('nothing is left if the test process %s', async (_, ending) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-left-'))
  const program = `import { writeSync } from 'node:fs'
    import { startInsi } from './src/testing/start-insi.ts'
    const insi = await startInsi()
    writeSync(1, insi.url)
    ${ending}`
  const options = { cwd: ROOT, env: { TMPDIR: directory }, detached: true }
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], options)
  let url = ''
  child.stdout.on('data', (chunk: Buffer) => (url += chunk.toString()))
  try {
    await once(child, 'close')
    expect(url).toMatch(/^http:/)
    await eventually('the data is gone', async () => (await readdir(directory)).length === 0 || undefined)
    await eventually('the node is gone', () =>
      fetch(url).then(
        () => undefined,
        () => true,
      ),
    )
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
})

// In common mishaps, the status names the cause, and the remedy that it names works.
import { Redis } from 'ioredis'
import { eventually } from '../support/eventually.ts'
import { kubectl, requireCluster, run } from './support/cluster-tools.ts'
import { reported } from './support/git-release.ts'
import { Release } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const ENTRY_COUNT = 12_000
const ENTRY = Buffer.alloc(20_000, 'x')
/** On a busy machine, this can be true at any time. */
const SLOW_NODE = /\. \S+ is much slower than the other nodes because of its \w+\. See \S+\.md/g
const release = new Release()
const storageClass = release.namespace
const valuesWith = (memory: string) => [`persistence.storageClass=${storageClass}`, `resources.limits.memory=${memory}`]
const ENOUGH = valuesWith('1536Mi')

beforeAll(() => release.createNamespace())
afterAll(async () => {
  await release.remove()
  await kubectl('delete', 'storageclass', storageClass, '--ignore-not-found')
})

async function explained(text: RegExp, Available: string): Promise<string> {
  const status = await reported(release, 'reason', text)
  expect(status).toMatchObject({ Available, Degraded: 'True' })
  expect(status['reason']).not.toContain('replace-disk')
  return status['reason'] ?? ''
}

async function withCache<T>(work: (cache: Redis) => Promise<T>): Promise<T> {
  const host = await release.field('pod/insi-0', '.status.podIP')
  const cache = new Redis({ host, password: release.apiKey, db: 1 })
  return work(cache).finally(() => cache.disconnect())
}

async function expectHealthy(): Promise<void> {
  await release.settled(3)
  await reported(release, 'Degraded', /False/)
  expect(await withCache((cache) => cache.dbsize())).toBe(ENTRY_COUNT)
}

step('a LimitRange rejects the pods of a first install', async () => {
  const limits = [{ type: 'Container', max: { memory: '1536Mi' } }]
  await release.apply({ apiVersion: 'v1', kind: 'LimitRange', metadata: { name: 'small' }, spec: { limits } })
  await release.beginInstall(...valuesWith('2Gi'))
  const reason = await explained(/insi-0 was not created.*LimitRange.*2Gi.*resources.limits.memory/, 'False')
  expect(await run('bash', ['-c', /`(.*?)`/.exec(reason)?.[1] ?? ''])).toContain('maximum memory usage')
  await release.beginUpgrade(...ENOUGH)
  await eventually('all pods exist', async () => (await release.podNames()).length === 3 || undefined)
})

step('its storage class does not exist', async () => {
  await explained(new RegExp(`a claim is not bound.*"${storageClass}".*create it`), 'False')
  const standard = JSON.parse(await kubectl('get', 'storageclass', 'standard', '-o', 'json')) as object
  await release.apply({ ...standard, metadata: { name: storageClass } })
  await release.settled(3)
})

step('a healthy rollout with a full cache shows no advice', async () => {
  await release.createKey()
  await release.chooseCache()
  await withCache(async (cache) => {
    for (let at = 0; at < ENTRY_COUNT; at += 20)
      await cache.mset(new Map(Array.from({ length: 20 }, (_, more) => [`k${at + more}`, ENTRY])))
  })
  ENOUGH.push('pod.labels.round=second')
  await release.beginUpgrade(...ENOUGH)
  const reasons = new Set<string | undefined>()
  const isDone = async () => {
    // Before and after the rollout, the status says that the pods of this test share a machine.
    reasons.add((await release.status())['reason']?.replace(/\. The machine \S+ runs .*/, '').replaceAll(SLOW_NODE, ''))
    return (
      (await release.kubectl('rollout', 'status', 'statefulset/insi', '--watch=false')).includes('complete') ||
      undefined
    )
  }
  await eventually('the rollout has ended', isDone)
  expect([...reasons].join('\n')).toContain('insi-2')
  expect([...reasons].join('\n')).not.toMatch(/`|docs\/|\. [A-Z]/)
  await expectHealthy()
  expect(await release.kubectl('logs', 'insi-2')).not.toContain('cluster/replace')
})

step('a lower memory limit stops the rollout at one pod, and the cache survives', async () => {
  const others = await release.uidsOf(['insi-0', 'insi-1'])
  await release.beginUpgrade(...ENOUGH, 'resources.limits.memory=512Mi')
  await explained(
    /The rollout has stopped.*insi-2: the cache .* does not fit.*resources.limits.memory is 512Mi/,
    'True',
  )
  await release.upgrade(...ENOUGH)
  await expectHealthy()
  expect(await release.uidsOf(['insi-0', 'insi-1'])).toEqual(others)
})

step('an image does not exist, and its version does not count as running', async () => {
  const withTag = (tag: string) => release.beginUpgrade(...ENOUGH, 'image.pullPolicy=Never', `image.tag=${tag}`)
  await withTag('9.9.0')
  await explained(/insi-2 has not started: its image \S+:9.9.0 cannot be pulled.*image.tag/, 'True')
  await withTag('9.8.0')
  await release.upgrade(...ENOUGH)
  await expectHealthy()
})

// k8s/grow-disks.sh with a kubectl that fails or is slow.
import { readFileSync, rmSync } from 'node:fs'
import { runScript, withEveryFault } from './faulty-kubectl.ts'
import type { World } from './faulty-kubectl.ts'

const CLAIMS = ['pvc/a', 'pvc/b']
const SET = '{"kind": "StatefulSet"}'
const OWNERS = [{ manager: 'helm' }]

const ownersIn = (file: string): unknown =>
  (JSON.parse(readFileSync(file, 'utf8')) as { metadata: { managedFields: unknown } }).metadata.managedFields

class GrowingRelease implements World {
  readonly grown = new Set<string>()
  hasSet = true
  owners: unknown = OWNERS
  helmVersion = 'v3.19.0'
  rollout = 'RollingUpdate old old'

  timePasses(): void {
    // Nothing happens by itself.
  }

  answer(line: string, stdin: string): string {
    const [verb, object = '', file = ''] = line.split(' ')
    if (verb === 'get' && object === 'pvc') return `${CLAIMS.join('\n')}\n`
    if (verb === 'helm' && object === 'version') return this.helmVersion
    if (line.includes('managedFields')) return JSON.stringify(this.owners)
    if (line.includes('updateRevision')) return this.rollout
    if (verb === 'get' && object === 'statefulset') return SET
    if (line.includes('capacity')) return this.grown.has(object) ? '2Gi' : '1Gi'
    if (line.includes('--dry-run=none')) this.grown.add(object)
    if (verb === 'delete' && this.grown.size < CLAIMS.length) throw new Error('a claim has not grown')
    if (verb === 'delete') this.hasSet = false
    if (verb === 'create') this.hasSet = readFileSync(file, 'utf8') === SET
    if (verb === 'create') this.owners = [{ manager: 'kubectl-create' }]
    if (line.includes('--patch-file')) this.owners = ownersIn(line.split(' ').at(-1) ?? '')
    return stdin
  }
}

test('the StatefulSet is deleted only after all claims have grown, and can always be created again with its owners', async () => {
  const undisturbed = await withEveryFault(
    () => new GrowingRelease(),
    'grow-disks.sh 2Gi',
    ({ hasSet, owners }, { output }) => {
      const file = /kubectl create --filename (\S+)/.exec(output)?.[1]
      expect(file === undefined ? hasSet : readFileSync(file, 'utf8') === SET).toBe(true)
      const patch = /--patch-file (\S+)/.exec(output)?.[1]
      expect(patch === undefined ? owners : ownersIn(patch)).toEqual(OWNERS)
      for (const left of [file, patch]) if (left !== undefined) rmSync(left)
    },
  )
  expect(undisturbed.code).toBe(0)
})

test('during a rollout, the disks grow, but the StatefulSet is kept, because only it knows the old values', async () => {
  const release = Object.assign(new GrowingRelease(), { rollout: 'RollingUpdate old new' })
  const { calls, code, output } = await runScript(release, 'grow-disks.sh 2Gi')
  expect([code, release.grown.size, calls.filter((call) => call.startsWith('delete'))]).toEqual([1, 2, []])
  expect(output).toContain('a rollout has not finished')
})

test('with OnDelete, whose revisions can differ forever, it finishes', async () => {
  const release = Object.assign(new GrowingRelease(), { rollout: 'OnDelete old new' })
  expect((await runScript(release, 'grow-disks.sh 2Gi')).code).toBe(0)
})

test('with --dependency, it selects only the claims of that chart, and sets its value in the parent chart', async () => {
  const { calls } = await runScript(new GrowingRelease(), 'grow-disks.sh --dependency cache 2Gi')
  expect(calls.find((call) => call.startsWith('get pvc'))).toContain('app.kubernetes.io/name=cache')
  expect(calls).toContainEqual(expect.stringContaining('--set cache.persistence.size=2Gi'))
})

test.each([
  ['v3.19.0+g3d8990f', ''],
  ['v4.2.0+g3e5ed4b', ' --server-side=true --force-conflicts'],
])('Helm %s gets the flags that it needs', async (helmVersion, flags) => {
  const { calls } = await runScript(Object.assign(new GrowingRelease(), { helmVersion }), 'grow-disks.sh 2Gi')
  expect(calls).toContain(`helm upgrade insi charts/insi --reset-then-reuse-values${flags} --set persistence.size=2Gi`)
})

test('with --no-helm, it needs no Helm release, and names the value to apply', async () => {
  const release = new GrowingRelease()
  const { calls, code, output } = await runScript(release, 'grow-disks.sh --no-helm 2Gi')
  expect([code, release.hasSet, [...release.grown]]).toEqual([0, true, CLAIMS])
  expect(calls).not.toContainEqual(expect.stringContaining('helm'))
  expect(output).toContain('persistence.size=2Gi')
})

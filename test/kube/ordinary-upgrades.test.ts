// What administrators do with a release from day to day, on a real Kubernetes cluster: install it in a namespace with a quota, scale it,
// stop it, upgrade it with an option that does not exist, and upgrade it from an older chart.
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parse, stringify } from 'yaml'
import { documentedCommands } from './support/documented-commands.ts'
import { CHART, helm, requireCluster, run } from './support/cluster-tools.ts'
import { DEADLINE, COMMON_VALUES, Release, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const QUOTA = 'requests.cpu=4,requests.memory=8Gi,limits.cpu=16,limits.memory=16Gi'
/** Groups of values that the older chart does not have. */
const NEW_GROUPS = ['ingress', 'monitoring', 'backup', 'pod']
const release = new Release()

const bash = (block: string): Promise<string> => run('bash', ['-euc', block])
const documented = (heading: string): string[] => documentedCommands(heading, release.namespace, COMMON_VALUES)
const replicas = (): Promise<string> => release.field('statefulset/insi', '.spec.replicas')
/** The documented way to change an option. */
const changeOption = (option: string): Promise<string> =>
  bash((documented('Change options')[0] ?? '').replace('config.logging.level=debug', option))

async function installOlderChart(): Promise<void> {
  const older = await mkdtemp(path.join(tmpdir(), 'insi-chart-'))
  await cp(CHART, older, { recursive: true })
  const values = parse(await readFile(path.join(older, 'values.yaml'), 'utf8')) as Record<string, unknown>
  const known = Object.entries(values).filter(([name]) => !NEW_GROUPS.includes(name))
  await writeFile(path.join(older, 'values.yaml'), stringify(Object.fromEntries(known)))
  const set = [...COMMON_VALUES, 'resources.limits.cpu=2'].flatMap((value) => ['--set', value])
  await helm('install', 'insi', older, '--namespace', release.namespace, '--wait', DEADLINE, ...set)
  await rm(older, { recursive: true })
}

afterAll(() => release.remove())

step(
  'an older chart is installed in a namespace with a quota for CPU and memory, and helm test works there',
  async () => {
    await release.createNamespace()
    await release.kubectl('create', 'quota', 'all', `--hard=${QUOTA}`)
    await installOlderChart()
    expect(await helm('test', 'insi', '--namespace', release.namespace)).toMatch(/Phase:\s+Succeeded/)
  },
)

step.each(['--reuse-values', '--reset-then-reuse-values'])(
  'it can be upgraded to this chart with %s, which restarts no pod',
  async (flag) => {
    const running = await release.uidsOf(pods(3))
    await helm('upgrade', 'insi', CHART, '--namespace', release.namespace, flag, '--wait')
    expect(await release.uidsOf(pods(3))).toEqual(running)
  },
)

step('the replica count set with kubectl scale survives an upgrade', async () => {
  const [scale = ''] = documented('Scale')
  await bash(scale.replaceAll('=5', '=1'))
  await release.settled(1)
  await changeOption('config.logging.level=debug')
  await release.rolledOut()
  expect(await replicas()).toBe('1')
})

step('an upgrade with an option that does not exist changes nothing, and names the valid ones', async () => {
  const before = await release.field('statefulset/insi', '.metadata.generation')
  await expect(changeOption('config.loging.level=debug')).rejects.toThrow(/'loging' not allowed[^]*'logging'/)
  expect(await release.field('statefulset/insi', '.metadata.generation')).toBe(before)
})

step('if all pods are stopped, an upgrade fails instead of silently leaving them stopped', async () => {
  await release.scale(0)
  await release.serversGone()
  await expect(changeOption('config.logging.level=info')).rejects.toThrow(
    'all nodes are stopped, and this upgrade would not start them',
  )
  await release.scale(3)
  await release.settled(3)
  await changeOption('config.logging.level=info')
  await release.rolledOut()
  expect(await replicas()).toBe('3')
})

// Follows docs/KUBERNETES.md like someone who tries Insi for the first time, with the documented commands, on a real Kubernetes cluster.
import { documentedCommands } from './support/documented-commands.ts'
import { IMAGE, kubectl, previousImage, requireCluster, run } from './support/cluster-tools.ts'
import { COMMON_VALUES, Release, imageValues, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const PORT = 21_480
const release = new Release()
/** Starts with the previous image. */
const older = new Release()

const bash = (block: string): Promise<string> => run('bash', ['-euc', block])
const documented = (heading: string): string[] => documentedCommands(heading, release.namespace, COMMON_VALUES)
const kinds = (...words: string[]): Promise<string> => release.kubectl('get', ...words, '-o', 'name')

afterAll(() => kubectl('delete', 'namespace', release.namespace, older.namespace, '--ignore-not-found', '--wait=false'))

step('the commands for the first steps install a cluster, store a value and test each node', async () => {
  const [install = '', prepare = '', use = ''] = documented('Install')
  await bash(install.replaceAll(/^docker .*$/gm, ''))
  const [wait = '', forward = ''] = prepare.split('\n')
  await bash(wait)
  // A person needs longer to type the next command than the port-forward needs to start.
  const forwarded = `until curl --silent --output /dev/null localhost:${PORT}; do sleep 0.2; done`
  const said = await bash(
    [
      `${forward.replace('8080:8080', `${PORT}:8080`)} >/dev/null & trap "kill $!" EXIT`,
      forwarded,
      use.replaceAll('localhost:8080', `localhost:${PORT}`),
    ].join('\n'),
  )
  expect(said).toContain('{"data":"Alice"}')
  expect(said).toMatch(/Phase:\s+Succeeded/)
})

step('the commands for an Ingress and for monitoring create them', async () => {
  await bash(documented('From outside Kubernetes')[1] ?? '')
  await bash(documented('Monitoring')[0] ?? '')
  await release.rolledOut()
  expect(await kinds('ingress,configmap')).toMatch(/ingress.*\/insi\n[^]*configmap\/insi-dashboards/)
})

step('the commands for an upgrade replace the image and roll it back', async () => {
  await older.create(...imageValues(previousImage()))
  const [, forth = '', back = ''] = documentedCommands('Upgrade', older.namespace)
  const images = (): Promise<string[]> =>
    Promise.all(pods(3).map((pod) => older.field(`pod/${pod}`, '.spec.containers[0].image')))
  await bash(forth.replace(/image\.tag=\S+/, imageValues(IMAGE).join()))
  expect(await images()).toEqual(pods(3).map(() => IMAGE))
  await bash(back)
  await older.rolledOut()
  expect(await images()).toEqual(pods(3).map(previousImage))
})

step('the commands to delete everything leave nothing behind', async () => {
  await bash(documented('Uninstall')[0] ?? '')
  expect(await kubectl('get', 'namespace', release.namespace, '--ignore-not-found')).toBe('')
})

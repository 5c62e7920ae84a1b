// Tests the check of versions during an unfinished rollout, with a fake API server.
import { requireHelm } from '../support/cluster-tools.ts'
import { renderOver } from '../support/fake-api.ts'

requireHelm()

const specOf = (tag: string) => ({ containers: [{ name: 'insi', image: `insi:${tag}` }] })
const podOf = (tag: string) => ({
  metadata: { generateName: 'insi-' },
  spec: specOf(tag),
  status: { containerStatuses: [{ name: 'insi', imageID: 'pulled' }] },
})

/** The StatefulSet has version 0.7.0. Without `pulled`, the user may not list pods. */
function upgradeTo(tag: string, pulled?: readonly string[]): Promise<string> {
  const answers = {
    '/api/v1/namespaces/insi/pods': pulled && { apiVersion: 'v1', kind: 'PodList', items: pulled.map(podOf) },
    '/apis/apps/v1/namespaces/insi/statefulsets/insi': {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'insi' },
      spec: { replicas: 3, template: { spec: specOf('0.7.0') } },
      status: { currentRevision: 'a', updateRevision: 'b' },
    },
  }
  return renderOver(answers, [`image.tag=${tag}`])
}

test('an ordinary upgrade needs no permission for pods', async () => {
  expect(await upgradeTo('0.7.1')).toContain('insi:0.7.1')
})

test('going back is allowed only from an image that no pod has pulled', async () => {
  expect(await upgradeTo('0.6.0', ['0.6.0'])).toContain('insi:0.6.0')
  await expect(upgradeTo('0.6.0', ['0.7.0', '0.6.0'])).rejects.toThrow('use helm rollback')
})

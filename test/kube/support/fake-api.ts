// Renders the chart with a fake API server, so that its lookups find something.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { devNull } from 'node:os'
import { render } from './cluster-tools.ts'

/** Helm 4 looks up every kind that it renders. */
const GROUPS = {
  apps: ['StatefulSet', 'Deployment'],
  batch: ['Job'],
  policy: ['PodDisruptionBudget'],
  'networking.k8s.io': ['NetworkPolicy'],
  'rbac.authorization.k8s.io': ['Role', 'RoleBinding'],
}

const kinds = (groupVersion: string, ...names: string[]) => ({
  groupVersion,
  resources: names.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true })),
})

/** `objects` are by their paths. One that is undefined is forbidden. */
export async function renderOver(
  objects: Record<string, object | undefined>,
  values: readonly string[],
): Promise<string> {
  const answers: typeof objects = {
    '/version': { major: '1', minor: '34', gitVersion: 'v1.34.0' },
    '/api': { versions: ['v1'] },
    '/api/v1': kinds('v1', 'Pod', 'Secret', 'ConfigMap', 'Service', 'ServiceAccount'),
    '/apis': {
      groups: Object.keys(GROUPS).map((name) => ({ name, versions: [{ groupVersion: `${name}/v1`, version: 'v1' }] })),
    },
    ...Object.fromEntries(
      Object.entries(GROUPS).map(([name, names]) => [`/apis/${name}/v1`, kinds(`${name}/v1`, ...names)]),
    ),
    ...objects,
  }
  await using server = createServer(({ url = '' }, response) => {
    const path = url.replace(/\?.*/, '')
    const failure = path in answers ? 403 : 404
    response.writeHead(answers[path] ? 200 : failure, { 'content-type': 'application/json' })
    response.end(JSON.stringify(answers[path]))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const api = `--kube-apiserver=http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return await render(values, [
    '--dry-run=server',
    '--disable-openapi-validation',
    '--take-ownership',
    `--kubeconfig=${devNull}`,
    api,
  ])
}

// Tests that the rendered chart also works where Kubernetes or the tool that applies it is stricter than `helm install` on a test cluster.
import { parseAllDocuments } from 'yaml'
import { configOf } from '../../support/nodes/config-of.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

type Json = Readonly<Record<string, unknown>>

const CERT_MANAGER = ['tls.enabled=true', 'tls.certManager.issuerRef.name=internal']
const BACKUP = ['backup.enabled=true', 'backup.existingClaim=backups']

/** The values of all fields with this name, in all objects. */
async function fieldsNamed(field: string, values: readonly string[]): Promise<unknown[]> {
  const found: unknown[] = []
  for (const document of parseAllDocuments(await render(values))) {
    JSON.stringify(document.toJS(), (name, value: unknown) => {
      if (name === field) found.push(value)
      return value
    })
  }
  return found
}

test('network policies name ports by number, because some network plug-ins look up names in the pods of the sender', async () => {
  const policies = parseAllDocuments(await render(BACKUP))
    .map((document) => document.toJS() as { kind: string; spec: Json } | null)
    .filter((manifest) => manifest?.kind === 'NetworkPolicy')
  expect(policies).toHaveLength(2)
  const text = JSON.stringify(policies)
  expect(text).toContain('"port":7000')
  expect(text).not.toMatch(/"port":"/)
})

test('the nodes may use DNS servers whose pods do not listen on port 53, as on OpenShift', async () => {
  const [rules] = (await fieldsNamed('egress', [])) as [{ ports: { port: unknown; protocol?: string }[] }[]]
  for (const protocol of ['UDP', 'TCP'])
    for (const port of [53, 5353, 8053, 1053]) expect(rules[0]?.ports).toContainEqual({ port, protocol })
})

test('durations of a Certificate are written as cert-manager stores them, or Argo CD would always see a difference', async () => {
  for (const field of ['duration', 'renewBefore'])
    expect(await fieldsNamed(field, CERT_MANAGER)).toEqual([expect.stringMatching(/^\d+h0m0s$/)])
})

test('a node is never restarted because it takes long to join, to catch up or to find a leader', async () => {
  const probes = [...(await fieldsNamed('startupProbe', [])), ...(await fieldsNamed('livenessProbe', []))]
  expect(probes).toHaveLength(4)
  for (const probe of probes) expect(probe).toMatchObject({ httpGet: { path: '/livez' } })
})

test('no container has an environment variable twice, because server-side apply rejects that', async () => {
  const lists = (await fieldsNamed('env', [...CERT_MANAGER, ...BACKUP, 'config.clientSkipVerify=true'])) as Json[][]
  expect(lists.length).toBeGreaterThan(4)
  for (const list of lists) {
    const names = list.map(({ name }) => name)
    expect(names).toEqual([...new Set(names)])
  }
})

test('no object contains a key twice if two values set the same label, because Flux rejects that', async () => {
  const labels = ['commonLabels', 'pod.labels', 'monitoring.labels', 'monitoring.dashboards.labels']
  const values = ['monitoring.enabled=true', ...labels.map((value) => `${value}.team=${value}`)]
  const documents = parseAllDocuments(await render(values, ['--api-versions', 'monitoring.coreos.com/v1']))
  expect(documents.flatMap(({ errors }) => errors.map(({ message }) => message))).toEqual([])
  // The more specific value wins.
  const teams = new Set(documents.map((document) => document.getIn(['metadata', 'labels', 'team'])))
  expect(teams).toEqual(new Set(['commonLabels', 'monitoring.labels', 'monitoring.dashboards.labels']))
  const set = documents.find((document) => document.get('kind') === 'StatefulSet')
  expect(set?.getIn(['spec', 'template', 'metadata', 'labels', 'team'])).toBe('pod.labels')
})

test('a service mesh gets its tunnels and its control plane only if it is asked for', async () => {
  const mesh = ['networkPolicy.serviceMesh=true']
  expect((await render(mesh)).match(/port: 15008/g)).toHaveLength(2)
  expect((await fieldsNamed('egress', mesh))[0]).toContainEqual({})
  expect(await render([])).not.toContain('15008')
})

test("a parent chart's default storage class and OpenShift option apply", async () => {
  expect(await fieldsNamed('storageClassName', ['global.defaultStorageClass=fast'])).toEqual(['fast'])
  const option = 'global.compatibility.openshift.adaptSecurityContext'
  expect(await render([...BACKUP, `${option}=force`])).not.toContain('65532')
  expect(await render([`${option}=auto`], ['--api-versions', 'security.openshift.io/v1'])).not.toContain('65532')
  expect(await render([`${option}=auto`])).toContain('runAsUser: 65532')
})

test('the notes show the quotas, and warn about those that the nodes cannot hold', async () => {
  // `helm template` does not print the notes.
  const object = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'notes' },
    data: { notes: '{{ include "insi.quotaNotes" . | b64enc }}' },
  }
  const notesOf = async (...values: string[]): Promise<string> =>
    atob(
      /notes: ['"]?([\w+/=]+)/.exec(
        await render(values, ['--set-json', `extraObjects=${JSON.stringify([object])}`]),
      )?.[1] ?? '',
    )
  const { diskBytes, memoryBytes } = configOf().entityDefaults
  expect(await notesOf()).toMatch(
    new RegExp(`default +disk ${diskBytes! / 2 ** 30}Gi, cache ${memoryBytes! / 2 ** 20}Mi$`),
  )
  expect(
    await notesOf('tenants.a.limits.disk=4Gi', 'tenants.b.limits.memory=8Gi', 'config.entityDefaults.disk=3GiB'),
  ).toMatch(/disk quotas allow 7Gi, but disks of 8Gi.*memory quotas allow 8Gi, but pods of 2Gi/s)
  expect(await notesOf('tenants.a.limits.disk=unlimited', 'tenants.a.limits.memory=0')).toContain(
    'disk unlimited, cache 0 (WARNING',
  )
})

test('the settings and the overlap of a tenant reach the reconciler', async () => {
  const [list] = await fieldsNamed('tenants.json', [
    'tenants.a.flushProtection=false',
    'tenants.a.keyOverlap=0s',
    'tenants.b.keyOverlap=2h',
  ])
  expect(JSON.parse(String(list))).toMatchObject({
    tenants: [{ flushProtection: false, keyOverlapMs: 0 }, { keyOverlapMs: 7_200_000 }],
  })
})

async function notesOf(...values: string[]): Promise<string> {
  const data = { notes: '{{ include "insi/templates/NOTES.txt" . | b64enc }}' }
  const objects = JSON.stringify([{ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'notes' }, data }])
  const flags = ['--is-upgrade', '--api-versions=monitoring.coreos.com/v1', '--set-json', `extraObjects=${objects}`]
  return atob(/notes: ['"]?([\w+/=]+)/.exec(await render(values, flags))?.[1] ?? '')
}

test('the notes say how to check that the nodes are scraped, and warn if the monitors have no release label', async () => {
  for (const labels of [[], ['monitoring.labels.team=shop']])
    expect(await notesOf('monitoring.enabled=true', ...labels)).toContain('WARNING: monitoring.labels has no release')
  const labeled = await notesOf('monitoring.enabled=true', 'monitoring.labels.release=prometheus')
  expect(labeled).toContain('count(insi_build_info{namespace="insi",pod=~"insi-[0-9]+"})')
  expect(labeled).not.toContain('WARNING: monitoring.labels')
})

test('the notes of an upgrade say how long it can be rolled back', async () => {
  expect(await notesOf()).toMatch(/\n\nAn upgrade .* can be rolled back until 24 hours after all nodes were upgraded/)
  expect(await notesOf('config.keepFormatsOf=0.8.0')).toContain('The formats of 0.8.0 are kept until you change')
  expect(await notesOf('config.keepFormatsOf=none')).toContain('WARNING: with config.keepFormatsOf=none')
})

test('the notes say what a gateway or an ingress controller still needs', async () => {
  const route = ['httpRoute.enabled=true', 'httpRoute.parentRefs[0].name=public']
  const strict = ['networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8', 'tls.enabled=true', 'tls.existingSecret=given']
  expect(await notesOf(...route, ...strict)).toMatch(/trustedProxies.*networkPolicy\.clients.*caConfigMap/s)
  expect(await notesOf(...route, 'config.trustedProxies={10.0.0.0/8}')).not.toContain('gateway')
  expect(await notesOf('ingress.enabled=true')).toContain('config.trustedProxies')
})

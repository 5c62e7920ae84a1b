// Tests the rendered chart: its objects are valid and reproducible, immutable fields never change, and unsafe values are rejected.
import { readFileSync } from 'node:fs'
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseAllDocuments } from 'yaml'
import { MANIFESTS, renderManifests } from '../../../scripts/generate-chart-manifests.ts'
import { CHART, helm, render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: Record<string, never>
  readonly data: Record<string, string>
}

const EXISTING = 'secret.existingSecret=given'
const objects = (yaml: string): Manifest[] =>
  parseAllDocuments(yaml)
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null)

async function one(kind: string, ...values: string[]): Promise<Manifest> {
  const found = objects(await render([EXISTING, ...values])).find((manifest) => manifest.kind === kind)
  if (found === undefined) throw new Error(`no ${kind}`)
  return found
}

async function kinds(values: readonly string[], more: readonly string[] = []): Promise<string[]> {
  return objects(await render([EXISTING, ...values], more)).map((manifest) => manifest.kind)
}

describe('the rendered chart', () => {
  test('passes helm lint', async () => {
    expect(await helm('lint', '--strict', CHART)).toContain('0 chart(s) failed')
  })

  test('is reproducible with an existing secret, and contains no secrets', async () => {
    const first = await render([EXISTING])
    expect(await render([EXISTING])).toBe(first)
    const secrets = objects(first).filter(({ kind }) => kind === 'Secret')
    expect(secrets.map(Object.keys)).toEqual([['apiVersion', 'kind', 'metadata', 'type']])
    expect(await kinds(['defaultTenant=false'])).not.toContain('Secret')
    expect(first).not.toMatch(/instanceSecret: (?!.*instanceSecret)/)
  })

  test('has the same names, selectors and other immutable fields as the first release', async () => {
    const set = (await one('StatefulSet')) as unknown as {
      metadata: { name: string }
      spec: Record<string, unknown> & { volumeClaimTemplates: unknown }
    }
    const { serviceName, podManagementPolicy, selector, volumeClaimTemplates } = set.spec
    expect({ name: set.metadata.name, serviceName, podManagementPolicy, selector, volumeClaimTemplates }).toEqual({
      name: 'insi',
      serviceName: 'insi-headless',
      podManagementPolicy: 'Parallel',
      selector: {
        matchLabels: {
          'app.kubernetes.io/name': 'insi',
          'app.kubernetes.io/instance': 'insi',
          'app.kubernetes.io/component': 'server',
        },
      },
      volumeClaimTemplates: [
        {
          apiVersion: 'v1',
          kind: 'PersistentVolumeClaim',
          metadata: {
            name: 'data',
            labels: {
              'app.kubernetes.io/name': 'insi',
              'app.kubernetes.io/instance': 'insi',
              'app.kubernetes.io/component': 'server',
            },
          },
          spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '8Gi' } } },
        },
      ],
    })
  })

  test('with a different number of nodes has a different node list but the same pods', async () => {
    const template = async (count: number): Promise<unknown> =>
      (await one('StatefulSet', `replicaCount=${count}`)).spec['template']
    expect(await template(5)).toEqual(await template(3))
    const config = async (count: number): Promise<string> =>
      (await one('ConfigMap', `replicaCount=${count}`)).data['cluster.yaml'] ?? ''
    expect(await config(5)).toContain('insi-4.insi-headless.insi.svc.cluster.local:7000')
    expect(await config(3)).not.toContain('insi-3')
  })

  test('with a different option has different pods', async () => {
    const template = async (...values: string[]): Promise<unknown> =>
      (await one('StatefulSet', ...values)).spec['template']
    expect(await template('config.logging.level=debug')).not.toEqual(await template())
  })

  test('listens for Redis clients unless they are turned off, and not because of cluster.yaml, which earlier releases read too', async () => {
    const [on, off] = [await render([EXISTING]), await render([EXISTING, 'redis.enabled=false'])]
    expect(on).toContain('INSI_REDIS_BINDING')
    expect(on).not.toContain('redisBinding')
    expect(off).not.toMatch(/redis|6379/i)
  })

  test('has a disruption budget of one node, and allows broken pods to be evicted', async () => {
    expect((await one('PodDisruptionBudget')).spec).toMatchObject({
      maxUnavailable: 1,
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
    })
  })

  test("has the user's values for pods and objects in the right places", async () => {
    const digest = `sha256:${'a'.repeat(64)}`
    const set = await one(
      'StatefulSet',
      'image.registry=registry.example.org',
      `image.digest=${digest}`,
      'pod.labels.team=blue',
      'pod.nodeSelector.disk=fast',
      'pod.tolerations[0].operator=Exists',
      'pod.priorityClassName=high',
      'image.pullSecrets[0].name=pull',
      'pod.env[0].name=INSI_LOGGING_LEVEL',
      'pod.env[0].value=debug',
      'tls.enabled=true',
      'tls.existingSecret=certificate',
    )
    const text = JSON.stringify(set)
    for (const part of [
      `"image":"registry.example.org/insi@${digest}"`,
      '"team":"blue"',
      '"disk":"fast"',
      '"operator":"Exists"',
      '"priorityClassName":"high"',
      '"imagePullSecrets":[{"name":"pull"}]',
      '"INSI_LOGGING_LEVEL"',
      '"secretName":"certificate"',
    ]) {
      expect(text).toContain(part)
    }
    const extra = 'extraObjects[0]=kind: ConfigMap\nmetadata: {name: "{{ .Release.Name }}-mine"}'
    const names = objects(await render([EXISTING], ['--set-literal', extra])).map((found) => found.metadata.name)
    expect(names).toContain('insi-mine')
  })

  test('uses the defaults for all missing values, as after an upgrade with --reuse-values', async () => {
    const older = await mkdtemp(path.join(tmpdir(), 'insi-chart-'))
    try {
      await cp(CHART, older, { recursive: true })
      await writeFile(path.join(older, 'values.yaml'), '{}')
      const words = ['--kube-version', '1.34.0', '--api-versions=v1/Pod', '--namespace', 'insi']
      expect(await helm('template', 'insi', older, ...words)).toBe(await render([]))
    } finally {
      await rm(older, { recursive: true })
    }
  })

  test.each(['1shop', 'shop.insi'])('cannot have the name %s, which is not valid for a service', async (name) => {
    const words = ['template', name, CHART, '--kube-version', '1.34.0']
    await expect(helm(...words)).rejects.toThrow(`the release name "${name}" cannot be used`)
  })

  test.each([
    ['persistence.enabled=false', 'persistence.enabled=false with more than one node is unsafe'],
    ['tls.enabled=true', 'tls.enabled needs a certificate'],
    ['tls.existingSecret=x', 'a certificate is set but tls.enabled is not'],
    ['config.loging.level=debug', /'loging' not allowed[^]*value must be one of .*'logging'/],
    ['config.raft.hartbeat=1s', /'hartbeat' not allowed[^]*value must be one of 'heartbeat'/],
    ['config.logging.level=verbose', "/config/logging/level': value must be one of 'debug', 'info'"],
    ['config.instanceSecret=x', "'instanceSecret' not allowed"],
    ['pod.preStopSleepSeconds=90', 'must be below pod.terminationGracePeriodSeconds'],
    ['pod.terminationGracePeriodSeconds=20', 'must be at least 30'],
    ['resources.limits.memory=223Mi', /resources.limits.memory=223Mi is too low.* at least 224Mi/],
    ['resources.limits.memory=230M', /resources.limits.memory=230M is too low.* at least 224Mi/],
    ['commonLabels.app\\.kubernetes\\.io/name=x', 'commonLabels must not contain app.kubernetes.io/name'],
    ['pod.labels.app\\.kubernetes\\.io/component=x', 'pod.labels must not contain app.kubernetes.io/component'],
    ['podLabels.team=blue', "/podLabels': value must be 'absent: use pod.labels instead'"],
    ['replicacount=3', /'replicacount' not allowed[^]*value must be one of 'replicaCount'/],
    ['image.tagg=1', 'tagg'],
    ['replicaCount=three', 'replicaCount'],
    ['image.digest=abc', 'digest'],
  ])('cannot be rendered with %s, and the error says why', async (value, sentence) => {
    await expect(render([EXISTING, value])).rejects.toThrow(sentence)
  })

  test.each(['224Mi', '0.25Gi', '240M', '234881024', 'null'])(
    'can be rendered with a memory limit of %s',
    async (limit) => {
      expect(await render([EXISTING, `resources.limits.memory=${limit}`])).toContain('kind: StatefulSet')
    },
  )

  test.each([
    ['512Mi', '512Mi'],
    ['1G', '1G'],
    ['4Gi', '1Gi'],
    ['null', '1Gi'],
  ])('with a memory limit of %s requests %s', async (limit, memory) => {
    expect((await one('StatefulSet', `resources.limits.memory=${limit}`)).spec).toMatchObject({
      template: { spec: { containers: [{ resources: { requests: { memory } } }] } },
    })
  })

  test('k8s/insi.yaml matches the rendered chart: run `npx node scripts/generate-chart-manifests.ts`', () => {
    expect(readFileSync(MANIFESTS, 'utf8')).toBe(renderManifests())
  })
})

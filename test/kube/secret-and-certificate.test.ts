// Tests a release whose instance secret is created by a Job, and whose certificate is renewed while it is running, on a real Kubernetes
// cluster.
import { connect } from 'node:tls'
import { parse } from 'yaml'
import { makeCertificate } from '../support/certificates.ts'
import type { TestCertificate } from '../support/certificates.ts'
import { eventually } from '../support/eventually.ts'
import { examplesOf } from '../support/examples/http-guides.ts'
import { CHART, IMAGE, helm, requireCluster, run } from './support/cluster-tools.ts'
import { record } from './support/measurements.ts'
import { sumOf } from './support/metrics-text.ts'
import { DEADLINE, Release, imageValues, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

/** How often to annotate the pods while waiting. */
const HURRY_INTERVAL_MS = 5_000
const WITH_TLS = ['tls.enabled=true', 'tls.existingSecret=insi-tls']

const release = new Release()
const authority = makeCertificate()
const HOST = `insi.${release.namespace}.svc.cluster.local`
const APP_NAMESPACE = `${release.namespace}-app`

function makeFor(commonName: string): TestCertificate {
  const hosts = [`*.insi-headless.${release.namespace}.svc.cluster.local`, HOST, 'localhost']
  const { cert, key } = makeCertificate({ issuer: authority, hosts, commonName })
  return { cert: cert + authority.cert, key }
}

async function putCertificate({ cert, key }: TestCertificate, ca?: string): Promise<void> {
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'insi-tls', namespace: release.namespace },
    type: 'kubernetes.io/tls',
    stringData: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca },
  }
  await run('kubectl', ['apply', '-f', '-'], JSON.stringify(secret))
}

/** Returns the common name in the certificate that a pod presents. */
async function shownBy(pod: string): Promise<string> {
  const { port } = new URL(release.target(pod)())
  return new Promise((resolve, reject) => {
    const socket = connect(
      { host: '127.0.0.1', port: Number(port), ca: authority.cert, servername: 'localhost' },
      () => {
        resolve(String(socket.getPeerCertificate().subject.CN))
        socket.destroy()
      },
    )
    socket.on('error', reject)
  })
}

/** Makes the kubelet update the mounted Secrets immediately instead of within a minute, by changing an annotation of the pods. */
async function hurryKubelet(): Promise<void> {
  const note = `test/changed=${Math.round(performance.now())}`
  await release.kubectl('annotate', 'pods', '-l', 'app.kubernetes.io/component=server', '--overwrite', note)
}

async function shownByEach(name: string): Promise<void> {
  let hurriedMs = Number.NEGATIVE_INFINITY
  await eventually(`each node presents the certificate ${name}`, async () => {
    if (performance.now() - hurriedMs > HURRY_INTERVAL_MS) {
      await hurryKubelet()
      hurriedMs = performance.now()
    }
    const shown = await Promise.all(pods(3).map(shownBy))
    if (shown.some((found) => found !== name)) throw new Error(shown.join(', '))
    return true as const
  })
}

const restarts = (): Promise<string> =>
  release.kubectl('get', 'pods', '-o', 'jsonpath={.items[*].status.containerStatuses[*].restartCount}')

const inApp = (...words: string[]): Promise<string> => run('kubectl', ['--namespace', APP_NAMESPACE, ...words])

afterAll(async () => {
  await release.remove()
  await run('kubectl', ['delete', 'namespace', APP_NAMESPACE, '--ignore-not-found', '--wait=false'])
})

step(
  'the pods wait for the Secret created by a Job, and form a cluster with it; an upgrade does not change it',
  async () => {
    await release.create()
    const logs = await release.kubectl('logs', '-l', 'app.kubernetes.io/component=secret')
    expect(logs).toContain('made the Secret insi')
    const secret = await release.field('secret/insi', '.data.instanceSecret')
    expect(Buffer.from(Buffer.from(secret, 'base64').toString(), 'base64')).toHaveLength(48)
    await release.settled(3)
    await release.reachable(pods(3))
    await release.call('insi-0', '/db/api/v1/set', { key: 'user', value: 'Alice' })
    await release.upgrade('pod.annotations.note=another')
    expect(await release.field('secret/insi', '.data.instanceSecret')).toBe(secret)
    await release.reachable(pods(3))
    expect(await (await release.call('insi-2', '/db/api/v1/get?key=user')).json()).toEqual({ data: 'Alice' })
  },
)

step(
  "manifests that are applied on the server side, as by helm 4 and Argo CD, do not overwrite the reconciler's fields",
  async () => {
    const owned = async (): Promise<unknown> => ({
      topology: await release.field('configmap/insi', '.data'),
      status: (await release.status())['voters'],
      identity: await release.field('configmap/insi-identity', '.data.clusterId'),
      holder: await release.field('lease/insi-reconciler', '.spec.holderIdentity'),
    })
    const before = await owned()
    const values = [...imageValues(IMAGE), 'persistence.size=1Gi', 'resources.limits.memory=512Mi']
    const set = [...values, 'pod.annotations.note=another'].flatMap((value) => ['--set', value])
    const words = [
      'template',
      'insi',
      CHART,
      '--namespace',
      release.namespace,
      '--dry-run=server',
      '--skip-tests',
      '--kube-version',
      '1.34.0',
    ]
    const manifests = await helm(...words, ...set)
    await run(
      'kubectl',
      ['apply', '--server-side', '--force-conflicts', '--field-manager=another', '-f', '-'],
      manifests,
    )
    expect(await owned()).toEqual(before)
    await release.settled(3)
  },
)

step('every node presents a renewed certificate without a restart, and the reconciler continues', async () => {
  await putCertificate(makeFor('first'))
  await release.upgrade(...WITH_TLS)
  await shownByEach('first')
  const before = [await release.uidsOf(pods(3)), await restarts()]
  const startMs = performance.now()
  await putCertificate(makeFor('second'))
  await shownByEach('second')
  const tookMs = Math.round(performance.now() - startMs)
  record({
    scenario: 'renewed certificate',
    tookMs,
    acknowledged: 0,
    failed: 0,
    longestGapMs: null,
    leaderMoves: null,
  })
  expect([await release.uidsOf(pods(3)), await restarts()]).toEqual(before)
  for (const pod of pods(3)) expect(sumOf(await release.metricsOf(pod), 'insi_tls_certificate_refused')).toBe(0)
  // Its pod verifies the nodes with the same volume as the backup pods.
  expect(await helm('test', 'insi', '--namespace', release.namespace)).toMatch(/Phase:\s+Succeeded/)
  await release.scale(1)
  await release.settled(1)
})

step('a pod in another namespace signs in over TLS without a Secret, and its ConfigMap follows the CA', async () => {
  await run('kubectl', ['create', 'namespace', APP_NAMESPACE])
  await inApp('create', 'serviceaccount', 'api')
  const account = [`namespace=${APP_NAMESPACE}`, 'name=api'].map((field) => `tenants.shop.serviceAccounts[0].${field}`)
  await release.upgrade(...WITH_TLS, 'replicaCount=1', `tls.caNamespaces={${APP_NAMESPACE}}`, ...account)
  await release.kubectl('wait', 'configmap/insi-status', '--for=jsonpath={.data.serviceAccounts}=Ready', DEADLINE)
  const guide = (text: string): unknown =>
    parse(
      examplesOf('SERVICE-ACCOUNTS.md', 'yaml', '')
        .find((one) => one.includes(text))
        ?.replaceAll(/\.insi\b/g, `.${release.namespace}`) ?? '',
    )
  const spec = guide('volumes:') as { containers: object[]; volumes: { projected: { sources: unknown[] } }[] }
  spec.volumes[0]?.projected.sources.push(...(guide('configMap:') as unknown[]))
  const env = Object.entries({
    INSI_URL: `https://${HOST}:8080`,
    INSI_TOKEN_FILE: '/var/run/secrets/insi/token',
    NODE_EXTRA_CA_CERTS: '/var/run/secrets/insi/ca.crt',
  }).map(([name, value]) => ({ name, value }))
  const containers = [{ ...spec.containers[0], image: IMAGE, command: ['insic', 'bump', 'visits', '1'], env }]
  const metadata = { name: 'app', namespace: APP_NAMESPACE }
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: { ...spec, containers, restartPolicy: 'OnFailure' } }
  await run('kubectl', ['apply', '-f', '-'], JSON.stringify(pod))
  await inApp('wait', 'pod/app', '--for=jsonpath={.status.phase}=Succeeded', DEADLINE)

  const both = authority.cert + makeCertificate().cert
  await putCertificate(makeFor('third'), both)
  await release.kubectl('annotate', 'pods', '-l', 'app.kubernetes.io/component=reconciler', 'test/changed=ca')
  await eventually('the ConfigMap has both CAs', async () => {
    const found = await inApp('get', `configmap/insi-ca.${release.namespace}`, '-o', 'jsonpath={.data.ca\\.crt}')
    return found.trim() === both.trim() || undefined
  })
})

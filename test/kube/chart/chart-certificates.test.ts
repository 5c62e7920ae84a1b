// Runs the commands of the chart's pods, with their variables and mounts, against real nodes with TLS. The nodes begin with the worst
// certificate that the chart accepts: it has expired, has only a public name, and comes without its authority.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, readdir, writeFile } from 'node:fs/promises'
import { parseAllDocuments } from 'yaml'
import { RaftAccess } from '../../../src/reconciler/raft-access.ts'
import type { RaftAccessOptions } from '../../../src/reconciler/raft-access.ts'
import bundlePrograms from '../../support/bundle-programs.ts'
import { makeCertificate } from '../../support/certificates.ts'
import type { TestCertificate } from '../../support/certificates.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { PROGRAMS } from '../../support/programs.ts'
import { run } from '../../unit/cli/run.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Container {
  readonly command: readonly string[]
  readonly args: readonly string[]
  readonly env: readonly { readonly name: string; readonly value?: string }[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
}

interface Source {
  readonly secret?: { readonly items: readonly { readonly key: string; readonly path: string }[] }
}

interface Pod {
  readonly initContainers?: readonly Container[]
  readonly containers: readonly Container[]
  readonly volumes: readonly (Source & {
    readonly name: string
    readonly projected?: { readonly sources: readonly Source[] }
  })[]
}

const VALUES = [
  'tls.enabled=true',
  'tls.existingSecret=tls',
  'reconciler.enabled=false',
  'replicaCount=3',
  'backup.enabled=true',
  'backup.archiveLog=true',
  'backup.existingClaim=backups',
]
const OWN_VOLUME = 'objectPatches.StatefulSet.spec.template.spec.volumes.tls.secret.secretName=own'
const expired = makeCertificate({ issuer: makeCertificate(), hosts: ['insi.example'], expired: true })
const renewed = makeCertificate({ hosts: ['insi.example'] })
const children: ChildProcess[] = []
let cluster: ProcessCluster
let home: string

async function podOf(kind: 'CronJob' | 'Deployment', ...values: string[]): Promise<Pod> {
  const found = parseAllDocuments(await render([...VALUES, ...values])).find((one) => one.get('kind') === kind)
  return JSON.parse(
    JSON.stringify(found?.getIn([...(kind === 'CronJob' ? ['spec', 'jobTemplate'] : []), 'spec', 'template', 'spec'])),
  ) as Pod
}

/** Writes the volumes below `root`. */
async function mount(root: string, pod: Pod, { cert }: TestCertificate): Promise<void> {
  const secrets: Record<string, string> = { 'tls.crt': cert, instanceSecret: cluster.layout.secret }
  for (const { mountPath, name } of pod.containers.flatMap((one) => one.volumeMounts)) {
    await mkdir(root + mountPath, { recursive: true })
    const sources = pod.volumes.filter((one) => one.name === name).flatMap((one) => one.projected?.sources ?? [one])
    for (const { key, path } of sources.flatMap(({ secret }) => (secret === undefined ? [] : secret.items))) {
      expect(key).not.toBe('tls.key')
      if (secrets[key] !== undefined) await writeFile(`${root}${mountPath}/${path}`, secrets[key])
    }
  }
  await writeFile(`${root}/etc/insi/cluster.yaml`, await readFile(cluster.configPath))
}

/** Runs the containers in order, until one fails. */
async function runPod(root: string, pod: Pod) {
  const local = (text: string) =>
    text.replaceAll(/\/(tmp|etc\/insi|run\/insi|backups)\b/g, (found) => (found === '/backups' ? home : root) + found)
  let stderr = ''
  for (const {
    args,
    command: [program = '', ...flags],
    env,
  } of [...(pod.initContainers ?? []), ...pod.containers]) {
    const variables = Object.fromEntries(env.map(({ name, value }) => [name, value && local(value)]))
    const child = spawn(program, [...flags, ...args.map(local)], {
      cwd: root,
      env: { ...variables, PATH: `${home}/bin:${process.env['PATH']}` },
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    children.push(child)
    child.stderr.on('data', (chunk) => (stderr += String(chunk)))
    await once(child, 'close')
    if (child.exitCode !== 0) return { code: child.exitCode, stderr }
  }
  return { code: 0, stderr }
}

async function backUp(certificate: TestCertificate, values: readonly string[] = []) {
  const [root, pod] = [await mkdtemp(`${home}/pod-`), await podOf('CronJob', ...values)]
  await mount(root, pod, certificate)
  return runPod(root, pod)
}

const insic = (line: string, environment = {}) =>
  run(['--config', cluster.configPath, ...line.split(' ')], { INSI_TLS_CERT: `${home}/tls.crt`, ...environment })
const succeeds = (line: string) =>
  eventually(line, async () => (await insic(line, { INSI_SKIP_VERIFY: 'true' })).code === 0 || undefined)

async function startNodes(nodeIds: readonly string[], { cert, key }: TestCertificate): Promise<void> {
  await writeFile(`${home}/tls.crt`, cert)
  await writeFile(`${home}/tls.key`, key)
  for (const nodeId of nodeIds)
    cluster.start(nodeId, { INSI_TLS_CERT: `${home}/tls.crt`, INSI_TLS_KEY: `${home}/tls.key` })
}

beforeAll(async () => {
  await bundlePrograms()
  cluster = await ProcessCluster.create({ nodeCount: 3, namePrefix: 'insi-', needsDisk: true })
  home = cluster.layout.home
  for (const name of ['bin', 'backups']) await mkdir(`${home}/${name}`)
  for (const name of ['insic', 'insid']) {
    const script = `#!/bin/sh\nexec '${process.execPath}' '${PROGRAMS}/${name}.js' "$@"\n`
    await writeFile(`${home}/bin/${name}`, script, { mode: 0o755 })
  }
  await startNodes(cluster.nodeIds, expired)
  await eventually(
    'there are three voters',
    async () =>
      /"voters":3/.exec((await insic('--root -o json cluster status', { INSI_SKIP_VERIFY: 'true' })).stdout)?.[0],
  )
  await succeeds('--root set first 1')
})

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  await cluster.destroy()
})

test('the job creates a backup and verifies it', async () => {
  expect(await backUp(expired)).toEqual({ code: 0, stderr: expect.not.stringContaining('not verified') })
})

test('the job refuses nodes with another certificate', async () => {
  expect(await backUp(renewed, ['image.tag=own'])).toEqual({
    code: 1,
    stderr: expect.stringContaining('is not trusted'),
  })
})

test.each([
  ['config.clientSkipVerify=true', false],
  ['backup.env[0].name=INSI_TLS_CERT,backup.env[0].value=/tmp/own.crt', true],
  ['pod.env[0].name=INSI_TLS_CERT,pod.env[0].value=/tmp/own.crt', true],
  [OWN_VOLUME, true],
])('with %s, the job works without the certificate of the nodes', async (value, warns) => {
  const { code, stderr } = await backUp(renewed, [value, 'backup.verify=false'])
  expect([code, stderr.includes('is not verified')]).toEqual([0, warns])
})

test('the job does not need the Secret if the nodes have their own volume', async () => {
  const { volumes } = await podOf('CronJob', OWN_VOLUME)
  expect(volumes.at(-1)?.projected?.sources).toMatchObject([
    { secret: { optional: true } },
    { secret: { optional: true } },
  ])
})

test('the reconciler reaches the nodes', async () => {
  const raft = new RaftAccess({
    credentials: () => ({ apiKeys: [cluster.rootKey], skipVerify: false, ca: [expired.cert] }),
    nodeUrl: `https://localhost:${cluster.node('insi-0').privatePort}`,
  } as Partial<RaftAccessOptions> as RaftAccessOptions)
  const view = await eventually('it sees the cluster', async () => (await raft.view([])).raft ?? undefined)
  raft.close()
  expect(view.members).toHaveLength(3)
})

test('while a node is down, the hook waits for its timeout, even if its file has another certificate', async () => {
  await cluster.kill('insi-2')
  await eventually(
    'the leader notices',
    async () => (await insic('--root cluster status', { INSI_SKIP_VERIFY: 'true' })).code === 3 || undefined,
  )
  await writeFile(`${home}/other.crt`, renewed.cert)
  const gate = 'cluster leave-gate insi-0 --timeout-ms=300'
  const inPod = (nodeId: string) =>
    insic(gate, { INSI_NODE_ID: nodeId, INSI_CLIENT_DOMAIN: 'localhost', INSI_TLS_CERT: `${home}/other.crt` })
  const ran = await Promise.all([insic(gate), inPod('insi-0'), inPod('insi-1')])
  expect(ran.map(({ code }) => code)).toEqual([3, 3, 1])
})

test('the archiver continues after a renewal with a self-signed certificate and a restart of the nodes', async () => {
  const [root, pod] = [await mkdtemp(`${home}/pod-`), await podOf('Deployment')]
  const archives = async (): Promise<void> => {
    await succeeds('--root set next 1')
    const status = JSON.parse((await insic('--root -o json cluster status')).stdout) as { commit_index: number }
    const hasWrite = (name: string) => Number(/-(\d+)-\d+\.log$/.exec(name)?.[1]) >= status.commit_index
    await eventually('the write is archived', async () => (await readdir(`${home}/backups/log`)).find(hasWrite))
  }
  await mount(root, pod, expired)
  void runPod(root, pod)
  await archives()
  for (const nodeId of cluster.nodeIds) await cluster.kill(nodeId)
  await mount(root, pod, renewed)
  await startNodes(['insi-0', 'insi-1'], renewed)
  await archives()
})

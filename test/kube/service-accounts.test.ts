// An application without any Secret signs in with its ServiceAccount, and writes through both doors while everything around it changes.
// Usually, the test makes the kubelet renew the token early. With all cases, it waits until the kubelet does that.
import { hash } from 'node:crypto'
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import { HAS_ALL_CASES } from '../support/run-count.ts'
import { story } from '../support/story.ts'
import type { AppReport } from './account-app-in-pod.ts'
import { duringApiOutage } from './support/api-outage.ts'
import { IMAGE, given, previousImage, requireCluster, run } from './support/cluster-tools.ts'
import { record } from './support/measurements.ts'
import { DEADLINE, Release, pods, report } from './support/release.ts'

const step = story()

requireCluster()

const KUBELET_RESTART = given('INSI_KUBE_KUBELET_RESTART', 'a shell command that restarts the kubelet')
/** Longer than the reconciler's pause between two requests for the signing keys. */
const OUTAGE_MS = 15_000
const PAST_EXPIRY_MS = 10_000
const WRITES_MIN = 10
const CHANGED_OPTION = 'config.logging.level=warn'
const release = new Release()
const { namespace } = release
const AUDIENCE = `insi.${namespace}.svc`
let appUrl = ''

beforeAll(() => release.createPrevious())
afterAll(() => release.remove())

const accounts = (...names: string[]): string[] =>
  names.flatMap((name, at) =>
    [`namespace=${namespace}`, `name=${name}`, ...(name === 'nightly' ? ['permissions={read}'] : [])].map(
      (field) => `tenants.shop.serviceAccounts[${at}].${field}`,
    ),
  )

const tokenOf = async (account: string, audience = AUDIENCE): Promise<string> =>
  (await release.kubectl('create', 'token', account, '--audience', audience)).trim()
const askApp = async <Answer = AppReport>(route = '/report'): Promise<Answer> =>
  (await (await fetch(appUrl + route)).json()) as Answer

/** What each node answers, as the status and the body. */
async function answersTo(token: string, ...command: string[]): Promise<string[]> {
  await release.reachable(pods(3))
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const answers = pods(3).map(async (pod) => {
    const answer = await fetch(release.target(pod)(), { method: 'POST', headers, body: JSON.stringify(command) })
    return `${answer.status} ${await answer.text()}`
  })
  return Promise.all(answers)
}

const fromAll = (pattern: RegExp): unknown[] => pods(3).map(() => expect.stringMatching(pattern))

/** Waits as the manual tells a pipeline to. All nodes must agree at once after that. */
async function nodesAnswer(token: string, pattern: RegExp): Promise<void> {
  const startMs = performance.now()
  const digest = hash('sha256', await release.field('configmap/insi', String.raw`.data.tenants\.json`))
  const confirmed = `--for=jsonpath={.data.serviceAccountsConfirmed}=${digest}`
  await release.kubectl('wait', 'configmap/insi-status', confirmed, DEADLINE)
  await release.kubectl('wait', 'configmap/insi-status', '--for=jsonpath={.data.tenant-shop}=Ready', DEADLINE)
  report(`the nodes were confirmed to answer ${pattern} after ${Math.round(performance.now() - startMs)} ms`)
  expect(await answersTo(token, 'GET', 'http-0')).toEqual(fromAll(pattern))
}

async function writesContinue(): Promise<AppReport> {
  const before = Object.values((await askApp()).acknowledged)
  return eventually('all writers continue', async () => {
    const now = await askApp()
    return Object.values(now.acknowledged).every((count, at) => count > (before[at] ?? 0) + WRITES_MIN)
      ? now
      : undefined
  })
}

/** The application is never refused, and loses nothing. Resolves with how often its lasting connection has ended meanwhile. */
async function across(scenario: string, disturb: (before: AppReport) => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  const before = await writesContinue()
  await disturb(before)
  const after = await writesContinue()
  expect({ refused: after.refused, lost: await askApp<unknown>('/lost') }).toEqual({ refused: {}, lost: [] })
  const sumOf = (one: AppReport): number => Object.values(one.acknowledged).reduce((sum, count) => sum + count)
  const counts = { acknowledged: sumOf(after) - sumOf(before), failed: after.failed - before.failed }
  record({ scenario, tookMs: performance.now() - startMs, ...counts, longestGapMs: null, leaderMoves: null })
  return after.disconnects - before.disconnects
}

async function startApp(): Promise<void> {
  const program = path.join(import.meta.dirname, 'account-app-in-pod.ts')
  await release.kubectl('create', 'configmap', 'app', `--from-file=app.ts=${program}`)
  const token = { serviceAccountToken: { audience: AUDIENCE, expirationSeconds: 600, path: 'token' } }
  const container = {
    name: 'app',
    image: IMAGE,
    command: ['/usr/local/bin/node', '/program/app.ts'],
    env: [{ name: 'INSI_HOST', value: await release.field('service/insi', '.spec.clusterIP') }],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [
      { name: 'program', mountPath: '/program' },
      { name: 'token', mountPath: '/var/run/secrets/insi' },
    ],
  }
  const spec = {
    serviceAccountName: 'api',
    restartPolicy: 'Never',
    securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container],
    volumes: [
      { name: 'program', configMap: { name: 'app' } },
      { name: 'token', projected: { sources: [token] } },
    ],
  }
  await release.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app' }, spec })
  await release.kubectl('wait', 'pod/app', '--for=condition=Ready', DEADLINE)
  appUrl = `http://${await release.field('pod/app', '.status.podIP')}:8000`
  await eventually('the application listens', () => askApp())
}

step('an account that is named in the upgrade from the previous release writes to its tenant', async () => {
  for (const name of ['api', 'nightly']) await release.kubectl('create', 'serviceaccount', name)
  expect(await release.upgrade(...accounts('api'))).toContain(`for the audience ${AUDIENCE} `)
  await release.rolledOut()
  await nodesAnswer(await tokenOf('api'), /^200 /)
  await startApp()
  await writesContinue()
  const apiKey = Buffer.from(await release.field('secret/insi-shop', '.data.password'), 'base64').toString()
  expect(await answersTo(apiKey, 'MGET', 'http-0', 'redis-0')).toEqual(fromAll(/^200 .*"http-0","redis-0"/))
})

step("a pod's default token, a token for another release, and one of another account are refused", async () => {
  const usual = await release.kubectl('exec', 'app', '--', 'cat', '/var/run/secrets/kubernetes.io/serviceaccount/token')
  expect(await answersTo(usual, 'GET', 'http-0')).toEqual(fromAll(/^401 .*audience/))
  expect(await answersTo(await tokenOf('api', 'insi.staging.svc'), 'GET', 'http-0')).toEqual(fromAll(/^401 .*audience/))
  expect(await answersTo(await tokenOf('nightly'), 'GET', 'http-0')).toEqual(fromAll(/^401 .*No tenant lists/))
})

step('the application and its connection outlive a renewal of its token', async () => {
  const disconnects = await across('a token is renewed', async ({ connectionExpiresAtMs, expiresAtMs }) => {
    // A new kubelet has no tokens in its cache.
    if (!HAS_ALL_CASES) await run('bash', ['-c', KUBELET_RESTART])
    await eventually('the token is renewed', async () => (await askApp()).expiresAtMs > expiresAtMs || undefined)
    if (!HAS_ALL_CASES) return
    await eventually(
      'the first token has expired',
      () => Date.now() > connectionExpiresAtMs + PAST_EXPIRY_MS || undefined,
    )
  })
  expect(disconnects).toBe(0)
})

step('it signs in and writes while the API server is down', async () => {
  expect(await across('ServiceAccount, API server down', () => duringApiOutage(OUTAGE_MS, writesContinue))).toBe(0)
})

step('it writes across a rolling upgrade', async () => {
  const before = await release.uidsOf(pods(3))
  await across('ServiceAccount, rolling upgrade', async () => {
    await release.upgrade(...accounts('api'), CHANGED_OPTION)
    await release.rolledOut()
  })
  expect((await release.uidsOf(pods(3))).filter((uid) => before.includes(uid))).toEqual([])
})

step('a new account needs no restart, and has only its permissions', async () => {
  const before = await release.restarts()
  const token = await tokenOf('nightly')
  const disconnects = await across('an account is added', async () => {
    await release.upgrade(...accounts('api', 'nightly'), CHANGED_OPTION)
    await nodesAnswer(token, /^200 .*http-0/)
  })
  expect(await answersTo(token, 'SET', 'http-0', 'changed')).toEqual(fromAll(/NOPERM/))
  expect([disconnects, await release.restarts()]).toEqual([0, before])
  // Without the annotation, the kubelet would take a minute or two.
  for (const pod of pods(3))
    expect(await release.field(`pod/${pod}`, '.metadata.annotations')).toContain('insi.io/service-accounts')
})

step('removing an account ends its connection, and leaves the others alone', async () => {
  const [before, { disconnects }] = [await release.restarts(), await askApp()]
  await release.upgrade(...accounts('nightly'), CHANGED_OPTION)
  await nodesAnswer(await tokenOf('api'), /^401 /)
  const { acknowledged, ...after } = await eventually('all writers are refused', async () => {
    const now = await askApp()
    return Object.keys(now.refused).length === Object.keys(now.acknowledged).length ? now : undefined
  })
  expect(after.disconnects).toBeGreaterThan(disconnects)
  const last = Object.entries(acknowledged).map(([writer, count]) => `${writer}-${count - 1}`)
  expect(await answersTo(await tokenOf('nightly'), 'EXISTS', ...last)).toEqual(fromAll(/^200 \{"result":3\}/))
  expect(await release.restarts()).toBe(before)
})

step('the reconciler cannot be turned off while the nodes trust an account', async () => {
  await expect(release.beginUpgrade('reconciler.enabled=false')).rejects.toThrow(
    'remove serviceAccounts from all tenants',
  )
})

step('the removal of the last account is confirmed too, and the audit log has all changes', async () => {
  const insic = (...words: string[]) => release.kubectl('exec', 'insi-0', '--', 'insic', '--root', ...words)
  expect(await insic('tenant', 'show', 'shop', '--no-keys')).toContain(`- ${namespace}/nightly (read)`)
  await release.upgrade('tenants.shop.limits.disk=1Gi', 'tenants.shop.serviceAccounts=null', CHANGED_OPTION)
  await nodesAnswer(await tokenOf('nightly'), /^401 /)
  await eventually('both removals are recorded', async () => {
    const records = await insic('audit', '--tenant', 'shop', '--action', 'account')
    expect(records.match(/account\.\w+/g)).toEqual(
      ['remove', 'remove', 'grant', 'grant'].map((one) => `account.${one}`),
    )
    return true
  })
})

step('the previous release starts again after a rollback', async () => {
  await release.kubectl('delete', 'pod', 'app', '--now')
  await release.rollBack(1)
  await release.rolledOut()
  for (const pod of pods(3)) {
    const state = await release.field(
      `pod/${pod}`,
      '.spec.containers[0].image} {.status.containerStatuses[0].restartCount',
    )
    expect(state).toBe(`${previousImage()} 0`)
  }
})

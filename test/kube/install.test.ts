// Installs the chart on a real Kubernetes cluster, and tests the quick start, loss of the leader, a rolling restart, scaling up and a
// reinstallation.
import { execFileSync } from 'node:child_process'
import { openSocket } from '../support/connections/event-client.ts'
import { eventually } from '../support/eventually.ts'
import { IS_WHOLE_SUITE, PortForward, helm, requireCluster, run } from './support/cluster-tools.ts'
import { DEADLINE, Release, pods, report } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const OPTION = 'config.cache.standard-ttl=1h'
const release = new Release()
let notes = ''

beforeAll(async () => {
  const start = performance.now()
  notes = await release.create()
  report(`install of 3 nodes: ${Math.round(performance.now() - start)} ms`)
})
afterAll(() => release.remove())

/** Runs `work` with a port-forward to the service, as in the quick start. */
async function throughService(work: (url: string) => Promise<void> | void): Promise<void> {
  const forward = new PortForward(release.namespace, 'svc/insi')
  try {
    await work(await eventually('the port-forward is open', () => forward.url))
  } finally {
    forward.close()
  }
}

const authorization = (): string => `Authorization: Bearer ${release.apiKey}`
const curl = (...words: string[]): string =>
  execFileSync('curl', ['-sS', '--fail', '-H', authorization(), ...words], { encoding: 'utf8' })
const post = (url: string, body: unknown): string =>
  curl('-X', 'POST', url, '-H', 'Content-Type: application/json', '-d', JSON.stringify(body))

async function readsThroughEach(names: readonly string[]): Promise<void> {
  await release.reachable(names)
  for (const pod of names) {
    const read = await eventually(`${pod} reads`, async () =>
      (await release.call(pod, '/db/api/v1/get?key=user')).json(),
    )
    expect(read).toEqual({ data: 'Alice' })
  }
}

step('helm install creates three ready nodes in a namespace that enforces the restricted pod security', async () => {
  expect(await release.field('statefulset/insi', '.status.readyReplicas')).toBe('3')
})

step('the commands in the notes write and read a value without kubectl exec', () =>
  throughService(async (url) => {
    expect(notes).not.toContain(' exec ')
    const commands = notes.match(/^ +(kubectl .*tenant-default|export|curl|-H) ?.*$/gm) ?? []
    const said = await run('bash', ['-euc', commands.join('\n').replaceAll('http://localhost:8080', url)])
    expect(said).toContain('{"data":"Alice"}')
  }),
)

step('curl sets a value through a port-forward to the service', () =>
  throughService((url) => {
    post(`${url}/db/api/v1/set`, { key: 'user', value: 'Alice' })
    expect(JSON.parse(curl(`${url}/db/api/v1/get?key=user`))).toEqual({ data: 'Alice' })
  }),
)

step('through the port-forward, a WebSocket receives published events, and a watch receives changed keys', () =>
  throughService(async (url) => {
    const headers = { authorization: release.apiKey }
    const socketUrl = url.replace('http:', 'ws:')
    const events = await openSocket(`${socketUrl}/db/api/v1/events/subscribe?topic=orders.*`, { headers })
    const changes = await openSocket(`${socketUrl}/db/api/v1/watch?prefix=watched:`, { headers })
    expect(await changes.next()).toMatchObject({ changes: [] })
    post(`${url}/db/api/v1/events`, { topic: 'orders.new', data: { n: 1 } })
    expect(await events.next()).toMatchObject({ topic: expect.stringMatching(/:orders\.new$/), data: { n: 1 } })
    post(`${url}/db/api/v1/set`, { key: 'watched:a', value: '1' })
    expect(await changes.next()).toMatchObject({ changes: [{ key: 'watched:a', value: '1' }] })
    await events.close()
    await changes.close()
  }),
)

step('helm test writes and reads through each node, and sends an event from each node to another', async () => {
  const outcome = await helm('test', 'insi', '--namespace', release.namespace, DEADLINE)
  expect(outcome).toMatch(/Phase:\s+Succeeded/)
  const said = await release.kubectl('logs', 'insi-test')
  expect(said).toContain('written through insi-2, read through insi-0 insi-1 insi-2')
  expect(said).toContain('published through insi-0, received through insi-1')
})

// Does not test whether the policy is enforced, because that depends on the network plug-in.
step('a NetworkPolicy selects the pods of the nodes', async () => {
  const { items } = JSON.parse(await release.kubectl('get', 'networkpolicies', '-o', 'json')) as {
    items: { spec: { podSelector: { matchLabels: Record<string, string> } } }[]
  }
  const selected = await Promise.all(
    items.map(({ spec }) => {
      const labels = Object.entries(spec.podSelector.matchLabels).map(([name, value]) => `${name}=${value}`)
      return release.kubectl('get', 'pods', '-l', labels.join(','), '-o', 'name')
    }),
  )
  for (const pod of pods(3)) expect(selected.join('')).toContain(`pod/${pod}\n`)
})

if (IS_WHOLE_SUITE) {
  step.each([
    ['deleted', []],
    ['force-deleted', ['--grace-period=0', '--force']],
  ])('the leader is %s under load, and no acknowledged write is lost', async (how, words) => {
    await release.underLoad(`leader ${how}`, { through: pods(3) }, async () => {
      const leading = await release.leader('insi-0')
      const [before] = await release.uidsOf([leading])
      await release.kubectl('delete', 'pod', leading, ...words)
      await eventually(`${leading} is replaced`, async () =>
        (await release.uidsOf([leading]))[0] === before ? undefined : true,
      )
      await release.rolledOut()
    })
  })

  step('a changed option restarts the pods one by one under load and loses no acknowledged write', async () => {
    const before = await release.uidsOf(pods(3))
    await release.underLoad('rolling restart', { through: pods(3) }, async () => {
      await release.upgrade(OPTION)
      await release.rolledOut()
    })
    const after = await release.uidsOf(pods(3))
    expect(after.filter((uid) => before.includes(uid))).toEqual([])
  })

  step(
    'after growing from 3 to 5 with helm upgrade, the new pods join automatically and the old ones are not restarted',
    async () => {
      const before = await release.uidsOf(pods(3))
      await release.underLoad('scaled from 3 to 5 with helm', { through: pods(3) }, async () => {
        await release.upgrade(OPTION, 'replicaCount=5')
      })
      expect(await release.uidsOf(pods(3))).toEqual(before)
      await readsThroughEach(['insi-3', 'insi-4'])
    },
  )

  step('without the reconciler, a replicaCount below the current one is rejected with an explanation', async () => {
    await expect(release.upgrade('replicaCount=3', 'reconciler.enabled=false')).rejects.toThrow(
      /lower than the 5 running nodes/,
    )
  })

  step(
    'after it is uninstalled and reinstalled under load, the cluster still has its secret, its disks and its data',
    async () => {
      const secret = await release.field('secret/insi', '.data.instanceSecret')
      const { clusterId } = await release.status()
      await release.underLoad('uninstalled, then reinstalled with the old disks', { through: pods(5) }, async () => {
        await helm('uninstall', 'insi', '--namespace', release.namespace, '--wait', DEADLINE)
        await release.serversGone()
        await release.install('replicaCount=5')
        await release.settled(5)
      })
      expect(await release.field('secret/insi', '.data.instanceSecret')).toBe(secret)
      expect((await release.status())['clusterId']).toBe(clusterId)
      await readsThroughEach(pods(5))
    },
  )
}

// Tests that options in `config` reach the nodes in the environment of their pods, with the same meaning as in cluster.yaml.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { parseAllDocuments } from 'yaml'
import { CLUSTER_OPTIONS, optionsOf } from '../../../src/config/options.ts'
import { parseConfig } from '../../../src/config/load.ts'
import type { Config } from '../../../src/config/config.ts'
import { render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

interface Variable {
  readonly name: string
  readonly value?: string
}

const SECRET = 'kD8sJ2qLw0ZpX4mN7vB1cR6tY9uE3aHg'
/** Options that the chart sets itself. */
const BY_CHART = ['instanceSecret', 'previousInstanceSecret', 'defaultLeader', 'insiHome', 'tls.cert', 'tls.key']
const NODES = 'nodes: { insi-0: { publicBinding: ":1", privateBinding: ":2", raftBinding: ":3" } }\n'

async function environmentFor(config: object): Promise<Record<string, string>> {
  const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-values-'))
  try {
    const file = path.join(directory, 'values.json')
    await writeFile(file, JSON.stringify({ config }))
    const manifests = await render([], ['--values', file, '--show-only', 'templates/statefulset.yaml'])
    const set = parseAllDocuments(manifests)[0]?.toJS() as {
      spec: { template: { spec: { containers: { env: Variable[] }[] } } }
    }
    const variables = set.spec.template.spec.containers[0]?.env ?? []
    return Object.fromEntries(variables.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]])))
  } finally {
    await rm(directory, { recursive: true })
  }
}

const configOf = (text: string, environment: Record<string, string>): Config =>
  parseConfig(text, {
    path: 'cluster.yaml',
    // Kubernetes sets the ID to the name of the pod.
    environment: { ...environment, INSI_NODE_ID: 'insi-0', INSI_INSTANCE_SECRET: SECRET },
  }).config

test('values of all kinds mean the same as in cluster.yaml', async () => {
  const config = {
    rootPrefix: 'a "quoted" name, with a comma',
    serverMustUseTLS: true,
    permittedIPs: ['10.0.0.0/8', 'fd00::/8'],
    cache: { 'standard-ttl': '5s' },
    events: { retainSize: 123_456_789 },
    trustedProxies: [],
    entityDefaults: { disk: '2GiB', eventsPerDay: 12_345_678 },
    rateLimiters: { system: { limit: 7.5 } },
  }
  const environment = await environmentFor(config)
  const { INSI_IDENTITY_MARKER_FILE: _, ...others } = environment
  expect(configOf(NODES, others)).toEqual(configOf(JSON.stringify(config).slice(0, -1) + `, ${NODES.trim()}}`, {}))
})

test('every option is passed in the variable that the nodes read', async () => {
  const config: Record<string, unknown> = {}
  const options = optionsOf(CLUSTER_OPTIONS).filter(
    ({ name }) => !BY_CHART.includes(name) && !name.startsWith('backup.'),
  )
  for (const { defaultInput, path: keys } of options) {
    let place = config
    for (const key of keys.slice(0, -1)) place = (place[key] ??= {}) as Record<string, unknown>
    if (defaultInput !== undefined) place[keys.at(-1) ?? ''] = defaultInput
  }
  const names = Object.keys(await environmentFor(config))
  const expected = options.filter(({ defaultInput }) => defaultInput !== undefined).map((option) => option.environment)
  expect(expected.filter((name) => !names.includes(name))).toEqual([])
})

// The options of cluster.yaml, the environment variables and the values of the chart.
import { VARIABLES } from '../../src/cli/usage.ts'
import { optionsFromEnvironment } from '../../src/client/options.ts'
import { CLUSTER_OPTIONS, NODE_OPTIONS, TENANT_OPTIONS, optionsOf } from '../../src/config/options.ts'
import type { Option } from '../../src/config/options.ts'
import { SECRET_VARIABLES, applyEnvironment } from '../../src/config/overrides.ts'
import type { Environment } from '../../src/config/overrides.ts'
import { spellingsOf } from '../../src/config/spelling.ts'
import { CHART_VALUES } from '../chart-values.ts'
import type { ValueTree } from '../chart-values.ts'
import { typeOf } from './schema.ts'
import { textOf } from './surface.ts'
import type { Surface, SurfaceMap } from './surface.ts'

export function optionSurface(): SurfaceMap {
  const [cluster, node] = [optionsOf(CLUSTER_OPTIONS), optionsOf(NODE_OPTIONS)]
  const ofOptions = [...cluster, ...node].map(({ environment }) => environment)
  const read = [
    ...variablesRead((environment) =>
      applyEnvironment(
        environment,
        { values: new Map(), nodes: new Map(), entities: new Map() },
        { nodeId: undefined, warnings: [] },
      ),
    ),
    ...variablesRead(optionsFromEnvironment),
  ]
  return {
    'cluster.yaml': optionEntries(cluster),
    'cluster.yaml, each node': optionEntries(node),
    'cluster.yaml, each entity': Object.fromEntries(
      optionsOf(TENANT_OPTIONS).map((one) => [one.name, { type: optionType(one) }]),
    ),
    'other environment variables': [
      ...SECRET_VARIABLES.map((variable) => `${variable}_FILE`),
      ...new Set([...read.filter((variable) => !ofOptions.includes(variable)), ...Object.keys(VARIABLES)]),
    ],
  }
}

/** The names of the variables that `work` reads. */
function variablesRead(work: (environment: Environment) => unknown): string[] {
  const names: string[] = []
  work(new Proxy({}, { get: (_, name) => names.push(String(name)) && 'text' }))
  return names
}

const optionEntries = (options: readonly Option[]): SurfaceMap =>
  Object.fromEntries(
    options.map((option) => {
      const { environment, flag, name, path, replacedBy } = option
      // A former name has the default and the limits of the option that has replaced it.
      const current = options.find((one) => one.name === replacedBy) ?? option
      const { defaultInput } = current
      return [
        name,
        {
          type: optionType(current),
          ...(defaultInput === undefined ? {} : { default: textOf(defaultInput) }),
          spellings: spellingsOf(path.at(-1) ?? ''),
          environment,
          ...(flag === undefined ? {} : { flag }),
        },
      ]
    }),
  )

/** The limits are in the same text as the type, so that there can be no more of them. */
function optionType({ expected, kind, max, min, unit }: Option): Surface {
  if (kind === 'choice') return expected.replace('one of ', '').split(', ')
  const limits = [min === undefined ? '' : `at least ${min} ${unit}`, max === undefined ? '' : `at most ${max} ${unit}`]
  return [kind, ...limits.filter(Boolean)].join(', ')
}

export const chartSurface = (tree: ValueTree = CHART_VALUES): SurfaceMap =>
  Object.fromEntries(
    Object.entries(tree).map(([name, value]) => [
      name,
      'fields' in value ? chartSurface(value.fields) : { type: typeOf(value.schema), default: textOf(value.default) },
    ]),
  )

// What can be checked about charts/insi without helm: its templates use every value, and its documents describe them.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { parse } from 'yaml'
import { CHART_VALUES, PARENT_VALUES, PATCHED_OBJECTS, type ValueTree } from '../../scripts/chart-values.ts'
import { MOVED_VALUES } from '../../scripts/moved-chart-values.ts'

const ROOT = path.resolve(import.meta.dirname, '../..')
const CHART = path.join(ROOT, 'charts/insi')
const read = (name: string): string => readFileSync(path.join(CHART, name), 'utf8')

interface SchemaNode {
  readonly pattern?: string
  readonly properties?: Readonly<Record<string, SchemaNode>>
}

function leaves(tree: ValueTree, prefix = ''): string[] {
  return Object.entries(tree).flatMap(([name, value]) =>
    'fields' in value ? leaves(value.fields, `${prefix}${name}.`) : [`${prefix}${name}`],
  )
}

describe('the chart and its values', () => {
  test('README.md describes every value once', () => {
    const rows = [...read('README.md').matchAll(/^\| `([^`]+)` /gm)].map((match) => match[1])
    expect(leaves(CHART_VALUES).filter((leaf) => rows.filter((row) => row === leaf).length !== 1)).toEqual([])
  })

  test('values.yaml is valid YAML and contains every value', () => {
    const values = parse(read('values.yaml')) as Record<string, unknown>
    const missing = leaves(CHART_VALUES).filter((leaf) => {
      const found = leaf.split('.').reduce<unknown>((at, name) => (at as Record<string, unknown>)[name], values)
      return found === undefined
    })
    expect(missing).toEqual([])
  })

  test('the templates use every value, and no value that does not exist', () => {
    const templates = readdirSync(path.join(CHART, 'templates'), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(yaml|tpl|txt)$/.test(name))
      .map((name) => read(`templates/${name}`))
      .join('\n')
    const known = [...leaves(CHART_VALUES), ...Object.keys(PARENT_VALUES)]
    const unused = known.filter((leaf) => !templates.includes(`.Values.${leaf}`))
    const named = [...templates.matchAll(/\.Values\.([A-Za-z.]+[A-Za-z])/g)].map((match) => match[1] ?? '')
    const unknown = named.filter((name) => !known.some((leaf) => leaf === name || leaf.startsWith(`${name}.`)))
    expect({ unused, unknown }).toEqual({ unused: [], unknown: [] })
  })

  test('every value that has moved is gone, and its new place exists', () => {
    const names = [...leaves(CHART_VALUES), ...PATCHED_OBJECTS.map((name) => `objectPatches.${name}`)]
    const exists = (place: string): boolean => names.some((name) => name === place || name.startsWith(`${place}.`))
    const wrong = Object.entries(MOVED_VALUES).filter(
      ([old, place]) => exists(old) || (place !== null && !exists(place)),
    )
    expect(wrong).toEqual([])
  })

  test.each([
    ['persistence', 'size', ['8Gi', '1.5Ti', '20G', '1e10', '8589934592'], ['20GB', '20 Gi', '5GiB', '']],
    [
      'backup',
      'schedule',
      ['15 3 * * *', 'CRON_TZ=UTC 0 3 * * *', '*/5  * * * MON-FRI', '@daily', '@every 6h'],
      ['daily', '3 * * *', '0 0 3 * * *', ''],
    ],
  ])('the schema checks %s.%s like Kubernetes', (group, name, valid, invalid) => {
    const schema = JSON.parse(read('values.schema.json')) as SchemaNode
    const pattern = new RegExp(schema.properties?.[group]?.properties?.[name]?.pattern ?? '')
    expect([...valid, ...invalid].filter((text) => pattern.test(text))).toEqual(valid)
  })

  test('the chart has the same version as the package', () => {
    const { version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as { version: string }
    expect(parse(read('Chart.yaml'))).toMatchObject({ appVersion: version })
  })
})

// Checks that the options, chart values, environment variables, flags and metrics in the documents exist.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { parse, parseAllDocuments } from 'yaml'
import { EXPORT_MARKS } from '../../src/contract/export-format.ts'
import { ROOT, documents, filesBelow } from './source-files.ts'

type Tree = { readonly [name: string]: Tree | undefined }

const EXEMPT = new Set([
  // These belong to other programs.
  'ignoreDifferences',
  'jsonPointers',
  'timeoutSec',
  'allowVolumeExpansion',
  'redis.setresp',
  'enabled',
  '--insecure-ignore-tlog',
  '--listTests',
  '--testTimeout',
  '--force-conflicts',
  '--bigkeys',
  '--memkeys',
  'sentinelCommandTimeout',
  'sentinelReconnectStrategy',
  // These are functions of the tests.
  'setOnce',
  'redisConnection',
  'replaceMethod',
  'useSteadyTime',
  // These only look like options.
  'camelCase',
  'limits.set',
])
/** These also name what earlier releases had. */
const HISTORY = new Set(['CHANGELOG.md', 'docs/UPGRADING.md'])

/** test/surface/surface.test.ts checks that these records match the code. */
const recorded = (name: string): Tree =>
  parse(readFileSync(path.join(ROOT, `test/surface/${name}.yaml`), 'utf8')) as Tree
const [options, chart, programs, monitoring] = [
  recorded('options'),
  recorded('chart'),
  recorded('programs'),
  recorded('monitoring'),
]

const matches = (text: string, pattern: RegExp): string[] => text.match(pattern) ?? []
const wordsIn = (text: string): Set<string> => new Set(matches(text, /(--)?\w+(-\w+)*/g))
const wordsInCode = wordsIn(
  ['src', 'scripts', 'bench', 'charts', 'k8s', 'examples', 'test/kube', '.ci']
    .flatMap((folder) => filesBelow(folder, ['.ts', '.tsx', '.mts', '.mjs', '.sh', '.yaml', '.tpl', 'run']))
    .map(({ text }) => text)
    .join('\n'),
)

function unknown(namesIn: (text: string) => string[], exists: (name: string) => boolean): string[] {
  const found = documents.flatMap((file) =>
    [...new Set(namesIn(file.text.replaceAll('\\\n', ' ')))].map((name) => ({ file, name })),
  )
  expect(found).not.toEqual([])
  return found
    .filter(({ file, name }) => !HISTORY.has(file.path) && !EXEMPT.has(name) && !exists(name))
    .map(({ file, name }) => `${file.path} names ${name}`)
}

/** The dotted paths of all leaves. */
const pathsOf = (tree: unknown, isLeaf: (tree: Tree) => boolean = () => false): string[] =>
  typeof tree !== 'object' || tree === null || Array.isArray(tree) || isLeaf(tree as Tree)
    ? []
    : Object.entries(tree).flatMap(([name, inner]) => {
        const below = pathsOf(inner, isLeaf)
        return below.length === 0 ? [name] : below.map((rest) => `${name}.${rest}`)
      })

describe('options and chart values', () => {
  const namesOf = (group: string, prefix = ''): string[] =>
    Object.keys(options[group] ?? {}).map((name) => prefix + name)
  const OPTIONS = [
    ...namesOf('cluster.yaml'),
    ...namesOf('cluster.yaml, each node', 'nodes.*.'),
    ...namesOf('cluster.yaml, each entity', 'entities.*.'),
  ]
  // Any name is accepted below a value whose content is free, such as labels.
  const VALUES = pathsOf(chart, (value) => 'default' in value)
    .filter((name) => name !== 'config')
    .concat(OPTIONS.map((name) => `config.${name}`))
  const ALL = [...OPTIONS, ...namesOf('cluster.yaml, each entity'), ...VALUES]

  /** Options can also be written in snake case. */
  const partsOf = (name: string): string[] => name.toLowerCase().replace(/[_-]/g, '').split('.')
  const isIn = (known: readonly string[], name: string): boolean =>
    known.some((one) => partsOf(one).every((part, at) => part === '*' || part === (partsOf(name)[at] ?? part)))
  const isInOurGroup = (name: string): boolean => isIn(ALL, name.replace(/\..*/, ''))

  test('in the text, with their group', () => {
    const dotted = (text: string): string[] =>
      matches(text, /(?<=`)\w+(\.[\w-]+)+(?=`|: |=)/g).filter(
        (name) => isInOurGroup(name) && !/\.(crt|json|ts|yaml)$/.test(name),
      )
    expect(unknown(dotted, (name) => isIn(ALL, name))).toEqual([])
  })

  test('in the text, as single words that must occur in the code', () => {
    expect(
      unknown(
        (text) => matches(text, /(?<=`)[a-z]{2,}[A-Z]\w*(?=`|: |=)/g),
        (name) => wordsInCode.has(name),
      ),
    ).toEqual([])
  })

  test('in YAML examples', () => {
    const inExamples = (text: string): string[] =>
      matches(text, /(?<=```yaml\n)[^]*?(?=```)/g)
        .flatMap((example) => parseAllDocuments(example).map((one) => one.toJS() as Tree))
        // As a dependency, the chart has its values below its name.
        .map((example) => pathsOf(example['insi'] ?? example))
        .filter((names) => names.some(isInOurGroup))
        .flat()
    expect(unknown(inExamples, (name) => isIn(ALL, name))).toEqual([])
  })

  test('after --set', () => {
    const assigned = (lines: RegExp) => (text: string) =>
      matches(text, lines).flatMap((line) => matches(line, /(?<=--set(-\w+)? '?)[a-z][\w.-]*(?=[=[])/g))
    expect(unknown(assigned(/\bhelm .*/g), (name) => isIn(VALUES, name))).toEqual([])
    // Global values have no default, so they are not recorded.
    const globals = ['global.compatibility.openshift.adaptSecurityContext']
    expect(unknown(assigned(/.+/g), (name) => isIn([...ALL, ...globals], name))).toEqual([])
  })
})

test('environment variables', () => {
  const ofOptions = wordsIn(JSON.stringify(options))
  expect(
    unknown(
      (text) => matches(text, /\bINSI_\w+/g),
      (name) => ofOptions.has(name) || wordsInCode.has(name),
    ),
  ).toEqual([])
})

describe('flags', () => {
  test.each(Object.keys(programs))('in command lines of %s', (program) => {
    const { commands = {}, flags = {} } = programs[program] ?? {}
    const withFlags = (text: string): string[] =>
      matches(text, new RegExp(`(?<![\\w-]|kubectl .*)${program} [^\`|#;&)\\n]*`, 'g'))
        .map((line) => line.replace(/ -- .*/, ''))
        .filter((line) => line.includes('--'))
    const hasItsFlags = (line: string): boolean => {
      const named = Object.entries(commands).filter(([name]) => `${line} `.includes(` ${name} `))
      const known = wordsIn(JSON.stringify([flags, named, '--help --version']))
      return matches(line, /(?<=[ []--)[a-z][\w-]*/g).every((flag) => known.has(`--${flag}`))
    }
    expect(unknown((text) => [...withFlags(text), program], hasItsFlags)).toEqual([])
  })

  test('in the text', () => {
    const ofPrograms = wordsIn(JSON.stringify(programs))
    expect(
      unknown(
        (text) => matches(text, /(?<=`)--[a-z][\w-]*/g),
        (flag) => ofPrograms.has(flag) || wordsInCode.has(flag),
      ),
    ).toEqual([])
  })
})

test('metrics', () => {
  const known = new Set(matches(JSON.stringify(monitoring), /insi[_:][\w:]+/g))
  // The backup script for machines writes a metric, too.
  for (const { text } of filesBelow('examples', ['backup.sh']))
    for (const name of matches(text, /insi_\w+/g)) known.add(name)
  // These mark the lines of an export.
  for (const name of Object.values(EXPORT_MARKS)) known.add(name)
  // Keys and claims also start with insi_, but have no second underscore.
  const named = (text: string): string[] => matches(text, /\binsi(_[a-z0-9]+){2,}\b|\binsi:\w+:\w+/g)
  expect(unknown(named, (name) => known.has(name) || known.has(name.replace(/_(bucket|sum|count)$/, '')))).toEqual([])
})

// Every alert has a runbook that works for someone new: complete, and with commands, objects, series and links that exist.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { parseAllDocuments } from 'yaml'
import { standaloneRunbook } from '../../scripts/alerts/standalone-runbook.ts'
import { ALERT_GROUPS, RECORDING_RULES, alertsOn } from '../../scripts/chart-alerts.ts'
import { parseCommandWords, requireCount, parseGlobalFlags } from '../../src/cli/command-line.ts'
import { findCommand } from '../../src/cli/commands.ts'
import { CURES } from '../../src/services/monitoring/health.ts'
import { faultsOf } from './series-check.ts'

const RUNBOOKS = path.resolve(import.meta.dirname, '../../docs/runbooks')
const alerts = Object.values(ALERT_GROUPS).flat()
const SHARED_STEPS = 'README'
const pageNames = [...alerts.map(({ name }) => name), SHARED_STEPS]
const pages = new Map(pageNames.map((name) => [name, readFileSync(path.join(RUNBOOKS, `${name}.md`), 'utf8')]))
const records = RECORDING_RULES.map(({ record }) => record)

/** The problems of all pages, each with the name of its page. */
const faultsOfPages = (faults: (page: string) => string[]): string[] =>
  [...pages].flatMap(([name, page]) => faults(page).map((fault) => `${name}: ${fault}`))

const blocks = (page: string, language: string): string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map(([, block = '']) => block)

/** The lines of the shell blocks and the text between backticks, without comments. */
function commandsOf(page: string): string[] {
  const inline = [...page.replaceAll(/^```.*?^```$/gms, '').matchAll(/`([^`]+)`/g)].map(([, text = '']) => text)
  const lines = blocks(page, 'sh').flatMap((block) => block.split('\n'))
  return [...lines, ...inline].map((line) =>
    line
      .replace(/\s+# .*$/, '')
      .replace(/^NODE=\S+ /, '')
      .trim(),
  )
}

/** Why insic would refuse the command; null if it would not. */
function insicFault(command: string): string | null {
  try {
    const { rest } = parseGlobalFlags(command.split(' ').slice(1))
    const found = findCommand(rest)
    if (found.type !== 'command') return `${command}: no such command`
    requireCount(found.command, parseCommandWords(found.command, rest.slice(found.command.path.length)))
    return null
  } catch (error) {
    return `${command}: ${String(error)}`
  }
}

/** Objects that the chart creates, as kind/name in lower case, and those that Kubernetes, the monitors and the reconciler create. */
function knownObjects(): Set<string> {
  const manifest = readFileSync(path.resolve(import.meta.dirname, '../../k8s/insi.yaml'), 'utf8')
  const made = parseAllDocuments(manifest)
    .map((document) => document.toJS() as { kind?: string; metadata?: { name?: string } } | null)
    .flatMap((object) =>
      object?.kind === undefined ? [] : [`${object.kind.toLowerCase()}/${object.metadata?.name ?? ''}`],
    )
  const ofNodes = [0, 1, 2].flatMap((ordinal) => [`pod/insi-${ordinal}`, `pvc/data-insi-${ordinal}`])
  return new Set([...made, ...ofNodes, 'secret/insi-tls', 'podmonitor/insi-reconciler', 'lease/insi-reconciler'])
}

const KINDS: Readonly<Record<string, string>> = { deploy: 'deployment', pods: 'pod', svc: 'service' }
const NAMED =
  /\b(statefulsets?|deploy(?:ment)?|configmap|service|secret|role|rolebinding|lease|networkpolicy|podmonitor|pvc|pod|svc)[ /]((?:[a-z0-9][a-z0-9-]*)(?: data-insi-\d)*)/g

/** Objects that a kubectl command names but that do not exist. */
function unknownObjects(command: string, known: ReadonlySet<string>): string[] {
  const words = command
    .replace('create secret tls ', 'create secret ')
    .replaceAll(/ (-[a-z]|--[a-z-]+)(=\S+| [^-\s]\S*)?/g, (flag) => ` ${flag.trim().replaceAll(' ', '=')}`)
  const named = [...words.matchAll(NAMED)].flatMap(([, kind = '', names = '']) =>
    names.split(' ').map((name) => `${KINDS[kind] ?? kind.replace(/sets$/, 'set')}/${name}`),
  )
  const pods = [...words.matchAll(/\b(?:logs|exec) (insi-\S+)/g)].map(([, name = '']) => `pod/${name}`)
  return [...named, ...pods].filter((object) => !known.has(object))
}

test('there is exactly one page for each alert', () => {
  const files = readdirSync(RUNBOOKS).sort()
  expect(files).toEqual(pageNames.map((name) => `${name}.md`).sort())
})

test('there is a page for each problem that nodes report themselves', () => {
  expect(Object.keys(CURES).filter((name) => !pages.has(name))).toEqual([])
})

test('each page begins with what to do', () => {
  const others = alerts.filter(({ name }) => !/^## Fix\n\n[^#]/.test(pages.get(name)?.split(/^(?=## )/m)[1] ?? ''))
  expect(others.map(({ name }) => name)).toEqual([])
})

test('in the console, a page includes the shared steps that it links to, and their shell functions', () => {
  const page = standaloneRunbook('InsiDiskFull')
  expect(page).toContain('k8s/grow-disks.sh')
  expect(page).toContain('erase() {')
  expect(page).not.toContain('## Renew the certificate')
})

test('every insic command exists, with flags that it supports', () => {
  const faults = faultsOfPages((page) =>
    commandsOf(page)
      .filter((command) => command.startsWith('insic '))
      .flatMap((command) => insicFault(command) ?? []),
  )
  expect(faults).toEqual([])
  expect(insicFault('insic cluster statsu')).not.toBeNull()
  expect(insicFault('insic cluster remove insi-2 --pln')).not.toBeNull()
})

/** Paragraphs and list items that use Kubernetes without saying so. A code block belongs to the paragraph before it. */
function silentlyOnKubernetes(page: string): string[] {
  const [, ...sections] = page.split(/^## /m)
  const parts = sections.join('\n').split(/\n\n(?!```)|\n(?= *(?:-|\d+\.) )/)
  return parts.filter((part) => /\b(?:kubectl|helm|k8s\/)/.test(part) && !part.includes('Kubernetes'))
}

test('pages for alerts that also exist without Kubernetes say which commands need it, and no page uses npx', () => {
  const names = [...alertsOn('machines', alerts).map(({ name }) => name), SHARED_STEPS]
  const everywhere = names.map((name) => pages.get(name) ?? '')
  expect(everywhere.flatMap(silentlyOnKubernetes)).toEqual([])
  // Outside a checkout, npx would ask the public registry for a package called insic, and run it with the root key.
  expect(faultsOfPages((page) => page.match(/\bnpx\b/g) ?? [])).toEqual([])
  expect(silentlyOnKubernetes('## Fix\n\nRun this:\n\n```sh\nkubectl get pods\n```\n')).toHaveLength(1)
})

test('every object in a kubectl command belongs to the chart', () => {
  const known = knownObjects()
  const faults = faultsOfPages((page) =>
    commandsOf(page)
      .filter((command) => command.startsWith('kubectl '))
      .flatMap((command) => unknownObjects(command, known)),
  )
  expect(faults).toEqual([])
  expect(unknownObjects('kubectl -n insi rollout restart statefulset/insy', known)).toEqual(['statefulset/insy'])
  expect(unknownObjects('kubectl -n insi logs insi-9', known)).toEqual(['pod/insi-9'])
})

test('every series in the text exists', () => {
  const faults = faultsOfPages((page) =>
    [...page.matchAll(/`((?:insi|nodejs|process)[_:][\w:]+)`/g)].flatMap(([, name = '']) =>
      faultsOf(`rate(${name}{})`, records).filter((fault) => fault.endsWith('does not exist')),
    ),
  )
  expect(faults).toEqual([])
})

test('every link to another page works', () => {
  const faults = faultsOfPages((page) =>
    [...page.matchAll(/\]\((Insi\w+)\.md\)/g)].map(([, name = '']) => name).filter((name) => !pages.has(name)),
  )
  expect(faults).toEqual([])
})

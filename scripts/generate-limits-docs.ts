// The tables in docs/reference/LIMITS.md and docs/TENANTS.md.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { parseConfig } from '../src/config/load.ts'
import * as FIXED from '../src/contract/limits.ts'
import { HEAP_SHARES, createClientMemory, defaultCommandBytes } from '../src/services/admission/memory/client-memory.ts'
import { LIMITS, bytes, count } from '../src/services/monitoring/limit-list.ts'
import type { Limit, Remedy } from '../src/services/monitoring/limit-list.ts'
import { ROOT, code, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const FILE = 'docs/reference/LIMITS.md'
const QUOTAS_FILE = 'docs/TENANTS.md'
const SOURCE = 'src/services/monitoring/limit-list.ts'
const CHART_HEAP_BYTES = 1_228 * 2 ** 20
const DEFAULTS = `instanceSecret: generated
nodes: { node0: { publicBinding: 'localhost:1', privateBinding: 'localhost:2', raftBinding: 'localhost:3' } }`

/** Limits that an error reports as invalid input, or that refuse nothing. */
const OTHERS = [
  ['Operations of a batch', count(FIXED.BATCH_COMMANDS_MAX)],
  ['Comparisons of a txn, and operations of each branch', count(FIXED.TXN_OPERATIONS_MAX)],
  ['A page of keys', `${count(FIXED.ITERATE_LIMIT_MAX)} keys, or ${bytes(FIXED.ITERATE_PAGE_BYTES_MAX)}`],
  ['Topics of a subscription over HTTP', count(FIXED.STREAM_FILTERS_MAX.topic)],
  ['Prefixes of a watch', count(FIXED.STREAM_FILTERS_MAX.prefix)],
  ['Levels of arrays and objects in an event', count(FIXED.EVENT_LEVELS_MAX)],
  ['Rules of an API key or signed token', count(FIXED.GRANT_RULES_MAX)],
  ['Prefixes, topics and types in the rules of an API key', `${FIXED.GRANT_PATTERNS_MAX} of each`],
  ['Redis databases', count(FIXED.DATABASE_COUNT)],
]

/** Their sizes are steps of an algorithm, which mean nothing to a reader. Their errors say what to do. */
const UNLISTED: readonly Limit[] = [LIMITS.patternEffort, LIMITS.keyPatternEffort]
const LISTED = Object.values<Limit>(LIMITS).filter((limit) => !UNLISTED.includes(limit))

const REMEDIES = {
  'more memory': '[More memory](MEMORY.md)',
  'more files': code('ulimit -n'),
  'more nodes': 'More nodes',
  'larger disks': 'Larger disks',
  'confirmed upgrade': 'Confirm the upgrade',
  'another key': code('insic key add'),
  none: '–',
}

function remedyText(remedy: Remedy): string {
  if (typeof remedy === 'string') return REMEDIES[remedy]
  return 'option' in remedy ? code(remedy.option) : `${code(remedy.flag)}, ${code(remedy.quota)}`
}

function sectionOf({ reason, remedy }: Limit): string {
  if (typeof remedy === 'object' && 'quota' in remedy) return 'quotas'
  return reason === 'capacity' ? 'nodes' : 'requests'
}

export async function renderLimitsDocs(): Promise<GeneratedFile[]> {
  const { config } = parseConfig(DEFAULTS, { path: 'cluster.yaml' })
  const commandBytesMax = defaultCommandBytes(CHART_HEAP_BYTES)
  const memory = createClientMemory(CHART_HEAP_BYTES, commandBytesMax)
  const cacheBytesMax = CHART_HEAP_BYTES * HEAP_SHARES.cache
  const facts = { config, memory, commandBytesMax, cacheBytesMax, nodeBytesMax: 2 ** 31, quotas: config.entityDefaults }
  let document = await readFile(path.join(ROOT, FILE), 'utf8')
  let tenants = await readFile(path.join(ROOT, QUOTAS_FILE), 'utf8')
  for (const [section, limits] of Map.groupBy<string, Limit>(LISTED, sectionOf)) {
    const rows = limits.map(({ effect, name, remedy, size }) => [
      name.charAt(0).toUpperCase() + name.slice(1),
      size(facts),
      remedyText(remedy),
      effect,
    ])
    const content = table(['Limit', 'Default', 'To raise it', 'Past the limit'], rows)
    if (section === 'quotas') tenants = replaceSection(tenants, section, content, SOURCE)
    else document = replaceSection(document, section, content, SOURCE)
  }
  const others = table(['What', 'Limit'], OTHERS)
  document = replaceSection(document, 'others', others, 'scripts/generate-limits-docs.ts')
  return [await markdownFile(FILE, document), await markdownFile(QUOTAS_FILE, tenants)]
}

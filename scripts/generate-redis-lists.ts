// The lists of Redis commands in docs/reference/REDIS-REFERENCE.md and in the client.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { onlyReads } from '../src/redis/commands/access.ts'
import { COMMANDS } from '../src/redis/commands/table.ts'
import { ROOT, code, markdownFile, replaceSection } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const FILE = 'docs/reference/REDIS-REFERENCE.md'
const TITLES: Readonly<Record<string, string>> = {
  string: 'Strings',
  bitmap: 'Bits',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  stream: 'Streams',
  hyperloglog: 'HyperLogLog',
  geo: 'Geo',
  generic: 'Keys',
  transactions: 'Transactions',
  scripting: 'Scripts',
  pubsub: 'Messages',
  connection: 'Connection',
  server: 'Server',
}

export async function renderRedisDocs(): Promise<GeneratedFile> {
  const lines = [...Map.groupBy(COMMANDS.values(), ({ group }) => group)].map(([group, commands]) => {
    const names = commands
      .toSorted((one, other) => (one.name < other.name ? -1 : 1))
      .map(({ children, name }) => code(name) + (children ? ` (${[...children.keys()].map(code).join(', ')})` : ''))
    return `- **${TITLES[group] ?? group}:** ${names.join(', ')}`
  })
  const document = await readFile(path.join(ROOT, FILE), 'utf8')
  return markdownFile(FILE, replaceSection(document, 'commands', lines.join('\n'), 'src/redis/commands'))
}

/** The client runs in browsers, so it cannot import the command table. */
export function renderReadCommands(): GeneratedFile {
  const reads = [...COMMANDS.values()].filter(({ access, accessWith }) => onlyReads(access) && accessWith === undefined)
  const names = reads.map(({ name }) => name).sort()
  const content = `// Generated from src/redis/commands by \`npm run generate\`. Do not edit.

/** @internal These Redis commands can be sent again if there is no response. */
export const READ_COMMANDS =
  \`${names.join(' ').replaceAll(/(.{80,}?) /g, '$1\n  ')}\`.split(/\\s+/)
`
  return { path: 'src/client/transport/read-commands.ts', content }
}

// Copies figures from docs/reference/PERFORMANCE.md to the README, so that each is written down only once.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ROOT, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const SOURCE = 'docs/reference/PERFORMANCE.md'

/** The name in the README, and that of its row in the table for zones. */
const COMPARISONS = [
  ['A durable write over HTTP', 'HTTP set'],
  ['A durable write with a Redis or gRPC client', 'SET'],
  ['A read with such a client', 'GET'],
  ['A Lua script that writes', 'a script'],
  ['BullMQ, processing, with each job on a quorum', 'BullMQ, processing jobs, with WAIT'],
  ['The same without waiting for replicas, as most run Valkey', 'BullMQ, processing jobs, without WAIT'],
] as const

const rounded = (figure = ''): string => Number(figure).toLocaleString('en-US', { maximumSignificantDigits: 2 })

export async function renderReadmeFigures(): Promise<GeneratedFile> {
  const source = await readFile(path.join(ROOT, SOURCE), 'utf8')
  const figuresIn = (pattern: RegExp): string[] => {
    const found = pattern.exec(source)
    if (found === null) throw new Error(`the README needs a figure, but nothing in ${SOURCE} matches ${pattern.source}`)
    return found.slice(1)
  }
  const rows = COMPARISONS.map(([name, row]) => {
    const cells = ' *\\| *([\\d.]*)'.repeat(3)
    const [unit, ...figures] = figuresIn(new RegExp(`\\| ${row} +\\| (ms|jobs a second)${cells}`))
    return [name, ...figures.map((figure) => figure && `${rounded(figure)} ${unit}`)]
  })
  const [ours, theirs] = ['Insi with ioredis', 'Valkey, `WAIT` after each batch'].map(
    (row) => `${rounded(figuresIn(new RegExp(`\\| ${row} +\\| (\\d+)`))[0])} a second`,
  )
  rows.push(['Mixed commands of 64 callers on one connection, with slow disks', ours ?? '', '', theirs ?? ''])
  const [pause] = figuresIn(/median pause in writes is (\d+) ms/)
  rows.push([
    'Median pause for clients of other nodes when the leader is killed, without the distance',
    `${rounded(pause)} ms`,
    '',
    '',
  ])
  const figures = table(['Across zones', 'Insi', 'etcd', 'Valkey'], rows)
  const readme = await readFile(path.join(ROOT, 'README.md'), 'utf8')
  return markdownFile('README.md', replaceSection(readme, 'figures', figures, SOURCE))
}

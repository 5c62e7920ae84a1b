// Copies four figures from docs/PERFORMANCE.md to the README, so that each is written down only once.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ROOT, markdownFile, replaceSection, table } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

const SOURCE = 'docs/PERFORMANCE.md'

/** The name in the README, and the operation and peer of its row in the source. */
const COMPARISONS = [
  ['Durable writes', 'durable SET', 'etcd'],
  ['Durable reads', 'durable GET', 'etcd'],
  ['BullMQ jobs processed', 'BullMQ, processing jobs', 'Valkey, 1 server that syncs'],
] as const

const rounded = (figure = ''): string => Number(figure).toLocaleString('en-US', { maximumSignificantDigits: 2 })

export async function renderReadmeFigures(): Promise<GeneratedFile> {
  const source = await readFile(path.join(ROOT, SOURCE), 'utf8')
  const figuresIn = (pattern: RegExp): string[] => {
    const found = pattern.exec(source)
    if (found === null) throw new Error(`the README needs a figure, but nothing in ${SOURCE} matches ${pattern.source}`)
    return found.slice(1)
  }
  const rows = COMPARISONS.map(([name, operation, peer]) => {
    const [speed, ratio] = figuresIn(new RegExp(`\\| ${operation} +\\| (\\d+) +\\| ${peer}.*\\| ([\\d.]+) +\\|`))
    return [name, `${rounded(speed)} a second`, `${rounded(ratio)} × ${peer}`]
  })
  const [pause] = figuresIn(/median pause in writes is (\d+) ms/)
  rows.push(['Median pause when the leader is killed', `${rounded(pause)} ms`, ''])
  const figures = table(['What', 'Insi', 'Compared with'], rows)
  const readme = await readFile(path.join(ROOT, 'README.md'), 'utf8')
  return markdownFile('README.md', replaceSection(readme, 'figures', figures, SOURCE))
}

// Reads the checkout for the tidy tests: which files there are, and their contents.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'

export const ROOT = path.resolve(import.meta.dirname, '../..')

export interface SourceFile {
  /** Relative to the checkout, with `/`. */
  readonly path: string
  readonly text: string
  readonly lines: readonly string[]
}

/** Files below `folder` whose name ends with one of `endings`, sorted by path. */
export function filesBelow(folder: string, endings: readonly string[]): SourceFile[] {
  const found: SourceFile[] = []
  for (const entry of readdirSync(path.join(ROOT, folder), { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || !endings.some((ending) => entry.name.endsWith(ending))) continue
    found.push(fileAt(path.join(entry.parentPath, entry.name)))
  }
  return found.sort((a, b) => (a.path < b.path ? -1 : 1))
}

function fileAt(absolute: string): SourceFile {
  const text = readFileSync(absolute, 'utf8')
  return { path: path.relative(ROOT, absolute).replaceAll('\\', '/'), text, lines: text.split('\n') }
}

/** The Markdown pages for users and contributors. */
export const documents: readonly SourceFile[] = [
  ...['docs', 'charts', 'src'].flatMap((folder) => filesBelow(folder, ['.md'])),
  ...['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'examples/README.md', 'test/README.md'].map(
    (name) => fileAt(path.join(ROOT, name)),
  ),
]

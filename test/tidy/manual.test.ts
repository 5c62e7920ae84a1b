// Every page of the manual is two clicks from the README. Pages for contributors are reached from CONTRIBUTING.md.
import path from 'node:path'
import { documents } from './source-files.ts'

const FOR_CONTRIBUTORS = ['docs/ARCHITECTURE.md', 'docs/RELEASING.md']

const pagesLike = (pattern: RegExp): string[] => documents.map((page) => page.path).filter((name) => pattern.test(name))

/** The files that a page links to, relative to the checkout. */
function linksOf(name: string): string[] {
  const text = documents.find((page) => page.path === name)?.text ?? ''
  return (text.match(/(?<=\]\()[^)#]+/g) ?? []).map((link) => path.posix.join(name, '..', link))
}

const forUsers = pagesLike(/^docs\/(reference\/)?[^/]+$/).filter(
  (name) => name !== 'docs/README.md' && !FOR_CONTRIBUTORS.includes(name),
)

test.each([
  ['README.md', ['docs/README.md', 'docs/reference/ALERTS.md', 'CONTRIBUTING.md']],
  ['docs/README.md', forUsers],
  ['docs/reference/ALERTS.md', pagesLike(/^docs\/runbooks\/Insi/)],
  ['CONTRIBUTING.md', FOR_CONTRIBUTORS],
  ['docs/ARCHITECTURE.md', pagesLike(/^docs\/architecture\//)],
])('%s links to all its pages', (index, pages) => {
  const links = linksOf(index)
  expect(pages).not.toEqual([])
  expect(pages.filter((page) => !links.includes(page))).toEqual([])
})

// The manual stays short, and every page is two clicks from the README.
import { documents } from './source-files.ts'

const GUIDE_WORDS_MAX = 1_500
/** Pages that are looked up instead of read, and those for contributors. */
const NO_GUIDE = /^docs\/(.+-REFERENCE|ALERTS|CLI|CONFIG|LIMITS|MEMORY|METRICS|ARCHITECTURE|RELEASING)\.md$/

const pages = documents.filter(({ path }) => /^(docs\/[^/]+|README\.md)$/.test(path))
const textOf = (file: string): string => pages.find(({ path }) => path === file)?.text ?? ''

/** Code counts, but the borders of tables do not. */
const wordCountOf = (text: string): number => text.replaceAll(/^[| :-]+$/gm, '').match(/[^\s|]+/g)?.length ?? 0

test('no guide has more than 1,500 words', () => {
  const guides = pages.filter(({ path }) => !NO_GUIDE.test(path))
  expect(guides).not.toEqual([])
  const tooLong = guides
    .filter(({ text }) => wordCountOf(text) > GUIDE_WORDS_MAX)
    .map(({ path, text }) => `${path} has ${wordCountOf(text)} words: cut it, or move exact rules to a reference`)
  expect(tooLong).toEqual([])
})

test('the README links to the index, and the index to every page', () => {
  expect(textOf('README.md')).toContain('](docs/README.md)')
  const index = textOf('docs/README.md')
  const names = pages.map(({ path }) => path.replace('docs/', '')).filter((name) => name !== 'README.md')
  expect(names.filter((name) => !index.includes(`](${name})`))).toEqual([])
})

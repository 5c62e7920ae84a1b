// Every page of the manual is two clicks from the README.
import { documents } from './source-files.ts'

const pages = documents.filter(({ path }) => /^(docs\/(reference\/)?[^/]+|README\.md)$/.test(path))
const textOf = (file: string): string => pages.find(({ path }) => path === file)?.text ?? ''

test('the README links to the index, and the index to every page', () => {
  expect(textOf('README.md')).toContain('](docs/README.md)')
  const index = textOf('docs/README.md')
  const names = pages.map(({ path }) => path.replace('docs/', '')).filter((name) => name !== 'README.md')
  expect(names.filter((name) => !index.includes(`](${name})`))).toEqual([])
})

// Guides and help say tenant and file. The API's names for them belong in backticks.
import { ERRORS } from '../../src/contract/errors.ts'
import { documents } from './source-files.ts'

/** These are about the code, which uses the names of the API. */
const ABOUT_CODE = /^(docs\/architecture\/|docs\/ARCHITECTURE\.md|src\/console\/|CHANGELOG\.md)/

/** Not a part of a name, such as `blob/get` or `entity-by-alias`. */
const API_WORD = /(?<![\w/.-])(entit(y|ies)|blobs?)(?![\w/-]|\.\w)/i

/** Clients search for the messages of errors, so those stay as they are. */
const MESSAGES = Object.values(ERRORS)
  .map(({ meaning }) => meaning)
  .toSorted((a, b) => b.length - a.length)

const proseOf = (text: string): string =>
  MESSAGES.reduce((rest, message) => rest.replaceAll(message, ''), text)
    .replaceAll(/^ *```[^]*?^ *```$/gm, '')
    .replaceAll(/^### entities$|`[^`\n]*`|\]\([^)]*\)/gm, '')

// The help of insic, and the descriptions of routes, options, metrics and chart values, are checked in the pages that are generated from them.
test('guides and help say tenant and file', () => {
  const found = documents
    .filter(({ path }) => !ABOUT_CODE.test(path))
    .flatMap(({ path, text }) =>
      proseOf(text)
        .split('\n')
        .flatMap((line) => (API_WORD.test(line) ? `${path}: ${line.replaceAll(/ +/g, ' ')}` : [])),
    )
  expect(found).toEqual([])
})

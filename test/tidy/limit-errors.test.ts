// Every error that reports a limit needs an entry in the list of limits. Otherwise, it is neither explained, counted nor documented.
import { ERRORS } from '../../src/contract/errors.ts'
import { UNLIMITED } from '../../src/contract/limits.ts'
import { limitOf } from '../../src/services/observe/limit-list.ts'
import { filesBelow } from './source-files.ts'

/** An error with a code and perhaps a text, or the text of a Redis error. */
const ERROR = /(?:nsiError|super)\(\s*'([A-Z_]+)'(?:\)|,\s*(['`])(.*?)\2)|(['`])(ERR .*?)\4/g
const LIMIT_CODE = /OVERLOADED|LIMIT_|_LIMITED|TOO_(LARGE|MANY|MUCH)|_FULL/
const LIMIT_TEXT = /too (many|much|large|long|big)|at most|more than|\. The limit /i

/** Invalid input, and conditions that have no size. */
const NO_LIMITS = [
  /^INVALID_(JSON|NAME|UPLOAD) /,
  /^(PERMISSION_DENIED|PEER_PROTOCOL) /,
  /^REQUEST_TIMEOUT The restore/,
  /calls too many functions/,
  /^OVERLOADED (This node is not ready|The disks are full|The script has already ended|The keys have changed)/,
  /^OVERLOADED (The data of this node|The secret for new keys|Old data is still|A large command|Could not read the keys)/,
]

test('each error about a limit is in src/services/observe/limit-list.ts', () => {
  const sources = filesBelow('src', ['.ts']).filter(
    ({ path }) => !/^src\/(cli|client|console|stress)\/|limit-list/.test(path),
  )
  const thrown = sources.flatMap(({ path, text }) =>
    [...text.matchAll(ERROR)].map((found) => ({
      path,
      code: found[1] ?? '',
      text: (found[3] ?? found[5] ?? '').replaceAll(/\$\{.*?\}/g, '1'),
    })),
  )
  const codes = Object.keys(ERRORS).filter((code) => !thrown.some((one) => one.code === code))
  const limits = [...thrown, ...codes.map((code) => ({ path: 'src/contract/errors.ts', code, text: '' }))]
    .filter(({ code, text }) => LIMIT_CODE.test(code) || LIMIT_TEXT.test(text))
    .filter(({ code, text }) => !NO_LIMITS.some((one) => one.test(`${code} ${text}`)))
  expect(limits.length).toBeGreaterThan(40)
  expect(limits.filter((one) => limitOf(one, UNLIMITED) === undefined)).toEqual([])
})

// Every error that reports a limit must name it, or have a distinct code. Otherwise, it is neither explained, counted nor documented.
import { ERRORS } from '../../src/contract/errors.ts'
import { UNLIMITED } from '../../src/contract/limits.ts'
import { limitOf } from '../../src/services/monitoring/limit-list.ts'
import { filesBelow } from './source-files.ts'

/** An error with a code and perhaps a text, or the text of a Redis error with what follows it. */
const ERROR =
  /(?:nsiError\(|super\(|LimitError\(\s*('\w+'|limit),)\s*'([A-Z_]+)'(?:\)|,\s*(['`])(.*?)\3)|(['`])(ERR .*?)\5(?: \+\s*'.*')?(,\s*\{[\s\w,]*limit:)?/g
const LIMIT_CODE = /OVERLOADED|LIMIT_|_LIMITED|TOO_(LARGE|MANY|MUCH)|_FULL/
const LIMIT_TEXT = /too (many|much|large|long|big)|at most|more than|\. The limit /i

/** Invalid input, and conditions that have no size. */
const NO_LIMITS = [
  /^INVALID_(JSON|NAME|UPLOAD) /,
  /^INVALID_PARAMETER A query can have/,
  /^(PERMISSION_DENIED|PEER_PROTOCOL) /,
  /^REQUEST_TIMEOUT The restore/,
  /calls too many functions/,
  /^OVERLOADED (This node is not ready|The disks are full|The script has already ended|The keys have changed|The tenant keeps changing)/,
  /^OVERLOADED (The data of this node|The secret for new keys|Old data is still|A large command|Could not read the keys)/,
]

/** These texts are constants. Their limits are named where they are used. */
const NAMED_LATER = /^ERR the (replies of the transaction are|result is) too large/

test('each error about a limit is in src/services/monitoring/limit-list.ts', () => {
  const sources = filesBelow('src', ['.ts']).filter(
    ({ path }) => !/^src\/(cli|client|console|stress)\/|limit-list|old-limit-texts/.test(path),
  )
  const thrown = sources.flatMap(({ path, text }) =>
    [...text.matchAll(ERROR)].map((found) => ({
      path,
      isNamed: (found[1] ?? found[7]) !== undefined || NAMED_LATER.test(found[6] ?? ''),
      code: found[2] ?? '',
      text: (found[4] ?? found[6] ?? '').replaceAll(/\$\{.*?\}/g, '1'),
    })),
  )
  const codes = Object.keys(ERRORS).filter((code) => !thrown.some((one) => one.code === code))
  const limits = [
    ...thrown,
    ...codes.map((code) => ({ path: 'src/contract/errors.ts', isNamed: false, code, text: '' })),
  ]
    .filter(({ code, text }) => LIMIT_CODE.test(code) || LIMIT_TEXT.test(text))
    .filter(({ code, text }) => !NO_LIMITS.some((one) => one.test(`${code} ${text}`)))
  expect(limits.length).toBeGreaterThan(40)
  expect(limits.filter((one) => !one.isNamed && limitOf(one, UNLIMITED) === undefined)).toEqual([])
})

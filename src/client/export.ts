// Reads an export of the tenant, and makes sure that it is complete.
import type { ErrorCode } from '../contract/errors.ts'
import { EXPORT_END, EXPORT_FAILURE, EXPORT_MARKS } from '../contract/export-format.ts'
import type { ExportEnd, Sha256 } from '../contract/export-format.ts'
import { EXPORT } from '../contract/export-route.ts'
import type { GrantSpace } from '../contract/grant.ts'
import { ClientError, requireArgument } from './errors.ts'
import { checked } from './options.ts'
import type { CallOptions } from './options.ts'
import type { HttpClient } from './transport/http.ts'

export interface ExportOptions extends CallOptions {
  /** Only keys with these prefixes, and those in `keys`. Without both, all that the API key may read. */
  readonly prefixes?: readonly string[] | undefined
  readonly keys?: readonly string[] | undefined
  /** Default: all, but no files with `db`. */
  readonly spaces?: readonly GrantSpace[] | undefined
  /** Only this database. */
  readonly db?: number | undefined
  /** How `prefixes` and `keys` are written. */
  readonly keyEncoding?: 'base64' | 'escaped' | undefined
}

const LINE_FEED = 0x0a
/** How the last line begins, both after a success and after a failure. */
const LAST_START = '{"insi_export_e'

/** Yields the bytes of an export. Its last line comes only after it has been checked, with `hash` if there is one. */
export async function* readExport(
  http: HttpClient,
  options: ExportOptions,
  hash?: Sha256,
): AsyncGenerator<Uint8Array, ExportEnd> {
  const { db, keyEncoding, keys, prefixes, spaces, ...others } = checked(
    options,
    'prefixes',
    'keys',
    'spaces',
    'db',
    'keyEncoding',
  )
  // An empty list is absent from a query, and would mean everything.
  const hasNames = (prefixes ?? keys) === undefined || (prefixes?.length ?? 0) + (keys?.length ?? 0) > 0
  requireArgument(hasNames && spaces?.length !== 0, 'an empty list would export nothing')
  const input = { prefix: prefixes, key: keys, spaces, db, keyEncoding }
  const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
  let held: Uint8Array = new Uint8Array()
  let isInLine = false
  for await (const chunk of await http.open(EXPORT, input, others)) {
    const bytes = held.length === 0 ? chunk : joined(held, chunk)
    if (bytes.length === 0) continue
    const start = bytes.subarray(0, -1).lastIndexOf(LINE_FEED) + 1
    const mayBeLast: boolean =
      (start > 0 || !isInLine) && LAST_START.startsWith(textOf(bytes.subarray(start, start + LAST_START.length)))
    const passed = mayBeLast ? bytes.subarray(0, start) : bytes
    held = bytes.slice(passed.length)
    isInLine = !mayBeLast && bytes.at(-1) !== LINE_FEED
    hash?.update(passed)
    if (passed.length > 0) yield passed
    if (held.at(-1) === LINE_FEED && textOf(held).startsWith(`{"${EXPORT_MARKS.failure}"`)) {
      const { errorType, message } = EXPORT_FAILURE.fromWire(JSON.parse(textOf(held)))
      throw new ClientError(errorType as ErrorCode, message, { isApiAnswer: true })
    }
  }
  if (held.at(-1) !== LINE_FEED) throw new ClientError('CONNECTION_LOST', 'The export ended before it was complete')
  const end = EXPORT_END.fromWire(JSON.parse(textOf(held)))
  if (hash !== undefined && hash.digest('hex') !== end.sha256)
    throw new ClientError('UNEXPECTED_ANSWER', 'The export was changed on its way from the server')
  yield held
  return end
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const both = new Uint8Array(first.length + second.length)
  both.set(first)
  both.set(second, first.length)
  return both
}

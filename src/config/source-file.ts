// Parses YAML into a tree with the line and column of every value. Does not depend on the options.
import { LineCounter, isAlias, isMap, isScalar, isSeq, parseDocument } from 'yaml'
import type { Document, Node, Pair } from 'yaml'
import type { Fault, Location } from './faults.ts'
import { leftoversIn, oddCharactersIn } from './odd-characters.ts'

export interface SourceMap {
  readonly type: 'map'
  readonly location: Location
  readonly entries: readonly { readonly key: string; readonly location: Location; readonly node: SourceNode }[]
}

interface SourceValue {
  readonly type: 'value'
  readonly location: Location
  /** A scalar or an array of scalars. Null if there is no value. */
  readonly value: unknown
}

export type SourceNode = SourceMap | SourceValue

/** Deeper than any option. Also stops the parser at an anchor that contains itself. */
const DEPTH_MAX = 8

/** Our own error messages. The parser's can quote the line, which may contain a secret. */
const SYNTAX_FAULTS: Readonly<Record<string, string>> = {
  BAD_INDENT: 'wrong indentation or a missing closing bracket',
  BAD_SCALAR_START: 'a value cannot start with this character. Put the value in quotes',
  BAD_DQ_ESCAPE: 'unknown escape sequence in a double-quoted string. Use single quotes',
  BLOCK_AS_IMPLICIT_KEY:
    'a second colon on the same line, or wrong indentation. Put values that contain a colon in quotes',
  DUPLICATE_KEY: 'duplicate key',
  MISSING_CHAR: 'a quote, bracket, comma or colon is missing',
  MULTIPLE_DOCS: 'a second document starts here. The file must contain only one',
  MULTILINE_IMPLICIT_KEY: 'a key must be on a single line and end with a colon',
  TAB_AS_INDENT: 'tabs cannot be used for indentation. Use spaces',
  TAG_RESOLVE_FAILED: 'unknown tag. Put values that start with an exclamation mark in quotes',
}

const UNQUOTED_ADDRESS = 'addresses with brackets must be in quotes, such as "[::1]:8080"'

/** Parses YAML. After a syntax error, the tree is null, because any further errors would be guesses. */
export function readSource(text: string): { readonly root: SourceNode | null; readonly faults: readonly Fault[] } {
  const lineCounter = new LineCounter()
  const document = parseDocument(text, { lineCounter, prettyErrors: false })
  const problems = [...document.errors, ...document.warnings]
  if (problems.length > 0) {
    const faults = problems.map(({ code, pos }) => {
      const { line, col } = lineCounter.linePos(pos[0])
      const isAddress = /^\]:\d/.test(text.slice(pos[0] - 1))
      const reason = isAddress ? UNQUOTED_ADDRESS : (SYNTAX_FAULTS[code] ?? 'this is not valid YAML')
      return { location: fileLocation(line, col), message: `config file is unmarshallable: ${reason}` }
    })
    return { root: null, faults: [...leftoversIn(text), ...oddCharactersIn(text, faults), ...faults] }
  }
  const faults: Fault[] = []
  const reader: Reader = { document, lineCounter, faults }
  return { root: readNode(reader, document.contents, fileLocation(1, 1), 0), faults }
}

interface Reader {
  readonly document: Document
  readonly lineCounter: LineCounter
  readonly faults: Fault[]
}

function fileLocation(line: number, column: number): Location {
  return { type: 'file', line, column }
}

function locationOf(reader: Reader, node: Node | null, fallback: Location): Location {
  const offset = node?.range?.[0]
  if (offset === undefined) return fallback
  const { line, col } = reader.lineCounter.linePos(offset)
  return fileLocation(line, col)
}

function readNode(reader: Reader, node: Node | null, parentLocation: Location, depth: number): SourceNode {
  const location = locationOf(reader, node, parentLocation)
  if (depth > DEPTH_MAX) {
    reader.faults.push({
      location,
      message: `config file is unmarshallable: nested more than ${DEPTH_MAX} levels deep`,
    })
    return { type: 'value', location, value: null }
  }
  if (isAlias(node)) {
    const target = node.resolve(reader.document)
    if (target !== undefined) return readNode(reader, target, location, depth + 1)
    reader.faults.push({
      location,
      message: 'config file is unmarshallable: unknown anchor. Put values that start with * in quotes',
    })
    return { type: 'value', location, value: null }
  }
  if (isMap(node)) {
    const pairs = node.items as Pair<Node, Node | null>[]
    const own = pairs.filter((pair) => !isMerge(pair)).map((pair) => readPair(reader, pair, location, depth))
    const merged = pairs.filter(isMerge).flatMap(({ value }) => readMerged(reader, value, location, depth))
    const keys = new Set(own.map(({ key }) => key))
    // The first map that contains a key provides its value.
    const entries = [...own, ...merged.filter(({ key }) => !keys.has(key) && keys.add(key))]
    return { type: 'map', location, entries }
  }
  if (isSeq(node)) {
    const items = node.items.map((item) => readNode(reader, item as Node, location, depth + 1))
    return { type: 'value', location, value: items.map((item) => (item.type === 'value' ? item.value : {})) }
  }
  return { type: 'value', location, value: isScalar(node) ? node.value : null }
}

/** `<<: *defaults` adds the entries of other maps. */
function isMerge({ key }: Pair<Node, Node | null>): boolean {
  return isScalar(key) && key.value === '<<'
}

function readMerged(reader: Reader, value: Node | null, mapLocation: Location, depth: number): SourceMap['entries'] {
  return (isSeq<Node>(value) ? value.items : [value]).flatMap((item) => {
    const source = readNode(reader, item, mapLocation, depth + 1)
    if (source.type === 'map') return source.entries
    reader.faults.push({ location: source.location, message: 'config file is unmarshallable: << must refer to a map' })
    return []
  })
}

function readPair(reader: Reader, pair: Pair<Node, Node | null>, mapLocation: Location, depth: number) {
  const location = locationOf(reader, pair.key, mapLocation)
  const key = isScalar(pair.key) ? (pair.key.source ?? '') : ''
  return { key, location, node: readNode(reader, pair.value, location, depth + 1) }
}

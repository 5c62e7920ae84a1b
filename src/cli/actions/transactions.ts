// batch and txn: run several operations, read from a file or stdin, in one request.
import { text as joined } from 'node:stream/consumers'
import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/errors.ts'
import { parseVerbatim } from '../../client/exact-json.ts'
import type { OperationResult } from '../../client/transactions.ts'
import type { ErrorCode } from '../../contract/errors.ts'
import type { InputOf } from '../../contract/route.ts'
import { TRANSACTIONS } from '../../contract/transaction-routes.ts'
import { invalidArgument, EXIT } from '../command.ts'
import type { CommandContext } from '../command.ts'
import { STDIO, fileName, readAs } from '../file-input.ts'
import type { Line } from '../output.ts'
import { row } from '../row.ts'
import { textOf } from '../text-input.ts'

const TXN_MEMBERS: readonly string[] = ['compare', 'then', 'else']
const BATCH_MEMBERS: readonly string[] = ['operations']
/** How the server refers to an operation or comparison. */
const ITEM = /\b(operations|compare|then|else)\[(\d+)\]/

type JsonObject = Readonly<Record<string, unknown>>
/** As it is in the file, and is sent. */
type Operation = InputOf<typeof TRANSACTIONS.batch>['operations'][number]

export async function batch(context: CommandContext): Promise<void> {
  const { text, name } = await readInput(context)
  const parsed = parse(text, name)
  const members = Array.isArray(parsed) ? { operations: parsed } : asMembers(parsed, BATCH_MEMBERS, { text, name })
  const operations = asOperations(members.operations, 'operations', name)
  const request = context.http().ask(TRANSACTIONS.batch, { operations })
  const { results } = await located(context, text, { operations }, request)
  context.result(resultLines(operations, results), TRANSACTIONS.batch.output.toWire({ results }))
  if (results.some(({ ok }) => !ok)) context.exitWith(EXIT.failure)
}

export async function txn(context: CommandContext): Promise<void> {
  const { text, name } = await readInput(context)
  const members = asMembers(parse(text, name), TXN_MEMBERS, { text, name })
  // The server checks the lists, and its error names the invalid item.
  const outcome = await located(context, text, members, context.http().ask(TRANSACTIONS.txn, members))
  const { succeeded, results } = outcome
  const branch = succeeded ? 'then' : 'else'
  const operations = asOperations(members[branch] ?? [], branch, name)
  const title: Line = succeeded
    ? { text: 'All comparisons are true. Ran then:', color: 'bright-green' }
    : { text: 'A comparison is false. Ran else:', color: 'yellow' }
  const lines = [title, ...resultLines(operations, results)]
  context.result(lines, TRANSACTIONS.txn.output.toWire(outcome))
  if (!succeeded) context.exitWith(EXIT.ranElse)
}

/** If the server rejects an operation, logs where it is in the file. */
async function located<Result>(
  context: CommandContext,
  text: string,
  members: JsonObject,
  request: Promise<Result>,
): Promise<Result> {
  try {
    return await request
  } catch (error) {
    const [, list, index] = ITEM.exec(messageOf(error)) ?? []
    const items = list === undefined ? undefined : members[list]
    if (list !== undefined && Array.isArray(items)) {
      const { key } = Object(items[Number(index)]) as JsonObject
      const line = lineOfItem(text, list, Number(index))
      const isJson = context.format === 'json'
      if (isJson && error instanceof ClientError && line !== undefined) {
        throw new ClientError(error.code as ErrorCode, `line ${line}: ${error.message}`, error.facts, error)
      }
      context.inform('The server rejected an operation', { line, key: typeof key === 'string' ? key : undefined })
    }
    throw error
  }
}

async function readInput(context: CommandContext): Promise<{ text: string; name: string }> {
  const [file = STDIO] = context.args
  return { text: await joined(readAs(textOf, context, file, 'JSON')), name: fileName(file) }
}

function parse(text: string, name: string): unknown {
  try {
    return parseVerbatim(text)
  } catch {
    throw invalidArgument(`${name} is not JSON: ${syntaxErrorIn(text)}`)
  }
}

/** Rejects unknown fields, because a txn with a misspelled `compare` would run unconditionally. */
function asMembers(
  parsed: unknown,
  known: readonly string[],
  { name, text }: { readonly name: string; readonly text: string },
): JsonObject {
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw invalidArgument(`${name} must contain an object with ${known.join(', ')}`)
  }
  const unknown = Object.keys(parsed).find((member) => !known.includes(member))
  if (unknown !== undefined) {
    const place = `line ${lineOfItem(text, unknown) ?? 1}`
    throw invalidArgument(`${place}: ${name} has an unknown field '${unknown}'. Valid fields: ${known.join(', ')}`)
  }
  return parsed as JsonObject
}

function asOperations(value: unknown, member: string, name: string): readonly Operation[] {
  if (!Array.isArray(value)) throw invalidArgument(`${name} has no list of operations in '${member}'`)
  return value as readonly Operation[]
}

function resultLines(operations: readonly Operation[], results: readonly OperationResult[]): Line[] {
  return results.map((result, at) => {
    const operation = operations[at]
    const target = operation === undefined ? '' : operation.op === 'publish' ? operation.topic : operation.key
    const what = [operation?.op, target].filter(Boolean).join(' ')
    if (!result.ok) {
      return { text: `${String(result.errorType)}  ${what}: ${String(result.message)}`, color: 'red' }
    }
    if (operation?.op === 'get' && result.data === undefined)
      return { text: `OK  ${what} (no such key)`, color: 'yellow' }
    const { data, encoding } = result
    const made =
      data !== undefined && encoding !== undefined ? row({ value: data, encoding }) : (data ?? result.eventId)
    return { text: `OK  ${what}${made === undefined ? '' : `: ${made}`}`, color: 'bright-green' }
  })
}

const TOKEN = /"(?:[^"\\]|\\.)*"|[\n[\]{}]/g

/**
 * The line of the object with this index in `list`, which is a member of the JSON in `text`, or all of it. Without an index, the line of the
 * member itself.
 */
function lineOfItem(text: string, list: string, index?: number): number | undefined {
  const listLevel = text.trimStart().startsWith('[') ? 0 : 1
  let [line, level, count] = [1, 0, 0]
  let member = JSON.stringify(list)
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === '\n') line += 1
    else if (token === ']' || token === '}') level -= 1
    else if (token === '[' || token === '{') {
      if (level === listLevel + 1 && member === JSON.stringify(list) && count++ === index) return line
      level += 1
    } else if (level === listLevel) {
      member = token
      if (index === undefined && member === JSON.stringify(list)) return line
    }
  }
  return undefined
}

/** The error that JSON.parse throws for `text`, with its line. */
function syntaxErrorIn(text: string): string {
  const message = messageOf(errorOf(text))
  const line = /\(line (\d+) column \d+\)/.exec(message)?.[1] ?? lineAt(text, faultAt(text))
  return `line ${line}: ${message.replace(/(, \.*".*" is not valid JSON|( in JSON)? at position \d+ .*)$/s, '')}`
}

/** Where the first unexpected character is. The message only quotes it. If the text is incomplete, this is its end. */
function faultAt(text: string): number {
  let [before, after] = [0, text.trimEnd().length]
  while (before < after) {
    const middle = Math.floor((before + after) / 2)
    if (messageOf(errorOf(text.slice(0, middle + 1))).startsWith('Unexpected token')) after = middle
    else before = middle + 1
  }
  return before
}

const lineAt = (text: string, position: number): number => text.slice(0, position).split('\n').length

function errorOf(text: string): unknown {
  try {
    JSON.parse(text)
    return undefined
  } catch (error) {
    return error
  }
}

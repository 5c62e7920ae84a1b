// The commands for the entries of streams.
import { pack } from '../../../collections/nodes.ts'
import { word } from '../../protocol/arguments.ts'
import { wrongCount } from '../../protocol/errors.ts'
import type { Call } from '../call.ts'
import { command } from '../command.ts'
import type { Command, Commands } from '../command.ts'
import { NO_SUCH_KEY, fail, integerOf, oneOf, upper } from '../options.ts'
import {
  ID_MAX,
  PART_BITS,
  PART_MAX,
  Stream,
  boundOf,
  idOf,
  idOfKey,
  keyOfId,
  ranksOfIds,
  replyEntry,
  textOfId,
} from './stream.ts'
import type { StreamId } from './stream.ts'

/** With `~`, entries are deleted in steps of this size, and by default at most this many steps at a time. */
const TRIM_STEP = 100
const TRIM_STEPS_MAX = 100
/** It also stops after about this much, so that a backlog of large entries cannot make every XADD fail. */
const TRIM_BYTES_MAX = 4 * 1024 * 1024

interface Trimming {
  /** The number of entries to trim. */
  excessOf?: (stream: Stream) => number
  isRough: boolean
  limit?: number
  needsStream: boolean
}

/** Returns the options of XADD or XTRIM, and the arguments after them. */
function trimmingOf(args: readonly string[], isAdding: boolean): [Trimming, string[]] {
  const trimming: Trimming = { isRough: false, needsStream: false }
  let at = 0
  for (; at < args.length; at += 1) {
    const [name, hasValue] = [upper(args[at]), at + 1 < args.length]
    if ((name === 'MAXLEN' || name === 'MINID') && hasValue) {
      if (trimming.excessOf !== undefined)
        fail('ERR syntax error, MAXLEN and MINID options at the same time are not compatible')
      if (at + 2 < args.length && ['~', '='].includes(args[at + 1] ?? '')) trimming.isRough = args[(at += 1)] === '~'
      trimming.excessOf = thresholdOf(name, args[(at += 1)])
    } else if (name === 'LIMIT' && hasValue) {
      trimming.limit = integerOf(args[(at += 1)])
      if (trimming.limit < 0) fail('ERR The LIMIT argument must be >= 0.')
    } else if (!isAdding) fail()
    else if (name === 'NOMKSTREAM') trimming.needsStream = true
    else break
  }
  if (isAdding && at < args.length) wantedIdOf(args[at])
  if (trimming.excessOf === undefined && (trimming.limit ?? 0) > 0)
    fail('ERR syntax error, LIMIT cannot be used without specifying a trimming strategy')
  if (trimming.excessOf === undefined && !isAdding)
    fail('ERR syntax error, XTRIM must be called with a trimming strategy')
  if (trimming.limit !== undefined && !trimming.isRough)
    fail('ERR syntax error, LIMIT cannot be used without the special ~ option')
  return [trimming, args.slice(at)]
}

function thresholdOf(name: 'MAXLEN' | 'MINID', text: string | undefined): (stream: Stream) => number {
  if (name === 'MINID') {
    const key = keyOfId(idOf(text))
    return ({ entries }) => entries.rankOf(key)
  }
  const length = integerOf(text)
  return length < 0
    ? fail('ERR The MAXLEN argument must be >= 0.')
    : ({ entries }) => Math.max(0, entries.count - length)
}

/** Returns the number of deleted entries. */
function trim(stream: Stream, { excessOf, isRough, limit = TRIM_STEP * TRIM_STEPS_MAX }: Trimming): number {
  let count = excessOf?.(stream) ?? 0
  if (isRough && limit > 0) count = Math.min(count, limit)
  if (isRough && count < stream.entries.count) count -= count % TRIM_STEP
  if (isRough) count = Math.min(count, Math.ceil(TRIM_BYTES_MAX / stream.collection.memberBytes))
  stream.deleteFirst(count)
  return stream.notify('xtrim', count)
}

/** Without `isExact`, the sequence number is chosen. Null: the time too. */
function wantedIdOf(text = ''): { readonly id: StreamId; readonly isExact: boolean } | null {
  if (text === '*') return null
  return /^\d+-\*$/.test(text) ? { id: idOf(text.slice(0, -2)), isExact: false } : { id: idOf(text), isExact: true }
}

function add(call: Call, [key, ...args]: readonly string[]): void {
  const [trimming, [idText, ...texts]] = trimmingOf(args, true)
  if (texts.length === 0 || texts.length % 2 !== 0) fail(wrongCount('XADD'))
  const wanted = wantedIdOf(idText)
  if (wanted?.isExact === true && wanted.id === 0n) fail('ERR The ID specified in XADD must be greater than 0-0')
  const stream = new Stream(call, key)
  if (trimming.needsStream && !stream.collection.exists) return call.out.null()
  const { addedCount, lastId } = stream.details
  if (lastId === ID_MAX) fail('ERR The stream has exhausted the last possible ID, unable to add more items')
  let id = wanted?.id ?? BigInt(Math.floor(call.nowMs) - call.clockAheadMs) << PART_BITS
  if (id <= lastId && (wanted === null || (!wanted.isExact && lastId - id < PART_MAX))) id = lastId + 1n
  if (id <= lastId) fail('ERR The ID specified in XADD is equal or smaller than the target stream top item')
  stream.entries.set(keyOfId(id), pack(texts))
  stream.change({ lastId: id, addedCount: addedCount + 1 })
  stream.notify('xadd')
  trim(stream, trimming)
  call.text(textOfId(id))
}

const rangeCommand = (isReversed: boolean): Command =>
  command(-4, 'get', (call, [key, first, last, ...options]) => {
    const bounds = [boundOf(isReversed ? last : first, 'start'), boundOf(isReversed ? first : last, 'end')] as const
    let count = Number.POSITIVE_INFINITY
    for (let at = 0; at < options.length; at += 2) {
      oneOf(options[at], 'COUNT')
      count = Math.max(0, integerOf(options[at + 1]))
    }
    const { collection, entries } = new Stream(call, key)
    if (count === 0 && collection.exists) return call.out.nullArray()
    const [start, end] = ranksOfIds(entries, ...bounds)
    count = Math.min(count, end - start)
    const from = isReversed ? end - count : start
    call.out.array(count)
    call.each(count, entries.range(from, from + count, isReversed), (entry) => replyEntry(call, entry))
  })

function setId(call: Call, [key, idText, ...options]: readonly string[]): void {
  const lastId = idOf(idText)
  const changes: { lastId: StreamId; addedCount?: number; deletedId?: StreamId } = { lastId }
  for (let at = 0; at < options.length; at += 2) {
    const [name, text = fail()] = [oneOf(options[at], 'ENTRIESADDED', 'MAXDELETEDID'), options[at + 1]]
    if (name === 'ENTRIESADDED')
      changes.addedCount = integerOf(text) < 0 ? fail('ERR entries_added must be positive') : integerOf(text)
    else if (idOf(text) > lastId)
      fail('ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id')
    else if (idOf(text) > 0n) changes.deletedId = idOf(text)
  }
  const stream = new Stream(call, key)
  const { collection, details, entries } = stream
  if (!collection.exists) fail(NO_SUCH_KEY)
  if (lastId < details.deletedId) fail('ERR The ID specified in XSETID is smaller than current max_deleted_entry_id')
  const [lastKey] = entries.at(entries.count - 1) ?? []
  if (lastKey !== undefined && lastId < idOfKey(lastKey))
    fail('ERR The ID specified in XSETID is smaller than the target stream top item')
  if ((changes.addedCount ?? entries.count) < entries.count)
    fail('ERR The entries_added specified in XSETID is smaller than the target stream length')
  stream.change(changes)
  stream.notify('xsetid')
  call.out.status('OK')
}

export const STREAM_COMMANDS: Commands = {
  XADD: command(-5, 'set', add, {
    // An explicit ID could block the stream for all later entries.
    onlyAppends: (args) => word(args[word(args[2]) === 'NOMKSTREAM' ? 3 : 2]) === '*',
  }),
  XTRIM: command(-4, 'delete', (call, [key, ...args]) => {
    const [trimming] = trimmingOf(args, false)
    call.out.integer(trim(new Stream(call, key), trimming))
  }),
  XDEL: command(-3, 'delete', (call, [key, ...texts]) => {
    const stream = new Stream(call, key)
    const ids = stream.collection.exists ? texts.map((text) => idOf(text)) : []
    const deleted = ids.filter((id) => stream.entries.delete(keyOfId(id)) !== undefined)
    for (const deletedId of deleted) if (deletedId > stream.details.deletedId) stream.change({ deletedId })
    call.out.integer(stream.notify('xdel', deleted.length))
  }),
  XSETID: command(-3, 'set', setId),
  XLEN: command(2, 'get', (call, [key]) => call.out.integer(new Stream(call, key).entries.count)),
  XRANGE: rangeCommand(false),
  XREVRANGE: rangeCommand(true),
}

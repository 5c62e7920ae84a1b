// XREAD and XREADGROUP.
import type { AccessName } from '../access.ts'
import type { Call } from '../call.ts'
import { FOR_WORKERS, command } from '../command.ts'
import type { Command, Commands, Run } from '../command.ts'
import { fail, firstOf, integerOf, shown, upper } from '../options.ts'
import { Delivery, Group } from './group.ts'
import { ID_MAX, Stream, idOf, keyOfId, replyEntries, textOfId } from './stream.ts'

type Name = 'XREAD' | 'XREADGROUP'
type Found = readonly (readonly [string, string | undefined])[]

interface Options {
  count: number
  timeoutMs: number | null
  group?: string
  consumer: string
  isAcknowledged: boolean
  readonly delivery: Delivery
  keys: string[]
  ids: string[]
}

function optionsOf(name: Name, args: readonly string[]): Options {
  const options: Options = {
    count: Number.POSITIVE_INFINITY,
    timeoutMs: null,
    consumer: '',
    isAcknowledged: false,
    delivery: new Delivery(),
    keys: [],
    ids: [],
  }
  for (let at = 0; options.keys.length === 0; at += 1) {
    const [option, leftCount] = [upper(args[at] ?? fail()), args.length - at - 1]
    if (name === 'XREAD' && (option === 'NOACK' || (option === 'GROUP' && leftCount > 1)))
      fail(`ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`)
    if (option === 'NOACK') options.isAcknowledged = true
    else if (leftCount === 0) fail()
    else if (option === 'COUNT') options.count = Math.max(0, integerOf(args[(at += 1)])) || Number.POSITIVE_INFINITY
    else if (option === 'BLOCK') {
      options.timeoutMs = integerOf(args[(at += 1)], 'ERR timeout is not an integer or out of range')
      if (options.timeoutMs < 0) fail('ERR timeout is negative')
    } else if (option === 'GROUP' && leftCount > 1) {
      options.group = args[(at += 1)] ?? ''
      options.consumer = args[(at += 1)] ?? ''
    } else if (option !== 'STREAMS') fail()
    else if (leftCount % 2 === 0)
      [options.keys, options.ids] = [args.slice(at + 1, -leftCount / 2), args.slice(-leftCount / 2)]
    else
      fail(
        `ERR Unbalanced '${name.toLowerCase()}' list of streams: for each stream key an ID or '${name === 'XREAD' ? '$' : '>'}' must be specified.`,
      )
  }
  return name === 'XREADGROUP' && options.group === undefined
    ? fail('ERR Missing GROUP option for XREADGROUP')
    : options
}

/** Null if the stream is left out of the reply. */
function readStream(call: Call, key: string, idText: string, { count }: Options): Found | null {
  const stream = new Stream(call, key)
  if (idText === '>')
    fail('ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.')
  if (idText === '+') {
    // As in Valkey, there is none if the entry that was added last has been deleted.
    const last = keyOfId(stream.details.lastId)
    const packed = stream.entries.get(last)
    return packed === undefined ? null : [[last, packed]]
  }
  const entries = idText === '$' ? [] : [...stream.after(idOf(idText), count)]
  return entries.length === 0 ? null : entries
}

function readGroup(
  call: Call,
  key: string,
  idText: string,
  { consumer, count, delivery, group: name, isAcknowledged }: Options,
): Found | null {
  const group = new Group(new Stream(call, key), name)
  const deliveredMs = Math.floor(call.nowMs)
  if (!group.exists)
    fail(`NOGROUP No such key '${shown(key)}' or consumer group '${shown(name)}' in XREADGROUP with GROUP option`)
  if (idText === '$' || idText === '+')
    fail(
      `ERR The ${idText} ID is meaningless in the context of XREADGROUP: use > for new entries, or an ID for those that are pending`,
    )
  if (idText === '>') {
    const entries = group.take(count, delivery)
    if (!isAcknowledged)
      for (const [one] of entries) group.assign({ key: one, consumer, deliveredMs, deliveryCount: 1 })
    group.see(consumer, deliveredMs, entries.length > 0 && !isAcknowledged)
    return entries.length === 0 ? null : entries
  }
  const after = idOf(idText)
  group.see(consumer, deliveredMs, false)
  const found: [string, string | undefined][] = []
  for (const pending of firstOf(group.pending({ consumer, first: after < ID_MAX ? after + 1n : after }), count)) {
    // An empty list would say that nothing is pending.
    if (delivery.isFull && found.length > 0) break
    const packed = group.stream.entries.get(pending.key)
    if (packed !== undefined) group.assign({ ...pending, deliveredMs, deliveryCount: pending.deliveryCount + 1 })
    delivery.add(packed)
    found.push([pending.key, packed])
  }
  return found
}

function readCommand(name: Name, arity: number, access: AccessName, read: typeof readStream): Command {
  const run: Run = (call, args) => {
    const options = optionsOf(name, args)
    const all = options.keys.flatMap((key, at) => {
      const entries = read(call, key, options.ids[at] ?? '', options)
      return entries === null ? [] : [{ key, entries }]
    })
    if (all.length === 0) return call.out.nullArray()
    if (call.out.version === 3) call.out.map(all.length)
    else call.out.array(all.length)
    for (const { entries, key } of all) {
      if (call.out.version === 2) call.out.array(2)
      call.text(key)
      replyEntries(call, entries)
    }
  }
  return command(arity, access, run, {
    moreKeys: (args) => optionsOf(name, args).keys,
    wait: (args) => {
      const { group, timeoutMs } = optionsOf(name, args)
      return timeoutMs === null ? null : { type: 'stream', timeoutMs, ...(group !== undefined && { group }) }
    },
  })
}

export const STREAM_READ_COMMANDS: Commands = {
  XREAD: {
    ...readCommand('XREAD', -4, 'get', readStream),
    pinned: (call, args) => {
      const { ids, keys } = optionsOf('XREAD', args)
      const pinned = ids.map((id, at) => (id === '$' ? textOfId(new Stream(call, keys[at]).details.lastId) : id))
      return [...args.slice(0, -ids.length), ...pinned]
    },
  },
  XREADGROUP: { ...readCommand('XREADGROUP', -7, 'cas', readGroup), ...FOR_WORKERS },
}

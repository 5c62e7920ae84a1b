// The commands that manage consumer groups and their pending entries.
import type { Entry } from '../../../collections/tree.ts'
import type { Call } from '../call.ts'
import { DEPENDS_ON_TIME, FOR_WORKERS, command, family } from '../command.ts'
import type { Commands, More } from '../command.ts'
import { atLeast, fail, firstOf, integerOf, oneOf, shown, upper } from '../options.ts'
import { Delivery, Group, UNKNOWN, noGroup } from './group.ts'
import { Stream, boundOf, idOf, keyOfId, parseId, replyEntries, textOfKey } from './stream.ts'

const AUTOCLAIM_COUNT = 100
/** XAUTOCLAIM looks at this many times as many entries as it may claim. */
const AUTOCLAIM_FACTOR = 10

const MANAGING: More = { keys: [2, 2, 1], ...FOR_WORKERS }

function groupOf(call: Call, key?: string, name?: string): Group {
  const group = new Group(new Stream(call, key), name)
  return group.exists ? group : fail(`NOGROUP No such key '${shown(key)}' or consumer group '${shown(name)}'`)
}

function manage(call: Call, args: readonly string[]): void {
  const subcommand = upper(args[0])
  const [, key, name, argument = '', ...options] = args
  let [createsStream, readCount] = [false, UNKNOWN]
  for (let at = 0; at < options.length; at += 1) {
    if (subcommand === 'CREATE' && upper(options[at]) === 'MKSTREAM') createsStream = true
    else if (upper(options[at]) === 'ENTRIESREAD' && at + 1 < options.length) readCount = integerOf(options[(at += 1)])
    else fail(`ERR unknown subcommand or wrong number of arguments for '${shown(args[0])}'`)
    if (readCount < UNKNOWN) fail('ERR value for ENTRIESREAD must be positive or -1')
  }
  const stream = new Stream(call, key)
  if (!stream.collection.exists && !createsStream)
    fail(
      'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.',
    )
  const group = new Group(stream, name)
  if (subcommand === 'DESTROY') {
    call.out.integer(stream.notify('xgroup-destroy', Number(group.exists)))
    return group.destroy()
  }
  if (subcommand !== 'CREATE' && !group.exists) noGroup(key, name)
  if (subcommand === 'DELCONSUMER') return call.out.integer(group.deleteConsumer(argument))
  if (subcommand === 'CREATECONSUMER') {
    const isNew = !group.hasConsumer(argument)
    if (isNew) group.see(argument, Math.floor(call.nowMs), false)
    return call.out.integer(Number(isNew))
  }
  const lastId = argument === '$' ? stream.details.lastId : idOf(argument)
  if (subcommand === 'CREATE' && group.exists) fail('BUSYGROUP Consumer Group name already exists')
  group.position = { lastId, readCount }
  stream.notify(subcommand === 'CREATE' ? 'xgroup-create' : 'xgroup-setid')
  call.out.status('OK')
}

function listPending(call: Call, [key, name, ...options]: readonly string[]): void {
  if (options.length === 0) return summarizePending(call, groupOf(call, key, name))
  if (options.length < 3 || options.length > 6) fail()
  const hasIdle = upper(options[0]) === 'IDLE'
  const idleMs = hasIdle ? integerOf(options[1]) : 0
  const [firstText, lastText, countText, consumer] = options.slice(hasIdle ? 2 : 0)
  const count = Math.max(0, integerOf(countText))
  const range = { consumer, first: boundOf(firstText, 'start'), last: boundOf(lastText, 'end') }
  const idleMsOf = (deliveredMs: number): number => Math.max(0, Math.floor(call.nowMs) - deliveredMs)
  const all = firstOf(
    groupOf(call, key, name)
      .pending(range)
      .filter(({ deliveredMs }) => idleMsOf(deliveredMs) >= idleMs),
    count,
  )
  call.out.array(all.length)
  for (const one of all) {
    call.out.array(4)
    call.text(textOfKey(one.key))
    call.text(one.consumer)
    call.out.integer(idleMsOf(one.deliveredMs))
    call.out.integer(one.deliveryCount)
  }
}

function summarizePending(call: Call, group: Group): void {
  call.out.array(4)
  call.out.integer(group.pendingCount())
  for (const isReversed of [false, true]) {
    const [one] = group.pending({ isReversed })
    call.text(one && textOfKey(one.key))
  }
  const counts = group.pendingCounts
  if (counts.length === 0) return call.out.nullArray()
  call.out.array(counts.length)
  for (const [name, count] of counts) call.texts([name, String(count)])
}

interface Claiming {
  readonly consumer: string
  readonly idleMs: number
  deliveredMs: number
  deliveryCount?: number
  isForced?: boolean
  onlyIds: boolean
  /** For imports, because Redis has no command that makes a deleted entry pending. */
  keepsDeleted?: boolean
}

/** Gives a pending entry to another consumer, and returns it. One that is no longer in the stream is dropped. */
function claimOne(call: Call, group: Group, key: string, claiming: Claiming): Entry | 'deleted' | 'kept' {
  const { consumer, deliveredMs, idleMs, isForced, onlyIds } = claiming
  const [packed, pending] = [group.stream.entries.get(key), group.pendingAt(key)]
  if (packed === undefined && !(claiming.keepsDeleted === true && onlyIds))
    return group.acknowledge(key) ? 'deleted' : 'kept'
  if (pending === undefined ? isForced !== true : idleMs > 0 && call.nowMs - pending.deliveredMs < idleMs) return 'kept'
  const deliveryCount = claiming.deliveryCount ?? (pending?.deliveryCount ?? 1) + Number(!onlyIds)
  group.assign({ key, consumer, deliveredMs, deliveryCount })
  return [key, packed ?? '']
}

function replyClaimed(call: Call, group: Group, entries: readonly Entry[], { consumer, onlyIds }: Claiming): void {
  group.see(consumer, Math.floor(call.nowMs), entries.length > 0)
  if (onlyIds) call.texts(entries.map(([key]) => textOfKey(key)))
  else replyEntries(call, entries)
}

function claim(call: Call, [key, name, consumer = '', idleText, ...rest]: readonly string[]): void {
  const group = groupOf(call, key, name)
  const nowMs = Math.floor(call.nowMs)
  const idleMs = integerOf(idleText, 'ERR Invalid min-idle-time argument for XCLAIM')
  const claiming: Claiming = { consumer, idleMs, deliveredMs: nowMs, onlyIds: false }
  const end = rest.findIndex((text) => parseId(text) === undefined)
  for (let at = end; at !== -1 && at < rest.length; at += 1) {
    const option = upper(rest[at])
    const number = (): number => integerOf(rest[(at += 1)], `ERR Invalid ${option} option argument for XCLAIM`)
    if (option === 'FORCE') claiming.isForced = true
    else if (option === 'JUSTID') claiming.onlyIds = true
    else if (option === 'KEEPDELETED') claiming.keepsDeleted = true
    else if (at + 1 === rest.length || !['IDLE', 'TIME', 'RETRYCOUNT', 'LASTID'].includes(option))
      fail(`ERR Unrecognized XCLAIM option '${shown(rest[at])}'`)
    else if (option === 'RETRYCOUNT') claiming.deliveryCount = number()
    else if (option !== 'LASTID')
      claiming.deliveredMs = option === 'IDLE' ? nowMs - number() : number() + call.clockAheadMs
    else if (idOf(rest[(at += 1)]) > group.position.lastId)
      group.position = { ...group.position, lastId: idOf(rest[at]) }
  }
  if ((claiming.deliveryCount ?? 0) < 0) delete claiming.deliveryCount
  if (claiming.deliveredMs < call.clockAheadMs || claiming.deliveredMs > nowMs) claiming.deliveredMs = nowMs
  const results = rest
    .slice(0, end === -1 ? rest.length : end)
    .map((text) => claimOne(call, group, keyOfId(idOf(text)), claiming))
  replyClaimed(
    call,
    group,
    results.filter((one) => typeof one !== 'string'),
    claiming,
  )
}

function claimIdle(call: Call, [key, name, consumer = '', idleText, start, ...options]: readonly string[]): void {
  const idleMs = integerOf(idleText, 'ERR Invalid min-idle-time argument for XAUTOCLAIM')
  const first = boundOf(start, 'start')
  const claiming: Claiming = { consumer, idleMs, deliveredMs: Math.floor(call.nowMs), onlyIds: false }
  let count = AUTOCLAIM_COUNT
  for (let at = 0; at < options.length; at += 1) {
    if (oneOf(options[at], 'COUNT', 'JUSTID') === 'JUSTID') claiming.onlyIds = true
    else count = atLeast(1, options[(at += 1)], 'ERR COUNT must be > 0')
  }
  const group = groupOf(call, key, name)
  const keys = firstOf(group.pending({ first }), AUTOCLAIM_FACTOR * count + 1).map((one) => one.key)
  const entries: Entry[] = []
  const deleted: string[] = []
  const delivery = new Delivery()
  let at = 0
  for (
    ;
    at < Math.min(keys.length, AUTOCLAIM_FACTOR * count) && entries.length + deleted.length < count && !delivery.isFull;
    at += 1
  ) {
    const result = claimOne(call, group, keys[at] ?? '', claiming)
    if (result === 'deleted') deleted.push(textOfKey(keys[at] ?? ''))
    else if (result !== 'kept') entries.push(result)
    if (result !== 'kept') delivery.add(result === 'deleted' ? '' : result[1])
  }
  call.out.array(3)
  call.text(textOfKey(keys[at] ?? keyOfId(0n)))
  replyClaimed(call, group, entries, claiming)
  call.texts(deleted)
}

function acknowledge(call: Call, [key, name, ...texts]: readonly string[]): void {
  const group = new Group(new Stream(call, key), name)
  const keys = group.exists ? texts.map((text) => keyOfId(idOf(text))) : []
  call.out.integer(keys.filter((one) => group.acknowledge(one)).length)
}

export const STREAM_GROUP_COMMANDS: Commands = {
  XGROUP: family({
    CREATE: command(-5, 'set', manage, MANAGING),
    SETID: command(-5, 'set', manage, MANAGING),
    DESTROY: command(4, 'set', manage, MANAGING),
    CREATECONSUMER: command(5, 'set', manage, MANAGING),
    DELCONSUMER: command(5, 'set', manage, MANAGING),
  }),
  XACK: command(-4, 'delete', acknowledge, FOR_WORKERS),
  XCLAIM: command(-6, 'cas', claim, FOR_WORKERS),
  XAUTOCLAIM: command(-6, 'cas', claimIdle, FOR_WORKERS),
  XPENDING: command(-3, 'get', listPending, DEPENDS_ON_TIME),
}

// The commands for strings, keys and their expiration, and PUBLISH. Each is planned as operations on the store, so that a node can run many of
// them in one commit.
import { addDecimals } from '../../base/decimals.ts'
import { insiError } from '../../contract/errors.ts'
import { EVENTS } from '../../contract/event-routes.ts'
import { CACHE, VALUES } from '../../contract/key-value-routes.ts'
import type { StoreRoutes } from '../../contract/key-value-routes.ts'
import { checkedValue } from '../../services/names.ts'
import type { UpdateCondition } from '../../state/commands/update-codec.ts'
import { nameOf } from '../../state/database-keys.ts'
import {
  databaseNumberOf,
  int64Of,
  integerOf,
  isTimeOption,
  keyOf,
  requestedExpiry,
  word,
} from '../protocol/arguments.ts'
import type { Expiry, TimeOption } from '../protocol/arguments.ts'
import { NOT_A_FLOAT, RedisError, SAME_KEYS, SYNTAX_ERROR, WRONG_TYPE, wrongCount } from '../protocol/errors.ts'
import { channelOf, toEventData } from '../protocol/messages.ts'
import { applied, foundRecord, routesOf, targetOf, typeOf, updateOf } from './plan.ts'
import type { CommandPlan, DataCommand, PlanContext, Replies } from './plan.ts'

const MS_PER_SECOND = 1_000
const [EXISTS, MISSING, TEMPORARY] = [{ type: 'exists' }, { type: 'missing' }, { type: 'temporary' }] as const
const NEVER: Expiry = { type: 'at', ms: 0 }

type RouteOf = DataCommand['route']
const on =
  (name: keyof StoreRoutes): RouteOf =>
  (space) =>
    routesOf(space)[name]
const [READ, WRITE, REMOVE, EXPIRE] = [on('get'), on('set'), on('delete'), on('expire')]
/** Commands that change a value and reveal something about it. */
const CHANGE = on('cas')
const TAKE = on('getdel')
const COUNT: RouteOf = (space) => (space === 'value' ? VALUES.bump : CACHE.cas)

const command = (arity: number, route: RouteOf, plan: DataCommand['plan']): DataCommand => ({ arity, route, plan })

export const DATA_COMMANDS: Readonly<Record<string, DataCommand>> = {
  GET: command(2, READ, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context, { withValue: true })],
    reply: replyValue,
  })),
  MGET: command(-2, READ, ([, ...keys], context) => ({
    operations: keys.map((key) => updateOf(keyOf(key, context), context, { withValue: true })),
    reply: (out, results) => {
      const values = results.map((found) =>
        found.ok || found.code !== 'WRONG_TYPE' ? foundRecord(found)?.value : null,
      )
      out.array(values.length)
      for (const value of values) out.bytes(value)
    },
  })),
  STRLEN: command(2, READ, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context)],
    reply: (out, [found]) => out.integer(lengthOf(found)),
  })),
  GETRANGE: command(4, READ, rangeOf),
  SUBSTR: command(4, READ, rangeOf),
  EXISTS: command(-2, READ, countOf),
  TOUCH: command(-2, READ, countOf),
  TYPE: command(2, READ, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context)],
    reply: (out, [found]) => out.status(typeOf(found)),
  })),
  MEMORY: command(-2, READ, ([, kind, key, ...options], context) => {
    if (word(kind) !== 'USAGE') throw new RedisError('ERR unknown subcommand. Try MEMORY USAGE.')
    if (options.length > 0 && (options.length !== 2 || word(options[0]) !== 'SAMPLES'))
      throw new RedisError(SYNTAX_ERROR)
    const name = keyOf(key, context)
    return {
      operations: [updateOf(name, context)],
      reply: (out, [found]) => {
        const record = foundRecord(found)
        if (record === undefined) out.null()
        else out.integer(nameOf(name).length + record.sizeBytes)
      },
    }
  }),
  TTL: timeOf((atMs, nowMs) => Math.round((atMs - nowMs) / MS_PER_SECOND)),
  PTTL: timeOf((atMs, nowMs) => atMs - nowMs),
  EXPIRETIME: timeOf((atMs) => Math.round(atMs / MS_PER_SECOND)),
  PEXPIRETIME: timeOf((atMs) => atMs),

  SET: command(-3, (space, args) => (isRevealing(args) ? CHANGE : WRITE)(space, args), planSet),
  SETNX: command(3, WRITE, ([, key, value], context) => ({
    operations: [{ ...stored(key, value, context), op: 'setnx' }],
    reply: (out, [result]) =>
      out.integer(result?.ok === false && result.code === 'KEY_EXISTS' ? 0 : (applied(result), 1)),
  })),
  SETEX: command(4, WRITE, (args, context) => setFor('EX', args, context)),
  PSETEX: command(4, WRITE, (args, context) => setFor('PX', args, context)),
  MSET: command(-3, WRITE, (args, context) => ({
    operations: pairsOf(args).map(([key, value]) => ({ ...stored(key, value, context), op: 'replace' })),
    together: { compare: [] },
    reply: replyOk,
  })),
  MSETNX: command(-3, WRITE, (args, context) => {
    const pairs = pairsOf(args)
    return {
      operations: pairs.map(([key, value]) => ({ ...stored(key, value, context), op: 'replace' })),
      together: {
        compare: pairs.map(([key]) => ({ type: 'missing', space: context.space, key: keyOf(key, context) })),
      },
      reply: (out, results) => out.integer(results.length === 0 ? 0 : 1),
    }
  }),
  GETSET: command(3, CHANGE, ([, key, value], context) => ({
    operations: [
      updateOf(keyOf(key, context), context, {
        change: { type: 'set', value: valueOf(value, context) },
        expiry: { type: 'after', ms: context.standardTtlMs },
        withValue: true,
      }),
    ],
    reply: replyValue,
  })),
  GETDEL: command(2, TAKE, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context, { change: { type: 'delete' }, withValue: true })],
    reply: replyValue,
  })),
  GETEX: command(-2, CHANGE, planGetEx),
  APPEND: command(3, WRITE, ([, key, value], context) => {
    const added = valueOf(value, context)
    return {
      operations: [updateOf(keyOf(key, context), context, { change: { type: 'append', value: added } })],
      reply: (out, [found]) => out.integer((foundRecord(found)?.sizeBytes ?? 0) + added.length),
    }
  }),
  SETRANGE: command(4, WRITE, ([, key, offsetText, value], context) => {
    const offset = integerOf(offsetText)
    if (offset < 0) throw new RedisError('ERR offset is out of range')
    const added = valueOf(value, context)
    if (added.length > 0 && offset + added.length > context.valueBytesMax) throw insiError('VALUE_TOO_LARGE')
    const change = added.length === 0 ? { type: 'none' as const } : { type: 'splice' as const, offset, value: added }
    return {
      operations: [updateOf(keyOf(key, context), context, { change })],
      reply: (out, [found]) => {
        const sizeBytes = lengthOf(found)
        out.integer(added.length === 0 ? sizeBytes : Math.max(sizeBytes, offset + added.length))
      },
    }
  }),

  INCR: command(2, COUNT, ([, key], context) => planBump(key, 1n, context)),
  DECR: command(2, COUNT, ([, key], context) => planBump(key, -1n, context)),
  INCRBY: command(3, COUNT, ([, key, by], context) => planBump(key, int64Of(by), context)),
  DECRBY: command(3, COUNT, ([, key, by], context) => {
    const delta = -int64Of(by)
    if (delta === 2n ** 63n) throw new RedisError('ERR decrement would overflow')
    return planBump(key, delta, context)
  }),
  INCRBYFLOAT: command(3, COUNT, ([, key, by], context) => {
    const delta = by?.toString('latin1', 0, 1_024) ?? ''
    if (addDecimals('0', delta) === undefined) throw new RedisError(NOT_A_FLOAT)
    return {
      operations: [
        updateOf(keyOf(key, context), context, {
          change: { type: 'add', value: Buffer.from(delta, 'latin1') },
          withValue: true,
        }),
      ],
      reply: (out, [found]) => {
        if (found?.ok === false && found.code === 'NOT_AN_INTEGER') throw new RedisError(NOT_A_FLOAT)
        out.bytes(addDecimals(foundRecord(found)?.value?.toString('latin1') ?? '0', delta))
      },
    }
  }),

  DEL: command(-2, REMOVE, planDelete),
  UNLINK: command(-2, REMOVE, planDelete),
  DELIFEQ: command(3, CHANGE, ([, key, value = Buffer.alloc(0)], context) => ({
    operations: [
      updateOf(keyOf(key, context), context, { conditions: [{ type: 'equal', value }], change: { type: 'delete' } }),
    ],
    reply: replySuccess,
  })),
  RENAME: command(3, CHANGE, ([, key, target], context) => ({
    operations: [
      {
        op: 'copy',
        space: context.space,
        key: keyOf(key, context),
        target: keyOf(target, context),
        isMove: true,
        isNew: false,
      },
    ],
    reply: (out, [result]) => {
      if (applied(result).succeeded !== true) throw new RedisError('ERR no such key')
      out.status('OK')
    },
  })),
  RENAMENX: command(3, CHANGE, ([, key, target], context) => ({
    operations: [
      updateOf(keyOf(key, context), context),
      {
        op: 'copy',
        space: context.space,
        key: keyOf(key, context),
        target: keyOf(target, context),
        isMove: true,
        isNew: true,
      },
    ],
    reply: (out, [found, result]) => {
      if (foundRecord(found) === undefined) throw new RedisError('ERR no such key')
      out.integer(applied(result).succeeded === true ? 1 : 0)
    },
  })),
  MOVE: command(3, CHANGE, ([, name, number], context) => {
    const [key, target] = [keyOf(name, context), keyOf(name, targetOf(databaseNumberOf(number), context))]
    if (key.equals(target)) throw new RedisError(SAME_KEYS)
    return {
      operations: [{ op: 'copy', space: context.space, key, target, isMove: true, isNew: true }],
      reply: replySuccess,
    }
  }),

  EXPIRE: expireCommand('EX'),
  PEXPIRE: expireCommand('PX'),
  EXPIREAT: expireCommand('EXAT'),
  PEXPIREAT: expireCommand('PXAT'),
  PERSIST: command(2, EXPIRE, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context, { conditions: [TEMPORARY], expiry: NEVER })],
    reply: replySuccess,
  })),

  PUBLISH: {
    arity: 3,
    route: () => EVENTS.publish,
    plan: ([, channel = Buffer.alloc(0), message = Buffer.alloc(0)], context) => {
      const topic = channelOf(channel)
      // Parsing can need many times the memory of the message, and never makes it smaller.
      const data = message.length > context.valueBytesMax ? message : toEventData(message)
      if (data.length > context.valueBytesMax) throw insiError('VALUE_TOO_LARGE', 'The message is too large')
      return {
        operations: [{ op: 'publish', topic, data }],
        reply: (out, [result]) => {
          applied(result)
          out.integer(context.receiverCount(topic))
        },
      }
    },
  },
}

function valueOf(value: Buffer | undefined, { valueBytesMax }: PlanContext): Buffer {
  if (value === undefined) throw new RedisError(SYNTAX_ERROR)
  return checkedValue(value, valueBytesMax)
}

/** The fields of a set operation. */
function stored(key: Buffer | undefined, value: Buffer | undefined, context: PlanContext) {
  return { space: context.space, key: keyOf(key, context), value: valueOf(value, context), ttlMs: null } as const
}

function pairsOf([name, ...words]: readonly Buffer[]): [Buffer | undefined, Buffer | undefined][] {
  if (words.length % 2 !== 0) throw new RedisError(wrongCount(word(name)))
  return Array.from({ length: words.length / 2 }, (_, at) => [words[2 * at], words[2 * at + 1]])
}

/** Whether a SET returns or compares the current value. */
const isRevealing = (args: readonly Buffer[]): boolean =>
  args.length > 3 && args.slice(3).some((one) => ['GET', 'IFEQ'].includes(word(one)))

/** The options of SET and GETEX. As in Redis, most can be repeated, and a wrong option is reported before a wrong time. */
function optionsOf(command: 'set' | 'getex', options: readonly Buffer[], context: PlanContext) {
  const isSet = command === 'set'
  let condition: UpdateCondition | undefined
  let timeName: string | undefined
  let time: Buffer | undefined
  let withValue = false
  for (let at = 0; at < options.length; at += 1) {
    const name = word(options[at])
    const next = options[at + 1]
    const isTime = isTimeOption(name) ? next !== undefined : name === (isSet ? 'KEEPTTL' : 'PERSIST')
    if (isTime && name === (timeName ?? name)) [timeName, time] = [name, next]
    else if (!isSet) throw new RedisError(SYNTAX_ERROR)
    else if (name === 'GET') withValue = true
    else if (name === 'NX' && (condition ?? MISSING) === MISSING) condition = MISSING
    else if (name === 'XX' && (condition ?? EXISTS) === EXISTS) condition = EXISTS
    else if (name === 'IFEQ' && condition === undefined && next !== undefined)
      condition = { type: 'equal', value: next }
    else throw new RedisError(SYNTAX_ERROR)
    if (isTimeOption(name) || name === 'IFEQ') at += 1
  }
  let expiry: Expiry | undefined
  if (timeName === 'KEEPTTL') expiry = { type: 'keep', ms: 0 }
  else if (timeName !== undefined) {
    expiry = isTimeOption(timeName) ? requestedExpiry(timeName, time, { command, nowMs: context.nowMs() }) : NEVER
  }
  return { conditions: condition === undefined ? [] : [condition], expiry, withValue }
}

function planSet([, key, value, ...options]: readonly Buffer[], context: PlanContext): CommandPlan {
  const { conditions, expiry, withValue } = optionsOf('set', options, context)
  const fields = stored(key, value, context)
  // The most common forms have the smallest commands, which nodes of all releases understand.
  const isPlain = !withValue && (expiry === undefined || expiry.type === 'after')
  const isNew = conditions[0] === MISSING
  if (isPlain && (conditions.length === 0 || isNew)) {
    return {
      operations: [
        {
          op: isNew ? 'setnx' : 'replace',
          space: fields.space,
          key: fields.key,
          value: fields.value,
          ttlMs: expiry?.ms ?? null,
        },
      ],
      reply: (out, [result]) => {
        if (result?.ok === false && result.code === 'KEY_EXISTS') out.null()
        else {
          applied(result)
          out.status('OK')
        }
      },
    }
  }
  const change = { type: 'set', value: fields.value } as const
  const standard: Expiry = { type: 'after', ms: context.standardTtlMs }
  return {
    operations: [updateOf(fields.key, context, { conditions, change, expiry: expiry ?? standard, withValue })],
    reply: (out, [result]) => {
      if (withValue) out.bytes(foundRecord(result)?.value)
      else if (applied(result).succeeded === true) out.status('OK')
      else out.null()
    },
  }
}

function setFor(option: TimeOption, [name, key, ttl, value]: readonly Buffer[], context: PlanContext): CommandPlan {
  const expiry = requestedExpiry(option, ttl, { command: word(name), nowMs: context.nowMs() })
  const fields = stored(key, value, context)
  return {
    operations: [
      expiry.type === 'after'
        ? { op: 'replace', ...fields, ttlMs: expiry.ms }
        : updateOf(fields.key, context, { change: { type: 'set', value: fields.value }, expiry }),
    ],
    reply: replyOk,
  }
}

function planGetEx([, key, ...options]: readonly Buffer[], context: PlanContext): CommandPlan {
  const { expiry } = optionsOf('getex', options, context)
  // Otherwise, a key without a TTL would count as changed for WATCH.
  const conditions = expiry === NEVER ? [TEMPORARY] : []
  return {
    operations: [
      updateOf(keyOf(key, context), context, {
        conditions,
        withValue: true,
        ...(expiry === undefined ? {} : { expiry }),
      }),
    ],
    reply: replyValue,
  }
}

function planBump(key: Buffer | undefined, delta: bigint, context: PlanContext): CommandPlan {
  return {
    operations: [{ op: 'count', space: context.space, key: keyOf(key, context), delta }],
    reply: (out, [result]) => out.integer(String(applied(result).value)),
  }
}

function planDelete([, ...keys]: readonly Buffer[], context: PlanContext): CommandPlan {
  return {
    operations: keys.map((key) => updateOf(keyOf(key, context), context, { change: { type: 'delete' } })),
    reply: replyCount,
  }
}

function countOf([, ...keys]: readonly Buffer[], context: PlanContext): CommandPlan {
  return { operations: keys.map((key) => updateOf(keyOf(key, context), context)), reply: replyCount }
}

type Results = Parameters<CommandPlan['reply']>[1]

/** Of a string. */
function lengthOf(result: Results[number] | undefined): number {
  const { sizeBytes = 0, type } = foundRecord(result) ?? {}
  if (type !== undefined) throw new RedisError(WRONG_TYPE)
  return sizeBytes
}

/** How many of the keys exist, or did. */
function replyCount(out: Replies, results: Results): void {
  out.integer(results.filter((result) => foundRecord(result) !== undefined).length)
}

function replyOk(out: Replies, results: Results): void {
  for (const result of results) applied(result)
  out.status('OK')
}

/** Whether all conditions were true. */
function replySuccess(out: Replies, [result]: Results): void {
  out.integer(applied(result).succeeded === true ? 1 : 0)
}

/** The value before the command. */
function replyValue(out: Replies, [found]: Results): void {
  out.bytes(foundRecord(found)?.value)
}

function rangeOf([, key, startText, endText]: readonly Buffer[], context: PlanContext): CommandPlan {
  const [start, end] = [integerOf(startText), integerOf(endText)]
  return {
    operations: [updateOf(keyOf(key, context), context, { withValue: true })],
    reply: (out, [found]) => {
      const value = foundRecord(found)?.value ?? Buffer.alloc(0)
      const from = start < 0 ? Math.max(0, value.length + start) : start
      // Redis moves an end before the value to its first byte.
      const last = end < 0 ? Math.max(start < 0 && start > end ? -1 : 0, value.length + end) : end
      out.bytes(value.subarray(from, Math.max(from, last + 1)))
    },
  }
}

/** Replies -2 if the key does not exist, and -1 if it never expires. */
function timeOf(convert: (atMs: number, nowMs: number) => number): DataCommand {
  return command(2, READ, ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context)],
    reply: (out, [found]) => {
      const record = foundRecord(found)
      if (record === undefined) out.integer(-2)
      else out.integer(record.expiresAtMs === 0 ? -1 : Math.max(0, convert(record.expiresAtMs, context.nowMs())))
    },
  }))
}

const EXPIRE_CONDITIONS: Readonly<Record<string, UpdateCondition>> = {
  NX: { type: 'permanent' },
  XX: TEMPORARY,
  GT: { type: 'later' },
  LT: { type: 'earlier' },
}

function expireCommand(option: TimeOption): DataCommand {
  return command(-3, EXPIRE, ([name, key, time, ...options], context) => {
    const unknown = options.find((one) => !Object.hasOwn(EXPIRE_CONDITIONS, word(one)))
    if (unknown !== undefined) throw new RedisError(`ERR Unsupported option ${unknown.toString('utf8', 0, 64)}`)
    const names = new Set(options.map(word))
    if (names.has('NX') && names.size > 1) {
      throw new RedisError('ERR NX and XX, GT or LT options at the same time are not compatible')
    }
    if (names.has('GT') && names.has('LT'))
      throw new RedisError('ERR GT and LT options at the same time are not compatible')
    const conditions = [...names].flatMap((one) => EXPIRE_CONDITIONS[one] ?? [])
    const expiry = requestedExpiry(option, time, { command: word(name), mayBeOver: true, nowMs: context.nowMs() })
    return {
      operations: [updateOf(keyOf(key, context), context, { conditions: [EXISTS, ...conditions], expiry })],
      reply: replySuccess,
    }
  })
}

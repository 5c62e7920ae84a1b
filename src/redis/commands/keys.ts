// The commands for keys of any type, and for their expiration.
import { shownTime } from '../../base/clock-ahead.ts'
import type { CommandResult } from '../../state/commands/commands.ts'
import type { UpdateCondition } from '../../state/commands/update-codec.ts'
import { nameOf } from '../../state/database-keys.ts'
import { databaseNumberOf, keyOf, requestedExpiry, word } from '../protocol/arguments.ts'
import type { TimeOption } from '../protocol/arguments.ts'
import { RedisError, SAME_KEYS, SYNTAX_ERROR } from '../protocol/errors.ts'
import type { Replies } from '../protocol/reply-writer.ts'
import type { Call } from './call.ts'
import { DEPENDS_ON_TIME, command, family, planned } from './command.ts'
import type { Command, Commands, More } from './command.ts'
import { NO_SUCH_KEY, fail, oneOf } from './options.ts'
import { applied, foundRecord, replySuccess, targetOf, typeOf, updateOf } from './plan.ts'
import type { CommandPlan, PlanContext, PlannedOperation } from './plan.ts'

const MS_PER_SECOND = 1_000
const [EXISTS, TEMPORARY] = [{ type: 'exists' }, { type: 'temporary' }] as const
const ALL: More = { keys: [1, -1, 1] }
const SOURCE_AND_TARGET: More = { keys: [1, 2, 1], flags: ['fills-key'] }

export const KEY_COMMANDS: Commands = {
  EXISTS: planned(-2, 'get', countOf, ALL),
  TOUCH: planned(-2, 'get', countOf, ALL),
  TYPE: planned(2, 'get', ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context)],
    reply: (out, [found]) => out.status(typeOf(found)),
  })),
  MEMORY: family({
    USAGE: planned(
      -3,
      'get',
      ([, , key, ...options], context) => {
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
      },
      { keys: [2, 2, 1] },
    ),
  }),
  TTL: timeOf((atMs, nowMs) => Math.round((atMs - nowMs) / MS_PER_SECOND), DEPENDS_ON_TIME),
  PTTL: timeOf((atMs, nowMs) => atMs - nowMs, DEPENDS_ON_TIME),
  EXPIRETIME: timeOf((atMs) => Math.round(atMs / MS_PER_SECOND)),
  PEXPIRETIME: timeOf((atMs) => atMs),

  DEL: planned(-2, 'delete', planDelete, ALL),
  UNLINK: planned(-2, 'delete', planDelete, ALL),
  DELIFEQ: planned(3, 'cas', ([, key, value = Buffer.alloc(0)], context) => ({
    operations: [
      updateOf(keyOf(key, context), context, { conditions: [{ type: 'equal', value }], change: { type: 'delete' } }),
    ],
    reply: replySuccess,
  })),
  RENAME: planned(3, 'cas', planRename, SOURCE_AND_TARGET),
  RENAMENX: planned(3, 'cas', planRenameNew, SOURCE_AND_TARGET),
  COPY: command(-3, 'cas', copy, SOURCE_AND_TARGET),
  MOVE: planned(3, 'cas', ([, name, number], context) => {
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
  PERSIST: planned(2, 'expire', ([, key], context) => ({
    operations: [updateOf(keyOf(key, context), context, { conditions: [TEMPORARY], expiry: { type: 'at', ms: 0 } })],
    reply: replySuccess,
  })),
}

function moveOf([, key, target]: readonly Buffer[], context: PlanContext, isNew: boolean): PlannedOperation {
  return {
    op: 'copy',
    space: context.space,
    key: keyOf(key, context),
    target: keyOf(target, context),
    isMove: true,
    isNew,
  }
}

function planRename(args: readonly Buffer[], context: PlanContext): CommandPlan {
  return {
    operations: [moveOf(args, context, false)],
    reply: (out, [result]) => out.status(applied(result).succeeded === true ? 'OK' : fail(NO_SUCH_KEY)),
  }
}

function planRenameNew(args: readonly Buffer[], context: PlanContext): CommandPlan {
  return {
    operations: [updateOf(keyOf(args[1], context), context), moveOf(args, context, true)],
    reply: (out, [found, ...moved]) => replySuccess(out, foundRecord(found) === undefined ? fail(NO_SUCH_KEY) : moved),
  }
}

/** It has no plan, because it may have to copy pages. */
function copy(call: Call, [source = '', target = '', ...options]: readonly string[]): void {
  let isReplaced = false
  let number: number | undefined
  for (let at = 0; at < options.length; at += 1) {
    if (oneOf(options[at], 'REPLACE', 'DB') === 'REPLACE') isReplaced = true
    else number = databaseNumberOf(Buffer.from(options[(at += 1)] ?? fail(), 'latin1'))
  }
  call.out.integer(Number(call.copy(source, target, { isReplaced, number })))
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

/** How many of the keys exist, or did. */
function replyCount(out: Replies, results: readonly CommandResult[]): void {
  out.integer(results.filter((result) => foundRecord(result) !== undefined).length)
}

/** Replies -2 if the key does not exist, and -1 if it never expires. */
function timeOf(convert: (atMs: number, nowMs: number) => number, more?: More): Command {
  return planned(
    2,
    'get',
    ([, key], context) => ({
      operations: [updateOf(keyOf(key, context), context)],
      reply: (out, [found]) => {
        const record = foundRecord(found)
        if (record === undefined) return out.integer(-2)
        const atMs = shownTime(record.expiresAtMs, context.clockAheadMs)
        out.integer(atMs === 0 ? -1 : Math.max(0, convert(atMs, context.nowMs() - context.clockAheadMs)))
      },
    }),
    more,
  )
}

const EXPIRE_CONDITIONS: Readonly<Record<string, UpdateCondition>> = {
  NX: { type: 'permanent' },
  XX: TEMPORARY,
  GT: { type: 'later' },
  LT: { type: 'earlier' },
}

/** Checks the options of EXPIRE or HEXPIRE, and returns their names. */
export function expireConditionsOf(options: readonly Buffer[]): string[] {
  const unknown = options.find((one) => !Object.hasOwn(EXPIRE_CONDITIONS, word(one)))
  if (unknown !== undefined) throw new RedisError(`ERR Unsupported option ${unknown.toString('utf8', 0, 64)}`)
  const names = new Set(options.map(word))
  if (names.has('NX') && names.size > 1) {
    throw new RedisError('ERR NX and XX, GT or LT options at the same time are not compatible')
  }
  if (names.has('GT') && names.has('LT'))
    throw new RedisError('ERR GT and LT options at the same time are not compatible')
  return [...names]
}

function expireCommand(option: TimeOption): Command {
  return planned(-3, 'expire', ([name, key, time, ...options], context) => {
    const conditions = expireConditionsOf(options).flatMap((one) => EXPIRE_CONDITIONS[one] ?? [])
    const expiry = requestedExpiry(option, time, {
      command: word(name),
      mayBeOver: true,
      nowMs: context.nowMs(),
      clockAheadMs: context.clockAheadMs,
    })
    return {
      operations: [updateOf(keyOf(key, context), context, { conditions: [EXISTS, ...conditions], expiry })],
      reply: replySuccess,
    }
  })
}

// The commands for hashes.
import { addDecimals } from '../../base/decimals.ts'
import { isInt64 } from '../../base/int64.ts'
import type { Entry } from '../../collections/tree.ts'
import { NOT_A_FLOAT } from '../protocol/errors.ts'
import type { Call } from './call.ts'
import { command } from './command.ts'
import type { Commands } from './command.ts'
import { Hash } from './hash.ts'
import { replyRandom, scan } from './members.ts'
import { bigIntegerOf, fail, floatOf, pairsOf } from './options.ts'

const hashOf = (call: Call, key = ''): Hash => new Hash(call, key)

/** Returns the number of new fields. */
function setAll(call: Call, name: string, [key, ...texts]: readonly string[]): number {
  const pairs = pairsOf(name, texts)
  const count = hashOf(call, key).set(pairs)
  call.notify('hset', key)
  return count
}

function replyFields(call: Call, key: string | undefined, kind: 'array' | 'map', write: (entry: Entry) => void): void {
  const hash = hashOf(call, key)
  const { fields } = hash
  call.out[kind](hash.count)
  if (!hash.hasOwnOrder) return call.each(fields.count, hash.range(), write)
  const entries: Entry[] = []
  call.each(fields.count, fields.range(), (entry) => {
    if (entries.push(entry) === fields.count) hash.inOrder(entries).forEach(write)
  })
}

export const HASH_COMMANDS: Commands = {
  HSET: command(-4, 'set', (call, args) => call.out.integer(setAll(call, 'HSET', args))),
  HMSET: command(-4, 'set', (call, args) => {
    setAll(call, 'HMSET', args)
    call.out.status('OK')
  }),
  HSETNX: command(4, 'set', (call, [key, field = '', value = '']) => {
    const hash = hashOf(call, key)
    const isNew = hash.get(field) === undefined
    if (isNew) hash.set([[field, value]])
    call.out.integer(call.notify('hset', key, Number(isNew)))
  }),
  HDEL: command(-3, 'delete', (call, [key, ...fields]) =>
    call.out.integer(call.notify('hdel', key, hashOf(call, key).delete(fields))),
  ),
  HINCRBY: command(4, 'cas', (call, [key, field = '', by]) => {
    const delta = bigIntegerOf(by)
    const hash = hashOf(call, key)
    const sum = bigIntegerOf(hash.get(field) ?? '0', 'ERR hash value is not an integer') + delta
    if (!isInt64(sum)) fail('ERR increment or decrement would overflow')
    hash.set([[field, String(sum)]], null)
    call.notify('hincrby', key)
    call.out.integer(sum)
  }),
  HINCRBYFLOAT: command(4, 'cas', (call, [key, field = '', by = '']) => {
    if (!Number.isFinite(floatOf(by))) fail('ERR value is NaN or Infinity')
    // It is rounded first, so that subtracting it again restores the number.
    const delta = addDecimals('0', by) ?? fail(NOT_A_FLOAT)
    const hash = hashOf(call, key)
    const sum = addDecimals(hash.get(field) ?? '0', delta) ?? fail('ERR hash value is not a float')
    hash.set([[field, sum]], null)
    call.notify('hincrbyfloat', key)
    call.text(sum)
  }),

  HGET: command(3, 'get', (call, [key, field = '']) => call.text(hashOf(call, key).get(field))),
  HMGET: command(-3, 'get', (call, [key, ...fields]) => {
    const hash = hashOf(call, key)
    call.texts(fields.map((field) => hash.get(field)))
  }),
  HEXISTS: command(3, 'get', (call, [key, field = '']) =>
    call.out.integer(Number(hashOf(call, key).get(field) !== undefined)),
  ),
  HSTRLEN: command(3, 'get', (call, [key, field = '']) => call.out.integer(hashOf(call, key).get(field)?.length ?? 0)),
  HLEN: command(2, 'get', (call, [key]) => call.out.integer(hashOf(call, key).count)),
  HKEYS: command(2, 'get', (call, [key]) => replyFields(call, key, 'array', ([field]) => call.text(field))),
  HVALS: command(2, 'get', (call, [key]) => replyFields(call, key, 'array', ([, value]) => call.text(value))),
  HGETALL: command(2, 'get', (call, [key]) =>
    replyFields(call, key, 'map', ([field, value]) => {
      call.text(field)
      call.text(value)
    }),
  ),
  HRANDFIELD: command(-2, 'get', (call, [key, ...options]) =>
    replyRandom(call, options, () => hashOf(call, key), { option: 'WITHVALUES', write: (value) => call.text(value) }),
  ),
  HSCAN: command(-3, 'get', (call, [key, ...options]) =>
    scan(
      call,
      options,
      () => hashOf(call, key).fields,
      { option: 'NOVALUES', textOf: (value) => value },
      (entries) => hashOf(call, key).inOrder(entries),
    ),
  ),
}

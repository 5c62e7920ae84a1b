import * as fc from 'fast-check'
import { PERMISSIONS, SPACES } from '../../../../src/contract/grant.ts'
import {
  COMMAND_VERSION,
  SINCE,
  TYPE_CODES,
  decodeCommand,
  encodeCommand,
  mayUseCache,
} from '../../../../src/state/commands/command-codec.ts'
import { COMMAND_KINDS } from '../../../../src/state/commands/command-kinds.ts'
import { PURGE_COUNT_MAX } from '../../../../src/state/commands/command-kinds.ts'
import type { RestoreEnding } from '../../../../src/state/commands/command-kinds.ts'
import { machinesUsedBy } from '../../../../src/state/commands/command-needs.ts'
import { directOf } from '../../../../src/state/commands/commands.ts'
import type {
  AuditedCommand,
  Command,
  Compare,
  DirectCommand,
  OnceCommand,
  OperationCommand,
  TenantLimits,
} from '../../../../src/state/commands/commands.ts'
import { runCount } from '../../../support/run-count.ts'
import { unicodeText } from '../../../support/text-arbitrary.ts'
import { UNLIMITED, asAlias, batch, copy, del, guarded, set, txn, update } from '../state-fixtures.ts'

const UINT48_MAX = 2 ** 48 - 1
const bytes = fc.uint8Array({ maxLength: 300 }).map((array) => Buffer.from(array))
const uint48 = fc.oneof(fc.integer({ min: 0 }), fc.constantFrom(0, UINT48_MAX))
const tenantId = fc.nat({ max: 0xffff_ffff })
const text = unicodeText
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
const limit = fc.option(fc.maxSafeInteger(), { nil: null })
const members = Object.fromEntries(Object.keys(UNLIMITED).map((member) => [member, limit]))
const limits = fc.record(members) as unknown as fc.Arbitrary<TenantLimits>
const partialLimits = fc.record(members, { requiredKeys: [] }) as unknown as fc.Arbitrary<Partial<TenantLimits>>
const kv = { timeMs: uint48, space: fc.constantFrom('value' as const, 'cache' as const), tenantId, key: bytes }
const own = { timeMs: uint48, tenantId }
const newKey = { keyUuid: text, tokenDigest: bytes }
const type = <Name extends Command['type']>(name: Name): fc.Arbitrary<Name> => fc.constant(name)

const evictable = <Fields extends object>(fields: { [Name in keyof Fields]: fc.Arbitrary<Fields[Name]> }) =>
  fc.oneof(
    fc.record({ ...kv, ...fields }),
    fc.record({ ...kv, ...fields, space: fc.constant('cache' as const), evict: fc.constant(true) }),
  )

const none = fc.constantFrom({ type: 'none' } as const, { type: 'delete' } as const)
const keepsTtl = fc.constant(true)
const condition = fc.oneof(
  fc.constantFrom('exists', 'missing', 'permanent', 'temporary', 'later', 'earlier').map((name) => ({ type: name })),
  fc.record({ type: fc.constant('equal'), value: bytes }),
)
const change = fc.oneof(
  none,
  fc.record({ type: fc.constantFrom('set', 'append', 'add'), value: bytes }),
  fc.record({ type: fc.constant('splice'), offset: tenantId, value: bytes }),
)

const operation: fc.Arbitrary<OperationCommand> = fc.oneof(
  evictable({ type: type('kv.set'), value: bytes, ttlMs: uint48 }),
  evictable({ type: type('kv.set'), value: bytes, ttlMs: uint48, isStrict: fc.constant(true) }),
  evictable({
    type: type('kv.put'),
    value: fc.option(bytes),
    expiresAtMs: uint48,
    isCollection: fc.boolean(),
    keepsPages: fc.boolean(),
    isFree: fc.boolean(),
  }),
  evictable({
    type: type('kv.patch'),
    sizeBytes: fc.nat(),
    ranges: fc.array(fc.record({ offset: fc.nat(), value: bytes }), { maxLength: 3 }),
    expiresAtMs: uint48,
    isFree: fc.boolean(),
  }),
  evictable({ type: type('kv.setnx'), value: bytes, ttlMs: uint48 }),
  evictable({ type: type('kv.cas'), oldValue: bytes, newValue: bytes, ttlMs: uint48 }),
  evictable({ type: type('kv.cas-revision'), revision: uint48, newValue: bytes, ttlMs: uint48 }),
  evictable({ type: type('kv.set'), value: bytes, ttlMs: uint48, isStrict: fc.constant(true), keepsTtl }),
  evictable({ type: type('kv.cas'), oldValue: bytes, newValue: bytes, ttlMs: uint48, keepsTtl }),
  evictable({ type: type('kv.cas-revision'), revision: uint48, newValue: bytes, ttlMs: uint48, keepsTtl }),
  evictable({ type: type('kv.decrement'), ttlMs: uint48, delta: int64 }),
  evictable({ type: type('kv.bump'), ttlMs: uint48, delta: int64, min: fc.option(int64, { nil: null }) }),
  evictable({
    type: type('kv.update'),
    conditions: fc.array(condition, { maxLength: 3 }),
    change,
    expiry: fc.record({ type: fc.constantFrom('keep', 'at', 'after'), ms: uint48 }),
    withValue: fc.boolean(),
    valueBytesMax: tenantId,
  }),
  evictable({ type: type('kv.copy'), target: bytes, isMove: fc.boolean(), isNew: fc.boolean() }),
  fc.record({ type: type('kv.get'), ...kv }),
  fc.record({ type: type('kv.delete'), ...kv }),
  fc.record({ type: type('kv.expire'), ...kv, ttlMs: uint48 }),
  fc.record({
    type: type('event.publish'),
    timeMs: uint48,
    tenantId,
    topic: text,
    data: bytes,
    retainMs: uint48,
    retainSizeBytes: uint48,
  }),
) as fc.Arbitrary<OperationCommand>

const compareTarget = { space: kv.space, key: bytes }
const compare: fc.Arbitrary<Compare> = fc.oneof(
  fc.record({ type: fc.constant('value' as const), ...compareTarget, value: bytes }),
  fc.record({ type: fc.constantFrom('exists' as const, 'missing' as const), ...compareTarget }),
  fc.record({ type: fc.constant('revision' as const), ...compareTarget, revision: uint48 }),
  fc.record({ type: fc.constantFrom('less' as const, 'greater' as const), ...compareTarget, bound: int64 }),
)

/** Operations with the tenant and the time of the containing command. */
const operationsOf = (whole: { tenantId: number; timeMs: number }) =>
  fc.array(operation, { maxLength: 4 }).map((all) => all.map((one) => ({ ...one, ...whole })))
const whole = fc.record({ tenantId, timeMs: uint48 })

const texts = fc.option(fc.array(text, { maxLength: 3 }))
const rule = fc.record(
  {
    permissions: fc.subarray([...PERMISSIONS], { minLength: 1 }),
    spaces: fc.subarray([...SPACES]),
    keyPrefixes: texts,
    topics: texts,
    uploadTypes: fc.oneof(fc.constant(null), texts),
    maxUploadBytes: fc.oneof(fc.constant(null), uint48),
    maxValueBytes: uint48,
  },
  { requiredKeys: ['permissions', 'spaces', 'keyPrefixes', 'topics', 'uploadTypes', 'maxUploadBytes'] },
)
const grant = fc.option(
  fc.record({
    rules: fc.array(rule, { minLength: 1, maxLength: 2 }),
    requestsPerSecond: fc.option(fc.integer({ min: 1, max: 1_000_000 }), { nil: null }),
  }),
)

const sha256 = fc.uint8Array({ minLength: 32, maxLength: 32 }).map((some) => Buffer.from(some))
const blob = {
  timeMs: uint48,
  tenantId,
  key: bytes,
  expected: fc.oneof(fc.constantFrom('nothing' as const, 'anything' as const, 'blob' as const), sha256),
}

const place = fc.constantFrom({ space: 'value', evict: false } as const, { space: 'cache', evict: true } as const)
const restored = fc
  .tuple(place, fc.constantFrom({}, { isCollection: true }), bytes, uint48)
  .map(([of, kind, key, expiresAtMs]) => ({ ...of, ...kind, key, value: key, expiresAtMs }))
const upload = {
  ...blob,
  deadlineMs: uint48,
  contentId: fc.uint8Array({ minLength: 16, maxLength: 16 }).map((some) => Buffer.from(some)),
  sizeBytes: uint48,
  sha256,
  contentType: text,
}
const direct: fc.Arbitrary<DirectCommand> = fc.oneof(
  operation,
  fc.record({ type: type('blob.delete'), ...blob }),
  fc.record({ type: type('blob.move'), ...blob, contentId: fc.constantFrom(null, Buffer.alloc(16, 1)), target: bytes }),
  fc.record({ type: type('blob.put'), ...upload }),
  fc.record({ type: type('blob.put-headers'), ...upload, headers: fc.string() }),
  whole.chain((head) =>
    fc.record({
      type: type('txn'),
      tenantId: fc.constant(head.tenantId),
      timeMs: fc.constant(head.timeMs),
      compare: fc.array(compare, { maxLength: 4 }),
      then: operationsOf(head),
      else: operationsOf(head),
    }),
  ),
  whole.chain((head) =>
    fc.record({
      type: type('batch'),
      tenantId: fc.constant(head.tenantId),
      timeMs: fc.constant(head.timeMs),
      commands: operationsOf(head),
    }),
  ),
  whole.chain((head) =>
    fc.record({
      type: type('guarded'),
      tenantId: fc.constant(head.tenantId),
      timeMs: fc.constant(head.timeMs),
      compare: fc.array(compare, { maxLength: 4 }),
      commands: operationsOf(head),
      isAtomic: fc.boolean(),
    }),
  ),
  fc.record({
    type: type('kv.delete-range'),
    timeMs: uint48,
    space: kv.space,
    tenantId,
    prefix: bytes,
    countMax: fc.integer({ min: 1, max: PURGE_COUNT_MAX }),
  }),
  fc.record({ type: type('subscription.acquire'), timeMs: uint48, tenantId, memberId: text }),
  fc.record({
    type: type('subscription.release'),
    timeMs: uint48,
    tenantId,
    memberId: text,
    count: tenantId,
    epoch: uint48,
  }),
  fc.record({
    type: type('subscription.report'),
    timeMs: uint48,
    memberId: text,
    counts: fc.array(fc.tuple(tenantId, tenantId), { maxLength: 5 }),
  }),
  fc.record({
    type: type('event.sweep'),
    timeMs: uint48,
    tenantId,
    retainMs: uint48,
    countMax: fc.integer({ min: 1, max: 256 }),
  }),
  fc.record({ type: type('subscription.shake'), timeMs: uint48, tenantId }),
  fc.record({
    type: type('entity.create'),
    timeMs: uint48,
    keyUuid: text,
    scopeUuid: text,
    name: text,
    tokenDigest: bytes,
    limits,
  }),
  fc.record({ type: type('entity.delete'), timeMs: uint48, keyUuid: text }),
  ...(['expiry.sweep', 'entity.purge'] as const).map((name) =>
    fc.record({ type: type(name), ...own, countMax: fc.integer({ min: 1, max: PURGE_COUNT_MAX }) }),
  ),
  fc.record({
    type: type('settings.change'),
    ...own,
    isProtected: fc.option(fc.boolean()),
    notifyBits: fc.option(fc.nat(0xffff_ffff)),
  }),
  fc.record({ type: type('field-ttls.allow'), timeMs: uint48 }),
  fc.record({ type: type('string-pieces.allow'), timeMs: uint48 }),
  fc.record({ type: type('settings.tokens'), ...own, hasStrictTokens: fc.boolean() }),
  fc.record({ type: type('settings.set'), ...own, cacheBits: fc.nat(0xffff) }),
  fc.record({ type: type('cache.trim'), ...own, sizeBytes: uint48 }),
  fc.record({ type: type('limits.set'), timeMs: uint48, tenantId, limits: partialLimits }),
  fc.record({ type: type('key.create'), ...own, ...newKey, name: text, grant, ttlMs: uint48 }),
  fc.record({ type: type('key.rotate'), ...own, ...newKey, newKeyUuid: text, overlapMs: uint48 }),
  fc.record({ type: type('keys.used'), timeMs: uint48, keyUuids: fc.array(text, { maxLength: 5 }) }),
  fc.record({ type: type('key-secret.set'), timeMs: uint48, replaces: bytes, sealed: bytes }),
  fc.record({
    type: type('session.end'),
    timeMs: uint48,
    tenantId,
    sessionId: sha256.map((some) => some.subarray(16)),
  }),
  fc.record({ type: type('key.delete'), timeMs: uint48, tenantId, keyUuid: text }),
  fc.record({
    type: type('restore.begin'),
    timeMs: uint48,
    keyUuid: text,
    scopeUuid: text,
    name: text,
    tokenDigest: bytes,
  }),
  fc.record({
    type: type('restore.write'),
    timeMs: uint48,
    tenantId,
    records: fc.array(restored, { maxLength: 5 }),
  }),
  fc.record({
    type: type('restore.end'),
    timeMs: uint48,
    tenantId,
    ending: fc.constantFrom<RestoreEnding>(
      { type: 'discard' },
      { type: 'create', limits: UNLIMITED },
      { type: 'replace', replacedId: 7 },
    ),
  }),
  fc.record({ type: type('audit.note'), timeMs: uint48, tenantId, note: bytes }),
  fc.record({ type: type('audit.sweep'), timeMs: uint48, beforeMs: uint48, countMax: fc.nat({ max: 0xffff_ffff }) }),
)

const audited: fc.Arbitrary<AuditedCommand> = fc
  .record({ type: type('audited'), tenantId, note: bytes, continues: uint48, command: direct })
  .map((one) => ({ ...one, timeMs: one.command.timeMs }))

const bytes16 = fc.uint8Array({ minLength: 16, maxLength: 16 }).map((array) => Buffer.from(array))
const once: fc.Arbitrary<OnceCommand> = fc
  .record({
    type: type('once'),
    tenantId,
    idempotencyKey: bytes16,
    fingerprint: bytes16,
    command: fc.oneof(direct, audited),
  })
  .map((one) => ({ ...one, timeMs: one.command.timeMs }))

const command: fc.Arbitrary<Command> = fc.oneof(
  direct,
  audited,
  once,
  fc
    .record(
      {
        type: type('key.act'),
        keyUuid: text,
        otherKeyUuids: fc.array(text, { minLength: 1, maxLength: 3 }),
        command: fc.oneof(direct, audited, once),
      },
      { requiredKeys: ['type', 'keyUuid', 'command'] },
    )
    .map((act) => ({ ...act, timeMs: act.command.timeMs })),
)

const ENDING_WITH_A_VALUE = new Set<Command['type']>([
  'kv.set',
  'kv.setnx',
  'kv.cas',
  'kv.cas-revision',
  'event.publish',
])

describe('the command codec', () => {
  test('every command is the same after encoding and decoding', () => {
    fc.assert(
      fc.property(command, (one) => {
        expect(decodeCommand(encodeCommand(one))).toEqual(one)
      }),
      { numRuns: runCount(1000) },
    )
  })

  test('whether operations use the cache is known without decoding them', () => {
    fc.assert(
      fc.property(command, (one) => {
        const { type } = directOf(one)
        const isExact = !JSON.stringify(one, ['type', 'command']).includes('audited') && !(type in COMMAND_KINDS)
        expect(mayUseCache(encodeCommand(one))).toBe(isExact ? machinesUsedBy(one).cache : true)
      }),
      { numRuns: runCount(1000) },
    )
  })

  test('only a command on behalf of several keys needs version 13', () => {
    const act = { type: 'key.act', timeMs: 0, keyUuid: 'a', command: del('k') } as const
    expect([encodeCommand(act)[0], encodeCommand({ ...act, otherKeyUuids: ['b'] })[0]]).toEqual([12, 13])
  })

  test('a command on behalf of an alias cannot contain another one', () => {
    const act = encodeCommand({ type: 'key.act', timeMs: 0, keyUuid: '', command: del('k') })
    const nested = Buffer.concat([act.subarray(0, 10), act.subarray(1, 2), act.subarray(8)])
    expect(decodeCommand(act)).toMatchObject({ command: { type: 'kv.delete' } })
    expect(decodeCommand(nested)).toBeUndefined()
  })

  test('a command that is applied only once cannot contain another one', () => {
    const one = { timeMs: 0, tenantId: 0, idempotencyKey: Buffer.alloc(16), fingerprint: Buffer.alloc(16, 1) }
    const encoded = encodeCommand({ type: 'once', ...one, command: del('k') })
    const nested = Buffer.concat([encoded.subarray(0, 44), encoded.subarray(1, 2), encoded.subarray(8)])
    expect(encoded[44]).toBe(5)
    expect(decodeCommand(nested)).toBeUndefined()
    expect(() => encodeCommand({ type: 'once', ...one, fingerprint: Buffer.alloc(8), command: del('k') })).toThrow()
  })

  test('a truncated or extended command with a fixed format is invalid', () => {
    fc.assert(
      fc.property(command, fc.nat(), (one, at) => {
        const encoded = encodeCommand(one)
        const cut = decodeCommand(encoded.subarray(0, at % encoded.length))
        const endsWithValue = ENDING_WITH_A_VALUE.has(directOf(one).type)
        if (!endsWithValue) {
          expect(cut).toBeUndefined()
          // One more byte is the `check` of these.
          const rest = Buffer.alloc(['key.create', 'key.rotate'].includes(directOf(one).type) ? 2 : 1)
          expect(decodeCommand(Buffer.concat([encoded, rest]))).toBeUndefined()
        }
      }),
    )
  })

  test('invalid data never causes an exception', () => {
    const typed = fc.tuple(fc.nat({ max: 40 }), fc.uint8Array({ maxLength: 80 }))
    fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array(),
          typed.map(([code, rest]) => Uint8Array.from([1, code, ...rest])),
        ),
        (data) => {
          decodeCommand(data)
          mayUseCache(data)
        },
      ),
      { numRuns: runCount(2000) },
    )
  })

  test('the format of a set never changes, because logs contain it', () => {
    expect(
      encodeCommand(set('key', 'value', { space: 'cache', tenantId: 7, timeMs: 258, expiresAtMs: 259 })).toString(
        'hex',
      ),
    ).toBe(['0c', '01', '000000000102', '01', '00000007', '0003', '6b6579', '000000000001', '76616c7565'].join(''))
  })

  test('the formats of updates and guarded commands never change either', () => {
    const at = { space: 'cache', tenantId: 7, timeMs: 258 } as const
    const head = ['000000000102', '01', '00000007', '0001', '6b']
    const expiry = { type: 'after', ms: 3 } as const
    const changed = update('k', { type: 'splice', offset: 4, value: Buffer.from('v') }, ['missing', 'later'], {
      ...at,
      expiry,
      withValue: true,
      valueBytesMax: 9,
    })
    expect(encodeCommand(changed).toString('hex')).toBe(
      ['0c', '0a', ...head, '02', '01', '04', '04', '00000004', '00000001', '76', '02', '000000000003', '01'].join('') +
        '00000009',
    )
    expect(encodeCommand(copy('k', 'l', { ...at, isMove: true })).toString('hex')).toBe(
      ['0c', '0b', ...head, '0001', '6c', '01', '00'].join(''),
    )
    const missing = { type: 'missing', space: 'value', key: Buffer.from('k') } as const
    expect(encodeCommand(guarded([missing], [del('k')], true)).toString('hex')).toBe(
      ['0c', '0f', '0000000003e8', '00000000', '01', '0001', '02', '00', '0001', '6b'].join('') +
        ['0001', '00000009', '05', '00', '00000000', '0001', '6b'].join(''),
    )
  })

  test('a command has the version of its newest part, and old logs can have lower ones', () => {
    const newer = {
      type: 'kv.decrement',
      timeMs: 1_000,
      space: 'value',
      tenantId: 0,
      key: Buffer.from('k'),
      ttlMs: 0,
      delta: -1n,
    } as const
    for (const one of [newer, batch([del('k'), newer]), txn([], { else: [newer] }), asAlias('', newer)])
      expect(encodeCommand(one)[0]).toBe(13)
    const encoded = encodeCommand(batch([copy('k', 'l')]))
    expect(encoded[0]).toBe(12)
    encoded[0] = 2
    expect(decodeCommand(encoded)).toEqual(batch([copy('k', 'l')]))
  })

  test('keeping a TTL and comparing numbers need version 13, and the same commands without them do not', () => {
    const kept = { ...set('k', 'v'), keepsTtl: true } as const
    const less = { type: 'less', space: 'value', key: Buffer.from('k'), bound: 1n } as const
    const exists = { type: 'exists', space: 'value', key: Buffer.from('k') } as const
    const newer = [kept, batch([del('k'), kept]), txn([], { else: [kept] }), asAlias('', txn([exists, less], {}))]
    expect(newer.map((one) => encodeCommand(one)[0])).toEqual([13, 13, 13, 13])
    expect(encodeCommand(txn([exists], { then: [set('k', 'v')] }))[0]).toBe(12)
  })

  test('only a receipt with a fingerprint needs version 13', () => {
    const target = del('k') as Extract<OperationCommand, { type: 'kv.delete' }>
    const receipt = { ...target, type: 'kv.receipt', sequence: 0, value: Buffer.from('v') } as const
    const both = [receipt, { ...receipt, fingerprint: Buffer.alloc(16, 1) }].map((one) => batch([one]))
    expect(both.map((one) => encodeCommand(one)[0])).toEqual([12, 13])
    expect(both.map((one) => decodeCommand(encodeCommand(one)))).toEqual(both)
  })

  test('an unknown version, type or flag is invalid', () => {
    const encoded = encodeCommand(set('key', 'value'))
    for (const [at, byte] of [
      [0, COMMAND_VERSION + 1],
      [1, 99],
      [8, 3],
    ] as const) {
      const changed = Buffer.from(encoded)
      changed[at] = byte
      expect(decodeCommand(changed)).toBeUndefined()
    }
  })

  test('text that is not UTF-8, and numbers that are out of range, are invalid', () => {
    const named = encodeCommand({ type: 'entity.delete', timeMs: 1, keyUuid: 'a' })
    named[named.length - 1] = 0xff
    expect(decodeCommand(named)).toBeUndefined()
    const purge = encodeCommand({ type: 'entity.purge', timeMs: 1, tenantId: 1, countMax: 0 })
    expect(decodeCommand(purge)).toBeUndefined()
    expect(
      decodeCommand(encodeCommand({ type: 'entity.purge', timeMs: 1, tenantId: 1, countMax: PURGE_COUNT_MAX + 1 })),
    ).toBeUndefined()
  })

  test('operations for a different tenant, of an unknown type, or too many operations are invalid', () => {
    const encoded = encodeCommand(batch([del('k')]))
    expect(decodeCommand(encoded)).toEqual(batch([del('k')]))
    const operationAt = encoded.length - 9
    const otherTenant = Buffer.from(encoded)
    otherTenant.writeUInt32BE(1, 8)
    const otherType = Buffer.from(encoded)
    otherType[operationAt] = 13
    const otherCount = Buffer.from(encoded)
    otherCount.writeUInt16BE(1025, 12)
    expect([encoded[operationAt], decodeCommand(otherTenant)]).toEqual([5, undefined])
    expect([decodeCommand(otherType), decodeCommand(otherCount)]).toEqual([undefined, undefined])
    expect(() => encodeCommand(batch([del('k', { tenantId: 1 })]))).toThrow()
    expect(() => encodeCommand(batch(Array.from({ length: 1025 }, () => del('k'))))).toThrow()
    expect(() => encodeCommand(txn([], { then: Array.from({ length: 129 }, () => del('k')) }))).toThrow()
    const most = Array.from({ length: 32_768 }, () => del('k'))
    expect(decodeCommand(encodeCommand(guarded([], most)))).toEqual(guarded([], most))
    expect(() => encodeCommand(guarded([], [...most, del('k')]))).toThrow()
  })

  test('released types keep their code and their version, because logs contain both', () => {
    const released = Object.entries(TYPE_CODES).map(([type, code]) => [
      type,
      SINCE[type as Command['type']] ?? 12,
      code,
    ])
    expect(released.toSorted(([, , one], [, , other]) => Number(one) - Number(other))).toEqual([
      ['kv.set', 12, 1],
      ['kv.setnx', 12, 2],
      ['kv.cas', 12, 3],
      ['kv.bump', 12, 4],
      ['kv.delete', 12, 5],
      ['kv.cas-revision', 12, 6],
      ['kv.expire', 12, 7],
      ['event.publish', 12, 8],
      ['kv.get', 12, 9],
      ['kv.update', 12, 10],
      ['kv.copy', 12, 11],
      ['txn', 12, 12],
      ['batch', 12, 13],
      ['kv.delete-range', 12, 14],
      ['guarded', 12, 15],
      ['entity.create', 12, 16],
      ['entity.delete', 12, 17],
      ['entity.purge', 12, 18],
      ['limits.set', 12, 19],
      ['key.create', 12, 20],
      ['key.delete', 12, 21],
      ['subscription.acquire', 12, 22],
      ['subscription.release', 12, 23],
      ['subscription.report', 12, 24],
      ['subscription.shake', 12, 25],
      ['key.act', 12, 26],
      ['expiry.sweep', 12, 27],
      ['key.rotate', 12, 28],
      ['keys.used', 12, 29],
      ['key-secret.set', 12, 30],
      ['once', 12, 31],
      ['blob.put', 12, 32],
      ['blob.delete', 12, 33],
      ['session.end', 12, 34],
      ['restore.begin', 12, 35],
      ['restore.write', 12, 36],
      ['restore.end', 12, 37],
      ['audited', 12, 38],
      ['audit.note', 12, 39],
      ['audit.sweep', 12, 40],
      ['cache.trim', 12, 41],
      ['entity.declare', 12, 42],
      ['hold.begin', 12, 43],
      ['hold.end', 12, 44],
      ['settings.set', 12, 45],
      ['entity.declare-settings', 12, 46],
      ['commit.lock', 12, 47],
      ['commit.stage', 12, 48],
      ['commit.check', 12, 49],
      ['commit.end', 12, 50],
      ['commit.step', 12, 51],
      ['commit.clear', 12, 52],
      ['entity.declare-all', 12, 57],
      ['settings.change', 12, 58],
      ['kv.receipt', 12, 60],
      ['kv.put', 12, 61],
      ['kv.notice', 12, 62],
      ['field-ttls.allow', 12, 63],
      ['blob.put-headers', 12, 64],
      ['blob.move', 12, 65],
      ['string-pieces.allow', 12, 66],
      ['kv.patch', 12, 67],
      ['settings.tokens', 12, 68],
      ['kv.decrement', 13, 69],
      ['event.sweep', 13, 70],
    ])
  })

  test('a key that is too long is a programming error', () => {
    expect(() => encodeCommand(set('k'.repeat(65_536), 'v'))).toThrow()
    expect(() => encodeCommand({ ...set('k', 'v'), timeMs: 1.5 })).toThrow()
  })
})

// The binary format of txn, batch and guarded, and of the commands that they can contain.
//
//   kv.*          space u8 | tenantId u32 | key (u16 length) | ...
//     set, setnx    ttlMs u48 | value (the rest)
//     cas           ttlMs u48 | oldValue (u32 length) | newValue (the rest)
//     cas-revision  ttlMs u48 | revision u48 | newValue (the rest)
//     bump          ttlMs u48 | delta i64 | hasMin u8 | min i64 when hasMin        outdated commands have no ttlMs
//                   hasMin is 2 for isStrict
//     decrement     ttlMs u48 | delta i64
//     receipt       sequence u48 | value (the rest)        with 4 added to the space, fingerprint (u16 length) replaces sequence
//     notice        event text
//     expire        ttlMs u48
//     get, delete   nothing
//     update, copy, put, patch: see update-codec.ts
//   event.publish tenantId u32 | retainMs u48 | retainSizeBytes u48 | topic text | data (the rest)
//   txn           tenantId u32 | comparisons | operations of then | operations of else
//   batch         tenantId u32 | operations
//   guarded       tenantId u32 | isAtomic u8 | comparisons | operations
//
//   space         0 value, 1 cache, 2 cache with `evict`. For set, plus 4 with `isStrict`. For set, cas and cas-revision, plus 8 with `keepsTtl`
//   operations    count u16 | for each: size u32 | type u8 | body
//   comparisons   count u16 | for each: type u8 | space u8 | key (u16 length) | value (u32 length), revision u48, bound i64 or nothing
import { assert, unreachable } from '../../base/assert.ts'
import { struct } from '../../base/binary-fields.ts'
import type { Field } from '../../base/binary-fields.ts'
import { ByteReader, MalformedBytes } from '../../base/byte-codec.ts'
import type { ByteWriter } from '../../base/byte-codec.ts'
import { BATCH_COMMANDS_MAX, GUARDED_COMMANDS_MAX, TXN_OPERATIONS_MAX } from '../../contract/limits.ts'
import type {
  BatchCommand,
  Command,
  CommandOf,
  Compare,
  GuardedCommand,
  OperationCommand,
  ReplacingCommand,
  Space,
  TenantId,
  TxnCommand,
  UpdateCommand,
} from './commands.ts'
import { shortText } from './fixed-size-fields.ts'
import { copy, patch, put, update } from './update-codec.ts'

const SPACE_CODES = { value: 0, cache: 1 } as const satisfies Readonly<Record<Space, number>>
const EVICTING_CACHE_CODE = 2
const STRICT_SET_BIT = 4
const FINGERPRINT_BIT = STRICT_SET_BIT
const KEEP_TTL_BIT = 8
const FLAG_BITS = STRICT_SET_BIT | KEEP_TTL_BIT
const COMPARE_CODES = { value: 0, exists: 1, missing: 2, revision: 3, less: 4, greater: 5 } as const

const INT64_BYTES = 8
const STRICT_CODE = 2

/** Size of an operation excluding its byte strings, rounded up. */
const FIXED_SIZE_BYTES = 64
const RANGE_BYTES = 8

interface Target {
  readonly space: Space
  readonly tenantId: TenantId
  readonly key: Uint8Array
  readonly evict?: boolean
}

type BodyOf<Type extends OperationCommand['type']> = Omit<CommandOf<Type>, 'type' | 'timeMs'>

const onlyKey: Field<Target> = { write: (writer, target) => void writeKey(writer, target), read: readKey }

/** The key, followed by `rest`. */
function keyAnd<Rest extends object>(rest: Field<Rest>): Field<Target & Rest> {
  return {
    write: (writer, command) => rest.write(writeKey(writer, command), command),
    read: (reader) => ({ ...readWriteKey(reader), ...rest.read(reader) }),
  }
}

/** Like COMMAND_KINDS, but most do not use struct(), because it is slower. */
export const OPERATION_FORMATS: {
  readonly [Type in OperationCommand['type']]: Field<BodyOf<Type>> & { readonly code: number }
} = {
  'kv.set': {
    code: 1,
    write: (writer, command) =>
      void writeKey(writer, command, (command.isStrict ? STRICT_SET_BIT : 0) | keepTtlBitOf(command))
        .uint48(command.ttlMs)
        .raw(command.value),
    read: readSet,
  },
  'kv.setnx': {
    code: 2,
    write: (writer, command) => void writeKey(writer, command).uint48(command.ttlMs).raw(command.value),
    read: (reader) => ({ ...readWriteKey(reader), ttlMs: reader.uint48(), value: reader.rest() }),
  },
  'kv.cas': {
    code: 3,
    write: (writer, command) =>
      void writeKey(writer, command, keepTtlBitOf(command))
        .uint48(command.ttlMs)
        .bytes32(command.oldValue)
        .raw(command.newValue),
    read: (reader) => {
      const head = { ...readReplacedKey(reader), ttlMs: reader.uint48() }
      return { ...head, oldValue: reader.bytes32(), newValue: reader.rest() }
    },
  },
  'kv.bump': {
    code: 4,
    write: (writer, command) => {
      writeKey(writer, command).uint48(command.ttlMs).int64(command.delta)
      if (command.min === null) writer.uint8(command.isStrict === true ? STRICT_CODE : 0)
      else writer.uint8(1).int64(command.min)
    },
    read: (reader) => {
      const target = readWriteKey(reader)
      const ttlMs = reader.remaining % INT64_BYTES === 1 ? 0 : reader.uint48()
      const [delta, code] = [reader.int64(), reader.uint8()]
      if (code > STRICT_CODE) throw new MalformedBytes('the kind of counter is unknown')
      if (code === STRICT_CODE) return { ...target, ttlMs, delta, min: null, isStrict: true }
      return { ...target, ttlMs, delta, min: code === 0 ? null : reader.int64() }
    },
  },
  'kv.decrement': {
    code: 69,
    write: (writer, command) => void writeKey(writer, command).uint48(command.ttlMs).int64(command.delta),
    read: (reader) => ({ ...readWriteKey(reader), ttlMs: reader.uint48(), delta: reader.int64() }),
  },
  'kv.delete': { code: 5, ...onlyKey },
  'kv.cas-revision': {
    code: 6,
    write: (writer, command) =>
      void writeKey(writer, command, keepTtlBitOf(command))
        .uint48(command.ttlMs)
        .uint48(command.revision)
        .raw(command.newValue),
    read: (reader) => {
      const head = { ...readReplacedKey(reader), ttlMs: reader.uint48() }
      return { ...head, revision: reader.uint48(), newValue: reader.rest() }
    },
  },
  'kv.expire': {
    code: 7,
    write: (writer, command) => void writeKey(writer, command).uint48(command.ttlMs),
    read: (reader) => ({ ...readKey(reader), ttlMs: reader.uint48() }),
  },
  'event.publish': {
    code: 8,
    write: (writer, { data, tenantId, retainMs, retainSizeBytes, topic }) =>
      void writer.uint32(tenantId).uint48(retainMs).uint48(retainSizeBytes).text(topic).raw(data),
    read: (reader) => {
      const head = { tenantId: reader.uint32(), retainMs: reader.uint48(), retainSizeBytes: reader.uint48() }
      return { ...head, topic: reader.text(), data: reader.rest() }
    },
  },
  'kv.get': { code: 9, ...onlyKey },
  'kv.update': { code: 10, ...keyAnd(update) },
  'kv.copy': { code: 11, ...keyAnd(copy) },
  'kv.put': { code: 61, write: keyAnd(put).write, read: readPut },
  'kv.patch': { code: 67, ...keyAnd(patch) },
  'kv.notice': { code: 62, ...keyAnd(struct({ event: shortText })) },
  'kv.receipt': {
    code: 60,
    write: (writer, command) => {
      if (command.fingerprint === undefined) writeKey(writer, command).uint48(command.sequence)
      else writeKey(writer, command, FINGERPRINT_BIT).bytes16(command.fingerprint)
      writer.raw(command.value)
    },
    read: (reader) => {
      const code = reader.uint8()
      const target = readWriteKey(reader, code & ~FINGERPRINT_BIT)
      return code & FINGERPRINT_BIT
        ? { ...target, sequence: 0, fingerprint: reader.bytes16(), value: reader.rest() }
        : { ...target, sequence: reader.uint48(), value: reader.rest() }
    },
  },
}
const OPERATIONS_BY_CODE = new Map(
  Object.entries(OPERATION_FORMATS).map(([type, format]) => [format.code, { type, format: format as Field<object> }]),
)

export function isOperation(command: Command): command is OperationCommand {
  return command.type in OPERATION_FORMATS
}

export function writeOperation(writer: ByteWriter, command: OperationCommand): void {
  const format = OPERATION_FORMATS[command.type] as Field<object>
  format.write(writer, command)
}

/** Returns undefined if the type is not an operation. */
export function readOperation(reader: ByteReader, typeCode: number, timeMs: number): OperationCommand | undefined {
  // The most frequent operations skip the copy below.
  if (typeCode === OPERATION_FORMATS['kv.put'].code) return readPut(reader, timeMs)
  if (typeCode === OPERATION_FORMATS['kv.set'].code) return readSet(reader, timeMs)
  const kind = OPERATIONS_BY_CODE.get(typeCode)
  return kind && ({ type: kind.type, timeMs, ...kind.format.read(reader) } as OperationCommand)
}

function readSet(reader: ByteReader, timeMs = 0): CommandOf<'kv.set'> {
  const code = reader.uint8()
  const { tenantId, evict, key, space } = readWriteKey(reader, code & ~FLAG_BITS)
  const plain = { type: 'kv.set', timeMs, space, tenantId, key, ttlMs: reader.uint48(), value: reader.rest() } as const
  const command = withKeptTtl(evict === true ? { ...plain, evict } : plain, code)
  return code & STRICT_SET_BIT ? { ...command, isStrict: true } : command
}

function readPut(reader: ByteReader, timeMs = 0): CommandOf<'kv.put'> {
  const { tenantId, evict, key, space } = readWriteKey(reader)
  const { expiresAtMs, isCollection, isFree, keepsPages, value } = put.read(reader)
  const command = {
    type: 'kv.put',
    timeMs,
    space,
    tenantId,
    key,
    value,
    expiresAtMs,
    isCollection,
    keepsPages,
    isFree,
  } as const
  return evict === true ? { ...command, evict } : command
}

/** Estimated size of an operation including its header. */
export function operationSizeBytes(command: OperationCommand): number {
  switch (command.type) {
    case 'kv.set':
    case 'kv.setnx':
    case 'kv.receipt':
      return FIXED_SIZE_BYTES + command.key.length + command.value.length
    case 'kv.cas':
      return FIXED_SIZE_BYTES + command.key.length + command.oldValue.length + command.newValue.length
    case 'kv.cas-revision':
      return FIXED_SIZE_BYTES + command.key.length + command.newValue.length
    case 'kv.bump':
    case 'kv.decrement':
    case 'kv.get':
    case 'kv.delete':
    case 'kv.expire':
    case 'kv.notice':
      return FIXED_SIZE_BYTES + command.key.length
    case 'kv.update':
      return FIXED_SIZE_BYTES + command.key.length + updateSizeBytes(command)
    case 'kv.put':
      return FIXED_SIZE_BYTES + command.key.length + (command.value?.length ?? 0)
    case 'kv.patch':
      return command.ranges.reduce(
        (sum, { value }) => sum + RANGE_BYTES + value.length,
        FIXED_SIZE_BYTES + command.key.length,
      )
    case 'kv.copy':
      return FIXED_SIZE_BYTES + command.key.length + command.target.length
    case 'event.publish':
      return FIXED_SIZE_BYTES + command.topic.length + command.data.length
    default:
      return unreachable(command)
  }
}

function updateSizeBytes({ change, conditions }: UpdateCommand): number {
  const parts = [change, ...conditions]
  return parts.reduce((sum, part) => sum + ('value' in part ? part.value.length : 0), 0)
}

export function writeTxn(writer: ByteWriter, command: TxnCommand): ByteWriter {
  writeCompares(writer.uint32(command.tenantId), command.compare, TXN_OPERATIONS_MAX)
  writeOperations(writer, command.tenantId, command.then, TXN_OPERATIONS_MAX)
  return writeOperations(writer, command.tenantId, command.else, TXN_OPERATIONS_MAX)
}

export function readTxn(reader: ByteReader, timeMs: number): TxnCommand {
  const tenantId = reader.uint32()
  const compare = readCompares(reader, TXN_OPERATIONS_MAX)
  const then = readOperations(reader, tenantId, timeMs, TXN_OPERATIONS_MAX)
  const otherwise = readOperations(reader, tenantId, timeMs, TXN_OPERATIONS_MAX)
  return { type: 'txn', timeMs, tenantId, compare, then, else: otherwise }
}

export function writeBatch(writer: ByteWriter, command: BatchCommand): ByteWriter {
  return writeOperations(writer.uint32(command.tenantId), command.tenantId, command.commands, BATCH_COMMANDS_MAX)
}

export function readBatch(reader: ByteReader, timeMs: number): BatchCommand {
  const tenantId = reader.uint32()
  return { type: 'batch', timeMs, tenantId, commands: readOperations(reader, tenantId, timeMs, BATCH_COMMANDS_MAX) }
}

export function writeGuarded(writer: ByteWriter, command: GuardedCommand): ByteWriter {
  const { commands, compare, tenantId, isAtomic } = command
  writeCompares(writer.uint32(tenantId).uint8(Number(isAtomic)), compare, GUARDED_COMMANDS_MAX)
  return writeOperations(writer, tenantId, commands, GUARDED_COMMANDS_MAX)
}

export function readGuarded(reader: ByteReader, timeMs: number): GuardedCommand {
  const head = { timeMs, tenantId: reader.uint32(), isAtomic: reader.flag() }
  const compare = readCompares(reader, GUARDED_COMMANDS_MAX)
  return {
    type: 'guarded',
    ...head,
    compare,
    commands: readOperations(reader, head.tenantId, timeMs, GUARDED_COMMANDS_MAX),
  }
}

/** Whether an operation is on the cache, from its first byte. Undefined if the type is not an operation. */
export function operationNamesCache(reader: ByteReader, typeCode: number): boolean | undefined {
  if (!OPERATIONS_BY_CODE.has(typeCode)) return undefined
  return typeCode !== OPERATION_FORMATS['event.publish'].code && (reader.uint8() & ~FLAG_BITS) !== SPACE_CODES.value
}

/** The same for a txn, batch or guarded that consists of these parts. */
export function namesCache(
  reader: ByteReader,
  parts: readonly ('entity' | 'flag' | 'compares' | 'operations')[],
): boolean {
  for (const part of parts) {
    if (part === 'entity') reader.uint32()
    else if (part === 'flag') reader.uint8()
    else {
      for (let left = reader.uint16(); left > 0; left -= 1) {
        if (part === 'compares' ? readCompare(reader).space === 'cache' : nextNamesCache(reader)) return true
      }
    }
  }
  return false
}

function nextNamesCache(operations: ByteReader): boolean {
  const reader = new ByteReader(operations.bytes32())
  return operationNamesCache(reader, reader.uint8()) ?? true
}

function writeCompares(writer: ByteWriter, compares: readonly Compare[], countMax: number): void {
  assert(compares.length <= countMax, 'the comparisons are within the limit')
  writer.uint16(compares.length)
  for (const compare of compares) writeCompare(writer, compare)
}

function readCompares(reader: ByteReader, countMax: number): Compare[] {
  return Array.from({ length: withinMax(reader.uint16(), countMax) }, () => readCompare(reader))
}

function writeOperations(
  writer: ByteWriter,
  tenantId: TenantId,
  operations: readonly OperationCommand[],
  countMax: number,
): ByteWriter {
  assert(operations.length <= countMax, 'the operations are within the limit')
  writer.uint16(operations.length).expect(operations.reduce((sum, one) => sum + operationSizeBytes(one), 0))
  for (const operation of operations) {
    assert(operation.tenantId === tenantId, 'all operations have the same entity')
    writer.sized32(() => writeOperation(writer.uint8(OPERATION_FORMATS[operation.type].code), operation))
  }
  return writer
}

function readOperations(reader: ByteReader, tenantId: TenantId, timeMs: number, countMax: number): OperationCommand[] {
  return Array.from({ length: withinMax(reader.uint16(), countMax) }, () => {
    const bytes = new ByteReader(reader.bytes32())
    const operation = readOperation(bytes, bytes.uint8(), timeMs)
    if (operation?.tenantId !== tenantId)
      throw new MalformedBytes('an operation has an unknown type or a different entity')
    bytes.end()
    return operation
  })
}

function writeCompare(writer: ByteWriter, compare: Compare): void {
  writer.uint8(COMPARE_CODES[compare.type]).uint8(SPACE_CODES[compare.space]).bytes16(compare.key)
  if (compare.type === 'value') writer.bytes32(compare.value)
  if (compare.type === 'revision') writer.uint48(compare.revision)
  if ('bound' in compare) writer.int64(compare.bound)
}

function readCompare(reader: ByteReader): Compare {
  const typeCode = reader.uint8()
  const space = readSpace(reader)
  const key = reader.bytes16()
  switch (typeCode) {
    case COMPARE_CODES.value:
      return { type: 'value', space, key, value: reader.bytes32() }
    case COMPARE_CODES.exists:
      return { type: 'exists', space, key }
    case COMPARE_CODES.missing:
      return { type: 'missing', space, key }
    case COMPARE_CODES.revision:
      return { type: 'revision', space, key, revision: reader.uint48() }
    case COMPARE_CODES.less:
      return { type: 'less', space, key, bound: reader.int64() }
    case COMPARE_CODES.greater:
      return { type: 'greater', space, key, bound: reader.int64() }
    default:
      throw new MalformedBytes('a comparison has an unknown type')
  }
}

function writeKey(writer: ByteWriter, { space, tenantId, key, evict = false }: Target, bits = 0): ByteWriter {
  const code = evict && space === 'cache' ? EVICTING_CACHE_CODE : SPACE_CODES[space]
  return writer
    .uint8(code | bits)
    .uint32(tenantId)
    .bytes16(key)
}

function readSpace(reader: ByteReader): Space {
  return reader.flag() ? 'cache' : 'value'
}

function readKey(reader: ByteReader): Target {
  return { space: readSpace(reader), tenantId: reader.uint32(), key: reader.bytes16() }
}

/** The key of a command that can evict entries. */
function readWriteKey(reader: ByteReader, code = reader.uint8()): Target {
  if (code > EVICTING_CACHE_CODE) throw new MalformedBytes('the space is unknown')
  const space = code === SPACE_CODES.value ? 'value' : 'cache'
  const target = { space, tenantId: reader.uint32(), key: reader.bytes16() } as const
  return code === EVICTING_CACHE_CODE ? { ...target, evict: true } : target
}

const keepTtlBitOf = ({ keepsTtl }: Pick<ReplacingCommand, 'keepsTtl'>): number => (keepsTtl ? KEEP_TTL_BIT : 0)

function withKeptTtl<Of extends Target>(target: Of, code: number): Of {
  return code & KEEP_TTL_BIT ? { ...target, keepsTtl: true } : target
}

/** The key of a command that can also keep its TTL. */
function readReplacedKey(reader: ByteReader, code = reader.uint8()): Target {
  return withKeptTtl(readWriteKey(reader, code & ~KEEP_TTL_BIT), code)
}

function withinMax(count: number, countMax: number): number {
  if (count > countMax) throw new MalformedBytes('there are too many operations')
  return count
}

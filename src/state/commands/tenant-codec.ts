// How commands and records store what a tenant and its API keys may do: limits and grants.
import { nullable, uint } from '../../base/binary-fields.ts'
import type { Field } from '../../base/binary-fields.ts'
import { MalformedBytes } from '../../base/byte-codec.ts'
import type { ByteReader } from '../../base/byte-codec.ts'
import { ANY_UPLOAD, PERMISSIONS, SPACES, isOf09, isSimple } from '../../contract/grant.ts'
import type { Grant, Rule } from '../../contract/grant.ts'

// The binary format of a tenant's limits:
//
//   present u8 | unlimited u8 | one i64 for each limit that is present and not unlimited
//
// Each limit has one bit in the order below, which must never change. limits.set does not change limits that are absent.

const MEMBERS = [
  'diskBytes',
  'memoryBytes',
  'eventsPerDay',
  'subscribers',
  'dataRequestsPerSecond',
  'eventRequestsPerSecond',
  'apiKeys',
] as const

/** Limits of a tenant. Null means unlimited. `apiKeys` is absent until it is set, so read it with keyQuotaOf(). */
export type TenantLimits = Readonly<Record<Exclude<(typeof MEMBERS)[number], 'apiKeys'>, number | null>> & {
  readonly apiKeys?: number | null
}

const ALL_PRESENT = 2 ** MEMBERS.length - 1

export const partialLimits: Field<Partial<TenantLimits>> = {
  write: (writer, limits) => {
    let present = 0
    let unlimited = 0
    const values: number[] = []
    for (const [at, member] of MEMBERS.entries()) {
      const value = limits[member]
      if (value === undefined) continue
      present |= 1 << at
      if (value === null) unlimited |= 1 << at
      else values.push(value)
    }
    writer.uint8(present).uint8(unlimited)
    for (const value of values) writer.safeInteger(value)
  },
  read: (reader) => {
    const present = reader.uint8()
    const unlimited = reader.uint8()
    if (present > ALL_PRESENT || (unlimited & ~present) !== 0) throw new MalformedBytes('there are unknown limits')
    const limits: { -readonly [Member in keyof TenantLimits]?: number | null } = {}
    for (const [at, member] of MEMBERS.entries()) {
      if ((present & (1 << at)) === 0) continue
      limits[member] = (unlimited & (1 << at)) === 0 ? reader.safeInteger() : null
    }
    return limits
  },
}

/** All limits but `apiKeys` must be present. */
export const allLimits: Field<TenantLimits> = {
  write: partialLimits.write,
  read: (reader) => {
    const limits = partialLimits.read(reader)
    if (MEMBERS.some((one) => one !== 'apiKeys' && !(one in limits))) throw new MalformedBytes('a limit is missing')
    return limits as TenantLimits
  },
}

// The binary format of a key's grant:
//
//   simple  permissions u8 | keyPrefixes | topics | requestsPerSecond u32
//   others  count u8 | RULES_FOLLOW u16 | rules | requestsPerSecond u32
//   rule    permissions u8 | keyPrefixes | topics | uploadTypes | maxUploadBytes as a nullable varint
//
// If a rule needs version 13, the mark is RULES_OF_0_9_FOLLOW, and each rule ends with: append u8 | maxValueBytes as a nullable varint.
//
// The `permissions` byte has one bit for each of PERMISSION_BITS, followed by one for each of the SPACES that the key
// cannot use. All bits are taken. If the first byte is 0, there is no grant, and nothing follows. Lists start with their length as u16, or
// NO_LIST. A rate of 0 means that there is no limit.

const NO_LIST = 0xffff
/** In the place of the length of a list, this marks the longer format. */
const RULES_FOLLOW = 0xfffe
const RULES_OF_0_9_FOLLOW = 0xfffd
const PERMISSION_BITS = PERMISSIONS.filter((one) => one !== 'append')
const sizeOrNull = nullable(uint)

export const grantOrNull: Field<Grant | null> = {
  write: (writer, grant) => {
    if (grant === null) {
      writer.uint8(0)
      return
    }
    const isNew = grant.rules.some(isOf09)
    const isLong = isNew || !isSimple(grant.rules)
    if (isLong) writer.uint8(grant.rules.length).uint16(isNew ? RULES_OF_0_9_FOLLOW : RULES_FOLLOW)
    for (const {
      keyPrefixes,
      maxUploadBytes,
      maxValueBytes,
      permissions,
      spaces,
      topics,
      uploadTypes,
    } of grant.rules) {
      const bits = [
        ...PERMISSION_BITS.map((one) => permissions.includes(one)),
        ...SPACES.map((one) => !spaces.includes(one)),
      ]
      writer.uint8(bits.reduce((byte, isSet, at) => (isSet ? byte | (1 << at) : byte), 0))
      for (const texts of [keyPrefixes, topics, ...(isLong ? [uploadTypes] : [])]) {
        writer.uint16(texts?.length ?? NO_LIST)
        for (const text of texts ?? []) writer.text(text)
      }
      if (isLong) sizeOrNull.write(writer, maxUploadBytes)
      if (isNew) sizeOrNull.write(writer.uint8(Number(permissions.includes('append'))), maxValueBytes ?? null)
    }
    writer.uint32(grant.requestsPerSecond ?? 0)
  },
  read: (reader) => {
    const first = reader.uint8()
    if (first === 0) return null
    const second = reader.uint16()
    const rules =
      second === RULES_FOLLOW || second === RULES_OF_0_9_FOLLOW
        ? Array.from({ length: first }, () => readLongRule(reader, second === RULES_OF_0_9_FOLLOW))
        : [readRule(reader, first, second)]
    return { rules, requestsPerSecond: reader.uint32() || null }
  },
}

function readLongRule(reader: ByteReader, isNew: boolean): Rule {
  const rule = {
    ...readRule(reader, reader.uint8(), reader.uint16()),
    uploadTypes: readTexts(reader),
    maxUploadBytes: sizeOrNull.read(reader),
  }
  if (!isNew) return rule
  const permissions = reader.flag() ? [...rule.permissions, 'append' as const] : rule.permissions
  const maxValueBytes = sizeOrNull.read(reader)
  return { ...rule, permissions, ...(maxValueBytes !== null && { maxValueBytes }) }
}

function readRule(reader: ByteReader, bits: number, prefixCount: number): Rule {
  return {
    permissions: PERMISSION_BITS.filter((_, at) => (bits & (1 << at)) !== 0),
    spaces: SPACES.filter((_, at) => (bits & (1 << (PERMISSION_BITS.length + at))) === 0),
    keyPrefixes: readTexts(reader, prefixCount),
    topics: readTexts(reader),
    ...ANY_UPLOAD,
  }
}

function readTexts(reader: ByteReader, length = reader.uint16()): string[] | null {
  return length === NO_LIST ? null : Array.from({ length }, () => reader.text())
}

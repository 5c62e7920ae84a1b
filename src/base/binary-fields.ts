// Describes the binary format of a message as a combination of fields. Each field can write a value and read it again, so both directions
// follow from one definition, and so does the type of the value.
//
// Every release must read what earlier ones have stored or sent, and replicas of two releases must write the same bytes. So formats only grow:
//
//   - Existing fields, names and types keep their format and their position.
//   - A new field comes last, as added(field, value). Data without the field has that value, and that value is not written.
//   - Nodes must not store or send a new name or type, or any other value of a new field, until all members support it. If a command leads
//     to this, make it a new type of command (see SINCE in state/commands/command-codec.ts). Only new types of messages can be sent at any time,
//     because older nodes ignore them.
import { assert, must } from './assert.ts'
import { MalformedBytes } from './byte-codec.ts'
import type { ByteReader, ByteWriter } from './byte-codec.ts'

/** Maximum number of items (entries, commands, members) per list. Items of one or two bytes take up more memory once they are decoded. */
const ITEMS_MAX = 262_144

export interface Field<Value> {
  readonly write: (writer: ByteWriter, value: Value) => void
  /** Throws MalformedBytes. */
  readonly read: (reader: ByteReader) => Value
  /** Only for fields from added(). */
  readonly absent?: { readonly value: Value }
  /** The end of the data is the end of the value, so nothing can follow it. */
  readonly isOpenEnded?: boolean
}

export type ValueOf<Codec> = Codec extends Field<infer Value> ? Value : never

/** A non-negative safe integer. */
export const uint: Field<number> = {
  write: (writer, value) => void writer.varint(value),
  read: (reader) => reader.varint(),
}

export const double: Field<number> = {
  write: (writer, value) => void writer.double(value),
  read: (reader) => reader.double(),
}

export const boolean: Field<boolean> = {
  write: (writer, value) => void writer.uint8(value ? 1 : 0),
  read: (reader) => reader.flag(),
}

export const string: Field<string> = {
  write: (writer, value) => {
    const sizeBytes = Buffer.byteLength(value)
    writer.varint(sizeBytes).rawText(value, sizeBytes)
  },
  read: (reader) => reader.rawText(reader.varint()),
}

export const bytes: Field<Uint8Array> = {
  write: (writer, value) => void writer.varint(value.length).raw(value),
  read: (reader) => reader.raw(reader.varint()),
}

/** A value that is always the same, and therefore not in the message. */
export function always<const Value>(value: Value): Field<Value> {
  return { write: () => {}, read: () => value }
}

/** One of up to 256 names, encoded as its position. New names must be added at the end. */
export function choice<const Name extends string>(names: readonly Name[]): Field<Name> {
  return {
    write: (writer, value) => void writer.uint8(names.indexOf(value)),
    read: (reader) => {
      const name = names[reader.uint8()]
      if (name === undefined) throw new MalformedBytes(`it is not one of ${names.join(', ')}`)
      return name
    },
  }
}

/** A field that was added to the end of a struct in a later release. See above. */
export function added<Value>(
  field: Field<Value>,
  absent: Value & (number | string | boolean | null | undefined),
): Field<Value> {
  return { ...field, absent: { value: absent }, isOpenEnded: true }
}

export function nullable<Value>(field: Field<Value>): Field<Value | null> {
  return {
    isOpenEnded: field.isOpenEnded === true,
    write: (writer, value) => {
      writer.uint8(value === null ? 0 : 1)
      if (value !== null) field.write(writer, value)
    },
    read: (reader) => (reader.flag() ? field.read(reader) : null),
  }
}

export function list<Value>(item: Field<Value>, countMax = ITEMS_MAX): Field<readonly Value[]> {
  assert(item.isOpenEnded !== true, 'the items of a list cannot have added fields')
  return {
    write: (writer, values) => {
      writer.varint(values.length)
      for (const value of values) item.write(writer, value)
    },
    read: (reader) => {
      const values: Value[] = []
      for (let left = readCount(reader, countMax); left > 0; left -= 1) values.push(item.read(reader))
      return values
    },
  }
}

/** Reads the number of items that follow. Each of them has at least one byte. */
export function readCount(reader: ByteReader, countMax = ITEMS_MAX): number {
  const count = reader.varint()
  if (count > Math.min(countMax, reader.remaining)) throw new MalformedBytes('there are too many items')
  return count
}

/** A field for each member. */
export type FieldsOf<Value> = { readonly [Name in keyof Value]: Field<Value[Name]> }

export interface Struct<Value> extends Field<Readonly<Value>> {
  readonly fields: FieldsOf<Value>
}

/** An object with the given fields, in this order. */
export function struct<Value extends object>(fields: FieldsOf<Value>): Struct<Value> {
  const entries = Object.entries(fields) as [keyof Value, Field<Value[keyof Value]>][]
  const openAt = entries.findIndex(([, { isOpenEnded }]) => isOpenEnded === true)
  const [misplaced] = entries.find(([, { absent }], at) => openAt !== -1 && at > openAt && absent === undefined) ?? []
  assert(misplaced === undefined, `${String(misplaced)} follows an added field, so it must be one as well`)
  return { fields, isOpenEnded: openAt !== -1, ...compiled<Value>(entries as [string, Field<unknown>][], openAt) }
}

/** A loop over the fields would be shared by all structs, so V8 could not optimize it for any. The code only contains their names. */
function compiled<Value>(entries: readonly [string, Field<unknown>][], openAt: number): Field<Value> {
  const members = entries.map(([name, { absent }], at) => ({
    at,
    name: JSON.stringify(name),
    isAdded: absent !== undefined,
  }))
  const isAbsent = ({ at, name }: (typeof members)[number]): string => `value[${name}] === field${at}.absent?.value`
  const writes = members.map(({ at, name }) => {
    const end = openAt !== -1 && at >= openAt ? `if (${members.slice(at).map(isAbsent).join(' && ')}) return; ` : ''
    return `${end}field${at}.write(writer, value[${name}])`
  })
  const reads = members.map(
    ({ at, isAdded, name }) =>
      `${name}: ${isAdded ? `reader.atEnd ? field${at}.absent.value : ` : ''}field${at}.read(reader)`,
  )
  const code = `return { write: (writer, value) => { ${writes.join('; ')} }, read: (reader) => ({ ${reads.join(', ')} }) }`
  // oxlint-disable-next-line typescript/no-implied-eval -- No data is part of the code.
  const create = new Function(...members.map(({ at }) => `field${at}`), code) as (...fields: unknown[]) => Field<Value>
  return create(...entries.map(([, field]) => field))
}

/** One of two formats. `isFirst` decides which one a value has. */
export function either<First, Second>(
  isFirst: (value: First | Second) => value is First,
  first: Field<First>,
  second: Field<Second>,
): Field<First | Second> {
  return {
    write: (writer, value) => {
      const hasFirstFormat = isFirst(value)
      writer.uint8(hasFirstFormat ? 1 : 0)
      if (hasFirstFormat) first.write(writer, value)
      else second.write(writer, value)
    },
    read: (reader) => (reader.flag() ? first.read(reader) : second.read(reader)),
  }
}

type Tagged<Values> = { readonly [Type in keyof Values]: { readonly type: Type } & Values[Type] }[keyof Values]

/** What tagged(formats) reads and writes. */
export type TaggedValue<Formats> = Tagged<{ readonly [Type in keyof Formats]: ValueOf<Formats[Type]> }>

/** Thrown when reading an object of a type that was added in a newer release. */
export class UnknownType extends MalformedBytes {
  override readonly name = 'UnknownType'
}

/** An object whose `type` is one of the given names, with the fields of that type. New types must be added at the end. */
export function tagged<Values extends Record<string, object>>(formats: {
  readonly [Type in keyof Values]: Field<Values[Type]> | Struct<Values[Type]>
}): Field<Tagged<Values>> {
  const names = Object.keys(formats)
  const byName = new Map(names.map((name) => [name, withType(name, formats[name] as Field<object>)]))
  const formatOf = (name: string): Field<object> => must(byName.get(name), 'the type is known')
  return {
    write: (writer, value) => {
      const name = value.type as string
      writer.uint8(names.indexOf(name))
      formatOf(name).write(writer, value)
    },
    read: (reader) => {
      const name = names[reader.uint8()]
      if (name === undefined) throw new UnknownType(`its type is not one of ${names.join(', ')}`)
      return formatOf(name).read(reader) as Tagged<Values>
    },
  }
}

function withType(type: string, format: Field<object> | Struct<object>): Field<object> {
  if ('fields' in format) return struct<object>({ type: always(type), ...format.fields })
  return { write: format.write, read: (reader) => ({ type, ...format.read(reader) }) }
}

// The types of requests after the server has parsed them.
import type { AskedRule } from './grant.ts'
import type { RequestField, FieldValue, Input, ProgramName, Variants } from './route.ts'

/** The types of fields that the server represents differently from the client. All others are the same in both. */
interface ParsedValues {
  readonly key: Buffer
  readonly prefix: Buffer
  readonly value: Buffer
  readonly increment: bigint
  readonly bound: bigint
  readonly rules: readonly AskedRule[]
  /** False if the request has null. */
  readonly floor: bigint | false
  /** False if the request has null. */
  readonly secret: string | false
  /** JSON text. */
  readonly json: Buffer
}
type ParsedValue<Of extends RequestField> = Of extends { readonly variants: infer Table extends Variants }
  ? readonly ParsedVariant<Table>[]
  : Of['type'] extends keyof ParsedValues
    ? ParsedValues[Of['type']]
    : FieldValue<Of>

/** Fields of these types are never null. If they are absent, they get their value from TYPES in http/input.ts. */
type DefaultedType = 'boolean' | 'prefix' | 'topic' | 'json' | 'space' | 'spaces' | 'variants'

/** Fields of these types only say how to read others. Values are bytes, and keys are stored keys (see state/database-keys.ts). */
export type ModifierType = 'encoding' | 'keyEncoding' | 'database'

/** The fields of a request after the server has parsed them. Absent fields are null. */
export type ParsedInputOf<Of extends Input> = {
  readonly [One in Exclude<Of['fields'][number], { readonly type: ModifierType }> as ProgramName<One['name']>]:
    ParsedValue<One> | (One extends { readonly required: true } | { readonly type: DefaultedType } ? never : null)
}

/** An object in a list of variants after the server has parsed it. */
export type ParsedVariant<Table extends Variants> = {
  readonly [Op in keyof Table]: { readonly op: Op } & ParsedInputOf<Table[Op]>
}[keyof Table]

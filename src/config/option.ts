// The types of options used in schema.ts. Each type defines how a value is written in the file, how it is parsed, and how error messages
// describe the expected value.
import * as z from 'zod'
import { DURATION_PATTERN, parseDurationMs, SIZE_PATTERN, parseSizeBytes } from '../base/amounts.ts'
import { must } from '../base/assert.ts'
import { parseAddress } from '../base/address.ts'

type OptionKind = 'text' | 'boolean' | 'integer' | 'number' | 'duration' | 'size' | 'choice' | 'address' | 'list'

interface Range {
  /** In the option's unit. */
  readonly min?: number | undefined
  readonly max?: number | undefined
}

export interface KindInfo extends Range {
  readonly kind: OptionKind
  /** Unit of the parsed value, or empty if it has none. */
  readonly unit: string
  /** Completes the phrase "must be …". */
  readonly expected: string
}

export interface OptionInfo {
  /** A one-line description of the option. */
  readonly description: string
  /** Never shown in errors, flags or defaults. */
  readonly secret?: boolean
  /** Name of the environment variable if it is not the default (INSI_ and the path in capitals). */
  readonly environment?: string
  /** A dedicated flag, in addition to --set. */
  readonly flag?: string
  /** Error message if the option is missing or, for numbers, not positive. */
  readonly missing?: string
  /** For the former name of an option: its name today, or null if it no longer does anything. Causes a warning. */
  readonly replacedBy?: string | null
}

export const KINDS = z.registry<KindInfo>()
export const OPTIONS = z.registry<OptionInfo>()

/** Declares `type` as an option. */
export function option<T extends z.ZodType>(type: T, info: OptionInfo): T {
  const described = type.meta({ description: info.description })
  OPTIONS.add(described, info)
  return described
}

/** A group of options. All of them are optional. */
export function section<T extends z.ZodRawShape>(description: string, shape: T): z.ZodPrefault<z.ZodObject<T>> {
  return z
    .strictObject(shape)
    .meta({ description })
    .prefault({} as z.input<z.ZodObject<T>>)
}

function ofKind<T extends z.ZodType>(type: T, kind: OptionKind, expected: string, unit = '', range: Range = {}): T {
  KINDS.add(type, { kind, unit, expected, min: range.min, max: range.max })
  return type
}

export function string(options: { pattern?: RegExp; expected?: string } = {}) {
  const type = options.pattern === undefined ? z.string().min(1) : z.string().regex(options.pattern)
  return ofKind(type, 'text', options.expected ?? 'text (put numbers in quotes)')
}

export function boolean() {
  return ofKind(z.boolean(), 'boolean', 'true or false')
}

export function onlyTrue(expected: string) {
  return ofKind(z.literal(true), 'boolean', expected)
}

export function integer(options: { min: number; max?: number; unit?: string }) {
  const { min, max = Number.MAX_SAFE_INTEGER } = options
  const range = options.max === undefined ? `of at least ${min}` : `from ${min} to ${max}`
  return ofKind(z.int().min(min).max(max), 'integer', `a whole number ${range}`, options.unit, options)
}

/** Requests per second. `unlimited` is parsed to null. */
export function rate() {
  const type = z
    .union([z.number().positive().max(1e9), z.literal('unlimited')])
    .transform((value) => (value === 'unlimited' ? null : value))
  return ofKind(type, 'number', 'a number of requests per second above 0, or unlimited', 'requests/s')
}

/** A count. `unlimited` is parsed to null. */
export function amount(unit: string, max?: number) {
  const type = z
    .union([max === undefined ? z.int().min(0) : z.int().min(0).max(max), z.literal('unlimited')])
    .transform((value) => (value === 'unlimited' ? null : value))
  return ofKind(
    type,
    'integer',
    `a whole number ${max === undefined ? 'of at least 0' : `from 0 to ${max}`}, or unlimited`,
    unit,
  )
}

/** More than 4,000 years. An expiration is the current time plus a duration, and has to fit into 48 bits. */
const DURATION_MS_MAX = 2 ** 47

/** A duration, parsed to milliseconds. */
export function duration(options: { minMs?: number; maxMs?: number } = {}) {
  const { minMs = 0, maxMs = DURATION_MS_MAX } = options
  const type = z
    .union([z.string().regex(DURATION_PATTERN), z.int().min(0)])
    .transform((value) => parseDurationMs(value) ?? Number.NaN)
    .refine((valueMs) => valueMs >= minMs && valueMs <= maxMs)
  const range =
    (minMs > 0 ? `, at least ${minMs} ms` : '') + (options.maxMs === undefined ? '' : `, at most ${maxMs} ms`)
  return ofKind(
    type,
    'duration',
    `a duration such as 500ms, 30s or 1h30m, or a whole number of milliseconds${range}`,
    'ms',
    { min: options.minMs, max: options.maxMs },
  )
}

/** A size, parsed to bytes. */
export function size(options: { minBytes?: number; maxBytes?: number } = {}) {
  const { minBytes = 0, maxBytes = Number.MAX_SAFE_INTEGER } = options
  const type = z
    .union([z.string().regex(SIZE_PATTERN), z.int().min(0)])
    .transform((value) => parseSizeBytes(value) ?? Number.NaN)
    .refine((sizeBytes) => sizeBytes >= minBytes && sizeBytes <= maxBytes)
  const range =
    (minBytes > 0 ? `, at least ${minBytes} bytes` : '') +
    (options.maxBytes === undefined ? '' : `, at most ${maxBytes} bytes`)
  return ofKind(type, 'size', `a size such as 512KiB, 64MiB or 1GiB, or a whole number of bytes${range}`, 'bytes', {
    min: options.minBytes,
    max: options.maxBytes,
  })
}

/** A size. `unlimited` is parsed to null. */
export function sizeOrUnlimited() {
  const type = z
    .union([z.literal('unlimited'), z.string().regex(SIZE_PATTERN), z.int().min(0)])
    .transform((value) => (value === 'unlimited' ? null : (parseSizeBytes(value) ?? Number.NaN)))
    .refine((sizeBytes) => !Number.isNaN(sizeBytes))
  return ofKind(type, 'size', 'a size such as 512KiB, 64MiB or 1GiB, a whole number of bytes, or unlimited', 'bytes')
}

export function choice<const T extends readonly [string, ...string[]]>(values: T) {
  return ofKind(z.enum(values), 'choice', `one of ${values.join(', ')}`)
}

/** A host and port, parsed to an Address. */
export function address() {
  const type = z
    .string()
    .refine((value) => parseAddress(value) !== undefined)
    .transform((value) => must(parseAddress(value), 'the refinement has parsed it'))
  return ofKind(type, 'address', 'host:port, such as 127.0.0.1:8080, 0.0.0.0:8080 or [::1]:8080')
}

/** A list of addresses and networks, or of whatever `expected` describes. */
export function addressList(pattern: RegExp, expected = 'IP addresses and networks such as 10.0.0.0/8') {
  const type = z.array(z.string().regex(pattern))
  return ofKind(type, 'list', `a list of ${expected}`)
}

/** A list of whole numbers from 0 to `max`. */
export function numberList(max: number) {
  return ofKind(z.array(z.int().min(0).max(max)), 'list', `a list of numbers from 0 to ${max}, such as [0, 2]`)
}

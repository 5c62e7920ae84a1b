// Parses the fields of a request, or of an object in it, as the contract defines them.
import { InsiError, LimitError, limitNameOf } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import type { FieldType } from '../contract/field-schemas.ts'
import { areRulesSmall } from '../contract/grant.ts'
import type { AskedRule } from '../contract/grant.ts'
import { RULE } from '../contract/key-routes.ts'
import { GRANT_PATTERNS_BYTES_MAX, GRANT_PATTERNS_MAX, GRANT_RULES_MAX } from '../contract/limits.ts'
import type { ModifierType, ParsedInputOf } from '../contract/parsed-input.ts'
import { programNameOf } from '../contract/route.ts'
import type { RequestField, Input, Variant } from '../contract/route.ts'
import { PLAIN_TYPES } from './field-types.ts'
import type { TypeRules } from './field-types.ts'
import { requireKnownFields } from './honored-fields.ts'
import { PLAIN, keyScopeOf } from './key-scope.ts'
import type { KeyScope } from './key-scope.ts'
import { rawElements } from './raw-member.ts'
import { elementFields, invalidField } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

const TYPES: Readonly<Record<Exclude<FieldType, ModifierType>, TypeRules>> = {
  ...PLAIN_TYPES,
  variants: { parse: variantsField, absent: [], mayBeEmpty: true },
  rules: { parse: rulesField, mayBeEmpty: true },
}

/** The field that says what an object in a list is. */
const KIND = ['op']

/** Throws an error about the first field that is unknown, missing or invalid. Only inputs with values need `valueSizeBytesMax`. The caller reads the fields in `others`. */
export function parseInput<Of extends Input>(
  source: Fields,
  input: Of,
  valueSizeBytesMax = 0,
  others?: readonly string[],
): ParsedInputOf<Of> {
  const parsed: Record<string, unknown> = {}
  if (source.source === 'body') requireKnownFields(source, input, others)
  const scope = keyScopeOf(source, input)
  const types = scope === PLAIN[scope.database.space] ? TYPES : typesIn(scope)
  for (const field of input.fields) {
    // The parsers of other fields use these.
    if (field.type === 'encoding' || field.type === 'keyEncoding' || field.type === 'database') continue
    const value = parse(source, field, types[field.type], valueSizeBytesMax)
    if (value === true && field.excludes !== undefined && parsed[programNameOf(field.excludes)] !== null)
      throw invalidField(source, field.name, `cannot be combined with "${field.excludes}"`)
    parsed[programNameOf(field.name)] = value
  }
  if (input.exactlyOneOf !== undefined) {
    const [first, second] = input.exactlyOneOf
    const [one, other] = [parsed[programNameOf(first)], parsed[programNameOf(second)]]
    if (one === null && other === null) throw insiError('MISSING_FIELD', source.words.missing(first))
    if (one !== null && other !== null) throw invalidField(source, second, `cannot be combined with "${first}"`)
  }
  return parsed as ParsedInputOf<Of>
}

function typesIn(scope: KeyScope): typeof TYPES {
  const key: TypeRules = { parse: (fields, name) => scope.key(fields, name) }
  const prefix: TypeRules = { ...TYPES.prefix, parse: (fields, name) => scope.prefix(fields, name) }
  return { ...TYPES, prefix, key: scope.encoding === 'base64' ? { ...key, mayBeEmpty: true } : key }
}

function parse(fields: Fields, field: RequestField, rules: TypeRules, valueSizeBytesMax: number): unknown {
  const { name, required } = field
  const value = rules.readsNull === true ? fields.get(name) : (fields.get(name) ?? undefined)
  if (value !== undefined && (value !== '' || rules.mayBeEmpty === true)) {
    const parsed = rules.parse(fields, name, valueSizeBytesMax, field)
    if (parsed !== undefined) return parsed
  }
  if (required) throw insiError('MISSING_FIELD', fields.words.missing(name))
  return rules.absent ?? null
}

/** A list of objects. Each has its kind in `op`, and the fields of that kind. */
function variantsField(fields: Fields, name: string, valueSizeBytesMax: number, field: RequestField): object[] {
  return eachVariant(fields, field, name).map(({ op, location, source, variant }) => ({
    op,
    ...locating(location, () => parseInput(source, variant, valueSizeBytesMax, KIND)),
  }))
}

function rulesField(fields: Fields, name: string): AskedRule[] {
  const list = fields.get(name)
  if (!Array.isArray(list) || list.length === 0 || list.length > GRANT_RULES_MAX)
    throw invalidField(
      fields,
      name,
      `must be an array of 1 to ${GRANT_RULES_MAX} rules. For a list of permissions, use "permissions"`,
    )
  // It could be meant for all rules, or as another rule.
  const beside = RULE.fields.find((field) => (fields.get(field.name) ?? null) !== null)
  if (beside !== undefined)
    throw invalidField(fields, beside.name, `cannot be combined with "${name}". Put it in a rule`)
  const rules = list.map((element: unknown, at) => {
    const location = `${name}[${at}]`
    return locating(location, () =>
      parseInput(
        elementFields(element, () => undefined, { location, words: fields.words }),
        RULE,
      ),
    )
  })
  if (areRulesSmall(rules)) return rules
  const limit = `${GRANT_PATTERNS_MAX} prefixes, topics or types, and ${GRANT_PATTERNS_BYTES_MAX} bytes of each`
  throw invalidField(fields, name, `must have at most ${limit}`)
}

/** Adds the place of an object in a list to errors about the object. */
export function locating<Result>(location: string, work: () => Result): Result {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof InsiError) || error.message.includes(location)) throw error
    throw new LimitError(limitNameOf(error), error.code, `${error.message}: ${location}`, error.details)
  }
}

/** The kind and the unparsed fields of each object in a list. */
export function eachVariant(
  fields: Fields,
  { countMax = 0, variants = {} }: RequestField,
  name: string,
): { readonly op: string; readonly location: string; readonly source: Fields; readonly variant: Variant }[] {
  const list = fields.get(name)
  if (!Array.isArray(list)) throw invalidField(fields, name, 'must be an array')
  if (list.length > countMax) throw invalidField(fields, name, `must have at most ${countMax} elements`)
  let raw: readonly Buffer[] | undefined
  const rawAt = (at: number): Buffer | undefined => {
    raw ??= rawElements(fields.raw(name) ?? Buffer.from('[]'))
    return raw[at]
  }
  return list.map((element: unknown, at) => {
    const location = `${name}[${at}]`
    const source = elementFields(element, () => rawAt(at), { location, words: fields.words })
    const op = source.get('op')
    if (op === undefined) throw insiError('MISSING_FIELD', source.words.missing('op'))
    const kind = typeof op === 'string' && Object.hasOwn(variants, op) ? op : ''
    const variant = variants[kind]
    if (variant === undefined) throw invalidField(source, 'op', `must be one of ${Object.keys(variants).join(', ')}`)
    return { op: kind, location, source, variant }
  })
}

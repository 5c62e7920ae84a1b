// Names the schemas of the OpenAPI description. The names become types in generated clients, so they must not change.
import type { JsonObject } from '../shape.ts'

interface Schema {
  readonly anyOf?: readonly JsonObject[]
  readonly oneOf?: readonly JsonObject[]
  readonly enum?: readonly string[]
  readonly items?: JsonObject
  readonly properties?: Readonly<Record<string, JsonObject>>
  readonly additionalProperties?: JsonObject
}

/** The names of request bodies and responses, by route. The first word can be left out. All others are named after their route. */
export const BODIES: Readonly<Record<string, string>> = {
  set: 'NewValue',
  setnx: 'NewValue',
  cas: 'ValueChange',
  bump: 'Increment',
  expire: 'Expiration',
  getdel: 'ExistingKey',
  delete: 'ExistingKey',
  deleteRange: 'KeyRange',
  batch: 'Batch',
  txn: 'Transaction',
  'event.publish': 'Event',
  'blob.commit': 'Upload',
  'blob.copy': 'BlobCopy',
  'blob.move': 'BlobMove',
  'blob.delete': 'ExistingBlob',
  'blob.deleteRange': 'BlobRange',
  'alias.delete': 'ExistingAlias',
  'settings.set': 'NewSettings',
  'key.create': 'KeyOptions',
  'key.delete': 'ExistingApiKey',
}
export const RESPONSES: Readonly<Record<string, string>> = {
  get: 'Value',
  getdel: 'DeletedValue',
  iterate: 'KeyPage',
  entries: 'EntryPage',
  count: 'KeyCount',
  databases: 'DatabaseList',
  deleteRange: 'DeletedRange',
  batch: 'BatchResult',
  txn: 'TransactionResult',
  'value.bump': 'Sum',
  'blob.append': 'UploadProgress',
  'blob.received': 'UploadProgress',
  'blob.iterate': 'BlobPage',
  'blob.entries': 'FilePage',
  'blob.groups': 'ValueGroups',
  'alias.set': 'Alias',
  'alias.delete': 'Done',
  'key.delete': 'Done',
  'limits.set': 'Done',
  'settings.get': 'Settings',
  'settings.set': 'Done',
  'key.create': 'NewKey',
  'key.rotate': 'NewKey',
  limits: 'UsageAndLimits',
  'key.list': 'KeyList',
  'key.own': 'OwnKey',
}
/** Other objects are named after the field that has them. */
const FIELDS: Readonly<Record<string, string>> = { p50: 'Quantile', p99: 'Quantile' }

/** Converts `max_limits` to MaxLimits. */
export const typeNameOf = (words: string): string =>
  words
    .split(/[^A-Za-z0-9]/)
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join('')
/** Generated clients have their own `Client`. */
const singularOf = (name: string): string =>
  name === 'Clients' ? 'ConnectedClient' : name.replace(/ies$/, 'y').replace(/(?<!s)s$/, '')

/** Collects the schemas under names that make sense in generated clients, such as `Value` and `Batch`. */
export class Schemas {
  readonly all: Record<string, JsonObject> = {}

  /**
   * Returns a reference to an object or a list of words, which gets this name. If another schema already has it, `owner` is put in front.
   * Other schemas stay where they are.
   */
  add(schema: JsonObject, name: string, owner = ''): JsonObject {
    const { additionalProperties, anyOf, enum: words = [], items, oneOf, properties = {} } = schema as Schema
    const addAll = (schemas: readonly JsonObject[]): JsonObject[] => schemas.map((one) => this.add(one, name, owner))
    const members = Object.entries(properties).map(
      ([member, one]) => [member, this.add(one, FIELDS[member] ?? typeNameOf(member), name)] as const,
    )
    const own: JsonObject = {
      ...schema,
      ...(anyOf && { anyOf: addAll(anyOf) }),
      ...(oneOf && { oneOf: addAll(oneOf) }),
      ...(items && { items: this.add(items, singularOf(name), owner) }),
      ...(typeof additionalProperties === 'object' && {
        additionalProperties: this.add(additionalProperties, singularOf(name), owner),
      }),
      ...(members.length > 0 && { properties: Object.fromEntries(members) }),
    }
    // Generators create a separate type for each enum.
    const [word] = words
    if (word !== undefined && words.length === 1) {
      const { enum: _, ...rest } = own
      return { ...rest, const: word }
    }
    if (members.length === 0 && words.length === 0) return own
    const text = JSON.stringify(own)
    const free = [name, owner + name].find((one) => JSON.stringify(this.all[one] ?? own) === text)
    if (free === undefined) throw new Error(`different schemas are called ${name}: ${text}`)
    this.all[free] = own
    return { $ref: `#/components/schemas/${free}` }
  }
}

export function nameIn(names: Readonly<Record<string, string>>, routeName: string): string | undefined {
  return names[routeName] ?? names[routeName.slice(routeName.indexOf('.') + 1)]
}

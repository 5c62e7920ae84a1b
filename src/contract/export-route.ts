// The route that exports a tenant, included in the table in routes.ts. export-format.ts describes its response.
import { EXPORT_CONTENT_TYPE } from './export-format.ts'
import { DATA, KEY_ENCODING } from './key-value-routes.ts'
import { optionalField, route } from './route.ts'

const repeatable = <const Name extends string>(name: Name, meaning: string) =>
  ({ ...optionalField(name, 'text', meaning), isRepeatable: true }) as const

export const EXPORT = route('read', DATA, {
  name: 'export',
  path: '/export',
  needs: ['read'],
  countedAs: 'value.entries',
  fields: [
    repeatable('prefix', 'Only keys with this prefix. One trailing * is ignored. Repeat it, or send a list.'),
    repeatable('key', 'Only this key, besides those of `prefix`. Repeat it, or send a list.'),
    repeatable(
      'spaces',
      '`value`, `cache` or `blob`. Repeat it, or send a list. Default: all, but no files with `db`.',
    ),
    optionalField('db', 'database', 'Only this database. Default: all.'),
    KEY_ENCODING,
  ],
  answer: 'one JSON object per line; see docs/reference/IMPORT-REFERENCE.md',
  produces: EXPORT_CONTENT_TYPE,
  errors: ['VALUE_LOST', 'BLOB_UNAVAILABLE', 'DISK_FULL', 'NODE_STOPPING', 'NODE_QUARANTINED'],
  meaning:
    "Streams the tenant's values, cache and files at one moment, as far as the API key may read them. It contains every write that was acknowledged before the request, even with `consistency=local`. If it fails after it has begun, its last line reports the error, and the connection breaks. See [Import and export data](../IMPORT.md).",
})

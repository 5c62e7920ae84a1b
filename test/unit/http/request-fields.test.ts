// How a handler finds the fields of a JSON object.
import { elementFields } from '../../../src/http/request-fields.ts'
import type { Fields } from '../../../src/http/request-fields.ts'

const fieldsOf = (members: object): Fields =>
  elementFields(members, () => undefined, { location: 'then[0]', words: { invalid: '', missing: () => '' } })

test('a field can be written in camelCase, but an exact match takes precedence', () => {
  const fields = fieldsOf({ ttlMs: 1, TTL_MS: 2, KEY: 'a', key: 'b', if_Revision: 3 })
  expect(['ttl_ms', 'key', 'if_revision', 'ttl'].map((name) => fields.get(name))).toEqual([1, 'b', 3, undefined])
})

test('the names in an object are read only once, however many fields it lacks', () => {
  let readCount = 0
  const ownKeys = (members: object): (string | symbol)[] => {
    readCount += 1
    return Reflect.ownKeys(members)
  }
  const fields = fieldsOf(new Proxy({ key: 'a' }, { ownKeys }))
  for (const name of ['value', 'ttl_ms', 'encoding']) expect(fields.get(name)).toBeUndefined()
  expect(readCount).toBe(1)
})

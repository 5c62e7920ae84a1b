// The content of service-accounts.json.
import { parseServiceAccounts } from '../../../src/config/service-accounts.ts'
import { testIssuer } from '../../support/service-accounts.ts'
import type { TestIssuer } from '../../support/service-accounts.ts'

const API = { namespace: 'shop', name: 'api' }
let issuer: TestIssuer
beforeAll(async () => void (issuer = await testIssuer()))

const fileWith = (changes: object): string => JSON.stringify({ ...issuer.section({ shop: [API] }), ...changes })
const withAccount = (changes: object): object => ({ tenants: { shop: [{ ...API, ...changes }] } })

test('an account may do everything but manage keys, unless it has permissions', () => {
  const reader = { namespace: 'reports', name: 'nightly', permissions: ['read'] }
  expect(parseServiceAccounts(fileWith({ tenants: { shop: [API, reader] } }))).toEqual(
    issuer.section({
      shop: [
        { ...API, permissions: ['read', 'write', 'publish', 'subscribe'] },
        { ...reader, permissions: ['read'] },
      ],
    }),
  )
})

test.each<[string, object, RegExp]>([
  ['an account of two tenants', { tenants: { shop: [API], blog: [API] } }, /blog\.0: .*:shop:api is already .* shop$/],
  ['an account that is listed twice', { tenants: { shop: [API, API] } }, /shop\.1: .* is already/],
  ['a misspelled permission', withAccount({ permissions: ['raed'] }), /permissions\.0: .*"read"/],
  ['the permission manage', withAccount({ permissions: ['manage'] }), /permissions\.0/],
  ['empty permissions', withAccount({ permissions: null }), /permissions: /],
  ['an empty list of permissions', withAccount({ permissions: [] }), /permissions: /],
  ['a misspelled field', withAccount({ permission: ['read'] }), /shop\.0: .*"permission"/],
  ['a wildcard', withAccount({ name: '*' }), /name: must be a name/],
  ['a colon', withAccount({ namespace: 'shop:api' }), /namespace: must be a name/],
  ['a tenant without its IDs', { owners: undefined }, /^owners\.shop: must have the Key UUID/],
  ['a name instead of the IDs', { owners: { shop: 'shop' } }, /^owners\.shop: /],
  ['an unknown field', { jwksUri: 'keys.json' }, /"jwksUri"/],
  ['an empty audience', { audience: '' }, /audience: /],
  ['no audience', { audience: undefined }, /audience: /],
  ['no keys', { keys: undefined }, /keys: /],
  ['a shared secret', { keys: [{ kty: 'oct', k: 'c2VjcmV0' }] }, /keys\.0\.kty/],
])('%s is refused', (_, changes, message) => {
  expect(() => parseServiceAccounts(fileWith(changes))).toThrow(message)
})

test('errors do not show a secret', () => {
  expect(() => parseServiceAccounts(fileWith({ keys: [{ d: 'c2VjcmV0', ...issuer.key }] }))).toThrow(
    /^keys.0.d: must be absent, because the key must be public$/,
  )
  expect(() => parseServiceAccounts('secret')).toThrow(/^it is not valid JSON$/)
})

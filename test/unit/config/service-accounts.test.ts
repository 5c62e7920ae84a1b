// The section serviceAccounts of the configuration.
import { stringify } from 'yaml'
import { testIssuer } from '../../support/service-accounts.ts'
import type { TestIssuer } from '../../support/service-accounts.ts'
import { SECRET_LINE, faultsOf, parse, singleNodeFile } from './cluster-file.ts'

const API = { namespace: 'shop', name: 'api' }
let issuer: TestIssuer
beforeAll(async () => void (issuer = await testIssuer()))

const fileWith = (changes: object): string =>
  singleNodeFile(SECRET_LINE, stringify({ serviceAccounts: { ...issuer.section({ shop: [API] }), ...changes } }))
const withAccount = (changes: object): object => ({ tenants: { shop: [{ ...API, ...changes }] } })

test('no account is trusted by default', () => {
  expect(parse(singleNodeFile(SECRET_LINE)).config.serviceAccounts).toBeNull()
})

test('an account may do everything but manage keys, unless it has permissions', () => {
  const reader = { namespace: 'reports', name: 'nightly', permissions: ['read'] }
  expect(parse(fileWith({ tenants: { shop: [API, reader] } })).config.serviceAccounts).toEqual(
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
  ['an unknown field', { jwksUri: 'keys.json' }, /"jwksUri"/],
  ['an empty audience', { audience: '' }, /audience: /],
  ['no issuer', { issuer: undefined }, /issuer: /],
  ['no keys', { keys: [] }, /keys: /],
  ['a shared secret', { keys: [{ kty: 'oct', k: 'c2VjcmV0' }] }, /keys\.0\.kty/],
])('%s is refused', (_, changes, message) => {
  expect(faultsOf(fileWith(changes))).toEqual([expect.stringMatching(message)])
})

test('a private key is refused with its line, and not shown', () => {
  expect(faultsOf(fileWith({ keys: [{ d: 'c2VjcmV0', ...issuer.key }] }))).toEqual([
    '6:10 serviceAccounts.keys.0.d: must be absent, because the key must be public',
  ])
})

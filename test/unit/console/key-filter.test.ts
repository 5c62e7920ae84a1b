import { filterOf, queryOf, sorted } from '../../../src/console/key-filter.ts'

const PATHS = ['profile:sameer', 'profile:Meera', 'order:meer', 'a[0]', 'a0', 'a*']

test.each([
  ['profile:*meer*', ['profile:sameer']],
  ['meer', ['profile:sameer', 'profile:Meera', 'order:meer']],
  ['*:????', ['order:meer']],
  ['*:[A-Z]*', ['profile:Meera']],
  ['a[0]', ['a[0]', 'a0']],
  [String.raw`a\*`, ['a*']],
])('%s finds keys', (find, found) => {
  const matches = filterOf(queryOf({ find }), '')
  expect(PATHS.filter((path) => matches({ path, isFolder: false }))).toEqual(found)
})

test('keys without a TTL are sorted after all others', () => {
  const rows = [null, '2031-01-01T00:00:00Z', null, '2030-01-01T00:00:00Z'].map((expiresAt, at) => ({
    path: String(at),
    isFolder: false,
    entry: { key: String(at), value: '', revision: 1, expiresAt },
  }))
  expect(sorted(rows, 'ttl').map(({ path }) => path)).toEqual(['3', '1', '0', '2'])
})

import { ERRORS, insiError, isErrorCode } from '../../../src/contract/errors.ts'
import type { Route } from '../../../src/contract/route.ts'
import { ROUTES } from '../../../src/contract/routes.ts'

test('every route has a name and a unique combination of method and path', () => {
  expect(new Set(ROUTES.map((route) => route.name)).size).toBe(ROUTES.length)
  const places = ROUTES.flatMap(({ listener, methods, path }) =>
    methods.map((method) => `${listener} ${method} ${path}`),
  )
  expect(new Set(places).size).toBe(places.length)
})

test('a route that changes something supports POST, and supports GET only if clients use it', () => {
  const writesByGet = ROUTES.filter((route) => route.kind === 'write' && route.methods.includes('GET'))
  expect(writesByGet.map((route) => route.name)).toEqual(['alias.set'])
  for (const route of ROUTES.filter((one) => one.kind === 'write')) expect(route.methods).toContain('POST')
})

test('all reads of data and administration support GET and POST', () => {
  for (const route of ROUTES.filter((one) => one.kind === 'read')) expect(route.methods).toEqual(['GET', 'POST'])
})

test('all routes except those for operations, the console and the API description require a key', () => {
  const open = ['welcome', 'openapi.public', 'console.page', 'console.signOut']
  for (const route of ROUTES.filter(({ name }) => !open.includes(name)))
    expect([route.name, route.auth === 'none']).toEqual([route.name, route.listener === 'ops'])
})

test('only 404 errors contain "404" in their message, because clients search for it', () => {
  for (const [code, entry] of Object.entries(ERRORS)) {
    if (entry.status !== 404) expect([code, entry.meaning.includes('404')]).toEqual([code, false])
  }
})

test('every error has a hint and an error status', () => {
  for (const entry of Object.values(ERRORS)) {
    expect(entry.hint.length).toBeGreaterThan(5)
    expect(entry.status).toBeGreaterThanOrEqual(400)
    expect(entry.status).toBeLessThan(600)
  }
})

test('an error without a message uses the meaning of its code', () => {
  const error = insiError('NO_LEADER')
  expect(error.message).toBe(ERRORS['NO_LEADER'].meaning)
  expect(error.code).toBe('NO_LEADER')
  expect(isErrorCode('NO_LEADER')).toBe(true)
  expect(isErrorCode('toString')).toBe(false)
})

test('each route that changes things such as keys, limits or members says whether it is in the audit log', () => {
  const isWrite = ({ kind, methods }: Route): boolean => kind === 'write' || !methods.includes('GET')
  const isAdministrative = ({ auth, needs }: Route): boolean =>
    auth === 'root' || (auth === 'any' && (needs === null || needs.includes('manage')))
  const silent = ROUTES.filter(
    (route) =>
      isWrite(route) && isAdministrative(route) && (route.audited === true) === (route.unaudited !== undefined),
  )
  const advice = 'Add `audited: true` to the route, or `unaudited` with the reason. See src/contract/route.ts'
  expect(silent.map(({ name }) => `${name}: ${advice}`)).toEqual([])
})

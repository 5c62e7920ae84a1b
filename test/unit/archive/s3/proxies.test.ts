// Which requests to S3 go through a proxy.
import { proxyFor } from '../../../../src/archive/s3/proxies.ts'

const PROXY = 'http://proxy.test:3128/'
const original = { ...process.env }
const clear = (): void => {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name]
}
afterEach(() => {
  clear()
  Object.assign(process.env, original)
})

function choose(variables: Record<string, string>, hostname = 's3.example.org') {
  clear()
  Object.assign(process.env, variables)
  return proxyFor({ protocol: 'https:', hostname, port: 9000 })?.url
}

test.each([
  [{ HTTP_PROXY: PROXY }, undefined],
  [{ HTTPS_PROXY: 'proxy.test:3128' }, PROXY],
  [{ HTTPS_PROXY: 'other.test', https_proxy: PROXY }, PROXY],
  [{ HTTPS_PROXY: PROXY, https_proxy: '' }, undefined],
  [{ HTTPS_PROXY: PROXY, NO_PROXY: '*', no_proxy: 'other.test' }, PROXY],
  [{ HTTPS_PROXY: 'socks5://proxy.test', NO_PROXY: '*' }, undefined],
])('%j selects %s', (variables, expected) => {
  expect(choose(variables)).toBe(expected)
})

test.each([
  ['example.org', 's3.example.org', undefined],
  ['other.test, .Example.org', 'example.org', undefined],
  ['*.example.org', 's3.example.org', undefined],
  ['example.org:9000', 's3.example.org', undefined],
  ['::1', '[::1]', undefined],
  ['example.org:443', 's3.example.org', PROXY],
  ['ample.org,.ample.org', 's3.example.org', PROXY],
  [',', 'localhost', PROXY],
])('with NO_PROXY=%s, %s uses %s', (NO_PROXY, hostname, expected) => {
  expect(choose({ HTTPS_PROXY: PROXY, NO_PROXY }, hostname)).toBe(expected)
})

test.each(['12/34', '12#34', 'ab?cd', '100%'])('the password %s must be encoded, and is not repeated', (password) => {
  expect(() => choose({ HTTPS_PROXY: `http://user:${password}@proxy.test` })).toThrow(/^HTTPS_PROXY must look[^\d]*$/)
})

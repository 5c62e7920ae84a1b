// `.ci/run proxies`: runs tests of the client, insic and the console through the proxy in INSI_PROXY. Needs that proxy, and CHROMIUM.
import base from '../cluster/jest.config.js'

process.env['INSI_PROXY'] ??= 'nginx'

const USUAL = ['proxies/*', 'http/clients/{client,client-files,cli-import,live-view}']
const MORE = [
  'http/clients/{cli-export,cli-many-keys,client-batches.long,client-cli,client-methods,json-hashes,locks,pages}',
  'programs/cli/files',
  'browser/client-methods',
]
if (process.env['INSI_PROXY'] === 'nginx') USUAL.push('proxies/nginx/*')
// Some of its single members exceed the default limit of nginx.
if (process.env['INSI_PROXY'] !== 'nginx') MORE.push('http/clients/cli-collections.long')
const files = [
  ...USUAL,
  'browser/{browser,console,console-tls}',
  ...(process.env['ALL_CASES'] === undefined ? [] : MORE),
]

export default {
  ...base,
  testPathIgnorePatterns: [],
  testMatch: files.map((file) => `<rootDir>/test/${file}.test.ts`),
}

// How commands fail: the messages that scripts look for, the diagnostics before them, and the exit codes.
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { ScriptedServer, apiError, closedPort } from '../client/scripted-server.ts'
import type { ScriptedAnswer } from '../client/scripted-server.ts'
import { hurried, useSteadyTime } from '../../support/steady-time.ts'
import { TIME, run } from './run.ts'

useSteadyTime()

const CONFLICT_TEXT = 'operation failed due to a conflict (e.g., key exists for blob, setnx, or cas failed)'
const WRONG_TYPE_TEXT = 'WRONG_TYPE - The key holds a hash, list, set, sorted set or stream, not a value'

let server: ScriptedServer

beforeAll(async () => {
  server = await ScriptedServer.start()
})
afterAll(async () => server.stop())

function environment(): Record<string, string> {
  return { INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: 'insi_key', INSI_INSTANCE_SECRET: 'secret' }
}

/** The diagnostic for an API error. */
function logLine(message: string, error: string, hint: string): string {
  const field = (text: string): string => (/[\s"=]/.test(text) ? JSON.stringify(text) : text)
  return `${TIME} level=ERROR msg="${message}" error=${field(error)} hint=${field(hint)} request_id=req-1\n`
}

interface Failure {
  readonly name: string
  readonly words: readonly string[]
  readonly answer: ScriptedAnswer
  readonly stderr: string
  readonly stdout?: string
}

const LIMITED = { 'retry-after': '2', 'x-ratelimit-limit': '5', 'x-ratelimit-burst': '7' }

const FAILURES: readonly Failure[] = [
  {
    name: 'get of a missing key',
    words: ['get', 'k'],
    answer: apiError('KEY_NOT_FOUND'),
    stderr: "Error: Key 'k' not found.\n",
  },
  {
    name: 'get of a collection',
    words: ['get', 'k'],
    answer: apiError('WRONG_TYPE'),
    stderr: `${logLine('Get failed', WRONG_TYPE_TEXT, 'Use Redis commands for this key, or delete it.')}Error: ${WRONG_TYPE_TEXT}\n`,
  },
  {
    name: 'cache get of a missing key',
    words: ['cache', 'get', 'k'],
    answer: apiError('KEY_NOT_FOUND'),
    stderr: "Error: Key 'k' not found in cache.\n",
  },
  {
    name: 'setnx of a key that exists',
    words: ['setnx', 'k', 'v'],
    answer: apiError('KEY_EXISTS'),
    stderr: `${TIME} level=WARN msg="Key already exists" error="${CONFLICT_TEXT}" hint="Use set to overwrite it, or cas to replace a known value."\nConflict: Key 'k' already exists.\n`,
  },
  {
    name: 'cas of another value',
    words: ['cas', 'k', 'a', 'b'],
    answer: apiError('CAS_MISMATCH'),
    stderr: "Conflict: Compare-and-swap failed for key 'k'. The current value does not match the expected old value.\n",
  },
  {
    name: 'cas of a missing key',
    words: ['cas', 'k', 'a', 'b'],
    answer: apiError('CAS_KEY_MISSING'),
    stderr: "Conflict: Compare-and-swap failed for key 'k'. The current value does not match the expected old value.\n",
  },
  {
    name: 'cache setnx of a key that exists',
    words: ['cache', 'setnx', 'k', 'v'],
    answer: apiError('KEY_EXISTS'),
    stderr: "Conflict: Key 'k' already exists in cache.\n",
  },
  {
    name: 'cache cas of another value',
    words: ['cache', 'cas', 'k', 'a', 'b'],
    answer: apiError('CAS_MISMATCH'),
    stderr: "Precondition Failed: Cache compare-and-swap failed for key 'k'.\n",
  },
  {
    name: 'set over the disk limit',
    words: ['set', 'k', 'v'],
    answer: apiError('DISK_LIMIT_EXCEEDED', { headers: { 'x-current-disk-usage': '99', 'x-disk-usage-limit': '100' } }),
    stderr: `${logLine('Set failed', 'disk limit exceeded: Disk usage limit exceeded. Current: 99, Limit: 100', 'Delete values, or ask for a higher limit.')}Error: disk limit exceeded: Disk usage limit exceeded. Current: 99, Limit: 100\n`,
  },
  {
    name: 'cache set over the memory limit',
    words: ['cache', 'set', 'k', 'v'],
    answer: apiError('MEMORY_LIMIT_EXCEEDED', {
      headers: { 'x-current-memory-usage': '9', 'x-memory-usage-limit': '10' },
    }),
    stderr: `${logLine('Cache set failed', 'memory limit exceeded: Memory usage limit exceeded. Current: 9, Limit: 10', 'Delete cache entries, or ask for a higher limit.')}Error: memory limit exceeded: Memory usage limit exceeded. Current: 9, Limit: 10\n`,
  },
  {
    name: 'a rate limit',
    words: ['get', 'k'],
    answer: apiError('RATE_LIMITED', { headers: LIMITED }),
    stderr: `${logLine('Get failed', 'rate limited: Too Many Requests. Try again in 2s. (Limit: 5, Burst: 7)', 'Wait as many seconds as the Retry-After header says.')}Error: rate limited: Too Many Requests. Try again in 2s. (Limit: 5, Burst: 7)\n`,
  },
  {
    name: 'a key that does not exist',
    words: ['ping'],
    answer: apiError('AUTHENTICATION_FAILED'),
    stderr: `${logLine('Ping failed', 'server error (status 401): AUTHENTICATION_FAILED - Authentication failed. Invalid or missing API key.', 'INSI_API_KEY is not a valid key of this cluster')}Error: server error (status 401): AUTHENTICATION_FAILED - Authentication failed. Invalid or missing API key.\n`,
  },
  {
    name: 'an alias of an alias',
    words: ['alias', 'add'],
    answer: apiError('ALIAS_OF_ALIAS'),
    stderr: `${logLine('Alias creation failed', 'server error (status 400): ALIAS_OF_ALIAS - Cannot create an alias from an alias key', 'Use the parent key.')}Error: server error (status 400): ALIAS_OF_ALIAS - Cannot create an alias from an alias key\n`,
  },
  {
    name: 'limits of a deleted key',
    words: ['--root', 'api', 'limits', 'insi_gone'],
    answer: apiError('API_KEY_NOT_FOUND'),
    stderr: `${logLine('Getting limits failed', 'api key not found', 'List your API keys with `insic key list`, or the tenants with `insic --root tenant list --no-keys`.')}Error: api key not found\n`,
  },
  {
    name: 'api verify of a key that does not exist',
    words: ['api', 'verify', 'insi_gone'],
    answer: apiError('AUTHENTICATION_FAILED'),
    stderr: `${TIME} level=INFO msg="Verifying API key" key=insi_gone\n${TIME} level=ERROR msg="API key verification failed" error="server error (status 401): AUTHENTICATION_FAILED - Authentication failed. Invalid or missing API key."\nError: API key verification failed. Ping error: server error (status 401): AUTHENTICATION_FAILED - Authentication failed. Invalid or missing API key.\n`,
    stdout: 'Verification FAILED\n',
  },
]

describe.each(FAILURES.map((failure) => [failure.name, failure] as const))('%s', (_name, failure) => {
  test('prints what scripts look for and exits with 1', async () => {
    server.script = () => failure.answer
    const { stdout = '', stderr } = failure
    expect(await run(failure.words, environment())).toEqual({ code: 1, stdout, stderr })
  })

  test('is one JSON object on stderr with -o json', async () => {
    server.script = () => failure.answer
    const ran = await run(['-o', 'json', ...failure.words], environment())
    expect({ code: ran.code, stdout: ran.stdout }).toEqual({ code: 1, stdout: '' })
    expect(JSON.parse(ran.stderr)).toMatchObject({ error_type: expect.stringMatching(/^[A-Z_]+$/) as unknown })
  })
})

test.each([
  ['a missing argument', ['-o', 'json', 'get'], 1, 'get: requires <key>'],
  ['a missing argument before the format', ['get', '-o', 'json'], 1, 'get: requires <key>'],
  ['an invented flag', ['-o', 'json', 'ping', '--frob'], 1, 'ping: does not take arguments'],
  [
    'an unknown flag of a command',
    ['-o', 'json', 'api', 'set-limits', '--bogus'],
    2,
    'flag provided but not defined: -bogus',
  ],
  ['an unknown command', ['-o', 'json', 'frobnicate'], 1, "there is no command 'frobnicate'"],
  ['an incomplete command', ['-o', 'json', 'api'], 1, 'api is not a complete command'],
  ['an unknown subcommand', ['-o', 'json', 'api', 'x'], 1, "there is no command 'api x'"],
])('with -o json, %s is reported in JSON, without the usage', async (_name, words, code, message) => {
  const ran = await run(words, environment())
  expect({ code: ran.code, stdout: ran.stdout }).toEqual({ code, stdout: '' })
  expect(JSON.parse(ran.stderr)).toMatchObject({ error_type: 'INVALID_ARGUMENT', message })
})

test('a JSON error contains all available information', async () => {
  server.script = () => apiError('RATE_LIMITED', { headers: LIMITED })
  const { stderr } = await run(['-o', 'json', 'get', 'k'], environment())
  expect(JSON.parse(stderr)).toEqual({
    error_type: 'RATE_LIMITED',
    message: 'Too Many Requests',
    hint: 'Wait as many seconds as the Retry-After header says.',
    status: 429,
    request_id: 'req-1',
    retry_after_ms: 2000,
  })
})

test.each([
  [
    '502 from a proxy',
    { status: 502, text: 'Bad Gateway\n' },
    /^server returned status 502 for POST http:\/\/[^ ]+\/set: Bad Gateway \(from a proxy or another program\)$/,
  ],
  [
    '404 from another program',
    { status: 404, text: 'nope\n' },
    /^endpoint not found \(404\) at http:\/\/[^ ]+\/set: nope \(from a proxy or another program\)$/,
  ],
  [
    '400 from another program',
    { status: 400, text: 'what?' },
    /^server returned status 400 Bad Request: what\? \(from a proxy or another program\)$/,
  ],
  ['an HTML page', { status: 200, text: '<html>' }, /is not JSON: the address may belong to another program$/],
  [
    'a redirect',
    { status: 307, headers: { location: '/x' }, text: '' },
    /^request redirected with status 307 but redirects are disabled in direct connection mode$/,
  ],
])('%s has a specific message', async (_name, answer, text) => {
  server.script = () => answer
  const ran = await hurried(10, () => run(['set', 'k', 'v'], environment()))
  expect(ran.code).toBe(1)
  expect(ran.stderr.trimEnd().split('\n').at(-1)?.replace('Error: ', '')).toMatch(text)
})

test('if nothing is listening, the error contains the address, the cause and what to do', async () => {
  const address = `127.0.0.1:${await closedPort()}`
  const ran = await run(['set', 'k', 'v'], { INSI_PUBLIC_ADDRESS: address, INSI_API_KEY: 'insi_key' })
  expect(ran.code).toBe(1)
  expect(ran.stderr).toContain('hint="nothing listens on this port. Start the node, or')
  expect(ran.stderr).toContain(`Error: http request POST http://${address}/db/api/v1/set failed: connect ECONNREFUSED`)
})

test.each([
  ['a fraction', ['bump', 'k', '1.5'], 'Error: Value must be an integer: not a decimal integer\n'],
  [
    'more than 64 bits',
    ['bump', 'k', '9223372036854775808'],
    'Error: Value must be an integer: it does not fit into 64 bits\n',
  ],
  ['an offset', ['iterate', 'prefix', 'a', 'x'], "Error: Invalid offset 'x': not an integer\n"],
  ['a limit', ['cache', 'iterate', 'prefix', 'a', '0', ''], "Error: Invalid limit '': not an integer\n"],
  [
    'an offset for entities',
    ['--root', 'admin', 'insight', 'entities', 'x'],
    "Error: Invalid offset 'x': not an integer\n",
  ],
  ['an empty key', ['get', ''], 'Error: key cannot be empty\n'],
  ['an empty prefix', ['iterate', 'prefix', ''], "Error: prefix cannot be empty: '*' lists all keys\n"],
  ['an empty prefix of keys to delete', ['delete-range', ''], "Error: prefix cannot be empty: '*' deletes all keys\n"],
  [
    'a number of backups',
    ['--root', 'cluster', 'backup', '/backups/', '--keep', '0'],
    'Error: --keep must be at least 1\n',
  ],
])('%s is rejected before sending anything if it is invalid', async (_name, words, line) => {
  server.requests.length = 0
  const ran = await run(words, environment())
  expect({ code: ran.code, stdout: ran.stdout }).toEqual({ code: 1, stdout: '' })
  expect(ran.stderr.endsWith(line)).toBe(true)
  const inJson = await run(['-o', 'json', ...words], environment())
  const message = line.slice('Error: '.length).trimEnd()
  expect(JSON.parse(inJson.stderr)).toEqual({ error_type: 'INVALID_ARGUMENT', message })
  expect(server.requests).toEqual([])
})

test.each([
  [['api', 'add', 'x'], 'api add'],
  [['api', 'delete', 'x'], 'api delete'],
  [['api', 'limits', 'x'], 'api limits <key_value>'],
  [['api', 'set-limits', 'x'], 'api set-limits'],
  [['admin', 'ops'], 'admin ops'],
  [['admin', 'insight', 'entities'], 'admin insight'],
])('%j without --root shows an error and sends nothing', async (words, name) => {
  server.requests.length = 0
  expect(await run(words, environment())).toEqual({
    code: 1,
    stdout: '',
    stderr: `Error: ${name} requires --root flag.\n`,
  })
  expect(server.requests).toEqual([])
})

test('publish does not turn deeply nested JSON into text', async () => {
  await run(['publish', 't', '['.repeat(20_000) + ']'.repeat(20_000)], environment())
  const { data } = (server.requests.at(-1)?.body ?? {}) as { readonly data?: unknown }
  expect(Array.isArray(data)).toBe(true)
})

test.each([
  ['answers like Redis', '-NOAUTH Authentication required.\r\n', 'this port does not speak HTTP'],
  ['closes the connection', '', 'for a server with TLS write https://'],
])('if the port %s, the hint names the public port', async (_name, reply, hint) => {
  const other = createServer((socket) => socket.once('data', () => socket.end(reply)).on('error', () => {}))
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
  const address = `127.0.0.1:${(other.address() as AddressInfo).port}`
  const ran = await hurried(10, () => run(['get', 'k', '--public', address], { INSI_API_KEY: 'insi_key' }))
  other.close()
  expect(ran.stderr).toContain(hint)
  expect(ran.stderr).toContain('insic needs the public port')
})

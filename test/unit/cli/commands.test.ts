// All commands: what they send, what they print as text and as JSON, and their exit codes.
import { ACTIVITY_COMMANDS } from '../../../src/cli/table/activity.ts'
import { OBSERVING_COMMANDS } from '../../../src/cli/table/cluster.ts'
import { ALL_COMMANDS, COMMANDS } from '../../../src/cli/commands.ts'
import { nameOf } from '../../../src/cli/command.ts'
import { ScriptedServer, apiError, empty, json } from '../client/scripted-server.ts'
import { TENANT, SECRET, ROOT_KEY, PING } from './command-example.ts'
import { DATA_EXAMPLES } from './data-examples.ts'
import { EVENT_EXAMPLES } from './event-examples.ts'
import { KEY_EXAMPLES } from './key-examples.ts'
import { run } from './run.ts'

let server: ScriptedServer

beforeAll(async () => {
  server = await ScriptedServer.start()
})
afterAll(async () => server.stop())

function environment(): Record<string, string> {
  return { INSI_PUBLIC_ADDRESS: server.address, INSI_API_KEY: TENANT, INSI_INSTANCE_SECRET: SECRET }
}

const EXAMPLES = [...DATA_EXAMPLES, ...EVENT_EXAMPLES, ...KEY_EXAMPLES]

describe.each(EXAMPLES.map((example) => [example.words.join(' '), example] as const))('insic %s', (_name, example) => {
  const { words, answer = empty(), sent, stdout, stderr = '' } = example

  test('succeeds with exactly this request and output', async () => {
    server.requests.length = 0
    server.script = () => answer
    expect(await run(words, environment())).toEqual({ code: 0, stdout, stderr })
    const requests = server.requests.map(({ path, query, body }) => [
      path.replace('/db/api/v1/', ''),
      { ...query, ...(body as object | undefined) },
    ])
    expect(requests).toEqual([sent, example.sentNext].filter((one) => one !== undefined))
  })

  test('prints one line of JSON and nothing else with -o json', async () => {
    server.script = () => answer
    const ran = await run(['-o', 'json', ...words], environment())
    expect({ code: ran.code, stderr: ran.stderr }).toEqual({ code: 0, stderr: '' })
    expect(ran.stdout).toMatch(/^.*\n$/)
    expect(JSON.parse(ran.stdout)).toEqual(example.json)
  })
})

test.each(
  EXAMPLES.flatMap((example) =>
    COMMANDS.flatMap((command) => {
      const line = `${example.words.join(' ')} `
      const renamed = line.replace(`${command.formerName} `, `${nameOf(command)} `).trim()
      return command.formerName !== undefined && line.includes(`${command.formerName} `)
        ? [[renamed, example] as const]
        : []
    }),
  ),
)('insic %s does the same as under its former name', async (line, { answer = empty(), stdout, stderr = '' }) => {
  server.script = () => answer
  expect(await run(line.split(' '), environment())).toEqual({ code: 0, stdout, stderr })
})

test('on a terminal, results say tenant and file', async () => {
  const found: string[] = []
  for (const { answer = empty(), words } of EXAMPLES) {
    server.script = () => answer
    const { stdout } = await run(words, environment(), { columns: 120 })
    // A ping prints the fields of the response.
    found.push(...(stdout.match(/^(?! {2}entity: ).*(entit(y|ies)|blob|API Key Name).*/gim) ?? []))
  }
  expect(found).toEqual([])
})

test('audit accepts --tenant and --entity', async () => {
  server.requests.length = 0
  for (const flag of ['--tenant', '--entity']) await run(['--root', 'audit', flag, 'shop'], environment())
  expect(server.requests.map(({ query }) => query.entity)).toEqual(['shop', 'shop'])
})

test('every command that needs a client has an example here', () => {
  const tried = EXAMPLES.map(({ words }) => words.filter((word) => word !== '--root').join(' '))
  const manyKeys = ['ttl', 'expire', 'persist', 'iterate entries', 'count', 'delete-range', 'watch', 'export', 'import']
  // Tested against a node in test/http: cli-many-keys, cli-export, client-cli, locks and tenant-restore. See also test/redis/over-http.test.ts.
  const ofNode = [
    ...manyKeys,
    ...manyKeys.map((name) => `cache ${name}`),
    'batch',
    'txn',
    'blob upload',
    'blob uploads',
    'blob cancel',
    'blob copy',
    'blob entries',
    'blob groups',
    'blob watch',
    'blob delete-range',
    'redis',
    'live',
    'blob download',
    'entity restore',
    'lock',
    'tenant rotate',
    'tenant in-backup',
    'key renew-secret',
    'operator add',
    'operator list',
    'operator revoke',
  ]
  const elsewhere = [
    'subscribe',
    'live',
    'join',
    ...ofNode,
    ...[...ACTIVITY_COMMANDS, ...OBSERVING_COMMANDS].map(nameOf),
    ...COMMANDS.map(nameOf).filter((name) => name.startsWith('cluster ')),
  ]
  const missing = ALL_COMMANDS.filter(({ access, formerName }) => access !== 'nothing' && formerName === undefined)
    .map(nameOf)
    .filter((name) => !elsewhere.includes(name) && !tried.some((words) => words.startsWith(name)))
  expect(missing).toEqual([])
})

test.each([
  ['after the arguments', ['get', 'k', '-o', 'json']],
  ['after the name', ['get', '-o', 'json', 'k']],
  ['with an equals sign', ['get', 'k', '-o=json']],
  ['among flags of the command', ['--root', 'api', 'set-limits', TENANT, '-o', 'json', '--disk', '5']],
])('-o json is accepted %s', async (_name, words) => {
  server.script = () => json({ data: 'v' })
  const ran = await run(words, environment())
  expect(JSON.parse(ran.stdout)).toBeTruthy()
})

test("the root key is sent with --root, and the user's own key without it", async () => {
  server.requests.length = 0
  server.script = () => json(PING)
  await run(['ping'], environment())
  await run(['--root', 'ping'], environment())
  await run(['admin', 'create-key', 'a'], environment())
  await run(['api', 'verify', 'insi_other'], { INSI_PUBLIC_ADDRESS: server.address })
  expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([
    TENANT,
    ROOT_KEY,
    ROOT_KEY,
    'insi_other',
  ])
})

test('--consistency is sent with every read', async () => {
  server.requests.length = 0
  server.script = () => json({ data: 'v' })
  await run(['--consistency', 'local', 'get', 'k'], environment())
  await run(['--consistency=linearizable', 'cache', 'get', 'k'], environment())
  expect(server.requests.map(({ query }) => query.consistency)).toEqual(['local', 'linearizable'])
})

test('on a terminal, bump prints the new number', async () => {
  server.script = () => json({ data: '8' })
  expect((await run(['bump', 'k', '1'], environment(), { isTerminal: true })).stdout).toBe('8\n')
})

test('on a terminal, results are green and errors are red', async () => {
  server.script = () => empty()
  expect((await run(['set', 'k', 'v'], environment(), { isColored: true })).stdout).toBe('\u001B[92mOK\u001B[0m\n')
  server.script = () => apiError('KEY_NOT_FOUND')
  const missing = await run(['get', 'k'], environment(), { isColored: true })
  expect(missing.stderr).toBe("\u001B[31mError: Key 'k' not found.\u001B[0m\n")
})

test.each(['iterate prefix *', 'cache iterate prefix *', 'blob iterate *'])(
  '%s prints one line per key',
  async (line) => {
    const keys = ['a\nb', 'c\\d']
    server.script = () => json(line.startsWith('cache') ? keys : { data: keys })
    expect((await run(line.split(' '), environment())).stdout).toBe('a\\nb\nc\\\\d\n')
  },
)

test('a terminal shows hidden characters, and a script gets them as they are', async () => {
  server.script = () => json({ data: ['ad\u200Bmin'] })
  const words = ['iterate', 'prefix', '*']
  expect((await run(words, environment(), { isTerminal: true })).stdout).toBe('ad\\u{200b}min\n')
  expect((await run(words, environment())).stdout).toBe('ad\u200Bmin\n')
})

test('a terminal gets no control characters from keys, values and file names, and a script gets them all', async () => {
  const text = 'a\u001B]0;title\u0007\u009B2J\rb'
  const shown = 'a\uFFFD]0;title\uFFFD\uFFFD2J\uFFFDb\n'
  const escaped = shown.replace('2J\uFFFD', String.raw`2J\r`)
  const page = { entries: [{ key: 'k', value: text, revision: 1, expires_at: null }], next: null, as_of: 1 }
  const outputs = [
    ['get k', { data: text }, shown],
    ['iterate prefix *', { data: [text] }, escaped],
    ['blob iterate *', { data: [text] }, escaped],
    ['iterate entries *', page, `k\t${escaped}`],
  ] as const
  for (const [words, answer, expected] of outputs) {
    server.script = () => json(answer)
    expect((await run(words.split(' '), environment(), { isTerminal: true })).stdout).toBe(expected)
    expect((await run(words.split(' '), environment())).stdout).toContain('\u001B]0;title\u0007\u009B2J')
  }
  server.script = () => json({ data: 'one\r\n\ttwo' })
  expect((await run(['get', 'k'], environment(), { isTerminal: true })).stdout).toBe('one\r\n\ttwo\n')
})

test.each([
  ['get k --root', ROOT_KEY, 'k'],
  ['get --root k', ROOT_KEY, 'k'],
  ['count k --consistency local --root', ROOT_KEY, 'k'],
  ['get --root', TENANT, '--root'],
  ['get --config', TENANT, '--config'],
  ['get -- --root', TENANT, '--root'],
])('a global flag can follow the command, unless it is a required argument: %s', async (line, apiKey, key) => {
  server.requests.length = 0
  server.script = () => json({ data: 'v', count: 1 })
  expect((await run(line.split(' '), environment())).code).toBe(0)
  expect(server.requests.map(({ headers, query }) => [headers.authorization, query.key ?? query.prefix])).toEqual([
    [apiKey, key],
  ])
})

// The client and insic with a token in a file that is replaced.
import path from 'node:path'
import { inspect } from 'node:util'
import { systemClock } from '../../../src/base/clock.ts'
import { globalOptionsOf } from '../../../src/cli/command-line.ts'
import { findContext } from '../../../src/cli/contexts.ts'
import { InsiClient, connect, optionsFromEnvironment, tokenFile } from '../../../src/client/index.ts'
import { ProjectedToken } from '../../support/projected-token.ts'
import { run } from '../cli/run.ts'
import { ScriptedServer, apiError, json } from './scripted-server.ts'
import type { Script } from './scripted-server.ts'
import { accept } from './scripted-stream.ts'

const RETRY = { roundsMax: 3, backoffMinMs: 1, backoffMaxMs: 2 }
const START_MS = 1_700_000_000_000
const LIFE_MS = 600_000
const VALUE = json({ data: 'v' })
const REFUSED = apiError('AUTHENTICATION_FAILED', { message: 'wrong audience' })

const tokenUntil = (endMs: number): string =>
  [{ alg: 'RS256', kid: 'k'.repeat(43) }, { sub: 'system:serviceaccount:shop:api', exp: endMs / 1000 }, 'signature']
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
const [FIRST, SECOND] = [tokenUntil(START_MS + LIFE_MS), tokenUntil(START_MS + 2 * LIFE_MS)]

let server: ScriptedServer
let file: ProjectedToken
beforeEach(async () => {
  server = await ScriptedServer.start(() => VALUE)
  file = new ProjectedToken(`${FIRST}\n`)
})
afterEach(async () => {
  file[Symbol.dispose]()
  await server.stop()
})

const sent = () => server.requests.map(({ headers }) => headers.authorization)
const insic = (words: string[], more = {}) =>
  run(words, { INSI_PUBLIC_ADDRESS: server.url, INSI_TOKEN_FILE: file.path, ...more })

/** Gives the first answer, replaces the file, and then only accepts the second token. */
function replacedAfter(first: ReturnType<Script>, later: ReturnType<Script>): Script {
  return ({ headers }) => {
    if (server.requests.length > 1) return headers.authorization === SECOND ? later : REFUSED
    file.replace(SECOND)
    return first
  }
}

test('the client changes to the next token before the first one expires', async () => {
  let nowMs = START_MS
  server.script = () => ({ ...VALUE, headers: { ...VALUE.headers, date: new Date(nowMs).toUTCString() } })
  const client = connect(server.url, tokenFile(file.path), { clock: { ...systemClock, nowMs: () => nowMs } })
  await client.values.get('a')
  file.replace(SECOND)
  nowMs += LIFE_MS - 2_000
  await client.values.get('a')
  expect(sent()).toEqual([FIRST, SECOND])
})

test('a retry uses the next token', async () => {
  server.script = replacedAfter(apiError('NO_LEADER'), VALUE)
  expect(await connect(server.url, tokenFile(file.path), { retry: RETRY }).values.get('a')).toBe('v')
})

test('a stream reconnects with the next token', async () => {
  server.script = replacedAfter(
    accept(1, (stream) => stream.drop()),
    accept(1, (stream) => stream.send(2, { topic: 's:t', data: 'next', emitted_at: '' })),
  )
  const subscription = await connect(server.url, tokenFile(file.path), { retry: RETRY }).events.subscribe('t')
  expect((await subscription[Symbol.asyncIterator]().next()).value).toMatchObject({ data: 'next' })
  subscription.close()
})

test('insic watch reconnects with the next token', async () => {
  server.script = replacedAfter(
    accept(1, (stream) => stream.drop()),
    accept(1, (stream) => stream.close({ code: 1001, reason: 'purged' })),
  )
  expect(await insic(['watch', 'a'])).toMatchObject({ code: 0 })
  expect(sent().at(-1)).toBe(SECOND)
})

test('insic watch says why it cannot reconnect, and keeps trying', async () => {
  const first = accept(1, (stream) => stream.close({ code: 4401, reason: 'account removed' }))
  const last = accept(1, (stream) => stream.close({ code: 1001, reason: 'purged' }))
  server.script = () => [first, REFUSED, REFUSED][server.requests.length - 1] ?? last
  const { code, stderr } = await insic(['watch', 'a'])
  expect([code, stderr.match(/wrong audience/g)?.length]).toEqual([0, 1])
})

test.each<[string, string, (directory: string) => string, string?]>([
  ['a missing file', 'missing does not exist', (directory) => path.join(directory, 'missing')],
  ['a directory', 'is a directory', (directory) => directory],
  ['an empty file', 'token is empty', () => file.path, '\n'],
  ['other text', 'token contains other text than a token', () => file.path, `Bearer ${FIRST}`],
  ['a token instead of a path', 'the token file does not exist', () => FIRST],
  ['a long token instead of a path', 'the token file cannot be read (ENAMETOOLONG)', () => FIRST.repeat(4)],
])('the error for %s names the cause, but not the token', async (_name, cause, pathIn, text = FIRST) => {
  file.replace(text)
  const wrong = pathIn(file.directory)
  const client = connect(server.url, tokenFile(wrong), { retry: RETRY })
  const error = await client.values.get('a').catch((thrown: unknown) => thrown)
  const { code, stderr } = await insic(['get', 'a'], { INSI_TOKEN_FILE: wrong })

  expect([error, code, sent()]).toMatchObject([{ code: 'UNREACHABLE' }, 1, []])
  for (const shown of [inspect(error, { depth: null }), stderr]) {
    expect(shown).toContain(cause)
    expect(shown).not.toContain(FIRST.slice(0, 30))
  }
})

test('a client recovers once the file has a token', async () => {
  file.replace('')
  const client = connect(server.url, tokenFile(file.path), { retry: RETRY })
  await expect(client.values.get('a')).rejects.toThrow('is empty')
  file.replace(FIRST)
  expect(await client.values.get('a')).toBe('v')
})

test('a path is required', () => {
  expect(() => tokenFile(undefined as unknown as string)).toThrow('the path of the token file is missing')
})

test('the token of a ServiceAccount never becomes a link', async () => {
  const { blobs } = connect(server.url, tokenFile(file.path))
  await expect(blobs.url('a')).rejects.toThrow('links need an API key of a tenant')
})

test('INSI_API_KEY takes precedence over INSI_TOKEN_FILE', async () => {
  for (const INSI_API_KEY of ['', 'insi_key']) {
    const environment = { INSI_ENDPOINTS_LIST: server.url, INSI_TOKEN_FILE: file.path, INSI_API_KEY }
    await new InsiClient(optionsFromEnvironment(environment)).values.get('a')
    await insic(['get', 'a'], environment)
  }
  expect(sent()).toEqual([FIRST, FIRST, 'insi_key', 'insi_key'])
})

test('INSI_TOKEN_FILE takes precedence over the current context, but not over --context', async () => {
  const environment = { XDG_CONFIG_HOME: file.directory, INSI_TOKEN_FILE: file.path }
  await run(['context', 'add', 'other', server.url], environment, { stdin: 'chosen-key\n' })

  expect(await findContext(globalOptionsOf({}), environment)).toBeUndefined()
  await run(['--context', 'other', 'get', 'a'], environment)
  expect(sent()).toEqual(['chosen-key'])
})

test('insic shows why a token was refused', async () => {
  server.script = () => REFUSED
  const { stderr } = await insic(['get', 'a'])
  expect(stderr).toMatch(/wrong audience.*INSI_TOKEN_FILE/)
  expect(stderr).not.toContain(FIRST)
})

// Runs the commands that guides, runbooks, alerts, messages and scripts name, without a terminal. Their output ends up in tickets and in
// the logs of jobs, so it must not contain an API key unless that is their purpose.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { parseGlobalFlags } from '../../../src/cli/command-line.ts'
import { nameOf } from '../../../src/cli/command.ts'
import { findCommand } from '../../../src/cli/commands.ts'
import { ERRORS } from '../../../src/contract/errors.ts'
import { KEY_ID_CHARS } from '../../../src/contract/limits.ts'
import { HttpNode, ROOT_KEY, SECRET } from '../../support/nodes/http-node.ts'
import { documents, filesBelow } from '../../tidy/source-files.ts'
import { run } from '../../unit/cli/run.ts'

/** These describe every command, or what earlier releases did. */
const NOT_ADVICE = /^(docs\/(reference\/(CLI|API-REFERENCE)|UPGRADING)\.md|CHANGELOG\.md|src\/cli\/table\/.*)$/
const LINES = [
  ...documents,
  ...filesBelow('charts', ['.txt', '.yaml']),
  ...filesBelow('k8s', ['.sh']),
  ...filesBelow('scripts/alerts', ['.ts']),
  ...filesBelow('src', ['.ts', '.tsx']),
]
  .filter(({ path }) => !NOT_ADVICE.test(path))
  .flatMap(({ path, text }) =>
    text
      .replaceAll(/\\\n\s*/g, '')
      .split('\n')
      .filter((line) => !/^\s*(\/\/|\/?\*)/.test(line))
      .map((line) => ({ path, line })),
  )

/** What `pattern` finds, each with a file that has it. Output that goes into a variable is not printed. */
const found = (pattern: RegExp, isExempt = (_text: string, _path: string) => false): Map<string, string> =>
  new Map(
    LINES.flatMap(({ path, line }) =>
      Array.from(
        line.replaceAll(/\$\([^()]*\)/g, 'OUTPUT').matchAll(pattern),
        ([text]) => [text.trim(), path] as const,
      ),
    ).filter(([text, path]) => !isExempt(text, path)),
  )

/** These look a key up, or create one. */
const PRINTS_KEYS_ON_PURPOSE =
  /--key-only|^(root-key|(key|operator|alias|api) add|admin create-key)\b|^tenant (ensure \S+$|restore .* --as )/
/** The readers of these give the new keys to their applications. On Kubernetes, a Secret does that. */
const HANDS_OUT_KEYS = /^(docs\/(API|FAILURES|TENANTS)\.md|src\/(cli\/actions\/keys|services\/tenants\/creators)\.ts)$/
const rotatesByHand = (text: string, path: string): boolean => / rotate\b/.test(text) && HANDS_OUT_KEYS.test(path)
const NOT_RUN: ReadonlySet<string> = new Set(['lock', 'tenant delete'])
const ANY_KEY = new RegExp(`insi_[\\w-]{${KEY_ID_CHARS},}`)
const CHOSEN_KEY = 'kX9vQ2mTz7LwB4nRj8Yd5HsG1cPf6Ue3aW0bZ4tMoV8a'
const hasKey = (text: string): boolean =>
  ANY_KEY.test(text) || [ROOT_KEY, SECRET, CHOSEN_KEY].some((key) => text.includes(key))

let node: HttpNode
let key: string
let directory: string
let fileCount = 0
const insic = (words: readonly string[], apiKey = ROOT_KEY, stdin = '') => {
  const environment = {
    INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}`,
    INSI_PRIVATE_ADDRESS: `127.0.0.1:${node.port('private')}`,
    INSI_INSTANCE_SECRET: SECRET,
    INSI_API_KEY: apiKey,
  }
  // Some commands run until they are interrupted.
  return run(words, environment, { stdin, interruption: AbortSignal.timeout(100) })
}

beforeAll(async () => {
  node = await HttpNode.start()
  await insic(['tenant', 'ensure', 'shop', '--key-file', '-'], ROOT_KEY, CHOSEN_KEY)
  key = (await insic(['tenant', 'ensure', 'shop', '--key-only'])).stdout.trim()
  for (const line of ['alias add', 'set user Ann']) await insic(line.split(' '), key)
  directory = await mkdtemp(`${tmpdir()}/insi-commands-`)
  await insic(['--root', 'cluster', 'backup', `${directory}/backup.insi`])
})
afterAll(async () => {
  await node.stop()
  await rm(directory, { recursive: true })
})

/** The command's words without the global flags, and with our own tenant and files. Null if it needs more than a node. */
function wordsOf(text: string): string[] | null {
  const filled = text
    .replaceAll(/\b(myapp|wiki|blog)\b/g, 'shop')
    .replaceAll(/\$\{remedy\.flag\}/g, '--disk BYTES')
    .replaceAll(/\$\{.*?\}|"?\$\w+"?|\b(TENANT|NAME|KEY)\b/g, 'shop')
    .replaceAll(/\b(BYTES|COUNT)\b/g, '1000000')
  const all = Array.from(filled.matchAll(/'([^']*)'|"([^"]*)"|\S+/g), ([whole, a, b]) => a ?? b ?? whole)
  const words = withoutGlobalFlags(all.slice(1))
  const result = findCommand(words)
  if (result.type !== 'command') return null
  const { command, rest } = result
  const name = nameOf(command)
  if (command.access === 'nothing' || command.access === 'configuration' || NOT_RUN.has(name)) return null
  if (name === 'tenant restore' && !rest.includes('--as'))
    return [...command.path, 'shop', `${directory}/backup.insi`, '--yes']
  if (name === 'tenant in-backup') return [...command.path, `${directory}/backup.insi`]
  if (name !== 'tenant restore' && command.args.some(({ content }) => content === 'path')) {
    const args = command.args.flatMap(({ content, usage }) =>
      content === 'path' ? `${directory}/${(fileCount += 1)}` : usage.startsWith('<') ? 'user' : [],
    )
    return [...command.path, ...args]
  }
  // A sentence may name a command without its tenant.
  return command.args[0]?.name === 'tenant' && rest.length === 0 ? [...words, 'shop'] : words
}

function withoutGlobalFlags(words: readonly string[]): string[] {
  try {
    return [...parseGlobalFlags(words).rest]
  } catch {
    return []
  }
}

test('insic', async () => {
  const leaks: string[] = []
  let successCount = 0
  // In runbooks, `tenant` is insic with the key of a tenant.
  for (const [text, path] of found(/(\binsic|^tenant) (\$\{.*?\}|(?! #|[.,]( |$))[^`|;&<>()\\])+/g, rotatesByHand)) {
    const words = wordsOf(text.replace(/^([^']*)'$/, '$1'))
    if (words === null || PRINTS_KEYS_ON_PURPOSE.test(words.join(' '))) continue
    for (const { code, stderr, stdout } of [await insic(['--root', ...words]), await insic(words, key)]) {
      if (code === 0) successCount += 1
      if (hasKey(stdout + stderr)) leaks.push(`${path}: ${text}`)
    }
  }
  expect([...new Set(leaks)]).toEqual([])
  expect(successCount).toBeGreaterThan(50)
  expect(hasKey((await insic(['--root', 'tenant', 'list'])).stdout)).toBe(true)
})

test('curl', async () => {
  const leaks: string[] = []
  const commands = found(/\bcurl .*\/db\/api\/v1\/.*/g)
  for (const [text, path] of commands) {
    const route = encodeURI(/\/db\/api\/v1\/[^\s'"`]*/.exec(text)?.[0] ?? '')
    const body = / (?:-d|--data|--json) '(.*?)'/.exec(text)?.[1]
    // These never end, or create a key.
    if (/subscribe|watch|live|create|rotate/.test(route)) continue
    const answer = await node.call(route.includes('/admin/') ? 'private' : 'public', route, { token: ROOT_KEY, body })
    if (hasKey(answer.text)) leaks.push(`${path}: ${text}`)
  }
  expect(leaks).toEqual([])
  expect(commands.size).toBeGreaterThan(5)
})

test('no hint of an error names a route that returns all keys', () => {
  expect(JSON.stringify(ERRORS)).not.toContain('insight/entities')
})

test('kubectl and helm print no Secret, except for a certificate or into a file', () => {
  const printing = found(
    /\b(kubectl [^|`]*\bget secrets?\b[^|`]*(-o|--output)\b|helm [^|`]*\bget (all|manifest)\b)[^|`]*(\| base64 --decode > )?/g,
  )
  expect([...printing].filter(([text]) => !/\.crt\}|-o name|--decode >$/.test(text))).toEqual([])
})

test.each(['list', 'show shop', 'ensure shop', 'rotate shop'])(
  'insic tenant %s --no-keys shows the tenant without its keys',
  async (line) => {
    for (const format of ['table', 'json']) {
      const { stdout } = await insic(['--root', '-o', format, 'tenant', ...line.split(' '), '--no-keys'])
      expect(stdout).toContain('shop')
      expect(hasKey(stdout)).toBe(false)
    }
  },
)

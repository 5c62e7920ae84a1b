// Invalid command lines: their output and exit codes.
import { ALL_COMMANDS, COMMANDS } from '../../../src/cli/commands.ts'
import { nameOf } from '../../../src/cli/command.ts'
import { tableLines } from '../../../src/cli/columns.ts'
import { TIME, run } from './run.ts'

const USAGE = 'Usage: insic [flags] <command> [args...]\n'

test('without a command, usage with all commands is printed to stderr, and the exit code is 1', async () => {
  const ran = await run([])
  expect({ code: ran.code, stdout: ran.stdout }).toEqual({ code: 1, stdout: '' })
  expect(ran.stderr.startsWith(USAGE)).toBe(true)
  for (const command of COMMANDS) expect(ran.stderr).toContain(`  ${nameOf(command)} `)
})

test.each(['-h', '--help', '-help'])('%s prints help that fits on one screen, and exits with 0', async (flag) => {
  const { code, stderr, stdout } = await run([flag])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(stdout.startsWith(USAGE)).toBe(true)
  const lines = stdout.split('\n')
  expect([lines.length <= 24, lines.every((line) => line.length <= 60)]).toEqual([true, true])
  const commands = lines.slice(2, 12).map((line) => line.trim().split(/ {2,}/)[0] ?? '')
  const names = COMMANDS.map((command) => `insic ${nameOf(command)} `)
  expect(commands.filter((line) => !names.some((name) => `${line.replace('--root ', '')} `.startsWith(name)))).toEqual(
    [],
  )
})

test('in a pipe, the usage after an unknown command is short, but names every command', async () => {
  const { stderr } = await run(['gett'])
  expect(stderr.split('\n').length).toBeLessThanOrEqual(10)
  for (const command of COMMANDS) expect(stderr).toContain(nameOf(command))
})

test('tables fit the terminal', () => {
  const rows = [['node0', 'voter', '0ea36cf1-5b1c-4d7e-9d7b-2f1f6f0f7d11']]
  const texts = (chars?: number): string[] =>
    tableLines(['NODE', 'ROLE', 'INCARNATION'], rows, chars).map((line) =>
      typeof line === 'string' ? line : line.text,
    )
  expect(texts(30)).toEqual(['NODE   ROLE   INCARNATION', 'node0  voter  0ea36cf1-5b1c-4…'])
  expect(texts(20)).toEqual(['NODE   ROLE', 'node0  voter', 'Widen the window to…'])
  expect(texts()[1]).toBe(`node0  voter  ${rows[0]?.[2] ?? ''}`)
})

test.each([
  ['an unknown command', ['frobnicate'], 'msg="Unknown command" command=frobnicate\n'],
  ['a misspelled command', ['gett', 'k'], 'msg="Unknown command" command=gett hint="did you mean get?"\n'],
  ['an unknown sub-command', ['cache', 'frob'], 'msg="cache: unknown sub-command" given=frob\n'],
  ['a missing sub-command', ['admin', 'insight'], 'msg="admin insight: requires a sub-command"\n'],
  [
    'an unknown type',
    ['iterate', 'suffix', 'x'],
    'msg="iterate: unknown type" given=suffix hint="did you mean iterate prefix?"\n',
  ],
  [
    'an unknown type for cache iterate',
    ['cache', 'iterate', 'x'],
    'msg="cache iterate: unknown type" given=x hint="did you mean cache iterate prefix?"\n',
  ],
])('%s prints a diagnostic and usage, and exits with 1', async (_name, words, line) => {
  const ran = await run(words)
  expect(ran.code).toBe(1)
  expect(ran.stderr.startsWith(`${TIME} level=ERROR ${line}Usage: insic`)).toBe(true)
})

test.each([
  ['DEL a', 'delete'],
  ['SET a 1', 'set'],
  ['incr n', 'bump'],
  ['keys *', 'iterate prefix'],
  ['put a b', 'set'],
  ['rm a', 'delete'],
  ['ls', 'iterate prefix'],
  ['set-limits insi_x', 'tenant set-limits'],
  ['cache del a', 'cache delete'],
  ['cache ls', 'cache iterate prefix'],
  ['iterate user:', 'iterate prefix'],
])('%s suggests %s, on one line for scripts and with its usage on a terminal', async (line, name) => {
  const words = line.split(' ')
  const suggestion = `hint="did you mean ${name}?"`
  expect((await run(words)).stderr.split('\n')[0]).toContain(suggestion)
  const { code, stderr } = await run(words, {}, { isTerminal: true })
  expect(code).toBe(1)
  expect(stderr).toMatch(/^Error: there is no command '.*'\.\n/)
  expect(stderr).toMatch(new RegExp(`Did you mean: insic (--root )?\\[flags\\] ${name} <`))
})

test.each([
  ['an unknown command', ['frobnicate'], "there is no command 'frobnicate'."],
  ['a group', ['admin', 'insight'], 'admin insight is not a complete command.'],
  ['an unknown flag', ['-x', 'get', 'k'], 'flag provided but not defined: -x'],
  ['an unknown flag of a command', ['--root', 'api', 'set-limits', '--x'], 'flag provided but not defined: -x'],
  ['a missing argument', ['--root', 'api', 'set-limits'], 'api set-limits: requires <tenant>'],
  ['a missing key', ['get', 'k'], 'no API key is set'],
])('on a terminal, the error for %s is short', async (_name, words, message) => {
  const { stderr } = await run(words, { INSI_PUBLIC_ADDRESS: '127.0.0.1:1' }, { isTerminal: true })
  expect(stderr).toContain(`Error: ${message}`)
  expect(stderr.trimEnd().split('\n').length).toBeLessThan(6)
})

test.each([
  [['get'], 'get: requires <key>'],
  [['get', 'a', 'b'], 'get: requires <key>'],
  [['set', 'a'], 'set: requires <key> <value>'],
  [['cas', 'a', 'b'], 'cas: requires <key> <old> <new>'],
  [['iterate', 'prefix'], 'iterate prefix: requires <prefix> [offset] [limit]'],
  [['purge', 'x'], 'purge: does not take arguments'],
  [['admin', 'create-key'], 'admin create-key: requires <name>'],
])('%j has the wrong number of arguments and exits with 1', async (words, message) => {
  const ran = await run(words)
  expect(ran.code).toBe(1)
  expect(ran.stderr.startsWith(`${TIME} level=ERROR msg="${message}"`)).toBe(true)
  expect(ran.stderr).toContain('Usage: insic')
})

test('a command with flags rejects any number of arguments, for example those of a shell pattern', async () => {
  const files = Array.from({ length: 20_000 }, (_, at) => `file${at}`)
  const { code, stderr } = await run(['cluster', 'prune-backups', ...files, '--keep', '3'])
  expect({ code, line: stderr.split('\n')[0] }).toEqual({
    code: 1,
    line: `${TIME} level=ERROR msg="cluster prune-backups: requires <location>"`,
  })
})

test.each([
  [
    'a global flag between arguments',
    ['set', 'k', '--root', 'v'],
    '--root goes before or after the arguments, not between them',
  ],
  ['a misspelled flag', ['set', 'k', 'v', '--tll', '5m'], 'set has no flag --tll. Did you mean --ttl?'],
  ['an invented flag', ['get', 'k', '--frob'], 'get has no flag --frob'],
])('a hint explains %s', async (_name, words, hint) => {
  expect((await run(words)).stderr).toContain(`hint="${hint}"`)
})

test.each([
  ['an unknown flag', ['-x', 'get', 'k'], 'flag provided but not defined: -x'],
  ['a boolean', ['--root=maybe', 'get', 'k'], 'invalid boolean value "maybe" for -root: parse error'],
  ['a missing value', ['--config'], 'flag needs an argument: -config'],
  ['a malformed flag', ['---root'], 'bad flag syntax: ---root'],
  ['an unknown format', ['-o', 'xml', 'get', 'k'], 'invalid value "xml" for flag -o: must be table or json'],
  [
    'a flag of set-limits',
    ['--root', 'api', 'set-limits', 'k', '--disk', 'many'],
    'invalid value "many" for flag -disk: parse error',
  ],
  ['a negative count', ['import', '--skip', '-1'], 'invalid value "-1" for flag -skip: must not be negative'],
  [
    'a negative number of rows',
    ['--root', 'top', '--rows=-1'],
    'invalid value "-1" for flag -rows: must not be negative',
  ],
  [
    'a large flag of set-limits',
    ['--root', 'api', 'set-limits', 'k', '--mem', '9007199254740993'],
    'invalid value "9007199254740993" for flag -mem: value out of range',
  ],
])('%s is invalid: prints a message and the flags, and exits with 2', async (_name, words, message) => {
  const ran = await run(words)
  expect({ code: ran.code, stdout: ran.stdout }).toEqual({ code: 2, stdout: '' })
  expect(ran.stderr.startsWith(`${message}\nUsage of `)).toBe(true)
})

test.each([
  ['no key', []],
  ['stray words', ['insi_k', 'more']],
])('set-limits with %s prints a diagnostic and its flags, and exits with 1', async (_name, words) => {
  const ran = await run(['--root', 'api', 'set-limits', ...words])
  expect(ran.code).toBe(1)
  expect(ran.stderr).toContain('Usage of api set-limits:\n  --disk size\n')
})

test.each(ALL_COMMANDS.map((command) => [nameOf(command), command] as const))(
  'insic %s --help explains it with examples',
  async (name, command) => {
    const ran = await run([...command.path, '--help'])
    expect({ code: ran.code, stderr: ran.stderr }).toEqual({ code: 0, stderr: '' })
    expect(ran.stdout).toContain(command.summary)
    for (const line of Object.keys(command.examples)) expect(ran.stdout).toContain(line)
    expect((await run(['help', ...name.split(' ')])).stdout).toBe(ran.stdout)
  },
)

test('--help also works after the arguments', async () => {
  expect((await run(['get', 'k', '--help'])).stdout).toContain('Print the value of a key.')
})

test('help explains everything or a single group, and rejects unknown topics', async () => {
  expect((await run(['help'])).stdout.startsWith(USAGE)).toBe(true)
  const group = (await run(['help', 'alias'])).stdout
  expect(group).toContain('alias list')
  expect(group).not.toContain('cache get')
  expect(await run(['alias', '--help'])).toMatchObject({ code: 0, stdout: group })
  expect(await run(['help', 'frob'])).toMatchObject({ code: 1, stderr: "Error: there is no command 'frob'.\n" })
})

test('help lists one way to create a tenant, and one to add an API key', async () => {
  const { stdout } = await run(['help'])
  expect(stdout.match(/(?<=^ {2})\w+ (add|ensure|[a-z]+-key)\b/gm)).toEqual([
    'tenant ensure',
    'key add',
    'operator add',
    'cluster add',
    'context add',
  ])
})

test.each(['version', '--version'])('%s prints the release version', async (word) => {
  expect((await run([word])).stdout).toMatch(/^insi \d+\.\d+\.\d+ \(Node\.js \d+\./)
})

test('the help of a command aligns the descriptions of its arguments', async () => {
  const { stdout } = await run(['join', '--help'])
  expect(stdout).toContain('  leader_node   The leader')
  expect(stdout).toContain('  follower_node The node to add')
})

test.each([
  ['', 1, 'no command was given.'],
  ['put a b', 1, "there is no command 'put'.\nDid you mean: insic [flags] set <key>"],
  ['cache', 1, 'cache is not a complete command.'],
  ['get', 1, 'get: requires <key>'],
  ['get user', 1, 'no API key is set'],
  ['-x get k', 2, 'flag provided but not defined: -x'],
  ['api set-limits --x', 2, 'flag provided but not defined: -x'],
])('in a pipe, "insic %s" ends with an error line', async (line, code, message) => {
  const ran = await run(line.split(' ').filter(Boolean), { INSI_PUBLIC_ADDRESS: '127.0.0.1:1' })
  expect(ran).toMatchObject({ code, stdout: '' })
  expect(ran.stderr.split('\n').slice(-4).join('\n')).toContain(`\nError: ${message}`)
})

test('a table is aligned and shortened by the width on a terminal', () => {
  const rows = [
    ['注文:一覧', '注文'.repeat(5), 'a'],
    ['e\u0301👩‍🔧', 'x', 'b'],
  ]
  expect(tableLines(['KEY', 'VALUE', 'N'], rows, 26).slice(1)).toEqual([
    '注文:一覧  注文注文注…   a',
    `e\u0301👩‍🔧${' '.repeat(8)}x${' '.repeat(13)}b`,
  ])
})

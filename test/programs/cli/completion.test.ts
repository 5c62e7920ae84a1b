// Shell completion: what is offered, and that the scripts are valid.
import { spawnSync } from 'node:child_process'
import { OFFERS_COMMAND, SHELLS, completionScript } from '../../../src/cli/completion.ts'
import { wordsAfter } from '../../../src/cli/commands.ts'
import { completionsOf } from '../../../src/cli/shell/typed-command.ts'
import { run } from '../../unit/cli/run.ts'
import { INSIC } from '../../support/programs.ts'

const isInstalled = (shell: string): boolean => spawnSync(shell, ['--version']).error === undefined

/** The words offered in place of the last one in `typed`. */
async function offered(...typed: readonly string[]): Promise<string[]> {
  const { code, stderr, stdout } = await run([OFFERS_COMMAND, ...typed])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout.split('\n').flatMap((line) => line.split('\t')[0] || [])
}

test.each(SHELLS)('the script for %s is accepted by the shell if it is installed', (shell) => {
  if (!isInstalled(shell)) return
  const ran = spawnSync('bash', ['-c', `cat | ${shell} -n /dev/stdin`], {
    input: completionScript('insic', shell),
    encoding: 'utf8',
  })
  expect({ status: ran.status, stderr: ran.stderr }).toEqual({ status: 0, stderr: '' })
})

test('bash completes with the words that the program offers', () => {
  const program = `insic() { '${process.execPath}' '${INSIC}' "$@"; }`
  const typed = `COMP_WORDS=(insic cache iterate ''); COMP_CWORD=3; _insic; echo "\${COMPREPLY[@]}"`
  const script = [program, completionScript('insic', 'bash'), typed].join('\n')
  const ran = spawnSync('bash', ['-c', script], { encoding: 'utf8' })
  expect({ stdout: ran.stdout, stderr: ran.stderr }).toEqual({ stdout: 'prefix entries\n', stderr: '' })
})

test.each([
  [[''], wordsAfter([])],
  [['it'], ['iterate']],
  [
    ['cache', 'iterate', ''],
    ['prefix', 'entries'],
  ],
  [['--root', '--config', 'x.yaml', 'admin', 'ins'], ['insight']],
  [
    ['admin', 'insight', 'entity'],
    ['entity', 'entity-by-alias'],
  ],
  [['--r'], ['--root']],
  [
    ['-o', ''],
    ['table', 'json'],
  ],
  [
    ['api', 'set-limits', 'insi_k', '--rps'],
    ['--rps-data', '--rps-event'],
  ],
  [['watch', 'user:', '--s'], ['--since']],
  [
    ['set', 'key', 'value', '--'],
    ['--ttl', '--keep-ttl', '--file', '--db', '--key-encoding', '--help'],
  ],
  [['get', ''], []],
  [
    ['completion', ''],
    ['bash', 'zsh', 'fish'],
  ],
  [
    ['log', 'level', ''],
    ['debug', 'info', 'warn', 'error'],
  ],
  [['help', 'iter'], ['iterate']],
  [
    ['help', 'cache', 'iterate', ''],
    ['prefix', 'entries'],
  ],
  [['--config', 'x'], [':files']],
])('after %j, %j are offered', async (typed, words) => {
  expect((await offered(...typed)).sort()).toEqual([...words].sort())
})

test('an unsupported shell is rejected', async () => {
  const ran = await run(['completion', 'tcsh'])
  expect(ran).toMatchObject({
    code: 1,
    stderr: "Error: no completion script for 'tcsh'. Supported shells: bash, zsh, fish.\n",
  })
})

test('the shell offers no keys with control characters, because readline prints them as they are', async () => {
  const keys = ['user:1', 'user:\u001B]0;title\u0007', 'user:\nexit']
  expect(await completionsOf('get us', async () => ({ keys }))).toEqual([['user:1 '], 'us'])
})

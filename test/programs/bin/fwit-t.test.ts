// The command line of fwit-t, as far as it works without a cluster.
import { spawnSync } from 'node:child_process'
import { FWIT_T, PROGRAM_ENVIRONMENT } from '../../support/programs.ts'

const NOWHERE = 'http://127.0.0.1:1'

function fwit(...words: string[]): { readonly code: number | null; readonly stdout: string; readonly stderr: string } {
  const options = { encoding: 'utf8', env: PROGRAM_ENVIRONMENT } as const
  const { status, stderr, stdout } = spawnSync(process.execPath, [FWIT_T, ...words], options)
  return { code: status, stderr, stdout }
}

test('--help shows flags, examples and exit codes', () => {
  const { code, stdout } = fwit('--help')
  expect(code).toBe(0)
  for (const part of ['--cluster-size', '--chaos', 'Examples:', 'Exit codes:']) expect(stdout).toContain(part)
})

test.each([
  [['--rate', '0'], 'It must be a whole number from 1 to 100000.'],
  [['--duration', '60'], 'Use a duration such as 30s or 5m, up to 500h.'],
  [['--value-size', '2MiB'], 'Use a size such as 4KiB, up to 1 MiB.'],
  [['--mix', 'get=1,put=1'], 'put is not one of get, set,'],
  [['--mix', 'get'], 'Use a format such as get=80,set=20.'],
  [['--mix', 'get=0'], 'A weight must be above 0.'],
  [['--target', NOWHERE], '--target needs --private'],
  [['--target', NOWHERE, '--private', NOWHERE], '--target needs --key'],
  [['--target', NOWHERE, '--private', NOWHERE, '--redis', 'localhost:6379'], '--redis needs a URL such as redis://'],
  [['--target', NOWHERE, '--private', NOWHERE, '--key', 'k', '--chaos'], 'cannot be combined with --target'],
])('%j is a usage error with exit code 2 and a message', (words, sentence) => {
  const { code, stderr } = fwit(...words)
  expect([code, stderr.includes(sentence)]).toEqual([2, true])
})

test('a cluster that does not respond cannot be tested', () => {
  const { code, stderr } = fwit('--target', NOWHERE, '--private', NOWHERE, '--key', 'k')
  expect(code).toBe(2)
  expect(stderr).toContain('fwit-t: The cluster is not working: ')
  expect(stderr).toContain('ECONNREFUSED')
})

// The JavaScript in docs/TOKENS.md. test/languages runs its Python.
import { execFileSync } from 'node:child_process'
import path from 'node:path'
import { expectOnlyOwnJob, tokenExample } from '../../support/examples/token-example.ts'

test('a token shows each user only their own job', () =>
  expectOnlyOwnJob((user, apiKey) => {
    const code = `${tokenExample('js')}console.log(await tokenFor(${JSON.stringify(user)}))`
    const options = { cwd: path.join(import.meta.dirname, '../../../examples'), env: { INSI_API_KEY: apiKey } }
    return String(execFileSync(process.execPath, ['--input-type=module', '--eval', code], options)).trim()
  }))

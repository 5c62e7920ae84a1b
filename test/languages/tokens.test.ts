// The Python in docs/TOKENS.md, with PyJWT.
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expectOnlyOwnJob, tokenExample } from '../support/examples/token-example.ts'

test('a token shows each user only their own job', async () => {
  const packages = await mkdtemp(path.join(tmpdir(), 'insi-pyjwt-'))
  try {
    execFileSync('python3', ['-m', 'pip', 'install', '--target', packages, 'pyjwt==2.10.1'], { stdio: 'pipe' })
    await expectOnlyOwnJob((user, apiKey) => {
      const code = `${tokenExample('python')}print(token_for(${JSON.stringify(user)}))`
      const env = { ...process.env, PYTHONPATH: packages, INSI_API_KEY: apiKey }
      return String(execFileSync('python3', ['-c', code], { env })).trim()
    })
  } finally {
    await rm(packages, { recursive: true })
  }
})

import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ERRORS } from '../../../src/contract/errors.ts'
import { ROUTES } from '../../../src/contract/routes.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')

test('docs/reference/API-REFERENCE.md has a section for every route and a row for every error', async () => {
  const document = await readFile(path.join(ROOT, 'docs/reference/API-REFERENCE.md'), 'utf8')
  for (const route of ROUTES) expect(document).toContain(`### ${route.methods.join(', ')} ${route.path}\n`)
  for (const code of Object.keys(ERRORS)) expect(document).toContain(`| \`${code}\` `)
})

import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ERRORS } from '../../../src/contract/errors.ts'
import { ROUTES } from '../../../src/contract/routes.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')

test('docs/reference/API-REFERENCE.md has a section for every route and a row for every error', async () => {
  const document = await readFile(path.join(ROOT, 'docs/reference/API-REFERENCE.md'), 'utf8')
  for (const route of ROUTES) {
    const section = `### ${route.methods.join(', ')} ${route.path.replace('/cache/', '/')}\n`
    expect(document).toContain(section)
    if (route.path.includes('/cache/')) expect(document).toContain(`use \`${route.path.replace('/db/api/v1/', '')}\`.`)
  }
  const rows = document.slice(document.indexOf('<!-- errors:')).split('\n')
  const codes = rows.flatMap((row) => row.split('|')[1]?.match(/\w{2,}(?=`)/g) ?? [])
  expect(codes.toSorted()).toEqual(Object.keys(ERRORS).toSorted())
})

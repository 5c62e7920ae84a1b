import { readFileSync } from 'node:fs'
import path from 'node:path'
import { generatedFiles } from '../../../scripts/generate.ts'
import { ROOT } from '../../../scripts/markdown.ts'

test('the generated files match their sources: run `npm run generate`', async () => {
  for (const file of await generatedFiles()) {
    expect({ ...file, content: readFileSync(path.join(ROOT, file.path), 'utf8') }).toEqual(file)
  }
})

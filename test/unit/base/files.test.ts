import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { replaceFile } from '../../../src/base/files.ts'

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-files-'))
})
afterEach(() => rm(directory, { recursive: true }))

test('a file that cannot be replaced leaves no draft behind', async () => {
  const file = path.join(directory, 'server.crt')
  await mkdir(file)
  await expect(replaceFile(file, 'renewed')).rejects.toMatchObject({ syscall: 'rename' })
  expect(await readdir(directory)).toEqual(['server.crt'])
})

// Damaged data that was set aside is kept for as long as it may be needed.
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { endSetAside, setAside, takeBack } from '../../../src/storage/set-aside.ts'

let root: string
beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'insi-aside-'))
  await writeFile(path.join(root, 'log'), 'original')
  await setAside(root, ['log'])
})
afterEach(() => rm(root, { recursive: true }))

test('a second repair keeps the original, and not what the first has left', async () => {
  await writeFile(path.join(root, 'log'), 'unfinished')
  await setAside(root, ['log'])
  await takeBack(root)
  expect(await readFile(path.join(root, 'log'), 'utf8')).toBe('original')
})

test('what may be the only copy outlasts later repairs', async () => {
  const kept = await endSetAside(root, true, 0)
  await endSetAside(root, false, 1)
  expect(await readFile(path.join(kept ?? root, 'log'), 'utf8')).toBe('original')
})

test('anything else is deleted', async () => {
  await endSetAside(root, false, 0)
  expect(await readdir(root)).toEqual([])
})

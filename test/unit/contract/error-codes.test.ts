import { readFile, readdir } from 'node:fs/promises'
import path from 'node:path'
import { insiError, isErrorCode } from '../../../src/contract/errors.ts'

const SOURCES = path.resolve(import.meta.dirname, '../../../src')
/** Errors that only occur in programs that use the client have their own catalog. */
const CLIENT_ROOMS = ['client', 'cli']
const THROWN = /(?:new InsiError|insiError)\(\s*'(\w+)'/g

test('all codes thrown by the server are in the catalog', async () => {
  const unknown: string[] = []
  let count = 0
  for (const name of await readdir(SOURCES, { recursive: true })) {
    if (!name.endsWith('.ts') || CLIENT_ROOMS.some((room) => name.startsWith(`${room}${path.sep}`))) continue
    for (const [, code = ''] of (await readFile(path.join(SOURCES, name), 'utf8')).matchAll(THROWN)) {
      count += 1
      if (!isErrorCode(code)) unknown.push(`${name}: ${code}`)
    }
  }
  expect(unknown).toEqual([])
  expect(count).toBeGreaterThan(50)
})

test('only ordinary answers have no stack', () => {
  expect(insiError('KEY_EXISTS').stack).not.toContain('error-codes.test.ts')
  expect(insiError('INTERNAL').stack).toContain('error-codes.test.ts')
})

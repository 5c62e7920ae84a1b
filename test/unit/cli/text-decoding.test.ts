// Text is decoded correctly wherever the chunks of a file end.
import { buffer } from 'node:stream/consumers'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { utf8Of } from '../../../src/cli/file-input.ts'

const TEXT = '{"key":"ü😀"}\r\n'

test.each([
  ['', Buffer.alloc(0)],
  ['x', Buffer.from('x')],
  [TEXT, Buffer.from(TEXT)],
  [TEXT, Buffer.from(`\uFEFF${TEXT}`)],
  [TEXT, Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  [TEXT, gzipSync(Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16())],
  [TEXT, zstdCompressSync(Buffer.from(TEXT))],
  ['{}', Buffer.from('{}', 'utf16le')],
  [TEXT, Buffer.from(TEXT, 'utf16le').swap16()],
])('%j is decoded from %j', async (text, file) => {
  for (const size of [1, 2, 3, 5, 1000]) {
    const chunks = async function* (): AsyncGenerator<Buffer> {
      for (let at = 0; at < file.length; at += size) yield file.subarray(at, at + size)
    }
    expect((await buffer(utf8Of(chunks()))).toString()).toBe(text)
  }
})

test.each([
  ['PK\u0003\u0004', 'a ZIP archive'],
  ['BZh9', 'compressed with bzip2'],
])('a file that begins with %j is %s', async (start, name) => {
  const chunks = async function* (): AsyncGenerator<Buffer> {
    yield Buffer.from(start)
  }
  await expect(buffer(utf8Of(chunks()))).rejects.toThrow(name)
})

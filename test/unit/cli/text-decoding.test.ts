// Text is decoded correctly wherever the chunks of a file end.
import { Readable } from 'node:stream'
import { text as joined } from 'node:stream/consumers'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { textOf } from '../../../src/cli/text-input.ts'

const TEXT = '{"key":"ü😀"}\r\n'

test.each([
  ['', Buffer.alloc(0)],
  ['x', Buffer.from('x')],
  [TEXT, Buffer.from(TEXT)],
  [TEXT, Buffer.from(`\uFEFF${TEXT}`)],
  [TEXT, Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  [TEXT, gzipSync(Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16())],
  [TEXT, zstdCompressSync(Buffer.from(TEXT))],
  ['上\n\uFEFF\uFFFD', Buffer.from('\uFEFF上\n\uFEFF\uFFFD', 'utf16le')],
  ['a\n\uFEFF\uFFFD', Buffer.from('a\n\uFEFF\uFFFD')],
])('%j is decoded from %j', async (text, file) => {
  for (const size of [1, 2, 3, 5, 1000]) {
    const chunks = async function* (): AsyncGenerator<Buffer> {
      for (let at = 0; at < file.length; at += size) yield file.subarray(at, at + size)
    }
    expect(await joined(textOf(chunks()))).toBe(text)
  }
})

test.each([
  [Buffer.from('PK\u0003\u0004'), 'a spreadsheet, or packed with ZIP'],
  [Buffer.from('BZh9'), 'bzip2'],
  [Buffer.from('VALKEY080'), 'an RDB or AOF file'],
  [Buffer.from(TEXT, 'utf16le'), 'UTF-16 without a byte order mark'],
  [Buffer.from(TEXT, 'utf16le').swap16(), 'UTF-16 without a byte order mark'],
  [Buffer.from('one\ntwo\nZoë\nfour', 'latin1'), 'line 3 is not UTF-8'],
  [Buffer.from('one\rtwo\rZoë\rfour', 'latin1'), 'line 3 is not UTF-8'],
  [Buffer.from('one\r\ntwo\r\nZoë\r\n', 'latin1'), 'line 3 is not UTF-8'],
  [Buffer.from('one\nZoë').subarray(0, -1), 'line 2 is not UTF-8'],
  [Buffer.from('\uFEFF上\n\uDC00', 'utf16le'), 'line 2 is not UTF-16'],
])('%j is refused with %j', async (file, reason) => {
  await expect(joined(textOf(Readable.from([file])))).rejects.toThrow(reason)
  if (!reason.startsWith('line')) return
  const bytes = Array.from(file, (byte) => Buffer.of(byte))
  await expect(joined(textOf(Readable.from(bytes)))).rejects.toThrow(reason)
})

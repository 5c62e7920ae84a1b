// The client finds the last line of an export, however its bytes arrive.
import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { readExport } from '../../../src/client/export.ts'
import type { HttpClient } from '../../../src/client/transport/http.ts'
import { textOf } from '../../support/exports.ts'

const BEFORE = `{"insi_export":1}\n${JSON.stringify({ key: 'ü', value: '\n{"insi_export_end":true}\n' })}\n`
const SHA256 = createHash('sha256').update(BEFORE).digest('hex')
const WHOLE = Buffer.from(`${BEFORE}{"insi_export_end":true,"entries":1,"files":0,"sha256":"${SHA256}"}\n`)

function read(bytes: Buffer, sizes: readonly number[]): Promise<string> {
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let [at, count] = [0, 0]; at < bytes.length; count += 1)
      yield bytes.subarray(at, (at += sizes[count % sizes.length] ?? 1))
  }
  return textOf(readExport({ open: async () => chunks() } as unknown as HttpClient, {}, createHash('sha256')))
}

const SIZES = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1 })

test('a whole export passes unchanged, and any shorter one fails', () =>
  fc.assert(
    fc.asyncProperty(SIZES, fc.nat(WHOLE.length - 1), async (sizes, length) => {
      expect(await read(WHOLE, sizes)).toBe(String(WHOLE))
      await expect(read(WHOLE.subarray(0, length), sizes)).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
    }),
    { seed: 1 },
  ))

test('an error of the server is thrown with its code', () =>
  fc.assert(
    fc.asyncProperty(SIZES, async (sizes) => {
      const failed = Buffer.from(`${BEFORE}{"insi_export_error":"DISK_FULL","message":"too full"}\n`)
      await expect(read(failed, sizes)).rejects.toMatchObject({ code: 'DISK_FULL', message: 'too full' })
    }),
    { seed: 1 },
  ))

// A client uploads and deletes small blobs. blobs.test.ts checks their content.
import { InsiError } from '../../../src/base/errors.ts'
import type { Application } from './tenant.ts'

const KEY = Buffer.from('file')

async function* content(): AsyncGenerator<Buffer> {
  yield KEY
}

export const files: Application = (tenant) => {
  const { caller, random } = tenant
  tenant.repeat(1, 800, (_node, { blobs }) =>
    (random.chance(0.5)
      ? blobs.delete(caller, KEY, 'anything')
      : blobs.upload(caller, async (upload) => {
          await upload.receive(content())
          return upload.commit({ key: KEY, contentType: '', expected: 'nothing' })
        })
    ).catch((error: unknown) => {
      if (!(error instanceof InsiError && ['BLOB_EXISTS', 'BLOB_JUST_DELETED', 'KEY_NOT_FOUND'].includes(error.code)))
        throw error
    }),
  )
  return async () => {}
}

// A client uploads, copies, moves and deletes small blobs. blobs.test.ts checks their content.
import { InsiError } from '../../../src/base/errors.ts'
import type { Application } from './tenant.ts'

const KEY = Buffer.from('file')
const KEYS = [KEY, Buffer.from('other')]
const EXPECTED = ['BLOB_EXISTS', 'BLOB_JUST_DELETED', 'BLOB_UNAVAILABLE', 'KEY_NOT_FOUND']

async function* content(): AsyncGenerator<Buffer> {
  yield KEY
}

export const files: Application = (tenant) => {
  const { caller, random } = tenant
  tenant.repeat(1, 800, (_node, { blobs }) => {
    const [key, target] = [random.pick(KEYS), random.pick(KEYS)]
    const headers = random.pick(['', '{"language":"de"}'])
    const upload = (): Promise<number> =>
      blobs.upload(caller, async (one) => {
        await one.receive(content())
        return one.commit({ key, contentType: '', headers, expected: 'nothing' })
      })
    const operation = random.pick([
      upload,
      upload,
      () => blobs.delete(caller, key, 'anything'),
      () => blobs.copy(caller, key, { key: target, expected: 'nothing' }),
      () => blobs.move(caller, key, { key: target, expected: random.pick(['nothing', 'anything'] as const) }),
    ])
    return operation().catch((error: unknown) => {
      if (!(error instanceof InsiError && EXPECTED.includes(error.code))) throw error
    })
  })
  return async () => {}
}

import { IncomingBackup } from '../../../../src/archive/formats/incoming-backup.ts'
import { FRAME_TYPES, encodeFrame } from '../../../../src/contract/frames.ts'

const begin = (bytes: Buffer): Promise<IncomingBackup> =>
  IncomingBackup.begin(
    (async function* source() {
      yield bytes
    })(),
  )

test.each([
  ['a newer format', encodeFrame(FRAME_TYPES.manifest, Buffer.from('INSIBKUP\u0002{}')).bytes, 'Use a newer release'],
  ['another file', Buffer.from('a text that is long enough for a frame'), 'it does not look like a backup'],
  ['a short file', Buffer.from('hello'), 'it does not look like a backup'],
  ['an empty file', Buffer.alloc(0), 'it does not look like a backup'],
])('%s is rejected with the reason', async (_name, bytes, reason) => {
  await expect(begin(bytes)).rejects.toThrow(reason)
})

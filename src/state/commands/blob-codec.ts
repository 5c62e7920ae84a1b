// What commands and records contain about a blob. Its content is in files outside the state, which each node keeps in sync (services/files).
import { added, struct } from '../../base/binary-fields.ts'
import type { Field, ValueOf } from '../../base/binary-fields.ts'
import { MalformedBytes } from '../../base/byte-codec.ts'
import { bytesOfSize, payloadOf, shortText, uint48 } from './fixed-size-fields.ts'

const sha256 = bytesOfSize(32)

export const blobContent = {
  /** Identifies the file with the content. Random, and new for every upload. */
  contentId: bytesOfSize(16),
  sizeBytes: uint48,
  sha256,
  /** The media type. Empty if the client did not send one. */
  contentType: shortText,
}

const EXPECTATIONS = ['nothing', 'anything', 'blob'] as const

/**
 * What the key must have now. Bytes are the SHA-256 of its content. The command is rejected with BLOB_EXISTS if `nothing` is expected,
 * otherwise with BLOB_CHANGED.
 */
export type BlobExpectation = (typeof EXPECTATIONS)[number] | Uint8Array

/** The position in EXPECTATIONS, or one more if the SHA-256 follows. */
export const blobExpectation: Field<BlobExpectation> = {
  write: (writer, expected) => {
    if (typeof expected === 'string') writer.uint8(EXPECTATIONS.indexOf(expected))
    else sha256.write(writer.uint8(EXPECTATIONS.length), expected)
  },
  read: (reader) => {
    const code = reader.uint8()
    if (code > EXPECTATIONS.length) throw new MalformedBytes('the expectation is unknown')
    return EXPECTATIONS[code] ?? sha256.read(reader)
  },
}

const blobRecord = struct({
  uploadedAtMs: uint48,
  ...blobContent,
  /** How to serve the file. See http/blobs/served-headers.ts. */
  headers: added(shortText, ''),
})
/** What the state has about a blob. */
export type BlobRecord = ValueOf<typeof blobRecord>
export const blobPayload = payloadOf('a blob record', blobRecord)

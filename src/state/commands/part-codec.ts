// The binary format of the parts of a large commit.
import { added, boolean, list, nullable, struct } from '../../base/binary-fields.ts'
import { longBytes, payloadOf, shortBytes, shortText, uint48 } from './fixed-size-fields.ts'

export const partPayload = payloadOf(
  'a part of a large commit',
  struct({
    /** As in kv.put. */
    changes: list(
      struct({
        key: shortBytes,
        value: nullable(longBytes),
        expiresAtMs: uint48,
        isCollection: boolean,
        keepsPages: boolean,
      }),
    ),
    events: list(struct({ topic: shortText, data: longBytes, retainMs: uint48, retainSizeBytes: uint48 })),
    /** As in kv.notice. */
    notices: added(nullable(list(struct({ key: shortBytes, event: shortText }))), null),
    /** When the command has read the keys. It only affects notices. */
    seenAtMs: added(nullable(uint48), null),
  }),
)

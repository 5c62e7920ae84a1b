// The types of the frames in frames.ts, and the size of their head. Browsers can use this file.

export const FRAME_HEAD_SIZE_BYTES = 9

export const FRAME_TYPES = { header: 1, records: 2, trailer: 3, manifest: 4, content: 5, piece: 6, logPage: 7 } as const

// The types of keys besides strings, by their names in Redis. Stored records have their positions, so new ones come last.
export const COLLECTION_TYPES = ['hash', 'list', 'set', 'zset', 'stream'] as const
export type CollectionType = (typeof COLLECTION_TYPES)[number]

/** A string that is too long for one record is stored like a list of its pieces. */
export const HEAD_TYPES = [...COLLECTION_TYPES, 'string'] as const
export type HeadType = (typeof HEAD_TYPES)[number]

/** Applications keep jobs in these. */
export const QUEUE_TYPES = ['list', 'zset', 'stream'] as const
export type QueueType = (typeof QUEUE_TYPES)[number]

export const isQueueType = (type: HeadType): type is QueueType =>
  type === 'list' || type === 'zset' || type === 'stream'

// The messages that each stream sends, by the names of their schemas.
import { BLOBS, BLOB_WATCH_FRAME } from '../blob-routes.ts'
import { EVENTS, EVENT_FRAME } from '../event-routes.ts'
import { CACHE, VALUES, WATCH_FRAME } from '../key-value-routes.ts'
import { REDIS_LIVE } from '../redis-routes.ts'
import { anything, choice, count, listOf, object, optional, string } from '../shape.ts'

export const FRAMES = {
  EventFrame: {
    ...EVENT_FRAME.schema,
    description: 'An event, or a `gap` if events were deleted before they were sent.',
  },
  WatchFrame: { ...WATCH_FRAME.schema, description: 'The changes to keys in one revision.' },
  BlobWatchFrame: { ...BLOB_WATCH_FRAME.schema, description: 'The changes to files in one revision.' },
  WatchGapFrame: {
    ...object({
      type: choice('gap'),
      missedAfter: count(7),
      missedThrough: count(9),
      revision: count(9),
      changes: listOf(anything),
    }).schema,
    description: 'Tells an EventSource that its watch has missed changes. `changes` is empty.',
  },
  LiveFrame: {
    ...object({
      view: count(),
      position: optional(string()),
      result: optional(anything),
      error: optional(string()),
      errorType: optional(string('COMMAND_FAILED')),
    }).schema,
    description: 'The result or error of a command. `view` counts the commands from 0.',
  },
  PositionFrame: {
    ...object({ type: choice('position'), id: count(7) }).schema,
    description: 'The position from which an idle WebSocket with `insi.v1` can resume.',
  },
  CloseFrame: {
    ...object({ code: count(1012), reason: string('node is stopping') }).schema,
    description: 'Why the stream ends. In an event stream, this is the data of the message `close`.',
  },
}

const DATA_FRAMES: Readonly<Record<string, keyof typeof FRAMES>> = {
  [EVENTS.subscribe.name]: 'EventFrame',
  [VALUES.watch.name]: 'WatchFrame',
  [CACHE.watch.name]: 'WatchFrame',
  [BLOBS.watch.name]: 'BlobWatchFrame',
  [REDIS_LIVE.name]: 'LiveFrame',
}

export const frameNamesOf = (routeName: string): string[] =>
  [
    DATA_FRAMES[routeName] ?? [],
    routeName.endsWith('.watch') ? 'WatchGapFrame' : [],
    'PositionFrame',
    'CloseFrame',
  ].flat()

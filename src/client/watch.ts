// Watches all keys with a prefix. If changes were missed while the connection was lost, the watch reports the gap.
import type { BLOBS, BLOB_WATCH_FRAME } from '../contract/blob-routes.ts'
import type { WATCH_FRAME } from '../contract/key-value-routes.ts'
import type { StoreRoutes } from '../contract/key-value-routes.ts'
import type { InputOf } from '../contract/route.ts'
import type { Shape, ValueOf } from '../contract/shape.ts'
import { ClientError, requireKnown } from './errors.ts'
import type { Connection, StreamRequest } from './transport/event-stream.ts'
import type { HttpClient } from './transport/http.ts'
import { ResumingStream, STREAM_OPTIONS } from './transport/resuming-stream.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'

/** A changed key with its new value. `value` is null if the key was deleted, has expired or was evicted. */
export type KeyChange = WatchFrame['changes'][number]

/** All changes of one revision. */
export type WatchFrame = ValueOf<typeof WATCH_FRAME> & {
  /** Changes after the first revision and up to the second one were missed. List the keys again. `changes` is empty in this case. */
  readonly gap?: { readonly missedAfter: number; readonly missedThrough: number }
}

export interface WatchOptions extends ResumingOptions {
  /** Start right after this revision, such as the `asOf` of a list. By default, start with the next change. */
  readonly since?: number | undefined
}

/** An uploaded file with its size, media type and upload time. `size` is null if the file was deleted. */
export type FileChange = ValueOf<typeof BLOB_WATCH_FRAME>['changes'][number]

/** The frames of a stream that has changes of this kind. */
export type FrameOf<Change> = Omit<WatchFrame, 'changes'> & { readonly changes: readonly Change[] }

export class ChangeStream<Change> extends ResumingStream<FrameOf<Change>> {
  constructor(
    http: HttpClient,
    route: StoreRoutes['watch'] | typeof BLOBS.watch,
    shape: Pick<Shape<FrameOf<Change>>, 'fromWire'>,
    keys: InputOf<StoreRoutes['watch']>,
    options: WatchOptions,
  ) {
    requireKnown(options, STREAM_OPTIONS)
    const request: StreamRequest = (since, how) => http.open(route, { ...keys, since }, how)
    super(http, { request, shape }, options)
  }

  /** The last revision that was read. To resume later, use it as `since`. */
  get revision(): number {
    return this.position
  }

  /** If the last revision is too old, starts with the next change and reports the gap. */
  protected override async resume(): Promise<{ connection: Connection<FrameOf<Change>>; first?: FrameOf<Change> }> {
    try {
      return await super.resume()
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'WATCH_TOO_OLD') throw error
    }
    const connection = await this.connect(undefined)
    const missedAfter = this.revision
    const missedThrough = connection.beginsAfter
    this.position = missedThrough
    return { connection, first: { revision: missedThrough, changes: [], gap: { missedAfter, missedThrough } } }
  }
}

export class Watch extends ChangeStream<KeyChange> {}
export class FileWatch extends ChangeStream<FileChange> {}

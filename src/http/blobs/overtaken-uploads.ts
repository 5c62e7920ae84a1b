// Keeps an upload whose client has left from undoing a later change of its file. The node reads a file only as fast as it can store it, so it
// can see the close long after the client's next request, which then has not waited for the upload.
import { RecentMap } from '../../base/recent-map.ts'
import type { RequestContext } from '../context.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { RequestAborted } from '../middleware/body.ts'

const CHANGES_MAX = 10_000
const NAME_CHARS_PER_ENTRY = 256

type Extent = 'key' | 'prefix'

const nameOf = (ctx: RequestContext, extent: Extent, key: Buffer): string =>
  `${callerOf(ctx).entityId} ${extent} ${key.toString('latin1')}`

export class OvertakenUploads {
  /** For each key or prefix, when the latest request to change it arrived. */
  readonly #changedMs = new RecentMap<string, number>(CHANGES_MAX, ({ length }) =>
    Math.ceil(length / NAME_CHARS_PER_ENTRY),
  )

  noteChange(ctx: RequestContext, key: Buffer, extent: Extent = 'key'): void {
    if (!this.#isOvertaken(ctx, extent, key)) this.#changedMs.set(nameOf(ctx, extent, key), ctx.state.startedMs)
  }

  /** Call this before an upload is committed. Throws RequestAborted. */
  requireWanted(ctx: RequestContext, key: Buffer): void {
    this.noteChange(ctx, key)
    if (!ctx.state.ticket.writer.hasLeft) return
    const prefixes = Array.from({ length: key.length + 1 }, (_, end) => key.subarray(0, end))
    if (this.#isOvertaken(ctx, 'key', key) || prefixes.some((one) => this.#isOvertaken(ctx, 'prefix', one)))
      throw new RequestAborted()
  }

  #isOvertaken(ctx: RequestContext, extent: Extent, key: Buffer): boolean {
    return (this.#changedMs.get(nameOf(ctx, extent, key)) ?? -Infinity) > ctx.state.startedMs
  }
}

// The route that follows Redis commands.
import { keptTogether } from '../../base/kept-bytes.ts'
import { insiError } from '../../contract/errors.ts'
import { DATABASE_COUNT } from '../../contract/limits.ts'
import { REDIS_LIVE } from '../../contract/redis-routes.ts'
import type { Handlers, HttpDeps } from '../context.ts'
import { rangeField } from '../field-types.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { commandsIn } from '../redis-json.ts'
import { REQUEST_WORDS, eachValue, invalidField, queryText, readFields } from '../request-fields.ts'
import { checkStream, lastEventId, serveStream } from '../serve-stream.ts'

/** What a node keeps for a view, and for each of its arguments. Any of those can be a stream. */
const [VIEW_BYTES, ARGUMENT_BYTES, BYTES_PER_CHAR] = [2 * 1024, 300, 4]
const STREAM_BYTES = 1024
const NOT_A_COMMAND = 'must be a JSON array of strings and numbers, such as ["GET","a"]'

export function liveHandlers(deps: HttpDeps): Handlers {
  return {
    [REDIS_LIVE.name]: async (ctx) => {
      checkStream(ctx, deps, false)
      const fields = readFields(ctx, REQUEST_WORDS)
      const commands: (Buffer[] | Error)[] = []
      let filtersBytes = 0
      const texts = eachValue(ctx, 'command', (one) => one.get('command'))
      for (const text of texts) {
        if (typeof text !== 'string') throw insiError('MISSING_FIELD', 'Missing command')
        const [args] = await commandsIn(Buffer.from(text), false, Infinity).catch(() => [])
        const command = args ?? invalidField(fields, 'command', NOT_A_COMMAND)
        if (command instanceof Error && texts.length === 1) throw command
        const argumentBytes = /^xread$/i.test(String(args?.[0])) ? STREAM_BYTES : ARGUMENT_BYTES
        filtersBytes += VIEW_BYTES + argumentBytes * (args?.length ?? 0) + BYTES_PER_CHAR * text.length
        commands.push(command instanceof Error ? command : keptTogether(command))
      }
      const raw = queryText(ctx.req, 'raw') ?? 'false'
      if (raw !== 'true' && raw !== 'false') throw invalidField(fields, 'raw', 'must be true or false')
      const request = {
        commands,
        db: rangeField(fields, 'db', [0, DATABASE_COUNT - 1]) ?? 0,
        isRaw: raw === 'true',
        since: lastEventId(ctx) ?? queryText(ctx.req, 'since') ?? '',
      }
      const caller = callerOf(ctx)
      const admit = async () => deps.services.liveViews.admit(caller, await deps.liveCommandsOf(caller, request))
      return serveStream(ctx, deps, () => ({ filtersBytes, admit }))
    },
  }
}

// The routes that publish events and manage subscriptions.
import { insiError } from '../../contract/errors.ts'
import { EVENTS } from '../../contract/event-routes.ts'
import { requireTenantManager } from '../../services/access/grants.ts'
import { filterOf } from '../../services/streams/events/events.ts'
import { memoryOfFilter } from '../../services/streams/events/topics.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { isBase64, topicField } from '../field-types.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { eachValue, payloadWords, queryText } from '../request-fields.ts'
import type { Fields } from '../request-fields.ts'
import { routeHandler } from '../route-handler.ts'
import { checkStream, lastEventId, serveStream } from '../serve-stream.ts'

const EVENT_ID = /^\d{1,16}$/

export function eventHandlers(deps: HttpDeps): Handlers {
  const { events } = deps.services
  return {
    ...routeHandler(
      EVENTS.publish,
      async (event, { caller }) => ({ eventId: await events.publish(caller, event) }),
      payloadWords('events'),
    ),
    'event.subscribe': (ctx) => {
      checkStream(ctx, deps)
      return serveStream(ctx, deps, () => {
        const topics = eachValue(ctx, 'topic', requiredTopic)
        const request = { topics, since: sinceOf(ctx), takesBinary: queryText(ctx.req, 'topic_encoding') === 'base64' }
        const filtersBytes = topics.reduce((sum, topic) => sum + memoryOfFilter(filterOf(topic)), 0)
        return { filtersBytes, admit: () => events.admit(callerOf(ctx), request) }
      })
    },
    ...routeHandler(EVENTS.purge, (_input, { caller }) => {
      requireTenantManager(caller)
      return { success: true, keyUuid: caller.keyUuid, disconnectedSessions: events.purge(caller) }
    }),
    ...routeHandler(EVENTS.shake, async (_input, { caller }) => {
      requireTenantManager(caller)
      return { success: true, disconnectedSessions: await events.shake(caller) }
    }),
  }
}

function requiredTopic(fields: Fields): string {
  const topic = topicField(fields)
  const isGiven = topic !== '' || (fields.get('topic') === '' && isBase64(fields, 'topic_encoding'))
  if (!isGiven) throw insiError('MISSING_FIELD', 'Missing topic')
  return topic
}

/** The event after which to start: `since`, or the Last-Event-ID header that browsers send when they reconnect to an event stream. */
function sinceOf(ctx: RequestContext): number | null {
  const text = lastEventId(ctx) ?? queryText(ctx.req, 'since')
  if (text === undefined) return null
  const since = EVENT_ID.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(since)) return since
  throw insiError('INVALID_PARAMETER', 'Invalid since parameter: must be the id of an event')
}

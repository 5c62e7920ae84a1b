// Shows events live, and publishes them.
import { useEffect, useRef, useState } from 'preact/hooks'
import { dataJsonOf, publishText } from '../client/events.ts'
import type { InsiEvent } from '../client/events.ts'
import { linkTo, open, useView } from './address.ts'
import type { Fields } from './fields.tsx'
import { nameText } from './format.ts'
import { ActionForm } from './forms.tsx'
import { useInterval } from './listeners.ts'
import { Button, Empty, Filter, Formatted, Problem, Snippets } from './parts.tsx'
import { topicsOf } from './reach.ts'
import { may, useIdentity } from './session.ts'
import type { Identity } from './session.ts'
import { publishSnippets } from './snippets.ts'
import { announce } from './undo.tsx'
import { useDrafts } from './value-field.tsx'

const SHOWN_MAX = 200
/** Events that arrive faster are shown together. */
const SHOW_INTERVAL_MS = 200
const ALL_TOPICS = '>'
const OFFLINE = 'No events arrive at the moment. The page keeps trying to subscribe.'

export function EventsPage({ identity }: { readonly identity: Identity }) {
  const view = useView()
  const topics = topicsOf(identity)
  const topic = view['topic'] ?? topics[0] ?? identity.topics?.[0] ?? ALL_TOPICS
  const [isPaused, setPaused] = useState(false)
  const [withStored, setWithStored] = useState(true)
  const { count, error, events } = useEvents(topics.length > 0 ? topic : null, withStored, isPaused)
  return (
    <>
      {may(identity, 'publish') ? <Publish /> : null}
      {topics.length === 0 ? (
        <Empty title="This API key can publish events, but cannot subscribe to them." />
      ) : (
        <section aria-label="Events">
          <div class="bar">
            <Filter label="Topic or pattern" value={topic} onChange={(text) => open({ page: 'events', topic: text })} />
            <label>
              <input type="checkbox" checked={withStored} onChange={() => setWithStored(!withStored)} /> earlier events
            </label>
            <Button
              label={isPaused ? 'Continue' : 'Pause'}
              class="secondary"
              aria-pressed={isPaused}
              onClick={() => setPaused(!isPaused)}
            />
          </div>
          <p class="dim">
            <code>*</code> matches one dot-separated word, and <code>&gt;</code> or <code>:*</code> at the end all
            remaining ones.
            {count > SHOWN_MAX ? ` ${count.toLocaleString('en-US')} events, the latest ${SHOWN_MAX} are shown.` : ''}
          </p>
          {topics.includes(ALL_TOPICS) ? null : (
            <p class="path">
              Your topics:
              {topics.map((one) => (
                <a key={one} href={linkTo({ page: 'events', topic: one })}>
                  {nameText(one)}
                </a>
              ))}
            </p>
          )}
          <Problem error={error} />
          <ol class="events">
            {events.map((event) => (
              <EventRow key={event.id ?? event.gap?.missedThrough} event={event} />
            ))}
          </ol>
          {events.length === 0 && error === undefined ? (
            <Empty title="Waiting for events …">
              <p>They appear here as soon as they are published.</p>
            </Empty>
          ) : null}
        </section>
      )}
      <Snippets snippets={publishSnippets(topic === ALL_TOPICS ? 'orders.new' : topic, '{"id": 1}')} />
    </>
  )
}

interface SeenEvents {
  /** Newest first. */
  readonly events: readonly InsiEvent[]
  /** Number of events since the subscription began. */
  readonly count: number
  readonly error?: unknown
}

const NONE: SeenEvents = { events: [], count: 0 }

/** Subscribes to a topic. While paused, events still arrive, but the list does not move. */
function useEvents(topic: string | null, withStored: boolean, isPaused: boolean): SeenEvents {
  const { insi } = useIdentity()
  const [shown, setShown] = useState(NONE)
  const seen = useRef(NONE)
  useInterval(() => isPaused || setShown(seen.current), SHOW_INTERVAL_MS)
  useEffect(() => {
    if (topic === null) return undefined
    seen.current = NONE
    setShown(NONE)
    const closing = new AbortController()
    const show = (error: unknown): void => {
      if (closing.signal.aborted) return
      seen.current = { ...seen.current, error }
      setShown((before) => ({ ...before, error }))
    }
    const follow = async (): Promise<void> => {
      const options = {
        signal: closing.signal,
        since: withStored ? 0 : undefined,
        waitForReady: true,
        onConnection: (isOnline: boolean) => show(isOnline ? undefined : new Error(OFFLINE)),
      }
      for await (const event of await insi.events.subscribe(topic, options)) {
        const { count, events } = seen.current
        seen.current = { events: [event, ...events.slice(0, SHOWN_MAX - 1)], count: count + 1 }
      }
      throw new Error('The subscription was closed. To see new events, reload the page.')
    }
    follow().catch(show)
    return () => closing.abort()
  }, [topic, withStored])
  return shown
}

function EventRow({ event }: { readonly event: InsiEvent }) {
  const { emittedAt, gap, plainTopic } = event
  if (gap !== undefined) {
    const isStart = gap.missedAfter === 0
    return <li class="dim">{isStart ? 'Earlier events are no longer stored.' : 'Some events were missed here.'}</li>
  }
  return (
    <li>
      <time dateTime={emittedAt}>{new Date(emittedAt).toLocaleTimeString()}</time>
      <strong>{nameText(plainTopic)}</strong>
      <code>
        <Formatted text={dataJsonOf(event)} isShort />
      </code>
    </li>
  )
}

const DRAFT = 'event'

function Publish() {
  const identity = useIdentity()
  const drafts = useDrafts()
  const [{ data = '', topic = '' }] = useState(drafts.get(DRAFT)?.fields ?? {})
  const publish = async (field: Fields): Promise<void> => {
    const sent = drafts.get(DRAFT)
    await publishText(identity.http, field('topic'), field('data'))
    // The list may show other topics, or none.
    announce(identity, 'The event was published.')
    if (drafts.get(DRAFT) === sent) drafts.delete(DRAFT)
  }
  const keep = (fields: Readonly<Record<string, string>>): void =>
    void (fields['data'] === '' ? drafts.delete(DRAFT) : drafts.set(DRAFT, { fields }))
  return (
    <ActionForm label="Publish" class="bar" action={publish} onInput={keep}>
      <input
        name="topic"
        aria-label="Topic"
        placeholder="Topic, such as orders.new"
        required
        spellcheck={false}
        defaultValue={topic}
      />
      <input
        name="data"
        aria-label="Data"
        placeholder='JSON or text, such as {"id": 1}'
        spellcheck={false}
        defaultValue={data}
      />
    </ActionForm>
  )
}

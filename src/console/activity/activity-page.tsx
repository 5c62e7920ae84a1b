// Answers the four questions of a developer on call. Each has a short answer at the top, which leads to its table.
import type { ComponentChildren } from 'preact'
import { backedUpFirst, backlogOf } from '../../client/activity.ts'
import type { SlowGroup } from '../../contract/insight-routes.ts'
import { ACTIVITY_ROWS_MAX, CAUSE_RUNNING_MS_MIN } from '../../contract/limits.ts'
import { linkTo, useView } from '../address.ts'
import { counted, nameText, number } from '../format.ts'
import { Shown, useLoaded } from '../loaded.tsx'
import type { Loaded } from '../loaded.tsx'
import type { PageProps } from '../session.ts'
import { tally } from './client-groups.ts'
import {
  Clients,
  Growth,
  HotKeys,
  Queues,
  ROWS_SHOWN,
  SlowCommands,
  agoText,
  escapedKeyOf,
  millisecondText,
  rateText,
  scriptTextOf,
} from './tables.tsx'
import type { Answers } from './tables.tsx'

const REFRESH_INTERVAL_MS = 3_000

type Summary = readonly [figure: ComponentChildren, subject: string]

interface Question {
  readonly title: string
  readonly loaded: Loaded<unknown>
  /** Undefined until there is an answer. */
  readonly summary: Summary | undefined
  readonly details: ComponentChildren
}

export function ActivityPage({ identity }: PageProps) {
  const { show = 'queues' } = useView()
  const { activity } = identity.insi
  const limit = ROWS_SHOWN
  const queues = useAnswer((signal) => activity.collections({ signal }))
  const clients = useAnswer((signal) => activity.clients({ limit: ACTIVITY_ROWS_MAX, signal }))
  const slow = useAnswer((signal) => activity.slow({ limit, signal }))
  const hot = useAnswer((signal) => activity.hotKeys({ limit, signal }))
  const questions = new Map([
    ['queues', questionOf('Which queue is backed up?', queues, fullestQueue, Queues)],
    ['clients', questionOf('Who is connected?', clients, clientCount, Clients)],
    ['slow', questionOf('What is slow?', slow, slowestCommand, SlowCommands)],
    ['hot', questionOf('Which key is hot?', hot, hottestKey, HotKeys)],
  ])
  const shown = questions.get(show)
  const silentNodes = [...new Set([clients, slow, hot].flatMap(({ value }) => value?.silentNodes ?? []))]
  return (
    <div class="activity">
      {identity.kind === 'root' ? (
        <p class="dim">
          This only covers the root key’s own data. <a href={linkTo({ page: 'tenants' })}>Choose a tenant</a> to see its
          activity.
        </p>
      ) : null}
      <nav class="questions" aria-label="Questions">
        {[...questions].map(([name, { loaded, summary, title }]) => (
          <a
            key={name}
            href={linkTo({ page: 'activity', show: name })}
            aria-current={name === show ? 'true' : undefined}
          >
            <small>{title}</small>
            <strong>{doubtOf(loaded) === undefined ? (summary?.[0] ?? '…') : 'Unknown'}</strong>
            <span>{doubtOf(loaded) ?? nameText(summary?.[1] ?? '')}</span>
          </a>
        ))}
      </nav>
      {silentNodes.length === 0 ? null : (
        <p role="status" class="problem">
          No answer from {silentNodes.join(', ')}. Clients, slow commands and hot keys only cover the other nodes.
        </p>
      )}
      {shown && (
        <Shown of={shown.loaded} what="activity">
          {() => shown.details}
        </Shown>
      )}
    </div>
  )
}

function useAnswer<Answer>(load: (signal: AbortSignal) => Promise<Answer>): Loaded<Answer> {
  return useLoaded(load, [], { refreshMs: REFRESH_INTERVAL_MS })
}

/** Why the last answer may no longer be true. */
function doubtOf({ error, isSlow }: Loaded<unknown>): string | undefined {
  if (error !== undefined) return 'The request failed.'
  return isSlow ? 'The cluster has not responded yet.' : undefined
}

function questionOf<Answer extends object>(
  title: string,
  loaded: Loaded<Answer>,
  summaryOf: (answer: Answer) => Summary,
  Details: (answer: Answer) => ComponentChildren,
): Question {
  const { value } = loaded
  return { title, loaded, summary: value && summaryOf(value), details: value && <Details {...value} /> }
}

function fullestQueue({ collections }: Answers['collections']): Summary {
  const [found] = backedUpFirst(collections)
  if (found === undefined || backlogOf(found) === 0) return ['None found', 'No list or consumer group is far behind.']
  const figure = (
    <>
      {number(backlogOf(found))}{' '}
      {found.type === 'stream' ? (
        <small>behind</small>
      ) : (
        <small>
          <Growth of={found} unit="/min" />
        </small>
      )}
    </>
  )
  return [figure, escapedKeyOf(found)]
}

function clientCount({ clients, count }: Answers['clients']): Summary {
  const names = clients.length < count ? '' : tally(clients.map(({ name }) => name || 'no name'))
  return [counted(count, 'client'), names]
}

/** The time that has put a group first. */
function decidingTimeOf(group: SlowGroup): readonly [timeMs: number, activity: string] {
  if (group.longestRunningMs >= CAUSE_RUNNING_MS_MIN) return [group.longestRunningMs, 'running']
  if (group.totalRunningMs >= CAUSE_RUNNING_MS_MIN) return [group.totalRunningMs, 'running in total']
  return [group.longestWaitingMs, 'waiting']
}

function slowestCommand({ groups: [first] }: Answers['slow']): Summary {
  if (first === undefined) return ['Nothing', 'All commands were fast.']
  const { example } = first
  const [timeMs, activity] = decidingTimeOf(first)
  const figure = (
    <>
      {millisecondText(timeMs)}{' '}
      <small>
        {activity}, {agoText(example.timeMs)}
      </small>
    </>
  )
  const { command, key, keyEncoding } = example
  const keyText = key === null ? '' : escapedKeyOf({ key, keyEncoding })
  return [figure, `${command} ${scriptTextOf(example) || keyText}`]
}

function hottestKey({ keys: [hottest] }: Answers['hotKeys']): Summary {
  if (hottest === undefined) return ['None', 'No key is used much.']
  const figure = (
    <>
      {rateText(hottest.readsPerSecond + hottest.writesPerSecond)} <small>per second</small>
    </>
  )
  return [figure, escapedKeyOf(hottest)]
}
